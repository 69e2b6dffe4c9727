/* partition_bound.c - reads the key of PARTITION BY and the bounds of FOR VALUES.
 * SPDX-License-Identifier: Apache-2.0 */
#include <strings.h>

#include "scalar/value/scalar.h"
#include "scalar/value/type_io.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/types/collation.h"
#include "sql/parse/grammar.h"

static struct partitioning *partitioning_of(struct relation *table)
{
    if (table->partitioning == NULL) table->partitioning = ARENA_NEW(object_arena(table), struct partitioning);
    return table->partitioning;
}

/* Keys are compared as bytes. */
static bool check_collation(struct ddl *ddl, const struct relation *table, uint32_t type, uint32_t collation)
{
    const char *recipe;
    enum key_use use = table->partitioning->strategy == BY_RANGE && !type_sorts_by_key(type) ? KEY_FOR_ORDER
                                                                                             : KEY_FOR_INDEX;
    return collation_find_recipe(ddl, type, collation, use, &recipe) &&
           (recipe == NULL || sql_unsupported(ddl->err, "a key with this collation in PARTITION BY"));
}

static bool check_stored(struct ddl *ddl, const struct column *column)
{
    return column->generated_sql == NULL || sql_fail(ddl->err, "42P17", "cannot use generated column in partition key");
}

static bool read_column_key(struct ddl *ddl, struct relation *table, size_t index, const char *name)
{
    int position = relation_find_column(table, name);
    if (position < 0) return sql_fail(ddl->err, "42703", "column \"%s\" named in partition key does not exist", name);
    const struct column *column = &table->columns[position];
    table->partitioning->key_numbers[index] = column->number;
    return check_stored(ddl, column) && check_collation(ddl, table, column->type, column->collation);
}

static bool read_expression_key(struct ddl *ddl, struct relation *table, size_t index, PgQuery__Node *node)
{
    struct partition_expression *key = &table->partitioning->expressions[index];
    const struct row_expression_description *description;
    struct row_expression_options options = {.relation = table, .clause = "partition key expressions"};
    if (!expression_store(ddl, table, node, options, &key->sql, &description)) return false;
    key->type = description->type;
    if (!description->immutable)
        return sql_fail(ddl->err, "42P17", "functions in partition key expression must be marked IMMUTABLE");
    if (key->type == TYPE_RECORD || key->type == TYPE_UNKNOWN)
        return sql_fail(ddl->err, "42P16", "partition key column %zu has a pseudo-type", index + 1);
    if (type_is_collatable(key->type) && strstr(key->sql, " COLLATE ") != NULL)
        return sql_unsupported(ddl->err, "a collation in PARTITION BY");
    bool is_constant = true;
    for (size_t i = 0; i < table->column_count; i++) {
        if (!description->used_columns[i]) continue;
        is_constant = false;
        if (!check_stored(ddl, &table->columns[i]) ||
            !check_collation(ddl, table, key->type, table->columns[i].collation))
            return false;
    }
    return !is_constant || sql_fail(ddl->err, "42P17", "cannot use constant expression as partition key");
}

bool partition_read_key(struct ddl *ddl, struct relation *table, const PgQuery__PartitionSpec *spec)
{
    struct partitioning *partitioning = partitioning_of(table);
    const char *strategy = grammar_partition_strategy(spec);
    partitioning->strategy = strcasecmp(strategy, "hash") == 0    ? BY_HASH
                             : strcasecmp(strategy, "list") == 0  ? BY_LIST
                             : strcasecmp(strategy, "range") == 0 ? BY_RANGE
                                                                  : BY_NOTHING;
    if (partitioning->strategy == BY_NOTHING)
        return sql_fail(ddl->err, "22023", "unrecognized partitioning strategy \"%s\"", strategy);
    if (partitioning->strategy == BY_LIST && spec->n_part_params != 1)
        return sql_fail(ddl->err, "42P17", "cannot use \"list\" partition strategy with more than one column");
    if (spec->n_part_params > INDEX_KEYS_MAX)
        return sql_fail(ddl->err, "54011", "cannot partition using more than %d columns", INDEX_KEYS_MAX);
    for (size_t i = 0; i < spec->n_part_params; i++) {
        const PgQuery__PartitionElem *element = spec->part_params[i]->partition_elem;
        const PgQuery__ColumnRef *ref = NODE_IS(element->expr, COLUMN_REF) ? element->expr->column_ref : NULL;
        const char *name = ref != NULL && ref->n_fields == 1 && NODE_IS(ref->fields[0], STRING)
                               ? string_of(ref->fields[0])
                               : element->name;
        if (element->n_collation + element->n_opclass > 0)
            return sql_unsupported(ddl->err, "a collation or an operator class in PARTITION BY");
        *OBJECT_APPEND(table, partitioning->key_numbers, partitioning->key_count) = 0;
        if (*name == 0 && partitioning->expressions == NULL)
            partitioning->expressions = ARENA_ARRAY(object_arena(table), struct partition_expression,
                                                    spec->n_part_params);
        if (*name == 0) partitioning->edition = (uint8_t)ddl->txn->context.edition;
        if (!(*name != 0 ? read_column_key(ddl, table, i, name) : read_expression_key(ddl, table, i, element->expr)))
            return false;
        if (!type_is_ordered(partition_key_type(table, i)))
            return sql_fail(ddl->err, "42704", "the type of partition key %zu has no order", i + 1);
        if (partitioning->strategy == BY_RANGE && type_sorts_by_key(partition_key_type(table, i)))
            return sql_unsupported(ddl->err, "a key of this type in PARTITION BY RANGE");
    }
    return true;
}

struct bound_reader {
    struct ddl *ddl;
    const struct relation *parent;
    struct relation *table;
    struct buf key, shown;
};

static void show_value(struct bound_reader *reader, uint32_t type, struct value value)
{
    struct sql_context context = sql_txn_local_context(reader->ddl->txn, reader->ddl->arena, reader->ddl->err);
    context.style = (struct text_style){0};
    context.extra_float_digits = 1;
    struct buf text = {0};
    if (value.null) buf_put_text(&reader->shown, "NULL");
    else if (type == TYPE_BOOL) buf_put_text(&reader->shown, value.i != 0 ? "true" : "false");
    else if (type == TYPE_INT4 && value.i >= 0) buf_printf(&reader->shown, "%d", (int)value.i);
    else if (value_to_text(&context, type, value, &text)) sql_quote_literal(buf_view(&text), &reader->shown);
    buf_deinit(&text);
}

static bool read_value(struct bound_reader *reader, size_t index, PgQuery__Node *node, bool *out_null)
{
    struct ddl *ddl = reader->ddl;
    const struct relation *parent = reader->parent;
    struct column computed = {"the key", .type = partition_key_type(parent, index), .typmod = -1};
    const struct column *column = parent->partitioning->key_numbers[index] != 0
                                      ? &parent->columns[partition_key_column(parent, index)]
                                      : &computed;
    struct row_expression_options options = {NULL, "partition bound", column->type, column->typmod, column->name};
    const struct row_expression *expression;
    struct value value;
    if (!row_expression_bind(ddl->txn, node, &options, ddl->arena, &expression, ddl->err) ||
        !row_expression_eval(ddl->txn, expression, NULL, ddl->arena, &value, ddl->err))
        return false;
    value_encode_key(column->type, value, 0, &reader->key);
    show_value(reader, column->type, value);
    *out_null = value.null;
    return reader->shown.n < (1 << 20) || sql_fail(ddl->err, "54000", "the bound of the partition is too long");
}

static void keep_key(struct bound_reader *reader)
{
    struct partition_bound *bound = &reader->table->partitioning->bound;
    bound->keys = arena_grow(object_arena(reader->table), bound->keys, bound->key_count, sizeof *bound->keys);
    bound->keys[bound->key_count++] = bytes_of(arena_string(object_arena(reader->table), buf_view(&reader->key)),
                                               reader->key.n);
    buf_clear(&reader->key);
}

/* -1 for MINVALUE, 1 for MAXVALUE, else 0. */
static int infinity_of(const PgQuery__Node *node)
{
    if (!NODE_IS(node, COLUMN_REF) || node->column_ref->n_fields != 1 || !NODE_IS(node->column_ref->fields[0], STRING))
        return 0;
    const char *word = string_of(node->column_ref->fields[0]);
    return (strcmp(word, "maxvalue") == 0) - (strcmp(word, "minvalue") == 0);
}

static bool read_range_end(struct bound_reader *reader, const char *word, PgQuery__Node **nodes, size_t count)
{
    struct sql_error *err = reader->ddl->err;
    if (count != reader->parent->partitioning->key_count)
        return sql_fail(err, "42P16", "%s must specify exactly one value per partitioning column", word);
    buf_printf(&reader->shown, " %s (", word);
    for (size_t i = 0; i < count; i++) {
        int infinity = infinity_of(nodes[i]), before = i > 0 ? infinity_of(nodes[i - 1]) : 0;
        bool null = false;
        if (before != 0 && infinity != before)
            return sql_fail(err, "42804", "every bound following MINVALUE or MAXVALUE must be the same");
        buf_printf(&reader->shown, "%s%s", i > 0 ? ", " : "",
                   infinity > 0   ? "MAXVALUE"
                   : infinity < 0 ? "MINVALUE"
                                  : "");
        if (infinity > 0 && before == 0) buf_put_u8(&reader->key, 0xff);
        if (infinity == 0 && !read_value(reader, i, nodes[i], &null)) return false;
        if (null) return sql_fail(err, "42P17", "cannot specify NULL in range bound");
    }
    buf_put_u8(&reader->shown, ')');
    keep_key(reader);
    return true;
}

static bool read_bound(struct bound_reader *reader, const PgQuery__PartitionBoundSpec *spec)
{
    struct sql_error *err = reader->ddl->err;
    struct partition_bound *bound = &reader->table->partitioning->bound;
    enum partition_strategy strategy = reader->parent->partitioning->strategy;
    bound->is_default = spec->is_default;
    buf_put_text(&reader->shown, spec->is_default ? "DEFAULT" : "FOR VALUES");
    if (spec->is_default)
        return strategy != BY_HASH ||
               sql_fail(err, "42P16", "a hash-partitioned table may not have a default partition");
    if (spec->strategy[0] != (char)strategy)
        return sql_fail(err, "42P16", "invalid bound specification for a partition of \"%s\"", reader->parent->name);
    if (strategy == BY_HASH) {
        if (spec->modulus <= 0 || spec->remainder >= spec->modulus)
            return sql_fail(err, "42P16",
                            "the modulus of a hash partition must be positive, and its remainder less than that");
        bound->modulus = (uint32_t)spec->modulus;
        bound->remainder = (uint32_t)spec->remainder;
        buf_printf(&reader->shown, " WITH (modulus %u, remainder %u)", bound->modulus, bound->remainder);
        return true;
    }
    if (strategy == BY_RANGE)
        return read_range_end(reader, "FROM", spec->lowerdatums, spec->n_lowerdatums) &&
               read_range_end(reader, "TO", spec->upperdatums, spec->n_upperdatums) &&
               (bytes_compare(bound->keys[0], bound->keys[1]) < 0 ||
                sql_fail(err, "42P17", "empty range bound specified for partition \"%s\"", reader->table->name));
    if (spec->n_listdatums > PARTITIONS_MAX)
        return sql_fail(err, "54000", "a partition can list at most %d values", PARTITIONS_MAX);
    for (size_t i = 0; i < spec->n_listdatums; i++) {
        bool null;
        buf_put_text(&reader->shown, i == 0 ? " IN (" : ", ");
        if (!read_value(reader, 0, spec->listdatums[i], &null)) return false;
        keep_key(reader);
    }
    buf_put_u8(&reader->shown, ')');
    return true;
}

/* Of two moduli, one must divide the other. */
static bool overlap(enum partition_strategy strategy, const struct partition_bound *a, const struct partition_bound *b)
{
    if (a->is_default || b->is_default) return a->is_default && b->is_default;
    if (strategy == BY_RANGE)
        return bytes_compare(a->keys[0], b->keys[1]) < 0 && bytes_compare(b->keys[0], a->keys[1]) < 0;
    uint32_t smaller = MIN(a->modulus, b->modulus);
    if (strategy == BY_HASH)
        return MAX(a->modulus, b->modulus) % smaller != 0 || a->remainder % smaller == b->remainder % smaller;
    for (size_t i = 0; i < a->key_count; i++)
        if (partition_bound_holds(strategy, b, a->keys[i], true)) return true;
    return false;
}

bool partition_read_bound(struct ddl *ddl, const struct relation *parent, struct relation *table,
                          const PgQuery__PartitionBoundSpec *spec)
{
    struct bound_reader reader = {ddl, parent, table};
    struct partition_bound *bound = &partitioning_of(table)->bound;
    bool ok = read_bound(&reader, spec);
    bound->shown = arena_string(object_arena(table), buf_view(&reader.shown));
    buf_deinit(&reader.key);
    buf_deinit(&reader.shown);
    for (size_t i = 0; ok && i < partition_count(parent); i++) {
        const struct relation *other = partition_at(&ddl->txn->names, parent, i);
        if (overlap(parent->partitioning->strategy, bound, &other->partitioning->bound))
            return sql_fail(ddl->err, "42P17", "partition \"%s\" would overlap partition \"%s\"", table->name,
                            other->name);
        ok = sql_txn_poll(ddl->txn, ddl->err);
    }
    return ok;
}
