/* estimate.c - how many rows a table has, and how many pass a condition.
 * SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>
#include <math.h>

#include "scalar/expr/eval.h"
#include "scalar/value/array.h"
#include "scalar/value/distribution.h"
#include "sql/catalog/partitions/partition_directory.h"
#include "sql/catalog/txn/txn.h"
#include "sql/plan/planner_internal.h"
#include "sql/plan/term_estimate.h"

#define TABLE_ROWS_MIN        10.0 /* a table that is empty now will not stay so while its plans are cached */
#define DEFAULT_DISTINCT      200.0
#define VALUES_OF_A_KEY       4.0 /* of a column, for which an index's expression gives the same result */
#define DEFAULT_LIST          10.0
#define RANGE_FRACTION        0.3
#define BETWEEN_FRACTION      0.005 /* lie between two bounds that are not known */
#define NEWER_FRACTION        0.005 /* lie above a mark that a subquery gives */
#define PAIRED_CONDITIONS_MAX 32
#define LETTER_FRACTION       0.55
#define PATTERN_FRACTION_MIN  0.02
#define SEARCH_FRACTION       0.01 /* contain a value, or match a text search */
#define OTHER_FRACTION        0.25
#define UNSEEN_FRACTION       0.0001 /* of rows may have a value that the sample lacks */
#define BEYOND_FRACTION       0.001  /* of rows may lie beyond the sample's least or greatest value */
#define PREFIX_FRACTION_MIN   0.005  /* for LIKE 'abc%' on a column without an index */
#define ROWS_WORTH_SAMPLING   2000.0 /* of a source */
#define PARTITIONS_ADDED_MAX  16     /* on one side of a bound; more are taken to be equally large */
#define LIST_ITEMS_MAX        100    /* of a longer list, the values are not looked at */

double estimate_clamp(double rows) { return fmin(fmax(rows, 1), 1e30); }

static struct table_statistics statistics_of(struct planner *planner, const struct relation *relation)
{
    for (size_t i = 0; i < planner->table_count; i++)
        if (planner->tables[i].relation == relation) return planner->tables[i].statistics;
    struct arena *arena = planner->builder->arena;
    struct table_statistics statistics = planner->builder->txn->engine->callbacks->statistics(planner->builder->txn,
                                                                                              relation);
    statistics.rows = fmax(statistics.rows, TABLE_ROWS_MIN);
    if (statistics.columns != NULL) {
        struct column_statistics *columns = arena_copy(arena, statistics.columns,
                                                       relation->column_count * sizeof *columns);
        for (struct column_statistics *column = columns; column < columns + relation->column_count; column++)
            if (column->distribution.n != 0)
                column->distribution.p = arena_copy(arena, column->distribution.p, column->distribution.n);
        statistics.columns = columns;
    }
    planner->tables = arena_grow(arena, planner->tables, planner->table_count, sizeof *planner->tables);
    planner->tables[planner->table_count++] = (struct known_table){relation, statistics};
    return statistics;
}

double estimate_table_rows(struct planner *planner, const struct relation *relation)
{
    return statistics_of(planner, relation).rows;
}

bool estimate_is_divided(struct planner *planner, const struct relation *relation)
{
    return statistics_of(planner, relation).piece_keys.n != 0;
}

void estimate_note_source(struct planner *planner, const struct plan *logical)
{
    struct arena *arena = planner->builder->arena;
    if (logical->source->sample == NULL || logical->source->rows < ROWS_WORTH_SAMPLING) return;
    for (size_t i = 0; i < planner->source_count; i++)
        if (planner->sources[i].logical == logical) return;
    planner->sources = arena_grow(arena, planner->sources, planner->source_count, sizeof *planner->sources);
    planner->sources[planner->source_count++] = (struct known_source){
        logical, ARENA_ARRAY(arena, struct column_statistics, logical->produces.count)};
}

/* A source that can't be read has no statistics: the statement will meet the error itself, if it reads those rows. */
static void sample_source(struct planner *planner, const struct known_source *source, size_t position, uint32_t type)
{
    struct builder *builder = planner->builder;
    struct sql_error error;
    planner->sampled_columns++;
    if (!builder->failed && source->logical->source->sample(builder->txn, source->logical, position, type,
                                                            builder->arena, &source->columns[position], &error))
        return;
    source->columns[position].distinct = -1;
    if (builder->failed || strncmp(error.sqlstate, "57", 2) != 0) return;
    *builder->error = error; /* it was cancelled */
    builder->failed = true;
}

/* NULL unless the expression is a column of a source with statistics. */
static const struct column_statistics *source_column(struct planner *planner, const struct expr *expr)
{
    for (size_t i = 0; i < planner->source_count && planner->samples_sources && expr->kind == EXPR_COLUMN; i++) {
        const struct known_source *source = &planner->sources[i];
        int at = column_list_find(source->logical->produces, expr->number);
        if (at < 0 || !type_is_ordered(expr->type)) continue;
        if (source->columns[at].distinct == 0) sample_source(planner, source, (size_t)at, expr->type);
        return source->columns[at].distinct > 0 ? &source->columns[at] : NULL;
    }
    return NULL;
}

bool estimate_is_sampled(struct planner *planner, const struct expr *column)
{
    return source_column(planner, column) != NULL;
}

/* NULL unless the expression is a stored column. */
static const struct column_info *stored_column(struct planner *planner, struct expr *expr)
{
    while (expr->kind == EXPR_CAST) expr = expr->args[0];
    const struct column_info *info = expr->kind == EXPR_COLUMN ? &planner->builder->columns[expr->number] : NULL;
    return info != NULL && info->relation != NULL ? info : NULL;
}

void estimate_note_renaming(struct planner *planner, const struct plan *map)
{
    struct column_info *columns = planner->builder->columns;
    for (size_t i = 0; i < map->exprs.count; i++) {
        const struct expr *value = map->exprs.items[i];
        if (value->kind != EXPR_COLUMN || columns[value->number].relation == NULL) continue;
        columns[map->produces.ids[i]].relation = columns[value->number].relation;
        columns[map->produces.ids[i]].position = columns[value->number].position;
    }
}

/* Of `integer % constant`, by which batches divide their rows; else 0. */
static double remainder_count(const struct expr *expr)
{
    if (expr->kind != EXPR_CALL || expr->arg_count != 2 ||
        (strcmp(expr->function->name, "%") != 0 && strcmp(expr->function->name, "mod") != 0))
        return 0;
    const struct expr *divisor = expr_strip_casts(expr->args[1]);
    bool is_integer = divisor->type == TYPE_INT2 || divisor->type == TYPE_INT4 || divisor->type == TYPE_INT8;
    return divisor->kind == EXPR_CONSTANT && is_integer && !divisor->value.null && expr->type != TYPE_NUMERIC
               ? fabs((double)divisor->value.i)
               : 0;
}

double estimate_distinct(struct planner *planner, struct expr *expr, double rows)
{
    const struct column_info *column = stored_column(planner, expr);
    const struct expr *bare = expr_strip_casts(expr);
    const struct column_info *source = bare->kind == EXPR_COLUMN ? &planner->builder->columns[bare->number] : NULL;
    double by_bounds = source != NULL ? source->source_distinct : 0;
    if (source != NULL && source->source_rows != 0) rows = fmin(rows, source->source_rows);
    const struct column_statistics *sampled = source_column(planner, bare);
    if (sampled != NULL) rows = fmin(rows, sampled->distinct);
    if (by_bounds != 0) return fmin(rows, by_bounds);
    if (sampled != NULL) return rows;
    if (remainder_count(bare) != 0) return fmin(remainder_count(bare), estimate_distinct(planner, bare->args[0], rows));
    if (column == NULL) return fmin(rows, expr->type == TYPE_BOOL ? 2 : DEFAULT_DISTINCT);
    const struct relation *relation = column->relation;
    struct table_statistics statistics = statistics_of(planner, relation);
    for (size_t i = 0; i < relation->index_count; i++) {
        const struct index *index = &relation->indexes[i];
        if (index->unique && index->predicate_sql == NULL && index->key_count == 1 &&
            index->keys[0].column == column->position)
            return fmin(rows, statistics.rows);
    }
    if (statistics.columns == NULL || statistics.columns[column->position].distinct < 1)
        return fmin(rows, fmin(statistics.rows, DEFAULT_DISTINCT));
    return fmin(rows, statistics.columns[column->position].distinct);
}

/* Statistics know nothing of expressions. One that is worth an index is taken to keep most values of its columns apart. */
double estimate_key_distinct(struct planner *planner, struct expr *key, double table_rows)
{
    double distinct = estimate_distinct(planner, key, table_rows);
    if (stored_column(planner, key) != NULL || key->type == TYPE_BOOL) return distinct;
    for (size_t i = 0; i < key->columns.count; i++) {
        struct expr *column = expr_column(planner->builder, key->columns.ids[i]);
        distinct = fmax(distinct, estimate_distinct(planner, column, table_rows) / VALUES_OF_A_KEY);
    }
    return distinct;
}

static double null_fraction(struct planner *planner, struct expr *expr)
{
    const struct column_info *column = stored_column(planner, expr);
    const struct column_statistics *known = column != NULL ? statistics_of(planner, column->relation).columns : NULL;
    const struct column_statistics *sampled = known != NULL ? &known[column->position] : source_column(planner, expr);
    return sampled != NULL ? sampled->null_fraction : 0.05;
}

/* ---- comparisons of a stored column with a constant ---- */

/* The key of PARTITION BY RANGE has no histogram of its own. The partitions' bounds, and the histogram of one, take its place. */
static bool is_range_key(const struct column_info *column)
{
    const struct partitioning *partitioning = column != NULL ? column->relation->partitioning : NULL;
    return partitioning != NULL && partitioning->strategy == BY_RANGE && partitioning->key_count == 1 &&
           partitioning->expressions == NULL && partition_key_column(column->relation, 0) == column->position;
}

const struct column_statistics *sampled_column(struct planner *planner, struct expr *expr, struct column_set own)
{
    expr = expr_strip_casts(expr);
    if (expr->kind != EXPR_COLUMN || !column_set_overlaps(expr->columns, own)) return NULL;
    const struct column_info *column = stored_column(planner, expr);
    const struct column_statistics *all = column != NULL ? statistics_of(planner, column->relation).columns : NULL;
    const struct column_statistics *known = all != NULL ? &all[column->position] : source_column(planner, expr);
    return known != NULL && (known->distribution.n != 0 || is_range_key(column)) ? known : NULL;
}

bool estimate_is_skewed(struct planner *planner, struct expr *expr, struct column_set own)
{
    const struct column_statistics *column = sampled_column(planner, expr, own);
    if (column == NULL) return false;
    double least, greatest;
    return distribution_extremes(column->distribution, column->distinct, expr_strip_casts(expr)->type, &least,
                                 &greatest) &&
           greatest > 0.01 && greatest > 20 * least;
}

const struct expr *value_for_estimate(struct builder *builder, const struct expr *expr)
{
    if (expr->kind == EXPR_CONSTANT) return expr;
    bool is_label = expr->kind == EXPR_CAST && type_is_enum(expr->type) && expr->typmod == -1 &&
                    expr_strip_casts(expr->args[0])->kind == EXPR_CONSTANT;
    if (expr->flags != EXPR_STABLE || expr->columns.count != 0 || (!is_label && !expr_is_shippable(builder, expr)))
        return NULL;
    struct sql_error ignored;
    struct evaluator evaluator = {.context = builder->context};
    struct value value;
    evaluator.context.error = &ignored;
    return expr_eval_once(&evaluator, expr, builder->arena, &value) ? expr_constant(builder, expr->type, value) : NULL;
}

/* A condition, read as `column OP constant`. */
struct restriction {
    const struct column_statistics *column;
    int column_id;
    enum comparison comparison;
    const struct expr *constant;
};

static bool as_restriction(struct planner *planner, const struct expr *expr, struct column_set own,
                           struct restriction *out)
{
    enum comparison comparison = expr_comparison(expr);
    for (size_t side = 0; side < 2 && comparison != COMPARE_NONE; side++) {
        const struct expr *constant = value_for_estimate(planner->builder, expr->args[1 - side]);
        if (constant == NULL || constant->value.null) continue;
        *out = (struct restriction){sampled_column(planner, expr->args[side], own),
                                    expr_strip_casts(expr->args[side])->number,
                                    side == 0 ? comparison : mirrored_comparison(comparison), constant};
        return out->column != NULL;
    }
    return false;
}

/* These return -1 if the statistics do not tell. */
static double value_fraction(const struct column_statistics *column, uint32_t type, struct value value)
{
    if (value.null) return 0;
    double part = distribution_equal(column->distribution, column->distinct, type, value);
    return part < 0 ? -1 : fmax(part * (1 - column->null_fraction), fmin(UNSEEN_FRACTION, 1 / column->distinct));
}

static double true_fraction(struct planner *planner, struct expr *flag, struct column_set own)
{
    const struct column_statistics *column = sampled_column(planner, flag, own);
    double known = column != NULL ? value_fraction(column, TYPE_BOOL, value_bool(true)) : -1;
    return known >= 0 ? MIN(known, 1 - UNSEEN_FRACTION) : 0.5;
}

static double list_fraction(struct planner *planner, const struct expr *any, struct column_set own)
{
    const struct column_statistics *column = sampled_column(planner, any->args[0], own);
    const struct expr *list = any->args[1];
    if (column == NULL || list->kind != EXPR_CONSTANT || list->value.null || array_count(list->value) > LIST_ITEMS_MAX)
        return -1;
    double sum = 0;
    for (size_t i = 0; i < array_count(list->value); i++) {
        double part = value_fraction(column, type_element(list->type), array_at(list->value, i));
        if (part < 0) return -1;
        sum += part;
    }
    return fmin(sum, 1);
}

/* The values of a column that its bounds leave, as parts of all its values in their order. */
struct value_range {
    const struct column_statistics *column;
    int column_id;
    double from, to;
};

static double fraction_below(const struct column_statistics *column, struct restriction bound)
{
    return distribution_below(column->distribution, bound.constant->type, bound.constant->value,
                              bound.comparison == COMPARE_LE || bound.comparison == COMPARE_GT);
}

/* Of the ranges from `first` up to `end`. Statistics may have to be fetched, so each step asks for the directory again. */
static double rows_of_ranges(struct planner *planner, const struct relation *parent, size_t first, size_t end)
{
    double rows = 0;
    for (size_t i = first; i < end; i++) {
        const struct partition_directory *directory = partition_directory_of(&planner->builder->txn->names, parent);
        if (i < directory->count) rows += estimate_table_rows(planner, directory->partitions[i]);
    }
    return rows;
}

/* A default partition mostly takes the rows for which no later one has been made yet, so it counts as lying above the bound. */
static double fraction_below_in_partitions(struct planner *planner, const struct column_info *column,
                                           struct restriction bound)
{
    const struct relation *parent = column->relation;
    const struct partition_directory *directory = partition_directory_of(&planner->builder->txn->names, parent);
    const struct relation *fallback = directory->fallback;
    struct buf key = {0};
    value_encode_key(bound.constant->type, bound.constant->value, 0, &key);
    buf_put_u8(&key, 0xff);
    struct partition_span at = partition_directory_span(directory, bytes_of(key.p, key.n - 1), buf_view(&key));
    buf_deinit(&key);
    size_t count = directory->count;
    double own_rows = 0, own_part = 0;
    if (at.first != at.end) {
        const struct relation *partition = directory->partitions[at.first];
        struct table_statistics own = statistics_of(planner, partition);
        int position = relation_find_column(partition, parent->columns[column->position].name);
        own_part = own.columns != NULL && position >= 0 ? fraction_below(&own.columns[position], bound) : -1;
        own_rows = own.rows;
    }
    if (own_part < 0) return -1;
    double rows = estimate_table_rows(planner, parent);
    if (count - at.end + (fallback != NULL) <= PARTITIONS_ADDED_MAX) {
        double above = rows_of_ranges(planner, parent, at.end, count) +
                       (fallback != NULL ? estimate_table_rows(planner, fallback) : 0);
        return fmax(0, 1 - (above + own_rows * (1 - own_part)) / rows);
    }
    if (at.first <= PARTITIONS_ADDED_MAX)
        return fmin(1, (rows_of_ranges(planner, parent, 0, at.first) + own_rows * own_part) / rows);
    return ((double)at.first + own_part) / (double)partition_count(parent);
}

/* False if the condition is no bound that the column's histogram can place. */
static bool as_value_range(struct planner *planner, const struct expr *expr, struct column_set own,
                           struct value_range *out)
{
    struct restriction bound;
    enum comparison comparison = expr_comparison(expr);
    if (comparison == COMPARE_EQ || comparison == COMPARE_NE || !as_restriction(planner, expr, own, &bound))
        return false;
    const struct column_info *column = &planner->builder->columns[bound.column_id];
    double below = bound.column->distribution.n != 0 ? fraction_below(bound.column, bound)
                                                     : fraction_below_in_partitions(planner, column, bound);
    bool upper = bound.comparison == COMPARE_LT || bound.comparison == COMPARE_LE;
    *out = (struct value_range){bound.column, bound.column_id, upper ? 0 : below, upper ? below : 1};
    return below >= 0;
}

static double range_fraction(struct value_range range)
{
    bool at_an_end = range.from <= 0 || range.to >= 1;
    double least = at_an_end ? BEYOND_FRACTION : fmin(BEYOND_FRACTION, 1 / range.column->distinct);
    return fmax((range.to - range.from) * (1 - range.column->null_fraction), least);
}

static struct bytes like_prefix(struct arena *arena, struct bytes pattern)
{
    uint8_t *prefix = arena_alloc(arena, pattern.n + 1);
    size_t length = 0;
    for (size_t at = 0; at < pattern.n && pattern.p[at] != '%' && pattern.p[at] != '_'; at++) {
        if (pattern.p[at] == '\\' && ++at == pattern.n) break;
        prefix[length++] = pattern.p[at];
    }
    return bytes_of(prefix, length);
}

static bool stands_for_itself(uint8_t c) { return c != 0 && c < 0x80 && (isalnum(c) || strchr("_ -/:@,=", c) != NULL); }

/* The plain characters after `^`; or in `^(abc)$`, which is how psql asks for a name; or in the `^(?:abc.*)$` of SIMILAR TO. */
static struct bytes regex_prefix(struct bytes pattern)
{
    if (pattern.n < 2 || pattern.p[0] != '^' || memchr(pattern.p, '|', pattern.n) != NULL) return (struct bytes){0};
    bool grouped = pattern.p[1] == '(';
    size_t first = pattern.n >= 4 && memcmp(pattern.p, "^(?:", 4) == 0 ? 4 : 1 + (size_t)grouped, end = first;
    while (end < pattern.n && stands_for_itself(pattern.p[end])) end++;
    struct bytes rest = bytes_of(pattern.p + end, pattern.n - end);
    if (grouped && !bytes_equal(rest, BYTES_LIT(")$")) && !bytes_equal(rest, BYTES_LIT(".*)$")))
        return (struct bytes){0};
    /* The last one may be optional, and a comment may stand before what says so. */
    if (end > first && rest.n != 0 && strchr("*?{(", rest.p[0]) != NULL) end--;
    return bytes_of(pattern.p + first, end - first);
}

bool like_prefix_bounds(struct builder *builder, const struct expr *condition, struct bytes *out_low,
                        struct bytes *out_high)
{
    if (condition->kind != EXPR_CALL || condition->arg_count != 2 || condition->args[1]->kind != EXPR_CONSTANT ||
        condition->args[1]->type != TYPE_TEXT || condition->args[1]->value.null ||
        (condition->function->flags & FUNCTION_ROUTINE) != 0)
        return false;
    const char *name = condition->function->name;
    struct bytes pattern = value_view(condition->args[1]->value);
    if (strcmp(name, "~~") == 0) pattern = like_prefix(builder->arena, pattern);
    else if (strcmp(name, "~") == 0) pattern = regex_prefix(pattern);
    else if (strcmp(name, "^@") != 0 && strcmp(name, "starts_with") != 0) return false;
    size_t length = pattern.n;
    if (length == 0) return false;
    uint8_t *after = arena_copy(builder->arena, pattern.p, length);
    after[length - 1]++; /* UTF-8 has no byte 0xff */
    *out_low = bytes_of(pattern.p, length);
    *out_high = bytes_of(after, length);
    return true;
}

static bool is_indexed(const struct column_info *column)
{
    for (size_t i = 0; column != NULL && i < column->relation->index_count; i++)
        for (size_t k = 0; k < column->relation->indexes[i].key_count; k++)
            if (column->relation->indexes[i].keys[k].column == column->position) return true;
    return false;
}

/* Of `column LIKE 'abc%'`; -1 for any other condition. A histogram takes letters to be spread evenly between its bounds, and so
 * finds too few rows that begin with a word. */
static double prefix_fraction(struct planner *planner, const struct expr *like, struct column_set own)
{
    struct bytes low, high;
    if (!like_prefix_bounds(planner->builder, like, &low, &high)) return -1;
    struct value_range range = {sampled_column(planner, like->args[0], own)};
    if (range.column == NULL && strcmp(like->function->name, "~~") != 0) /* pattern_fraction reads only LIKE */
        return fmin(fmax(pow(LETTER_FRACTION, (double)low.n), PATTERN_FRACTION_MIN), OTHER_FRACTION);
    if (range.column == NULL) return -1;
    range.from = distribution_below(range.column->distribution, TYPE_TEXT, value_bytes(low), false);
    range.to = distribution_below(range.column->distribution, TYPE_TEXT, value_bytes(high), false);
    if (range.from < 0 || range.to < 0) return -1;
    return fmax(range_fraction(range), is_indexed(stored_column(planner, like->args[0])) ? 0 : PREFIX_FRACTION_MIN);
}

/* Of `x LIKE '%abc%'`, by the number of its letters; of any other function, a guess. */
static double pattern_fraction(const struct expr *call)
{
    const char *name = call->function->name + (call->function->name[0] == '!');
    static const char *const searches[] = {"@>", "<@", "&&", "@@", "@?", "?", "?&", "?|"};
    for (size_t i = 0; i < ARRAY_COUNT(searches); i++)
        if (strcmp(name, searches[i]) == 0) return SEARCH_FRACTION;
    if (strncmp(name, "~~", 2) != 0 || call->arg_count != 2 || call->args[1]->kind != EXPR_CONSTANT)
        return OTHER_FRACTION;
    struct bytes pattern = value_view(call->args[1]->value);
    double result = 1;
    for (size_t i = 0; i < pattern.n && result > PATTERN_FRACTION_MIN; i++)
        if (pattern.p[i] != '%' && pattern.p[i] != '_') result *= LETTER_FRACTION;
    return fmin(result, OTHER_FRACTION);
}

/* ---- conditions ---- */

static double equal_fraction(struct planner *planner, const struct expr *comparison, struct column_set own)
{
    struct restriction equal;
    double distinct = 1, known = -1;
    if (as_restriction(planner, comparison, own, &equal))
        known = value_fraction(equal.column, equal.constant->type, equal.constant->value);
    if (known >= 0) return known;
    for (size_t side = 0; side < (comparison->kind == EXPR_CALL ? 2 : 1); side++)
        if (column_set_overlaps(comparison->args[side]->columns, own))
            distinct = fmax(distinct, estimate_distinct(planner, comparison->args[side], INFINITY));
    return 1 / distinct;
}

static double list_length(const struct planner *planner, const struct expr *array)
{
    double rows, cost;
    if (subquery_list_estimate(planner, array, &rows, &cost)) return rows;
    if (array->kind == EXPR_CONSTANT) return array->value.null ? 0 : (double)array_count(array->value);
    return array->kind == EXPR_ARRAY ? (double)array->arg_count : DEFAULT_LIST;
}

/* Whether these are a lower and an upper bound of the same expression, in this order. */
static bool are_bounds(struct builder *builder, const struct expr *lower, const struct expr *upper)
{
    const struct expr *bounded[2];
    for (size_t i = 0; i < 2; i++) {
        const struct expr *bound = i == 0 ? lower : upper;
        enum comparison comparison = expr_comparison(bound);
        if (comparison == COMPARE_NONE || comparison == COMPARE_EQ || comparison == COMPARE_NE) return false;
        bool first_is_greater = comparison == COMPARE_GT || comparison == COMPARE_GE;
        bounded[i] = bound->args[first_is_greater == (i == 0) ? 0 : 1];
    }
    return bounded[0]->columns.count != 0 && expr_equal(builder, bounded[0], bounded[1]);
}

/* As `shipped < received`, which is no narrow range. */
static bool compares_within_row(struct planner *planner, const struct expr *condition)
{
    if (expr_comparison(condition) == COMPARE_NONE) return false;
    const struct column_info *a = stored_column(planner, condition->args[0]),
                             *b = stored_column(planner, condition->args[1]);
    return a != NULL && b != NULL && a->relation == b->relation && a->table == b->table;
}

/* For a condition that the statistics can't place: whether another such bounds the same expression from above. */
static bool begins_unknown_range(struct planner *planner, struct expr *const *conditions, size_t count, size_t lower,
                                 struct column_set own)
{
    struct value_range known;
    struct column_set named = conditions[lower]->columns;
    bool of_source = named.count != 0 &&
                     planner->builder->columns[named.ids[0]].source_rows != 0; /* reports are wide */
    if (of_source || compares_within_row(planner, conditions[lower])) return false;
    for (size_t i = 0; i < count && count <= PAIRED_CONDITIONS_MAX; i++)
        if (i != lower && are_bounds(planner->builder, conditions[lower], conditions[i]) &&
            !as_value_range(planner, conditions[i], own, &known))
            return true;
    return false;
}

typedef double fraction_fn(struct planner *planner, const struct expr *expr, struct column_set own);

/* Conditions count as independent, except for the bounds of one column. */
static double fraction_of_all(struct planner *planner, struct expr *const *conditions, size_t count,
                              struct column_set own, fraction_fn *fraction_of_one)
{
    struct value_range *ranges = NULL, bound;
    size_t range_count = 0;
    double result = 1;
    for (size_t i = 0; i < count; i++) {
        if (!as_value_range(planner, conditions[i], own, &bound)) {
            result *= begins_unknown_range(planner, conditions, count, i, own)
                          ? BETWEEN_FRACTION / RANGE_FRACTION
                          : fraction_of_one(planner, conditions[i], own);
            continue;
        }
        size_t k = 0;
        while (k < range_count && ranges[k].column_id != bound.column_id) k++;
        if (k == range_count) {
            ranges = arena_grow(planner->builder->arena, ranges, range_count, sizeof *ranges);
            ranges[range_count++] = bound;
        }
        ranges[k].from = fmax(ranges[k].from, bound.from);
        ranges[k].to = fmin(ranges[k].to, bound.to);
    }
    for (size_t k = 0; k < range_count; k++) result *= range_fraction(ranges[k]);
    return result;
}

/* Of an IN or EXISTS. It is never near 1, as NOT would then leave no rows. */
static double subquery_fraction(struct planner *planner, const struct expr *subquery, struct column_set own)
{
    struct expr_list lists = {0};
    double least = 0.5;
    add_subquery_lists(planner, subquery, own, &lists);
    for (size_t i = 0; i < lists.count; i++)
        least = fmin(least, estimate_selectivity(planner, (struct expr_list){&lists.items[i], 1}, own));
    return least;
}

/* Of a bound that the statistics can't place. A lower one that a subquery gives for an indexed column, such as a checkpoint or the
 * greatest value less some, mostly asks for the newest rows. If it does not, the index costs a small factor, where a scan of the table
 * for a few rows has no such limit. */
static double open_range_fraction(struct planner *planner, const struct expr *bound, struct column_set own)
{
    enum comparison comparison = expr_comparison(bound);
    if (comparison == COMPARE_NONE) return RANGE_FRACTION;
    size_t greater = comparison == COMPARE_GT || comparison == COMPARE_GE ? 0 : 1;
    const struct expr *mark = bound->args[1 - greater];
    return (mark->flags & EXPR_HAS_SUBQUERY) != 0 && mark->columns.count == 0 &&
                   column_set_overlaps(bound->args[greater]->columns, own) &&
                   is_indexed(stored_column(planner, bound->args[greater]))
               ? NEWER_FRACTION
               : RANGE_FRACTION;
}

static double fraction(struct planner *planner, const struct expr *expr, struct column_set own)
{
    if (!builder_step(planner->builder)) return 1;
    struct value_range range;
    struct restriction restriction;
    double result = 1;
    switch (expr->kind) {
    case EXPR_CONSTANT: return value_is_true(expr->value) ? 1 : 0;
    case EXPR_NOT: return 1 - fraction(planner, expr->args[0], own);
    case EXPR_COLUMN: return true_fraction(planner, (struct expr *)expr, own);
    case EXPR_IS_TRUE: return fraction(planner, expr->args[0], own);
    case EXPR_IS_NULL: return null_fraction(planner, expr->args[0]);
    case EXPR_AND: return fraction_of_all(planner, expr->args, expr->arg_count, own, fraction);
    case EXPR_OR:
        for (size_t i = 0; i < expr->arg_count; i++) result *= 1 - fraction(planner, expr->args[i], own);
        return 1 - result;
    case EXPR_ANY:
        result = estimate_terms(planner, expr, own).fraction;
        if (result >= 0) return result;
        if (expr->function->comparison != COMPARE_EQ) return 0.5;
        result = list_fraction(planner, expr, own);
        return result >= 0 ? result : fmin(1, list_length(planner, expr->args[1]) * equal_fraction(planner, expr, own));
    case EXPR_SUBQUERY: return subquery_fraction(planner, expr, own);
    case EXPR_CALL: break;
    default: return 0.5;
    }
    switch (expr->function->comparison) {
    case COMPARE_NONE:
        result = estimate_terms(planner, expr, own).fraction;
        if (result < 0) result = prefix_fraction(planner, expr, own);
        if (result >= 0) return result;
        return expr->function->name[0] == '!' ? 1 - pattern_fraction(expr) : pattern_fraction(expr);
    case COMPARE_EQ: return equal_fraction(planner, expr, own);
    case COMPARE_NE:
        result = 1 - equal_fraction(planner, expr, own);
        if (!as_restriction(planner, expr, own, &restriction)) return fmax(0.5, result);
        return fmax(result - restriction.column->null_fraction, UNSEEN_FRACTION);
    default:
        return as_value_range(planner, expr, own, &range) ? range_fraction(range)
                                                          : open_range_fraction(planner, expr, own);
    }
}

/* The rows that the implied lists of an OR remove are counted where those are checked, and must not be counted again. */
static double fraction_beyond_implied(struct planner *planner, const struct expr *condition, struct column_set own)
{
    double result = fraction(planner, condition, own);
    struct expr_list lists = implied_lists(planner->builder, condition);
    for (size_t i = 0; i < lists.count; i++) result /= fraction(planner, lists.items[i], own);
    return fmin(result, 1);
}

double estimate_selectivity(struct planner *planner, struct expr_list conditions, struct column_set own)
{
    return fraction_of_all(planner, conditions.items, conditions.count, own, fraction_beyond_implied);
}
