/* usage.c - how much one shard has read and written of each table and index.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/txn/usage.h"

#include "base/mem.h"
#include "data/spill_file.h"
#include "env/fiber.h"
#include "env/fiber_times.h"

enum { UNSWEPT_ENTRIES_MIN = 1024 };

static void note_new_entry(struct sql_engine *engine)
{
    if (++engine->usage->entry_count >= 2 * engine->usage->kept_count + UNSWEPT_ENTRIES_MIN)
        engine->callbacks->sweep_usage(engine);
}

static struct database_usage *database_of(struct sql_runtime *runtime)
{
    struct map *databases = &runtime->engine->usage->databases;
    struct database_usage *database = map_get(databases, runtime_database_oid(runtime));
    if (database != NULL) return database;
    database = mem_zalloc(sizeof *database);
    database->table = runtime_database_table(runtime);
    map_set(databases, runtime_database_oid(runtime), database);
    note_new_entry(runtime->engine);
    return database;
}

static struct object_usage *object_of(struct sql_runtime *runtime, struct database_usage *database, uint32_t oid)
{
    struct object_usage *object = map_get(&database->objects, oid);
    if (object != NULL) return object;
    object = mem_zalloc(sizeof *object);
    const struct sql_txn *txn = runtime_txn(runtime);
    object->first_user = txn != NULL ? txn->process_id : 0;
    map_set(&database->objects, oid, object);
    note_new_entry(runtime->engine);
    return object;
}

static void add(struct database_usage *database, struct object_usage *object, enum usage_count which, uint64_t amount)
{
    ASSERT((int)which < (int)USAGE_OBJECT_COUNTS);
    object->counts[which] += amount;
    database->counts[which] += amount;
}

void usage_add(struct sql_runtime *runtime, uint32_t oid, enum usage_count which, uint64_t amount)
{
    if (amount == 0) return;
    struct database_usage *database = database_of(runtime);
    add(database, object_of(runtime, database, oid), which, amount);
}

static uint64_t fiber_waits_for_reads_ns(void)
{
    if (fiber_current() == NULL) return 0; /* unit tests run plans without one */
    struct fiber_times times = fiber_times(0);
    return times.ns[TIME_DISK] + times.ns[TIME_NODES];
}

void usage_begin_work(struct sql_runtime *runtime) { runtime->waited_ns = fiber_waits_for_reads_ns(); }

static void count_work(struct sql_runtime *runtime, struct usage_reading reading)
{
    uint64_t now_waited_ns = fiber_waits_for_reads_ns();
    uint64_t waited_ns = now_waited_ns - MIN(runtime->waited_ns, now_waited_ns);
    uint64_t blocks = MAX((reading.bytes + WORK_BLOCK_BYTES - 1) / WORK_BLOCK_BYTES, 1);
    runtime->waited_ns = now_waited_ns;
    runtime->work.of[WORK_ROWS_READ] += reading.read;
    runtime->work.of[waited_ns != 0 ? WORK_BLOCKS_READ : WORK_BLOCKS_HIT] += blocks;
    runtime->work.of[WORK_READ_NS] += waited_ns;
}

struct request_work usage_work(const struct sql_runtime *runtime)
{
    struct request_work work = runtime->work;
    uint64_t written, read;
    data_spill_totals(runtime->data, &written, &read);
    work.of[WORK_SPILLED_BYTES] += written;
    work.of[WORK_UNSPILLED_BYTES] += read;
    return work;
}

void usage_add_reading(struct sql_runtime *runtime, const struct relation *table, const struct index *index,
                       struct usage_reading reading)
{
    if (reading.scans == 0 && reading.read == 0) return;
    count_work(runtime, reading);
    struct database_usage *database = database_of(runtime);
    struct object_usage *object = object_of(runtime, database, index != NULL ? index->oid : table->oid);
    add(database, object, USAGE_SCANS, reading.scans);
    add(database, object, USAGE_READ, reading.read);
    if (index != NULL) add(database, object, USAGE_FETCHED, reading.fetched);
}

void usage_add_to_database(struct sql_txn *txn, enum usage_count which)
{
    if (txn->database != NULL) database_of(&txn->runtime)->counts[which]++;
}

uint64_t *usage_database_counts(struct sql_txn *txn) { return database_of(&txn->runtime)->counts; }

struct write_sample *usage_write_sample(struct sql_txn *txn) { return &database_of(&txn->runtime)->sample; }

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
