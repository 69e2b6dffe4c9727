/* publisher.h - what a subscription asks of its source, other than rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: results lie in the arena.
 * Threading: a fiber. */
#ifndef CAIRN_SQL_REPLICATION_PUBLISHER_H
#define CAIRN_SQL_REPLICATION_PUBLISHER_H

#include "sql/catalog/replication/subscription.h"
#include "sql/replication/pgoutput_parse.h"
#include "sql/replication/remote.h"

enum { PUBLISHER_VERSION_MIN = 12 };

/* Opens a replication connection. */
bool publisher_connect(struct sql_txn *txn, const struct subscription *subscription, struct arena *arena,
                       struct remote **out, struct sql_error *err);

struct publisher_identity {
    uint64_t system, lsn; /* the number of its cluster, and the end of its log */
};
bool publisher_identify(struct remote *remote, struct arena *arena, struct publisher_identity *out,
                        struct sql_error *err);

struct published_table {
    uint32_t oid;
    const char *schema, *name;
    bool partitioned;
    uint64_t rows_estimate;
    const char *column_names, *filter; /* an array's text, and a condition; "": all */
};

/* Fails if one of the subscription's publications does not exist. */
bool publisher_tables(struct remote *remote, const struct subscription *subscription, struct arena *arena,
                      struct published_table **out, size_t *out_count, struct sql_error *err);
bool publisher_columns(struct remote *remote, const struct published_table *table, struct arena *arena,
                       struct stream_relation *out, struct sql_error *err);

/* PostgreSQL shows a table as empty to a snapshot that is older than its last rewrite. That is 40001 here. */
bool publisher_check_not_rewritten(struct remote *remote, const struct published_table *table, struct arena *arena,
                                   struct sql_error *err);

/* A slot for copying is temporary, and the connection is then in a transaction that sees all commits before *out_lsn. */
bool publisher_create_slot(struct remote *remote, const char *name, bool for_copying, struct arena *arena,
                           uint64_t *out_lsn, struct sql_error *err);
/* The first LSN that the slot can still send. Fails with 55000 if it is gone. */
bool publisher_slot_position(struct remote *remote, const char *name, struct arena *arena, uint64_t *out,
                             struct sql_error *err);
bool publisher_start(struct remote *remote, const struct subscription *subscription, struct arena *arena,
                     struct sql_error *err);
void publisher_confirm(struct remote *remote, uint64_t lsn, int64_t now_us, bool wants_reply); /* does not block */

#endif
