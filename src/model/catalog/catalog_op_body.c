/* catalog_op_body.c - encodes the bodies of catalog ops.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The bodies are permanent. A result is a number, or one of the errors EXISTS, DENIED, NOTFOUND, STALE and ERR.
 * catalog.c has the formats of objects, definitions and sites.
 *
 *   opcode                     body
 *   0x0201 INIT                cluster id 16, uuid 16, lp address, stores u16, lineage, site, partitions u32, copies
 *                              u8, and only if it is not 0: retention ms u64
 *                              Result: 1
 *   0x0202 JOIN                uuid 16, lp address, stores u16, lineage, site
 *                              Result: the node's id; a known uuid gets its own, and its address, site and incarnation
 *                              are noted; DENIED if the lineage does not continue the incarnation noted, UNSURE if it
 *                              has forgotten whether it does
 *   0x0203 NODE_STATE          epoch u64 that it was decided on, node u64, state u8 (1 up, 2 removed, 3 draining;
 *                              removed is for ever)
 *                              Result: the new epoch, DENIED, or STALE: the state of some node was changed after that
 *                              epoch
 *   0x0204 PARTITION           expected epoch u64, partition object; replicas with id 0 are new and get ids
 *                              Result: the new epoch, or STALE
 *   0x0205 SETTING             setting object
 *                              Result: the new epoch
 *   0x0206 READ                –
 *                              Result: the epoch at which a table was last made, altered or dropped
 *   0x0207 SPLIT               expected epoch u64, partition u64, point (none: the one that is wanted is withdrawn), by
 *                              hand u8
 *                              Result: the new epoch, STALE, or why not
 *   0x0208 SPLIT_END           expected epoch u64, partition u64, happened u8
 *                              Result: the new epoch, or STALE. It happened: the partition ends there, and the child is
 *                              a partition
 *   0x0209 TABLE_CREATE        definition, varint count, count × point (where the partitions of an ordered table begin,
 *                              but the first); partitions 0 and copies 0: as the default table has
 *                              Result: the table's id, EXISTS, or DENIED
 *   0x020a TABLE_ALTER         lp name, expected epoch u64 (0: any), given u32 (bits of `enum table_option`; bit 31:
 *                              `conflicts` is `none`), definition
 *                              Result: the new epoch, NOTFOUND, or STALE
 *   0x020b TABLE_DROP          lp name, expected epoch u64 (0: any)
 *                              Result: the new epoch, NOTFOUND, STALE, or DENIED for the default table. From cluster
 *                              version 5 it may keep the table's partitions (catalog_dropped.h)
 *   0x020c MOVE                expected epoch u64, partition u64, what u8 (1 hold its members, 2 release them, 3 cancel
 *                              the last change of them, and hold)
 *                              Result: the new epoch, STALE, NOTFOUND, or DENIED
 *   0x020d RECOVER             lp note, varint count, count × node u64 (given up), varint count, count × (partition
 *                              u64, replica u64 that goes on alone (0: none is left), index u64 and milliseconds u64 of
 *                              its last entry, partition u64 before it that takes its keys back (0: none))
 *                              Result: the new epoch, or NOTFOUND, and then nothing is changed. Epoch and ids go on
 *                              2^20 further; every node's catalog is replaced as a whole. Salted keys in these
 *                              partitions are marked for repair
 *   0x020e REPARTITION         lp name, expected epoch u64 (0: any), only the number of partitions changes u8, then as
 *                              TABLE_CREATE
 *                              Result: the new epoch, NOTFOUND, STALE, or why not
 *   0x020f REPARTITION_STEP    successor u32, repartition u8 (1: it goes on, and `run` drives it; 2: it can't be done;
 *                              3: done; 4: after that, the new partitions have all been told; 0: the successor is
 *                              dropped), run u64, with 2: why; with 1, optionally: why the cutover is put off (kept as
 *                              the successor's reason)
 *                              Result: the new epoch, NOTFOUND, STALE or DENIED
 *   0x0210 REPARTITION_CANCEL  as TABLE_DROP
 *                              Result: the new epoch, or NOTFOUND
 *   0x0211 MERGE               expected epoch u64, partition u64, step u8 (1 it is to take over the one behind it, 2
 *                              their copies stand side by side, 3 it is withdrawn, 4 it has happened, 5 it never will)
 *                              Result: the new epoch, STALE, or why not
 *   0x0212 TABLE_FULL          table u32, limits reached u8 (1 keys, 2 bytes)
 *                              Result: the catalog's epoch; a table that is no more is ignored
 *   0x0213 ASSIGN              lp name, expected epoch u64 (0: any), assigned u8 (0: not any more), lp place (`zone:Z`,
 *                              `region:R`, `nodes:1,2,3` or `any`; empty: that is not said), count u32 (1 to 1,000),
 *                              count × lp tenant
 *                              Result: the new epoch, NOTFOUND, STALE, or why not, and then nothing is changed
 *   0x0214 TAKEOVER            expected epoch u64, partition u64, replica u64, epoch of the last configuration that it
 *                              knows to be committed u64, [era of its term u64, unless 0]
 *                              Result: the new epoch, NOTFOUND, STALE, DENIED
 *   0x0215 REPLACE             expected epoch of the replica set u64, partition u64, store address of the new replica
 *                              u64, the former one is kept as stranded u8
 *                              Result: the new epoch, STALE
 *   0x0216 RELEASE             partition u64, stranded replica u64
 *                              Result: the new epoch, NOTFOUND
 *   0x0217 TERM                of an asynchronous partition: partition u64, term u64, the last entry before it (index
 *                              u64, term u64, timestamp u64), timestamp floor u64, milliseconds u64, succession u8 (0
 *                              failover, 1 it has the previous leader's whole log, 2 no leader before it acknowledged
 *                              ahead)
 *                              Result: the epoch
 *   0x0218 TERM_END            partition u64, term u64, last entry acknowledged ahead u64, state u8 (0 at least: by its
 *                              last report, 1 about, 2 exact)
 *                              Result: the epoch
 *   0x0219 SALT                lp name, expected epoch u64 (0: any), lp key (1 to 255 bytes), partitioner of the parts
 *                              u8 (5, 7 or 8), parts u16 (2 to 256)
 *                              Result: the new epoch, NOTFOUND, STALE, EXISTS, or why not
 *   0x021a UNSALT              lp name, expected epoch u64 (0: any), lp key
 *                              Result: the epoch, NOTFOUND, STALE
 *   0x021b SALT_STEP           table of the parts u32, epoch u64 (refused if there was a recovery since), next state u8
 *                              (as in a table; 0: the parts are dropped; the same: its repairs are done), with 5: why
 *                              Result: the new epoch, STALE
 *   0x021c FOUND               cluster version u32, then as INIT, which founds at version 1
 *                              From version 5, 0 partitions make the default table automatic.
 *                              Result: 1
 *   0x021d RAISE_VERSION       cluster version u32
 *                              Result: the cluster version afterwards, or STALE: some node does not support it
 *   0x021e REJOIN              as JOIN
 *                              Result: as JOIN, but only for a member, which may take the address that another has in
 *                              the catalog
 *   0x021f ACCESS              the epoch of the record that was seen u64, lp content (data/access/policy_format.c)
 *                              Result: the new epoch; or the current one negated, if it is another or the content is
 *                              empty
 *   0x0220 HOLD                from cluster version 3: lp name, lp expected value, lp new value
 *                              (model/catalog/catalog_hold.h)
 *                              Result: the new epoch; the current one negated, if the value is another; 0 if there are
 *                              too many holds
 *   0x0223 TABLE_PURGE         from cluster version 5: table u32 (model/catalog/catalog_dropped.h)
 *                              Result: the epoch */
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

/* With nothing given, a hidden table gets the name and the number of `d`. */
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
