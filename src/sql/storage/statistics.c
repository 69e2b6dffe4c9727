/* statistics.c - what a shard knows of the size of tables and of their columns' values, kept fresh without being asked.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A table's statistics are one row that all nodes share (analyze.h). Each shard counts the rows that its transactions change,
 * and adds them to that row once they are 1/256 of the table. The shard whose report takes the sum past a fifth of the table
 * samples it again, slowly. A busy table may change by a fifth every second. So under a stream of changes that keep its size, it is
 * sampled only every minute or two.
 *
 * A small table has no such row; whoever plans a query on it reads its first rows. */
#include "sql/storage/statistics.h"

#include "base/hash.h"
#include "base/mem.h"
#include "scalar/value/distribution.h"
#include "sql/catalog/indexes/system_keys.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/storage/analyze.h"
#include "sql/storage/sizes.h"
#include "sql/storage/storage_internal.h"

enum {
    SMALL_ROWS = 512,
    CACHED_TABLES_MAX = 10000,
    CHANGES_IGNORED = 20,
    REPORT_ONE_IN = 256,
    SAMPLE_ONE_IN = 5,
    STREAM_REPORTS = 2, /* of one refresh, which ends with a quiet round unless it has put a sample off */
    STREAM_SAMPLE_MS = 60000,
    KEPT_SIZE_ROWS_MIN = 10000, /* a smaller table is measured each time */
    KEPT_SIZE_ONE_IN = 100,     /* of its rows may change before it is measured again */
};
#define RELOAD_NS       (30 * NS_PER_S)
#define KEPT_SIZE_NS    (300 * NS_PER_S)
#define REPORT_DELAY_NS NS_PER_S  /* gathers changes, and lets the ANALYZE after a load go first */
#define READ_PAUSE_NS   NS_PER_MS /* between the reads of a sample in the background */

struct changes {
    uint64_t rows;
    int64_t net_rows;
    hlc_t last_at;
};

/* How far a table had changed at some moment, as far as this shard knew. */
struct table_age {
    uint64_t at_ns; /* 0: never */
    hlc_t sampled_at;
    uint64_t reported_rows, own_rows;
};

/* That of an index has only the last two fields. */
struct estimate {
    double rows;
    double planned_rows; /* when the statistics epoch last rose for this table */
    struct changes unreported;
    uint64_t loaded_ns;      /* 0: never */
    bool small;              /* `stored` comes from all of its rows, and not from the shared row */
    struct refresh *refresh; /* NULL: none is running */
    struct buf stored;
    uint64_t changed_rows; /* by this shard, ever */
    uint64_t bytes;        /* see statistics_recent_bytes */
    struct table_age measured;
};

struct change_count {
    uint32_t oid, storage_id;
    int64_t net_rows;
    uint64_t changed_rows;
};

void statistics_free(struct sql_database *database)
{
    uint64_t id;
    void *value;
    for (size_t at = 0; map_each(&database->statistics, &at, &id, &value);) {
        buf_deinit(&((struct estimate *)value)->stored);
        mem_free(value);
    }
    map_deinit(&database->statistics);
    database->statistics = (struct map){0};
}

/* Valid until the fiber next waits. Entries of dropped tables go when the whole cache is emptied. */
static struct estimate *estimate_of(struct sql_database *database, uint32_t storage_id)
{
    struct estimate *estimate = map_get(&database->statistics, storage_id);
    if (estimate != NULL) return estimate;
    if (database->statistics.count >= CACHED_TABLES_MAX) statistics_free(database);
    estimate = mem_zalloc(sizeof *estimate);
    map_set(&database->statistics, storage_id, estimate);
    return estimate;
}

static void set_rows(struct sql_database *database, struct estimate *estimate, double rows)
{
    estimate->rows = MAX(rows, 0);
    if (estimate->rows < 2 * estimate->planned_rows + 20 && estimate->planned_rows < 2 * estimate->rows + 20) return;
    estimate->planned_rows = estimate->rows;
    database->statistics_epoch++;
}

static void remember(struct sql_database *database, uint32_t storage_id, struct bytes stored, bool small)
{
    struct estimate *estimate = estimate_of(database, storage_id);
    struct stored_statistics statistics;
    estimate->loaded_ns = env_now_ns(database->engine->env) | 1;
    estimate->small = small;
    if (!statistics_decode(stored, &statistics)) return;
    if (small || estimate->unreported.last_at < statistics.sampled_at) estimate->unreported = (struct changes){0};
    buf_clear(&estimate->stored);
    buf_put_bytes(&estimate->stored, stored);
    set_rows(database, estimate,
             (double)statistics.rows + (double)statistics.net_rows + (double)estimate->unreported.net_rows);
}

static struct change_count *own_changes(struct sql_txn *txn, uint32_t storage_id)
{
    struct change_count *counts = BUF_ITEMS(txn->storage->counts, struct change_count);
    for (size_t i = 0; i < BUF_COUNT(txn->storage->counts, struct change_count); i++)
        if (counts[i].storage_id == storage_id) return &counts[i];
    return NULL;
}

bool statistics_analyze(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    struct sql_database *database = txn->database;
    struct buf stored = {0};
    struct catalog_key key;
    estimate_of(database, table->storage_id)->unreported = (struct changes){0};
    enum status st = analyze_table(txn->data, database, table, 0, &stored, &txn->data_error);
    uint32_t home;
    if (st == ST_OK) st = placement_find_statistics(txn->side, database, table, &home, &txn->data_error);
    if (st == ST_OK)
        st = data_put(txn->data, home, catalog_key(&key, PREFIX_STATISTICS, table->storage_id), buf_view(&stored),
                      &txn->data_error);
    if (st == ST_OK) {
        struct change_count *sampled = own_changes(txn, table->storage_id);
        if (sampled != NULL) *sampled = (struct change_count){table->oid, table->storage_id};
        remember(database, table->storage_id, buf_view(&stored), false);
        database->statistics_epoch++;
    }
    buf_deinit(&stored);
    return sql_txn_ok(txn, st, err);
}

/* For a table without a shared row. If it is not small, its size is guessed. */
static enum status read_first_rows(struct data_session *data, struct sql_database *database,
                                   const struct relation *table, bool *out_small, struct error *err)
{
    struct buf stored = {0};
    struct stored_statistics first;
    enum status st = analyze_first_rows(data, database, table, SMALL_ROWS, &stored, err);
    if (st == ST_OK && statistics_decode(buf_view(&stored), &first)) {
        double known_rows = estimate_of(database, table->storage_id)->rows;
        *out_small = first.rows < SMALL_ROWS;
        remember(database, table->storage_id, buf_view(&stored), *out_small);
        if (!*out_small)
            set_rows(database, estimate_of(database, table->storage_id), MAX(known_rows, 20.0 * SMALL_ROWS));
    }
    buf_deinit(&stored);
    return st;
}

/* ---- in the background ---- */

struct refresh {
    struct sql_database *database;
    const struct relation *table;
    const struct relation *newest; /* the definition of the latest change, which the next round takes */
    bool unsampled;                /* the table is not small, and has no shared row or an incomplete one */
    struct changes changes;        /* that it reports */
    struct buf stored;             /* the shared row as it last saw it; empty if there is none */
    bool stale;                    /* this shard has to sample the table */
    unsigned reports;              /* that it has made because of new changes */
    uint64_t interval_ms;          /* between samples under a stream; it differs by shard, so one of them goes first */
    bool has_news;                 /* this report is such a one */
    uint64_t put_off_until_ms;     /* a sample, by the wall clock; 0: none is put off */
    int64_t sampled_net_rows;      /* the reported ones that its sample holds */
    struct buf sample;
    uint32_t home; /* the Cairn table that has the shared row */
};

static bool must_report(const struct estimate *estimate)
{
    double one_in = estimate->small ? SAMPLE_ONE_IN : REPORT_ONE_IN;
    return (double)estimate->unreported.rows > estimate->rows / one_in + CHANGES_IGNORED;
}

/* `out` is valid until the session's next call. */
static enum status lock_shared_row(struct data_session *data, const struct refresh *job, bool *out_found,
                                   struct stored_statistics *out, struct error *err)
{
    struct catalog_key key;
    struct bytes stored_key = catalog_key(&key, PREFIX_STATISTICS, job->table->storage_id);
    struct data_value value;
    enum status st = data_get(data, job->home, &stored_key, 1, DATA_UPDATE, DATA_LATEST, &value, err);
    *out_found = st == ST_OK && value.found && statistics_decode(value.value, out);
    return st;
}

static enum status put_shared_row(struct data_session *data, const struct refresh *job, struct error *err)
{
    struct catalog_key key;
    return data_put(data, job->home, catalog_key(&key, PREFIX_STATISTICS, job->table->storage_id),
                    buf_view(&job->stored), err);
}

static uint64_t wall_ms_of(const struct refresh *job) { return env_wall_ms(job->database->engine->env); }

/* For a table that has changed much. 0: at once. After a first report it waits one round, to see whether the changes go on. */
static uint64_t time_of_next_sample(const struct refresh *job, const struct stored_statistics *shared)
{
    uint64_t now_ms = wall_ms_of(job), due_ms = hlc_ms(shared->sampled_at) + job->interval_ms;
    bool keeps_size = MAX(shared->net_rows, -shared->net_rows) <= (int64_t)(shared->rows / SAMPLE_ONE_IN);
    if (!keeps_size || !shared->has_distributions || now_ms >= due_ms) return 0;
    if (job->reports >= STREAM_REPORTS) return due_ms;
    return job->has_news ? now_ms : 0;
}

/* The shard that finds the statistics stale sets the sum back, so that no other samples the table too. */
static enum status report_changes(struct data_session *data, void *ctx, struct error *err)
{
    struct refresh *job = ctx;
    struct stored_statistics shared;
    bool found;
    buf_clear(&job->stored);
    enum status st = lock_shared_row(data, job, &found, &shared, err);
    if (!found) return st;
    if (job->changes.last_at >= shared.sampled_at) {
        shared.changed_rows += job->changes.rows;
        shared.net_rows += job->changes.net_rows;
    }
    bool has_changed = shared.changed_rows > shared.rows / SAMPLE_ONE_IN + CHANGES_IGNORED;
    job->put_off_until_ms = has_changed ? time_of_next_sample(job, &shared) : 0;
    job->stale = (has_changed && job->put_off_until_ms == 0) || !shared.has_distributions ||
                 statistics_lack_pieces(&shared, job->table);
    job->sampled_net_rows = shared.net_rows;
    if (job->stale) shared.changed_rows = 0;
    statistics_encode(&shared, &job->stored);
    return shared.has_distributions ? put_shared_row(data, job, err) : ST_OK;
}

/* A sample takes seconds. One that began later is kept instead, and so are the reports that came meanwhile. */
static enum status store_sample(struct data_session *data, void *ctx, struct error *err)
{
    struct refresh *job = ctx;
    struct stored_statistics shared, sample;
    bool found;
    enum status st = lock_shared_row(data, job, &found, &shared, err);
    if (st != ST_OK) return st;
    statistics_decode(buf_view(&job->sample), &sample);
    bool overtaken = found && shared.sampled_at > sample.sampled_at;
    if (found) {
        sample.changed_rows = shared.changed_rows;
        sample.net_rows = shared.net_rows - job->sampled_net_rows;
    }
    buf_clear(&job->stored);
    statistics_encode(overtaken ? &shared : &sample, &job->stored);
    return overtaken ? ST_OK : put_shared_row(data, job, err);
}

/* Unless an ANALYZE on this shard has found something newer, which it may not have committed yet. */
static void remember_shared_row(const struct refresh *job)
{
    const struct estimate *estimate = estimate_of(job->database, job->table->storage_id);
    struct stored_statistics known, shared;
    if (statistics_decode(buf_view(&estimate->stored), &known) && statistics_decode(buf_view(&job->stored), &shared) &&
        known.sampled_at > shared.sampled_at)
        return;
    remember(job->database, job->table->storage_id, buf_view(&job->stored), false);
}

static enum status refresh_once(struct data_session *data, struct refresh *job, struct error *err)
{
    struct estimate *estimate = estimate_of(job->database, job->table->storage_id);
    bool small = false;
    job->changes = estimate->unreported;
    job->sampled_net_rows = 0;
    job->unsampled = false;
    job->put_off_until_ms = 0;
    estimate->unreported = (struct changes){0};
    enum status st = placement_find_statistics(data, job->database, job->table, &job->home, err);
    if (st == ST_OK) st = txn_run(data, TXN_READ_COMMITTED, report_changes, job, err);
    if (st != ST_OK) return st;
    if (job->stored.n != 0) remember_shared_row(job);
    else if (estimate_of(job->database, job->table->storage_id)->rows < SMALL_ROWS)
        st = read_first_rows(data, job->database, job->table, &small, err);
    if (st != ST_OK || (job->stored.n != 0 ? !job->stale : small)) return st;
    buf_clear(&job->sample);
    st = analyze_table(data, job->database, job->table, READ_PAUSE_NS, &job->sample, err);
    if (st == ST_OK) st = txn_run(data, TXN_READ_COMMITTED, store_sample, job, err);
    if (st == ST_OK) remember_shared_row(job);
    return st;
}

/* After a failure, further changes start it again. */
static void refresh_in_background(void *ctx)
{
    struct refresh *job = ctx;
    struct data_session *data = data_session_open(job->database->engine->options.data, PRINCIPAL_NODE);
    struct error err;
    while (data_sleep(data, REPORT_DELAY_NS, &err) == ST_OK) {
        object_unref(job->table);
        job->table = object_ref(job->newest);
        job->has_news = must_report(estimate_of(job->database, job->table->storage_id));
        job->reports += job->has_news;
        bool is_due = job->has_news || job->unsampled;
        if (!is_due && job->put_off_until_ms == 0) break;
        if ((is_due || wall_ms_of(job) >= job->put_off_until_ms) && refresh_once(data, job, &err) != ST_OK) break;
    }
    struct estimate *estimate = estimate_of(job->database, job->table->storage_id);
    if (estimate->refresh == job) estimate->refresh = NULL; /* the cache may have been emptied */
    object_unref(job->newest);
    data_session_close(data);
    object_unref(job->table);
    buf_deinit(&job->stored);
    buf_deinit(&job->sample);
    mem_free(job);
}

static void start_refresh(struct sql_database *database, const struct relation *table, bool unsampled)
{
    struct estimate *estimate = estimate_of(database, table->storage_id);
    struct data *data = database->engine->options.data;
    if (estimate->refresh != NULL) {
        const struct relation *older = estimate->refresh->newest;
        estimate->refresh->newest = object_ref(table);
        object_unref(older);
    }
    if (estimate->refresh != NULL || data_stopping(data)) return;
    struct refresh job = {database, object_ref(table), object_ref(table), unsampled};
    job.interval_ms = STREAM_SAMPLE_MS + hash_u64(estimate->unreported.last_at) % STREAM_SAMPLE_MS;
    estimate->refresh = mem_copy(&job, sizeof job);
    data_spawn(data, refresh_in_background, estimate->refresh);
}

/* ---- for transactions ---- */

static void load(struct sql_txn *txn, const struct relation *table)
{
    struct sql_database *database = txn->database;
    struct catalog_key key;
    struct bytes stored_key = catalog_key(&key, PREFIX_STATISTICS, table->storage_id);
    struct data_value stored;
    bool small = false;
    uint32_t home;
    if (placement_find_statistics(txn->side, database, table, &home, &txn->data_error) != ST_OK ||
        data_get(txn->side, home, &stored_key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, &txn->data_error) != ST_OK)
        return;
    struct stored_statistics shared;
    if (stored.found) remember(database, table->storage_id, stored.value, false);
    if (stored.found ? statistics_decode(stored.value, &shared) && statistics_lack_pieces(&shared, table)
                     : read_first_rows(txn->side, database, table, &small, &txn->data_error) == ST_OK && !small)
        start_refresh(database, table, true);
}

static bool may_be_sampling(const struct estimate *estimate)
{
    return estimate->refresh != NULL && estimate->refresh->put_off_until_ms == 0;
}

bool statistics_are_settled(struct sql_txn *txn, const struct relation *table)
{
    struct stored_statistics stored;
    if (may_be_sampling(estimate_of(txn->database, table->storage_id))) return false;
    load(txn, table);
    const struct estimate *estimate = estimate_of(txn->database, table->storage_id);
    /* Another shard is sampling a table that has grown by much. */
    return !may_be_sampling(estimate) && statistics_decode(buf_view(&estimate->stored), &stored) &&
           stored.net_rows <= (int64_t)(stored.rows / 2) + SMALL_ROWS;
}

/* Reads what other shards have reported. Zero for a table that is not worth that. */
static struct table_age age_of(struct sql_txn *txn, const struct relation *table)
{
    struct stored_statistics shared;
    if (estimate_of(txn->database, table->storage_id)->loaded_ns != 0 &&
        estimate_of(txn->database, table->storage_id)->rows < KEPT_SIZE_ROWS_MIN)
        return (struct table_age){0};
    load(txn, table);
    const struct estimate *estimate = estimate_of(txn->database, table->storage_id);
    if (!statistics_decode(buf_view(&estimate->stored), &shared) || shared.rows < KEPT_SIZE_ROWS_MIN)
        return (struct table_age){0};
    return (struct table_age){env_now_ns(txn->engine->env) | 1, shared.sampled_at, shared.changed_rows,
                              estimate->changed_rows};
}

static bool is_recent(struct table_age then, struct table_age now, double rows)
{
    return then.at_ns != 0 && now.at_ns != 0 && now.at_ns < then.at_ns + KEPT_SIZE_NS &&
           now.sampled_at == then.sampled_at && now.reported_rows >= then.reported_rows &&
           now.own_rows >= then.own_rows &&
           (double)MAX(now.reported_rows - then.reported_rows, now.own_rows - then.own_rows) < rows / KEPT_SIZE_ONE_IN;
}

bool statistics_recent_bytes(struct sql_txn *txn, const struct relation *table, const struct index *index,
                             uint64_t *out, struct sql_error *err)
{
    uint32_t storage_id = index != NULL ? index->storage_id : table->storage_id;
    if (table->kind != OBJECT_TABLE || relation_is_partitioned(table) || storage_id == 0 ||
        table->version == DATA_OWN_VERSION || (index != NULL && !index->valid))
        return table_part_bytes(txn, table, index, out, err);
    struct table_age now = age_of(txn, table);
    double rows = estimate_of(txn->database, table->storage_id)->rows;
    struct estimate *part = estimate_of(txn->database, storage_id);
    *out = part->bytes;
    if (is_recent(part->measured, now, rows)) return true;
    if (!table_part_bytes(txn, table, index, out, err)) return false;
    part = estimate_of(txn->database, storage_id);
    part->bytes = *out;
    part->measured = now;
    return true;
}

/* A column whose values were nearly all different is taken to stay so as the table grows. */
static const struct column_statistics *column_estimates(const struct relation *table, struct bytes stored, double rows,
                                                        struct arena *arena)
{
    struct stored_statistics statistics;
    if (!statistics_decode(stored, &statistics) || statistics.rows == 0) return NULL;
    double counted = (double)statistics.rows;
    struct column_statistics *columns = ARENA_ARRAY(arena, struct column_statistics, table->column_count);
    for (size_t c = 0; c < table->column_count; c++) columns[c].distinct = 1;
    struct reader in = reader_of(statistics.columns);
    for (struct stored_column column; statistics_next_column(&statistics, &in, &column);) {
        int position = relation_column_by_number(table, column.number);
        double distinct = (double)column.distinct;
        if (distinct > counted / 2) distinct *= rows / counted;
        if (position >= 0)
            columns[position] = (struct column_statistics){MAX(distinct, 1), (double)column.nulls / counted,
                                                           column.distribution};
    }
    return columns;
}

static struct table_statistics system_statistics(struct sql_txn *txn, const struct relation *relation)
{
    size_t count;
    const struct system_key *keys = system_keys_of(relation, &count);
    if (count == 0) return (struct table_statistics){.rows = 200};
    struct column_statistics *columns = ARENA_ARRAY(&txn->arena, struct column_statistics, relation->column_count);
    for (size_t c = 0; c < relation->column_count; c++) columns[c] = (struct column_statistics){20, 0.05};
    for (size_t k = 0; k < count; k++)
        columns[relation_find_column(relation, keys[k].column)].distinct = SYSTEM_ROWS_ASSUMED / keys[k].rows;
    return (struct table_statistics){SYSTEM_ROWS_ASSUMED, columns};
}

/* A few partitions stand for all, and the largest of those for the spread of values, except in the partition key.
 * The partitions in other regions are not asked, and taken to be large. */
static struct table_statistics parent_statistics(struct sql_txn *txn, const struct relation *parent)
{
    size_t count = partition_count(parent), step = count / 8 + 1, largest = 0;
    double rows = 1, largest_rows = 0;
    bool only_here = regional_nearest(txn, parent) != NULL;
    size_t elsewhere = 0;
    if (only_here) step = 1;
    for (size_t i = 0; i < count; i += step) {
        const struct relation *partition = partition_at(&txn->names, parent, i);
        if (only_here && partition != NULL && !table_is_here(txn, partition)) {
            elsewhere++;
            continue;
        }
        double own = partition != NULL ? table_statistics(txn, partition).rows : 0;
        rows += (double)MIN(step, count - i) * own;
        if (own > largest_rows) largest = i;
        largest_rows = MAX(largest_rows, own);
    }
    rows += (double)elsewhere * MAX(largest_rows, 20.0 * SMALL_ROWS);
    const struct relation *model = largest_rows != 0 ? partition_at(&txn->names, parent, largest) : NULL;
    const struct column_statistics *known = model != NULL && !partition_is_reordered(model)
                                                ? table_statistics(txn, model).columns
                                                : NULL;
    if (known == NULL || model->column_count != parent->column_count || (elsewhere != 0 && largest_rows < SMALL_ROWS))
        return (struct table_statistics){rows};
    struct column_statistics *columns = arena_copy(&txn->arena, known, parent->column_count * sizeof *known);
    for (size_t c = 0; c < parent->column_count; c++) {
        bool is_key = false; /* a column whose values hardly repeat tends to rise with the key, as ids do */
        for (size_t k = 0; k < parent->partitioning->key_count; k++)
            is_key |= partition_key_column(parent, k) == (int)c;
        if (is_key || columns[c].distinct > largest_rows / 2)
            columns[c] = (struct column_statistics){columns[c].distinct * rows / largest_rows, columns[c].null_fraction,
                                                    is_key ? (struct bytes){0}
                                                           : distribution_only_terms(columns[c].distribution)};
        if (is_key && only_here) columns[c].distinct = (double)count;
    }
    return (struct table_statistics){rows, columns};
}

/* Of a table that is not partitioned. */
static double stored_rows(struct sql_txn *txn, const struct relation *table)
{
    uint64_t loaded_ns = estimate_of(txn->database, table->storage_id)->loaded_ns;
    if (loaded_ns == 0 || env_now_ns(txn->engine->env) > loaded_ns + RELOAD_NS) load(txn, table);
    const struct change_count *own = own_changes(txn, table->storage_id);
    return MAX(estimate_of(txn->database, table->storage_id)->rows + (own != NULL ? (double)own->net_rows : 0), 0);
}

double statistics_live_rows(struct sql_txn *txn, const struct relation *table)
{
    if (!relation_is_partitioned(table)) return stored_rows(txn, table);
    double rows = 0;
    for (size_t i = 0; i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        if (partition != NULL && partition->kind == OBJECT_TABLE) rows += statistics_live_rows(txn, partition);
    }
    return rows;
}

struct table_statistics table_statistics(struct sql_txn *txn, const struct relation *relation)
{
    if (relation->kind == OBJECT_SEQUENCE) return (struct table_statistics){.rows = 1};
    if (relation->kind != OBJECT_TABLE) return system_statistics(txn, relation);
    if (relation_is_partitioned(relation)) return parent_statistics(txn, relation);
    double live_rows = stored_rows(txn, relation), rows = MAX(live_rows, 1);
    const struct estimate *estimate = estimate_of(txn->database, relation->storage_id);
    struct stored_statistics stored;
    struct table_statistics result = {rows, column_estimates(relation, buf_view(&estimate->stored), rows, &txn->arena)};
    if (statistics_decode(buf_view(&estimate->stored), &stored)) result.piece_keys = statistics_piece_keys(&stored);
    return result;
}

void statistics_note_changes(struct sql_txn *txn, const struct relation *table, int64_t net_rows, uint64_t changed_rows)
{
    struct change_count *count = own_changes(txn, table->storage_id),
                        added = {table->oid, table->storage_id, net_rows, changed_rows};
    if (count == NULL) {
        buf_put(&txn->storage->counts, &added, sizeof added);
        return;
    }
    count->net_rows += net_rows;
    count->changed_rows += changed_rows;
}

void statistics_end_transaction(struct sql_txn *txn, bool committed)
{
    for (size_t i = 0; committed && i < BUF_COUNT(txn->storage->counts, struct change_count); i++) {
        const struct change_count *count = &BUF_ITEMS(txn->storage->counts, struct change_count)[i];
        const struct relation *table = schema_object(&txn->names, count->oid);
        if (table == NULL || table->storage_id != count->storage_id) continue;
        struct estimate *estimate = estimate_of(txn->database, count->storage_id);
        estimate->changed_rows += count->changed_rows;
        estimate->unreported.rows += count->changed_rows;
        estimate->unreported.net_rows += count->net_rows;
        estimate->unreported.last_at = MAX(estimate->unreported.last_at, data_token(txn->data));
        set_rows(txn->database, estimate, estimate->rows + (double)count->net_rows);
        if (!must_report(estimate)) continue;
        bool small = estimate->rows < SMALL_ROWS && (estimate->small || estimate->stored.n == 0);
        if (small) estimate->loaded_ns = 0; /* the next plan reads it */
        if (!small || !estimate->small) start_refresh(txn->database, table, false);
    }
    buf_clear(&txn->storage->counts);
}
