/* retry.c - how often, and after what pause, a transaction or a statement is tried again.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/retry.h"

#include "data/data_internal.h"
#include "data/txn/first_read.h"

bool retry_again(struct data_session *s, struct retry *retry, enum retry_cause cause, enum status *out_status,
                 struct error *err)
{
    ASSERT(retry->attempts_max != 0 || retry->deadline_ns != 0);
    bool has_rival = !txn_take_restart(s);
    *out_status = ST_OK;
    if (cause == RETRY_NEVER || ++retry->failures == retry->attempts_max) return false;
    if (retry->deadline_ns != 0 && env_now_ns(s->data->env) > retry->deadline_ns) return false;
    if (cause == RETRY_CONFLICT && has_rival) *out_status = session_back_off(s, retry->failures - 1, err);
    return *out_status == ST_OK;
}
