/* catalog_op_body.c - encodes the bodies of catalog ops.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_internal.h"

void catalog_op_init(struct buf *out, const uint8_t cluster_id[16], const uint8_t uuid[16], const char *address,
                     uint16_t stores, const struct lineage *lineage, const struct catalog_site *site,
                     uint32_t partitions, uint8_t replicas, uint64_t retention_ms)
{
    buf_put(out, cluster_id, 16);
    buf_put(out, uuid, 16);
    buf_put_lp(out, bytes_str(address));
    buf_put_u16(out, stores);
    lineage_put(lineage, out);
    catalog_put_site(site, out);
    buf_put_u32(out, partitions);
    buf_put_u8(out, replicas);
    if (retention_ms != 0) buf_put_u64(out, retention_ms);
}

void catalog_op_join(struct buf *out, const uint8_t uuid[16], const char *address, uint16_t stores,
                     const struct lineage *lineage, const struct catalog_site *site)
{
    buf_put(out, uuid, 16);
    buf_put_lp(out, bytes_str(address));
    buf_put_u16(out, stores);
    lineage_put(lineage, out);
    catalog_put_site(site, out);
}

void catalog_op_node_state(struct buf *out, uint64_t epoch, uint64_t node_id, uint8_t state)
{
    buf_put_u64(out, epoch);
    buf_put_u64(out, node_id);
    buf_put_u8(out, state);
}

void catalog_op_partition(struct buf *out, uint64_t expected_epoch, const struct catalog_partition *p)
{
    buf_put_u64(out, expected_epoch);
    catalog_put_partition(p, out);
}

void catalog_op_split(struct buf *out, uint64_t expected_epoch, uint64_t partition_id, const struct point *at,
                      bool by_hand)
{
    buf_put_u64(out, expected_epoch);
    buf_put_u64(out, partition_id);
    point_put(at, out);
    buf_put_u8(out, by_hand);
}

void catalog_op_split_end(struct buf *out, uint64_t expected_epoch, uint64_t partition_id, bool happened)
{
    buf_put_u64(out, expected_epoch);
    buf_put_u64(out, partition_id);
    buf_put_u8(out, happened);
}

void catalog_op_merge(struct buf *out, uint64_t expected_epoch, uint64_t partition_id, enum catalog_merge_step step)
{
    buf_put_u64(out, expected_epoch);
    buf_put_u64(out, partition_id);
    buf_put_u8(out, (uint8_t)step);
}

void catalog_op_move(struct buf *out, uint64_t expected_epoch, uint64_t partition_id, enum catalog_move what)
{
    buf_put_u64(out, expected_epoch);
    buf_put_u64(out, partition_id);
    buf_put_u8(out, (uint8_t)what);
}

void catalog_op_takeover(struct buf *out, uint64_t expected_epoch, uint64_t partition_id, uint64_t replica_id,
                         uint64_t committed_epoch, uint64_t era)
{
    buf_put_u64(out, expected_epoch);
    buf_put_u64(out, partition_id);
    buf_put_u64(out, replica_id);
    buf_put_u64(out, committed_epoch);
    if (era != 0) buf_put_u64(out, era);
}

void catalog_op_recover(struct buf *out, const char *note, const uint64_t *lost, size_t lost_count,
                        const struct catalog_choice *choices, size_t count)
{
    buf_put_lp(out, bytes_str(note));
    buf_put_varint(out, lost_count);
    for (size_t i = 0; i < lost_count; i++) buf_put_u64(out, lost[i]);
    buf_put_varint(out, count);
    for (size_t i = 0; i < count; i++) {
        buf_put_u64(out, choices[i].partition_id);
        buf_put_u64(out, choices[i].replica_id);
        buf_put_u64(out, choices[i].index);
        buf_put_u64(out, choices[i].at_ms);
        buf_put_u64(out, choices[i].into);
    }
}

void catalog_op_setting(struct buf *out, const char *name, const char *value)
{
    struct catalog_setting s = {0};
    ASSERT(strlen(name) < sizeof s.name && strlen(value) < sizeof s.value);
    memcpy(s.name, name, strlen(name));
    memcpy(s.value, value, strlen(value));
    catalog_put_setting(&s, out);
}

void catalog_op_table_create(struct buf *out, const struct table_definition *d, const struct point *borders,
                             size_t border_count)
{
    definition_encode(d, out);
    buf_put_varint(out, border_count);
    for (size_t i = 0; i < border_count; i++) point_put(&borders[i], out);
}

void catalog_op_table_alter(struct buf *out, struct bytes name, uint64_t epoch, uint32_t given,
                            const struct table_definition *d)
{
    buf_put_lp(out, name);
    buf_put_u64(out, epoch);
    buf_put_u32(out, given);
    definition_encode(d, out);
}

void catalog_op_table_full(struct buf *out, uint32_t table, uint8_t full)
{
    buf_put_u32(out, table);
    buf_put_u8(out, full);
}

void catalog_op_table_drop(struct buf *out, struct bytes name, uint64_t epoch)
{
    buf_put_lp(out, name);
    buf_put_u64(out, epoch);
}

void catalog_op_unsalt(struct buf *out, struct bytes name, uint64_t epoch, struct bytes key)
{
    catalog_op_table_drop(out, name, epoch);
    buf_put_lp(out, key);
}

void catalog_op_salt(struct buf *out, struct bytes name, uint64_t epoch, struct bytes key, struct partitioner by)
{
    catalog_op_unsalt(out, name, epoch, key);
    buf_put_u8(out, by.kind);
    buf_put_u16(out, by.argument);
}

void catalog_op_salt_step(struct buf *out, uint32_t parts, uint64_t epoch, enum salt_state to, struct bytes reason)
{
    buf_put_u32(out, parts);
    buf_put_u64(out, epoch);
    buf_put_u8(out, (uint8_t)to);
    buf_put_bytes(out, reason);
}

void catalog_op_assign(struct buf *out, struct bytes name, uint64_t epoch, bool assigned, const char *on,
                       uint32_t count, struct bytes tenants)
{
    buf_put_lp(out, name);
    buf_put_u64(out, epoch);
    buf_put_u8(out, assigned);
    buf_put_lp(out, bytes_str(on));
    buf_put_u32(out, count);
    buf_put(out, tenants.p, tenants.n);
}

void catalog_op_repartition(struct buf *out, struct bytes name, uint64_t epoch, bool only_count,
                            const struct table_definition *d, const struct point *borders, size_t border_count)
{
    buf_put_lp(out, name);
    buf_put_u64(out, epoch);
    buf_put_u8(out, only_count);
    catalog_op_table_create(out, d, borders, border_count);
}

void catalog_op_repartition_step(struct buf *out, uint32_t successor, enum repartition how, uint64_t run)
{
    buf_put_u32(out, successor);
    buf_put_u8(out, (uint8_t)how);
    buf_put_u64(out, run);
}

void catalog_op_repartition_refuse(struct buf *out, uint32_t successor, uint64_t run, struct bytes reason)
{
    catalog_op_repartition_step(out, successor, REPARTITION_GIVEN_UP, run);
    buf_put_bytes(out, bytes_of(reason.p, MIN(reason.n, CATALOG_REASON_MAX)));
}
