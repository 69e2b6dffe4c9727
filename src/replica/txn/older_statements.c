/* older_statements.c - see older_statements.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/txn/older_statements.h"

struct ending_commit {
    struct txn_leader *leader;
    hlc_t commit_ts;
};

static void note_committed_range(void *ctx, struct bytes lo, struct bytes hi)
{
    const struct ending_commit *commit = ctx;
    struct txn_leader *l = commit->leader;
    committed_ranges_add(&l->committed, lo, hi, commit->commit_ts, host_now(l->replica->host));
}

void note_committed_ranges(struct txn_leader *l, const struct holder *h, hlc_t commit_ts)
{
    if (l->replica->host->catalog->cluster_version >= FEATURE_RELATION_LOCKS) return;
    lock_owner_each_range(&l->locks, &h->locks, note_committed_range, &(struct ending_commit){l, commit_ts});
}

/* The start of the first range that the statement will write and another transaction has locked. */
static bool find_locked_table(const struct txn_leader *l, const struct txn_header *header, struct bytes *out_lo)
{
    const struct holder *h = map_get(&l->holders, header->owner);
    for (struct reader in = reader_of(header->statement.written_ranges); reader_left(&in) != 0;) {
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
        if (in.failed) break;
        if (!lock_range_is_taken(&l->locks, h != NULL ? &h->locks : NULL, lo, hi)) continue;
        *out_lo = lo;
        return true;
    }
    return false;
}

bool txn_leader_stops_read(const struct replica *r, const struct op *op)
{
    const struct txn_leader *l = leader_of(r);
    if (l == NULL || list_empty(&l->locks.ranges) || (op->opcode != TXN_OP_READ && op->opcode != TXN_OP_SCAN))
        return false;
    struct reader in = reader_of(op->body);
    struct txn_header header;
    struct bytes ignored;
    return txn_header_get(&in, &header) && find_locked_table(l, &header, &ignored);
}

bool admit_read(struct txn_ticket *t)
{
    struct bytes lo;
    if (!find_locked_table(t->leader, &t->header, &lo)) return true;
    ticket_verdict(t, VERDICT_TABLE_LOCKED, 0, lo);
    return false;
}

const struct committed_range *missed_commit(const struct txn_ticket *t, struct bytes key)
{
    hlc_t since = t->header.statement.reads_since;
    if (since == 0) return NULL;
    return committed_ranges_find(&t->leader->committed, key, since);
}

/* A statement that was overtaken before gets the range's weak lock if that is free, so that it does not happen again. */
void answer_table_changed(struct txn_ticket *t, struct holder *h, const struct committed_range *range)
{
    struct txn_leader *l = t->leader;
    struct buf key = {0};
    txn_weak_lock_key(buf_view(&range->lo), &key);
    struct lock_request weak = {.key = buf_view(&key),
                                .mode = LOCK_KEY_SHARE,
                                .now = partition_time(l->replica),
                                .savepoint = t->header.statement.savepoint};
    end_wait(h);
    lock_stop_waiting(&l->locks, &h->locks);
    bool wants_lock = t->header.flags & TXN_FLAG_OVERTAKEN && !(t->header.flags & TXN_FLAG_INSTANT);
    if (wants_lock && serves_key(l->replica, weak.key)) lock_acquire(&l->locks, &h->locks, &weak, NULL);
    buf_deinit(&key);
    ticket_verdict(t, VERDICT_TABLE_CHANGED, range->commit_ts, (struct bytes){0});
}
