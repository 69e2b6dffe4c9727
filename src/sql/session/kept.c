/* kept.c - see kept.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A session without room may still keep a small amount of each kind. So one that is full of prepared statements can set a savepoint
 * or prepare a DEALLOCATE, and the modest sessions of a project go on beside its greedy ones. */
#include "sql/session/kept.h"

#include "data/kept_memory.h"
#include "sql/catalog/links.h"
#include "sql/catalog/object.h"
#include "sql/catalog/settings/setting_sizes.h"
#include "sql/session/commands/listen.h"
#include "sql/session/functions/large_object_functions.h"
#include "sql/session/session_internal.h"

enum {
    SMALL_BYTES = 32 << 10,
    MODEST_BYTES = 256 << 10, /* for kinds of which a single thing can be large, as a portal with its plan is */
    STEP_BYTES =
        16 << 10, /* the project hears only of whole steps, so most statements write nothing that shards share */
    OBJECT_BYTES = 1 << 10, /* of a definition beside its arena, with its entries in the schema's trees */
};

/* ---- measuring ---- */

static size_t object_bytes(const struct relation *object) { return OBJECT_BYTES + object_arena(object)->bytes; }

static size_t measure_prepared(struct sql_session *session)
{
    return session->kept.prepared_bytes + session->prepared.cap * sizeof(struct map_slot);
}

static size_t measure_releasing(struct sql_session *session) { return session->kept.releasing_bytes; }
static size_t measure_cursors(struct sql_session *session) { return portals_kept_bytes(session, true); }

static size_t measure_unnamed(struct sql_session *session)
{
    return prepared_unnamed_bytes(session) + portals_kept_bytes(session, false);
}

static size_t measure_savepoints(struct sql_session *session)
{
    return session->transaction.savepoints.cap + session->transaction.exported_snapshots.cap;
}

size_t kept_transaction_bytes(struct sql_session *session)
{
    const struct sql_txn *txn = session->txn;
    const struct storage_session *storage = txn->storage;
    struct kept_state *kept = &session->kept;
    size_t count = BUF_COUNT(txn->catalog.changes, struct catalog_change);
    if (count < kept->changes.count) kept->changes.count = kept->changes.bytes = 0;
    for (; kept->changes.count < count; kept->changes.count++) {
        const struct catalog_change *change = &BUF_ITEMS(txn->catalog.changes,
                                                         struct catalog_change)[kept->changes.count];
        kept->changes.bytes += change->stored.cap + (change->object != NULL ? object_bytes(change->object) : 0);
    }
    return kept->changes.bytes + record_spool_memory_bytes(&storage->deferred) +
           record_spool_memory_bytes(&storage->deferred_triggers) + storage->waiting_triggers.n + storage->timings.n +
           storage->key_changes.n;
}

static size_t measure_settings(struct sql_session *session) { return sql_settings_bytes(&session->settings); }
static size_t measure_sequences(struct sql_session *session) { return session->txn->sequences.cap; }

/* Each shard that serves the database has its own copy of all definitions. */
static size_t measure_temporary(struct sql_session *session)
{
    struct sql_txn *txn = session->txn;
    struct kept_state *kept = &session->kept;
    if (txn->names.temporary_namespace == 0 || txn->names.view == NULL) return 0;
    if (kept->temporary.view == txn->names.view && kept->temporary.version == txn->catalog.version &&
        kept->temporary.change_bytes == txn->catalog.changes.n)
        return kept->temporary.bytes;
    struct arena arena = {0};
    struct sql_names names = txn->names;
    size_t count, bytes = 0;
    names.lookups = NULL; /* no plan depends on this */
    const struct relation *const *objects = schema_linked(
        &names, &arena, link_of_id(LINK_NAMESPACE, names.temporary_namespace), &count);
    for (size_t i = 0; i < count; i++)
        if (objects[i]->namespace_oid == names.temporary_namespace) bytes += object_bytes(objects[i]);
    arena_deinit(&arena);
    kept->temporary.view = txn->names.view;
    kept->temporary.version = txn->catalog.version;
    kept->temporary.change_bytes = txn->catalog.changes.n;
    return kept->temporary.bytes = bytes * session->engine->options.shard_count;
}

static const struct {
    size_t (*measure)(struct sql_session *session);
    size_t small_bytes;
    const char *name;
} kinds[KEPT_KINDS] = {
    [KEPT_PREPARED] = {measure_prepared, SMALL_BYTES, "prepared statements"},
    [KEPT_RELEASING] = {measure_releasing, SMALL_BYTES, "prepared statements"},
    [KEPT_CURSORS] = {measure_cursors, MODEST_BYTES, "cursors"},
    [KEPT_UNNAMED] = {measure_unnamed, MODEST_BYTES, "the unnamed statement and portal"},
    [KEPT_SAVEPOINTS] = {measure_savepoints, SMALL_BYTES, "savepoints"},
    [KEPT_TRANSACTION] = {kept_transaction_bytes, MODEST_BYTES, "deferred checks and uncommitted definitions"},
    [KEPT_SETTINGS] = {measure_settings, SMALL_BYTES, "settings"},
    [KEPT_NOTIFICATIONS] = {listen_kept_bytes, MODEST_BYTES, "channels and notifications"},
    [KEPT_LOCKS] = {advisory_kept_bytes, SMALL_BYTES, "advisory locks"},
    [KEPT_TEMPORARY] = {measure_temporary, MODEST_BYTES, "the definitions of temporary objects"},
    [KEPT_DESCRIPTORS] = {descriptors_kept_bytes, SMALL_BYTES, "open large objects"},
    [KEPT_SEQUENCES] = {measure_sequences, SMALL_BYTES, "the state of sequences"},
};

static struct data *project_of(const struct sql_session *session) { return session->engine->options.data; }

static void measure(struct sql_session *session, enum kept_kind kind)
{
    struct kept_state *kept = &session->kept;
    size_t bytes = kinds[kind].measure(session);
    kept->total_bytes += bytes - kept->bytes[kind];
    kept->bytes[kind] = bytes;
}

static void count_for_project(struct sql_session *session)
{
    struct kept_state *kept = &session->kept;
    size_t bytes = kept->total_bytes - MIN(kept->total_bytes, kept->source_bytes);
    bytes -= bytes % STEP_BYTES;
    if (bytes != kept->counted_bytes) kept_memory_add(project_of(session), bytes - kept->counted_bytes);
    kept->counted_bytes = bytes;
}

void kept_recount(struct sql_session *session, enum kept_kind kind)
{
    measure(session, kind);
    count_for_project(session);
}

static void measure_all(struct sql_session *session)
{
    for (enum kept_kind kind = 0; kind < KEPT_KINDS; kind++) measure(session, kind);
    count_for_project(session);
}

/* ---- deciding ---- */

static bool has_room(const struct sql_session *session, enum kept_kind kind, size_t more)
{
    return kept_memory_is_small(project_of(session), session->kept.bytes[kind] + more, kinds[kind].small_bytes) ||
           kept_memory_admits(project_of(session), session->kept.total_bytes, more);
}

static bool refuse(const struct sql_session *session, enum kept_kind kind, struct sql_error *err)
{
    const struct kept_state *kept = &session->kept;
    enum kept_kind largest = 0;
    for (enum kept_kind other = 0; other < KEPT_KINDS; other++)
        if (kept->bytes[other] > kept->bytes[largest]) largest = other;
    sql_error_set(err, "53200", "no room for %s: this session or its project " KEPT_MEMORY_REFUSAL, kinds[kind].name);
    sql_detail(err, "The session keeps %zu kB, of which %zu kB are for %s. Its project has %zu kB left on this node.",
               kept->total_bytes >> 10, kept->bytes[largest] >> 10, kinds[largest].name,
               kept_memory_room(project_of(session)) >> 10);
    return sql_hint(err, "Free memory with DEALLOCATE, CLOSE or DISCARD ALL, or raise the node's memory-limit.");
}

bool session_may_keep(struct sql_session *session, enum kept_kind kind, size_t more, struct sql_error *err)
{
    kept_recount(session, kind);
    if (has_room(session, kind, more)) return true;
    measure_all(session); /* it may have freed something else since it last waited for its client */
    return has_room(session, kind, more) || refuse(session, kind, err);
}

/* The node's own sessions end their transactions without waiting for anybody. */
bool kept_check_transaction(struct sql_session *session, size_t bytes_before, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    size_t bytes = kept_transaction_bytes(session);
    if (bytes <= bytes_before || *session->client == 0) return true;
    if (kept_rows_should_spill(session, bytes) &&
        (!record_spool_spill(&txn->storage->deferred, txn->data, err) ||
         !record_spool_spill(&txn->storage->deferred_triggers, txn->data, err)))
        return false;
    return session_may_keep(session, KEPT_TRANSACTION, 0, err);
}

bool kept_rows_should_spill(const struct sql_session *session, size_t bytes)
{
    return session->kept.total_bytes + bytes > kept_memory_room(project_of(session)) / 4;
}

/* The failure of a statement undoes what it has done to settings and definitions, so those are checked afterwards. A savepoint would
 * stay. A RESET that is all of its transaction leaves less behind, although it has first added to what a rollback needs. */
bool kept_run_utility(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    const PgQuery__Node *node = portal->statement->node;
    if (node->node_case == PG_QUERY__NODE__NODE_TRANSACTION_STMT)
        return (node->transaction_stmt->kind != PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_SAVEPOINT ||
                session_may_keep(session, KEPT_SAVEPOINTS, sizeof(struct savepoint), err)) &&
               utility_run(session, portal, err);
    if (node->node_case == PG_QUERY__NODE__NODE_VARIABLE_SET_STMT) {
        bool frees = node->variable_set_stmt->n_args == 0 && session->txn->run->alone;
        return utility_run(session, portal, err) && (frees || session_may_keep(session, KEPT_SETTINGS, 0, err));
    }
    size_t before = measure_temporary(session);
    return utility_run(session, portal, err) && (statement_frees_space(node) || measure_temporary(session) <= before ||
                                                 session_may_keep(session, KEPT_TEMPORARY, 0, err));
}

/* The unnamed statement and portal are a statement's working memory, which has other bounds. But they stay until the next ones come. */
void kept_settle(struct sql_session *session)
{
    measure_all(session);
    if (has_room(session, KEPT_UNNAMED, 0)) return;
    sql_session_close_statement(session, "");
    sql_session_close_portal(session, "");
    session->kept.has_closed_unnamed = true;
    measure_all(session);
}

bool kept_check_not_closed(const struct sql_session *session, const char *name, struct sql_error *err)
{
    return *name != 0 || !session->kept.has_closed_unnamed || refuse(session, KEPT_UNNAMED, err);
}

void kept_end(struct sql_session *session)
{
    ASSERT(session->kept.source_bytes == 0 && session->kept.prepared_bytes == 0 && session->kept.releasing_bytes == 0);
    session->kept.total_bytes = 0;
    count_for_project(session);
}

/* ---- shared texts ---- */

size_t kept_source_part(const struct source *source) { return source_bytes(source) / MAX(source->tree->n_stmts, 1); }

size_t kept_source_cost(const struct source *source)
{
    return source->keepers == 0 ? source_bytes(source) : kept_source_part(source);
}

void kept_source_ref(struct sql_session *session, struct source *source)
{
    source->references++;
    if (source->keepers++ == 0) kept_memory_add(project_of(session), source_bytes(source));
    session->kept.source_bytes += kept_source_part(source);
}

void kept_source_unref(struct sql_session *session, struct source *source)
{
    if (source == NULL) return;
    session->kept.source_bytes -= kept_source_part(source);
    if (--source->keepers == 0) kept_memory_add(project_of(session), -source_bytes(source));
    source_unref(source);
}
