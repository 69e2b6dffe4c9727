/* work.c - the steps of a subscription's job.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "job/subscription/subscriber_internal.h"
#include "sql/catalog/replication/slots.h"
#include "sql/catalog/roles/privileges.h"

/* Defaults that were stored for the database or a role must not change what is applied. */
static const char session_settings[] =
    "SET ROLE NONE; SET session_replication_role = replica; SET search_path = ''; SET DateStyle = 'ISO, MDY';"
    "SET IntervalStyle = postgres; SET TimeZone = UTC; SET statement_timeout = 0; SET lock_timeout = 0;"
    "SET default_transaction_isolation = 'read committed'; SET default_transaction_read_only = off";

bool subscriber_check_revision(struct subscriber *s, struct data_session *session, enum data_lock lock)
{
    struct subscription_store store = subscriber_store(s, session);
    struct arena_mark mark = arena_mark(&s->arena);
    struct subscription now;
    bool ok = subscription_get(&store, s->it.oid, lock, &now);
    arena_release(&s->arena, mark);
    return ok && ((now.oid != 0 && now.revision == s->it.revision) ||
                  sql_fail(s->err, "40001", "the subscription has been changed"));
}

bool subscriber_save(struct subscriber *s, struct data_session *session)
{
    struct subscription_store store = subscriber_store(s, session);
    s->it.error = s->it.sqlstate = "";
    return subscription_put(&store, &s->it);
}

/* A subscription needs nothing outside its database. */
static bool prepare_session(struct subscriber *s)
{
    struct principal confined = {.is_node = true, .only_database = s->run->task.database};
    sql_txn_set_principal(s->txn, PRINCIPAL_NODE);
    if (!sql_session_query(s->session, bytes_str(session_settings), s->err)) return false;
    sql_txn_set_principal(s->txn, confined);
    return privileges_connect(s->txn, s->err);
}

/* From its commit on, a node that worked on the subscription before can commit nothing. */
static bool take_over(struct subscriber *s, bool *out_wanted)
{
    struct subscription_store store = subscriber_store(s, s->txn->data);
    if (!prepare_session(s) || !job_session_begin(s->session, s->err) ||
        !subscription_get(&store, s->run->task.oid, DATA_EXCLUSIVE, &s->it))
        return false;
    *out_wanted = s->it.job == s->run->task.job;
    if (!*out_wanted) return true;
    s->it.revision++;
    return subscription_put(&store, &s->it) && subscribed_list(&store, s->it.oid, &s->tables, &s->table_count) &&
           job_session_commit(s->session, s->err);
}

static bool fail_for_gap(struct subscriber *s, const char *why)
{
    sql_error_set(s->err, "55000", "%s, so changes may be missing", why);
    return sql_hint(s->err, SUBSCRIBE_AGAIN_HINT);
}

/* A publication may be younger than the position. That loses nothing if it has existed ever since its tables were copied. */
static bool check_skipped_publication(struct subscriber *s, const char *warning)
{
    struct arena arena = {0};
    struct remote *remote = NULL;
    struct remote_rows same = {0};
    bool ok = true;
    for (size_t i = 0; i < s->new_publications.count; i++) {
        const char *name = remote_value(&s->new_publications, i, 0), *oid = remote_value(&s->new_publications, i, 1);
        if (strstr(warning, arena_printf(&arena, "\"%s\"", name)) == NULL) continue;
        const char *sql = arena_printf(&arena, "SELECT 1 FROM pg_publication WHERE oid = %s AND xmin::text = %s",
                                       remote_literal(&arena, oid),
                                       remote_literal(&arena, remote_value(&s->new_publications, i, 2)));
        ok = publisher_connect(s->txn, &s->it, &arena, &remote, s->err) &&
             remote_query(remote, sql, &arena, &same, s->err);
        break;
    }
    remote_close(remote);
    arena_deinit(&arena);
    return ok && (same.count != 0 || fail_for_gap(s, warning));
}

/* Where a publication did not exist at some point of its log, PostgreSQL 18 warns and leaves the changes out, and earlier versions
 * fail. The position stays before that point, so each attempt meets it again. */
bool subscriber_check_complaint(struct subscriber *s, enum remote_copy kind)
{
    struct sql_error said = *s->err;
    if (kind == REMOTE_FAILED) return strcmp(said.sqlstate, "42704") == 0 && fail_for_gap(s, said.message);
    return strcmp(said.sqlstate, "55000") != 0 || check_skipped_publication(s, said.message);
}

/* A publisher would begin at its slot's position, or at ours, without a word about what lies between. */
static bool check_source(struct subscriber *s)
{
    struct publisher_identity source;
    uint64_t slot_lsn;
    if (s->it.cluster != data_cluster_number(data_of(s->txn->data))) {
        sql_error_set(s->err, "55000",
                      "the subscription was restored from another cluster, which may still use its slot");
        return sql_hint(s->err, "If it does not, use ALTER SUBSCRIPTION ... ENABLE.");
    }
    if (!publisher_connect(s->txn, &s->it, &s->arena, &s->remote, s->err) ||
        !publisher_identify(s->remote, &s->arena, &source, s->err))
        return false;
    if (s->it.system != 0 && s->it.system != source.system)
        return fail_for_gap(s, "the source is another cluster than before");
    if (!publisher_slot_position(s->remote, s->it.slot, &s->arena, &slot_lsn, s->err)) return false;
    if (s->it.position > source.lsn) return fail_for_gap(s, "the source's log ends before what it has sent");
    if (s->it.position != 0 && slot_lsn > s->it.position)
        return fail_for_gap(s, "the replication slot was advanced or made again by someone else");
    if (s->it.system == source.system && s->it.position != 0) return true;
    s->it.system = source.system;
    s->it.position = MAX(s->it.position, slot_lsn);
    return job_session_begin(s->session, s->err) && subscriber_check_revision(s, s->txn->data, DATA_EXCLUSIVE) &&
           subscriber_save(s, s->txn->data) && job_session_commit(s->session, s->err);
}

static void disconnect(struct subscriber *s)
{
    follow_end(s->follower);
    remote_close(s->remote);
    sql_session_fail(s->session);
    job_session_abort(s->session);
    arena_deinit(&s->arena);
    *s = (struct subscriber){s->run, s->session, s->txn, s->err, .singly_until = s->singly_until};
}

static bool advance(struct subscriber *s, struct standing_step *out)
{
    bool wanted = true;
    if (s->follower == NULL &&
        (!take_over(s, &wanted) || (wanted && !(check_source(s) && copy_new_tables(s) && follow_begin(s)))))
        return false;
    out->finished = !wanted;
    return !wanted || follow_step(s);
}

static bool is_about_connection(const struct sql_error *err) { return strncmp(err->sqlstate, "080", 3) == 0; }

/* Shows the error in cairn.subscriptions. If that fails, the job's log still has it. */
static void record_error(struct subscriber *s, const struct sql_error *err)
{
    struct sql_error ignored;
    struct subscription_store store = {s->txn, s->txn->data, s->txn->database->table, &s->arena, &ignored};
    struct subscription stored;
    job_session_abort(s->session);
    if (!job_session_begin(s->session, &ignored) || !subscription_get(&store, s->it.oid, DATA_EXCLUSIVE, &stored) ||
        stored.oid == 0 || stored.revision != s->it.revision)
        return;
    stored.sqlstate = err->sqlstate;
    stored.error = arena_printf(&s->arena, "%s%s%s%s%s%s%s", err->message, *err->context != 0 ? "; in " : "",
                                err->context, *err->detail != 0 ? ". " : "", err->detail, *err->hint != 0 ? ". " : "",
                                err->hint);
    ++*(s->copying ? &stored.copy_errors : &stored.apply_errors);
    if ((stored.flags & SUBSCRIPTION_DISABLE_ON_ERROR) && !is_about_connection(err)) stored.job = 0;
    if (subscription_put(&store, &stored)) job_session_commit(s->session, &ignored);
}

static bool step(struct standing_run *run, void **state, struct standing_step *out, struct sql_error *err)
{
    if (*state == NULL)
        *state = mem_copy(&(struct subscriber){run, run->session, sql_session_txn(run->session)},
                          sizeof(struct subscriber));
    struct subscriber *s = *state;
    s->err = err;
    while (!advance(s, out)) {
        if (standing_error_comes_of_the_cluster(err)) return false;
        uint64_t batch_end = s->follower != NULL && !is_about_connection(err) ? follow_failed_batch(s->follower) : 0;
        if (batch_end <= s->singly_until) {
            if (s->it.oid != 0) record_error(s, err);
            return false;
        }
        s->singly_until = batch_end;
        disconnect(s);
    }
    run->counters.count = 0;
    job_count(&run->counters, "transactions", (int64_t)s->it.transactions);
    job_count(&run->counters, "missing_rows", (int64_t)s->it.missing_rows);
    return true;
}

static void end(void *state)
{
    disconnect(state);
    mem_free(state);
}

const struct standing_work subscription_work = {step, end};
