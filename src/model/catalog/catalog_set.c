/* catalog_set.c - see catalog_set.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_set.h"

#include "model/catalog/catalog_op_internal.h"
#include "model/result.h"
#include "table/replica_sets.h"

bool catalog_set_of(const struct catalog *c, const struct catalog_partition *p, struct catalog_set *out)
{
    const struct catalog_table *t = catalog_table_of_rows(c, p->table);
    if (t == NULL || t->is.by.kind != EVERYWHERE) return false;
    *out = (struct catalog_set){.table = t, .count = sets_replicas(t->is.by)};
    for (unsigned i = 0; i < out->count; i++) {
        const struct point at = sets_point(t->is.by, sets_of_slot(t->is.by, p->lo.slot), i);
        if (!catalog_partition_of(c, p->table, &at, &out->replicas[i])) return false;
        out->epoch = MAX(out->epoch, out->replicas[i].epoch);
        out->generation = MAX(out->generation, out->replicas[i].recovered.epoch);
    }
    return true;
}

void catalog_op_replace(struct buf *out, uint64_t set_epoch, uint64_t partition_id, store_addr_t to, bool strands)
{
    buf_put_u64(out, set_epoch);
    buf_put_u64(out, partition_id);
    buf_put_u64(out, to);
    buf_put_u8(out, strands);
}

void catalog_op_release(struct buf *out, uint64_t partition_id, uint64_t replica_id)
{
    buf_put_u64(out, partition_id);
    buf_put_u64(out, replica_id);
}

static void write_changed(struct change *c, struct catalog_partition *p)
{
    p->epoch = c->head.epoch;
    change_write_partition(c, p);
    change_write_head(c);
    result_int(c->out, (int64_t)c->head.epoch);
}

enum status change_run_replace(struct change *c, struct reader *r)
{
    uint64_t set_epoch = reader_u64(r), id = reader_u64(r), to = reader_u64(r);
    bool strands = reader_u8(r) != 0;
    struct catalog_partition p;
    struct catalog_set set;
    struct catalog *maps;
    if (!reader_done(r) || to == 0) return change_malformed(c);
    enum status st = change_read_maps(c, &maps);
    if (st != ST_OK) return st;
    if (!catalog_partition(maps, id, &p) || !catalog_set_of(maps, &p, &set) || set.epoch != set_epoch ||
        set.table->successor_of != 0 || p.count != 1 || (strands && p.stranded.replica_id != 0)) {
        result_error(c->out, "STALE the replica set of partition %llu has changed", (unsigned long long)id);
    } else {
        if (strands) p.stranded = p.replicas[0];
        p.recovered = (struct catalog_recovery){.epoch = ++c->head.epoch, .floor = c->head.next_replica};
        p.replicas[0] = (struct catalog_replica){c->head.next_replica++, to, RAFT_VOTER, .initial = 1};
        p.preferred = 0;
        change_give_up_repartition(c, catalog_successor(maps, set.table));
        write_changed(c, &p);
    }
    catalog_unref(maps);
    return ST_OK;
}

/* Tombstones are purged from now on, so a removed node must not come back with what they had deleted. */
static enum status shut_out_if_removed(struct change *c, uint64_t node_id)
{
    struct catalog_node node;
    enum status st = change_read_node(c, node_id, &node);
    if (st != ST_OK || node.state != NODE_REMOVED) return st == ST_NOT_FOUND ? ST_OK : st;
    node.incarnation = LINEAGE_GIVEN_UP;
    node.epoch = c->head.epoch;
    change_write_node(c, &node);
    return ST_OK;
}

enum status change_run_release(struct change *c, struct reader *r)
{
    uint64_t id = reader_u64(r), replica_id = reader_u64(r);
    struct catalog_partition p;
    struct catalog *maps;
    if (!reader_done(r) || replica_id == 0) return change_malformed(c);
    enum status st = change_read_maps(c, &maps);
    if (st != ST_OK) return st;
    bool stranded = catalog_partition(maps, id, &p) && p.stranded.replica_id == replica_id;
    catalog_unref(maps);
    if (!stranded) {
        result_error(c->out, "NOTFOUND replica %llu is not stranded", (unsigned long long)replica_id);
        return ST_OK;
    }
    c->head.epoch++;
    st = shut_out_if_removed(c, store_addr_node(p.stranded.store));
    p.stranded = (struct catalog_replica){0};
    if (st == ST_OK) write_changed(c, &p);
    return st;
}
