/* control.c - a node's copy of the catalog: adopting and saving newer ones; and the tick that drives reports and plans.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/diag.h"
#include "base/mem.h"
#include "cluster/control/control_configure.h"
#include "cluster/control/control_internal.h"

#define SAVE_REST      2 /* times what saving took: syncs of the stores' logs wait for those of the copy */
#define ROWS_BYTES_MAX (4u << 20)

/* ---- saving the copy ---- */

struct save_job {
    struct env_job job;
    struct control *control;
    struct catalog *catalog;
    uint64_t begun_ns;
    enum status status;
    struct error err;
};

static void save(struct control *c);

static void on_rest(struct env_timer *timer)
{
    struct control *c = CONTAINER_OF(timer, struct control, rest);
    c->saving = false;
    if (c->save_again) save(c);
}

static void save_run(struct env_job *job)
{
    struct save_job *s = CONTAINER_OF(job, struct save_job, job);
    struct control *c = s->control;
    s->status = control_copy_save(&c->copy, c->env, c->options.dir, s->catalog, &s->err);
}

static void save_done(struct env_job *job)
{
    struct save_job *s = CONTAINER_OF(job, struct save_job, job);
    struct control *c = s->control;
    if (s->status != ST_OK && s->status != ST_STOPPED)
        diag(DIAG_WARN, "catalog.save_failed epoch=%llu why=\"%s\"", (unsigned long long)s->catalog->epoch,
             s->err.text);
    if (s->status == ST_OK) {
        c->saved_epoch = s->catalog->epoch;
        c->options.saved(c->options.ctx, s->catalog);
    }
    if (!c->stopped) env_timer_start(&c->rest, MAX(SAVE_REST * (env_now_ns(c->env) - s->begun_ns), 1));
    catalog_unref(s->catalog);
    mem_free(s);
}

static void save(struct control *c)
{
    if (c->saving) {
        c->save_again = true;
        return;
    }
    c->saving = true;
    c->save_again = false;
    struct save_job *s = mem_zalloc(sizeof *s);
    s->control = c;
    s->catalog = catalog_ref(c->catalog);
    s->begun_ns = env_now_ns(c->env);
    s->status = ST_STOPPED;
    s->job = (struct env_job){.run = save_run, .done = save_done};
    env_worker_submit(c->worker, c->options.loop, &s->job);
}

/* Something has happened that a tick sees to. */
void control_hurry(struct control *c)
{
    if (!c->resting || c->stopped) return;
    c->resting = false;
    env_timer_start(&c->tick, c->options.report_ns / 4);
}

void control_configure(struct control *c, const struct control_options *options)
{
    if (options->merge_after_ns != c->options.merge_after_ns) c->pairs.look_ns = 0; /* it may lie days ahead */
    if (options->merge_after_ns == 0) c->pairs.count = 0; /* nobody sees whether they stay small */
    if (!options->databases.merge_soon) c->database_pairs.count = 0;
    c->options.split = options->split;
    c->options.databases = options->databases;
    c->options.merge_after_ns = options->merge_after_ns;
    c->options.move_spread_ns = c->throttle.spread_ns = options->move_spread_ns;
    c->options.replace_after_ns = options->replace_after_ns;
    c->plan_wanted = true;
    control_hurry(c);
}

/* Removed nodes may be gone at any time. */
static void watch_nodes(struct control *c)
{
    uint64_t *ids = mem_alloc((c->catalog->node_count + 1) * sizeof *ids);
    size_t n = 0;
    for (size_t i = 0; i < c->catalog->node_count; i++)
        if (c->catalog->nodes[i].state != NODE_REMOVED) ids[n++] = c->catalog->nodes[i].id;
    watch_members(c->watch, ids, n);
    mem_free(ids);
}

void control_adopt(struct control *c, struct catalog *newer)
{
    bool more_unplaced = newer->map.unplaced > c->catalog->map.unplaced;
    /* A new table has its places, and somebody waits for its replicas: their nodes hear of it at once. */
    if (newer->map.unplaced == 0 && c->catalog->map.unplaced != 0) c->told_all_ns = 0;
    catalog_index(newer);
    catalog_unref(c->catalog);
    c->catalog = newer;
    watch_nodes(c);
    control_forget_reports(c);
    c->plan_wanted = true;
    control_hurry(c);
    control_tell_all(c);
    save(c);
    c->options.publish(c->options.ctx, newer);
    /* Somebody waits for a new table. Its partitions get their places in many changes: what is missing then is on its way. */
    if (control_may_plan(c) && more_unplaced) control_make_plans(c);
}

/* ---- the meta replica here ---- */

struct loading {
    struct catalog *catalog;
    enum status status;
};

static bool load_row(void *ctx, struct bytes row, struct bytes value)
{
    struct loading *l = ctx;
    l->status = catalog_load_row(l->catalog, row, value);
    return l->status == ST_OK;
}

static enum status read_all_rows(struct replica *meta, struct catalog **out)
{
    struct loading l = {.catalog = catalog_new(), .status = ST_OK};
    struct buf lo = {0}, hi = {0};
    catalog_row_range(&lo, &hi);
    enum status st = replica_scan(meta, buf_view(&lo), buf_view(&hi), load_row, &l);
    if (st == ST_OK) st = l.status;
    buf_deinit(&lo);
    buf_deinit(&hi);
    if (st == ST_OK) *out = l.catalog;
    else catalog_unref(l.catalog);
    return st;
}

/* What was written since the last time, in that order, on the catalog as it is here. That may be newer than the first of these rows:
 * each change that it is ahead by is among the later ones. */
static enum status read_new_rows(struct control *c, struct catalog **out)
{
    struct reader r = reader_of(buf_view(&c->rows));
    struct catalog *newer = catalog_copy(c->catalog);
    enum status st = ST_OK;
    while (reader_left(&r) > 0 && st == ST_OK) {
        struct bytes row = reader_lp(&r);
        bool there = reader_u8(&r) != 0;
        struct bytes value = reader_lp(&r);
        st = there ? catalog_load_row(newer, row, value) : catalog_drop_row(newer, row);
    }
    if (st == ST_OK && catalog_since(newer, c->catalog->epoch) != c->catalog->epoch) st = ST_STALE;
    if (st == ST_OK) *out = newer;
    else catalog_unref(newer);
    return st;
}

void control_row(struct control *c, struct bytes row, struct bytes value)
{
    if (row.n == 0 || c->rows.n > ROWS_BYTES_MAX) c->rows_unknown = true;
    if (c->rows_unknown) return;
    buf_put_lp(&c->rows, row);
    buf_put_u8(&c->rows, value.p != NULL);
    buf_put_lp(&c->rows, value);
}

/* A new leader of meta knows nothing of who leads what, but what it is told from now on. */
static void lead(struct control *c, uint64_t term)
{
    uint64_t id;
    void *value;
    if (term == c->led_term) return;
    c->led_term = term;
    leads_deinit(&c->reports);
    busy_deinit(&c->busy);
    follow_deinit(&c->follow);
    growth_deinit(&c->growth);
    leads_init(&c->reports, term, false);
    map_deinit(&c->freed_heard);
    leads_deinit(&c->leaders);
    leads_init(&c->leaders, term, true);
    for (size_t i = 0; map_each(&c->peers, &i, &id, &value);) {
        struct peer *p = value;
        p->heard = p->follows = (struct leads_place){0};
        p->epoch = c->catalog->epoch;
    }
    if (term == 0) return;
    c->led_since_ns = env_now_ns(c->env);
    c->pairs.count = c->database_pairs.count = 0;
    control_forget_merges(c);
    c->plan_wanted = true;
    control_hurry(c);
}

static void on_reload(struct env_task *task)
{
    struct control *c = CONTAINER_OF(task, struct control, reload);
    if (c->stopped) return;
    struct replica *meta = c->options.meta(c->options.ctx);
    struct replica_info info = {0};
    if (meta != NULL) replica_info(meta, &info);
    lead(c, meta != NULL && info.raft.role == RAFT_LEADER ? info.raft.term : 0);
    if (meta == NULL || info.raft.applied == c->loaded_applied) return;
    struct catalog *newer = NULL;
    enum status st = c->rows_unknown ? ST_STALE : read_new_rows(c, &newer);
    if (st == ST_STALE) st = read_all_rows(meta, &newer);
    buf_clear_keep(&c->rows, ROWS_BYTES_KEPT);
    c->rows_unknown = st != ST_OK;
    c->loaded_applied = st == ST_OK ? info.raft.applied : 0;
    if (st == ST_OK && newer->epoch > c->catalog->epoch) {
        control_adopt(c, newer);
        return;
    }
    if (st != ST_OK && st != ST_NOT_READY) diag(DIAG_ERROR, "catalog.rows_unreadable status=%s", status_name(st));
    catalog_unref(newer);
}

void control_meta_changed(struct control *c)
{
    if (!c->stopped) env_defer(c->options.loop, &c->reload);
}

bool control_leads(const struct control *c) { return c->led_term != 0; }
uint64_t control_term(const struct control *c) { return c->led_term; }

/* ---- the detector ---- */

/* Others know of something newer. */
static void news_heard(void *ctx, const struct watch_news *newest) { control_hurry(ctx); }

static void health_changed(void *ctx, uint64_t node_id, const struct swim_health *now)
{
    struct control *c = ctx;
    if (node_id == c->options.node_id) c->options.clock_off(c->options.ctx, now->troubles & SWIM_CLOCK);
    else c->options.node_down(c->options.ctx, node_id, now->state == SWIM_DOWN);
    control_note_slow(c, node_id, now->state == SWIM_SLOW);
    c->plan_wanted = true;
    control_hurry(c);
}

void control_doubt(struct control *c, uint64_t node_id) { watch_doubt(c->watch, node_id); }
void control_disk_stalls(struct control *c, bool stalls) { watch_disk_stalls(c->watch, stalls); }

bool control_health(const struct control *c, uint64_t node_id, struct swim_health *out)
{
    return watch_health(c->watch, node_id, out);
}

/* ---- time ---- */

static void on_tick(struct env_timer *timer)
{
    struct control *c = CONTAINER_OF(timer, struct control, tick);
    struct watch_news known = {.epoch = c->catalog->epoch, .run = c->leaders.run, .at = c->leaders.last};
    control_meta_changed(c);
    watch_tell(c->watch, &known);
    bool busy = control_tell_all(c);
    if (control_must_report(c)) {
        control_report(c);
        busy = true;
    }
    if (c->saved_epoch < c->catalog->epoch && !c->saving) save(c); /* it failed the last time */
    control_plan_tick(c);
    busy = busy || c->planning_term != 0 || (c->led_term != 0 && (c->plan_wanted || c->database_pairs.count != 0)) ||
           c->saved_epoch < c->catalog->epoch;
    c->resting = !busy;
    env_timer_start(&c->tick, busy ? c->options.report_ns : REST_TICKS * c->options.report_ns);
}

bool control_each_report(const struct control *c, size_t *at, struct plan_report *out)
{
    while (leads_each(&c->reports, at, out))
        if (catalog_has(c->catalog, out->partition_id)) return true;
    return false;
}

struct catalog *control_catalog(struct control *c) { return c->catalog; }

bool control_knows_all(const struct control *c)
{
    struct replica *meta = c->options.meta(c->options.ctx);
    struct replica_info info;
    if (c->led_term == 0 || meta == NULL) return true;
    replica_info(meta, &info);
    return info.raft.applied == c->loaded_applied;
}

/* ---- making and ending ---- */

struct control *control_new(const struct control_options *options, struct catalog *first)
{
    struct control *c = mem_zalloc(sizeof *c);
    c->options = *options;
    c->env = env_loop_env(options->loop);
    catalog_index(first);
    c->catalog = catalog_ref(first);
    c->saved_epoch = first->epoch;
    c->rows_unknown = true;
    leads_init(&c->led, env_random_u64(c->env) | 1, false);
    c->throttle.spread_ns = options->move_spread_ns;
    leads_init(&c->reports, 0, false);
    leads_init(&c->leaders, 0, true);
    c->reload.run = on_reload;
    c->worker = env_worker_new(c->env, "catalog", 1);
    c->planner = env_worker_new(c->env, "planner", 1);
    struct watch_options watch = {.loop = options->loop,
                                  .mesh = options->mesh,
                                  .node_id = options->node_id,
                                  .boot = options->boot,
                                  .changed = health_changed,
                                  .heard = news_heard,
                                  .ctx = c};
    c->watch = watch_new(&watch);
    watch_nodes(c);
    env_timer_init(options->loop, &c->rest, on_rest);
    env_timer_init(options->loop, &c->tick, on_tick);
    env_timer_start(&c->tick, options->report_ns / 4);
    return c;
}

void control_stop(struct control *c)
{
    if (c == NULL || c->stopped) return;
    c->stopped = true;
    c->save_again = false;
    env_timer_stop(&c->tick);
    env_timer_stop(&c->rest);
    watch_stop(c->watch);
    env_worker_free(c->worker);
    env_worker_free(c->planner);
    c->worker = c->planner = NULL;
    control_copy_close(&c->copy);
}

void control_free(struct control *c)
{
    uint64_t id;
    void *value;
    if (c == NULL) return;
    control_stop(c);
    watch_free(c->watch);
    catalog_unref(c->catalog);
    leads_deinit(&c->led);
    leads_deinit(&c->reports);
    busy_deinit(&c->busy);
    follow_deinit(&c->follow);
    growth_deinit(&c->growth);
    leads_deinit(&c->leaders);
    control_forget_merges(c);
    for (size_t i = 0; map_each(&c->peers, &i, &id, &value);) mem_free(value);
    map_deinit(&c->peers);
    map_deinit(&c->copying);
    map_deinit(&c->freed);
    map_deinit(&c->freed_heard);
    buf_deinit(&c->message);
    buf_deinit(&c->delta);
    buf_deinit(&c->rows);
    mem_free(c);
}
