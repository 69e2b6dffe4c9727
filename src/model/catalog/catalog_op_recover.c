/* catalog_op_recover.c - the catalog op that gives up a lost majority.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Three measures keep the lost nodes harmless:
 *
 * 1. The survivor's configuration has a floor. Non-members with lower replica ids are ignored, whatever their term. A
 *    replica still listens to its current or last leader, so that the survivor can later remove itself.
 * 2. The catalog's epoch and ids jump by 2^20, above anything that the lost majority may have issued.
 * 3. Each lost node gets a final incarnation, so it ends when it meets any node that knows. */
#include <inttypes.h>
#include <stdio.h>

#include "model/catalog/catalog_op_internal.h"
#include "model/result.h"

/* One copy goes on; the others are no members to it, and their nodes free them. */
static bool go_on_alone(struct catalog_partition *p, const struct catalog_choice *choice, const struct catalog *head)
{
    bool found = choice->replica_id == 0 && p->id != PARTITION_META;
    for (size_t i = 0; i < p->count; i++) {
        struct catalog_replica *m = &p->replicas[i];
        bool chosen = m->replica_id == choice->replica_id;
        found = found || chosen;
        m->roles = m->was = chosen ? RAFT_VOTER : 0;
        m->left = m->behind = false;
    }
    if (choice->replica_id == 0) {
        p->count = 0;
        p->first_hi = p->hi;
        p->split = (struct catalog_split){0};
    }
    if (p->split.at.slot != 0) { /* its members were those before */
        p->split.withdrawn = true;
        p->split.epoch = head->epoch;
    }
    if (p->merge.epoch != 0) p->merge.withdrawn = head->epoch; /* likewise */
    p->preferred = 0;
    p->epoch = head->epoch;
    if (p->id != PARTITION_META) /* meta has gone on already, or it could not say this */
        p->recovered = (struct catalog_recovery){head->epoch, head->next_replica, choice->replica_id, choice->index,
                                                 choice->at_ms};
    return found;
}

static enum status give_up_nodes(struct change *c, struct reader *r, bool *out_good)
{
    uint64_t n = reader_varint(r);
    struct reader again = *r;
    *out_good = n <= CATALOG_NODES_MAX;
    for (unsigned pass = 0; pass < 2 && *out_good;
         pass++) { /* nothing is written before all of it is known to be right */
        if (pass == 1) *r = again;
        for (uint64_t i = 0; i < n && *out_good; i++) {
            struct catalog_node node;
            enum status st = change_read_node(c, reader_u64(r), &node);
            if (st != ST_OK && st != ST_NOT_FOUND) return st;
            *out_good = st == ST_OK && !r->failed;
            if (pass == 0 || !*out_good) continue;
            node.state = NODE_REMOVED;
            node.incarnation = LINEAGE_GIVEN_UP;
            node.epoch = node.state_epoch = c->head.epoch;
            change_write_node(c, &node);
        }
    }
    return ST_OK;
}

/* `left` goes on from a copy that had missed the split: what was split off is there, and nowhere else. */
static bool take_back(struct catalog_partition *left, const struct catalog_partition *p, const struct catalog *head)
{
    bool rests = p->split.at.slot == 0 && p->merge.with == 0 && left->split.at.slot == 0 && left->merge.with == 0;
    if (!rests || left->table != p->table || !point_equal(&left->hi, &p->lo)) return false;
    change_take_places(left, p, head->epoch);
    return true;
}

static bool choose_copies(struct change *c, struct reader *r, const struct catalog *maps, bool write)
{
    uint64_t n = reader_varint(r);
    struct catalog_partition p, last = {0}; /* the last one that went on from a copy */
    for (uint64_t i = 0; i < n; i++) {
        struct catalog_choice choice = {.partition_id = reader_u64(r)};
        choice.replica_id = reader_u64(r);
        choice.index = reader_u64(r);
        choice.at_ms = reader_u64(r);
        choice.into = reader_u64(r);
        if (r->failed || !catalog_partition(maps, choice.partition_id, &p)) return false;
        if (choice.into != 0) {
            if (choice.into != last.id || last.recovered.replica_id == 0 || !take_back(&last, &p, &c->head))
                return false;
            if (write) change_delete_partition(c, p.id);
        } else {
            if (!go_on_alone(&p, &choice, &c->head)) return false;
            last = p;
        }
        if (write) change_write_partition(c, &last);
    }
    return true;
}

/* Copies of the catalog that are newer than what meta's copy had are replaced, as a whole. */
static void jump(struct catalog *head)
{
    head->epoch += CATALOG_RECOVERY_JUMP;
    head->next_replica += CATALOG_RECOVERY_JUMP;
    head->next_partition += CATALOG_RECOVERY_JUMP;
    head->next_table += 1024;
    head->next_node += 8;
    head->forgotten = head->tables_epoch = head->lost_epoch = head->epoch;
}

void change_give_up_repartition(struct change *c, const struct catalog_table *successor)
{
    if (successor == NULL || successor->repartition != REPARTITION_FILLING) return;
    struct catalog_table t = *successor;
    t.repartition = REPARTITION_GIVEN_UP;
    t.epoch = c->head.tables_epoch = c->head.epoch;
    change_write_table(c, &t);
}

enum status change_run_recover(struct change *c, struct reader *r)
{
    struct catalog_setting note = {0};
    struct catalog *maps;
    bool good = change_read_text(r, note.value, sizeof note.value);
    enum status st = change_read_maps(c, &maps);
    if (st != ST_OK) return st;
    jump(&c->head);
    struct reader nodes = *r;
    uint64_t lost = reader_varint(r);
    reader_bytes(r, 8 * MIN(lost, CATALOG_NODES_MAX + 1));
    struct reader choices = *r;
    good = good && choose_copies(c, r, maps, false) && reader_done(r);
    if (good) st = give_up_nodes(c, &nodes, &good);
    if (good && st == ST_OK) choose_copies(c, &choices, maps, true);
    for (size_t i = 0; good && st == ST_OK && i < maps->table_count; i++)
        change_give_up_repartition(c, &maps->tables[i]);
    catalog_unref(maps);
    if (good && st == ST_OK) st = change_recover_salted(c);
    if (st != ST_OK) return st;
    if (!good) {
        result_error(c->out, "NOTFOUND a node, a partition or a copy that was named is not in the catalog: look again");
        return ST_OK;
    }
    snprintf(note.name, sizeof note.name, CATALOG_RECOVERIES "%020" PRIu64, c->head.epoch);
    note.epoch = c->head.epoch;
    change_write_setting(c, &note);
    change_write_head(c);
    result_int(c->out, (int64_t)c->head.epoch);
    return ST_OK;
}
