/* read_lag.h - whether a read may be answered at a time that lies behind the clock.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a leader can't always read at the present time (replica/replica_lead.c). For most reads that makes no difference, and
 *            they must not wait for a disk. This module picks out those that would show a key after its time has come.
 * Threading: pure. Nothing that is replicated depends on it. */
#ifndef CAIRN_MODEL_READ_LAG_H
#define CAIRN_MODEL_READ_LAG_H

#include "model/op.h"

#define READ_LAG_IGNORED_MS 5u   /* usual under writes; no row is looked at for so little */
#define READ_LAG_LONG_MS    250u /* more than a commit usually takes */

/* A quick test that needs no clock. False: read_lag_matters would be false too. */
bool read_lag_may_matter(const struct op *op, const struct op_counters *counters);

/* Whether the op has to wait until the partition's time, view->ts, is nearer to wanted_ms. It does if a key that it names, or a
 * field of one, expires in between. After a long lag it also does if it tells a time, reads a lock, or does not name its keys. */
bool read_lag_matters(const struct op *op, struct op_view *view, uint64_t wanted_ms);

#endif
