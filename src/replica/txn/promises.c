/* promises.c - see promises.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A PREPARE keeps its checks true by intents, which cost two log entries. If the piece writes nothing, and locks protect its keys, the
 * leader instead promises that they stay true until a time. The coordinator makes that time the deadline of its COMMIT.
 *
 * So whatever could falsify a check must be stamped above the commit timestamp. Whoever gets one of the locks next must also see the
 * commit, as a foreign key's parent is deleted only after a look for children.
 *
 *   The locks end by         What follows here is stamped above    because
 *   RELEASE with an outcome  the commit timestamp                  the leader's clock is told of it
 *   a revocation             the promised time                     the same. A lease is far longer, so the clock is there already
 *   an election              the promised time                     that is within the limit of the clock, and reserved in Raft
 *   a planned change         one of the two                        the change waits until no promise is open
 *
 * After the first, the commit has been applied, and every read sees it. After the others, the COMMIT may have been stamped in time
 * and still be on its way through another partition's log. So each grant names a *floor*, above all such promises, and its client
 * reads above that. Such a read waits for the COMMIT, or advances that partition's clock beyond the deadline.
 *
 * Guarded keys have no locks. A change of them is refused while a promise is open, and its coordinator tries again.
 *
 * The monotonic clock decides only when to stop waiting for an outcome. Nothing depends on it for safety. */
#include "replica/txn/promises.h"

#include "base/cluster_version.h"
#include "base/hash.h"
#include "base/mutation.h"
#include "consensus/raft/raft_reserve.h"
#include "model/txn/txn_promise.h"
#include "replica/txn/txn_leader_internal.h"

#define PROMISE_MS_MIN   10u /* a shorter one would only make its COMMIT fail */
#define PROMISE_MS_MAX   600u
#define PAUSE_NS         NS_PER_S /* longer than any promise, and than a coordinator backs off */
#define GUARDED_KEYS_MAX 4096u

void promises_init(struct promises *p)
{
    *p = (struct promises){0};
    list_init(&p->open);
}

void promises_deinit(struct promises *p)
{
    for (struct link *k; (k = list_pop_front(&p->open)) != NULL;) CONTAINER_OF(k, struct promise, link)->until = 0;
    map_deinit(&p->guarded_keys);
}

static uint64_t id_of_key(const struct txn_leader *l, struct bytes key) { return hash64(key, l->locks.keys.seed) | 1; }

/* ---- giving ---- */

/* An op that was admitted before the lock was granted, or before a guarded key was named, may still change what was just read. */
static bool has_unseen_change(const struct txn_leader *l)
{
    for (struct link *k = list_first(&l->logging); k != NULL; k = list_next(&l->logging, k))
        if (CONTAINER_OF(k, struct txn_ticket, link)->passes_locks) return !MUTATION("promise_ignores_ops_in_flight");
    return false;
}

/* A PREPARE would be logged behind the roster or the withdrawal that is owed, and behind the entries of rows that are served ahead of
 * their commit. A promise can't be. */
static bool may_promise(const struct txn_leader *l)
{
    const struct replica *r = l->replica;
    const struct grace *g = &l->grace;
    return host_now(r->host) >= l->promises.paused_until_ns && !locks_are_in_transit(r) && locks_are_reclaimed(r) &&
           g->phase > GRACE_WAITING && !g->owes_roster && r->applied >= g->roster_index && !l->handed_outdated &&
           !ahead_active(r) && !has_unseen_change(l);
}

/* A commit that is on its way through the log has locked or claimed the keys that it writes. */
static bool is_free(struct txn_leader *l, struct bytes key)
{
    struct lock_owner nobody = {0};
    struct lock_request request = {.key = key, .mode = LOCK_SHARE, .keeping = LOCK_TEST};
    lock_owner_join(&l->locks, &nobody, 0);
    bool is_granted = lock_acquire(&l->locks, &nobody, &request, NULL);
    lock_owner_leave(&l->locks, &nobody);
    return is_granted;
}

/* The locks were confirmed when the CONFIRM was admitted, but may have been revoked while it waited to be run. */
static bool items_are_safe(struct txn_leader *l, uint64_t owner, struct reader items)
{
    struct txn_item item;
    struct txn_held held;
    while (txn_item_get(&items, &item)) {
        if (txn_item_held(&item, &held) && !holds_named_lock(l, owner, &item, &held)) return false;
        if (item.kind != ITEM_GUARDED) continue;
        if (l->promises.guarded_keys.count >= GUARDED_KEYS_MAX || !is_free(l, item.key)) return false;
    }
    return true;
}

static void open_promise(struct txn_leader *l, struct holder *h, hlc_t until, uint64_t until_ns)
{
    h->promise.until = MAX(h->promise.until, until);
    h->promise.until_ns = MAX(h->promise.until_ns, until_ns);
    if (!link_linked(&h->promise.link)) list_push_back(&l->promises.open, &h->promise.link);
}

/* The owners of its locks hold the promise, as their RELEASEs end it. If it has none, its own owner does. */
static void open_promises(struct txn_leader *l, uint64_t owner, struct reader items, hlc_t until, uint64_t until_ns)
{
    struct promises *p = &l->promises;
    struct txn_item item;
    struct txn_held held;
    bool has_locks = false;
    while (txn_item_get(&items, &item)) {
        if (item.kind == ITEM_GUARDED) map_set(&p->guarded_keys, id_of_key(l, item.key), p);
        if (!txn_item_held(&item, &held)) continue;
        has_locks = true;
        open_promise(l, map_get(&l->holders, held.owner != 0 ? held.owner : owner), until, until_ns);
    }
    if (!has_locks) open_promise(l, holder_heard(l, owner), until, until_ns);
    p->until = MAX(p->until, until);
    if (!MUTATION("promise_not_reserved")) raft_reserve_time(l->replica->raft, p->until);
}

void promises_answer(struct txn_leader *l, const struct op *op, struct buf *result, size_t result_at)
{
    struct host *h = l->replica->host;
    struct reader body = reader_of(op->body);
    struct txn_header header;
    struct txn_answer answer;
    if (!txn_header_get(&body, &header) || !(header.flags & TXN_FLAG_PROMISE) ||
        !txn_answer_get(bytes_of(result->p + result_at, result->n - result_at), &answer) ||
        answer.verdict != VERDICT_OK || !may_promise(l) || !items_are_safe(l, header.owner, body))
        return;
    uint64_t now_ns = host_now(h);
    struct txn_promise promise = {.from = MAX(h->clock.last, partition_time(l->replica))};
    hlc_t now = MAX(promise.from, hlc_from_us(clock_guard_wall_us(h->options.clock)));
    promise.until = MIN(now + hlc_from_ms(PROMISE_MS_MAX), raft_hlc_limit(l->replica->raft, now_ns));
    if (MUTATION("promise_passes_the_limit")) promise.until = now + hlc_from_ms(TXN_COMMIT_WINDOW_MS);
    if (promise.until < now + hlc_from_ms(PROMISE_MS_MIN)) {
        host_ask_limit(h);
        return;
    }
    open_promises(l, header.owner, body, promise.until, now_ns + (hlc_ms(promise.until - now) + 1) * NS_PER_MS);
    struct buf rest = {0};
    txn_promise_put(promise, &rest);
    result->n = result_at;
    txn_answer_put(VERDICT_OK, 0, buf_view(&rest), result);
    buf_deinit(&rest);
}

/* ---- ending ---- */

/* No COMMIT that relies on the promise is stamped above `latest`. */
static void close_promise(struct txn_leader *l, struct promise *promise, hlc_t latest)
{
    struct promises *p = &l->promises;
    hlc_see(&l->replica->host->clock, latest);
    if (!link_linked(&promise->link)) return;
    link_remove(&promise->link);
    if (!list_empty(&p->open)) return;
    p->until = 0;
    raft_reserve_time(l->replica->raft, 0);
    map_deinit(&p->guarded_keys);
    p->guarded_keys = (struct map){0};
}

void promise_settle(struct txn_leader *l, struct holder *h, hlc_t commit_ts)
{
    close_promise(l, &h->promise, MUTATION("release_forgets_commit_time") ? 0 : MIN(commit_ts, h->promise.until));
    h->promise.until = 0;
}

/* The roster is stamped above the floor, so the partition's time keeps the floor once this leader is idle. */
void promise_abandon(struct txn_leader *l, struct holder *h)
{
    hlc_t until = MUTATION("revoked_promise_forgotten") ? 0 : h->promise.until;
    close_promise(l, &h->promise, until);
    if (until == 0 || !lock_owner_has_locks(&h->locks)) return;
    l->promises.floor = MAX(l->promises.floor, until);
    grace_owe_roster(l);
}

void promises_tick(struct txn_leader *l, uint64_t now_ns)
{
    struct link *next;
    for (struct link *k = list_first(&l->promises.open); k != NULL; k = next) {
        struct promise *promise = CONTAINER_OF(k, struct promise, link);
        next = list_next(&l->promises.open, k);
        if (now_ns >= promise->until_ns) close_promise(l, promise, promise->until);
    }
}

/* ---- what waits for them ---- */

bool promises_drain(struct txn_leader *l)
{
    if (list_empty(&l->promises.open)) return true;
    l->promises.paused_until_ns = host_now(l->replica->host) + PAUSE_NS;
    return false;
}

bool txn_leader_drains_promises(struct replica *r) { return leader_of(r) == NULL || promises_drain(leader_of(r)); }

bool promises_bar(struct txn_leader *l, const struct txn_item *item)
{
    const struct map *keys = &l->promises.guarded_keys;
    bool changes_guard = item->kind == ITEM_GUARDED ||
                         (keys->count != 0 && txn_item_writes(item->kind) && map_get(keys, id_of_key(l, item->key)));
    return changes_guard && !MUTATION("guarded_change_passes_promise") && !promises_drain(l);
}

/* ---- the floor ---- */

void promises_set_floor(struct txn_leader *l)
{
    struct promises *p = &l->promises;
    if (!p->has_floor && !MUTATION("floor_forgets_earlier_leaders"))
        p->floor = MAX(p->floor, partition_time(l->replica));
    p->has_floor = true;
}

hlc_t promises_floor_for(const struct txn_ticket *t)
{
    const struct replica *r = t->leader->replica;
    hlc_t floor = t->leader->promises.floor;
    bool is_news = floor > t->header.above && locks_are_reclaimed(r);
    return is_news && r->host->catalog->cluster_version >= FEATURE_PROMISED_LOCKS ? floor : 0;
}
