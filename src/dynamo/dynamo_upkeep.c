/* dynamo_upkeep.c - work in the background: making SQL's indexes match the definitions, and naming the indexes by
 * which expired items are deleted.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The node that leads the database's first partition builds indexes. Every step is a transaction that checks its own reason, so
 * it does no harm if two nodes take a turn at once, and the next turn takes up what a failure has left undone. */
#include "base/diag.h"
#include "base/mem.h"
#include "data/sweeper.h"
#include "dynamo/dynamo_internal.h"

#define TURN_NS          NS_PER_S
#define EXPIRY_PERIOD_NS (2 * NS_PER_S)
#define UNUSED_TURN_NS   (3 * NS_PER_S) /* while the database has no DynamoDB tables */

enum { EXPIRY_AGE_S_MAX = 5 * 365 * 24 * 60 * 60 }; /* as in DynamoDB, an older time is taken for a mistake */

static bool begin(struct dynamo_request *request, struct dynamo_engine *engine, struct sql_error *err)
{
    dynamo_request_init(request, engine, err);
    if (!embedded_take(&engine->sessions, (struct principal){.is_node = true}, &request->txn, err)) return false;
    sql_txn_set_frees_space(request->txn, true); /* it expires items and drops indexes; building one takes bulk runs */
    return true;
}

/* ---- indexes ---- */

static const struct dynamo_index *wanted_index(const struct dynamo_table *table, size_t position)
{
    if (position < table->index_count) return &table->indexes[position];
    return position == table->index_count && table->expiry.key_count > 0 ? &table->expiry : NULL;
}

static bool is_in_use(const struct dynamo_table *table, const struct index *stored)
{
    const struct dynamo_index *index;
    for (size_t i = 0; (index = wanted_index(table, i)) != NULL; i++)
        if (index->stored == stored) return true;
    /* The engine's names end in a colon and a hash. Any other index was made through SQL, perhaps by a REINDEX that still runs. */
    const char *colon = strrchr(stored->name, ':');
    return stored->primary || colon == NULL || colon[1 + strspn(colon + 1, "0123456789abcdef")] != 0;
}

/* Appends the next statement that the table needs, and a zero. An index that a failed build has left is dropped first. */
static void plan_index_work(const struct dynamo_table *table, struct buf *statements)
{
    for (size_t i = 0; i < table->relation->index_count; i++) {
        if (is_in_use(table, &table->relation->indexes[i])) continue;
        buf_put_text(statements, "DROP INDEX IF EXISTS ");
        definition_put_sql_name(table->relation->indexes[i].name, statements);
        buf_put_u8(statements, 0);
        return;
    }
    const struct dynamo_index *index;
    for (size_t i = 0; (index = wanted_index(table, i)) != NULL; i++) {
        if (index->stored != NULL) continue;
        definition_put_create_index(table, index, true, statements);
        buf_put_u8(statements, 0);
        return;
    }
}

struct build {
    struct dynamo_engine *engine;
    struct buf statements;
};

static void run_build(void *ctx)
{
    struct build *build = ctx;
    struct dynamo_request request;
    struct sql_error err;
    bool begun = begin(&request, build->engine, &err);
    for (size_t at = 0; begun && at < build->statements.n;) {
        struct bytes statement = bytes_str((const char *)build->statements.p + at);
        at += statement.n + 1;
        if (!embedded_query(request.txn, statement, &err) && !build->engine->stopped)
            diag(DIAG_WARN, "dynamodb.index_failed sqlstate=%s why=\"%s\"", err.sqlstate, err.message);
    }
    dynamo_request_deinit(&request);
    build->engine->building = false;
    buf_deinit(&build->statements);
    mem_free(build);
}

/* ---- expiry ---- */

static const struct index *expiry_index(struct sql_txn *txn, const struct relation *relation)
{
    const struct dynamo_table *table = dynamo_table_of(txn, relation);
    return table != NULL ? table->expiry.stored : NULL;
}

/* ---- a turn ---- */

struct survey {
    struct buf statements; /* texts that end in a zero */
    bool any_table;
};

static bool survey_tables(struct dynamo_request *request, void *ctx)
{
    struct survey *survey = ctx;
    size_t count;
    if (!catalog_refresh(request->txn, request->err)) return false;
    const struct relation *const *objects = schema_objects(&request->txn->names, &count);
    for (size_t i = 0; i < count; i++) {
        const struct dynamo_table *table = dynamo_table_of(request->txn, objects[i]);
        if (table == NULL) continue;
        survey->any_table = true;
        if (!request->engine->building) plan_index_work(table, &survey->statements);
    }
    return true;
}

/* The timers of all projects end together, so that they wake the loop once. */
static void await_turn(struct dynamo_engine *engine)
{
    if (!engine->stopped) env_timer_start(&engine->upkeep_timer, TURN_NS - env_now_ns(engine->env) % TURN_NS);
}

static void take_turn(void *ctx)
{
    struct dynamo_engine *engine = ctx;
    struct dynamo_request request;
    struct sql_error err;
    struct survey survey = {0};
    bool ok = begin(&request, engine, &err) && dynamo_transact(&request, survey_tables, &survey);
    if (ok && survey.statements.n > 0 && !engine->stopped) {
        engine->building = true;
        data_spawn(engine->data, run_build, mem_copy(&(struct build){engine, survey.statements}, sizeof(struct build)));
        survey.statements = (struct buf){0};
    }
    dynamo_request_deinit(&request);
    buf_deinit(&survey.statements);
    uint64_t period_ns = sweeper_period_ns(engine->data, survey.any_table ? TURN_NS : UNUSED_TURN_NS);
    engine->next_turn_ns = engine->building ? 0 : env_now_ns(engine->env) + period_ns - TURN_NS;
    await_turn(engine);
}

/* Among many projects, turns are far apart. So a change of definitions, which the node knows of without a read, also starts one. */
static bool claim_turn(struct dynamo_engine *engine)
{
    uint32_t table;
    if (!database_find_default(engine->data, &table)) return false;
    hlc_t change = data_guarded_changed(engine->data, table);
    if (change == engine->surveyed_change && env_now_ns(engine->env) < engine->next_turn_ns) return false;
    if (!embedded_leads_database(&engine->sessions) || !sweeper_may_run(engine->data)) return false;
    engine->surveyed_change = change;
    return true;
}

static void on_timer(struct env_timer *timer)
{
    struct dynamo_engine *engine = CONTAINER_OF(timer, struct dynamo_engine, upkeep_timer);
    if (claim_turn(engine)) data_spawn(engine->data, take_turn, engine);
    else await_turn(engine);
}

void dynamo_start_upkeep(struct dynamo_engine *engine)
{
    env_timer_init(data_loop(engine->data), &engine->upkeep_timer, on_timer);
    await_turn(engine);
    engine->expiry = (struct row_expiry){&engine->sessions, expiry_index, EXPIRY_AGE_S_MAX, .marks_deletions = true};
    row_expiry_start(engine->data, &engine->expiry, EXPIRY_PERIOD_NS);
}
