/* txn_erase.h - ops that delete many rows by range, without history.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    encodings, from cluster version 3. They are permanent.
 * Threading:  pure.
 *
 *   op             rest of the body                    number with VERDICT_OK   rest of the answer
 *   ERASE          rows_max, lo lp, hi lp, suffix lp   keys deleted             the next lo; empty: the range is done
 *   ERASE_HISTORY  rows_max, the first row lp          rows deleted             -
 *
 * ERASE deletes the keys from lo to hi (empty: no end) that end with the suffix. Nothing has referred to them since the header's
 * `above`. It answers VERDICT_BLOCKED until the watermark has reached that time.
 *
 * ERASE_HISTORY deletes history rows from the given one on, up to the first row that has to stay.
 *
 * Each looks at no more than rows_max rows. */
#ifndef CAIRN_MODEL_TXN_ERASE_H
#define CAIRN_MODEL_TXN_ERASE_H

#include "model/txn/txn_op.h"

#define ERASE_ROWS_MAX   65536u /* the partition applies nothing else while a worker reads so many */
#define ERASE_RANGES_MAX 6u     /* range deletions that one op makes */

/* Whether no read from before that time can succeed any more. */
static inline bool erase_is_due(const struct op_counters *counters, hlc_t retired)
{
    return counters->retention_ms == 0 || counters->watermark >= retired;
}

#endif
