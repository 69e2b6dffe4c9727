/* holds.h - named, durable claims on the history of a table, for readers of its versions and of its past.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    makes, advances and drops holds (model/catalog/catalog_hold.h), and ends those that grow too large.
 * Grants:     none are checked. The layer that owns a hold decides who may touch it.
 * Threading:  a fiber, unless a function takes no session.
 * Errors:     as in data.h. ST_NOT_FOUND: there is no such hold. ST_TOO_OLD: it has been lost. */
#ifndef CAIRN_DATA_CHANGES_HOLDS_H
#define CAIRN_DATA_CHANGES_HOLDS_H

#include "data/data.h"
#include "model/catalog/catalog_hold.h"

/* The caller sets name, note, table, need and window_ms. The position becomes a time that divides the commits: those that were
 * acknowledged before the call are at or below it, and those that begin afterwards are above.
 * ST_EXISTS. ST_OVERLOADED: the cluster has HOLDS_MAX. */
enum status data_hold_create(struct data_session *s, struct catalog_hold *hold, struct error *err);
/* The same for a hold that readers share. If it exists, *hold becomes that one. */
enum status data_hold_ensure(struct data_session *s, struct catalog_hold *hold, struct error *err);
/* Finds it however new it is, also if it is lost. It costs a write of the catalog; catalog_find_hold does not. */
enum status data_hold_find(struct data_session *s, const char *name, struct catalog_hold *out, struct error *err);
/* Gives up what lies before a time. A position never moves back. */
enum status data_hold_advance(struct data_session *s, const char *name, hlc_t position, struct error *err);
enum status data_hold_set_window(struct data_session *s, const char *name, uint64_t window_ms, struct error *err);
enum status data_hold_set_note(struct data_session *s, const char *name, const char *note, struct error *err);
enum status data_hold_drop(struct data_session *s, const char *name, struct error *err);
/* For whoever waits to free much that the table had before a time. If some disk has been full for a while, the readers' holds that are
 * in the way are lost. */
void data_free_from_holds(struct data_session *s, uint32_t table, hlc_t time);
/* Brings `bytes` of the caller's copy up to date. */
enum status data_hold_measure(struct data_session *s, struct catalog_hold *hold, struct error *err);
/* The bytes of the versions that a hold keeps of the commits after one time, up to another. */
enum status data_hold_measure_between(struct data_session *s, const struct catalog_hold *hold, hlc_t after, hlc_t until,
                                      uint64_t *out, struct error *err);

const struct catalog *data_holds(struct data *d); /* this node's catalog, for catalog_next_hold; it may lag */
const char *data_hold_table_name(struct data *d, const struct catalog_hold *hold); /* NULL: it has been dropped */
uint64_t data_cluster_number(struct data *d);                                      /* a part of the cluster's id */
uint64_t data_hold_limit(const struct data *d);                                    /* in bytes */
/* Whether a hold may still read what the table had before a time. In a cluster with very many tables, retentions do not count. */
bool data_is_held_before(struct data *d, uint32_t table, hlc_t time);
/* Likewise, but only for a hold on all tables, which is the archive's. */
bool data_is_unarchived(struct data *d, hlc_t time);
bool data_has_retention(struct data *d, uint32_t table);
/* Whether some hold has been lost, or has reached half of the limit. */
bool data_holds_need_attention(struct data *d);
/* Whether this node's disk is so full that some reader's hold is next to give way; and how many holds have given way to it so far. */
bool data_holds_are_in_danger(struct data *d);
uint64_t data_holds_given_way(const struct data *d);
/* For the node: call it on one shard with each new catalog. While there are holds, a fiber looks after them. */
void data_watch_holds(struct data *d, const struct catalog *catalog);

#endif
