/* host_space_admit.c - which writes a store takes while a disk is full. See host_space.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A drop has to pass through the log behind everything that was admitted before it. So a leader admits data only while a majority
 * has room for it: then the followers that had to refuse it are a minority, and the drop is committed without them. They catch up
 * by a snapshot, which no longer has the dropped rows. */
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv.h"
#include "model/kv/kv_build.h"
#include "model/op_table.h"
#include "model/txn/txn.h"
#include "model/txn/txn_clone.h"
#include "replica/host/host_internal.h"

#define FIRST_ANSWER_NS NS_PER_S
#define ALLOWANCE_SHARE 16 /* of the reserve, for all stores' notes once little of it is left */

/* The pieces of a large commit are written when they are resolved, which leaves their prepared copies dead. */
static enum op_effect effect_of_piece(const struct op *op)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    struct txn_item item;
    bool makes_record;
    if (!txn_header_get(&body, &header)) return EFFECT_GROWS;
    if (op->opcode == TXN_OP_RESOLVE) return header.flags & TXN_FLAG_BULK ? EFFECT_SHRINKS : EFFECT_KEEPS;
    enum op_effect effect = EFFECT_KEEPS;
    struct reader items = reader_of(txn_items_of(op->opcode, body, &makes_record));
    bool frees = header.flags & TXN_FLAG_FREES_SPACE && !MUTATION("full_disk_refuses_notes");
    while (txn_item_get(&items, &item)) {
        if (!txn_item_writes(item.kind)) continue;
        if (item.kind != ITEM_DELETE && !frees) return EFFECT_GROWS;
        effect = op_effect_of_both(effect, item.kind == ITEM_DELETE ? EFFECT_SHRINKS : EFFECT_NOTES);
    }
    return effect;
}

static enum op_effect effect_of(const struct op *op)
{
    if (op_has(op->opcode, OP_HAS_ITEMS | OP_APPLIES_PIECE)) return effect_of_piece(op);
    if (op->flags & OP_FREES_SPACE) return EFFECT_NOTES; /* it may leave a tombstone, or a promise */
    enum op_effect effect = (enum op_effect)op_row(op->opcode)->effect;
    if (effect == EFFECT_BY_BODY) effect = kv_effect(op);
    /* A read that is logged takes room in the log, and frees none. */
    return effect == EFFECT_UNKNOWN || effect == EFFECT_READS ? EFFECT_GROWS : effect;
}

static bool erases_range(const struct op *op) { return op->opcode == TXN_OP_ERASE || op->opcode == KV_FLUSH; }

/* A deleted row may be copied into the history, and its old copy stays until it is reclaimed. */
static bool must_wait(struct host *h, const struct op *op, enum op_effect effect)
{
    bool writes_no_history = op_has(op->opcode, OP_CLEANS) || op->opcode == TXN_OP_ERASE ||
                             op->opcode == TXN_OP_ERASE_HISTORY;
    return effect != EFFECT_KEEPS && !writes_no_history && reclaim_holds_back_deletes(h);
}

/* ---- the leader ---- */

static enum store_room room_of_peer(const struct host *h, store_addr_t store)
{
    const struct liveness_peer *peer = liveness_peer(&h->liveness, store);
    return peer != NULL ? peer->room : STORE_HAS_ROOM;
}

bool space_peer_is_exhausted(const struct host *h, store_addr_t store)
{
    return room_of_peer(h, store) == STORE_EXHAUSTED;
}

/* It needs a snapshot or the backlog. A new leader does not know at once how far a follower is. */
static bool is_far_behind(const struct replica *r, const struct raft_view *view, uint64_t replica_id, uint64_t now_ns)
{
    struct raft_progress p;
    if (!raft_peer_progress(r->raft, replica_id, &p) || p.match >= host_log_begins_after(r, view)) return false;
    return p.snapshotting || p.match != 0 || now_ns > p.behind_since_ns + FIRST_ANSWER_NS;
}

/* A voter that is down has no room to offer. Nor has one that is far behind: its disk may be far from full, and still too small for
 * what it has missed. But if none is full, a lack of voters is for Raft to report. */
static bool majority_is_full(struct replica *r)
{
    struct host *h = r->host;
    struct raft_view view;
    unsigned voters = 0, full = 0, absent = 0;
    uint64_t now_ns = host_now(h);
    raft_view(r->raft, &view);
    for (const struct raft_member *m = view.config->members; m < view.config->members + view.config->count; m++) {
        if (!(m->roles & RAFT_VOTER)) continue;
        voters++;
        const struct liveness_peer *peer = liveness_peer(&h->liveness, m->store);
        if (m->replica_id == r->replica_id || peer == NULL) continue;
        if (peer->from_until_ns <= now_ns) absent++;
        else if (peer->room != STORE_HAS_ROOM) full++;
        else absent += is_far_behind(r, &view, m->replica_id, now_ns) && !MUTATION("room_of_lagging_voter_counts");
    }
    return full != 0 && 2 * (voters - full - absent) <= voters;
}

/* Notes are small, but any number of them could fill the disk. */
static bool take_notes(struct host *h, size_t bytes)
{
    const struct disk_space *disk = h->options.disk;
    if (space_available(h) >= disk_notes_above(disk)) return true;
    if (h->space.notes_bytes > disk->reserve_bytes / ALLOWANCE_SHARE / disk->stores) return false;
    h->space.notes_bytes += bytes;
    return true;
}

bool space_has_room_for(const struct host *h, uint64_t bytes)
{
    return space_available(h) >= disk_notes_above(h->options.disk) + bytes;
}

static uint64_t bytes_written_by(struct bytes encoded)
{
    struct op op;
    struct txn_clone clone;
    bool is_clone = encoded.n >= 3 && get_u16(encoded.p + 1) == TXN_OP_CLONE && op_decode(encoded, &op) &&
                    txn_clone_of(&op, &clone);
    return is_clone ? clone.bytes_max : encoded.n;
}

/* What waits to be proposed is written twice: to the log, and by a flush. */
static bool is_too_large(struct replica *r, struct bytes op)
{
    return !space_has_room_for(r->host,
                               2 * (bytes_written_by(op) + (r->queues != NULL ? r->queues->pending_bytes : 0)));
}

enum status space_admit(struct replica *r, const struct replica_request *write)
{
    struct host *h = r->host;
    struct op op;
    bool is_full = space_is_full(h);
    bool peers_are_full = h->ticks.last_ns < h->space.full_peer_until_ns && majority_is_full(r);
    if (!is_full && !peers_are_full && !is_too_large(r, write->op)) return ST_OK;
    if (r->table == TABLE_CATALOG) return ST_OK; /* dropping a table, and adding a node, are changes of the catalog */
    enum op_effect effect = op_decode(write->op, &op) ? effect_of(&op) : EFFECT_GROWS;
    if (effect != EFFECT_GROWS && must_wait(h, &op, effect)) return ST_BUSY;
    if (effect != EFFECT_GROWS && (effect != EFFECT_NOTES || take_notes(h, write->op.n))) return ST_OK;
    bool hands_over = is_full && !peers_are_full && replica_has_fit_successor(r) && !MUTATION("full_disk_leads_on");
    return hands_over ? ST_BUSY : ST_DISK_FULL;
}

/* ---- all replicas ---- */

static struct reader ops_of(const struct entry *e, uint64_t *out_count)
{
    struct reader ops = reader_of(entry_data(e));
    *out_count = e->kind == ENTRY_OPS ? reader_varint(&ops) : 0;
    return ops;
}

/* A file that is being rewritten has counted on the room that there was. */
static bool has_room_to_follow(const struct host *h)
{
    const struct disk_space *disk = h->options.disk;
    uint64_t promised_bytes = disk->promised_bytes;
    return h->space.room != STORE_EXHAUSTED &&
           (promised_bytes == 0 || space_available(h) > promised_bytes + disk_last_bytes(disk));
}

/* A follower that catches up can get more between two ticks than its reserve holds. Entries are written twice: to the log, and by a flush. */
static bool has_room_for_entries(const struct host *h, uint64_t bytes)
{
    return space_available(h) >= disk_exhausted_below(h->options.disk) + 2 * (h->space.taken_bytes + bytes);
}

bool space_takes_entries(struct replica *r, const struct raft_message *m)
{
    struct host *h = r->host;
    struct op op;
    uint64_t bytes = 0;
    if (m->entry_count == 0 || r->table == TABLE_CATALOG || MUTATION("full_follower_takes_all")) return true;
    for (uint32_t i = 0; i < m->entry_count; i++) bytes += entry_data(m->entries[i]).n;
    bool fits = has_room_for_entries(h, bytes) || MUTATION("follower_outruns_its_disk");
    for (uint32_t i = 0; (!fits || space_is_full(h)) && i < m->entry_count; i++) {
        uint64_t count;
        for (struct reader ops = ops_of(m->entries[i], &count); count > 0 && op_decode(reader_lp(&ops), &op); count--) {
            enum op_effect effect = effect_of(&op);
            if (effect == EFFECT_GROWS && !fits && h->space.taken_bytes == 0) h->space.refused_ns = h->ticks.last_ns;
            if (effect == EFFECT_GROWS ? !fits || !has_room_to_follow(h) : must_wait(h, &op, effect)) return false;
        }
    }
    h->space.taken_bytes += bytes;
    return true;
}

void space_note_applied(struct replica *r, const struct entry *e)
{
    struct op op;
    uint64_t count;
    if (!reclaim_is_wanted(r->host) || r->table == TABLE_CATALOG) return;
    for (struct reader ops = ops_of(e, &count); count > 0 && op_decode(reader_lp(&ops), &op); count--) {
        enum op_effect effect = effect_of(&op);
        if (effect == EFFECT_SHRINKS || effect == EFFECT_NOTES) reclaim_note_deletes(r, erases_range(&op));
    }
}
