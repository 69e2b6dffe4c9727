/* usage.c - how much one shard has read and written of each table and index.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/usage.h"

#include "base/mem.h"

enum { UNSWEPT_ENTRIES_MIN = 1024 };

static void note_new_entry(struct sql_engine *engine)
{
    if (++engine->usage->entry_count >= 2 * engine->usage->kept_count + UNSWEPT_ENTRIES_MIN)
        engine->callbacks->sweep_usage(engine);
}

static struct database_usage *database_of(struct sql_txn *txn)
{
    struct map *databases = &txn->engine->usage->databases;
    struct database_usage *database = map_get(databases, txn->database->oid);
    if (database != NULL) return database;
    database = mem_zalloc(sizeof *database);
    database->table = txn->database->table;
    map_set(databases, txn->database->oid, database);
    note_new_entry(txn->engine);
    return database;
}

static struct object_usage *object_of(struct sql_txn *txn, struct database_usage *database, uint32_t oid)
{
    struct object_usage *object = map_get(&database->objects, oid);
    if (object != NULL) return object;
    object = mem_zalloc(sizeof *object);
    object->first_user = txn->process_id;
    map_set(&database->objects, oid, object);
    note_new_entry(txn->engine);
    return object;
}

static void add(struct database_usage *database, struct object_usage *object, enum usage_count which, uint64_t amount)
{
    ASSERT((int)which < (int)USAGE_OBJECT_COUNTS);
    object->counts[which] += amount;
    database->counts[which] += amount;
}

void usage_add(struct sql_txn *txn, uint32_t oid, enum usage_count which, uint64_t amount)
{
    if (amount == 0) return;
    struct database_usage *database = database_of(txn);
    add(database, object_of(txn, database, oid), which, amount);
}

void usage_add_reading(struct sql_txn *txn, const struct relation *table, const struct index *index,
                       struct usage_reading reading)
{
    if (reading.scans == 0 && reading.read == 0) return;
    struct database_usage *database = database_of(txn);
    struct object_usage *object = object_of(txn, database, index != NULL ? index->oid : table->oid);
    add(database, object, USAGE_SCANS, reading.scans);
    add(database, object, USAGE_READ, reading.read);
    if (index != NULL) add(database, object, USAGE_FETCHED, reading.fetched);
}

void usage_add_to_database(struct sql_txn *txn, enum usage_count which)
{
    if (txn->database != NULL) database_of(txn)->counts[which]++;
}

uint64_t *usage_database_counts(struct sql_txn *txn) { return database_of(txn)->counts; }

struct write_sample *usage_write_sample(struct sql_txn *txn) { return &database_of(txn)->sample; }

void usage_forget_object(struct usage *usage, uint32_t database_oid, uint32_t oid)
{
    struct database_usage *database = map_get(&usage->databases, database_oid);
    struct object_usage *object = database != NULL ? map_remove(&database->objects, oid) : NULL;
    usage->entry_count -= object != NULL;
    mem_free(object);
}

static void database_usage_free(struct database_usage *database)
{
    uint64_t oid;
    void *object;
    for (size_t at = 0; map_each(&database->objects, &at, &oid, &object);) mem_free(object);
    map_deinit(&database->objects);
    write_sample_deinit(&database->sample);
    mem_free(database);
}

void usage_forget_database(struct usage *usage, uint32_t database_oid)
{
    struct database_usage *database = map_remove(&usage->databases, database_oid);
    if (database == NULL) return;
    usage->entry_count -= 1 + database->objects.count;
    database_usage_free(database);
}

void usage_free(struct usage *usage)
{
    uint64_t oid;
    void *database;
    for (size_t at = 0; map_each(&usage->databases, &at, &oid, &database);) database_usage_free(database);
    map_deinit(&usage->databases);
    mem_free(usage);
}
