/* cql_homes.c - data centers, and the homes of keyspaces.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cql/exec/cql_homes.h"

#include <stdlib.h>

#include "cql/exec/cql_internal.h"
#include "cql/exec/cql_nodes.h"
#include "data/bulk/transfer.h"
#include "data/homes.h"
#include "model/catalog/catalog_home.h"
#include "router/gate/gate.h"
#include "sql/catalog/names/cql_names.h"

enum { FOLLOW_ATTEMPTS = 5 };
enum { NEAR_IDS = 8 }; /* further apart, the ids between may yet be given to other tables */

static const struct catalog *cluster_of(struct sql_txn *txn) { return gate_catalog(data_gate(data_of(txn->side))); }

static const struct cql_option *option_of(const struct cql_keyspace *keyspace, const char *name)
{
    return cql_find_option(keyspace->options.at, keyspace->options.count, name);
}

/* The regions that its replication gives replicas. */
static size_t named_regions(const struct cql_keyspace *keyspace, const char **out_last)
{
    const struct cql_option *replication = option_of(keyspace, "replication");
    size_t count = 0;
    for (size_t i = 0; replication != NULL && i < replication->entry_count; i++) {
        const struct cql_option *entry = &replication->entries[i];
        if (!cql_names_region(entry->name) || strtoll(entry->value, NULL, 10) == 0) continue;
        *out_last = entry->name;
        count++;
    }
    return count;
}

static enum status read_home(const struct cql_keyspace *keyspace, struct home *out, struct error *err)
{
    const struct cql_option *home = option_of(keyspace, "home"), *survive = option_of(keyspace, "survive");
    const char *region = NULL;
    size_t regions = named_regions(keyspace, &region);
    struct home implied = {.survive = regions == 1 ? SURVIVE_ZONE : SURVIVE_UNSET,
                           .read_replicas = regions > 1    ? READ_REPLICAS_EVERY_REGION
                                            : regions == 1 ? READ_REPLICAS_NONE
                                                           : READ_REPLICAS_UNSET};
    *out = (struct home){0};
    enum status st = regions == 1 ? home_set(&implied, HOME_FIELD_REGION, region, err) : ST_OK;
    if (st == ST_OK && home != NULL) st = home_set(out, HOME_FIELD_REGION, home->value, err);
    if (st == ST_OK && survive != NULL) st = home_set(out, HOME_FIELD_SURVIVE, survive->value, err);
    if (regions >= 3) implied.survive = SURVIVE_REGION;
    home_inherit(out, &implied);
    if (st == ST_OK && regions == 1 && !home_equal(out, &implied))
        return error_set(err, ST_INVALID, "a keyspace in one data center has its home there, and survives a zone");
    return st;
}

bool cql_has_home(const struct cql_keyspace *keyspace)
{
    struct home home;
    return read_home(keyspace, &home, NULL) == ST_OK && home_is_set(&home);
}

static enum status check_data_centers(const struct catalog *cluster, const struct cql_keyspace *keyspace,
                                      struct error *err)
{
    const struct cql_option *replication = option_of(keyspace, "replication");
    struct catalog_regions regions;
    const char *last;
    size_t named = named_regions(keyspace, &last);
    catalog_regions(cluster, 0, &regions);
    for (const struct cql_option *entry = replication->entries; entry < replication->entries + replication->entry_count;
         entry++)
        if (cql_names_region(entry->name) && catalog_region_index(&regions, entry->name) < 0)
            return error_set(err, ST_INVALID, "Unrecognized strategy option {%.60s}: %s", entry->name,
                             regions.count != 0 ? "no node is in that region"
                                                : "the cluster is one data center, '" CQL_DATA_CENTER "'");
    if (named <= 1 || named == regions.count) return ST_OK;
    return error_set(err, ST_INVALID, "A keyspace is in one data center or in all %u; other choices are not supported",
                     regions.count);
}

bool cql_check_home(struct sql_txn *txn, const struct cql_keyspace *keyspace, struct sql_error *err)
{
    struct error *cause = &txn->data_error;
    struct home home;
    const char *region;
    enum status st = read_home(keyspace, &home, cause);
    if (st == ST_OK && !home_is_set(&home)) return true;
    if (st == ST_OK) st = data_catch_up_settings(txn->side, cause);
    if (st == ST_OK) st = check_data_centers(cluster_of(txn), keyspace, cause);
    if (st == ST_OK) st = data_check_home(txn->side, txn->database->table, &home, cause);
    if (st == ST_OK && named_regions(keyspace, &region) != 0)
        st = data_set_setting(txn->side, CQL_REGIONS_SETTING, "yes", cause);
    if (st == ST_INVALID || st == ST_DENIED) return sql_fail(err, "F0000", "%s", cause->text);
    return sql_txn_ok(txn, st, err);
}

/* ---- ranges ---- */

struct storage {
    uint32_t id;
    struct home home;
};

static int by_id(const void *a, const void *b)
{
    uint32_t x = ((const struct storage *)a)->id, y = ((const struct storage *)b)->id;
    return (x > y) - (x < y);
}

/* Of all tables and indexes that lie in the database's table. */
static void list_storage(struct sql_txn *txn, struct buf *out)
{
    size_t count;
    const struct relation *const *objects = schema_objects(&txn->names, &count);
    for (size_t i = 0; i < count; i++) {
        const struct relation *table = objects[i];
        struct storage storage = {table->storage_id};
        if (table->kind != OBJECT_TABLE || cql_keyspace_of(table) != NULL) continue;
        const char *suffix = strchr(table->name, '$');
        const struct cql_keyspace *keyspace = suffix != NULL && strcmp(suffix, CQL_ROWS_SUFFIX) == 0
                                                  ? cql_find_keyspace(
                                                        txn, schema_namespace_name(&txn->names, table->namespace_oid))
                                                  : NULL;
        if (keyspace != NULL && read_home(keyspace, &storage.home, NULL) != ST_OK) storage.home = (struct home){0};
        buf_put(out, &storage, sizeof storage);
        for (size_t k = 0; k < table->index_count; k++) {
            storage.id = table->indexes[k].storage_id;
            if (!table->indexes[k].primary) buf_put(out, &storage, sizeof storage);
        }
    }
}

/* Neighbours with one home share a range, and so a partition: a commit of a row and its index entries is then one op. */
static void wanted_ranges(struct sql_txn *txn, struct buf *out)
{
    struct buf list = {0};
    list_storage(txn, &list);
    struct storage *all = BUF_ITEMS(list, struct storage);
    size_t count = BUF_COUNT(list, struct storage);
    if (count != 0) qsort(all, count, sizeof *all, by_id);
    for (size_t first = 0, end; first < count; first = end) {
        uint8_t lo[4], hi[4];
        for (end = first + 1;
             end < count && home_equal(&all[end].home, &all[first].home) && all[end].id - all[end - 1].id <= NEAR_IDS;)
            end++;
        put_be32(lo, all[first].id);
        put_be32(hi, all[end - 1].id + 1);
        if (home_is_set(&all[first].home))
            home_range_put(&(struct home_range){bytes_of(lo, sizeof lo), bytes_of(hi, sizeof hi), all[first].home},
                           out);
    }
    buf_deinit(&list);
}

/* The ranges are read before the definitions, so whoever replaces them knows at least what their writer knew. */
void cql_follow_homes(struct sql_txn *txn)
{
    struct buf had = {0}, wanted = {0};
    struct sql_error err;
    enum status st = ST_STALE;
    for (unsigned attempt = 0; st == ST_STALE && attempt < FOLLOW_ATTEMPTS; attempt++) {
        buf_clear(&had);
        buf_clear(&wanted);
        buf_put_bytes(&had, catalog_home_ranges(cluster_of(txn), txn->database->table));
        if (!embedded_run(txn, cql_refresh, txn, &err)) break;
        wanted_ranges(txn, &wanted);
        if (bytes_equal(buf_view(&had), buf_view(&wanted)) || !home_ranges_valid(buf_view(&wanted))) break;
        st = data_set_home_ranges(txn->side, txn->database->table, buf_view(&had), buf_view(&wanted), &txn->data_error);
    }
    buf_deinit(&had);
    buf_deinit(&wanted);
}
