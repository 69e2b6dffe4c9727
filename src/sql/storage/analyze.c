/* analyze.c - reads a sample of a table's rows, and summarises each column.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each column gets its part of NULLs, its number of different values, up to 32 common values and a histogram of 50
 * buckets. Arrays, jsonb, hstore and tsvector also get their common terms. A table of up to about 8,000 rows is read whole. The sample also gives the number of rows. Partitions' own
 * counts can't, as a partition holds several tables, their indexes and dropped rows.
 *
 * Long values are not read. As in PostgreSQL, each is taken to differ from all others.
 *
 * The result is one row, which other shards read every 30 seconds. Each shard adds the number of rows that it has
 * changed to that row, once they are 1/256 of the table. The shard whose report takes the sum past a fifth samples the
 * table again, and pauses between its reads. A table of under 512 rows that was never analyzed is read when it is
 * planned. */
#include "sql/storage/analyze.h"

#include <math.h>

#include "base/mem.h"
#include "data/txn/fields.h"
#include "router/gate/gate.h"
#include "rowset/sample.h"
#include "scalar/search/term_counts.h"
#include "scalar/value/distribution.h"
#include "scalar/value/left_out.h"
#include "sql/catalog/placement/leading_key.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/storage/rows/needed_columns.h"
#include "sql/storage/storage_internal.h"

#define WITH_DISTRIBUTIONS  UINT64_MAX   /* where the older format has the number of rows */
#define VALUES_MAX          (1u << 19)   /* of all columns in a sample */
#define BLOCK_BYTES_MAX     (256u << 10) /* of a block's rows; the rest of the block is left out */
#define SUMMARIES_BYTES_MAX (64u << 10)  /* the columns beyond so much get no distribution */
#define TERMS_MAX           (1u << 20)   /* of all columns in a sample */

/* ---- the stored form ---- */

bool statistics_decode(struct bytes stored, struct stored_statistics *out)
{
    struct reader in = reader_of(stored);
    *out = (struct stored_statistics){.rows = reader_varint(&in)};
    if (out->rows == WITH_DISTRIBUTIONS) {
        out->has_distributions = true;
        out->rows = reader_varint(&in);
        out->sampled_at = reader_u64(&in);
        out->changed_rows = reader_varint(&in);
        out->net_rows = (int64_t)reader_u64(&in);
    }
    out->columns = reader_bytes(&in, reader_left(&in));
    return !in.failed;
}

/* A table's statistics:
 *
 *   part                     fields
 *   head                     rows, varint
 *   head, cluster version 3  2^64 - 1 and rows, varints; the sample's timestamp u64; rows reported as changed since,
 *                            varint; inserted less deleted rows, i64
 *   each column              number, different values and NULLs, varints. From version 3 also its distribution, lp
 *                            (scalar/value/distribution.c)
 *   a large table's pieces   as a column whose number no column has, with the keys as its distribution, each lp */
void statistics_encode(const struct stored_statistics *statistics, struct buf *out)
{
    if (statistics->has_distributions) buf_put_varint(out, WITH_DISTRIBUTIONS);
    buf_put_varint(out, statistics->rows);
    if (statistics->has_distributions) {
        buf_put_u64(out, statistics->sampled_at);
        buf_put_varint(out, statistics->changed_rows);
        buf_put_u64(out, (uint64_t)statistics->net_rows);
    }
    buf_put_bytes(out, statistics->columns);
}

bool statistics_next_column(const struct stored_statistics *statistics, struct reader *columns,
                            struct stored_column *out)
{
    *out = (struct stored_column){.number = (int16_t)reader_varint(columns)};
    out->distinct = reader_varint(columns);
    out->nulls = reader_varint(columns);
    if (statistics->has_distributions) out->distribution = reader_lp(columns);
    return !columns->failed;
}

enum { PIECES_NUMBER = INT16_MIN, PIECE_ROWS_MIN = 250000 };

static bool is_divided(const struct relation *table, double rows)
{
    return table->placement.kind == PLACED_IN_DATABASE && rows >= 2 * PIECE_ROWS_MIN;
}

static bool find_pieces(const struct stored_statistics *statistics, struct stored_column *out)
{
    for (struct reader in = reader_of(statistics->columns); statistics_next_column(statistics, &in, out);)
        if (out->number == PIECES_NUMBER) return true;
    return false;
}

struct bytes statistics_piece_keys(const struct stored_statistics *statistics)
{
    struct stored_column column;
    return find_pieces(statistics, &column) ? column.distribution : (struct bytes){0};
}

bool statistics_lack_pieces(const struct stored_statistics *statistics, const struct relation *table)
{
    struct stored_column column;
    return statistics->has_distributions && is_divided(table, (double)statistics->rows) &&
           !find_pieces(statistics, &column);
}

/* A piece begins with the first row of a value of the leading key, where a query that aligns the table will divide it too. But a
 * value that reaches back to the block before may have too many rows for that. */
static struct bytes piece_key(const struct relation *table, const struct sample *sample, size_t block)
{
    struct bytes first = sample->blocks[block].first;
    if (block == 0 || leading_key_column(table) < 0) return first;
    struct bytes boundary = leading_key_boundary(table, first);
    return bytes_compare(boundary, sample->blocks[block - 1].first) > 0 ? boundary : first;
}

/* The counts have many divisors, so that the usual numbers of workers get equal shares. Six pieces are for three nodes. */
static void put_pieces(const struct relation *table, const struct sample *sample, struct buf *out)
{
    enum { KEY_BYTES_MAX = 64 };
    static const unsigned larger_counts[] = {12, 24, 48};
    struct buf keys = {0};
    unsigned count = sample->rows >= 3 * PIECE_ROWS_MIN ? 6 : 2, made = 1;
    double before = 0;
    for (size_t i = 0; i < ARRAY_COUNT(larger_counts) && sample->rows >= (double)larger_counts[i] * PIECE_ROWS_MIN; i++)
        count = larger_counts[i];
    for (size_t block = 0; block < sample->block_count && made < count; block++) {
        double middle = before + sample->blocks[block].rows / 2;
        before += sample->blocks[block].rows;
        if (middle < sample->rows * made / count) continue;
        struct bytes key = piece_key(table, sample, block);
        buf_put_lp(&keys, bytes_of(key.p, MIN(key.n, KEY_BYTES_MAX)));
        made++;
    }
    buf_put_varint(out, (uint16_t)PIECES_NUMBER);
    buf_put_varint(out, 0);
    buf_put_varint(out, 0);
    buf_put_lp(out, buf_view(&keys));
    buf_deinit(&keys);
}

/* ---- reading ---- */

struct column_sample {
    struct buf values;          /* struct sampled_value */
    struct term_counter *terms; /* NULL: they are not counted */
    double nulls, long_values;
    size_t block_start, block_nulls, block_long_values;
};

struct analysis {
    struct data_session *data;
    const struct relation *table;
    uint32_t rows_table;
    uint64_t pause_ns;
    hlc_t began_at;
    struct buf near, far; /* of the last peek */
    struct column_sample *columns;
    size_t counted_columns; /* whose terms are counted */
    size_t block_count;
    struct bytes fields;
    struct arena arena;
};

static enum status analysis_init(struct analysis *analysis, struct data_session *data,
                                 const struct sql_database *database, const struct relation *table, struct error *err)
{
    *analysis = (struct analysis){data, table, database->table};
    analysis->columns = ARENA_ARRAY(&analysis->arena, struct column_sample, table->column_count);
    for (size_t c = 0; c < table->column_count && gate_has_feature(data_gate(data_of(data)), FEATURE_TERM_COUNTS);
         c++) {
        analysis->columns[c].terms = term_counter_new(table->columns[c].type);
        analysis->counted_columns += analysis->columns[c].terms != NULL;
    }
    bool *all = memset(arena_alloc(&analysis->arena, table->column_count + 1), true, table->column_count + 1);
    analysis->fields = fields_with_marks(data, table, NULL, all, &analysis->arena);
    if (table->placement.kind == PLACED_IN_DATABASE) return ST_OK;
    return placement_find(data, database, &table->placement, &analysis->rows_table, err);
}

static void analysis_deinit(struct analysis *analysis)
{
    for (size_t c = 0; c < analysis->table->column_count; c++) {
        buf_deinit(&analysis->columns[c].values);
        term_counter_free(analysis->columns[c].terms);
    }
    buf_deinit(&analysis->near);
    buf_deinit(&analysis->far);
    arena_deinit(&analysis->arena);
}

static bool is_own_row(const struct analysis *analysis, struct bytes key)
{
    const struct relation *table = analysis->table;
    return !placement_rotates_keys(&table->placement) || placed_key_belongs(key, table->storage_id);
}

static enum status rest(struct analysis *analysis, struct error *err)
{
    return analysis->pause_ns != 0 ? data_sleep(analysis->data, analysis->pause_ns, err) : ST_OK;
}

static void set_key(struct buf *buf, struct bytes key)
{
    buf_clear(buf);
    buf_put_bytes(buf, key);
}

static enum status peek_keys(void *ctx, struct data_range range, bool reverse, struct sample_peek *out,
                             struct error *err)
{
    struct analysis *analysis = ctx;
    unsigned flags = DATA_LATEST | DATA_KEYS_ONLY | (reverse ? DATA_REVERSE : 0);
    enum status st = rest(analysis, err);
    struct data_cursor *cursor = data_scan(analysis->data, analysis->rows_table, range, flags, SAMPLE_BLOCK_KEYS + 1);
    *out = (struct sample_peek){0};
    for (size_t count = 1; st == ST_OK && count > 0 && out->keys <= SAMPLE_BLOCK_KEYS;) {
        const struct data_row *rows;
        st = data_next(cursor, &rows, &count, err);
        if (st != ST_OK || count == 0) break;
        count = MIN(count, SAMPLE_BLOCK_KEYS + 1 - out->keys);
        if (out->keys == 0) set_key(&analysis->near, rows[0].key);
        set_key(&analysis->far, rows[count - 1].key);
        out->keys += count;
        for (size_t i = 0; i < count; i++) out->rows += is_own_row(analysis, rows[i].key);
    }
    data_cursor_close(cursor);
    if (analysis->began_at == 0) analysis->began_at = data_token(analysis->data);
    out->near = buf_view(&analysis->near);
    out->far = buf_view(&analysis->far);
    return st;
}

static enum status add_row(struct analysis *analysis, struct bytes stored, uint16_t block, struct error *err)
{
    const struct relation *table = analysis->table;
    struct arena_mark mark = arena_mark(&analysis->arena);
    struct value *values;
    struct sql_error corrupt;
    if (!row_decode(table, stored, NULL, &analysis->arena, &values, &corrupt))
        return error_set(err, ST_CORRUPT, "%s", corrupt.message);
    for (size_t c = 0; c < table->column_count; c++) {
        analysis->columns[c].block_nulls += values[c].null;
        analysis->columns[c].block_long_values += value_is_left_out(values[c]);
        if (values[c].null || value_is_left_out(values[c])) continue;
        if (analysis->columns[c].terms != NULL)
            term_counter_add(analysis->columns[c].terms, values[c],
                             TERMS_MAX / MAX(analysis->counted_columns, 4) / MAX(analysis->block_count, 1),
                             &analysis->arena);
        if (!type_is_ordered(table->columns[c].type)) continue;
        struct sampled_value value = sampled_value_of(table->columns[c].type, values[c], 1, block);
        buf_put(&analysis->columns[c].values, &value, sizeof value);
    }
    arena_release(&analysis->arena, mark);
    return data_yield(analysis->data, err);
}

/* Adds the range's first rows to the sample, up to either bound. */
static enum status read_block(struct analysis *analysis, struct data_range range, uint16_t block, size_t rows_max,
                              size_t bytes_max, size_t *out_rows, struct error *err)
{
    enum status st = rest(analysis, err);
    struct data_cursor *cursor = data_scan(analysis->data, analysis->rows_table, range, DATA_LATEST, rows_max);
    size_t total = 0, bytes = 0;
    data_cursor_set_fields(cursor, analysis->fields);
    for (size_t count = 1; st == ST_OK && count > 0 && total < rows_max && bytes < bytes_max;) {
        const struct data_row *rows;
        st = data_next(cursor, &rows, &count, err);
        for (size_t i = 0; st == ST_OK && i < count && total < rows_max && bytes < bytes_max; i++) {
            if (!is_own_row(analysis, rows[i].key)) continue;
            total++;
            bytes += rows[i].value.n;
            st = add_row(analysis, rows[i].value, block, err);
        }
    }
    data_cursor_close(cursor);
    *out_rows = total;
    return st;
}

/* Each row of the block that was read last stands for so many. */
static void weigh_block(struct analysis *analysis, double rows)
{
    for (size_t c = 0; c < analysis->table->column_count; c++) {
        struct column_sample *column = &analysis->columns[c];
        while (column->block_start < BUF_COUNT(column->values, struct sampled_value))
            BUF_ITEMS(column->values, struct sampled_value)[column->block_start++].rows = (float)rows;
        if (column->terms != NULL) term_counter_end_block(column->terms, rows);
        column->nulls += rows * (double)column->block_nulls;
        column->long_values += rows * (double)column->block_long_values;
        column->block_nulls = column->block_long_values = 0;
    }
}

static enum status summarise(struct analysis *analysis, double rows, bool with_distributions, struct buf *out,
                             struct error *err)
{
    struct stored_statistics header = {with_distributions, (uint64_t)round(rows), analysis->began_at};
    struct buf summary = {0};
    enum status st = ST_OK;
    statistics_encode(&header, out);
    for (size_t c = 0; st == ST_OK && c < analysis->table->column_count; c++) {
        struct column_sample *column = &analysis->columns[c];
        buf_clear(&summary);
        if (column->terms != NULL) term_counter_summarise(column->terms, &summary);
        double distinct = distribution_build(analysis->table->columns[c].type,
                                             BUF_ITEMS(column->values, struct sampled_value),
                                             BUF_COUNT(column->values, struct sampled_value), &summary);
        distinct += column->long_values;
        if (column->long_values > (rows - column->nulls) / 2) buf_clear(&summary); /* it would describe only a few */
        buf_put_varint(out, (uint64_t)analysis->table->columns[c].number);
        buf_put_varint(out, (uint64_t)round(fmin(distinct, rows)));
        buf_put_varint(out, (uint64_t)round(fmin(column->nulls, rows)));
        if (with_distributions) buf_put_lp(out, out->n < SUMMARIES_BYTES_MAX ? buf_view(&summary) : BYTES_LIT(""));
        st = data_yield(analysis->data, err);
    }
    buf_deinit(&summary);
    return st;
}

struct span_list {
    struct arena *arena;
    struct data_range *items;
    size_t count;
};

static void add_span(void *ctx, struct data_range span, uint64_t leader_node)
{
    struct span_list *list = ctx;
    list->items = arena_grow(list->arena, list->items, list->count, sizeof *list->items);
    list->items[list->count++] = (struct data_range){arena_bytes(list->arena, span.lo),
                                                     arena_bytes(list->arena, span.hi)};
}

static enum status choose_blocks(struct analysis *analysis, struct sample *out, struct error *err)
{
    struct span_list spans = {&analysis->arena};
    for (uint32_t i = 0; i < rows_range_count(analysis->table); i++) {
        struct rows_range_keys space;
        struct data_range range = rows_range(&space, analysis->table, i);
        size_t before = spans.count;
        data_spans(data_of(analysis->data), analysis->rows_table, range, add_span, &spans);
        if (spans.count == before) add_span(&spans, range, 0); /* this node has not heard of the table yet */
    }
    struct rng rng;
    rng_init(&rng, analysis->table->storage_id); /* the same rows give the same plans */
    return sample_range(spans.items, spans.count, peek_keys, analysis, &rng, &analysis->arena, out, err);
}

enum status analyze_table(struct data_session *data, const struct sql_database *database, const struct relation *table,
                          uint64_t pause_ns, struct buf *out, struct error *err)
{
    struct analysis analysis;
    struct sample sample = {0};
    enum status st = analysis_init(&analysis, data, database, table, err);
    analysis.pause_ns = pause_ns;
    if (st == ST_OK) st = choose_blocks(&analysis, &sample, err);
    analysis.block_count = sample.block_count;
    size_t rows_max = VALUES_MAX / MAX(table->column_count, 1) / MAX(sample.block_count, 1);
    for (size_t i = 0; st == ST_OK && i < sample.block_count; i++) {
        const struct sample_block *block = &sample.blocks[i];
        size_t rows = 0;
        st = read_block(&analysis, sample_block_range(&analysis.arena, block->first, block->last), (uint16_t)i,
                        MIN(rows_max, SAMPLE_BLOCK_KEYS), BLOCK_BYTES_MAX, &rows, err);
        weigh_block(&analysis, block->rows / (double)MAX(rows, 1));
    }
    if (st == ST_OK) st = summarise(&analysis, sample.rows, true, out, err);
    if (st == ST_OK && is_divided(table, round(sample.rows))) put_pieces(table, &sample, out);
    analysis_deinit(&analysis);
    return st;
}

enum status analyze_count_rows(struct data_session *data, const struct sql_database *database,
                               const struct relation *table, double *out, struct error *err)
{
    struct analysis analysis;
    struct sample sample = {0};
    enum status st = analysis_init(&analysis, data, database, table, err);
    if (st == ST_OK) st = choose_blocks(&analysis, &sample, err);
    if (st == ST_OK) *out = sample.rows;
    analysis_deinit(&analysis);
    return st;
}

enum status analyze_first_rows(struct data_session *data, const struct sql_database *database,
                               const struct relation *table, size_t rows_max, struct buf *out, struct error *err)
{
    struct analysis analysis;
    struct rows_range_keys space;
    size_t rows = 0;
    enum status st = analysis_init(&analysis, data, database, table, err);
    for (uint32_t i = 0; st == ST_OK && i < rows_range_count(table) && rows < rows_max; i++) {
        size_t more = 0;
        st = read_block(&analysis, rows_range(&space, table, i), 0, rows_max - rows, SIZE_MAX, &more, err);
        rows += more;
    }
    weigh_block(&analysis, 1);
    if (st == ST_OK) st = summarise(&analysis, (double)rows, rows < rows_max, out, err);
    analysis_deinit(&analysis);
    return st;
}
