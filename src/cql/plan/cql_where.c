/* cql_where.c - the rules for a WHERE clause: which rows it leads to, and when it needs ALLOW FILTERING.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "cql/plan/cql_plan.h"
#include "scalar/value/scalar.h"

enum { PREDICATES_MAX = 4096 };

enum restriction { BY_VALUE = 1, BY_LOW = 2, BY_HIGH = 4, BY_ELEMENT = 8 };

struct analysis {
    struct sql_error *err;
    struct cql_statement *statement;
    const struct cql_table *table;
    struct cql_access *access;
    unsigned *restricted; /* for each column, and then for the token: bits of enum restriction */
    size_t element_tests;
};

static bool is_token(const struct predicate *predicate) { return predicate->left.kind == TERM_CALL; }

static unsigned restriction_of(const struct predicate *predicate)
{
    enum cql_operator op = predicate->op;
    if (op >= OP_CONTAINS || predicate->left.kind > TERM_COLUMN) return BY_ELEMENT;
    return op == OP_EQ || op == OP_IN ? BY_VALUE : op == OP_GT || op == OP_GE ? BY_LOW : BY_HIGH;
}

struct predicate *cql_fixing(const struct cql_statement *statement, size_t column)
{
    for (size_t i = 0; i < statement->where_count; i++) {
        struct predicate *predicate = &statement->where[i];
        if (!is_token(predicate) && restriction_of(predicate) == BY_VALUE && column >= cql_first_column(predicate) &&
            column < cql_first_column(predicate) + cql_column_span(predicate))
            return predicate;
    }
    return NULL;
}

/* ---- each predicate by itself ---- */

static bool check_columns(const struct analysis *analysis, const struct predicate *predicate)
{
    const struct cql_table *table = analysis->table;
    const struct term *left = &predicate->left;
    size_t first = 0, column;
    for (size_t i = 0; i < left->part_count; i++) {
        if (!cql_require_column(table, left->parts[i].name, &column, analysis->err)) return false;
        if (is_token(predicate) && column != i && left->part_count == table->partition_count)
            return cql_invalid(analysis->err, "token() takes the columns of the partition key in partition key order, "
                                              "without a duplicate partition key column");
        if (is_token(predicate)) continue;
        if (column < table->partition_count || column >= table->key_count)
            return cql_invalid(
                analysis->err,
                "Multi-column relations can only be applied to clustering columns but was applied to: %s",
                left->parts[i].name);
        if (i == 0) first = column;
        if (column != first + i)
            return cql_invalid(analysis->err,
                               "Clustering columns must appear in the PRIMARY KEY order in multi-column relations");
    }
    return true;
}

static bool check_operator(struct binder *binder, const struct predicate *predicate)
{
    const struct term *left = &predicate->left;
    struct sql_error *err = binder->context.error;
    size_t position;
    if (predicate->op == OP_NE)
        return cql_invalid(err, "Unsupported \"!=\" relation: %.*s != %.*s", SHOWN(left->source),
                           SHOWN(predicate->right.source));
    if (left->kind == TERM_FIELD) return sql_fail(err, "42601", "A field of a user type cannot be restricted");
    if (is_token(predicate) && predicate->op >= OP_IN) return sql_fail(err, "42601", "A token can only be compared");
    if (left->kind != TERM_COLUMN || predicate->op >= OP_CONTAINS) return true;
    if (!cql_require_column(binder->table, left->name, &position, err)) return false;
    const struct cql_type *type = binder->table->columns[position].type;
    return !cql_is_multicell(type) ||
           cql_invalid(err, "%s column '%s' (%s) cannot be restricted by a '%s' relation",
                       type->kind == CQL_UDT ? "Non-frozen UDT" : "Collection", left->name,
                       cql_type_name(binder->context.arena, type), cql_operator_names[predicate->op]);
}

static bool restrict_column(struct analysis *analysis, size_t column, unsigned restriction)
{
    const char *name = column < analysis->table->column_count ? analysis->table->columns[column].name : "the token";
    unsigned before = analysis->restricted[column];
    if (before != 0 && ((before | restriction) & BY_VALUE) != 0)
        return cql_invalid(analysis->err,
                           "%s cannot be restricted by more than one relation if it includes an Equal or an IN", name);
    if ((before & restriction & (BY_LOW | BY_HIGH)) != 0)
        return cql_invalid(analysis->err, "More than one restriction was found for the %s bound on %s",
                           restriction == BY_LOW ? "start" : "end", name);
    analysis->restricted[column] |= restriction;
    return true;
}

static bool add_predicate(struct binder *binder, struct analysis *analysis, struct predicate *predicate)
{
    if (!check_operator(binder, predicate) ||
        (predicate->left.kind < TERM_COLUMN && !check_columns(analysis, predicate)) ||
        !cql_bind_predicate(binder, predicate))
        return false;
    unsigned restriction = restriction_of(predicate);
    if (is_token(predicate)) return restrict_column(analysis, analysis->table->column_count, restriction);
    if (predicate->left.kind == TERM_ELEMENT && predicate->left.parts[0].type->kind == CQL_SET)
        return cql_invalid(analysis->err, "The set %s cannot be subscripted", predicate->left.parts[0].name);
    analysis->element_tests += restriction == BY_ELEMENT;
    for (size_t i = 0; i < (restriction == BY_VALUE ? cql_column_span(predicate) : 1); i++)
        if (!restrict_column(analysis, cql_first_column(predicate) + i, restriction)) return false;
    return true;
}

/* ---- the predicates together ---- */

static size_t count_restricted(const struct analysis *analysis, size_t from, size_t to)
{
    size_t count = 0;
    for (size_t i = from; i < to; i++) count += analysis->restricted[i] != 0;
    return count;
}

static void find_access(struct analysis *analysis)
{
    const struct cql_table *table = analysis->table;
    struct cql_access *access = analysis->access;
    access->partitions_given = access->one_partition = true;
    for (size_t i = 0; i < table->partition_count; i++) {
        const struct predicate *fixing = cql_fixing(analysis->statement, i);
        if (fixing == NULL) access->partitions_given = false;
        if (fixing == NULL || fixing->op == OP_IN) access->one_partition = false;
    }
    access->fixed_count = table->partition_count;
    while (access->fixed_count < table->key_count && analysis->restricted[access->fixed_count] == BY_VALUE)
        access->fixed_count++;
    for (size_t i = 0; access->partitions_given && table->relation != NULL && i < access->fixed_count; i++)
        cql_fixing(analysis->statement, i)->enforced = true;
    access->has_clustering = count_restricted(analysis, table->partition_count, table->key_count) > 0;
    for (size_t i = table->key_count; i < table->column_count; i++)
        if (analysis->restricted[i] != 0 && !table->columns[i].is_static) access->has_regular = true;
}

/* The first restricted clustering column that the order of the rows does not help to find; key_count if there is none. */
static size_t first_filtered(const struct analysis *analysis)
{
    size_t column = analysis->access->fixed_count, end = analysis->table->key_count;
    if (column < end && (analysis->restricted[column] & BY_ELEMENT) == 0) column++;
    while (column < end && analysis->restricted[column] == 0) column++;
    return column;
}

static bool refuse_filtered(const struct analysis *analysis, size_t column)
{
    const char *name = analysis->table->columns[column].name;
    size_t before = analysis->access->fixed_count;
    if (analysis->restricted[column] == BY_ELEMENT)
        return cql_invalid(
            analysis->err,
            "Clustering columns can only be restricted with CONTAINS with a secondary index or filtering");
    return cql_invalid(
        analysis->err,
        analysis->restricted[before] != 0
            ? "Clustering column \"%s\" cannot be restricted (preceding column \"%s\" is restricted by a non-EQ relation)"
            : "PRIMARY KEY column \"%s\" cannot be restricted as preceding column \"%s\" is not restricted",
        name, analysis->table->columns[before].name);
}

static bool index_serves(const struct cql_index *index, const struct predicate *predicate)
{
    enum term_kind kind = predicate->left.kind;
    if (kind == TERM_TUPLE)
        return index->target == CQL_INDEX_WHOLE && predicate->op == OP_EQ && !cql_analyzes(index->analyzer) &&
               index->column - cql_first_column(predicate) < cql_column_span(predicate);
    if (kind < TERM_COLUMN || cql_first_column(predicate) != index->column) return false;
    if (predicate->op == OP_LIKE) return index->kind == INDEX_SASI;
    if (cql_is_bound(predicate))
        return kind == TERM_COLUMN && index->kind != INDEX_PLAIN && cql_is_native(predicate->left.type) &&
               !cql_is_string(predicate->left.type);
    switch (index->target) {
    case CQL_INDEX_WHOLE: return kind == TERM_COLUMN && predicate->op == OP_EQ && index->analyzer.delimiter == 0;
    case CQL_INDEX_VALUES: return kind == TERM_COLUMN && predicate->op == OP_CONTAINS;
    case CQL_INDEX_KEYS: return kind == TERM_COLUMN && predicate->op == OP_CONTAINS_KEY;
    default: return kind == TERM_ELEMENT && predicate->op == OP_EQ;
    }
}

/* SAI and SASI come before a plain index. */
static const struct cql_index *index_for(const struct cql_table *table, const struct predicate *predicate)
{
    const struct cql_index *found = NULL;
    for (size_t i = 0; !predicate->enforced && i < table->index_count; i++)
        if (index_serves(&table->indexes[i], predicate) && (found == NULL || table->indexes[i].kind >= found->kind))
            found = &table->indexes[i];
    return found;
}

/* One key of an index is better than a range of them, and so are given partitions. */
static bool choose_index(struct analysis *analysis)
{
    struct cql_access *access = analysis->access;
    for (size_t i = 0; i < analysis->statement->where_count; i++) {
        struct predicate *predicate = &analysis->statement->where[i];
        const struct cql_index *index = index_for(analysis->table, predicate);
        bool searches = predicate->op == OP_LIKE || cql_is_bound(predicate);
        if (index == NULL && predicate->op == OP_LIKE)
            return cql_invalid(analysis->err,
                               "LIKE restriction is only supported on properly indexed columns: %s has no SASI index",
                               predicate->left.name);
        if (index == NULL) continue;
        if (index->kind != INDEX_PLAIN && predicate->left.kind != TERM_TUPLE) predicate->index = index;
        if (searches ? access->index != NULL || access->partitions_given : access->index != NULL && !access->searches)
            continue;
        access->index = index;
        access->index_predicate = i;
        access->searches = searches;
    }
    return true;
}

/* Whether SAI or SASI indexes serve all the predicates that the key does not. */
static bool custom_indexes_serve(const struct analysis *analysis)
{
    const struct cql_access *access = analysis->access;
    for (size_t i = 0; i < analysis->statement->where_count; i++) {
        const struct predicate *predicate = &analysis->statement->where[i];
        bool is_slice = access->partitions_given && cql_is_bound(predicate) && predicate->left.kind <= TERM_COLUMN &&
                        access->fixed_count < analysis->table->key_count &&
                        cql_first_column(predicate) == access->fixed_count;
        if (predicate->index == NULL && !predicate->enforced && !is_token(predicate) && !is_slice) return false;
    }
    return true;
}

/* Without ALLOW FILTERING, at most one predicate may be left that the key does not serve, and an index must serve it. With SAI
 * or SASI there may be several. */
static bool check_reading(struct analysis *analysis)
{
    const struct cql_table *table = analysis->table;
    const struct cql_access *access = analysis->access;
    if (!choose_index(analysis)) return false;
    if (analysis->statement->allow_filtering || table->relation == NULL || custom_indexes_serve(analysis)) return true;
    size_t filtered = first_filtered(analysis);
    size_t left = count_restricted(analysis, table->key_count, table->column_count);
    if (!access->partitions_given) left += count_restricted(analysis, 0, table->key_count);
    else if (filtered < table->key_count) left += count_restricted(analysis, access->fixed_count, table->key_count);
    if (left == 0 || (left == 1 && access->index != NULL && analysis->element_tests <= 1)) return true;
    /* Tools and test suites know the following refusal by Cassandra's words. */
    bool partial_key = !access->partitions_given && count_restricted(analysis, 0, table->partition_count) > 0;
    if (filtered < table->key_count && access->index == NULL && !partial_key)
        return refuse_filtered(analysis, filtered);
    return cql_invalid(analysis->err,
                       "Cannot execute this query as it might involve data filtering and thus may have "
                       "unpredictable performance. If you want to execute this query despite the performance "
                       "unpredictability, use ALLOW FILTERING");
}

static bool refuse_missing(struct binder *binder, const struct analysis *analysis, size_t from, size_t to,
                           const char *what)
{
    const char *names = NULL;
    for (size_t i = from; i < to; i++) {
        const char *name = analysis->table->columns[i].name;
        if (analysis->restricted[i] == 0)
            names = names != NULL ? arena_printf(binder->context.arena, "%s, %s", names, name) : name;
    }
    return names == NULL || cql_invalid(analysis->err, "Some %s are missing: %s", what, names);
}

static bool check_writing(struct binder *binder, const struct analysis *analysis)
{
    const struct cql_table *table = analysis->table;
    const struct cql_statement *statement = analysis->statement;
    const char *verb = statement->kind == STATEMENT_DELETE ? "DELETE" : "UPDATE";
    if (analysis->restricted[table->column_count] != 0)
        return cql_invalid(analysis->err, "The token function cannot be used in WHERE clauses for %s statements", verb);
    if (analysis->element_tests > 0) return cql_invalid(analysis->err, "Cannot use %s with CONTAINS or LIKE", verb);
    if (!refuse_missing(binder, analysis, 0, table->partition_count, "partition key parts")) return false;
    if (!analysis->access->partitions_given)
        return cql_invalid(
            analysis->err,
            "Only EQ and IN relation are supported on the partition key (unless you use the token() function)");
    bool only_static = statement->changes_static && !statement->changes_regular && !statement->checks_regular;
    if (only_static && analysis->access->has_clustering && statement->kind != STATEMENT_INSERT)
        return cql_invalid(
            analysis->err,
            "Invalid restrictions on clustering columns since the %s statement modifies only static columns", verb);
    if (statement->kind != STATEMENT_DELETE && (!only_static || analysis->access->has_clustering) &&
        !refuse_missing(binder, analysis, table->partition_count, table->key_count, "clustering keys"))
        return false;
    if (first_filtered(analysis) < table->key_count) return refuse_filtered(analysis, first_filtered(analysis));
    for (size_t i = table->key_count; i < table->column_count; i++)
        if (analysis->restricted[i] != 0)
            return cql_invalid(analysis->err, "Non PRIMARY KEY columns found in where clause: %s",
                               table->columns[i].name);
    if (analysis->access->fixed_count == table->key_count || only_static) return true;
    if (statement->kind != STATEMENT_DELETE)
        return cql_invalid(analysis->err,
                           "Slice restrictions are not supported on the clustering columns in UPDATE statements");
    return !statement->changes_regular ||
           cql_invalid(analysis->err, "Range deletions are not supported for specific columns");
}

bool cql_bind_where(struct binder *binder, struct cql_statement *statement)
{
    struct arena *arena = binder->context.arena;
    statement->access = ARENA_NEW(arena, struct cql_access);
    struct analysis analysis = {binder->context.error, statement, binder->table, statement->access,
                                ARENA_ARRAY(arena, unsigned, binder->table->column_count + 1)};
    if (statement->where_count > PREDICATES_MAX)
        return cql_invalid(analysis.err, "WHERE can have %d relations", PREDICATES_MAX);
    for (size_t i = 0; i < statement->where_count; i++)
        if (!add_predicate(binder, &analysis, &statement->where[i])) return false;
    find_access(&analysis);
    return statement->kind == STATEMENT_SELECT ? check_reading(&analysis) : check_writing(binder, &analysis);
}
