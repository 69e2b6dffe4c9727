/* follow.c - applies the source's stream, many of its transactions in one of ours.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A commit follows a transaction of the source once nothing more has arrived, or the batch is old. What arrives during a
 * commit makes the next batch, so load increases the size of batches and not their number. */
#include <stdio.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "job/subscription/subscriber_internal.h"
#include "sql/catalog/replication/slots.h"

#define GATHER_NS    (20 * NS_PER_MS)  /* a batch waits so long for more transactions */
#define BATCH_NS_MAX (250 * NS_PER_MS) /* and takes none after this */
#define IDLE_NS      NS_PER_S
#define CONFIRM_NS   (5 * NS_PER_S)
#define SILENCE_NS   (60 * NS_PER_S) /* after which the source is taken to be gone */

enum { WAITING_BYTES_MAX = 8 << 20, START_TRIES = 25 };

/* A table as the source has last described it. */
struct described {
    struct arena arena;
    struct stream_relation source;
    uint64_t bound_in;              /* what follows is valid while this equals follower.binding */
    struct subscribed_table *entry; /* NULL: it is not subscribed */
    const struct relation *table;   /* with a reference; or NULL */
    struct target target;           /* without a table until a change is applied */
};
typedef struct described *described_pointer;

struct follower {
    struct subscriber *s;
    struct map described;  /* by the source's oid */
    struct arena message;  /* of one message */
    struct arena bindings; /* of the open transaction */
    struct arena changes;  /* that wait to be written */
    struct buf waiting;    /* of described_pointer: the tables that have such changes */
    uint64_t binding;

    bool is_open; /* our transaction */
    uint64_t opened_ns, begun_count;
    bool in_source_transaction;
    uint64_t commit_lsn; /* of the last one that has begun */
    uint64_t reached;    /* it.position, once what is open has committed */
    uint64_t confirmed_ns, heard_ns;
};

static void confirm(struct follower *f)
{
    f->confirmed_ns = subscriber_now_ns(f->s);
    publisher_confirm(f->s->remote, f->s->it.position, sql_txn_clock_us(f->s->txn),
                      f->confirmed_ns - f->heard_ns > CONFIRM_NS);
}

/* ---- our transaction ---- */

static bool blame(struct follower *f, const struct described *described)
{
    struct lsn_text lsn;
    snprintf(f->s->err->context, sizeof f->s->err->context, "the source's transaction at LSN %s, table \"%s.%s\"",
             lsn_format(&lsn, f->commit_lsn), described->source.schema, described->source.name);
    return false;
}

static bool write_changes(struct follower *f)
{
    for (size_t i = 0; i < BUF_COUNT(f->waiting, described_pointer); i++) {
        struct described *described = BUF_ITEMS(f->waiting, described_pointer)[i];
        if (!batch_write(f->s, &described->target, &f->changes)) return blame(f, described);
    }
    buf_clear(&f->waiting);
    arena_reset(&f->changes);
    return true;
}

/* Our definitions may have changed. */
static void unbind(struct follower *f)
{
    f->binding++;
    arena_reset(&f->bindings);
}

static bool open_transaction(struct follower *f)
{
    struct subscriber *s = f->s;
    if (f->is_open) return true;
    f->is_open = true;
    f->opened_ns = subscriber_now_ns(s);
    unbind(f);
    return job_session_begin(s->session, s->err) && subscriber_check_revision(s, s->txn->data, DATA_EXCLUSIVE);
}

static bool commit(struct follower *f)
{
    struct subscriber *s = f->s;
    if (!open_transaction(f) || !write_changes(f)) return false;
    if (MUTATION("subscription_position_saved_apart") &&
        !(job_session_commit(s->session, s->err) && job_session_begin(s->session, s->err) &&
          subscriber_check_revision(s, s->txn->data, DATA_EXCLUSIVE)))
        return false;
    s->it.position = f->reached;
    s->it.received_us = (uint64_t)sql_txn_clock_us(s->txn);
    if (s->it.skip < f->reached) s->it.skip = 0;
    if (!subscriber_save(s, s->txn->data) || !job_session_commit(s->session, s->err)) return false;
    f->is_open = false;
    f->begun_count = 0;
    confirm(f);
    return true;
}

/* ---- the source's tables ---- */

static void described_free(struct described *described)
{
    if (described == NULL) return;
    batch_drop(&described->target);
    object_unref(described->table);
    arena_deinit(&described->arena);
    mem_free(described);
}

static bool describe(struct follower *f, struct bytes data)
{
    struct described *described = mem_zalloc(sizeof *described);
    struct stream_message message;
    struct bytes kept = bytes_of(arena_copy(&described->arena, data.p, data.n), data.n);
    if (!write_changes(f) || !pgoutput_parse(kept, &described->arena, &message, f->s->err)) {
        described_free(described);
        return false;
    }
    described->source = message.relation;
    described_free(map_set(&f->described, message.table, described));
    return true;
}

static bool fail_for_table(struct follower *f, const struct described *described)
{
    struct sql_error *err = f->s->err;
    sql_error_set(err, "55000", "the source's schema differs: table \"%s.%s\" %s", described->source.schema,
                  described->source.name,
                  described->table == NULL   ? "does not exist here"
                  : described->entry == NULL ? "is not subscribed"
                                             : "has been replaced there");
    return sql_hint(err, "Make the same change here, and use ALTER SUBSCRIPTION ... REFRESH PUBLICATION.");
}

/* *out is NULL if the current transaction's changes of that table are not to be applied. */
static bool find_wanted(struct follower *f, uint32_t oid, struct described **out)
{
    struct subscriber *s = f->s;
    struct described *described = map_get(&f->described, oid);
    *out = NULL;
    if (described == NULL || !f->in_source_transaction)
        return sql_fail(s->err, "08P01", "the source has sent a change out of turn");
    if (f->commit_lsn == s->it.skip) return true;
    if (described->bound_in != f->binding) {
        const struct relation *table = schema_find_relation(&s->txn->names, described->source.schema,
                                                            described->source.name);
        object_unref(described->table);
        described->table = table != NULL && table->kind == OBJECT_TABLE ? object_ref(table) : NULL;
        described->entry = described->table != NULL ? subscribed_find(s->tables, s->table_count, table->oid) : NULL;
        described->target = (struct target){0};
        described->bound_in = f->binding;
    }
    const struct subscribed_table *entry = described->entry;
    if (entry != NULL && entry->source_oid == oid) {
        if (f->commit_lsn >= entry->lsn) *out = described;
        return true;
    }
    /* One of ours under an earlier name, whose copy may already hold the change. */
    for (size_t i = 0; i < s->table_count; i++)
        if (s->tables[i].source_oid == oid) return f->commit_lsn < s->tables[i].lsn || fail_for_table(f, described);
    /* A table that was no longer published when the tables were last listed. */
    return f->commit_lsn < s->it.refreshed || fail_for_table(f, described);
}

static bool bind_target(struct follower *f, struct described *described)
{
    struct subscriber *s = f->s;
    struct subscription_store store = subscriber_store(s, s->txn->data);
    bool changed;
    return described->target.table != NULL ||
           (target_check_columns(s, &described->source, described->table, described->entry, &changed) &&
            (!changed || subscribed_put(&store, s->it.oid, described->entry)) &&
            target_bind(s, &described->source, described->table, &f->bindings, &described->target));
}

/* ---- messages ---- */

/* A trigger sees each change, and all that came before it. */
static bool take_change(struct follower *f, const struct stream_message *message)
{
    struct described *described;
    if (!find_wanted(f, message->table, &described)) return false;
    if (described == NULL) return true;
    struct target *target = &described->target;
    if (!bind_target(f, described)) return blame(f, described);
    if (target->batch == NULL) buf_put(&f->waiting, &described, sizeof(described_pointer));
    if (!batch_add(f->s, target, message, &f->changes)) return blame(f, described);
    return (!target->has_triggers && f->changes.bytes < WAITING_BYTES_MAX) || write_changes(f);
}

static bool take_truncate(struct follower *f, const struct stream_message *message)
{
    uint32_t *oids = ARENA_ARRAY(&f->message, uint32_t, message->truncated_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < message->truncated_count; i++) {
        struct described *described;
        if (!find_wanted(f, message->truncated[i], &described)) return false;
        if (described != NULL) oids[count++] = described->table->oid;
    }
    if (!write_changes(f)) return false;
    unbind(f);
    return empty_tables(f->s, oids, count, message->restarts_identity);
}

static bool take_message(struct follower *f, struct bytes data)
{
    struct subscriber *s = f->s;
    struct stream_message message;
    arena_reset(&f->message);
    if (!pgoutput_parse(data, &f->message, &message, s->err)) return false;
    s->it.sent_us = (uint64_t)message.sent_us;
    switch (message.kind) {
    case STREAM_KEEPALIVE:
        if (message.wants_reply) confirm(f);
        if (f->in_source_transaction || message.lsn <= f->reached) return true;
        f->reached = message.lsn;
        return true;
    case STREAM_BEGIN:
        if (f->in_source_transaction || message.lsn < f->reached) break;
        f->in_source_transaction = true;
        f->commit_lsn = message.lsn;
        f->begun_count++;
        return open_transaction(f);
    case STREAM_COMMIT:
        if (!f->in_source_transaction || message.lsn <= f->commit_lsn) break;
        f->in_source_transaction = false;
        f->reached = message.lsn;
        s->it.transactions++;
        s->it.current_us = (uint64_t)message.committed_us;
        return true;
    case STREAM_RELATION: return describe(f, data);
    case STREAM_TRUNCATE: return take_truncate(f, &message);
    case STREAM_IGNORED: return true;
    default: return take_change(f, &message);
    }
    return sql_fail(s->err, "08P01", "the source has sent a transaction out of turn");
}

/* ---- the stream ---- */

/* The source may need a moment to notice that the slot's last user has gone. */
bool follow_begin(struct subscriber *s)
{
    for (int tries = 1; !publisher_start(s->remote, &s->it, &s->arena, s->err); tries++)
        if (strcmp(s->err->sqlstate, "55006") != 0 || tries == START_TRIES ||
            !sql_txn_ok(s->txn, data_sleep(s->txn->data, IDLE_NS / 5, &s->txn->data_error), s->err))
            return false;
    s->follower = mem_zalloc(sizeof *s->follower);
    *s->follower = (struct follower){s, .binding = 1, .reached = s->it.position, .heard_ns = subscriber_now_ns(s)};
    confirm(s->follower);
    return true;
}

/* The position moves on without changes too, so that the source can free its log. */
static bool end_idle_step(struct follower *f)
{
    struct subscriber *s = f->s;
    if (f->reached != s->it.position || *s->it.error != 0) return commit(f);
    return subscriber_check_revision(s, s->txn->data, DATA_NO_LOCK);
}

bool follow_step(struct subscriber *s)
{
    struct follower *f = s->follower;
    for (uint64_t began_ns = subscriber_now_ns(s), now_ns = began_ns;;) {
        bool may_end = !f->in_source_transaction;
        uint64_t until_ns = !may_end ? now_ns + IDLE_NS : f->is_open ? f->opened_ns + GATHER_NS : began_ns + IDLE_NS;
        if (may_end && f->is_open && (f->commit_lsn <= s->singly_until || now_ns - f->opened_ns >= BATCH_NS_MAX))
            return commit(f);
        if (may_end && !f->is_open && now_ns >= until_ns) return end_idle_step(f);
        struct bytes data;
        enum remote_copy got = remote_copy_next(s->remote, until_ns - MIN(now_ns, until_ns), &data, s->err);
        if (got == REMOTE_END) return sql_fail(s->err, "08006", "the source has ended the stream");
        if ((got == REMOTE_FAILED || got == REMOTE_WARNING) && !subscriber_check_complaint(s, got)) return false;
        if ((got == REMOTE_DATA && !take_message(f, data)) || !sql_txn_poll(s->txn, s->err)) return false;
        now_ns = subscriber_now_ns(s);
        if (got != REMOTE_NOTHING_YET) f->heard_ns = now_ns;
        else if (may_end && f->is_open) return commit(f);
        else if (now_ns - f->heard_ns > SILENCE_NS)
            return sql_fail(s->err, "08006", "the source has been silent for a minute");
        if (now_ns - f->confirmed_ns >= CONFIRM_NS) confirm(f);
    }
}

uint64_t follow_failed_batch(const struct follower *f) { return f->begun_count > 1 ? f->commit_lsn : 0; }

void follow_end(struct follower *f)
{
    uint64_t oid;
    void *described;
    if (f == NULL) return;
    for (size_t at = 0; map_each(&f->described, &at, &oid, &described);) described_free(described);
    map_deinit(&f->described);
    arena_deinit(&f->message);
    arena_deinit(&f->bindings);
    arena_deinit(&f->changes);
    buf_deinit(&f->waiting);
    mem_free(f);
}
