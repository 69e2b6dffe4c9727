/* subscriber_internal.h - a node's work on one subscription.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the job's fiber.
 * Errors:    false, with the error in `err`. All of the state is then dropped, and read again by the next attempt. */
#ifndef CAIRN_JOB_SUBSCRIPTION_SUBSCRIBER_INTERNAL_H
#define CAIRN_JOB_SUBSCRIPTION_SUBSCRIBER_INTERNAL_H

#include "job/standing/standing.h"
#include "sql/replication/publisher.h"

struct subscriber {
    struct standing_run *run;
    struct sql_session *session;
    struct sql_txn *txn;
    struct sql_error *err;
    struct arena arena;     /* lasts as long as the connection */
    struct subscription it; /* as it is stored, with the changes of the open transaction */
    struct subscribed_table *tables;
    size_t table_count;
    bool copying;
    struct remote *remote;
    struct follower *follower;
    struct remote_rows new_publications; /* name, oid and xmin of those whose tables have all just been copied */
    /* Up to this LSN each transaction commits alone, so that only the one that fails is held up. */
    uint64_t singly_until;
};

static inline uint64_t subscriber_now_ns(const struct subscriber *s) { return env_now_ns(s->txn->engine->env); }
static inline struct subscription_store subscriber_store(struct subscriber *s, struct data_session *session)
{
    return (struct subscription_store){s->txn, session, s->txn->database->table, &s->arena, s->err};
}

/* work.c. Fails with 40001 if the subscription was changed, or another node has begun to work on it. */
bool subscriber_check_revision(struct subscriber *s, struct data_session *session, enum data_lock lock);
bool subscriber_save(struct subscriber *s, struct data_session *session); /* and forgets its last error */
/* For the stream's warning or error in s->err. Returns true if the stream may go on. */
bool subscriber_check_complaint(struct subscriber *s, enum remote_copy kind);

/* table_copy.c */
bool copy_new_tables(struct subscriber *s);
bool empty_tables(struct subscriber *s, const uint32_t *oids, size_t count, bool restarts_identity);

/* follow.c */
bool follow_begin(struct subscriber *s);
bool follow_step(struct subscriber *s); /* until a commit, or a second without changes */
/* After an error: the LSN of the last transaction of its batch, if that had several; else 0. */
uint64_t follow_failed_batch(const struct follower *follower);
void follow_end(struct follower *follower); /* NULL is fine */

/* ---- target.c ---- */

/* One of our tables as the source's changes reach it, for one transaction. */
struct target {
    const struct stream_relation *source;
    const struct relation *table;
    int *positions;                         /* in the table, of each column of the source */
    const struct row_expression **defaults; /* for each column of the table that the source lacks; or NULL */
    bool *identifies;                       /* for each column of the table */
    bool has_identity, has_triggers;
    const struct index *index; /* finds rows by their identity; NULL: the table is scanned */
    struct table_batch *batch; /* NULL: it has no changes waiting */
};

/* Checks that the source's columns fit, and that each change since `entry` last saw them was made here too. Then it notes
 * them in `entry`, which the caller stores if *out_changed. */
bool target_check_columns(struct subscriber *s, const struct stream_relation *source, const struct relation *table,
                          struct subscribed_table *entry, bool *out_changed);
bool target_bind(struct subscriber *s, const struct stream_relation *source, const struct relation *table,
                 struct arena *arena, struct target *out);

/* ---- batch.c ---- */

bool batch_add(struct subscriber *s, struct target *target, const struct stream_message *change, struct arena *arena);
bool batch_write(struct subscriber *s, struct target *target, struct arena *arena); /* as one statement */
void batch_drop(struct target *target);

#endif
