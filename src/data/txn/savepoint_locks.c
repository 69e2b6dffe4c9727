/* savepoint_locks.c - see savepoint_locks.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Why a lost or late UNLOCK does no harm. The commit has every lock confirmed that it relies on, and the released ones are not among
 * those. A lost request leaves locks that nobody needs. A late one names the savepoint that was the newest when it was sent, and
 * a leader ignores it once any request has named a later one. So it can't take away a lock that was asked for again. */
#include "data/txn/savepoint_locks.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/txn/advisory.h"
#include "data/txn/fences.h"
#include "data/txn/reclaim.h"
#include "data/txn/release.h"
#include "data/txn/table_locks.h"

#define UNLOCK_NS (2 * NS_PER_S) /* for a leader's answer: rivals may take the locks after so long a silence */

struct lock_mark txn_mark_locks(struct data_session *s)
{
    struct txn *t = s->txn;
    return (struct lock_mark){++t->locks.savepoint, BUF_COUNT(t->locks.of_ranges, struct range_lock),
                              BUF_COUNT(t->checks.ranges, struct range_check), t->locks.retake.prompt_keys.n};
}

uint64_t txn_newest_lock_mark(const struct data_session *s) { return s->txn->locks.savepoint; }

void savepoint_name(const struct txn *t, struct txn_header *header)
{
    header->statement.savepoint = t->locks.savepoint;
    if (t->locks.savepoint != 0) header->flags |= TXN_FLAG_STATEMENT;
}

/* Below SERIALIZABLE a range is validated only for the sake of a write, as by DDL that has checked the rows. */
static void forget_range_checks(struct txn *t, size_t keep)
{
    struct range_check *checks = BUF_ITEMS(t->checks.ranges, struct range_check);
    size_t count = BUF_COUNT(t->checks.ranges, struct range_check);
    if (t->options.isolation == TXN_SERIALIZABLE || keep >= count) return;
    for (size_t i = keep; i < count; i++) {
        if (checks[i].kind != ITEM_RANGE) {
            checks[keep++] = checks[i];
            continue;
        }
        buf_deinit(&checks[i].lo);
        buf_deinit(&checks[i].hi);
    }
    t->checks.ranges.n = keep * sizeof *checks;
}

static void forget_locks(struct txn *t, const struct lock_mark *mark)
{
    ASSERT(t->attempt == 0 && mark->savepoint <= t->locks.savepoint);
    if (t->writes != NULL) write_set_void_checks(t->writes, mark->savepoint, t->locks.savepoint);
    forget_range_checks(t, mark->range_check_count);
    reclaim_forget_since(t, mark->savepoint);
    table_locks_forget_since(t, mark->savepoint);
    fences_forget_since(t, mark->savepoint);
    range_locks_truncate(&t->locks.of_ranges, mark->range_lock_count);
    t->locks.retake.prompt_keys.n = MIN(t->locks.retake.prompt_keys.n, mark->prompt_key_bytes);
    t->locks.retake.next_key_at = 0;
    if (MUTATION("released_lock_remembered")) return;
    buf_clear(&t->locks.values.all);
    t->locks.values.count = 0;
}

static void build_unlock(const struct txn *t, const struct site *site, uint64_t first, struct call *out)
{
    struct txn_header header = {.owner = t->owner};
    savepoint_name(t, &header);
    call_init(out, &(struct txn_address){site->address.table, site->address.rows, site->lo}, TXN_OP_UNLOCK, header);
    buf_put_varint(&out->request.body, first);
    out->request.timeout_ns = UNLOCK_NS;
}

/* Asks all the sites at once, and leaves in the list what remains of those that have been split. */
static void unlock_sites(struct txn *t, uint64_t first, struct buf *list)
{
    struct site *sites = BUF_ITEMS(*list, struct site);
    size_t count = BUF_COUNT(*list, struct site), kept = 0;
    struct call *calls = mem_alloc(count * sizeof *calls);
    for (size_t i = 0; i < count; i++) build_unlock(t, &sites[i], first, &calls[i]);
    calls_run(t->data, calls, count);
    for (size_t i = 0; i < count; i++) {
        const struct point *end = &calls[i].request.seen_hi;
        if (calls[i].status == ST_OK && point_compare(end, &sites[i].lo) > 0 && point_compare(end, &sites[i].hi) < 0) {
            sites[kept] = sites[i];
            sites[kept++].lo = *end;
        }
        call_deinit(&calls[i]);
    }
    list->n = kept * sizeof *sites;
    mem_free(calls);
}

void txn_release_locks(struct data_session *s, const struct lock_mark *mark)
{
    struct txn *t = s->txn;
    struct buf asked = {0};
    if (mark->savepoint == 0) return;
    forget_locks(t, mark);
    for (size_t i = 0; i < BUF_COUNT(t->beat.sites, struct site); i++) {
        struct site *site = &BUF_ITEMS(t->beat.sites, struct site)[i];
        if (site->savepoint < mark->savepoint) continue;
        site->savepoint = mark->savepoint - 1;
        buf_put(&asked, site, sizeof *site);
    }
    while (asked.n != 0) unlock_sites(t, mark->savepoint, &asked);
    buf_deinit(&asked);
    t->locks.savepoint++; /* what it locks from now on is not void */
}

void txn_release_locks_soon(struct data_session *s, const struct lock_mark *mark)
{
    struct txn *t = s->txn;
    if (mark->savepoint == 0) return;
    forget_locks(t, mark);
    for (size_t i = 0; i < BUF_COUNT(t->beat.sites, struct site); i++) {
        const struct site *site = &BUF_ITEMS(t->beat.sites, struct site)[i];
        struct call call;
        if (site->savepoint < mark->savepoint) continue;
        build_unlock(t, site, mark->savepoint, &call);
        release_send(s, &call, &site->hi);
    }
}

/* ---- an advisory lock in two modes: the shared one counts as taken before all savepoints, and the exclusive one after ---- */

enum status data_lock_sole_advisory(struct data_session *s, uint32_t table, struct bytes key, enum data_lock lock,
                                    unsigned flags, struct error *err)
{
    uint64_t newest = txn_mark_locks(s).savepoint;
    if (lock != DATA_EXCLUSIVE) s->txn->locks.savepoint = 0;
    enum status st = data_lock_advisory(s, table, key, lock, flags, err);
    s->txn->locks.savepoint = newest;
    return st;
}

void txn_keep_shared_advisory(struct data_session *s)
{
    ASSERT(s->txn->locks.savepoint != 0); /* data_lock_sole_advisory has made one */
    txn_release_locks_soon(s, &(struct lock_mark){.savepoint = 1});
    s->txn->locks.savepoint++; /* which also voids the probes of the exclusive mode (heartbeat.c) */
}
