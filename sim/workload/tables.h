/* tables.h - simulated owners of tables: make them, work in them, alter and drop them, again and again under the same names.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each owner has one name (or one of Redis's database numbers) to itself, so it knows what has to be there: what it was
 *            told was written, or what it wrote without hearing of the outcome. It asks any node, as ordinary clients do.
 * Checks:    nothing that was acknowledged is lost while the table lives; a table made anew is empty; no table goes by itself; in
 *            the end no node's engine has a row of a table that was dropped (sim_tables_gone), and tenants of directory tables have
 *            partitions of their own if they were assigned some (sim_tables_apart).
 * Ownership: as client.h. */
#ifndef CAIRN_SIM_TABLES_H
#define CAIRN_SIM_TABLES_H

#include "sim/cluster.h"

struct sim_tables;
/* history: a line for each command (history_line.h); NULL: none. */
struct sim_tables *sim_tables_new(struct world *w, struct sim_cluster *c, unsigned owners, FILE *history);
/* Each reads all that it has once more, and perhaps drops its table; done when all have. */
void sim_tables_finish(struct sim_tables *t);
bool sim_tables_finished(const struct sim_tables *t);
const char *sim_tables_finding(const struct sim_tables *t); /* NULL: none */
/* Has no running node a row of a table that the newest catalog does not have? False: prints which. */
bool sim_tables_gone(struct sim_cluster *c, FILE *out);
/* Does each assigned tenant share no partition, and does every running node know who is assigned? False: prints what is wrong. */
bool sim_tables_apart(struct sim_cluster *c, FILE *out);

struct sim_tables_counters {
    uint64_t made, altered, repartitions, assigned, dropped, writes, reads, ranges,
        range_parts, /* that went on where another one ended */
        open;        /* writes whose outcome was not heard of */
};
const struct sim_tables_counters *sim_tables_counters(const struct sim_tables *t);

#endif
