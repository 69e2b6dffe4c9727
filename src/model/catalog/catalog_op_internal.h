/* catalog_op_internal.h - one change of the catalog while it is applied, shared by the catalog_op*.c files.
 *
 * A change_run_x applies one op. A refusal is a result: it is written to `out`, and the status is ST_OK.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_MODEL_CATALOG_OP_INTERNAL_H
#define CAIRN_MODEL_CATALOG_OP_INTERNAL_H

#include "model/catalog/catalog_internal.h"

struct change {
    struct op_view *view;
    struct catalog head;
    struct buf key, id, value;
    struct buf *out;
    size_t out_before;
};

/* ---- catalog_op.c ---- */

bool change_read_text(struct reader *r, char *out, size_t max);
void change_row_of_id(struct change *c, enum catalog_kind kind, uint64_t id);
void change_write_head(struct change *c);
void change_write_node(struct change *c, const struct catalog_node *n);
void change_write_table(struct change *c, const struct catalog_table *t);
void change_write_tenant(struct change *c, const struct catalog_tenant *t);
void change_write_partition(struct change *c, const struct catalog_partition *p);
enum status change_read_node(struct change *c, uint64_t id, struct catalog_node *out);
enum status change_read_kinds(struct change *c, enum catalog_kind first, enum catalog_kind last, struct catalog *into);
enum status change_read_settings(struct change *c, const char *prefix, struct catalog *into);
/* All tables and partitions, as a catalog without anything else: the caller's to release. */
enum status change_read_maps(struct change *c, struct catalog **out);
/* … and the tenants of directory tables, and the homes of ranges. */
enum status change_read_maps_and_tenants(struct change *c, struct catalog **out);
/* The tables alone: for ops that are frequent or urgent, and must not take longer with the number of partitions. */
enum status change_read_tables(struct change *c, struct catalog **out);
enum status change_malformed(struct change *c);
void change_write_setting(struct change *c, const struct catalog_setting *s);

/* ---- catalog_loss.c ---- */

enum status change_run_term(struct change *c, struct reader *r);
enum status change_run_term_end(struct change *c, struct reader *r);
void change_delete_terms(struct change *c, uint64_t partition_id); /* its losses stay */

/* ---- catalog_access.c ---- */

enum status change_run_access(struct change *c, struct reader *r);

/* ---- catalog_dropped.c ---- */

/* How the table is kept if it is dropped now; out->at is 0 if it is not. */
enum status change_find_drop(struct change *c, const struct catalog *maps, const struct catalog_table *t,
                             struct catalog_drop *out);
void change_keep_dropped(struct change *c, const struct catalog *maps, const struct catalog_table *t,
                         const struct catalog_drop *drop);
enum status change_run_table_purge(struct change *c, struct reader *r);

/* ---- catalog_hold.c ---- */

enum status change_run_hold(struct change *c, struct reader *r);

/* ---- catalog_home.c ---- */

enum status change_run_homes(struct change *c, struct reader *r);
enum status change_read_homes(struct change *c, struct catalog *into);
/* Can the nodes meet the goals of t as it is to be, of its ranges, and of the tables that inherit from it? Else the reason is the
 * result. It adds the nodes and the homes to maps. new_ranges: of a new table. */
enum status change_check_homes(struct change *c, struct catalog *maps, const struct catalog_table *t,
                               struct bytes new_ranges, bool *out_refused);
/* At the head's epoch. maps has the tables and the homes. */
void change_write_ranges(struct change *c, const struct catalog *maps, uint32_t table, struct bytes list);

/* ---- catalog_version.c ---- */

enum status change_run_found(struct change *c, struct reader *r);
enum status change_run_raise_version(struct change *c, struct reader *r);

/* ---- catalog_op_node.c ---- */

enum status change_run_init(struct change *c, struct reader *r);
enum status change_run_join(struct change *c, struct reader *r, bool member);
enum status change_run_node_state(struct change *c, struct reader *r);

/* ---- catalog_op_partition.c ---- */

enum status change_run_partition(struct change *c, struct reader *r);
enum status change_run_split(struct change *c, struct reader *r);
enum status change_run_split_end(struct change *c, struct reader *r);
/* The left one has the places of both from here on. Who comes anew gets no log of its from the beginning: other rows belong to it. */
void change_take_places(struct catalog_partition *p, const struct catalog_partition *right, uint64_t epoch);
void change_delete_partition(struct change *c, uint64_t id);
enum status change_run_merge(struct change *c, struct reader *r);
enum status change_run_takeover(struct change *c, struct reader *r);
enum status change_run_replace(struct change *c, struct reader *r);
enum status change_run_release(struct change *c, struct reader *r);
/* At the head's epoch, if `successor` (may be NULL) is being filled: what a lost replica gave or took would not be given again. */
void change_give_up_repartition(struct change *c, const struct catalog_table *successor);
enum status change_run_move(struct change *c, struct reader *r);

/* ---- catalog_op_recover.c ---- */

enum status change_run_recover(struct change *c, struct reader *r);

/* ---- catalog_op_table.c ---- */

/* True: there is a reason, and it is the result. */
bool change_refuse_room(struct change *c, const struct catalog *maps, const struct table_definition *d);
/* Where the first partitions of an ordered table begin: they rise, and lie between units. Their number is that of the partitions. */
bool change_read_borders(struct reader *r, struct table_definition *d);
/* The table with its partitions, where those of `base` begin, if there is one. They have no replicas yet: who plans knows which nodes
 * are alive. */
void change_add_table(struct change *c, const struct catalog *maps, struct catalog_table *table,
                      const struct catalog_table *base, struct reader borders);
/* A multi table's replicas are on different nodes: are there so many? Else the reason is the result. */
enum status change_check_multi(struct change *c, const struct table_definition *d, bool *out_refused);
enum status change_run_table_create(struct change *c, struct reader *r, struct bytes home_ranges);
/* The table that a change is of; NULL: the reason is the result. `epoch`: the one the change was thought out on, or 0. */
const struct catalog_table *change_find_table(struct change *c, const struct catalog *maps, struct bytes name,
                                              uint64_t epoch);
enum status change_run_table_alter(struct change *c, struct reader *r);
/* Said twice it is no change. */
enum status change_run_table_full(struct change *c, struct reader *r);
void change_delete_tenant(struct change *c, const struct catalog_tenant *t);
void change_remove_table(struct change *c, const struct catalog *maps, const struct catalog_table *t);
/* With the parts of its salted keys. They are kept if drop->at is set, and else removed. */
void change_drop_table(struct change *c, const struct catalog *maps, const struct catalog_table *t,
                       const struct catalog_drop *drop);
enum status change_run_table_drop(struct change *c, struct reader *r);

/* ---- catalog_op_tenant.c ---- */

enum status change_run_assign(struct change *c, struct reader *r);
bool change_has_tenants(const struct catalog *maps, const struct catalog_table *t);

/* ---- catalog_op_salt.c ---- */

enum status change_run_salt(struct change *c, struct reader *r);
enum status change_run_unsalt(struct change *c, struct reader *r);
enum status change_run_salt_step(struct change *c, struct reader *r);
/* Once the partitions of a recovery are written: notes what salted keys need whose copies may lack a move. */
enum status change_recover_salted(struct change *c);
/* May a table with t's salted keys be replicated as t says? Else the reason is the result. */
bool change_may_have_salted(struct change *c, const struct catalog_table *t);
/* Writes t, which was altered, and has the parts of its salted keys replicated as it is. */
void change_write_altered(struct change *c, const struct catalog *maps, const struct catalog_table *t);

/* ---- catalog_op_repartition.c ---- */

/* All replicas take writes from now on, or one no more: then it has other partitions, too. What was not given is as in a new table. */
enum status change_replication(struct change *c, const struct catalog *maps, const struct catalog_table *t,
                               const struct table_definition *to, uint32_t given);
/* Hands the table over to a multi table as d says, with so many replica sets. */
enum status change_replica_sets(struct change *c, const struct catalog *maps, const struct catalog_table *t,
                                struct table_definition d, unsigned sets);
enum status change_run_repartition(struct change *c, struct reader *r);
enum status change_run_repartition_step(struct change *c, struct reader *r);
enum status change_run_repartition_cancel(struct change *c, struct reader *r);

#endif
