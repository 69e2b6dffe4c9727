/* control.c - a node's part in running the cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MESH_REPORT:  node u64 | catalog epoch u64 | how far it follows meta's list: run u64, at u64 | varint count, (partition u64, replica u64)
 *               of what is freed | changes of what it leads
 * MESH_CATALOG: epoch u64 | lp delta (empty: nothing newer) | how far the node's list is followed: run u64, at u64 | changes of
 *               meta's list
 *
 * Changes are as in leads.h. A list of run 0 is none: whoever does not lead meta follows nobody's list, and has none.
 *
 * Who has nothing to say is silent, so that what all cost does not grow with their number. Meta's leader tells each node what is
 * new, once. A node reports what is new of what it leads, again and again until that is answered. Whoever missed something finds
 * out by the messages that detectors exchange (watch.h), and asks by reporting how far it is. */
#include "cluster/control.h"

#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "cluster/busy.h"
#include "cluster/control_copy.h"
#include "cluster/leads.h"
#include "cluster/plan_full.h"
#include "cluster/plan_merge.h"
#include "cluster/plan_multi.h"
#include "cluster/planner.h"
#include "cluster/use.h"

#define SPREAD_NS       (3 * NS_PER_S) /* between plans that spread leaders */
#define FULL_NS         NS_PER_S       /* between looks at tables with limits */
#define PLAN_STEPS_MAX  64
#define PLAN_REST       4 /* times what planning took: it looks at all partitions, and others want the CPU */
#define USE_REST_NS     (300 * NS_PER_US) /* per partition, if only sizes and load changed: about 1 % of a core */
#define SAVE_REST       2 /* times what saving took: syncs of the stores' logs wait for those of the copy */
#define PAIRS_MAX       64
#define MERGE_LATE_NS   (5 * NS_PER_S) /* one that has not happened by then won't: somebody waits for its keys */
#define FREED_MAX       256            /* told at a time */
#define ROWS_BYTES_MAX  (4u << 20)
#define ROWS_BYTES_KEPT (64u << 10)
#define REST_TICKS      5 /* who has nothing to do looks for it so much more seldom */

struct peer {
    struct leads_place told; /* how far it follows our list, by its own last word: if it leads meta */
    /* Meta's leader: */
    struct leads_place heard;   /* how far the node's list is followed here */
    uint64_t epoch;             /* the catalog that it has … */
    struct leads_place follows; /* … and how far it follows `leaders`: as we believe. If it does not, it says so */
};

struct control {
    struct control_options options;
    struct env *env;
    struct catalog *catalog;
    struct leads led;     /* partitions led by this node */
    struct leads reports; /* meta's leader: of all partitions */
    struct leads leaders; /* … and of these who leads, for all to follow; its run is the term in which it leads meta */
    struct leads_place followed; /* how far this node has followed that list */
    struct leads_place answered; /* how far the leader of that run follows `led`; run 0: it has not said yet */
    uint64_t meta_node;          /* who answered last */
    unsigned unanswered;         /* reports since */
    unsigned skip_ticks;         /* before the next one */
    uint64_t told_all_ns;        /* meta's leader: when it last looked who lacks something */
    struct buf delta;            /* of the catalog, since that epoch: most nodes lack the same */
    uint64_t delta_since, delta_epoch;
    struct map copying; /* partitions that it says copy rows */
    uint32_t copying_told;
    struct map freed;        /* replicas of this node, until the catalog has forgotten them → their partitions */
    struct map freed_heard;  /* meta's leader: of all nodes, likewise */
    uint64_t gone_forgotten; /* so many partitions that are no more are in none of these lists (catalog_gone) */
    struct map peers;        /* node → struct peer */
    uint64_t led_term;       /* of meta, 0: does not lead here */
    uint64_t led_since_ns;
    uint64_t loaded_applied;             /* what meta's replica here had applied when its rows were read last … */
    struct buf rows;                     /* … and what it has written since: (lp row, there u8, lp value) …; */
    bool rows_unknown;                   /* … or more than that: all are read */
    bool plan_wanted;                    /* something that plans follow from has changed */
    bool use_changed;                    /* … sizes or load have, which is less urgent */
    uint64_t planning_term, planning_ns; /* when the plan began that the planner is at; term 0: none */
    uint64_t planned_ns;                 /* not before then, but for new tables */
    size_t lost_seen;                    /* how many nodes were lost when that was looked at last */
    struct {
        struct plan_pair is;
        uint64_t since_ns;
    } pairs[PAIRS_MAX]; /* neighbours that could be merged */
    size_t pair_count;
    struct throttle throttle;
    struct busy busy;
    uint64_t spread_ns;     /* leaders are not spread again before */
    uint64_t pairs_ns;      /* when they are looked at next */
    uint64_t full_ns;       /* … and tables with limits */
    struct map merges_seen; /* epoch of a merge that has begun → when it was seen first */
    bool resting;           /* the next tick is far */
    struct watch *watch;
    struct env_timer tick;
    struct env_task reload;
    struct env_worker *worker, *planner;
    struct control_copy copy;         /* the worker's */
    struct env_timer rest;            /* after a copy was saved */
    bool saving, save_again, stopped; /* saving: or resting after it */
    uint64_t saved_epoch;
    struct buf message;
};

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

/* Partitions that are no more, and that nobody leads: what a split has just made is not in the catalog either. False: some of those
 * that are not there are led. */
static bool forget_gone(struct control *c, struct leads *l)
{
    struct plan_report r;
    struct buf gone = {0};
    bool all = true;
    for (size_t i = 0; leads_each(l, &i, &r);) {
        if (catalog_has(c->catalog, r.partition_id)) continue;
        if (r.leader == 0) buf_put_u64(&gone, r.partition_id);
        else all = false;
    }
    for (size_t at = 0; at < gone.n; at += 8) leads_remove(l, get_u64(gone.p + at));
    buf_deinit(&gone);
    return all;
}

static void make_plans(struct control *c);
static void forget_merges(struct control *c);

/* A new leader first listens: what it has not heard of yet is not dead. */
static bool may_plan(const struct control *c)
{
    return c->led_term != 0 && env_now_ns(c->env) - c->led_since_ns > 2 * c->options.report_ns;
}

/* Something has happened that a tick sees to. */
static void hurry(struct control *c)
{
    if (!c->resting || c->stopped) return;
    c->resting = false;
    env_timer_start(&c->tick, c->options.report_ns / 4);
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

/* Does the catalog have it still, as one that left its group, on that node (0: any)? */
static bool has_left(const struct catalog *catalog, uint64_t partition_id, uint64_t replica_id, uint64_t node)
{
    struct catalog_partition p;
    if (!catalog_partition(catalog, partition_id, &p)) return false;
    for (size_t k = 0; k < p.count; k++) {
        const struct catalog_replica *m = &p.replicas[k];
        if (m->replica_id == replica_id) return m->left && (node == 0 || store_addr_node(m->store) == node);
    }
    return false;
}

/* Partitions by their ids, or (freed) replicas that name theirs. */
static void forget_ids(struct map *ids, const struct catalog *c, bool freed)
{
    uint64_t id;
    void *value;
    struct buf list = {0};
    for (size_t i = 0; map_each(ids, &i, &id, &value);)
        if (freed ? !has_left(c, (uintptr_t)value, id, 0) : !catalog_has(c, id)) buf_put_u64(&list, id);
    for (size_t at = 0; at < list.n; at += 8) map_remove(ids, get_u64(list.p + at));
    buf_deinit(&list);
}

/* Of tables that were dropped, and what was merged. */
static void forget_all_gone(struct control *c)
{
    uint64_t gone = catalog_gone(c->catalog);
    if (gone == c->gone_forgotten) return;
    bool all = forget_gone(c, &c->led);
    all &= forget_gone(c, &c->reports);
    all &= forget_gone(c, &c->leaders);
    forget_ids(&c->copying, c->catalog, false);
    if (all) c->gone_forgotten = gone;
}

static bool tell_all(struct control *c);

static void adopt(struct control *c, struct catalog *newer)
{
    bool more_unplaced = newer->map.unplaced > c->catalog->map.unplaced;
    catalog_index(newer);
    catalog_unref(c->catalog);
    c->catalog = newer;
    watch_nodes(c);
    forget_all_gone(c);
    forget_ids(&c->freed, newer, true);
    forget_ids(&c->freed_heard, newer, true);
    c->plan_wanted = true;
    hurry(c);
    tell_all(c);
    save(c);
    c->options.publish(c->options.ctx, newer);
    /* Somebody waits for a new table. Its partitions get their places in many changes: what is missing then is on its way. */
    if (may_plan(c) && more_unplaced) make_plans(c);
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
    catalog_range(&lo, &hi);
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
    c->pair_count = 0;
    forget_merges(c);
    c->plan_wanted = true;
    hurry(c);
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
        adopt(c, newer);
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

/* ---- reports ---- */

static struct peer *peer_of(struct control *c, uint64_t node_id)
{
    struct peer *p = map_get(&c->peers, node_id);
    if (p == NULL) {
        p = mem_zalloc(sizeof *p);
        p->epoch = c->catalog->epoch;
        map_set(&c->peers, node_id, p);
    }
    return p;
}

void control_led(struct control *c, bool led, const struct plan_report *news)
{
    if (led ? leads_put(&c->led, news) : leads_lost(&c->led, news->partition_id)) hurry(c);
}

static void put_place(struct leads_place p, struct buf *out)
{
    buf_put_u64(out, p.run);
    buf_put_u64(out, p.at);
}

static struct leads_place get_place(struct reader *r)
{
    struct leads_place p = {.run = reader_u64(r)};
    p.at = reader_u64(r);
    return p;
}

static void send_report(struct control *c, uint64_t node)
{
    buf_clear(&c->message);
    buf_put_u64(&c->message, c->options.node_id);
    buf_put_u64(&c->message, c->catalog->epoch);
    put_place(c->followed, &c->message);
    buf_put_varint(&c->message, MIN(c->freed.count, FREED_MAX));
    uint64_t id;
    void *partition_id;
    for (size_t i = 0, n = 0; n < FREED_MAX && map_each(&c->freed, &i, &id, &partition_id); n++) {
        buf_put_u64(&c->message, (uintptr_t)partition_id);
        buf_put_u64(&c->message, id);
    }
    leads_encode(&c->led, peer_of(c, node)->told, &c->message);
    mesh_send(c->options.mesh, node, MESH_NODE, MESH_URGENT, MESH_REPORT, buf_view(&c->message));
}

/* What the catalog has that one of that epoch has not; empty: nothing. */
static struct bytes news_since(struct control *c, uint64_t epoch)
{
    if (epoch >= c->catalog->epoch) return (struct bytes){0};
    if (c->delta_since != epoch || c->delta_epoch != c->catalog->epoch) {
        buf_clear_keep(&c->delta, ROWS_BYTES_KEPT);
        catalog_encode(c->catalog, epoch, &c->delta);
        c->delta_since = epoch;
        c->delta_epoch = c->catalog->epoch;
    }
    return buf_view(&c->delta);
}

/* All that the node lacks by what is known of it. */
static void tell(struct control *c, uint64_t node)
{
    struct peer *p = peer_of(c, node);
    buf_clear(&c->message);
    buf_put_u64(&c->message, c->catalog->epoch);
    buf_put_lp(&c->message, news_since(c, p->epoch));
    put_place(p->heard, &c->message);
    struct leads_place follows = leads_encode(&c->leaders, p->follows, &c->message);
    if (mesh_send(c->options.mesh, node, MESH_NODE, MESH_URGENT, MESH_CATALOG, buf_view(&c->message)) == ST_OK) {
        p->epoch = c->catalog->epoch;
        p->follows = follows;
    }
}

/* Meta's leader tells whoever lacks something; not those that are down or removed, who ask if they are there. False: that is all for
 * now. True: call it again soon; however much happens, nobody is told more often than that. */
static bool tell_all(struct control *c)
{
    uint64_t now = env_now_ns(c->env);
    bool more = false;
    if (c->led_term == 0) return false;
    if (now - c->told_all_ns < c->options.report_ns / 2) return true;
    c->told_all_ns = now;
    for (size_t i = 0; i < c->catalog->node_count; i++) {
        uint64_t node = c->catalog->nodes[i].id;
        const struct peer *p = peer_of(c, node);
        struct swim_health h;
        if (node == c->options.node_id || !control_health(c, node, &h) || h.state == SWIM_DOWN) continue;
        if (p->epoch < c->catalog->epoch || !leads_all_known(&c->leaders, p->follows)) tell(c, node);
        more = more || !leads_all_known(&c->leaders, p->follows);
    }
    return more;
}

/* What a node leads by its own word. That it leads no more may come later than another's word that he does. A partition that a
 * split has made is heard of before the catalog names it. */
/* What the leader before had published, the next one does not have. */
static void look_for_loss(struct control *c, const struct plan_report *known, const struct plan_report *said)
{
    struct catalog_loss l = {.partition_id = said->partition_id,
                             .term = known->term,
                             .from = said->began + 1,
                             .to = known->promised,
                             .after = said->began_ts,
                             .until = known->promised_ts,
                             .at_ms = env_wall_ms(c->env)};
    if (known->term >= said->term || said->began == 0 || l.to < l.from || !catalog_loss_is_news(c->catalog, &l)) return;
    buf_clear(&c->message);
    catalog_op_loss(&c->message, &l);
    c->options.propose(c->options.ctx, CATALOG_SETTING, buf_view(&c->message));
}

static void hear_lead(struct control *c, uint64_t node, const struct plan_report *said)
{
    struct plan_report before;
    const struct plan_report *known = leads_get(&c->reports, said->partition_id, &before);
    if (known != NULL && said->term < known->term) return;
    if (said->leader != 0) {
        struct plan_report leader = {
            .partition_id = said->partition_id, .term = said->term, .leader = said->leader, .copies = said->copies};
        struct plan_report now = *said;
        now.busy = busy_hear(&c->busy, said->partition_id, said->busy);
        if (known != NULL) look_for_loss(c, known, said);
        c->plan_wanted |= !leads_same_state(known, said);
        c->use_changed |= leads_put(&c->reports, &now);
        leads_put(&c->leaders, &leader);
    } else if (known != NULL && store_addr_node(known->leader) == node) {
        leads_lost(&c->reports, said->partition_id);
        leads_lost(&c->leaders, said->partition_id);
    }
}

static void hear_leads(struct control *c, uint64_t node, struct reader *r)
{
    struct peer *p = peer_of(c, node);
    struct leads_reading reading;
    struct plan_report said;
    enum leads_news news = leads_begin(r, p->heard, &reading);
    if (news == LEADS_ANEW) { /* it started again, or meta leads here only now */
        leads_forget_node(&c->reports, node);
        leads_forget_node(&c->leaders, node);
    }
    if (news != LEADS_MORE && news != LEADS_ANEW) return;
    while (leads_next(r, &reading, &said)) hear_lead(c, node, &said);
    if (!r->failed) p->heard = reading.place;
}

void control_freed(struct control *c, uint64_t partition_id, uint64_t replica_id)
{
    if (c->stopped || map_get(&c->freed, replica_id) != NULL) return;
    map_set(&c->freed, replica_id, (void *)(uintptr_t)partition_id);
    hurry(c);
}

static void hear_freed(struct control *c, uint64_t node, struct bytes ids)
{
    for (size_t at = 0; at < ids.n; at += 16) {
        uint64_t partition_id = get_u64(ids.p + at), id = get_u64(ids.p + at + 8);
        if (map_get(&c->freed_heard, id) != NULL || !has_left(c->catalog, partition_id, id, node)) continue;
        map_set(&c->freed_heard, id, (void *)(uintptr_t)partition_id);
        c->plan_wanted = true;
    }
}

static void on_report(struct control *c, const struct mesh_frame *f)
{
    struct reader r = reader_of(f->body);
    uint64_t node = reader_u64(&r), epoch = reader_u64(&r);
    struct leads_place follows = get_place(&r);
    uint64_t freed_count = reader_varint(&r);
    if (r.failed || node != f->from_node || freed_count > FREED_MAX) return;
    struct bytes freed = reader_bytes(&r, 16 * freed_count);
    if (r.failed) return;
    struct peer *p = peer_of(c, node);
    p->epoch = epoch;
    p->follows = follows;
    if (c->led_term != 0) {
        hear_freed(c, node, freed);
        hear_leads(c, node, &r);
    }
    /* Whose catalog is old may not know where meta leads now: it gets what is newer from any of us. */
    if (c->led_term != 0 || epoch < c->catalog->epoch) tell(c, node);
    tell_all(c);
    if (c->led_term != 0) hurry(c); /* there may be something to plan, and to hear for this node itself */
}

/* Who leads what, by meta's leader. True: there is more. */
static bool hear_leaders(struct control *c, struct reader *r)
{
    struct leads_reading reading;
    struct plan_report said;
    enum leads_news news = leads_begin(r, c->followed, &reading);
    if (news == LEADS_WRONG) return false;
    watch_tell(c->watch, &(struct watch_news){.run = reading.place.run, .at = reading.place.at});
    if (news == LEADS_NONE) return false;
    if (news == LEADS_ANEW) map_deinit(&c->copying);
    bool full = reading.count == LEADS_MAX;
    while (leads_next(r, &reading, &said)) {
        if (said.leader != 0) c->options.leader(c->options.ctx, said.partition_id, said.leader, said.term);
        if (said.copies) map_set(&c->copying, said.partition_id, c);
        else map_remove(&c->copying, said.partition_id);
    }
    if (c->copying.count != c->copying_told) {
        c->copying_told = (uint32_t)c->copying.count;
        c->options.copying(c->options.ctx, c->copying_told);
    }
    if (!r->failed) c->followed = reading.place;
    return full && !r->failed;
}

static void hear_catalog(struct control *c, uint64_t from, struct bytes delta)
{
    struct catalog *newer = catalog_copy(c->catalog);
    enum status st = catalog_merge(newer, delta);
    if (st == ST_OK && newer->epoch > c->catalog->epoch) {
        adopt(c, newer);
        return;
    }
    catalog_unref(newer);
    if (st != ST_OK && st != ST_STALE) /* stale: something was missed, and is asked for */
        diag(DIAG_WARN, "catalog.bad_delta from=%llu status=%s%s", (unsigned long long)from, status_name(st),
             st == ST_VERSION ? " why=\"that node runs another cairn: use the newest on all\"" : "");
}

static void on_catalog(struct control *c, const struct mesh_frame *f)
{
    struct reader r = reader_of(f->body);
    uint64_t epoch = reader_u64(&r);
    struct bytes delta = reader_lp(&r);
    struct leads_place heard = get_place(&r);
    if (r.failed) return;
    watch_tell(c->watch, &(struct watch_news){.epoch = epoch});
    if (delta.n != 0) hear_catalog(c, f->from_node, delta);
    struct reader list = r;
    uint64_t run = reader_u64(&list);
    if (run == 0 || run < c->followed.run) return; /* it does not lead meta, or no more */
    struct peer *p = peer_of(c, f->from_node);
    bool moved = p->told.run != heard.run || p->told.at != heard.at, more = hear_leaders(c, &r);
    c->answered = p->told = heard;
    c->meta_node = f->from_node;
    c->unanswered = c->skip_ticks = 0;
    /* One of the two lacks something. If that does not get on, the next tick tries again. */
    if (more || (moved && !leads_all_known(&c->led, heard))) send_report(c, f->from_node);
    else hurry(c);
}

/* Does meta's leader lack something of ours, or this node something that others have? What is freed is said until the catalog has
 * forgotten it. */
static bool must_report(const struct control *c)
{
    struct watch_news n = watch_known(c->watch);
    bool behind = c->followed.run < n.run || (c->followed.run == n.run && c->followed.at < n.at);
    return c->catalog->epoch < n.epoch || c->followed.run == 0 || behind || c->freed.count != 0 ||
           !leads_all_known(&c->led, c->answered);
}

/* To where meta leads; to all nodes of meta while that is not known, or does not answer: less and less often. */
static void report(struct control *c)
{
    struct catalog_partition meta;
    uint64_t to = c->led_term != 0 ? c->options.node_id : c->unanswered < 2 ? c->meta_node : 0;
    if (c->skip_ticks != 0) {
        c->skip_ticks--;
        return;
    }
    c->unanswered++;
    c->skip_ticks = MIN(c->unanswered / 10, REST_TICKS);
    if (to != 0) send_report(c, to);
    bool known = to == 0 && catalog_partition(c->catalog, PARTITION_META, &meta);
    for (size_t i = 0; known && i < meta.count; i++) {
        uint64_t node = store_addr_node(meta.replicas[i].store);
        if (node != c->options.node_id) send_report(c, node);
    }
}

/* Others know of something newer. */
static void news_heard(void *ctx, const struct watch_news *newest) { hurry(ctx); }

void control_ask_leaders(struct control *c)
{
    c->followed = (struct leads_place){0};
    hurry(c);
}

void control_deliver(struct control *c, const struct mesh_frame *f)
{
    if (c->stopped) return;
    if (f->kind == MESH_REPORT) on_report(c, f);
    else if (f->kind == MESH_CATALOG) on_catalog(c, f);
    else if (f->kind == MESH_SWIM) watch_deliver(c->watch, f);
}

void control_doubt(struct control *c, uint64_t node_id) { watch_doubt(c->watch, node_id); }
void control_disk_stalls(struct control *c, bool stalls) { watch_disk_stalls(c->watch, stalls); }

bool control_health(const struct control *c, uint64_t node_id, struct swim_health *out)
{
    return watch_health(c->watch, node_id, out);
}

/* ---- plans ---- */

static enum plan_health health(void *ctx, uint64_t node_id)
{
    struct control *c = ctx;
    struct swim_health h;
    uint64_t lost = c->options.replace_after_ns;
    if (node_id == c->options.node_id) return PLAN_ALIVE;
    if (!control_health(c, node_id, &h)) return PLAN_SILENT;
    if (h.state <= SWIM_SLOW) return PLAN_ALIVE;
    bool long_down = lost != 0 && h.state == SWIM_DOWN && env_now_ns(c->env) - h.since_ns >= lost;
    return long_down ? PLAN_LOST : PLAN_SILENT;
}

struct plan_input control_planning(struct control *c)
{
    return (struct plan_input){
        .catalog = c->catalog, .reports = &c->reports, .health = health, .ctx = c, .freed = &c->freed_heard};
}

static void health_changed(void *ctx, uint64_t node_id, const struct swim_health *now)
{
    struct control *c = ctx;
    if (node_id == c->options.node_id) c->options.clock_off(c->options.ctx, now->troubles & SWIM_CLOCK);
    c->plan_wanted = true;
    hurry(c);
}

/* Nothing happens when a node has been down for too long. */
static void look_for_lost(struct control *c)
{
    size_t lost = 0;
    for (size_t i = 0; i < c->catalog->node_count; i++) lost += health(c, c->catalog->nodes[i].id) == PLAN_LOST;
    c->plan_wanted = c->plan_wanted || lost != c->lost_seen;
    c->lost_seen = lost;
}

/* Splits that have ended, or can't: each in a change of its own. */
static size_t end_splits(struct control *c)
{
    struct plan_input in = control_planning(c);
    struct catalog_partition p;
    size_t n = 0;
    for (struct catalog_at at = {0};
         c->catalog->map.split != 0 && n < PLAN_STEPS_MAX && catalog_each(c->catalog, &at, &p);) {
        enum plan_split state = plan_split_state(&in, &p);
        if (state == SPLIT_UNDER_WAY) continue;
        buf_clear(&c->message);
        if (state == SPLIT_HOPELESS) catalog_op_split(&c->message, p.epoch, p.id, &(struct point){0}, false);
        else catalog_op_split_end(&c->message, p.epoch, p.id, state == SPLIT_HAPPENED);
        c->options.propose(c->options.ctx, state == SPLIT_HOPELESS ? CATALOG_SPLIT : CATALOG_SPLIT_END,
                           buf_view(&c->message));
        n++;
    }
    return n;
}

static size_t begin_splits(struct control *c)
{
    struct plan_step steps[PLAN_STEPS_MAX];
    struct plan_input in = control_planning(c);
    size_t n = plan_tenants(&in, steps, ARRAY_COUNT(steps));
    n += plan_splits(&in, &c->options.split, steps + n, ARRAY_COUNT(steps) - n);
    for (size_t i = 0; i < n; i++) {
        buf_clear(&c->message);
        catalog_op_split(&c->message, steps[i].epoch, steps[i].partition_id, &steps[i].at, false);
        c->options.propose(c->options.ctx, CATALOG_SPLIT, buf_view(&c->message));
    }
    return n;
}

/* ---- merges ---- */

static void propose_merge(struct control *c, uint64_t epoch, uint64_t left_id, enum catalog_merge_step step)
{
    buf_clear(&c->message);
    catalog_op_merge(&c->message, epoch, left_id, step);
    c->options.propose(c->options.ctx, CATALOG_MERGE, buf_view(&c->message));
}

/* It is late by when this leader of meta saw it first. */
static bool merge_late(struct control *c, const struct catalog_partition *p)
{
    uint64_t now = env_now_ns(c->env), *since = map_get(&c->merges_seen, p->merge.epoch);
    if (p->merge.epoch == 0) return false;
    if (since == NULL) map_set(&c->merges_seen, p->merge.epoch, since = mem_copy(&now, sizeof now));
    return now > *since + MERGE_LATE_NS;
}

static void forget_merges(struct control *c)
{
    uint64_t epoch;
    void *since;
    for (size_t i = 0; map_each(&c->merges_seen, &i, &epoch, &since);) mem_free(since);
    map_deinit(&c->merges_seen);
}

/* It was late, and may be again: its keys can't be used meanwhile, so it is not tried before they have been small for as long again. */
static void forget_pair(struct control *c, uint64_t left_id)
{
    for (size_t i = 0; i < c->pair_count; i++)
        if (c->pairs[i].is.left_id == left_id) c->pairs[i].since_ns = env_now_ns(c->env);
}

/* The next step of each that is wanted. Returns how many are: time alone may bring the next one. */
static size_t step_merges(struct control *c)
{
    struct plan_input in = control_planning(c);
    struct catalog_partition p;
    size_t n = 0;
    for (struct catalog_at at = {0}; c->catalog->map.merged != 0 && catalog_each(c->catalog, &at, &p);) {
        struct plan_merge next;
        if (!p.merge.takes || n++ == PLAN_STEPS_MAX || !plan_merge_next(&in, &p, merge_late(c, &p), &next)) continue;
        if (next.step != 0) {
            if (next.step == MERGE_WITHDRAW) {
                forget_pair(c, p.id);
                diag(DIAG_WARN, "merge.given_up partition=%llu with=%llu", (unsigned long long)p.id,
                     (unsigned long long)p.merge.with);
            }
            propose_merge(c, p.epoch, p.id, next.step);
            continue;
        }
        buf_clear(&c->message);
        catalog_op_partition(&c->message, next.right.epoch, &next.right);
        c->options.propose(c->options.ctx, CATALOG_PARTITION, buf_view(&c->message));
    }
    if (n == 0) forget_merges(c);
    return n;
}

/* A pair that has been named at each look for long enough is merged. */
static void look_for_pairs(struct control *c)
{
    struct plan_pair now[PAIRS_MAX];
    struct plan_input in = control_planning(c);
    uint64_t after = c->options.merge_after_ns, ns = env_now_ns(c->env);
    if (after == 0 || ns < c->pairs_ns || !may_plan(c)) return;
    c->pairs_ns = ns + after / 8;
    size_t n = plan_merges(&in, &c->options.split, now, ARRAY_COUNT(now));
    uint64_t since[PAIRS_MAX];
    for (size_t i = 0; i < n; i++) {
        since[i] = ns;
        for (size_t k = 0; k < c->pair_count; k++)
            if (c->pairs[k].is.left_id == now[i].left_id && c->pairs[k].is.right_id == now[i].right_id)
                since[i] = c->pairs[k].since_ns;
    }
    c->pair_count = n;
    for (size_t i = 0; i < n; i++) {
        c->pairs[i].is = now[i];
        c->pairs[i].since_ns = since[i];
        if (ns >= since[i] + after) propose_merge(c, now[i].epoch, now[i].left_id, MERGE_WANT);
    }
}

static void look_for_full(struct control *c)
{
    struct plan_full now[PLAN_STEPS_MAX];
    uint64_t ns = env_now_ns(c->env);
    if (ns < c->full_ns || !may_plan(c)) return;
    c->full_ns = ns + FULL_NS;
    struct plan_input in = control_planning(c);
    size_t n = plan_full(&in, now, ARRAY_COUNT(now));
    for (size_t i = 0; i < n; i++) {
        diag(DIAG_INFO, "table.full table=%u keys=%d bytes=%d", now[i].table, (now[i].full & FULL_KEYS) != 0,
             (now[i].full & FULL_BYTES) != 0);
        buf_clear(&c->message);
        catalog_op_table_full(&c->message, now[i].table, now[i].full);
        c->options.propose(c->options.ctx, CATALOG_TABLE_FULL, buf_view(&c->message));
    }
}

static bool reaches(void *ctx, uint64_t node_id)
{
    const struct control *c = ctx;
    uint64_t rtt_ns;
    return node_id == c->options.node_id || mesh_reaches(c->options.mesh, node_id, &rtt_ns);
}

static void propose_multi(void *ctx, const struct plan_multi_op *op)
{
    struct control *c = ctx;
    const char *what = op->opcode == CATALOG_REPLACE ? "replace" : op->opcode == CATALOG_RELEASE ? "release" : "grow";
    diag(DIAG_INFO, "plan.multi what=%s table=%s partition=%llu", what, op->table,
         (unsigned long long)op->partition_id);
    c->options.propose(c->options.ctx, op->opcode, op->body);
}

static void on_planned(void *ctx, const struct catalog *on, const struct plan_change *steps, size_t n)
{
    struct control *c = ctx;
    bool current = !c->stopped && c->planning_term == c->led_term;
    c->planning_term = 0;
    if (!current) return;
    uint64_t now = c->throttle.now_ns = env_now_ns(c->env);
    bool spread = false;
    for (size_t i = 0; i < n; i++) {
        const struct plan_change *s = &steps[i];
        /* The next ones when these have taken effect. */
        if (s->why == PLAN_LEAD && s->from_node != 0) {
            if (now < c->spread_ns) continue;
            spread = true;
        }
        throttle_charge(&c->throttle, s->throttled_as, s->rest_ns);
        if (s->why >= PLAN_LEAVE && s->why != PLAN_LEAD)
            diag(DIAG_INFO, "plan.change partition=%llu why=\"%s\" from=%llu to=%llu bytes=%llu",
                 (unsigned long long)s->to.id, plan_why_text(s->why), (unsigned long long)s->from_node,
                 (unsigned long long)s->to_node, (unsigned long long)s->bytes);
        buf_clear(&c->message);
        catalog_op_partition(&c->message, s->to.epoch, &s->to);
        c->options.propose(c->options.ctx, CATALOG_PARTITION, buf_view(&c->message));
    }
    if (spread) c->spread_ns = now + SPREAD_NS;
    n += begin_splits(c);
    const struct plan_input in = control_planning(c);
    n += plan_multi(&in, &c->options.split, propose_multi, c);
    /* What is proposed may be lost, and there may be more. */
    c->plan_wanted |= n != 0;
    c->planned_ns = now + PLAN_REST * (now - c->planning_ns);
    if (c->catalog->map.unplaced > on->map.unplaced) make_plans(c);
}

static void make_plans(struct control *c)
{
    if (c->planning_term != 0 || c->stopped) return;
    c->planning_term = c->led_term;
    c->planning_ns = c->throttle.now_ns = env_now_ns(c->env);
    size_t n = end_splits(c);
    n += step_merges(c);
    c->plan_wanted = n != 0 || !throttle_admits(&c->throttle, THROTTLE_BALANCE, 1);
    c->use_changed = false;
    struct plan_input in = control_planning(c);
    in.throttle = &c->throttle;
    in.reaches = reaches;
    planner_submit(c->planner, c->options.loop, &in, c->catalog, &c->reports, on_planned);
}

static void on_tick(struct env_timer *timer)
{
    struct control *c = CONTAINER_OF(timer, struct control, tick);
    struct watch_news known = {.epoch = c->catalog->epoch, .run = c->leaders.run, .at = c->leaders.last};
    control_meta_changed(c);
    watch_tell(c->watch, &known);
    bool busy = tell_all(c);
    if (must_report(c)) {
        report(c);
        busy = true;
    }
    if (c->saved_epoch < c->catalog->epoch && !c->saving) save(c); /* it failed the last time */
    /* Plans follow from the catalog, from what leaders said, and from how the nodes do. */
    if (c->led_term != 0) look_for_lost(c);
    c->use_changed |= busy_tick(&c->busy, &c->reports, env_now_ns(c->env));
    c->plan_wanted |= c->use_changed && env_now_ns(c->env) >= c->planned_ns + catalog_count(c->catalog) * USE_REST_NS;
    if (c->plan_wanted && may_plan(c) && env_now_ns(c->env) >= c->planned_ns) make_plans(c);
    look_for_pairs(c);
    look_for_full(c);
    busy = busy || c->planning_term != 0 || (c->led_term != 0 && c->plan_wanted) || c->saved_epoch < c->catalog->epoch;
    c->resting = !busy;
    env_timer_start(&c->tick, busy ? c->options.report_ns : REST_TICKS * c->options.report_ns);
}

enum status control_may_leave(struct control *c, uint64_t node_id, enum node_state to, bool force, struct error *err)
{
    struct plan_input in = control_planning(c);
    /* A partition without a leader may need every one of its voters: if all have logs in doubt, say. */
    struct catalog_partition q;
    struct plan_report report;
    for (struct catalog_at at = {0}; to == NODE_REMOVED && catalog_each(c->catalog, &at, &q);) {
        const struct plan_report *r = leads_get(&c->reports, q.id, &report);
        bool holds = false;
        for (size_t k = 0; k < q.count; k++) holds = holds || store_addr_node(q.replicas[k].store) == node_id;
        if (holds && !use_is_led(&in, r))
            return error_set(
                err, ST_DENIED,
                "partition %llu has no leader now, and may need node %llu to have one: ask again when it has",
                (unsigned long long)q.id, (unsigned long long)node_id);
    }
    return plan_may_leave(&in, node_id, to, force, err);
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
    leads_deinit(&c->leaders);
    forget_merges(c);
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
