/* catalog_op_node.c - catalog ops on membership: init, join, node state.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "model/catalog/catalog_op_internal.h"
#include "model/result.h"

/* Is a copy of some partition on the node still, if only to be removed? */
static enum status holds_copies(struct change *c, uint64_t node_id, bool *out)
{
    struct catalog *maps;
    enum status st = change_read_maps(c, &maps);
    if (st != ST_OK) return st;
    *out = false;
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each(maps, &at, &p);)
        for (size_t k = 0; k < p.count; k++) *out = *out || store_addr_node(p.replicas[k].store) == node_id;
    catalog_unref(maps);
    return ST_OK;
}

enum status change_run_init(struct change *c, struct reader *r)
{
    struct catalog_node node = {.id = 1, .epoch = 1, .state = NODE_UP};
    if (c->head.epoch != 0) {
        result_error(c->out, "EXISTS the catalog is there already");
        return ST_OK;
    }
    uint8_t cluster[16];
    reader_take(r, cluster, sizeof cluster);
    reader_take(r, node.uuid, sizeof node.uuid);
    bool text = change_read_text(r, node.address, sizeof node.address);
    struct lineage lineage;
    node.stores = reader_u16(r);
    bool known = lineage_get(r, &lineage) && catalog_get_site(r, &node.site);
    uint32_t partitions = reader_u32(r);
    bool is_automatic = partitions == 0 && c->head.cluster_version >= FEATURE_REDIS_GROUPS;
    if (is_automatic) partitions = 1;
    uint8_t replicas = reader_u8(r);
    uint64_t retention_ms = reader_left(r) != 0 ? reader_u64(r) : 0;
    if (!text || !known || !reader_done(r) || retention_ms > TABLE_RETENTION_MAX_MS || node.stores == 0 ||
        node.stores > CATALOG_STORES_MAX || partitions == 0 || partitions > SLOTS || replicas == 0 ||
        replicas > TABLE_REPLICAS_MAX)
        return change_malformed(c);
    node.incarnation = lineage_now(&lineage);
    memcpy(c->head.cluster_id, cluster, 16);
    c->head.epoch = 1;
    c->head.next_node = 2;
    change_write_node(c, &node);
    struct catalog_table table = {.epoch = 1, .id = TABLE_DEFAULT, .rows = TABLE_DEFAULT};
    table.is = (struct table_definition){
        .name = "default", .partitions = partitions, .replicas = replicas, .retention_ms = retention_ms};
    if (is_automatic) definition_make_automatic(&table.is);
    change_write_table(c, &table);
    for (uint32_t i = 0; i <= partitions; i++) { /* 0 is the meta partition, the others divide the slots evenly */
        struct catalog_partition p = {.id = PARTITION_META + i, .epoch = 1, .count = 1};
        p.table = i == 0 ? TABLE_CATALOG : TABLE_DEFAULT;
        p.lo = point_of_slot(i == 0 ? 0 : (uint32_t)((uint64_t)(i - 1) * SLOTS / partitions));
        p.hi = point_of_slot(i == 0 ? SLOTS : (uint32_t)((uint64_t)i * SLOTS / partitions));
        p.first_hi = p.hi;
        p.replicas[0] = (struct catalog_replica){.replica_id = 1 + i,
                                                 .store = store_addr(1, (uint16_t)(i % node.stores)),
                                                 .roles = RAFT_VOTER,
                                                 .initial = 1};
        change_write_partition(c, &p);
    }
    c->head.next_partition = c->head.next_replica = 2 + partitions;
    c->head.next_table = TABLE_DEFAULT + 1;
    c->head.tables_epoch = 1;
    change_write_head(c);
    result_int(c->out, 1);
    return ST_OK;
}

enum status change_run_join(struct change *c, struct reader *r, bool member)
{
    struct catalog_node node = {.state = NODE_UP};
    reader_take(r, node.uuid, sizeof node.uuid);
    bool text = change_read_text(r, node.address, sizeof node.address);
    struct lineage lineage;
    node.stores = reader_u16(r);
    if (!text || !lineage_get(r, &lineage) || !catalog_get_site(r, &node.site) || !reader_done(r) || node.stores == 0 ||
        node.stores > CATALOG_STORES_MAX)
        return change_malformed(c);
    node.incarnation = lineage_now(&lineage);
    for (uint64_t id = 1; id < c->head.next_node; id++) { /* nodes are few, joins rare */
        struct catalog_node old;
        enum status st = change_read_node(c, id, &old);
        if (st == ST_NOT_FOUND) continue;
        if (st != ST_OK) return st;
        if (memcmp(old.uuid, node.uuid, 16) != 0) {
            if (!member && old.state != NODE_REMOVED && strcmp(old.address, node.address) == 0) {
                result_error(c->out,
                             "EXISTS node %llu has the address %s already: if it is lost for good, remove it first "
                             "(cairn node decommission %llu)",
                             (unsigned long long)id, node.address, (unsigned long long)id);
                return ST_OK;
            }
            continue;
        }
        bool needed = false; /* a removed node is, until its groups have left it behind */
        if (old.state == NODE_REMOVED && (st = holds_copies(c, id, &needed)) != ST_OK) return st;
        if (old.state == NODE_REMOVED && !needed) {
            result_error(c->out,
                         "DENIED node %llu was removed from this cluster: start it with an empty data directory",
                         (unsigned long long)id);
            return ST_OK;
        }
        enum lineage_verdict v = lineage_compare(&lineage, old.incarnation);
        if (lineage_fenced(v)) {
            char why[500];
            lineage_why(&lineage, old.incarnation, why, sizeof why);
            result_error(c->out, "DENIED node %llu is fenced off: %s", (unsigned long long)id, why);
            return ST_OK;
        }
        if (v == LINEAGE_UNSURE) {
            char why[500];
            lineage_why(&lineage, old.incarnation, why, sizeof why);
            result_error(c->out, "UNSURE node %llu is refused %s", (unsigned long long)id, why);
            return ST_OK;
        }
        if (v != LINEAGE_SAME || strcmp(old.address, node.address) != 0 || !catalog_same_site(&old.site, &node.site)) {
            old.incarnation = node.incarnation;
            old.site = node.site;
            memcpy(old.address, node.address, sizeof old.address);
            old.epoch = ++c->head.epoch;
            change_write_node(c, &old);
            change_write_head(c);
        }
        result_int(c->out, (int64_t)id);
        return ST_OK;
    }
    if (member) {
        result_error(c->out, "ERR this node is not a member of the cluster");
        return ST_OK;
    }
    if (c->head.next_node > CATALOG_NODES_MAX) {
        result_error(c->out, "ERR this cluster has had %u nodes, which is the most it can", CATALOG_NODES_MAX);
        return ST_OK;
    }
    node.id = c->head.next_node++;
    node.epoch = ++c->head.epoch;
    change_write_node(c, &node);
    change_write_head(c);
    result_int(c->out, (int64_t)node.id);
    return ST_OK;
}

/* The node whose state was changed last, after that epoch; 0: none was. */
static enum status changed_since(struct change *c, uint64_t epoch, uint64_t *out_node)
{
    uint64_t latest = epoch;
    *out_node = 0;
    for (uint64_t id = 1; id < c->head.next_node; id++) { /* nodes are few, and this is rare */
        struct catalog_node node;
        enum status st = change_read_node(c, id, &node);
        if (st == ST_NOT_FOUND) continue;
        if (st != ST_OK) return st;
        if (node.state_epoch <= latest || MUTATION("node_states_race")) continue;
        latest = node.state_epoch;
        *out_node = id;
    }
    return ST_OK;
}

enum status change_run_node_state(struct change *c, struct reader *r)
{
    uint64_t epoch = reader_u64(r), id = reader_u64(r), other;
    uint8_t state = reader_u8(r);
    struct catalog_node node;
    if (!reader_done(r) || state < NODE_UP || state > NODE_DRAINING) return change_malformed(c);
    enum status st = change_read_node(c, id, &node);
    if (st == ST_NOT_FOUND) {
        result_error(c->out, "NOTFOUND there is no node %llu", (unsigned long long)id);
        return ST_OK;
    }
    if (st == ST_OK) st = changed_since(c, epoch, &other);
    if (st != ST_OK) return st;
    if (node.state == NODE_REMOVED && state != NODE_REMOVED) {
        result_error(c->out, "DENIED node %llu was removed: that is permanent", (unsigned long long)id);
        return ST_OK;
    }
    if (node.state == state) {
        result_int(c->out, (int64_t)c->head.epoch);
        return ST_OK;
    }
    if (other != 0) {
        result_error(c->out,
                     "STALE somebody else changed node %llu in the meantime: look at cairn node list, and ask again",
                     (unsigned long long)other);
        return ST_OK;
    }
    node.state = state;
    node.epoch = node.state_epoch = ++c->head.epoch;
    change_write_node(c, &node);
    change_write_head(c);
    result_int(c->out, (int64_t)c->head.epoch);
    return ST_OK;
}
