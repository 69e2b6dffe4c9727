/* ageing_upkeep.c - see ageing_upkeep.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The guard of the clock keeps one node's wrong time out. A jump that a majority shares, or that of a single node, passes it. So each
 * node also compares the guarded clock with its monotonic one, and stores a jump for whoever does the work. */
#include "sql/session/background/ageing_upkeep.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/hash.h"
#include "base/mem.h"
#include "data/cancel.h"
#include "data/clock.h"
#include "data/sweeper.h"
#include "router/gate/gate.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/partitions/ageing_report.h"
#include "sql/ddl/partitions/ageing_steps.h"
#include "sql/session/background/ageing_rows.h"
#include "sql/session/embedded.h"
#include "sql/session/job_session.h"

#define PERIOD_NS         NS_PER_S
#define DISCOVERY_NS      (2 * NS_PER_S)
#define DISCOVERY_EACH_NS (50 * NS_PER_MS) /* more, for each database */
#define DISCOVERY_MAX_NS  (30 * NS_PER_S)
#define TURN_NS           NS_PER_S /* of one table's partitions, and again of its rows */
#define SHORT_REST_NS     (20 * NS_PER_MS)
#define RESTS_KEPT_NS     (2 * NS_PER_S)
#define REST_MAX_NS       (10 * NS_PER_S)
#define INSERT_WAITS_NS   (3 * NS_PER_S) /* for the locks that its partition needs */
#define LEAP_MIN_US       (5 * SECOND_US)
#define SAME_LEAP_US      (30 * SECOND_US)
#define LOCK_TIMEOUT      "200ms"
#define STEP_TIMEOUT      "60s"

enum { BUSY_REST_FACTOR = 24, UNKNOWN_OUTCOMES_MAX = 3 };

struct marked_database {
    uint32_t oid;
    char name[NAME_BYTES_MAX + 1];
};

struct upkeep {
    struct sql_engine *engine;
    struct data *data;
    struct sweep sweep;
    struct buf databases; /* struct marked_database */
    uint64_t discovery_due_ns;
    bool has_led;         /* when it last woke */
    bool is_report_empty; /* as far as this node has led since it has looked */
    struct map cursors;   /* struct expiry_cursor, of the targets that have due rows left */
    struct map turns;     /* by database and table: with which of its targets the table's next turn begins */
    uint64_t unrested_ns;
    struct {
        uint64_t ns, cpu_ns; /* the latter of the whole process */
    } rests;                 /* the recent ones */
    struct {
        int64_t wall_us; /* 0: it has not been read */
        uint64_t read_ns;
        struct clock_leap seen; /* by this node */
        bool is_stored;
    } clock;

    /* Of one pass. */
    struct arena arena;
    struct ageing_report stored, report;
    struct map earlier_cursors, earlier_turns; /* those that it has not come to yet */
    const struct marked_database *database;
    struct sql_txn *txn;
};

/* ---- sessions ---- */

/* The name may have passed to another database. */
static bool open_session(struct sql_session *session, uint32_t oid, const char *database, struct sql_error *err)
{
    return job_session_for_upkeep(session, err) && sql_session_configure(session, "lock_timeout", LOCK_TIMEOUT, err) &&
           sql_session_configure(session, "statement_timeout", STEP_TIMEOUT, err) &&
           job_session_start(session, database, err) &&
           (sql_session_txn(session)->database->oid == oid || sql_fail(err, "3D000", "the database has been renamed"));
}

struct partition_step {
    struct sql_txn *txn;
    uint32_t oid;
    int64_t key;
    struct clock_leap leap;
};

static bool make_partition(void *ctx, struct sql_error *err)
{
    const struct partition_step *step = ctx;
    embedded_forbid_restart(step->txn);
    return ageing_make_partition(step->txn, step->oid, step->key, err);
}

static bool drop_partition(void *ctx, struct sql_error *err)
{
    const struct partition_step *step = ctx;
    embedded_forbid_restart(step->txn);
    return ageing_drop_partition(step->txn, step->oid, step->leap, err);
}

/* Making a partition twice does no harm, so an unknown outcome is tried again. It must not reach the client as its own. */
bool ageing_upkeep_make_now(struct sql_txn *txn, uint32_t parent_oid, int64_t key, struct sql_error *err)
{
    /* If this transaction has made or altered the parent, no other one can change that. */
    if (schema_object(&txn->names, parent_oid) != schema_view_object(txn->catalog.base, parent_oid))
        return ageing_make_partition(txn, parent_oid, key, err);
    struct sql_session *session = job_session_new(txn->engine, 0);
    struct partition_step step = {sql_session_txn(session), parent_oid, key};
    uint64_t until_ns = sql_txn_clock_ns(txn) + INSERT_WAITS_NS;
    struct sql_error cause = {0};
    data_cancel_with(step.txn->data, txn->data);
    data_cancel_with(step.txn->side, txn->data);
    bool ok = open_session(session, txn->database->oid, sql_txn_database(txn), &cause);
    for (unsigned unknown = 0; ok && !embedded_run(step.txn, make_partition, &step, &cause);)
        ok = sql_error_class(&cause) == ERROR_OUTCOME_UNKNOWN
                 ? ++unknown < UNKNOWN_OUTCOMES_MAX
                 : strcmp(cause.sqlstate, "55P03") == 0 && sql_txn_clock_ns(txn) < until_ns;
    const char *sqlstate = sql_error_class(&cause) == ERROR_OUTCOME_UNKNOWN ? "57P03" : cause.sqlstate;
    sql_session_free(session);
    return sql_txn_poll(txn, err) &&
           (ok || sql_fail(err, sqlstate, "the row's partition could not be made: %s", cause.message));
}

/* ---- the clock ---- */

static void watch_clock(struct upkeep *u)
{
    if (u->clock.wall_us == 0 && (!sweeper_may_run(u->data) || data_clock_is_wrong(u->data))) return;
    uint64_t now_ns = env_now_ns(u->engine->env);
    int64_t wall_us = (int64_t)data_wall_us(u->data) - SQL_EPOCH_UNIX_US;
    int64_t step_us = wall_us - u->clock.wall_us - (int64_t)((now_ns - u->clock.read_ns) / NS_PER_US);
    struct clock_leap *seen = &u->clock.seen;
    if (u->clock.wall_us >= seen->at_us + LEAP_DOUBT_MAX_US) *seen = (struct clock_leap){0};
    if (u->clock.wall_us != 0 && (step_us > LEAP_MIN_US || (step_us < -LEAP_MIN_US && seen->size_us != 0))) {
        *seen = (struct clock_leap){wall_us, MAX(seen->size_us + step_us, 0)};
        u->clock.is_stored = false;
    }
    u->clock.wall_us = wall_us;
    u->clock.read_ns = now_ns;
}

static bool knows_newer_leap(const struct upkeep *u, struct clock_leap stored)
{
    struct clock_leap seen = u->clock.seen;
    return seen.size_us != 0 && (seen.at_us > stored.at_us + SAME_LEAP_US || seen.size_us > stored.size_us + SECOND_US);
}

/* Call it right before each step that removes data. */
static struct clock_leap current_leap(struct upkeep *u)
{
    watch_clock(u);
    return knows_newer_leap(u, u->stored.leap) ? u->clock.seen : u->stored.leap;
}

static void store_leap(struct upkeep *u)
{
    struct arena arena = {0};
    struct ageing_report stored;
    struct error err;
    u->clock.is_stored = ageing_report_read(u->sweep.session, &arena, &stored, &err) == ST_OK &&
                         (!knows_newer_leap(u, stored.leap) ||
                          ageing_report_store_leap(u->sweep.session, u->clock.seen, &err) == ST_OK);
    arena_deinit(&arena);
}

/* ---- pacing ---- */

static bool may_go_on(const struct upkeep *u) { return sweeper_may_run(u->data) && !data_clock_is_wrong(u->data); }

static uint64_t process_cpu_ns(const struct upkeep *u)
{
    struct env_process_stats process = {0};
    env_process_stats(u->engine->env, &process);
    return process.cpu_user_ns + process.cpu_system_ns;
}

/* Sleeps, and notes how much the node works meanwhile. False: it stops. */
static bool sleep_and_watch(struct upkeep *u, uint64_t ns)
{
    struct error stopping;
    uint64_t cpu_ns = process_cpu_ns(u);
    if (data_sleep(u->sweep.session, ns, &stopping) != ST_OK) return false;
    u->rests.ns += ns;
    u->rests.cpu_ns += process_cpu_ns(u) - cpu_ns;
    for (; u->rests.ns > RESTS_KEPT_NS; u->rests.ns /= 2) u->rests.cpu_ns /= 2;
    return true;
}

/* After work outside any transaction. It rests as long as it has worked, and much longer if the node is busy. Several rests decide
 * that, as one alone may meet a flush or a compaction, which the deletes themselves have caused. */
static void rest(struct upkeep *u, uint64_t began_ns)
{
    u->unrested_ns += env_now_ns(u->engine->env) - began_ns;
    if (u->unrested_ns < SHORT_REST_NS) return;
    uint64_t worked_ns = MIN(u->unrested_ns, REST_MAX_NS);
    u->unrested_ns = 0;
    if (sleep_and_watch(u, worked_ns) && u->rests.cpu_ns > u->rests.ns / 4)
        (void)sleep_and_watch(u, MIN(BUSY_REST_FACTOR * worked_ns, REST_MAX_NS));
}

/* ---- one table ---- */

static const struct relation *current(struct upkeep *u, uint32_t oid)
{
    const struct relation *table = schema_object(&u->txn->names, oid);
    return table != NULL && table->ageing != NULL ? table : NULL;
}

static const char *describe_error(struct upkeep *u, const char *action, const struct sql_error *err)
{
    return arena_printf(&u->arena, "%s: %s%s%s%s", action, err->message, *err->detail != 0 ? " (" : "", err->detail,
                        *err->detail != 0 ? ")" : "");
}

/* These three return why the table is behind, or NULL. */
static const char *make_partitions(struct upkeep *u, uint32_t oid)
{
    struct period gap = {.hi = TIMESTAMP_MINUS_INFINITY};
    const struct relation *table;
    const char *cause = NULL;
    for (uint64_t until_ns = env_now_ns(u->engine->env) + TURN_NS;
         (table = current(u, oid)) != NULL && table_makes_partitions(table) && may_go_on(u) &&
         ageing_next_gap(&u->txn->names, table, sql_txn_clock_us(u->txn), gap.hi, &gap);) {
        struct sql_error err = {0};
        if (env_now_ns(u->engine->env) > until_ns) return cause != NULL ? cause : "more partitions have to be made";
        if (!embedded_run(u->txn, make_partition, &(struct partition_step){u->txn, oid, gap.lo}, &err) && cause == NULL)
            cause = describe_error(u, "a partition can't be made", &err);
    }
    return cause;
}

static const char *drop_partitions(struct upkeep *u, uint32_t oid)
{
    const struct relation *table, *oldest;
    const char *cause = NULL;
    uint64_t until_ns = env_now_ns(u->engine->env) + TURN_NS;
    for (size_t rank = 0; (table = current(u, oid)) != NULL && ageing_pause_of(u->txn, table) == AGEING_RUNS &&
                          (oldest = ageing_oldest(&u->txn->names, table, rank)) != NULL && may_go_on(u);) {
        struct partition_step step = {u->txn, oldest->oid, .leap = current_leap(u)};
        struct sql_error err = {0};
        if (ageing_drop_time(table, oldest) > ageing_removal_time(table, sql_txn_clock_us(u->txn), step.leap)) break;
        if (env_now_ns(u->engine->env) > until_ns) return cause != NULL ? cause : "more partitions have to be dropped";
        const char *name = arena_strdup(&u->arena, oldest->name);
        bool ok = embedded_run(u->txn, drop_partition, &step, &err);
        if (!ok && cause == NULL)
            cause = describe_error(u, arena_printf(&u->arena, "partition \"%s\" can't be dropped", name), &err);
        if (schema_object(&u->txn->names, step.oid) != NULL) rank++;
        else diag(DIAG_INFO, "sql.partition_aged database=%s partition=%s", u->database->name, name);
    }
    return cause;
}

static uint64_t id_of_target(const struct upkeep *u, struct expiry_target target)
{
    uint32_t fields[] = {u->database->oid, target.table_oid, target.leaf_oid, target.kind};
    return hash64(bytes_of(fields, sizeof fields), 0);
}

static void cursor_free(struct expiry_cursor *cursor)
{
    if (cursor != NULL) expiry_cursor_deinit(cursor);
    mem_free(cursor);
}

/* Takes steps until the time is over. *out_is_cut says that it was. */
static const char *expire_target(struct upkeep *u, struct expiry_target target, uint64_t until_ns, bool *out_is_cut)
{
    struct expiry_cursor *cursor = map_remove(&u->earlier_cursors, id_of_target(u, target));
    enum expiry_outcome outcome = EXPIRY_GOES_ON;
    struct sql_error err = {0};
    if (cursor == NULL) cursor = mem_zalloc(sizeof *cursor);
    for (uint64_t began_ns;
         outcome == EXPIRY_GOES_ON && (began_ns = env_now_ns(u->engine->env)) < until_ns && may_go_on(u);) {
        outcome = expiry_step(u->txn, target, current_leap(u), cursor, &err);
        rest(u, began_ns);
    }
    *out_is_cut = outcome == EXPIRY_GOES_ON;
    const char *cause = outcome == EXPIRY_FAILED ? describe_error(u, "rows can't be deleted", &err)
                        : cursor->stayed != 0    ? arena_printf(&u->arena, "an expired row stays: %s", cursor->cause)
                        : *out_is_cut && cursor->has_begun ? "more rows have to be deleted"
                                                           : NULL;
    cursor_free(cause != NULL ? map_set(&u->cursors, id_of_target(u, target), cursor) : cursor);
    return cause;
}

static void list_targets(struct upkeep *u, const struct relation *table, struct buf *out)
{
    for (enum row_rule_kind kind = 0; kind < ROW_RULE_KINDS; kind++) {
        struct row_rule rule;
        struct buf leaves = {0};
        if (ageing_row_rule(&u->txn->names, table, kind, &rule)) row_rule_list_leaves(&u->txn->names, &rule, &leaves);
        for (size_t i = 0; i < BUF_COUNT(leaves, uint32_t); i++)
            buf_put(out, &(struct expiry_target){table->oid, BUF_ITEMS(leaves, uint32_t)[i], kind},
                    sizeof(struct expiry_target));
        buf_deinit(&leaves);
    }
}

/* A turn may end before it has come to all partitions. The next one begins with the first that it has missed. */
static const char *expire_rows(struct upkeep *u, uint32_t oid)
{
    const struct relation *table = current(u, oid);
    struct buf targets = {0};
    if (table != NULL && ageing_pause_of(u->txn, table) == AGEING_RUNS) list_targets(u, table, &targets);
    uint64_t id = (uint64_t)u->database->oid << 32 | oid, until_ns = env_now_ns(u->engine->env) + TURN_NS;
    size_t count = BUF_COUNT(targets, struct expiry_target), first = (uintptr_t)map_get(&u->earlier_turns, id);
    const char *cause = NULL;
    bool was_cut = false;
    for (size_t i = 0; i < count; i++) {
        bool is_cut;
        const char *own = expire_target(u, BUF_ITEMS(targets, struct expiry_target)[(first + i) % count], until_ns,
                                        &is_cut);
        if (is_cut && !was_cut) map_set(&u->turns, id, (void *)(uintptr_t)((first + MAX(i, 1)) % count + count));
        was_cut |= is_cut;
        u->sweep.is_behind |= is_cut && own != NULL;
        if (cause == NULL) cause = own;
    }
    buf_deinit(&targets);
    return cause;
}

static void add_delay(struct upkeep *u, struct ageing_delay delay)
{
    struct ageing_report *report = &u->report;
    const struct ageing_delay *earlier = ageing_report_find(&u->stored, delay.database_oid, delay.table_oid);
    if (earlier != NULL) delay.since_us = MIN(delay.since_us, earlier->since_us);
    if (report->delay_count == AGEING_DELAYS_MAX) return;
    report->delays = arena_grow(&u->arena, report->delays, report->delay_count, sizeof delay);
    report->delays[report->delay_count++] = delay;
}

static void keep_table(struct upkeep *u, uint32_t oid)
{
    const char *cause = make_partitions(u, oid);
    sql_txn_set_frees_space(u->txn, true);
    const char *of_drops = drop_partitions(u, oid), *of_rows = expire_rows(u, oid);
    sql_txn_set_frees_space(u->txn, false);
    const struct relation *table = current(u, oid);
    if (table == NULL) return;
    struct clock_leap leap = current_leap(u);
    int64_t now_us = sql_txn_clock_us(u->txn), since_us = now_us;
    if (cause == NULL) cause = of_drops != NULL ? of_drops : of_rows;
    if (ageing_pause_of(u->txn, table) == AGEING_RUNS && ageing_removal_time(table, now_us, leap) != now_us) {
        since_us = leap.at_us - leap.size_us;
        cause = arena_printf(&u->arena,
                             "the clock has jumped ahead by %" PRId64
                             " s, and for up to an hour data ages as if it had not. "
                             "To accept the new time, run ALTER TABLE ... RESET (ageing_paused)",
                             leap.size_us / SECOND_US);
    }
    const char *schema = schema_namespace_name(&u->txn->names, table->namespace_oid);
    if (cause != NULL)
        add_delay(u, (struct ageing_delay){u->database->oid, oid, since_us, u->database->name,
                                           arena_printf(&u->arena, "%s.%s", schema, table->name), cause});
}

/* ---- all tables ---- */

static bool refresh(void *txn, struct sql_error *err) { return catalog_refresh(txn, err); }

/* A database that can't be opened keeps what the report has said of it. */
static void keep_database(struct upkeep *u)
{
    struct sql_session *session = job_session_new(u->engine, 0);
    struct sql_error err = {0};
    const struct relation *table;
    u->txn = sql_session_txn(session);
    bool ok = open_session(session, u->database->oid, u->database->name, &err) &&
              embedded_run(u->txn, refresh, u->txn, &err);
    for (uint32_t after = 0;
         ok && (table = schema_next_linked(&u->txn->names, link_of_id(LINK_AGEING, 0), &after)) != NULL;)
        keep_table(u, table->oid);
    for (size_t i = 0; !ok && i < u->stored.delay_count; i++)
        if (u->stored.delays[i].database_oid == u->database->oid) add_delay(u, u->stored.delays[i]);
    sql_session_free(session);
}

/* After a failure, a database stays on the list or off it. */
static void discover_databases(struct upkeep *u)
{
    struct sql_session *session = job_session_new(u->engine, 0);
    struct database_entry *databases;
    struct sql_error err = {0};
    struct buf marked = {0};
    size_t count = 0;
    bool ok = database_list(sql_session_txn(session), &u->arena, &databases, &count, &err);
    sql_session_free(session);
    for (size_t i = 0; ok && i < count; i++) {
        struct database_table_name name;
        struct marked_database database = {databases[i].oid};
        struct error cause;
        uint32_t table;
        bool is_marked = false;
        if (data_internal_table_find(u->data, database_table_name(&name, database.oid), &table) != ST_OK) continue;
        for (size_t k = 0; k < BUF_COUNT(u->databases, struct marked_database); k++)
            is_marked |= BUF_ITEMS(u->databases, struct marked_database)[k].oid == database.oid;
        if (!is_marked) (void)!ageing_is_marked(u->sweep.session, table, &is_marked, &cause);
        snprintf(database.name, sizeof database.name, "%s", databases[i].name);
        if (is_marked) buf_put(&marked, &database, sizeof database);
    }
    buf_deinit(ok ? &u->databases : &marked);
    if (ok) u->databases = marked;
    u->discovery_due_ns = env_now_ns(u->engine->env) + MIN(DISCOVERY_NS + count * DISCOVERY_EACH_NS, DISCOVERY_MAX_NS);
}

static bool delays_differ(const struct ageing_report *a, const struct ageing_report *b)
{
    for (size_t i = 0; i < a->delay_count; i++) {
        const struct ageing_delay *own = &a->delays[i],
                                  *other = ageing_report_find(b, own->database_oid, own->table_oid);
        if (other == NULL || own->since_us != other->since_us || strcmp(own->table, other->table) != 0 ||
            strcmp(own->cause, other->cause) != 0)
            return true;
    }
    return a->delay_count != b->delay_count;
}

static void forget_cursors(struct map *cursors)
{
    void *cursor;
    uint64_t id;
    for (size_t at = 0; map_each(cursors, &at, &id, &cursor);) cursor_free(cursor);
    map_deinit(cursors);
    *cursors = (struct map){0};
}

static void keep_databases(struct upkeep *u)
{
    struct error err;
    u->report = (struct ageing_report){0};
    u->earlier_cursors = u->cursors;
    u->earlier_turns = u->turns;
    u->cursors = u->turns = (struct map){0};
    for (size_t i = 0; i < BUF_COUNT(u->databases, struct marked_database); i++) {
        u->database = &BUF_ITEMS(u->databases, struct marked_database)[i];
        keep_database(u);
    }
    forget_cursors(&u->earlier_cursors);
    map_deinit(&u->earlier_turns);
    if (may_go_on(u) && delays_differ(&u->report, &u->stored))
        (void)!ageing_report_store_delays(u->sweep.session, &u->report, &err); /* the next pass tries again */
}

static bool run_pass(void *ctx, uint64_t now_ms)
{
    struct upkeep *u = ctx;
    struct error err;
    u->has_led = true;
    if (env_now_ns(u->engine->env) >= u->discovery_due_ns) discover_databases(u);
    /* The report may name a database that has been dropped. */
    if ((!u->is_report_empty || u->databases.n != 0) &&
        ageing_report_read(u->sweep.session, &u->arena, &u->stored, &err) == ST_OK) {
        keep_databases(u);
        u->is_report_empty = u->stored.delay_count + u->report.delay_count == 0;
    }
    u->stored = (struct ageing_report){0};
    arena_reset(&u->arena);
    return false;
}

static void run(void *engine)
{
    struct upkeep u = {engine, ((struct sql_engine *)engine)->options.data};
    struct error stopping;
    u.sweep.session = data_session_open(u.data, PRINCIPAL_NODE);
    data_set_frees_space(u.sweep.session, true);
    while (data_sleep(u.sweep.session, u.sweep.is_behind ? NS_PER_MS : sweeper_period_ns(u.data, PERIOD_NS),
                      &stopping) == ST_OK) {
        u.is_report_empty &= u.has_led;
        u.sweep.is_behind = u.has_led = false;
        watch_clock(&u);
        if (!gate_has_feature(data_gate(u.data), FEATURE_AGEING) || !database_find_default(u.data, &u.sweep.table))
            continue;
        if (u.clock.seen.size_us != 0 && !u.clock.is_stored && may_go_on(&u)) store_leap(&u);
        sweep_range(&u.sweep, BYTES_LIT(""), run_pass, &u);
    }
    forget_cursors(&u.cursors);
    map_deinit(&u.turns);
    buf_deinit(&u.databases);
    arena_deinit(&u.arena);
    data_session_close(u.sweep.session);
}

void ageing_upkeep_start(struct sql_engine *engine) { data_spawn(engine->options.data, run, engine); }
