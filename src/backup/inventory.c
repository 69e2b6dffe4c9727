/* inventory.c - what a cluster holds: its tables and its users.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   cluster id (16) | moment varint | addresses lp | restore mark lp | policy lp | tables, to the end
 *   table: id varint | rows varint | definition | salted in varint | salted key lp | boundaries lp */
#include "backup/inventory.h"

#include "base/mem.h"
#include "data/access/policy.h"
#include "data/bulk/transfer.h"
#include "model/catalog/catalog.h"

/* Appends the content of `field` after its length, and empties it. */
static void move_field(struct buf *field, struct buf *out)
{
    buf_put_lp(out, buf_view(field));
    buf_clear(field);
}

void inventory_encode(const struct catalog *catalog, const struct policy *policy, hlc_t moment, struct buf *out)
{
    struct buf field = {0};
    struct policy users = *policy;
    buf_put(out, catalog->cluster_id, CLUSTER_ID_BYTES);
    buf_put_varint(out, moment);
    for (size_t i = 0; i < catalog->node_count; i++)
        if (catalog->nodes[i].state == NODE_UP) buf_put_lp(&field, bytes_str(catalog->nodes[i].address));
    move_field(&field, out);
    buf_put_lp(out, bytes_str(catalog_setting(catalog, DATA_RESTORE_SETTING)));
    memset(users.cluster_key, 0, sizeof users.cluster_key);
    if (users.last_role_id != 0) policy_encode(&users, &field);
    move_field(&field, out);
    for (const struct catalog_table *t = catalog->tables; t < catalog->tables + catalog->table_count; t++) {
        struct catalog_partition partition;
        if (t->successor_of != 0 || t->id == TABLE_CATALOG) continue;
        buf_put_varint(out, t->id);
        buf_put_varint(out, t->rows);
        definition_encode(&t->is, out);
        buf_put_varint(out, t->salt.of);
        buf_put_lp(out, salt_key(&t->salt));
        bool first = true;
        for (struct catalog_at at = {0}; catalog_each_of(catalog, t->rows, &at, &partition); first = false)
            if (!first) point_put(&partition.lo, &field);
        move_field(&field, out);
    }
    buf_deinit(&field);
}

static bool decode_table(struct reader *in, struct inventory_table *out)
{
    out->id = (uint32_t)reader_varint(in);
    out->rows = (uint32_t)reader_varint(in);
    if (!definition_decode(in, &out->definition)) return false;
    out->salted_in = (uint32_t)reader_varint(in);
    out->salted_key = reader_lp(in);
    out->boundaries = reader_lp(in);
    struct reader points = reader_of(out->boundaries);
    while (reader_left(&points) != 0) point_get(&points);
    bool laid_out = out->definition.by.kind != EVERYWHERE || out->definition.by.argument % 8 != 0;
    return !in->failed && !points.failed && laid_out;
}

bool inventory_decode(struct bytes encoded, struct inventory *out)
{
    struct buf tables = {0};
    *out = (struct inventory){0};
    buf_put_bytes(&out->encoded, encoded);
    struct reader in = reader_of(buf_view(&out->encoded));
    reader_take(&in, out->cluster_id, CLUSTER_ID_BYTES);
    out->moment = reader_varint(&in);
    out->addresses = reader_lp(&in);
    out->restore_mark = reader_lp(&in);
    out->policy = reader_lp(&in);
    struct reader addresses = reader_of(out->addresses);
    for (; reader_left(&addresses) != 0; out->node_count++) reader_lp(&addresses);
    bool good = !in.failed && !addresses.failed;
    for (; good && reader_left(&in) != 0; out->table_count++)
        good = decode_table(&in, (void *)buf_extend(&tables, sizeof *out->tables));
    out->tables = (void *)tables.p;
    if (!good) inventory_deinit(out);
    return good;
}

void inventory_deinit(struct inventory *inventory)
{
    buf_deinit(&inventory->encoded);
    mem_free(inventory->tables);
    *inventory = (struct inventory){0};
}

const struct inventory_table *inventory_table_named(const struct inventory *inventory, const char *name)
{
    for (size_t i = 0; i < inventory->table_count; i++) {
        const struct inventory_table *table = &inventory->tables[i];
        if (table->salted_in == 0 && strcmp(table->definition.name, name) == 0) return table;
    }
    return NULL;
}
