/* fence.c - see fence.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A running primary must outlive the loss of its place, and so must one whose nodes restart in turn. A primary that returns as a whole
 * must not take the loss for an answer. So a node that has started is *held* until one of these is true:
 *
 *   - It has read the place, and found no promotion. It reads only once the cluster has a quorum, as the wait for that may be long.
 *   - It can't read the place, and no standby was ever seen there.
 *   - It can't read the place, and a node that is not held confirms that the cluster has been running. An operator can do that too.
 *     The held node sets `primary-asked`, and the other answers with a new value of `primary-confirmed`.
 *
 * A directory can block for ever, so the place is used by an *errand* in a fiber of its own, and the watcher only decides. */
#include "backup/standby/fence.h"

#include <inttypes.h>
#include <stdio.h>

#include "backup/protocol.h"
#include "backup/schedule/runner.h"
#include "backup/standby/marks.h"
#include "backup/standby/standby_internal.h"
#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/access/project_life.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate_hold.h"

#define ASKED_SETTING     "primary-asked"
#define CONFIRMED_SETTING "primary-confirmed"
#define TICK_NS           (200 * NS_PER_MS)
#define HELD_TICK_NS      (10 * NS_PER_MS)
#define LOOK_EVERY_NS     NS_PER_S
#define PATIENCE_NS       NS_PER_S /* a held node takes a slower place for one that it can't read */
#define MARK_EVERY_NS     (2 * NS_PER_S)

struct errand {
    struct mark_site site;
    uint64_t owed;     /* the promotion whose mark it writes; 0: it reads the marks */
    uint64_t began_ns; /* 0: there is none */
    bool has_ended;
    enum status status;
    struct marks marks;
    struct error err;
};

struct watcher {
    struct fence_node node;
    bool *is_watched;
    struct data_session *session;
    struct errand look, marking;
    uint64_t next_look_ns, next_marking_ns;
    uint64_t promotion; /* the last that it has found */

    bool is_held;
    bool has_failed_look; /* since it is held */
    bool knows_confirmation;
    char confirmation[24]; /* the newest from before it was held */
};

static uint64_t now_ns(const struct watcher *w) { return env_now_ns(env_loop_env(data_loop(w->node.data))); }
static const struct catalog *catalog_of(const struct watcher *w) { return gate_catalog(data_gate(w->node.data)); }

static enum status write_setting(struct data_session *session, struct backup_setting setting, struct error *err)
{
    return data_set_setting(session, setting.name, setting.value, err);
}

/* Whether the cluster has a place that a standby may follow, and has yet to heed a promotion. */
static bool is_exposed(const struct catalog *catalog)
{
    struct backup_record record;
    if (catalog->cluster_version < FEATURE_PROMOTION_MARK || catalog_backup_schedule_id(catalog) == 0) return false;
    catalog_backup_record(catalog, &record);
    return (record.schedule.archives || catalog_is_followed(catalog)) && !catalog_is_superseded(catalog);
}

bool fence_holds_at_start(const struct catalog *catalog)
{
    return is_exposed(catalog) && catalog_role(catalog) == CLUSTER_PRIMARY && !MUTATION("old_primary_writes_at_once");
}

static struct mark_site own_site(struct backup_service *service, struct data *data, struct blob_service *files)
{
    const struct catalog *catalog = gate_catalog(data_gate(data));
    struct backup_record record;
    catalog_backup_record(catalog, &record);
    struct mark_site site = {service, data, files, record.schedule};
    memcpy(site.primary, catalog->cluster_id, CLUSTER_ID_BYTES);
    return site;
}

static enum status supersede(struct data_session *session, uint64_t promotion, struct error *err)
{
    if (!catalog_must_heed_promotion(gate_catalog(data_gate(data_of(session))), promotion)) return ST_OK;
    enum status st = write_setting(session, superseded_setting(promotion), err);
    if (st == ST_OK) diag(DIAG_ERROR, "standby.superseded why=\"%s\"", SUPERSEDED_TEXT);
    return st;
}

static enum status confirm(struct data_session *session, struct error *err)
{
    char value[24];
    snprintf(value, sizeof value, "%" PRIu64, env_random_u64(env_loop_env(data_loop(data_of(session)))));
    enum status st = data_set_setting(session, ASKED_SETTING, "", err);
    return st == ST_OK ? data_set_setting(session, CONFIRMED_SETTING, value, err) : st;
}

/* ---- errands ---- */

static void run_errand(void *ctx)
{
    struct errand *e = ctx;
    e->status = e->owed != 0 ? marks_write_promotion(&e->site, e->owed, &e->err)
                             : marks_read(&e->site, &e->marks, &e->err);
    e->has_ended = true;
}

static void start_errand(struct watcher *w, struct errand *e, const struct mark_site *site, uint64_t owed)
{
    ASSERT(e->began_ns == 0);
    *e = (struct errand){*site, owed, MAX(now_ns(w), 1)};
    data_spawn(w->node.data, run_errand, e);
}

/* True once for each errand, when it has ended. */
static bool take_result(struct errand *e)
{
    if (e->began_ns == 0 || !e->has_ended) return false;
    e->began_ns = 0;
    return true;
}

/* ---- the primary ---- */

static void hold(struct watcher *w)
{
    if (!w->is_held) w->node.hold_writes(w->node.ctx, FENCE_HELD_TEXT);
    w->is_held = true;
}

/* The writes that were held go to leaders, which must know by then whether to refuse them. */
static void release(struct watcher *w)
{
    if (catalog_role(catalog_of(w)) != CLUSTER_PRIMARY) project_await_nodes(w->node.data);
    w->is_held = w->has_failed_look = w->knows_confirmation = false;
    w->node.hold_writes(w->node.ctx, NULL);
}

/* Without a standby one node's looks suffice, as they only wait for one to appear. */
static bool looks(const struct watcher *w)
{
    const struct catalog *catalog = catalog_of(w);
    return w->is_held || catalog_is_followed(catalog) ||
           schedule_runner_node(catalog) == gate_self(data_gate(w->node.data));
}

static void begin_look(struct watcher *w)
{
    struct error ignored;
    if (w->is_held && catalog_is_followed(catalog_of(w))) {
        if (data_catch_up_settings(w->session, &ignored) != ST_OK) return;
        if (!w->knows_confirmation)
            snprintf(w->confirmation, sizeof w->confirmation, "%s", data_setting(w->node.data, CONFIRMED_SETTING));
        w->knows_confirmation = true;
    }
    struct mark_site site = own_site(w->node.service, w->node.data, w->node.files);
    w->next_look_ns = now_ns(w) + LOOK_EVERY_NS;
    start_errand(w, &w->look, &site, 0);
}

/* Returns whether the place has shown that no promotion is to be heeded. One that has lost the standby's mark is not mounted. */
static bool heed_look(struct watcher *w)
{
    const struct errand *look = &w->look;
    struct error ignored;
    bool was_followed = catalog_is_followed(catalog_of(w));
    bool is_read = look->status == ST_OK && (look->marks.is_followed || !was_followed);
    if (is_read) w->promotion = look->marks.promotion;
    if (is_read && look->marks.is_followed && !was_followed) {
        (void)write_setting(w->session, followed_setting(look->site.place.id), &ignored);
        w->next_look_ns = 0;
        return false; /* this look did not wait for a quorum */
    }
    if (!is_read && w->is_held && !w->has_failed_look && was_followed)
        diag(DIAG_WARN, "standby.place_unread why=\"%s\"", look->status != ST_OK ? look->err.text : "it is empty");
    w->has_failed_look = !is_read && w->is_held;
    return is_read;
}

static bool may_do_without_place(struct watcher *w)
{
    struct error ignored;
    bool is_slow = w->look.began_ns != 0 && now_ns(w) - w->look.began_ns > PATIENCE_NS;
    if (!w->has_failed_look && !is_slow) return false;
    if (!catalog_is_followed(catalog_of(w)) || MUTATION("old_primary_needs_no_place")) return true;
    if (!w->knows_confirmation) return false;
    if (strcmp(data_setting(w->node.data, CONFIRMED_SETTING), w->confirmation) != 0) return true;
    if (data_setting(w->node.data, ASKED_SETTING)[0] == 0)
        (void)data_set_setting(w->session, ASKED_SETTING, "1", &ignored);
    return false;
}

static void guard_primary(struct watcher *w)
{
    struct error ignored;
    bool is_clear = take_result(&w->look) && heed_look(w);
    if (!is_exposed(catalog_of(w))) {
        if (w->is_held) release(w);
        return;
    }
    if (catalog_must_heed_promotion(catalog_of(w), w->promotion)) {
        hold(w); /* the catalog may lack a quorum now, and get it back later */
        (void)supersede(w->session, w->promotion, &ignored);
        return;
    }
    if (w->is_held && (is_clear || may_do_without_place(w))) release(w);
    if (!w->is_held && data_setting(w->node.data, ASKED_SETTING)[0] != 0) (void)confirm(w->session, &ignored);
    if (w->look.began_ns == 0 && now_ns(w) >= w->next_look_ns && looks(w)) begin_look(w);
}

/* ---- the promoted standby ---- */

/* All nodes try, since one that reaches the place is enough. */
static void deliver_mark(struct watcher *w)
{
    struct errand *marking = &w->marking;
    struct owed_mark owed;
    struct error ignored;
    bool has_result = take_result(marking);
    if (!catalog_owed_mark(catalog_of(w), &owed)) return;
    if (has_result && marking->status == ST_OK) {
        (void)write_setting(w->session, owed_mark_setting(0, NULL), &ignored);
    } else if (has_result) {
        if (owed.problem[0] == 0)
            (void)write_setting(w->session, mark_problem_setting(owed.id, marking->err.text), &ignored);
    } else if (marking->began_ns == 0 && now_ns(w) >= w->next_marking_ns) {
        struct mark_site site = {w->node.service, w->node.data, w->node.files};
        memcpy(site.place.texts, owed.texts, sizeof owed.texts);
        memcpy(site.primary, owed.primary, CLUSTER_ID_BYTES);
        w->next_marking_ns = now_ns(w) + MARK_EVERY_NS;
        start_errand(w, marking, &site, owed.id);
    }
}

/* ---- the watcher ---- */

static bool has_work(const struct catalog *catalog)
{
    struct owed_mark owed;
    return is_exposed(catalog) || catalog_owed_mark(catalog, &owed);
}

static bool has_errand(const struct watcher *w)
{
    return (w->look.began_ns != 0 && !w->look.has_ended) || (w->marking.began_ns != 0 && !w->marking.has_ended);
}

static void watch(void *ctx)
{
    struct watcher *w = ctx;
    struct error ignored;
    w->session = data_session_open(w->node.data, PRINCIPAL_NODE);
    for (uint64_t rest_ns = NS_PER_MS;
         data_sleep(w->session, rest_ns, &ignored) == ST_OK && (w->is_held || has_errand(w) || has_work(catalog_of(w)));
         rest_ns = w->is_held || w->marking.began_ns != 0 ? HELD_TICK_NS : TICK_NS) {
        guard_primary(w);
        deliver_mark(w);
    }
    while (has_errand(w)) fiber_sleep(HELD_TICK_NS);
    *w->is_watched = false;
    data_session_close(w->session);
    mem_free(w);
}

void fence_watch(const struct fence_node *node, const struct catalog *catalog, bool *is_watched)
{
    if (*is_watched || data_stopping(node->data) || !has_work(catalog)) return;
    struct watcher *w = mem_zalloc(sizeof *w);
    w->node = *node;
    w->is_watched = is_watched;
    w->is_held = gate_writes_held(data_gate(node->data)) != NULL;
    *is_watched = true;
    data_spawn(node->data, watch, w);
}

/* ---- requests ---- */

static enum status owe_mark(struct served *r, bool is_drill)
{
    struct standby s;
    if (is_drill) return served_write(r, owed_mark_setting(0, NULL));
    standby_open(&s, r->service, data_of(r->session), r->files->service);
    enum status st = standby_open_table(&s);
    if (st == ST_OK) st = standby_read_progress(&s);
    if (st != ST_OK) st = error_set(r->err, ST_UNAVAILABLE, "%s", s.err.text);
    else if (s.progress.reached == 0) st = error_set(r->err, ST_INVALID, SEEDING_TEXT ", and can't be promoted yet");
    else st = served_write(r, owed_mark_setting(s.id, s.tables.inventory.cluster_id));
    standby_close(&s);
    return st;
}

/* A demoted cluster must be opened even if its place is lost, so only a mark that is found stops that. */
static enum status allow_reopening(struct served *r, bool is_forced)
{
    struct mark_site site = own_site(r->service, data_of(r->session), r->files->service);
    struct marks marks = {0};
    if (catalog_role(gate_catalog(r->gate)) == CLUSTER_DEMOTED && is_exposed(gate_catalog(r->gate)))
        (void)marks_read(&site, &marks, &(struct error){0});
    enum status st = supersede(r->session, marks.promotion, r->err);
    if (st != ST_OK) return st;
    bool is_superseded = catalog_is_superseded(gate_catalog(r->gate));
    if (!is_forced && is_superseded) return error_set(r->err, ST_INVALID, SUPERSEDED_TEXT);
    if (!is_forced) return gate_writes_held(r->gate) != NULL ? error_set(r->err, ST_INVALID, FENCE_HELD_TEXT) : ST_OK;
    if (is_superseded) st = served_write(r, overruled_setting(gate_catalog(r->gate)));
    if (st == ST_OK) st = confirm(r->session, r->err);
    project_await_nodes(data_of(r->session));
    return served_audit(r, "primary_forced", st);
}

enum status serve_standby_prepare(struct served *r)
{
    bool is_drill = reader_u8(&r->in) != 0, is_forced = reader_u8(&r->in) != 0;
    enum status st = reader_done(&r->in) ? data_catch_up_settings(r->session, r->err) : served_malformed(r);
    if (st != ST_OK) return st;
    bool has_marks = gate_cluster_version(r->gate) >= FEATURE_PROMOTION_MARK;
    buf_put_u8(r->out, has_marks);
    if (!has_marks) return ST_OK;
    if (catalog_standby_id(gate_catalog(r->gate)) != 0) return owe_mark(r, is_drill);
    if (is_drill) st = owe_mark(r, true);
    return st == ST_OK ? allow_reopening(r, is_forced) : st;
}

enum status serve_standby_supersede(struct served *r)
{
    uint64_t promotion = reader_varint(&r->in);
    if (!reader_done(&r->in)) return served_malformed(r);
    if (gate_cluster_version(r->gate) < FEATURE_PROMOTION_MARK) return ST_OK;
    return supersede(r->session, promotion, r->err);
}
