/* subscription.h - the stored state of subscriptions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a subscription is one row of its database, and one more for each of its tables. They are no objects of the
 *            schema, as every batch of changes rewrites the first. Whoever writes any of them holds the lock of the first.
 * Ownership: what is read lies in the arena.
 * Threading: calls block the fiber. They work in the data session that they are given, which is one of the transaction's. */
#ifndef CAIRN_SQL_CATALOG_REPLICATION_SUBSCRIPTION_H
#define CAIRN_SQL_CATALOG_REPLICATION_SUBSCRIPTION_H

#include "sql/catalog/txn/txn.h"

#define SUBSCRIBE_AGAIN_HINT "Drop the subscription, empty its tables, and subscribe again."

enum { SUBSCRIPTION_PUBLICATIONS_MAX = 100 };

/* These numbers are stored. */
enum subscription_flag { SUBSCRIPTION_BINARY = 1, SUBSCRIPTION_STREAMING = 2, SUBSCRIPTION_DISABLE_ON_ERROR = 4 };

struct subscription {
    uint32_t oid;
    const char *name;
    const char *connection; /* with the password */
    const char *slot;       /* "": none */
    const char *synchronous_commit;
    const char **publications;
    size_t publication_count;
    uint64_t flags;
    uint64_t job;      /* 0: it is disabled */
    uint64_t revision; /* rises with each ALTER, and whenever a node begins to work on it */
    uint64_t cluster;  /* the number of the cluster that enabled it, which a restored backup does not have */
    uint64_t system;   /* that of its source; 0: not known yet */

    /* LSNs of the source, or 0. */
    uint64_t position;  /* all commits before it are applied */
    uint64_t refreshed; /* its tables were last listed then */
    uint64_t skip;      /* the commit to leave out */

    uint64_t transactions, missing_rows, apply_errors, copy_errors;
    uint64_t sent_us, received_us; /* timestamps of the last message that was applied */
    uint64_t current_us;           /* it has what the source had at this time of the source's clock */
    const char *error, *sqlstate;  /* "" while it works */
};

/* These numbers are stored. */
enum subscribed_state { SUBSCRIBED_TO_COPY, SUBSCRIBED_TO_REPLACE /* to empty, and then to copy */, SUBSCRIBED_COPIED };

struct subscribed_table {
    uint32_t oid, source_oid;
    enum subscribed_state state;
    uint64_t lsn; /* the copy has all commits before it */
    uint64_t rows, rows_estimate;
    struct bytes columns; /* the source's, as last seen (job/subscription/target.c) */
};

struct subscription_store {
    struct sql_txn *txn;
    struct data_session *session;
    uint32_t table; /* of the database */
    struct arena *arena;
    struct sql_error *err;
};

static inline struct subscription_store subscription_store_of(struct sql_txn *txn, struct arena *arena,
                                                              struct sql_error *err)
{
    return (struct subscription_store){txn, txn->data, txn->database->table, arena, err};
}

bool subscription_list(const struct subscription_store *s, struct subscription **out, size_t *out_count);
/* Reads the newest state. out->oid is 0 if there is none. */
bool subscription_get(const struct subscription_store *s, uint32_t oid, enum data_lock lock, struct subscription *out);
bool subscription_put(const struct subscription_store *s, const struct subscription *subscription);
bool subscription_remove(const struct subscription_store *s, uint32_t oid); /* with its tables */
bool subscription_lock_names(const struct subscription_store *s);           /* before one is chosen */

/* For a restored copy, which must neither read nor drop the original's slot. Both are pure. */
bool subscription_has_key(struct bytes key);
bool subscription_detach(struct bytes stored, struct buf *out); /* disabled, and without a slot. False: it is corrupt */

/* By rising oid. They may include tables that have been dropped. */
bool subscribed_list(const struct subscription_store *s, uint32_t subscription, struct subscribed_table **out,
                     size_t *out_count);
struct subscribed_table *subscribed_find(struct subscribed_table *tables, size_t count, uint32_t oid); /* or NULL */
bool subscribed_put(const struct subscription_store *s, uint32_t subscription, const struct subscribed_table *table);
bool subscribed_remove(const struct subscription_store *s, uint32_t subscription, uint32_t oid);

#endif
