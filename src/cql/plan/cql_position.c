/* cql_position.c - the keys of rows, and the spans of keys that a WHERE clause stands for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The format of a position is permanent:
 *   8 bytes   the partition's token, big-endian, with the sign bit inverted
 *   2 bytes   the length of the partition key
 *   …         the partition key, as drivers serialize it for routing
 *   …         each clustering column (cql_put_key); none in the static row */
#include <stdlib.h>

#include "base/status.h"
#include "cql/plan/cql_plan.h"
#include "scalar/value/scalar.h"

enum { HEADER_BYTES = 10, STORED_KEY_BYTES_MAX = 8192 /* storage refuses longer ones */ };

struct bytes cql_concat(struct arena *arena, struct bytes first, struct bytes second)
{
    uint8_t *both = arena_alloc(arena, first.n + second.n);
    if (first.n != 0) memcpy(both, first.p, first.n);
    if (second.n != 0) memcpy(both + first.n, second.p, second.n);
    return bytes_of(both, first.n + second.n);
}

bool cql_partition_key(struct sql_context *context, const struct bytes *values, size_t count, struct bytes *out)
{
    *out = values[0];
    if (count > 1) {
        struct buf key = {0};
        for (size_t i = 0; i < count; i++) {
            buf_put_be16(&key, (uint16_t)values[i].n);
            buf_put_bytes(&key, values[i]);
            buf_put_u8(&key, 0);
        }
        *out = cql_take(context->arena, &key);
    }
    return out->n <= CQL_KEY_BYTES_MAX ||
           cql_invalid(context->error, "Key length of %zu is longer than maximum of %d", out->n, CQL_KEY_BYTES_MAX);
}

struct bytes cql_partition_of(struct bytes position)
{
    if (position.n > HEADER_BYTES) position.n = MIN(position.n, (size_t)HEADER_BYTES + get_be16(position.p + 8));
    return position;
}

static void put_token(uint8_t *out, int64_t token) { put_be64(out, (uint64_t)token ^ UINT64_C(1) << 63); }

static struct bytes partition_position(struct arena *arena, struct bytes key)
{
    uint8_t header[HEADER_BYTES];
    put_token(header, cql_token(key));
    put_be16(header + 8, (uint16_t)key.n);
    return cql_concat(arena, bytes_of(header, sizeof header), key);
}

bool cql_position_of(struct sql_context *context, const struct cql_table *table, const struct bytes *key,
                     struct bytes *out)
{
    struct bytes partition;
    struct buf position = {0};
    if (!cql_partition_key(context, key, table->partition_count, &partition)) return false;
    buf_put_bytes(&position, partition_position(context->arena, partition));
    for (size_t i = table->partition_count; i < table->key_count; i++)
        cql_put_key(table->columns[i].type, key[i], table->columns[i].descending, &position);
    *out = cql_take(context->arena, &position);
    return true;
}

struct planner {
    struct sql_context *context;
    const struct cql_statement *statement;
    const struct cql_table *table;
    const struct operand *operands;
};

/* ---- the columns that = and IN fix ---- */

static struct bytes *columns_of(struct arena *arena, const struct predicate *predicate, struct bytes *operand)
{
    return predicate->left.kind == TERM_TUPLE ? cql_split(arena, predicate->left.type, *operand).at : operand;
}

static bool check_not_null(const struct planner *planner, size_t column, struct bytes value)
{
    return value.p != NULL || cql_invalid(planner->context->error, "Invalid null value in condition for column %s",
                                          planner->table->columns[column].name);
}

/* Gives a span with a key for each combination of the values of these columns. */
static bool combine(const struct planner *planner, size_t from, size_t to, struct cql_spans *out)
{
    struct arena *arena = planner->context->arena;
    size_t key_bytes = planner->table->key_count * sizeof(struct bytes);
    *out = (struct cql_spans){ARENA_NEW(arena, struct cql_span), 1};
    out->at[0].key = arena_zalloc(arena, key_bytes);
    for (size_t column = from, width; column < to; column += width) {
        const struct predicate *predicate = cql_fixing(planner->statement, column);
        struct cql_items choices = planner->operands[predicate - planner->statement->where].values;
        size_t most = out->count * choices.count;
        width = cql_column_span(predicate);
        if (most > CQL_COMBINATIONS_MAX)
            return cql_invalid(planner->context->error, "IN gives more than %d combinations of keys",
                               CQL_COMBINATIONS_MAX);
        if (!arena_check(arena, most * key_bytes, planner->context->error)) return false;
        struct cql_spans longer = {choices.count == 1 ? out->at : ARENA_ARRAY(arena, struct cql_span, most), 0};
        for (size_t i = 0; i < most; i++) {
            struct bytes *values = columns_of(arena, predicate, &choices.at[i % choices.count]);
            size_t present = 0;
            while (present < width && values[present].p != NULL) present++;
            if (present < width && planner->statement->kind == STATEMENT_SELECT && width == 1) continue;
            if (present < width) return check_not_null(planner, column + present, CQL_NULL);
            struct bytes *key = out->at[i / choices.count].key;
            if (choices.count > 1) key = arena_copy(arena, key, key_bytes);
            memcpy(key + column, values, width * sizeof *key);
            longer.at[longer.count++].key = key;
        }
        *out = longer;
    }
    return true;
}

static bool find_partitions(const struct planner *planner, struct cql_spans *out)
{
    if (!combine(planner, 0, planner->table->partition_count, out)) return false;
    for (size_t i = 0; i < out->count; i++) {
        struct bytes key;
        if (!cql_partition_key(planner->context, out->at[i].key, planner->table->partition_count, &key) ||
            !arena_check(planner->context->arena, key.n, planner->context->error))
            return false;
        if (key.n == 0 && planner->table->base == NULL)
            return cql_invalid(planner->context->error, "Key may not be empty");
        out->at[i].low = partition_position(planner->context->arena, key);
        out->at[i].single = true;
    }
    return true;
}

/* ---- within a partition ---- */

/* Narrows the span by a bound on the column after the prefix. A bound of several columns is used as far as they are
 * ordered in one direction; the predicate is checked on each row anyway. */
static bool apply_bound(const struct planner *planner, size_t which, struct bytes prefix, struct cql_span *span)
{
    struct arena *arena = planner->context->arena;
    const struct predicate *predicate = &planner->statement->where[which];
    size_t first = cql_first_column(predicate), width = cql_column_span(predicate), used = 0;
    const struct cql_column *columns = planner->table->columns + first;
    const struct bytes *values = columns_of(arena, predicate, planner->operands[which].values.at);
    for (size_t i = 0; i < width && (width > 1 || planner->statement->kind != STATEMENT_SELECT); i++)
        if (!check_not_null(planner, first + i, values[i])) return false;
    struct buf key = {0};
    buf_put_bytes(&key, prefix);
    for (; used < width && columns[used].descending == columns[0].descending; used++)
        cql_put_key(columns[used].type, values[used], columns[0].descending, &key);
    bool inclusive = used < width || predicate->op == OP_LE || predicate->op == OP_GE;
    bool is_low = (predicate->op >= OP_GT) != columns[0].descending;
    if (is_low != inclusive) buf_put_u8(&key, 0xff);
    *(is_low ? &span->low : &span->high) = cql_take(arena, &key);
    return true;
}

int cql_compare_spans(const void *a, const void *b)
{
    return bytes_compare(((const struct cql_span *)a)->low, ((const struct cql_span *)b)->low);
}

static bool is_bound_on(const struct predicate *predicate, size_t column)
{
    return cql_is_bound(predicate) && predicate->left.kind <= TERM_COLUMN && cql_first_column(predicate) == column;
}

/* The spans are relative to the partition. */
static bool find_slices(const struct planner *planner, struct cql_spans *out)
{
    struct arena *arena = planner->context->arena;
    const struct cql_table *table = planner->table;
    size_t fixed = planner->statement->access->fixed_count;
    if (!combine(planner, table->partition_count, fixed, out)) return false;
    for (struct cql_span *span = out->at; span < out->at + out->count; span++) {
        struct buf key = {0};
        for (size_t i = table->partition_count; i < fixed; i++)
            cql_put_key(table->columns[i].type, span->key[i], table->columns[i].descending, &key);
        struct bytes prefix = span->low = cql_take(arena, &key);

        if (!arena_check(arena, 0, planner->context->error)) return false;
        span->single = fixed == table->key_count;
        if (span->single) continue;
        span->low = cql_concat(arena, prefix, BYTES_LIT("\0")); /* past the static row */
        span->high = cql_end_of(arena, prefix);
        for (size_t i = 0; i < planner->statement->where_count; i++)
            if (is_bound_on(&planner->statement->where[i], fixed) && !apply_bound(planner, i, prefix, span))
                return false;
    }
    if (out->count > 1) qsort(out->at, out->count, sizeof *out->at, cql_compare_spans);
    return true;
}

/* (a, b) > (x, y) holds where a > x, and where a = x and b > y. Each of these is one span, whatever the columns' directions. */
static struct cql_spans keep_within_bound(const struct planner *planner, size_t which, struct bytes prefix,
                                          struct cql_spans spans)
{
    struct arena *arena = planner->context->arena;
    const struct predicate *predicate = &planner->statement->where[which];
    const struct cql_column *columns = planner->table->columns + cql_first_column(predicate);
    const struct bytes *values = columns_of(arena, predicate, planner->operands[which].values.at);
    struct cql_spans kept = {0};
    for (size_t i = 0, width = cql_column_span(predicate); i < width; i++) {
        struct buf key = {0};
        buf_put_bytes(&key, prefix);
        cql_put_key(columns[i].type, values[i], columns[i].descending, &key);
        struct bytes longer = cql_take(arena, &key);
        bool inclusive = i + 1 == width && (predicate->op == OP_LE || predicate->op == OP_GE);
        bool is_low = (predicate->op >= OP_GT) != columns[i].descending;
        struct bytes edge = is_low != inclusive ? cql_end_of(arena, longer) : longer;
        struct bytes low = is_low ? edge : prefix, high = is_low ? cql_end_of(arena, prefix) : edge;
        for (size_t k = 0; k < spans.count; k++) {
            struct cql_span part = spans.at[k];
            if (bytes_compare(low, part.low) > 0) part.low = low;
            if (bytes_compare(high, part.high) < 0) part.high = high;
            if (bytes_compare(part.low, part.high) < 0) *CQL_APPEND(arena, kept.at, kept.count) = part;
        }
        prefix = longer;
    }
    return kept;
}

struct cql_spans cql_exact_spans(struct scope *scope, const struct cql_statement *statement,
                                 const struct operand *operands, struct cql_span span)
{
    struct arena *arena = scope->context.arena;
    const struct cql_table *table = statement->table;
    struct planner planner = {&scope->context, statement, table, operands};
    size_t fixed = statement->access->fixed_count;
    struct buf key = {0};
    buf_put_bytes(&key, cql_partition_of(span.low));
    for (size_t i = table->partition_count; i < fixed; i++)
        cql_put_key(table->columns[i].type, span.key[i], table->columns[i].descending, &key);
    struct bytes prefix = cql_take(arena, &key);
    struct cql_spans spans = {arena_copy(arena, &span, sizeof span), 1};
    for (size_t i = 0; i < statement->where_count; i++)
        if (is_bound_on(&statement->where[i], fixed)) spans = keep_within_bound(&planner, i, prefix, spans);
    return spans;
}

/* ---- the whole table ---- */

/* No position has a token and then 0xff 0xff 0xff, since no key is that long. */
static struct bytes token_bound(struct arena *arena, int64_t token, bool after)
{
    uint8_t bound[HEADER_BYTES + 1] = {[8] = 0xff, 0xff, 0xff};
    put_token(bound, token);
    return cql_copy(arena, bytes_of(bound, after ? sizeof bound : 8));
}

static struct cql_spans token_span(const struct planner *planner)
{
    struct arena *arena = planner->context->arena;
    struct cql_span *span = ARENA_NEW(arena, struct cql_span);
    *span = (struct cql_span){token_bound(arena, INT64_MIN, false), token_bound(arena, INT64_MAX, true)};
    for (size_t i = 0; i < planner->statement->where_count; i++) {
        enum cql_operator op = planner->statement->where[i].op;
        if (planner->statement->where[i].left.kind != TERM_CALL) continue;
        if (cql_is_ring_end(&planner->statement->where[i], &planner->operands[i])) continue;
        int64_t token = cql_integer(planner->operands[i].values.at[0]);
        if (op == OP_EQ || op >= OP_GT) span->low = token_bound(arena, token, op == OP_GT);
        if (op <= OP_LE) span->high = token_bound(arena, token, op != OP_LT);
    }
    return (struct cql_spans){span, 1};
}

bool cql_spans_of(struct scope *scope, const struct cql_statement *statement, const struct operand *operands,
                  bool with_static, bool with_rows, struct cql_spans *out)
{
    struct arena *arena = scope->context.arena;
    const struct cql_table *table = statement->table;
    struct planner planner = {&scope->context, statement, table, operands};
    struct cql_spans partitions, slices = {0};
    if (!statement->access->partitions_given) {
        *out = token_span(&planner);
        return true;
    }
    if (!find_partitions(&planner, &partitions) || (with_rows && !find_slices(&planner, &slices))) return false;
    if (partitions.count * slices.count > CQL_COMBINATIONS_MAX)
        return cql_invalid(scope->context.error, "IN gives more than %d combinations of keys", CQL_COMBINATIONS_MAX);
    *out = (struct cql_spans){ARENA_ARRAY(arena, struct cql_span, partitions.count * (slices.count + 1)), 0};
    bool backward = statement->selection != NULL && statement->selection->backward;
    for (const struct cql_span *partition = partitions.at; partition < partitions.at + partitions.count; partition++) {
        if (with_static) out->at[out->count++] = *partition;
        for (size_t i = 0; i < slices.count; i++) {
            struct cql_span span = slices.at[backward ? slices.count - 1 - i : i];
            if (!arena_check(arena, 0, scope->context.error)) return false;
            span.low = cql_concat(arena, partition->low, span.low);
            if (span.single && span.low.n > STORED_KEY_BYTES_MAX && statement->kind == STATEMENT_SELECT) continue;
            if (!span.single) span.high = cql_concat(arena, partition->low, span.high);
            span.key = arena_copy(arena, span.key, table->key_count * sizeof *span.key);
            memcpy(span.key, partition->key, table->partition_count * sizeof *span.key);
            out->at[out->count++] = span;
        }
    }
    return true;
}
