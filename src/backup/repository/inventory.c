/* inventory.c - what a cluster holds: its tables and its users.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   cluster id (16) | moment varint | addresses lp | restore mark lp | policy lp | tables, to the end
 *   table: id varint | rows varint | definition | salted in varint | salted key lp | boundaries lp
 * If the cluster has stored settings, they stand in place of the catalog's own table:
 *   TABLE_CATALOG varint | settings lp, each name lp and value lp
 * A demoted cluster has no restore under way. Its mark is "demoted SECOND", with the second that has its last write.
 *
 * A list of dropped tables has, for each: time of the drop varint | next table varint | table */
#include "backup/repository/inventory.h"

#include <inttypes.h>

#include "backup/retentions.h"
#include "backup/unrestored.h"
#include "base/mem.h"
#include "data/access/policy.h"
#include "data/bulk/transfer.h"
#include "model/catalog/catalog_cluster_settings.h"
#include "model/catalog/catalog_standby.h"

#define DEMOTED_MARK "demoted "

/* Appends the content of `field` after its length, and empties it. */
static void move_field(struct buf *field, struct buf *out)
{
    buf_put_lp(out, buf_view(field));
    buf_clear(field);
}

static void put_settings(struct bytes settings, struct buf *out)
{
    if (settings.n == 0) return;
    buf_put_varint(out, TABLE_CATALOG);
    buf_put_lp(out, settings);
}

static void encode_settings(const struct catalog *catalog, struct buf *out)
{
    struct buf settings = {0};
    const char *name, *value;
    for (size_t at = 0; catalog_next_cluster_setting(catalog, &at, &name, &value);) {
        buf_put_lp(&settings, bytes_str(name));
        buf_put_lp(&settings, bytes_str(value));
    }
    unrestored_put_items(catalog, &settings);
    retentions_put(catalog, &settings);
    put_settings(buf_view(&settings), out);
    buf_deinit(&settings);
}

bool inventory_is_cluster_setting(struct bytes name)
{
    return !bytes_equal(name, BYTES_LIT(UNRESTORED)) && !bytes_equal(name, BYTES_LIT(RETENTION));
}

static void encode_table(const struct inventory_table *table, struct buf *out)
{
    buf_put_varint(out, table->id);
    buf_put_varint(out, table->rows);
    definition_encode(&table->definition, out);
    buf_put_varint(out, table->salted_in);
    buf_put_lp(out, table->salted_key);
    buf_put_lp(out, table->boundaries);
}

static void encode_catalog_table(const struct catalog *catalog, const struct catalog_table *t,
                                 const struct table_definition *definition, struct buf *out)
{
    struct catalog_partition partition;
    struct buf boundaries = {0};
    bool first = true;
    for (struct catalog_at at = {0}; catalog_each_of(catalog, t->rows, &at, &partition); first = false)
        if (!first) point_put(&partition.lo, &boundaries);
    encode_table(
        &(struct inventory_table){t->id, t->rows, *definition, t->salt.of, salt_key(&t->salt), buf_view(&boundaries)},
        out);
    buf_deinit(&boundaries);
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
    if (catalog_final_second(catalog) != 0) buf_printf(&field, DEMOTED_MARK "%" PRIu64, catalog_final_second(catalog));
    else buf_put_bytes(&field, bytes_str(catalog_setting(catalog, DATA_RESTORE_SETTING)));
    move_field(&field, out);
    memset(users.cluster_key, 0, sizeof users.cluster_key);
    if (users.last_role_id != 0 || users.last_project_id != 0) policy_encode(&users, &field);
    move_field(&field, out);
    encode_settings(catalog, out);
    for (const struct catalog_table *t = catalog->tables; t < catalog->tables + catalog->table_count; t++)
        if (t->successor_of == 0 && t->id != TABLE_CATALOG && !catalog_table_is_dropped(t))
            encode_catalog_table(catalog, t, &t->is, out);
    buf_deinit(&field);
}

void inventory_encode_again(const struct inventory *inventory, struct buf *out)
{
    buf_put(out, inventory->cluster_id, CLUSTER_ID_BYTES);
    buf_put_varint(out, inventory->moment);
    buf_put_lp(out, inventory->addresses);
    buf_put_lp(out, inventory->restore_mark);
    buf_put_lp(out, inventory->policy);
    put_settings(inventory->settings, out);
    for (size_t i = 0; i < inventory->table_count; i++) encode_table(&inventory->tables[i], out);
}

void inventory_encode_dropped(const struct catalog *catalog, struct buf *out)
{
    for (const struct catalog_table *t = catalog->tables; t < catalog->tables + catalog->table_count; t++) {
        if (!catalog_table_is_dropped(t)) continue;
        buf_put_varint(out, t->dropped.at);
        buf_put_varint(out, t->dropped.next_table);
        encode_catalog_table(catalog, t, &t->dropped.was, out);
    }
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
    struct reader ahead = in;
    if (reader_left(&in) != 0 && reader_varint(&ahead) == TABLE_CATALOG) {
        out->settings = reader_lp(&ahead);
        in = ahead;
    }
    struct reader addresses = reader_of(out->addresses);
    for (; reader_left(&addresses) != 0; out->node_count++) reader_lp(&addresses);
    bool good = !in.failed && !addresses.failed;
    for (; good && reader_left(&in) != 0; out->table_count++)
        good = decode_table(&in, (void *)buf_extend(&tables, sizeof *out->tables));
    out->tables = (void *)tables.p;
    if (!good) inventory_deinit(out);
    return good;
}

bool inventory_decode_dropped(struct bytes encoded, struct buf *out_tables)
{
    for (struct reader in = reader_of(encoded); reader_left(&in) != 0;) {
        struct dropped_table dropped = {.at = reader_varint(&in)};
        dropped.next_table = (uint32_t)reader_varint(&in);
        if (!decode_table(&in, &dropped.table) || dropped.at == 0) return false;
        buf_put(out_tables, &dropped, sizeof dropped);
    }
    return true;
}

void inventory_deinit(struct inventory *inventory)
{
    buf_deinit(&inventory->encoded);
    mem_free(inventory->tables);
    *inventory = (struct inventory){0};
}

const struct inventory_table *inventory_table_named(const struct inventory *inventory, uint32_t project,
                                                    const char *name)
{
    for (size_t i = 0; i < inventory->table_count; i++) {
        const struct inventory_table *table = &inventory->tables[i];
        if (table->salted_in == 0 && definition_project(&table->definition) == project &&
            strcmp(table->definition.name, name) == 0)
            return table;
    }
    return NULL;
}

uint64_t inventory_final_second(const struct inventory *inventory)
{
    struct reader in = reader_of(inventory->restore_mark);
    uint64_t second = 0;
    if (!bytes_equal(reader_bytes(&in, strlen(DEMOTED_MARK)), bytes_str(DEMOTED_MARK))) return 0;
    while (reader_left(&in) != 0) second = second * 10 + (uint8_t)(reader_u8(&in) - '0');
    return second;
}
