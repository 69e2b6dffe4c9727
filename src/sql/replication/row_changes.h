/* row_changes.h - the changes of a database's rows, in the order of commits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   gives each transaction's changes in their order, or its net effect if it has no journal. A hold must keep the versions.
 * Ownership: while it is open, the transaction's names show the schema of the change at hand, so the transaction can run no statement.
 * Threading: the transaction's fiber. After an error it can only be closed. */
#ifndef CAIRN_SQL_REPLICATION_ROW_CHANGES_H
#define CAIRN_SQL_REPLICATION_ROW_CHANGES_H

#include "data/changes/versions.h"
#include "sql/replication/stream_ids.h"
#include "sql/storage/write/journaling.h"

/* The rows are stored ones, for row_decode; p == NULL: there is none. */
struct changed_row {
    const struct relation *table;
    struct bytes before, after;
    /* ORIGIN_CHANGE: as a statement made it. Otherwise it is the change of one key, and a new primary key gives two. */
    enum version_origin origin;
    unsigned flags;   /* enum row_flags */
    struct bytes key; /* of an ORIGIN_WRITE */
};

struct truncation {
    const struct relation *const *tables;
    size_t count;
    unsigned options; /* enum truncation_options */
};

/* All calls but `wants` may block. */
struct row_change_sink {
    void *ctx;
    bool (*wants)(void *ctx, const struct relation *table); /* its rows */
    bool (*row)(void *ctx, hlc_t ts, const struct changed_row *row, struct sql_error *err);
    bool (*truncated)(void *ctx, hlc_t ts, struct truncation truncation, struct sql_error *err);
    bool (*committed)(void *ctx, hlc_t ts, struct sql_error *err); /* also after a transaction that gave nothing */
    void (*schema_changed)(void *ctx);                             /* the tables that were given so far may be gone */
    bool (*message)(void *ctx, hlc_t ts, const struct logical_message *message, struct sql_error *err); /* or NULL */
    void (*identified)(void *ctx, struct stream_id id); /* just before `committed`; or NULL */
    /* The last time that the sink has used. With this function, each member of a shared commit is given as a transaction of its own,
     * under a time just below the commit's. Without it they are one. */
    hlc_t (*last_time)(void *ctx);
};

struct row_changes;

bool row_changes_open(struct sql_txn *txn, hlc_t after, struct row_change_sink sink, struct row_changes **out,
                      struct sql_error *err);
void row_changes_close(struct row_changes *c); /* NULL is fine */
/* Passes some changes on. Unless there may be more at once, *out_idle is the reader to wait for (versions_wakeup), until the next
 * step. Otherwise it is NULL. */
struct version_reader;
bool row_changes_step(struct row_changes *c, struct version_reader **out_idle, struct sql_error *err);
hlc_t row_changes_done(const struct row_changes *c);         /* all commits up to this time have been passed on */
hlc_t row_changes_members_done(const struct row_changes *c); /* the same for the times of their members */

#endif
