/* lag.c - measures the lag of slots, views and consumer groups, and shows it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/alert/lag.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "data/access/project.h"
#include "data/bulk/transfer.h"
#include "data/changes/wakeup.h"
#include "data/projects.h"
#include "data/sweeper.h"
#include "job/standing/progress.h"
#include "model/catalog/catalog_project_hold.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/partitions/ageing_report.h"
#include "sql/catalog/replication/slots.h"
#include "topic/group_lag.h"

#define PAUSE_NS_MIN (5 * NS_PER_S)
#define PAUSE_NS_MAX (300 * NS_PER_S)
#define PROJECT_NS   (5 * NS_PER_S) /* a project without a leader must not hide the others */
enum { PAUSE_FACTOR = 20 };         /* times the shorter of the last two measurements, as one may have met a failover */
enum { LATE_ALERT_MS = 5 * 60 * 1000 }; /* for so long a late row raises the alert */
#define LATE_METRIC "cairn_view_late_rows_total"
enum { READERS_MAX = GROUP_LAGS_MAX, NAME_BYTES = 256 };

enum reader_kind { READER_SLOTS, READER_VIEWS, READER_CONSUMERS, READER_AGEING, READER_KINDS };

static const struct {
    enum alert_kind alert;
    const char *lag_metric, *lag_help;
    const char *backlog_metric, *backlog_help; /* or NULL */
} kinds[READER_KINDS] = {
    [READER_SLOTS] = {ALERT_SLOT_LAGGING, "cairn_slot_lag_seconds", "the age of a replication slot's saved position",
                      "cairn_slot_lag_bytes", "changes that are kept for a replication slot"},
    [READER_VIEWS] = {ALERT_VIEW_LAGGING, "cairn_view_lag_seconds",
                      "how far a continuous view or a topology is behind its input"},
    [READER_CONSUMERS] = {ALERT_CONSUMER_LAGGING, "cairn_consumer_lag_seconds",
                          "the age of the oldest record that a consumer group has not committed",
                          "cairn_consumer_lag_records", "records that a consumer group has not committed"},
    [READER_AGEING] = {ALERT_AGEING_BEHIND, "cairn_ageing_lag_seconds",
                       "for how long the ageing of a table has been behind"},
};

/* The readers of one kind. */
struct measurement {
    uint64_t began_ms;
    size_t count;
    struct buf lag_series, backlog_series; /* lines of the metrics */
    uint64_t worst_ms;                     /* without the pause that a view's options ask for */
    char worst[NAME_BYTES];
    uint32_t slot_project;                    /* of the worst slot, whose label has only the project's id */
    char project_label[PROJECT_NAME_MAX + 1]; /* for the views or consumer groups that are being added; or empty */

    /* Of views. */
    struct buf late_series;
    uint64_t late_at_ms; /* when a row was last late */
    char latest_late[NAME_BYTES];
};

struct lags {
    struct data_session *session;
    struct env *env;
    struct measurement latest[READER_KINDS];
    struct measurement of_projects[READER_KINDS]; /* their slots are in `latest` */
    struct data_session *in_project;              /* while one is measured */
    struct wakeup *views_change;
    uint64_t due_ns, taken_ns, projects_due_ns;
    bool is_measuring;
};

/* ---- measuring ---- */

/* Clients choose the names of groups. One byte that is not UTF-8 would make Prometheus reject the whole page, and
 * simple readers split its lines at spaces. */
static void put_label(struct buf *labels, const char *name, const char *value)
{
    struct sql_error ignored;
    bool is_utf8 = sql_check_utf8(bytes_str(value), &ignored);
    buf_printf(labels, "%s%s=\"", labels->n != 0 ? "," : "", name);
    for (const uint8_t *c = (const uint8_t *)value; *c != 0; c++) {
        if (*c == '"' || *c == '\\') buf_printf(labels, "\\%c", *c);
        else if (*c <= ' ' || *c == '%' || *c == 0x7f || (*c > 0x7f && !is_utf8)) buf_printf(labels, "%%%02X", *c);
        else buf_put_u8(labels, *c);
    }
    buf_put_u8(labels, '"');
}

static void put_project_label(struct buf *labels, const struct measurement *m)
{
    if (m->project_label[0] != 0) put_label(labels, "project", m->project_label);
}

struct reading {
    struct buf labels;
    uint64_t current_until_ms, excused_ms, backlog;
    uint32_t slot_project;
};

/* Takes the reading's labels. */
static void add(struct measurement *m, enum reader_kind kind, struct reading *reading)
{
    uint64_t lag_ms = m->began_ms - MIN(m->began_ms, reading->current_until_ms);
    int length = (int)reading->labels.n;
    const char *labels = (const char *)reading->labels.p;
    if (lag_ms > m->worst_ms + reading->excused_ms) {
        struct bytes shown = utf8_clip(buf_view(&reading->labels), sizeof m->worst - 1);
        m->worst_ms = lag_ms - reading->excused_ms;
        m->slot_project = reading->slot_project;
        snprintf(m->worst, sizeof m->worst, "%.*s", (int)shown.n, labels);
    }
    if (m->count++ < READERS_MAX) {
        buf_printf(&m->lag_series, "%s{%.*s} %" PRIu64 ".%03" PRIu64 "\n", kinds[kind].lag_metric, length, labels,
                   lag_ms / 1000, lag_ms % 1000);
        if (kinds[kind].backlog_metric != NULL)
            buf_printf(&m->backlog_series, "%s{%.*s} %" PRIu64 "\n", kinds[kind].backlog_metric, length, labels,
                       reading->backlog);
    }
    buf_deinit(&reading->labels);
}

static void add_slots(struct measurement *m, struct data *data)
{
    struct catalog_hold hold;
    for (size_t at = 0; catalog_next_hold(data_holds(data), &at, &hold);) {
        struct reading reading = {.current_until_ms = hlc_ms(hold.position), .backlog = hold.bytes};
        if (slot_name_of(&hold) == NULL) continue;
        if (hold.state == HOLD_LOST) reading.excused_ms = m->began_ms; /* HoldGrowing says that */
        reading.slot_project = hold_project(hold.name);
        put_label(&reading.labels, "slot", slot_name_of(&hold));
        add(m, READER_SLOTS, &reading);
    }
}

static void add_late_rows(struct measurement *m, const struct job *job, struct bytes labels)
{
    uint64_t late_at_ms = (uint64_t)standing_counter(&job->counters, COUNTER_LATE_AT);
    if (m->count < READERS_MAX)
        buf_printf(&m->late_series, LATE_METRIC "{%.*s} %" PRId64 "\n", (int)labels.n, (const char *)labels.p,
                   standing_counter(&job->counters, COUNTER_LATE_ROWS));
    if (late_at_ms <= m->late_at_ms) return;
    m->late_at_ms = late_at_ms;
    snprintf(m->latest_late, sizeof m->latest_late, "%.*s", (int)utf8_clip(labels, sizeof m->latest_late - 1).n,
             (const char *)labels.p);
}

static void add_view(void *measurement, const struct job *job, struct standing_progress progress)
{
    struct reading reading = {.current_until_ms = progress.complete_until_ms, .excused_ms = progress.pause_ms};
    buf_printf(&reading.labels, "job_id=\"%" PRIu64 "\"", job->id);
    if (job->kind == JOB_VIEW) put_label(&reading.labels, "view", job->spec.output);
    put_project_label(&reading.labels, measurement);
    if (job->kind == JOB_VIEW) add_late_rows(measurement, job, buf_view(&reading.labels));
    if (standing_counter(&job->counters, COUNTER_PAUSED) != 0)
        reading.excused_ms = ((struct measurement *)measurement)->began_ms;
    add(measurement, READER_VIEWS, &reading);
}

static void add_consumer(void *measurement, const struct group_lag *lag)
{
    struct reading reading = {.current_until_ms = lag->oldest_ms, .backlog = lag->records};
    put_label(&reading.labels, "group", lag->group);
    put_label(&reading.labels, "topic", lag->topic);
    put_project_label(&reading.labels, measurement);
    add(measurement, READER_CONSUMERS, &reading);
}

static enum status add_ageing(struct measurement *m, struct data_session *session, struct error *err)
{
    struct arena arena = {0};
    struct ageing_report report = {0};
    enum status st = ageing_report_read(session, &arena, &report, err);
    for (size_t i = 0; i < report.delay_count; i++) {
        struct reading reading = {.current_until_ms = (uint64_t)(report.delays[i].since_us + SQL_EPOCH_UNIX_US) / 1000};
        put_label(&reading.labels, "database", report.delays[i].database);
        put_label(&reading.labels, "table", report.delays[i].table);
        put_project_label(&reading.labels, m);
        add(m, READER_AGEING, &reading);
    }
    arena_deinit(&arena);
    return st;
}

static void measurement_deinit(struct measurement *m)
{
    buf_deinit(&m->lag_series);
    buf_deinit(&m->backlog_series);
    buf_deinit(&m->late_series);
}

static void measure_kind(struct lags *lags, enum reader_kind kind)
{
    struct measurement m = {.began_ms = env_wall_ms(lags->env)};
    struct error err;
    enum status st = ST_OK;
    if (kind == READER_SLOTS) add_slots(&m, data_of(lags->session));
    else if (kind == READER_VIEWS) st = standing_progress_each(lags->session, lags->views_change, add_view, &m);
    else if (kind == READER_AGEING) st = add_ageing(&m, lags->session, &err);
    else st = group_lag_each(lags->session, add_consumer, &m, &err);
    measurement_deinit(st == ST_OK ? &lags->latest[kind] : &m);
    if (st == ST_OK) lags->latest[kind] = m;
}

/* A branch has its parent's consumer groups but usually no consumers, so their lag means nothing. */
static void measure_project(struct lags *lags, struct data *data, struct measurement found[READER_KINDS])
{
    struct measurement *views = &found[READER_VIEWS], *consumers = &found[READER_CONSUMERS];
    const struct project *project = access_project(data_access(data));
    struct error err;
    if (project == NULL || project->state != PROJECT_OPEN) return;
    bool is_branch = project->branch.n != 0;
    struct wakeup *unused = wakeup_new(data);
    for (struct measurement *m = found; m < found + READER_KINDS; m++) {
        memcpy(m->project_label, project->name, sizeof project->name);
        m->began_ms = env_wall_ms(lags->env);
    }
    lags->in_project = data_session_open(data, PRINCIPAL_NODE);
    data_set_deadline(lags->in_project, PROJECT_NS);
    if (standing_progress_each(lags->in_project, unused, add_view, views) == ST_OK && !is_branch)
        (void)!group_lag_each(lags->in_project, add_consumer, consumers, &err);
    (void)!add_ageing(&found[READER_AGEING], lags->in_project, &err);
    wakeup_free(unused);
    data_session_close(lags->in_project);
    lags->in_project = NULL;
}

/* Shard 0 serves every project that has a table. Like other upkeep, this visits them less often the more there are. */
static void measure_projects(struct lags *lags)
{
    struct data *of_default = data_of(lags->session), *each;
    struct measurement found[READER_KINDS] = {0};
    struct buf ids = {0};
    uint64_t pause_ns = 0;
    for (size_t at = 0; (each = data_next_project(of_default, &at)) != NULL;) {
        if (each == of_default) continue;
        buf_put_u32(&ids, data_project(each));
        pause_ns = sweeper_period_ns(each, PAUSE_NS_MIN);
    }
    for (struct reader in = reader_of(buf_view(&ids)); reader_left(&in) != 0 && !data_stopping(of_default);)
        if ((each = data_of_project(of_default, reader_u32(&in))) != NULL) measure_project(lags, each, found);
    for (enum reader_kind kind = 0; kind < READER_KINDS; kind++) {
        measurement_deinit(&lags->of_projects[kind]);
        lags->of_projects[kind] = found[kind];
    }
    lags->projects_due_ns = env_now_ns(lags->env) + pause_ns;
    buf_deinit(&ids);
}

static void measure(void *ctx)
{
    struct lags *lags = ctx;
    uint64_t began_ns = env_now_ns(lags->env);
    if (!wakeup_is_pending(lags->views_change)) measure_kind(lags, READER_VIEWS);
    measure_kind(lags, READER_CONSUMERS);
    measure_kind(lags, READER_AGEING);
    uint64_t now_ns = env_now_ns(lags->env), pause_ns = PAUSE_FACTOR * MIN(now_ns - began_ns, lags->taken_ns);
    lags->taken_ns = now_ns - began_ns;
    lags->due_ns = now_ns + MIN(MAX(pause_ns, PAUSE_NS_MIN), PAUSE_NS_MAX);
    if (now_ns >= lags->projects_due_ns) measure_projects(lags);
    lags->is_measuring = false;
}

void lags_step(struct lags *lags)
{
    struct data *data = data_of(lags->session);
    measure_kind(lags, READER_SLOTS); /* the catalog has them */
    if (lags->is_measuring || env_now_ns(lags->env) < lags->due_ns || data_stopping(data) ||
        data_is_being_restored(data))
        return;
    lags->is_measuring = true;
    data_spawn(data, measure, lags);
}

struct lags *lags_new(struct data *data)
{
    struct lags *lags = mem_zalloc(sizeof *lags);
    lags->session = data_session_open(data, PRINCIPAL_NODE);
    lags->env = env_loop_env(data_loop(data));
    lags->views_change = wakeup_new(data);
    return lags;
}

void lags_free(struct lags *lags)
{
    data_cancel(lags->session);
    if (lags->in_project != NULL) data_cancel(lags->in_project);
    while (lags->is_measuring) fiber_sleep(NS_PER_MS);
    for (enum reader_kind kind = 0; kind < READER_KINDS; kind++) {
        measurement_deinit(&lags->latest[kind]);
        measurement_deinit(&lags->of_projects[kind]);
    }
    wakeup_free(lags->views_change);
    data_session_close(lags->session);
    mem_free(lags);
}

/* ---- showing ---- */

static const struct measurement *furthest_behind(const struct lags *lags, enum reader_kind kind)
{
    return lags->of_projects[kind].worst_ms > lags->latest[kind].worst_ms ? &lags->of_projects[kind]
                                                                          : &lags->latest[kind];
}

static const struct measurement *latest_late(const struct lags *lags)
{
    const struct measurement *own = &lags->latest[READER_VIEWS], *of_projects = &lags->of_projects[READER_VIEWS];
    return of_projects->late_at_ms > own->late_at_ms ? of_projects : own;
}

uint64_t lags_beyond(const struct lags *lags, uint64_t limit_ms)
{
    uint64_t alerts = 0;
    for (enum reader_kind kind = 0; kind < READER_KINDS; kind++)
        if (furthest_behind(lags, kind)->worst_ms > limit_ms) alerts |= ALERT_BIT(kinds[kind].alert);
    if (env_wall_ms(lags->env) < latest_late(lags)->late_at_ms + LATE_ALERT_MS) alerts |= ALERT_BIT(ALERT_LATE_ROWS);
    return alerts;
}

void lags_describe(const struct lags *lags, enum alert_kind kind, char *out, size_t size)
{
    if (kind == ALERT_LATE_ROWS) snprintf(out, size, "Most recently: %s", latest_late(lags)->latest_late);
    for (enum reader_kind reader = 0; reader < READER_KINDS; reader++) {
        if (kinds[reader].alert != kind) continue;
        const struct measurement *m = furthest_behind(lags, reader);
        const struct project *project = policy_project(access_policy(data_access(data_of(lags->session))),
                                                       m->slot_project);
        snprintf(out, size, "Furthest behind, by %" PRIu64 " s: %s%s%s", m->worst_ms / 1000, m->worst,
                 project != NULL ? " in project " : "", project != NULL ? project->name : "");
    }
}

static void put_gauge(struct buf *out, const char *name, const char *help, const struct buf *series,
                      const struct buf *of_projects)
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s gauge\n", name, help, name);
    buf_put_bytes(out, buf_view(series));
    buf_put_bytes(out, buf_view(of_projects));
}

void lags_put_metrics(const struct lags *lags, struct buf *out)
{
    for (enum reader_kind kind = 0; kind < READER_KINDS; kind++) {
        put_gauge(out, kinds[kind].lag_metric, kinds[kind].lag_help, &lags->latest[kind].lag_series,
                  &lags->of_projects[kind].lag_series);
        if (kinds[kind].backlog_metric != NULL)
            put_gauge(out, kinds[kind].backlog_metric, kinds[kind].backlog_help, &lags->latest[kind].backlog_series,
                      &lags->of_projects[kind].backlog_series);
    }
    buf_put_text(out, "# HELP " LATE_METRIC
                      " rows that came too late for a continuous view's watermark\n# TYPE " LATE_METRIC " counter\n");
    buf_put_bytes(out, buf_view(&lags->latest[READER_VIEWS].late_series));
    buf_put_bytes(out, buf_view(&lags->of_projects[READER_VIEWS].late_series));
}
