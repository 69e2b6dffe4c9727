/* catalog_op_partition.c - catalog ops on partitions: replicas, split, merge, move.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "model/catalog/catalog_home.h"
#include "model/catalog/catalog_op_internal.h"
#include "model/result.h"
#include "table/place.h"

/* The partition that an op names, if it is as the op expects. Else the result is written, and *out_known is false. */
static enum status read_partition(struct change *c, uint64_t id, uint64_t expected, struct catalog_partition *out,
                                  bool *out_known)
{
    struct bytes value;
    *out_known = false;
    change_row_of_id(c, CATALOG_KIND_PARTITION, id);
    enum status st = c->view->get(c->view->ctx, buf_view(&c->key), &value);
    if (st == ST_NOT_FOUND) {
        result_error(c->out, "NOTFOUND there is no partition %llu", (unsigned long long)id);
        return ST_OK;
    }
    if (st != ST_OK) return st;
    struct reader in = reader_of(value);
    if (!catalog_get_partition(&in, out)) return ST_CORRUPT;
    *out_known = out->epoch == expected;
    if (!*out_known)
        result_error(c->out, "STALE partition %llu is at epoch %llu, the plan was made at %llu", (unsigned long long)id,
                     (unsigned long long)out->epoch, (unsigned long long)expected);
    return ST_OK;
}

static bool same_members(const struct catalog_partition *a, const struct catalog_partition *b)
{
    bool same = a->count == b->count;
    for (size_t i = 0; same && i < a->count; i++)
        same = a->replicas[i].replica_id == b->replicas[i].replica_id && a->replicas[i].roles == b->replicas[i].roles;
    return same;
}

/* What cancelling this change would go back to. */
static void note_roles_before(struct catalog_partition *p, const struct catalog_partition *old)
{
    bool same = same_members(p, old);
    for (size_t i = 0, k = 0; i < p->count; i++) { /* both by rising id; new ones have none yet */
        struct catalog_replica *m = &p->replicas[i];
        while (k < old->count && old->replicas[k].replica_id < m->replica_id) k++;
        m->was = 0;
        if (k < old->count && old->replicas[k].replica_id == m->replica_id)
            m->was = same ? old->replicas[k].was : old->replicas[k].roles;
    }
}

static void note_who_is_back(struct catalog_partition *p, const struct catalog_partition *old, uint64_t epoch)
{
    for (struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++) {
        m->back_epoch = 0;
        for (const struct catalog_replica *was = old->replicas; was < old->replicas + old->count; was++)
            if (was->replica_id == m->replica_id && catalog_in_sync(m))
                m->back_epoch = catalog_in_sync(was) ? was->back_epoch : epoch;
    }
}

/* The partition with its new epoch, and the head: one change of the catalog. */
static enum status changed(struct change *c, struct catalog_partition *p)
{
    p->epoch = ++c->head.epoch;
    change_write_partition(c, p);
    change_write_head(c);
    result_int(c->out, (int64_t)c->head.epoch);
    return ST_OK;
}

enum status change_run_partition(struct change *c, struct reader *r)
{
    uint64_t expected = reader_u64(r);
    struct catalog_partition p, old;
    bool known;
    if (!catalog_get_partition(r, &p) || !reader_done(r)) return change_malformed(c);
    enum status st = read_partition(c, p.id, expected, &old, &known);
    if (st != ST_OK || !known) return st;
    if (p.table != old.table || !point_equal(&p.lo, &old.lo) || !point_equal(&p.hi, &old.hi))
        return change_malformed(c);
    if (catalog_members_stay(&old) && old.count != 0 && !same_members(&p, &old)) {
        result_error(c->out, "STALE partition %llu is being %s: its members stay until that has ended",
                     (unsigned long long)p.id, old.split.at.slot != 0 ? "split" : "merged");
        return ST_OK;
    }
    p.first_hi = old.first_hi;
    p.parent = old.parent;
    p.gained = old.gained;
    p.by_hand = old.by_hand;
    p.split = old.split;
    p.merge = old.merge;
    p.held = old.held;
    p.stranded = old.stranded;
    p.recovered = old.recovered;
    p.takeover = old.takeover;
    note_roles_before(&p, &old);
    note_who_is_back(&p, &old, c->head.epoch + 1);
    /* Ids are given here, in order, and never again: new replicas stand at the end. */
    for (size_t i = 0; i < p.count; i++) {
        if (p.replicas[i].replica_id == 0) p.replicas[i].replica_id = c->head.next_replica++;
        else if (p.replicas[i].replica_id >= c->head.next_replica) return change_malformed(c);
    }
    return changed(c, &p);
}

bool catalog_may_take_over(const struct catalog_partition *p, uint64_t replica_id, uint64_t committed_epoch)
{
    bool member = false, taken = p->takeover.replica_id != replica_id && committed_epoch < p->takeover.epoch;
    for (size_t i = 0; i < p->count; i++) member |= p->replicas[i].replica_id == replica_id && !p->replicas[i].left;
    return member && committed_epoch >= p->recovered.epoch && (!taken || MUTATION("takeover_granted_twice"));
}

enum status change_run_takeover(struct change *c, struct reader *r)
{
    uint64_t expected = reader_u64(r), id = reader_u64(r), replica_id = reader_u64(r), committed_epoch = reader_u64(r);
    uint64_t era = reader_left(r) != 0 ? reader_u64(r) : 0;
    struct catalog_partition p;
    bool known;
    if (!reader_done(r)) return change_malformed(c);
    enum status st = read_partition(c, id, expected, &p, &known);
    if (st != ST_OK || !known) return st;
    if (!catalog_may_take_over(&p, replica_id, committed_epoch)) {
        result_error(c->out, "DENIED partition %llu may have gone on without replica %llu", (unsigned long long)id,
                     (unsigned long long)replica_id);
        return ST_OK;
    }
    p.takeover = (struct catalog_takeover){c->head.epoch + 1, replica_id, era};
    return changed(c, &p);
}

enum status change_run_split(struct change *c, struct reader *r)
{
    uint64_t expected = reader_u64(r), id = reader_u64(r);
    struct point at = point_get(r);
    bool by_hand = reader_u8(r) != 0, known;
    struct catalog_partition p;
    char text[3][POINT_TEXT_MAX];
    if (!reader_done(r)) return change_malformed(c);
    enum status st = read_partition(c, id, expected, &p, &known);
    if (st != ST_OK || !known) return st;
    if (at.slot == 0 && p.split.at.slot == 0) {
        result_error(c->out, "NOTFOUND no split of partition %llu is under way", (unsigned long long)id);
        return ST_OK;
    }
    if (at.slot == 0) {
        p.split.withdrawn = true;
        p.split.epoch = c->head.epoch + 1;
        return changed(c, &p);
    }
    if (p.merge.with != 0) {
        result_error(c->out, "EXISTS partition %llu is being merged with partition %llu", (unsigned long long)id,
                     (unsigned long long)p.merge.with);
        return ST_OK;
    }
    if (p.split.at.slot != 0) {
        point_show(&p.split.at, text[0]);
        result_error(c->out, "EXISTS partition %llu is being split already, at %s", (unsigned long long)id, text[0]);
        return ST_OK;
    }
    struct catalog *maps;
    st = change_read_tables(c, &maps);
    if (st != ST_OK) return st;
    const struct catalog_table *table = catalog_table_of_rows(maps, p.table);
    bool may = catalog_may_split(maps, table);
    if (table != NULL && at.slot == SLOT_ORDERED) { /* between units, not within one */
        struct point given = at;
        place_unit(table->is.by, point_unit(&given), &at);
    }
    catalog_unref(maps);
    if (p.table == TABLE_CATALOG) {
        result_error(c->out, "DENIED partition %llu holds the catalog, which is never split", (unsigned long long)id);
        return ST_OK;
    }
    if (point_compare(&at, &p.lo) <= 0 || point_compare(&at, &p.hi) >= 0) {
        point_show(&at, text[0]);
        point_show(&p.lo, text[1]);
        point_show(&p.hi, text[2]);
        result_error(c->out, "DENIED partition %llu can't be split at %s: it begins at %s and ends before %s",
                     (unsigned long long)id, text[0], text[1], text[2]);
        return ST_OK;
    }
    if (!may) {
        result_error(c->out,
                     "DENIED partition %llu can't be split: its table is a `single` or a multi table, or is "
                     "being repartitioned",
                     (unsigned long long)id);
        return ST_OK;
    }
    if (!catalog_all_stay(&p)) {
        result_error(c->out, "DENIED the members of partition %llu are changing: try again later",
                     (unsigned long long)id);
        return ST_OK;
    }
    p.split = (struct catalog_split){
        .at = at, .by_hand = by_hand, .epoch = c->head.epoch + 1, .child_id = c->head.next_partition++};
    p.split.first_replica_id = c->head.next_replica;
    c->head.next_replica += p.count;
    return changed(c, &p);
}

enum status change_run_split_end(struct change *c, struct reader *r)
{
    uint64_t expected = reader_u64(r), id = reader_u64(r);
    bool happened = reader_u8(r) != 0, known;
    struct catalog_partition p, child;
    if (!reader_done(r)) return change_malformed(c);
    enum status st = read_partition(c, id, expected, &p, &known);
    if (st != ST_OK || !known) return st;
    if (!catalog_split_child(&p, &child) || (!happened && !p.split.withdrawn)) return change_malformed(c);
    if (happened) {
        child.epoch = c->head.epoch + 1;
        if (!MUTATION("split_without_child")) change_write_partition(c, &child);
        p.hi = p.split.at;
    }
    p.split = (struct catalog_split){0};
    return changed(c, &p);
}

/* ---- merges ---- */

/* Both partitions with one new epoch, and the head. */
static enum status changed_both(struct change *c, struct catalog_partition *left, struct catalog_partition *right)
{
    right->epoch = c->head.epoch + 1;
    change_write_partition(c, right);
    return changed(c, left);
}

/* True: there is a reason, and it is the result. */
static bool refuse_merge(struct change *c, const struct catalog *maps, const struct catalog_partition *p,
                         const struct catalog_partition *next)
{
    unsigned long long id = p->id;
    if (p->table == TABLE_CATALOG)
        result_error(c->out, "DENIED partition %llu has the catalog, which is never divided", id);
    else if (!catalog_may_split(maps, catalog_table_of_rows(maps, p->table)))
        result_error(c->out,
                     "DENIED partition %llu can't be merged: its table is a `single` or a multi table, or is "
                     "being repartitioned",
                     id);
    else if (next == NULL)
        result_error(c->out, "DENIED partition %llu is the last of its table: name the one before it", id);
    else if (p->merge.with != 0 || next->merge.with != 0)
        result_error(c->out, "EXISTS partition %llu is being merged already",
                     p->merge.with != 0 ? id : (unsigned long long)next->id);
    else if (p->split.at.slot != 0 || next->split.at.slot != 0)
        result_error(c->out, "DENIED partition %llu is being split: try again when that has ended",
                     p->split.at.slot != 0 ? id : (unsigned long long)next->id);
    else if (p->count == 0 || next->count == 0)
        result_error(c->out, "DENIED partition %llu has no replicas yet: try again later", id);
    else if (catalog_tenant_border(maps, catalog_table_of_rows(maps, p->table), &next->lo))
        result_error(c->out,
                     "DENIED partition %llu ends where a tenant's own partitions begin or end: cairn table unassign "
                     "takes them from it",
                     id);
    else if (catalog_home_border(maps, catalog_table_of_rows(maps, p->table), &next->lo))
        result_error(c->out, "DENIED partition %llu and the next one have different homes", id);
    return c->out->n != c->out_before;
}

static enum status want_merge(struct change *c, struct catalog_partition *p)
{
    struct catalog *maps;
    enum status st = change_read_maps_and_tenants(c, &maps);
    if (st != ST_OK) return st;
    struct catalog_partition right;
    bool last = !catalog_next_partition(maps, p, &right);
    if (!refuse_merge(c, maps, p, last ? NULL : &right)) {
        p->merge = (struct catalog_merge){.with = right.id, .takes = true};
        right.merge = (struct catalog_merge){.with = p->id};
        st = changed_both(c, p, &right);
    }
    catalog_unref(maps);
    return st;
}

void change_take_places(struct catalog_partition *p, const struct catalog_partition *right, uint64_t epoch)
{
    p->hi = right->hi;
    if (point_compare(&p->first_hi, &p->hi) < 0) p->first_hi = p->hi;
    p->gained = epoch;
    for (size_t i = 0; i < p->count; i++) p->replicas[i].initial = 0;
}

void change_delete_partition(struct change *c, uint64_t id)
{
    change_row_of_id(c, CATALOG_KIND_PARTITION, id);
    c->view->del(c->view->ctx, buf_view(&c->key));
    change_delete_terms(c, id);
}

static enum status merged(struct change *c, struct catalog_partition *p, const struct catalog_partition *right)
{
    change_take_places(p, right, p->merge.epoch);
    p->merge = (struct catalog_merge){0};
    change_delete_partition(c, right->id);
    return changed(c, p);
}

enum status change_run_merge(struct change *c, struct reader *r)
{
    uint64_t expected = reader_u64(r), id = reader_u64(r);
    uint8_t step = reader_u8(r);
    struct catalog_partition p, right;
    bool known;
    if (!reader_done(r) || step < MERGE_WANT || step > MERGE_NEVER) return change_malformed(c);
    enum status st = read_partition(c, id, expected, &p, &known);
    if (st != ST_OK || !known) return st;
    if (step == MERGE_WANT) return want_merge(c, &p);
    if (p.merge.with == 0 || !p.merge.takes) {
        result_error(c->out, "NOTFOUND partition %llu is not to take over the one behind it", (unsigned long long)id);
        return ST_OK;
    }
    struct bytes value;
    change_row_of_id(c, CATALOG_KIND_PARTITION, p.merge.with);
    st = c->view->get(c->view->ctx, buf_view(&c->key), &value);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CORRUPT : st;
    struct reader in = reader_of(value);
    if (!catalog_get_partition(&in, &right)) return ST_CORRUPT;
    bool begun = p.merge.epoch != 0;
    switch (step) {
    case MERGE_BEGIN:
        if (begun || !catalog_side_by_side(&p, &right)) {
            result_error(c->out, "STALE the replicas of partition %llu are not beside those of partition %llu",
                         (unsigned long long)right.id, (unsigned long long)id);
            return ST_OK;
        }
        p.merge.epoch = right.merge.epoch = c->head.epoch + 1;
        return changed_both(c, &p, &right);
    case MERGE_WITHDRAW:
        if (begun) p.merge.withdrawn = right.merge.withdrawn = c->head.epoch + 1;
        else p.merge = right.merge = (struct catalog_merge){0};
        return changed_both(c, &p, &right);
    case MERGE_HAPPENED: return begun ? merged(c, &p, &right) : change_malformed(c);
    default:
        if (p.merge.withdrawn == 0) return change_malformed(c);
        p.merge = right.merge = (struct catalog_merge){0};
        return changed_both(c, &p, &right);
    }
}

/* Whether a move is under way is for the partition's leader to say: it is asked before. */
static void cancel_move(struct change *c, struct catalog_partition *p)
{
    bool moves = false, left = false, voters = false;
    for (size_t i = 0; i < p->count; i++) {
        struct catalog_replica *m = &p->replicas[i];
        moves = moves || m->roles != m->was;
        left = left || (m->left && m->was != 0);
        voters = voters || m->was == RAFT_VOTER;
        if (m->roles != m->was && m->was == RAFT_VOTER) m->back_epoch = c->head.epoch + 1;
        m->roles = m->was;
    }
    if (!moves)
        result_error(c->out, "NOTFOUND the members of partition %llu are not being changed", (unsigned long long)p->id);
    else if (left || !voters)
        result_error(c->out, "DENIED the replica that partition %llu had before is being freed already",
                     (unsigned long long)p->id);
}

enum status change_run_move(struct change *c, struct reader *r)
{
    uint64_t expected = reader_u64(r), id = reader_u64(r);
    uint8_t what = reader_u8(r);
    struct catalog_partition p;
    bool known;
    if (!reader_done(r) || what < MOVE_HOLD || what > MOVE_CANCEL) return change_malformed(c);
    enum status st = read_partition(c, id, expected, &p, &known);
    if (st != ST_OK || !known) return st;
    if (what == MOVE_CANCEL && catalog_members_stay(&p))
        result_error(c->out, "DENIED partition %llu is being %s: its members stay until that has ended",
                     (unsigned long long)id, p.split.at.slot != 0 ? "split" : "merged");
    else if (what == MOVE_CANCEL) cancel_move(c, &p);
    if (c->out->n != c->out_before) return ST_OK;
    p.held = what != MOVE_RELEASE;
    return changed(c, &p);
}
