/* matrix.h - what each checker found in each replication mode and at each consistency level: `cairn sim --matrix`.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:  prints the counters of the checkers (levels.h, multis.h, raft_watch.h) as the Markdown tables of docs/reference/guarantees.md.
 *           A broken promise is the checker's own finding. The matrix adds the converse: a checker that no weaker setting has
 *           failed proves nothing. */
#ifndef CAIRN_SIM_MATRIX_H
#define CAIRN_SIM_MATRIX_H

#include "sim/check/raft_watch.h"
#include "sim/profile.h"
#include "sim/workload/levels.h"
#include "sim/workload/multis.h"

/* Sums over all runs; borrowed. */
struct sim_matrix {
    const struct sim_levels_counters *levels; /* SIM_MODES of them */
    const struct sim_multis_counters *multis;
    const struct raft_answers *answers;
};

/* What a seed's run is of. Any 88 seeds in a row have each mode at each level. */
struct sim_cell sim_matrix_cell(uint64_t seed);
void sim_matrix_print(const struct sim_matrix *m, FILE *out);
/* Its first part alone: a table for each mode that was run. */
void sim_matrix_print_levels(const struct sim_levels_counters levels[SIM_MODES], FILE *out);
/* The name of a checker that no weaker setting has failed; NULL: there is none. */
const char *sim_matrix_silent(const struct sim_matrix *m);

#endif
