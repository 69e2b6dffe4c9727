/* catch_up.c - see catch_up.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/repair/catch_up.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "consensus/raft/raft_retention.h"
#include "replica/host/host_internal.h"
#include "store/log/backlog.h"

#define FETCHES_MAX  32             /* of 256 KiB by default: well within the mesh's queue */
#define FETCH_MAX_NS (3 * NS_PER_S) /* after it, a fetch that is not acknowledged makes way for another */
#define USUAL_LAG    64             /* committed entries that a replica may not have applied yet */
#define HOLD_MAX_NS  (2 * NS_PER_S) /* a replica that can't apply still helps to commit */

struct fetch {
    struct log_read read;
    struct link link;
    struct host *host;
    uint64_t partition_id, to;
    uint64_t last_sent, sent_ns;
};

struct held_reply {
    struct raft_message message;
    uint64_t until_ns;
};

/* NULL: it has gone. */
static struct replica *replica_of(const struct host *h, uint64_t partition_id, uint64_t replica_id)
{
    struct replica *r = host_replica(h, partition_id);
    return r != NULL && r->replica_id == replica_id ? r : NULL;
}

/* ---- the leader ---- */

static void begin_fetches(struct host *h);

static void fetch_read(struct log_read *read)
{
    struct fetch *f = CONTAINER_OF(read, struct fetch, read);
    struct host *h = f->host;
    struct replica *r = h->closing ? NULL : replica_of(h, f->partition_id, read->replica_id);
    if (r != NULL) {
        if (read->status == ST_OK || read->status == ST_NOT_FOUND)
            raft_fetched(r->raft, host_now(h), f->to, read->entries, read->count);
        else host_fail(h, read->status, "reading the log for a follower failed");
        host_wake(r);
    }
    f->last_sent = read->lo + read->count - 1;
    f->sent_ns = host_now(h);
    log_read_release(read);
    list_push_back(&h->catch_up.sent, &f->link);
    if (!h->closing) begin_fetches(h);
}

static bool is_under_way(const struct host *h, const struct fetch *f)
{
    const struct replica *r = replica_of(h, f->partition_id, f->read.replica_id);
    struct raft_progress p;
    return r != NULL && replica_leads(r) && raft_peer_progress(r->raft, f->to, &p) && p.match < f->last_sent &&
           p.inflight_bytes != 0 && h->ticks.last_ns < f->sent_ns + FETCH_MAX_NS;
}

static void begin_fetches(struct host *h)
{
    struct host_catch_up *c = &h->catch_up;
    for (struct link *k = list_first(&c->sent), *next; k != NULL; k = next) {
        struct fetch *f = CONTAINER_OF(k, struct fetch, link);
        next = list_next(&c->sent, k);
        if (is_under_way(h, f)) continue;
        link_remove(k);
        mem_free(f);
        c->begun--;
    }
    while (!list_empty(&c->waiting) && c->begun < FETCHES_MAX) {
        struct fetch *f = CONTAINER_OF(list_pop_front(&c->waiting), struct fetch, link);
        const struct log_replica *in_log = log_replica(h->log, f->read.replica_id);
        c->begun++;
        if (in_log != NULL && f->read.lo <= in_log->base_index) backlog_read(h->backlog.files, &f->read);
        else log_read(h->log, &f->read);
    }
}

void catch_up_fetch(struct replica *r, const struct raft_fetch *wanted)
{
    struct fetch *f = mem_alloc(sizeof *f);
    *f = (struct fetch){
        {r->replica_id, wanted->index, wanted->index + APPEND_ENTRIES_MAX, wanted->bytes_max, fetch_read},
        .host = r->host,
        .partition_id = r->partition_id,
        .to = wanted->to};
    list_push_back(&r->host->catch_up.waiting, &f->link);
    begin_fetches(r->host);
}

/* ---- the member that lags ---- */

bool replica_is_catching_up(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    return view.leader == 0 || r->stopped || r->installing || raft_lacks_committed(r->raft) ||
           r->applied + USUAL_LAG < view.commit;
}

static bool has_to_apply_first(const struct replica *r, const struct raft_message *reply)
{
    return r->applied < reply->index && !r->stopped && host_log_pressed(r->host);
}

bool catch_up_holds_reply(struct replica *r, const struct raft_message *m)
{
    struct map *all = &r->host->catch_up.held_replies;
    if (m->type != RAFT_APPEND_REPLY || (m->flags & RAFT_FLAG_REJECT)) return false;
    struct held_reply *held = all->count != 0 ? map_get(all, r->partition_id) : NULL;
    if (m->commit < m->index || !has_to_apply_first(r, m) || MUTATION("acknowledged_faster_than_applied")) {
        if (held != NULL) mem_free(map_remove(all, r->partition_id));
        return false;
    }
    if (held == NULL) {
        held = mem_alloc(sizeof *held);
        held->until_ns = r->host->ticks.last_ns + HOLD_MAX_NS;
        map_set(all, r->partition_id, held);
    }
    held->message = *m;
    return true;
}

static void release_replies(struct host *h, uint64_t now_ns)
{
    struct map all = h->catch_up.held_replies;
    uint64_t partition_id;
    void *value;
    h->catch_up.held_replies = (struct map){0};
    for (size_t at = 0; map_each(&all, &at, &partition_id, &value);) {
        struct held_reply *held = value;
        struct replica *r = replica_of(h, partition_id, held->message.from);
        if (r != NULL && now_ns < held->until_ns && has_to_apply_first(r, &held->message)) {
            map_set(&h->catch_up.held_replies, partition_id, held);
            continue;
        }
        if (r != NULL) host_send_raft(h, r, &held->message, true);
        mem_free(held);
    }
    map_deinit(&all);
}

/* ---- the store ---- */

void catch_up_tick(struct host *h, uint64_t now_ns)
{
    if (h->failed) return;
    begin_fetches(h);
    release_replies(h, now_ns);
}

bool catch_up_waits(const struct host *h)
{
    return !list_empty(&h->catch_up.waiting) || h->catch_up.held_replies.count != 0;
}

void catch_up_init(struct host *h)
{
    list_init(&h->catch_up.waiting);
    list_init(&h->catch_up.sent);
}

void catch_up_deinit(struct host *h)
{
    struct host_catch_up *c = &h->catch_up;
    uint64_t partition_id;
    void *held;
    for (struct link *k; (k = list_pop_front(&c->waiting)) != NULL || (k = list_pop_front(&c->sent)) != NULL;)
        mem_free(CONTAINER_OF(k, struct fetch, link));
    for (size_t at = 0; map_each(&c->held_replies, &at, &partition_id, &held);) mem_free(held);
    map_deinit(&c->held_replies);
}
