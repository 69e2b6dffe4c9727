/* causes.c - the causes that lie in statements: locks, plans, spills and errors. See causes.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A short incident hardly moves the mean of a long window, because clients that wait send less. So each interval of the window is
 * compared with the usual one by itself, and only the slow intervals are added up. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/status.h"
#include "data/record/causes_internal.h"
#include "data/record/question.h"

#define SLOW_TIMES          2
#define WITH_EVIDENCE_NS    1e8 /* so little is worth naming if a plan has changed or has spilled */
#define WITH_EVIDENCE_TIMES 1.3 /* in place of SLOW_TIMES, likewise */
#define BUSY_SESSIONS       1.5 /* a statement that keeps so many busy is a load */
#define INDEX_MARK          " by index "
enum { CAUSES_MAX = 50, BLOCKED_SAMPLES_MIN = 2, LONG_HOLD_MS = 2900, LONG_SAMPLES_MIN = 5, MORE_TIMES = 4 };

struct unexplained *unexplained_of(struct search *s, uint64_t project)
{
    if (map_get(&s->unexplained, project) == NULL)
        map_set(&s->unexplained, project, ARENA_NEW(s->arena, struct unexplained));
    return map_get(&s->unexplained, project);
}

static void add_unexplained(struct search *s, uint64_t project, double ns, bool is_of_writing)
{
    const uint64_t projects[] = {project, RECORD_EVERY_PROJECT};
    for (size_t i = 0; i < ARRAY_COUNT(projects); i++) {
        unexplained_of(s, projects[i])->all_ns += ns;
        if (is_of_writing) unexplained_of(s, projects[i])->writing_ns += ns;
    }
}

const char *time_text(struct search *s, double ns)
{
    double ms = ns / 1e6;
    return ms >= 1000 ? arena_printf(s->arena, "%.1f s", ms / 1000)
                      : arena_printf(s->arena, "%.*f ms", ms < 10 ? 2 : 0, ms);
}

static uint64_t statement_key(const struct record_row *row) { return hash_u64(row->project) ^ row->query_id; }

static struct runs *runs_in(struct search *s, struct map *map, uint64_t key)
{
    if (map_get(map, key) == NULL) map_set(map, key, ARENA_NEW(s->arena, struct runs));
    return map_get(map, key);
}

/* ---- locks ---- */

struct blockage {
    const struct record_row *wait; /* one behind the blocker with the most samples */
    struct runs samples;
    struct map sessions;
    struct map blockers; /* struct runs, by transaction */
    struct map keys;     /* the hashes of those that were waited for */
};

static const char *describe_holder(struct search *s, const struct record_row *holder)
{
    if (holder == NULL) return "a transaction that is another user's, or background work, or that ended too soon";
    struct bytes text = record_table_note(s->table, RECORD_TEXT, holder);
    bool runs = bytes_equal(holder->name, BYTES_LIT(RECORD_RUNNING));
    return arena_printf(s->arena, "session %" PRIu64 "%s%.*s on node %" PRIu64 ", which was %.*s%s%.*s",
                        holder->process_id, holder->user.n != 0 ? " of " : "", TEXT_OF(holder->user), holder->node,
                        TEXT_OF(holder->name),
                        text.n == 0 ? ""
                        : runs      ? " "
                                    : " after ",
                        TEXT_OF(text));
}

/* Whether the sessions mostly waited for a few transactions or for long ones, and not for their turn. */
static bool has_culprit(const struct blockage *b)
{
    double behind_long = 0;
    uint64_t transaction;
    void *found;
    for (size_t at = 0; map_each(&b->blockers, &at, &transaction, &found);) {
        const struct runs *behind = found;
        if (transaction != 0 && (b->blockers.count <= 2 || behind->last_ms - behind->first_ms >= LONG_HOLD_MS))
            behind_long += behind->calls;
    }
    return 2 * behind_long >= b->samples.calls;
}

static void name_blockage(struct search *s, const struct blockage *b, const struct record_row *holder)
{
    const struct record_row *wait = b->wait;
    bool is_idle = holder != NULL && !bytes_equal(holder->name, BYTES_LIT(RECORD_RUNNING)), is_queue = !has_culprit(b);
    struct cause cause = {is_queue ? "lock queue" : "lock",
                          .lost_ns = b->samples.calls * SECOND_NS,
                          .is_symptom = is_queue,
                          .first_ms = b->samples.first_ms,
                          .last_ms = b->samples.last_ms,
                          .project = wait->project,
                          .node = holder != NULL && !is_queue ? holder->node : 0,
                          .query_id = wait->query_id,
                          .object = wait->object,
                          .is_of_key = true,
                          .prefix = wait->prefix};
    cause.summary = arena_printf(s->arena, "%zu session%s waited %.0f s in all for the %.*s of %s", b->sessions.count,
                                 b->sessions.count == 1 ? "" : "s", b->samples.calls, TEXT_OF(wait->name),
                                 is_queue ? "one short transaction after another" : describe_holder(s, holder));
    cause.advice = is_queue  ? "Let fewer sessions change the same rows at once, or lock those rows last."
                   : is_idle ? "End that transaction sooner, or set idle_in_transaction_session_timeout."
                             : "Make that transaction shorter, or set lock_timeout for those that wait.";
    if (is_queue && b->keys.count == 1 && b->sessions.count > 1 && wait->key_hash != 0) {
        cause.name = "hot key";
        cause.is_symptom = false;
        cause.summary = arena_printf(s->arena, "%s, all on one key, with the hash %016" PRIx64, cause.summary,
                                     wait->key_hash);
        cause.advice = HOT_KEY_ADVICE;
        map_set(&s->named_keys, wait->key_hash, s);
    } else if (is_queue) {
        add_unexplained(s, wait->project, cause.lost_ns, true);
    }
    add_cause(s, cause);
}

static void add_to_blockage(struct search *s, struct map *blockages, uint64_t key, const struct record_row *wait)
{
    struct blockage *b = map_get(blockages, key);
    if (b == NULL) map_set(blockages, key, b = ARENA_NEW(s->arena, struct blockage));
    struct runs *behind = runs_in(s, &b->blockers, wait->blocker);
    runs_add(behind, wait);
    if (wait->key_hash != 0) map_set(&b->keys, wait->key_hash, b);
    if (b->wait == NULL || b->wait->blocker == 0 ||
        (wait->blocker != 0 && behind->calls > runs_in(s, &b->blockers, b->wait->blocker)->calls))
        b->wait = wait;
    runs_add(&b->samples, wait);
    map_set(&b->sessions, wait->process_id, b);
    runs_add(runs_in(s, &s->blocked, statement_key(wait)), wait);
}

static bool is_lock_wait(const struct record_row *row)
{
    return row->part == RECORD_WAIT && record_has_word(row->name, BYTES_LIT("lock"));
}

/* The waits behind transactions of one kind are one cause. */
static void find_locks(struct search *s)
{
    struct map holders = {0}, blockages = {0};
    struct record_table held = {0}; /* a transaction is described by what it did for longest */
    for (size_t i = 0; i < record_table_size(s->table); i++) {
        const struct record_row *row = record_table_at(s->table, i);
        if (row->part == RECORD_HOLDER && is_in_window(s, row)) record_table_add(&held, row);
        if (row->part == RECORD_WAIT && is_in_window(s, row) && bytes_equal(row->name, BYTES_LIT(RECORD_RUNNING)))
            runs_add(runs_in(s, &s->running, statement_key(row)), row);
    }
    for (size_t i = 0; i < record_table_size(&held); i++) {
        const struct record_row *row = record_table_at(&held, i), *known = map_get(&holders, row->transaction);
        if (known == NULL || count_of(row) > count_of(known) ||
            (count_of(row) == count_of(known) && row->first_ms < known->first_ms))
            map_set(&holders, row->transaction, (void *)(uintptr_t)row);
    }
    for (size_t i = 0; i < record_table_size(s->table); i++) {
        const struct record_row *row = record_table_at(s->table, i), *holder = map_get(&holders, row->blocker);
        if (is_lock_wait(row) && is_in_window(s, row))
            add_to_blockage(s, &blockages, statement_key(holder != NULL ? holder : row), row);
    }
    uint64_t key;
    void *found;
    for (size_t at = 0; map_each(&blockages, &at, &key, &found);) {
        struct blockage *b = found;
        if (b->samples.calls >= BLOCKED_SAMPLES_MIN) name_blockage(s, b, map_get(&holders, b->wait->blocker));
        map_deinit(&b->sessions);
        map_deinit(&b->blockers);
        map_deinit(&b->keys);
    }
    map_deinit(&holders);
    record_table_clear(&held);
    map_deinit(&blockages);
}

/* ---- one statement ---- */

struct examination {
    struct search *search;
    const struct series *series;
    const struct record_row *usual_row; /* or NULL */
    struct runs usual, window, slow;
    struct cause cause; /* with all but its texts */
};

static double mean_ns(const struct runs *runs) { return runs_mean(runs, runs->total_ns); }

/* For a statement that is new in the window: its fastest interval before its slowest. */
static const struct record_row *best_before_worst(const struct series *series)
{
    const struct record_row *best = NULL, *chosen = NULL;
    double best_ns = 0, worst_ns = 0;
    for (size_t i = series->first; i < series->end; i++) {
        struct runs runs = runs_of(series_at(series, i));
        if (runs.calls == 0) continue;
        if (mean_ns(&runs) > worst_ns) chosen = best;
        worst_ns = MAX(worst_ns, mean_ns(&runs));
        if (best != NULL && mean_ns(&runs) >= best_ns) continue;
        best = series_at(series, i);
        best_ns = mean_ns(&runs);
    }
    return chosen;
}

static void conclude(struct examination *e, const char *name, const char *evidence, const char *advice)
{
    struct search *s = e->search;
    e->cause.name = name;
    e->cause.advice = advice;
    e->cause.summary = e->slow.calls == 0
                           ? evidence
                           : arena_printf(s->arena, "%.0f call%s took %s each, instead of %s: %s", e->slow.calls,
                                          e->slow.calls == 1 ? "" : "s", time_text(s, mean_ns(&e->slow)),
                                          time_text(s, mean_ns(&e->usual)), evidence);
    add_cause(s, e->cause);
}

/* A statement can have a plan for its common values and one for its rare ones, which is no change. */
static bool has_changed_plan(const struct examination *e)
{
    double with_plan = 0, all = 0;
    bool was_used = false;
    if (e->slow.plan_id == e->usual.plan_id || e->slow.plan_id == 0 || e->usual.plan_id == 0) return false;
    for (size_t i = e->series->first; i < e->series->end; i++) {
        const struct record_row *row = series_at(e->series, i);
        bool has_plan = row->plan_id == e->slow.plan_id;
        was_used |= has_plan && !is_in_window(e->search, row);
        if (row->last_ms <= e->slow.first_ms || row->first_ms >= e->slow.last_ms) continue;
        all += count_of(row);
        with_plan += has_plan ? count_of(row) : 0;
    }
    return !was_used || 2 * with_plan >= all;
}

static struct bytes reads_of(const struct examination *e, uint64_t plan_id)
{
    struct record_row row = *e->usual_row;
    row.plan_id = plan_id;
    return record_table_note(e->search->table, RECORD_READS, &row);
}

static const struct record_row *find_drop(const struct examination *e, struct bytes index)
{
    const struct record_table *table = e->search->table;
    for (size_t i = 0; i < record_table_size(table); i++) {
        const struct record_row *row = record_table_at(table, i);
        if (row->part == RECORD_EVENT && row->project == e->cause.project && row->last_ms >= e->usual.first_ms &&
            bytes_equal(row->database, e->usual_row->database) && record_has_word(row->text, BYTES_LIT("drop")) &&
            record_has_word(row->text, index))
            return row;
    }
    return NULL;
}

static bool name_lost_index(struct examination *e, struct bytes before, struct bytes now)
{
    struct arena *arena = e->search->arena;
    for (const char *at = arena_string(arena, before); (at = strstr(at, INDEX_MARK)) != NULL;) {
        at += strlen(INDEX_MARK);
        struct bytes index = bytes_of(at, strcspn(at, ","));
        const struct record_row *drop = record_has_word(now, index) ? NULL : find_drop(e, index);
        if (drop == NULL) continue;
        e->cause.object = index;
        conclude(e, "lost index",
                 arena_printf(arena, "the index %.*s was dropped%s%.*s, and it now reads %.*s", TEXT_OF(index),
                              drop->user.n != 0 ? " by " : "", TEXT_OF(drop->user), TEXT_OF(now)),
                 "Create the index again.");
        return true;
    }
    return false;
}

static void name_changed_plan(struct examination *e)
{
    struct bytes before = reads_of(e, e->usual.plan_id), now = reads_of(e, e->slow.plan_id);
    if (name_lost_index(e, before, now)) return;
    conclude(e, "changed plan",
             before.n == 0 || now.n == 0 || bytes_equal(before, now)
                 ? "its plan has changed"
                 : arena_printf(e->search->arena, "it read %.*s, and now reads %.*s", TEXT_OF(before), TEXT_OF(now)),
             "Compare the plans in cairn.recorded_plans(). Run ANALYZE, and look for changed settings.");
}

static void name_spill(struct examination *e, const struct runs *runs)
{
    conclude(e, "spill",
             arena_printf(e->search->arena, "it wrote %.1f MiB to temporary files in %.0f call%s",
                          runs->spilled_bytes / (1 << 20), runs->calls, runs->calls == 1 ? "" : "s"),
             "Give the statement more memory, or let it sort and join fewer rows.");
}

static void name_symptom(struct examination *e, const char *name, const struct runs *runs, const char *evidence)
{
    static const char *const places[TIME_KINDS] = {
        [TIME_LOCKS] = "getting locks",  [TIME_CONSENSUS] = "commits",
        [TIME_DISK] = "reads from disk", [TIME_NODES] = "work on other nodes",
        [TIME_CPU] = "computing",        [TIME_OTHER] = "sleeps, the client or waiting for its turn"};
    struct search *s = e->search;
    enum time_kind most = TIME_OTHER;
    double most_ns = 0;
    for (enum time_kind kind = 0; kind < TIME_KINDS; kind++) {
        double more_ns = runs_mean(runs, runs->spent_ns[kind]) -
                         (runs == &e->slow ? runs_mean(&e->usual, e->usual.spent_ns[kind]) : 0);
        if (more_ns > most_ns) most = kind;
        most_ns = MAX(most_ns, more_ns);
    }
    add_unexplained(s, e->cause.project, e->cause.lost_ns, most <= TIME_DISK || most_ns == 0);
    e->cause.is_symptom = true;
    if (e->cause.lost_ns < WORTH_NAMING_NS) return;
    conclude(e, name,
             most_ns == 0 ? evidence
                          : arena_printf(s->arena, "%s; most of the time went to %s", evidence, places[most]),
             "See its times in cairn.recorded_statements(), and its timed plan in cairn.recorded_plans().");
}

static void examine_slow(struct examination *e)
{
    const struct runs *slow = &e->slow, *usual = &e->usual,
                      *blocked = map_get(&e->search->blocked, statement_key(e->usual_row));
    double rows = runs_mean(slow, slow->rows_read), usual_rows = runs_mean(usual, usual->rows_read);
    e->cause.first_ms = slow->first_ms;
    e->cause.last_ms = slow->last_ms;
    if (has_changed_plan(e)) {
        name_changed_plan(e);
    } else if (runs_mean(slow, slow->spilled_bytes) > SLOW_TIMES * runs_mean(usual, usual->spilled_bytes)) {
        name_spill(e, slow);
    } else if (rows > MORE_TIMES * (usual_rows + 100)) {
        conclude(e, "more rows",
                 arena_printf(e->search->arena, "each read %.0f rows, instead of %.0f", rows, usual_rows),
                 "Look for an index that fits its conditions, or for rows that should have been deleted.");
    } else if (blocked == NULL || 2 * blocked->calls * SECOND_NS < e->cause.lost_ns) {
        name_symptom(e, "slower", slow, "its plan and its rows were as usual");
    }
}

static double busy_sessions(const struct runs *runs)
{
    return runs->total_ns / (1e6 * (double)MAX(runs->last_ms - runs->first_ms, 1000));
}

/* It was no slower than usual, but it may be new, far more frequent, or have begun to spill. */
static void examine_load(struct examination *e, bool is_new)
{
    const struct runs *window = &e->window;
    bool is_heavy = is_new ? busy_sessions(window) >= BUSY_SESSIONS || mean_ns(window) >= SECOND_NS
                           : busy_sessions(window) >= MAX(BUSY_SESSIONS, MORE_TIMES * busy_sessions(&e->usual));
    e->slow = (struct runs){0};
    bool spills = window->spilled_bytes != 0 && (is_new || e->usual.spilled_bytes == 0);
    e->cause.lost_ns = spills && !is_new ? MAX(window->total_ns - window->calls * mean_ns(&e->usual), 0)
                                         : window->total_ns;
    if (spills && window->total_ns >= WITH_EVIDENCE_NS) name_spill(e, window);
    else if (is_heavy && map_get(&e->search->blocked, statement_key(series_at(e->series, e->series->first))) == NULL)
        name_symptom(e, "new load", window,
                     arena_printf(e->search->arena, "%.0f call%s took %s in all, and the day before had %s",
                                  window->calls, window->calls == 1 ? "" : "s", time_text(e->search, window->total_ns),
                                  is_new ? "none" : "far fewer"));
}

static void examine(struct search *s, const struct series *series)
{
    const struct record_row *any = series_at(series, series->first);
    struct examination e = {s, series, series_usual(series),
                            .cause = {.project = any->project, .query_id = any->query_id}};
    bool is_new = e.usual_row == NULL;
    if (is_new) e.usual_row = best_before_worst(series);
    if (e.usual_row != NULL) e.usual = runs_of(e.usual_row);
    for (size_t i = series->first; i < series->end; i++) {
        const struct record_row *row = series_at(series, i);
        struct runs runs = runs_of(row);
        if (!is_in_window(s, row)) continue;
        runs_add(&e.window, row);
        bool differs = runs.plan_id != e.usual.plan_id || (runs.spilled_bytes != 0 && e.usual.spilled_bytes == 0);
        if (e.usual_row != NULL && row->first_ms >= e.usual.first_ms &&
            mean_ns(&runs) > (differs ? WITH_EVIDENCE_TIMES : SLOW_TIMES) * mean_ns(&e.usual))
            runs_add(&e.slow, row);
    }
    struct runs *sampled = map_get(&s->running, statement_key(any));
    if (sampled != NULL) sampled->total_ns += e.window.total_ns;
    e.cause.first_ms = e.window.first_ms;
    e.cause.last_ms = e.window.last_ms;
    e.cause.lost_ns = e.slow.total_ns - e.slow.calls * mean_ns(&e.usual);
    if (e.usual_row != NULL && e.cause.lost_ns >= WITH_EVIDENCE_NS &&
        (!is_new || 2 * e.cause.lost_ns >= e.window.total_ns || has_changed_plan(&e)))
        examine_slow(&e);
    else if (e.window.calls != 0) examine_load(&e, is_new);
}

/* A statement counts when it ends, so one that outlasts the window shows only in the samples. */
static void find_long_statements(struct search *s)
{
    for (size_t i = 0; i < record_table_size(s->table); i++) {
        const struct record_row *row = record_table_at(s->table, i);
        if (row->part != RECORD_WAIT || row->query_id == 0) continue;
        const struct runs *sampled = map_remove(&s->running, statement_key(row));
        if (sampled == NULL || sampled->calls < LONG_SAMPLES_MIN || sampled->calls * SECOND_NS < 20 * sampled->total_ns)
            continue;
        add_cause(
            s, (struct cause){"long statement",
                              arena_printf(s->arena, "it ran for %.0f s of this time, and did not end", sampled->calls),
                              "If it still runs, find it in pg_stat_activity.", sampled->calls * SECOND_NS, true,
                              sampled->first_ms, sampled->last_ms, row->project, row->node, row->query_id});
    }
}

/* ---- errors ---- */

/* Those that come of time, load or the cluster, and not of what the client has asked for. */
static bool is_trouble(const struct record_row *row)
{
    static const char *const codes[] = {"08",           "40",          "53",         "55P03",   "57",
                                        "58",           "XX",          "50",         "OOM",     "TIMEOUT",
                                        "TRYAGAIN",     "UNAVAILABLE", "OVERLOADED", "UNKNOWN", "MaxTimeMSExpired",
                                        "WriteConflict"};
    bool is_sqlstate = row->protocol == PROTOCOL_POSTGRESQL || row->protocol == PROTOCOL_CQL;
    if (!is_sqlstate && (row->protocol == PROTOCOL_KAFKA || (row->code.n == 3 && row->code.p[0] == '4'))) return false;
    for (size_t i = 0; i < ARRAY_COUNT(codes); i++)
        if (row->code.n >= strlen(codes[i]) && memcmp(row->code.p, codes[i], strlen(codes[i])) == 0) return true;
    return false;
}

static void find_errors(struct search *s)
{
    struct record_table merged = {0};
    for (size_t i = 0; i < record_table_size(s->table); i++) {
        struct record_row row = *record_table_at(s->table, i);
        if (row.part != RECORD_FAILURE || !is_in_window(s, &row) || !is_trouble(&row)) continue;
        struct runs *sampled = map_get(&s->running, statement_key(&row));
        if (sampled != NULL) sampled->total_ns += (double)record_figure(&row, FIGURE_TOTAL_NS);
        row.node = 0;
        row.user = (struct bytes){0};
        record_table_add(&merged, &row);
    }
    for (size_t i = 0; i < record_table_size(&merged); i++) {
        const struct record_row *row = record_table_at(&merged, i);
        struct runs runs = runs_of(row);
        add_cause(s, (struct cause){"errors",
                                    arena_printf(s->arena, "it failed %.0f time%s with %.*s%s%.*s", runs.calls,
                                                 runs.calls == 1 ? "" : "s", TEXT_OF(row->code),
                                                 row->name.n != 0 ? ", " : "", TEXT_OF(row->name)),
                                    "cairn.failures() lists all errors.", runs.total_ns, true, runs.first_ms,
                                    runs.last_ms, row->project, 0, row->query_id});
    }
    record_table_clear(&merged);
}

/* ---- all of them ---- */

static int likeliest_first(const void *a, const void *b)
{
    const struct cause *x = a, *y = b;
    double left = x->lost_ns / (x->is_symptom ? 4 : 1), right = y->lost_ns / (y->is_symptom ? 4 : 1);
    return left != right ? (left < right ? 1 : -1) : (x->first_ms > y->first_ms) - (x->first_ms < y->first_ms);
}

void causes_find(struct record_table *table, struct arena *arena, struct buf *out)
{
    struct search s = {table, arena, out};
    find_locks(&s);
    for (struct series series = {table}; series_next(&series);) examine(&s, &series);
    find_errors(&s);
    find_long_statements(&s);
    find_cluster_causes(&s);
    if (out->n != 0) qsort(out->p, BUF_COUNT(*out, struct cause), sizeof(struct cause), likeliest_first);
    out->n = MIN(out->n, CAUSES_MAX * sizeof(struct cause));
    map_deinit(&s.unexplained);
    map_deinit(&s.blocked);
    map_deinit(&s.running);
    map_deinit(&s.named_keys);
}
