/* control_report.c - what nodes report to meta's leader, and what it tells them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MESH_REPORT:  node u64 | catalog epoch u64 | how far it follows meta's list: run u64, at u64 | varint count, (partition u64, replica u64)
 *               of what is freed | changes of what it leads | if it is not 0, or more follows: room on its disk, varint
 *               | from cluster version 7 on: lp, with a byte for each thread that says how busy it is, in tenths
 * MESH_CATALOG: epoch u64 | lp delta (empty: nothing newer) | how far the node's list is followed: run u64, at u64 | changes of
 *               meta's list
 *
 * Changes are as in leads.h. A list of run 0 is none: whoever does not lead meta follows nobody's list, and has none.
 *
 * Who has nothing to say is silent, so that what all cost does not grow with their number. Meta's leader tells each node what is
 * new, once. A node reports what is new of what it leads, again and again until that is answered. Whoever missed something finds
 * out by the messages that detectors exchange (watch.h), and asks by reporting how far it is. */
#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/control/control_internal.h"
#include "model/catalog/catalog_loss.h"
#include "model/catalog/catalog_stores.h"

#define FREED_MAX 256 /* told at a time */

/* ---- forgetting ---- */

/* Partitions that are no more. A dropped replica never says that it has ceased to lead, so its report goes too. What a split has just made
 * is not in the catalog either, and stays while it is led. False: there are such. */
static bool forget_gone(struct control *c, struct leads *l)
{
    struct plan_report r;
    struct buf gone = {0};
    bool all = true;
    for (size_t i = 0; leads_each(l, &i, &r);) {
        if (catalog_has(c->catalog, r.partition_id)) continue;
        if (r.leader == 0 || catalog_partition_gone(c->catalog, r.partition_id)) buf_put_u64(&gone, r.partition_id);
        else all = false;
    }
    for (size_t at = 0; at < gone.n; at += 8) leads_remove(l, get_u64(gone.p + at));
    buf_deinit(&gone);
    return all;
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

void control_forget_reports(struct control *c)
{
    forget_all_gone(c);
    forget_ids(&c->freed, c->catalog, true);
    forget_ids(&c->freed_heard, c->catalog, true);
}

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

void control_led(struct control *c, store_addr_t store, bool led, const struct plan_report *news)
{
    /* While a replica moves between two stores of this node there are two, and the one that does not lead can't speak for the other. */
    struct plan_report before;
    const struct plan_report *known = leads_get(&c->led, news->partition_id, &before);
    bool other_leads = known != NULL && known->leader != 0 && known->leader != store;
    if (other_leads && (!led || news->term < known->term) && !MUTATION("any_store_retracts_a_lead")) return;
    if (led ? leads_put(&c->led, news) : leads_lost(&c->led, news->partition_id)) control_hurry(c);
}

/* Only the three highest bits count, so that a node whose disk fills slowly seldom has to report. */
void control_disk_room(struct control *c, uint64_t bytes)
{
    unsigned dropped_bits = bytes < 8 ? 0 : 61 - (unsigned)__builtin_clzll(bytes);
    c->room_bytes.now = bytes >> dropped_bits << dropped_bits;
}

/* A thread that is near the middle between two steps keeps the old one, and one with little to do counts as idle. So a node with
 * a steady load is silent. */
void control_threads_use(struct control *c, const unsigned *permilles, uint16_t count)
{
    enum { IDLE_PERMILLE = 200, CHANGE_PERMILLE = 70 };
    struct plan_threads *now = &c->threads.now;
    bool changed = now->count != count;
    ASSERT(count <= ARRAY_COUNT(now->tenths));
    if (c->stopped || c->catalog->cluster_version < FEATURE_DEMAND_REPORTS) return;
    now->count = count;
    for (uint16_t i = 0; i < count; i++) {
        unsigned permille = permilles[i] < IDLE_PERMILLE ? 0 : MIN(permilles[i], 1000), told = 100u * now->tenths[i];
        if (MAX(permille, told) - MIN(permille, told) < CHANGE_PERMILLE) continue;
        now->tenths[i] = (uint8_t)((permille + 50) / 100);
        changed = true;
    }
    c->threads.changes += changed;
    if (changed) control_hurry(c);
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
    c->room_bytes.sent = c->room_bytes.now;
    c->threads.sent = c->threads.changes;
    if (c->room_bytes.sent != 0 || c->threads.now.count != 0) buf_put_varint(&c->message, c->room_bytes.sent);
    if (c->threads.now.count != 0) buf_put_lp(&c->message, bytes_of(c->threads.now.tenths, c->threads.now.count));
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

/* Many requests are refused at once: the same tables are sent again only if they seem to be lost. */
void control_hand_out(struct control *c, uint64_t node_id, uint64_t epoch)
{
    if (c->stopped || node_id == c->options.node_id) return; /* another shard: it is about to get it */
    struct peer *p = peer_of(c, node_id);
    uint64_t now = env_now_ns(c->env);
    if (p->handed_epoch >= c->catalog->tables_epoch && now - p->handed_ns < c->options.report_ns / 2) return;
    p->handed_epoch = c->catalog->epoch;
    p->handed_ns = now;
    p->epoch = epoch;
    if (!MUTATION("catalog_not_handed_out")) tell(c, node_id);
}

/* Meta's leader tells whoever lacks something; not those that are down or removed, who ask if they are there. False: that is all for
 * now. True: call it again soon; however much happens, nobody is told more often than that. */
bool control_tell_all(struct control *c)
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

/* The next leader lacks entries that the previous one had published as acknowledged. It is said once: the loss is recorded without it, too. */
static void bound_loss(struct control *c, const struct plan_report *known, const struct plan_report *said)
{
    if (known->term == said->term || said->began == 0 || known->promised <= said->began) return;
    buf_clear(&c->message);
    catalog_op_term_end(&c->message,
                        &(struct catalog_term_end){said->partition_id, known->term, known->promised, LOSS_OPEN});
    c->options.propose(c->options.ctx, CATALOG_TERM_END, buf_view(&c->message));
}

/* What a node leads by its own word. That it leads no more may come later than another's word that he does. A partition that a
 * split has made is heard of before the catalog names it. */
static void hear_lead(struct control *c, uint64_t node, struct plan_report *said)
{
    struct plan_report before;
    const struct plan_report *known = leads_get(&c->reports, said->partition_id, &before);
    if (known != NULL && said->term < known->term) return;
    if (said->leader != 0) {
        growth_hear(&c->growth, said);
        said->busy = busy_hear(&c->busy, said->partition_id, said->busy);
        follow_hear(&c->follow, said, env_now_ns(c->env));
        if (known != NULL) bound_loss(c, known, said);
        c->plan_wanted |= !leads_same_state(known, said);
        c->use_changed |= leads_put(&c->reports, said);
        leads_put(&c->leaders, said);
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
    if (news == LEADS_WRONG) return;
    while (leads_next(r, &reading, &said))
        if (news != LEADS_NONE) hear_lead(c, node, &said);
    if (r->failed) return;
    if (news != LEADS_NONE) p->heard = reading.place;
    uint64_t room_bytes = reader_left(r) != 0 ? reader_varint(r) : 0;
    c->use_changed |= room_bytes > p->room_bytes;
    p->room_bytes = room_bytes;
    struct bytes tenths = reader_left(r) != 0 ? reader_lp(r) : (struct bytes){0};
    p->threads.count = (uint16_t)MIN(tenths.n, ARRAY_COUNT(p->threads.tenths));
    if (tenths.n != 0) memcpy(p->threads.tenths, tenths.p, p->threads.count);
}

void control_freed(struct control *c, uint64_t partition_id, uint64_t replica_id)
{
    if (c->stopped || map_get(&c->freed, replica_id) != NULL) return;
    map_set(&c->freed, replica_id, (void *)(uintptr_t)partition_id);
    control_hurry(c);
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
    control_tell_all(c);
    if (c->led_term != 0) control_hurry(c); /* there may be something to plan, and to hear for this node itself */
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
        control_adopt(c, newer);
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
    c->room_bytes.answered = c->room_bytes.sent;
    c->threads.answered = c->threads.sent;
    c->meta_node = f->from_node;
    c->unanswered = c->skip_ticks = 0;
    /* One of the two lacks something. If that does not get on, the next tick tries again. */
    if (more || (moved && !leads_all_known(&c->led, heard))) send_report(c, f->from_node);
    else control_hurry(c);
}

/* Does meta's leader lack something of ours, or this node something that others have? What is freed is said until the catalog has
 * forgotten it. */
bool control_must_report(const struct control *c)
{
    struct watch_news n = watch_known(c->watch);
    bool behind = c->followed.run < n.run || (c->followed.run == n.run && c->followed.at < n.at);
    return c->catalog->epoch < n.epoch || c->followed.run == 0 || behind || c->freed.count != 0 ||
           !leads_all_known(&c->led, c->answered) || c->room_bytes.answered != c->room_bytes.now ||
           c->threads.answered != c->threads.changes;
}

/* To where meta leads; to all nodes of meta while that is not known, or does not answer: less and less often. */
void control_report(struct control *c)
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

void control_ask_leaders(struct control *c)
{
    c->followed = (struct leads_place){0};
    control_hurry(c);
}

void control_deliver(struct control *c, const struct mesh_frame *f)
{
    if (c->stopped) return;
    if (f->kind == MESH_REPORT) on_report(c, f);
    else if (f->kind == MESH_CATALOG) on_catalog(c, f);
    else if (f->kind == MESH_SWIM) watch_deliver(c->watch, f);
}
