/* multi_types.h - the part of the multi workload (multis.h) that adds and removes fields, members and flags, and counts from a value.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   several clients write one key at the same moment, through different nodes and at any level of quorums. A key is used for
 *            a few writes only, so that each of them can be accounted for.
 * Checked:   an acknowledged value of a field is shown or listed by CONFLICTS, but for one for each write that says it replaced something,
 *            or had no answer. A member or flag is there unless a removal may have seen it. Nothing is shown that was refused, or that
 *            a majority had before a write to a majority replaced it. REPLAY brings a loser back. In a counter and its losers together
 *            nothing counts twice, and each increment that a SET can't have replaced counts.
 * Ownership: as locks.h. */
#ifndef CAIRN_SIM_MULTI_TYPES_H
#define CAIRN_SIM_MULTI_TYPES_H

#include "sim/workload/multis.h"

struct sim_multi_types;

/* `options` and `counters` are borrowed. */
struct sim_multi_types *sim_multi_types_new(struct world *w, const struct sim_multis_options *options,
                                            struct sim_multis_counters *counters);
void sim_multi_types_free(struct sim_multi_types *all);
/* No more writes. From `quiet_ns` on every key is read and judged. */
void sim_multi_types_finish(struct sim_multi_types *all, uint64_t quiet_ns);
bool sim_multi_types_finished(const struct sim_multi_types *all);
const char *sim_multi_types_finding(const struct sim_multi_types *all); /* NULL: nothing */

#endif
