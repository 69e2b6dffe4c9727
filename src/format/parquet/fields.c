/* fields.c - shows the columns of a file as the table that it belongs to has them now.
 * SPDX-License-Identifier: Apache-2.0 */
#include <strings.h>

#include "format/parquet/parquet_internal.h"

struct matching {
    struct sql_context *context;
    bool by_id;
};

static bool is_named(const struct parquet_node *node, const struct parquet_field *field, bool in_any_case)
{
    for (size_t i = 0; i < field->stored_name_count; i++)
        if ((in_any_case ? strcasecmp : strcmp)(node->name, field->stored_names[i]) == 0) return true;
    return false;
}

/* Looks first where the field would be if the schema had never changed. */
static size_t find_child(const struct matching *m, const struct parquet_node *node, const struct parquet_field *field,
                         size_t likely)
{
    for (int in_any_case = 0; in_any_case <= (field->folds_case && !m->by_id); in_any_case++) {
        for (size_t i = 0; i < node->child_count; i++) {
            size_t at = (likely + i) % node->child_count;
            const struct parquet_node *child = &node->children[at];
            if (child->shown_name == NULL &&
                (m->by_id ? child->has_id && child->id == field->id : is_named(child, field, in_any_case)))
                return at;
        }
    }
    return PARQUET_ABSENT;
}

/* Writers often leave out what the table's schema says of a value. Its bytes are the same. */
static void annotate_leaf(struct parquet_node *leaf, uint32_t type)
{
    bool both_timestamps = (type == TYPE_TIMESTAMP || type == TYPE_TIMESTAMPTZ) &&
                           (leaf->type == TYPE_TIMESTAMP || leaf->type == TYPE_TIMESTAMPTZ);
    if (both_timestamps ||
        (leaf->type == TYPE_BYTEA && (type == TYPE_TEXT || (type == TYPE_UUID && leaf->width == 16))))
        leaf->type = type;
}

static bool match_node(const struct matching *m, struct parquet_node *node, const struct parquet_field *field);

/* `positions` is NULL below the top, where the reader writes the fields that the file lacks. */
static bool match_members(const struct matching *m, struct parquet_node *node, const struct parquet_field *fields,
                          size_t count, size_t *positions)
{
    node->is_matched = true;
    for (size_t i = 0; i < count; i++) {
        size_t at = find_child(m, node, &fields[i], i);
        if (positions != NULL) positions[i] = at;
        if (!sql_work(m->context, 16 * node->child_count)) return false;
        if (at != PARQUET_ABSENT) {
            node->children[at].shown_name = fields[i].name;
            if (!match_node(m, &node->children[at], &fields[i])) return false;
        } else if (positions == NULL) {
            if (fields[i].has_default) return sql_unsupported(m->context->error, "a default of a nested field");
            node->added = arena_grow(m->context->arena, (void *)node->added, node->added_count, sizeof *node->added);
            node->added[node->added_count++] = fields[i].name;
        }
    }
    return true;
}

static bool differs(const struct matching *m, const struct parquet_field *field)
{
    return sql_fail(m->context->error, "42804", "\"%s\" is not nested as the table's schema says", field->name);
}

/* One occurrence of the node. */
static bool match_present(const struct matching *m, struct parquet_node *node, const struct parquet_field *field)
{
    struct parquet_node *repeated = parquet_repeated_child(node);
    if (field->kind == PARQUET_SCALAR) {
        annotate_leaf(node, field->type);
        if (parquet_converts(node->type, field->type)) node->shown_type = field->type;
        return node->child_count == 0 || differs(m, field);
    }
    if (node->child_count == 0 || (field->kind == PARQUET_STRUCT) != (repeated == NULL)) return differs(m, field);
    if (field->kind == PARQUET_STRUCT) return match_members(m, node, field->children, field->child_count, NULL);
    if (field->kind == PARQUET_MAP)
        return repeated->child_count == 2 ? match_node(m, &repeated->children[0], &field->children[0]) &&
                                                match_node(m, &repeated->children[1], &field->children[1])
                                          : differs(m, field);
    return parquet_occurrence(node, repeated) == OCCURRENCE_ONLY_CHILD
               ? match_node(m, &repeated->children[0], &field->children[0])
               : match_present(m, repeated, &field->children[0]);
}

static bool match_node(const struct matching *m, struct parquet_node *node, const struct parquet_field *field)
{
    if (field->kind == PARQUET_ANY) return true;
    if (node->repetition != REPETITION_REPEATED) return match_present(m, node, field);
    return field->kind == PARQUET_LIST ? match_present(m, node, &field->children[0]) : differs(m, field);
}

bool parquet_converts(uint32_t from, uint32_t to)
{
    if (from == TYPE_INT4) return to == TYPE_INT8 || to == TYPE_NUMERIC || to == TYPE_FLOAT8;
    if (from == TYPE_INT8) return to == TYPE_NUMERIC || to == TYPE_INT4;
    return (from == TYPE_FLOAT4 && to == TYPE_FLOAT8) || (from == TYPE_DATE && to == TYPE_TIMESTAMP);
}

bool parquet_has_ids(const struct parquet_file *file)
{
    for (size_t i = 0; i < file->column_count; i++)
        if (file->root->children[i].has_id) return true;
    return false;
}

bool parquet_match(struct sql_context *context, struct parquet_file *file, const struct parquet_field *fields,
                   size_t count, bool by_id, size_t *out_positions)
{
    if (!match_members(&(struct matching){context, by_id}, file->root, fields, count, out_positions)) return false;
    for (size_t i = 0; i < file->column_count; i++)
        if (file->columns[i].type != TYPE_JSONB) file->columns[i].type = file->root->children[i].type;
    return true;
}
