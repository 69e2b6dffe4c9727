/* multi_ids.h - the part of the multi workload (multis.h) that writes with ids.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   several clients send the same ONCE, ask about its id and close it, at the same moment and through different nodes. Each id
 *            increments an octal digit of its own in a counter, so every read shows how often it was executed.
 * Checked:   no id counts twice; all attempts get the same answer; what was told to be executed is in every later read; what was told not to be
 *            is in none, ever; an id that a write has settled is not open again.
 * Ownership: as locks.h. */
#ifndef CAIRN_SIM_MULTI_IDS_H
#define CAIRN_SIM_MULTI_IDS_H

#include "sim/workload/multis.h"

struct sim_multi_ids;

/* `options` and `counters` are borrowed. */
struct sim_multi_ids *sim_multi_ids_new(struct world *w, const struct sim_multis_options *options,
                                        struct sim_multis_counters *counters);
void sim_multi_ids_free(struct sim_multi_ids *all);
/* No more writes. From `quiet_ns` on every id that is not settled is closed, and every counter read. */
void sim_multi_ids_finish(struct sim_multi_ids *all, uint64_t quiet_ns);
bool sim_multi_ids_finished(const struct sim_multi_ids *all);
const char *sim_multi_ids_finding(const struct sim_multi_ids *all); /* NULL: nothing */

#endif
