/* group_calls.c - watches the requests of a group's commit, so that no member pays for the trouble of another.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A refusal is blamed on the members that write the key which it names, or else on all that need its partition. If that had no leader
 * in time, they get its error, as each would only wait as long again by itself.
 *
 * A partition *lags* if it has not answered in several times the usual time of a commit. That time grows with the load, so mere load
 * breaks up no groups, which would add to it. If some members do not need such a partition, its request is given up. The attempt then
 * sends no COMMIT, so it has no effect, whatever becomes of that request. */
#include "base/mutation.h"
#include "data/txn/group_internal.h"
#include "model/txn/txn.h"
#include "router/gate/gate_patience.h"

enum { LAG_IN_COMMITS = 4 };

static struct partition_ref partition_of(const struct group *g, const struct call *c)
{
    return table_partition(g->session->data, &(struct table_ref){.id = c->request.table}, &c->request.at);
}

/* ---- blame ---- */

/* A partition that no member names, such as that of their definitions, is needed by all. Returns how many members do not need it. */
static size_t blame_partition(const struct group *g, uint64_t partition_id, enum member_state fate)
{
    size_t needing = 0;
    for (size_t i = 0; i < g->count; i++) needing += member_need(g->members[i], partition_id) != NULL;
    for (size_t i = 0; i < g->count; i++)
        if (needing == 0 || member_need(g->members[i], partition_id) != NULL) g->members[i]->if_failed = fate;
    return needing != 0 ? g->count - needing : 0;
}

static bool blame_writers(const struct group *g, uint32_t table, struct bytes key)
{
    bool found = false;
    for (size_t i = 0; i < g->count; i++) {
        if (!member_writes(g->members[i], table, key)) continue;
        g->members[i]->if_failed = MEMBER_ALONE;
        found = true;
    }
    return found;
}

/* Empty if the answer names none. */
static struct bytes refused_key(const struct call *c)
{
    struct reader body = reader_of(buf_view(&c->request.body));
    struct txn_header header;
    struct txn_item item;
    uint64_t index = 0;
    if (c->status == ST_OK && c->answer.verdict == VERDICT_EXISTS) return c->answer.rest;
    if (c->status == ST_OK && c->answer.verdict == VERDICT_LOCKED && txn_header_get(&body, &header))
        for (struct reader in = reader_of(txn_items_of(c->request.opcode, body, &(bool){false}));
             txn_item_get(&in, &item);)
            if (index++ == c->answer.number) return item.key;
    return (struct bytes){0};
}

static void blame_for(const struct group *g, const struct call *c)
{
    struct bytes key = MUTATION("group_blames_all") ? (struct bytes){0} : refused_key(c);
    if (key.n == 0 || !blame_writers(g, c->request.table, key))
        blame_partition(g, partition_of(g, c).id, c->status == ST_UNAVAILABLE ? MEMBER_DONE : MEMBER_ALONE);
}

/* ---- lagging partitions ---- */

struct watch {
    struct env_timer timer;
    struct group *group;
    struct call *calls;
    size_t count;
    bool has_given_up;
};

static bool is_under_way(const struct call *c) { return c->group != NULL; }

static void on_overdue(struct env_timer *timer)
{
    struct watch *w = CONTAINER_OF(timer, struct watch, timer);
    struct group *g = w->group;
    struct data *d = g->session->data;
    for (struct call *c = w->calls; c < w->calls + w->count; c++) {
        if (!is_under_way(c)) continue;
        uint64_t partition_id = partition_of(g, c).id;
        traffic_of(d, partition_id)->lags = true;
        blame_partition(g, partition_id, MEMBER_AGAIN);
    }
    for (size_t i = 0; i < g->count; i++) w->has_given_up = w->has_given_up || g->members[i]->if_failed == MEMBER_WAITS;
    for (struct call *c = w->calls; w->has_given_up && c < w->calls + w->count; c++) {
        ASSERT(c->request.opcode != TXN_OP_COMMIT);
        if (is_under_way(c)) gate_give_up(d->gate, &c->request, "a partition has kept other transactions waiting");
    }
}

/* Returns whether it has given up on some. */
static bool run_watched(struct group *g, struct call *calls, size_t count)
{
    struct watch w = {.group = g, .calls = calls, .count = count};
    env_timer_init(g->session->data->loop, &w.timer, on_overdue);
    if (calls[0].request.opcode != TXN_OP_COMMIT && !MUTATION("group_waits_for_laggard"))
        env_timer_start(&w.timer, MAX(GROUP_PATIENCE_NS, LAG_IN_COMMITS * usual_commit_ns(g->members[0])));
    session_calls_run(g->session, calls, count);
    env_timer_stop(&w.timer);
    return w.has_given_up;
}

/* ---- the members' locks ---- */

static void note_told(struct group *g, const struct call *c)
{
    struct reader body = reader_of(buf_view(&c->request.body));
    struct txn_header header;
    struct told told = {partition_of(g, c), c->request.opcode == TXN_OP_COMMIT};
    if (!txn_header_get(&body, &header) || !(header.flags & TXN_FLAG_SHARED)) return;
    for (size_t i = 0; i < BUF_COUNT(g->told, struct told); i++) /* an earlier piece may have named some of the locks */
        if (BUF_ITEMS(g->told, struct told)[i].partition.id == told.partition.id) return;
    if (point_equal(&c->request.seen_hi, &told.partition.hi)) buf_put(&g->told, &told, sizeof told);
}

/* NULL also if the site has been split. */
static const struct told *told_of(const struct group *g, const struct member *m, const struct site *site)
{
    const struct need *need = member_need(m, site->partition_id);
    for (size_t i = 0; need != NULL && need->has_lock && i < BUF_COUNT(g->told, struct told); i++) {
        const struct told *told = &BUF_ITEMS(g->told, struct told)[i];
        if (told->partition.id == site->partition_id && point_equal(&told->partition.hi, &site->hi)) return told;
    }
    return NULL;
}

void group_note_released(const struct group *g, struct member *m)
{
    struct buf *all = &m->session->txn->beat.sites;
    struct site *sites = BUF_ITEMS(*all, struct site);
    size_t kept = 0;
    for (size_t i = 0; i < BUF_COUNT(*all, struct site); i++) {
        const struct told *told = told_of(g, m, &sites[i]);
        sites[i].knows_of_end = sites[i].knows_of_end || told != NULL;
        if (told == NULL || !told->has_released) sites[kept++] = sites[i];
    }
    all->n = kept * sizeof *sites;
}

void group_calls_run(struct group *g, struct call *calls, size_t count)
{
    bool is_refused = false, is_answered = true;
    for (size_t i = 0; i < g->count; i++) g->members[i]->if_failed = MEMBER_WAITS;
    bool has_given_up = run_watched(g, calls, count);
    for (const struct call *c = calls; c < calls + count; c++) {
        is_answered = is_answered && c->status == ST_OK;
        if (c->status == ST_OK && c->answer.verdict == VERDICT_OK) {
            note_told(g, c);
        } else if (c->status == ST_OK || !has_given_up) {
            is_refused = true;
            blame_for(g, c);
        }
    }
    /* The next attempt has the same keys, so this one must be aborted first. A partition that does not answer is not waited for. */
    g->session->txn->commit.resolves_first = is_refused && is_answered;
}
