/* row_types.c - finds row values that cannot be compared with each other.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/row_types.h"

#include "scalar/value/array.h"

static bool is_whole_number(uint32_t type) { return type == TYPE_INT2 || type == TYPE_INT4 || type == TYPE_INT8; }
static bool is_plain_text(uint32_t type) { return type == TYPE_TEXT || type == TYPE_VARCHAR || type == TYPE_NAME; }

bool row_fields_agree(uint32_t a, uint32_t b)
{
    return a == b || (is_whole_number(a) && is_whole_number(b)) || (is_plain_text(a) && is_plain_text(b));
}

static void note_row(struct row_checker *checker, struct row_types *seen, struct value row)
{
    if (seen->fields == NULL) {
        seen->count = record_count(row);
        seen->fields = ARENA_ARRAY(checker->arena, struct row_types, seen->count + 1);
    }
    checker->failed = seen->count != record_count(row);
    for (size_t i = 0; !checker->failed && i < seen->count; i++) {
        struct row_types *field = &seen->fields[i];
        struct value value = record_at(row, i);
        uint32_t type = record_type_at(row, i);
        if (value.null) continue;
        if (field->type == TYPE_NONE) field->type = type;
        if (row_fields_agree(field->type, type)) row_types_note(checker, field, type_representation(type), value);
        else *checker = (struct row_checker){checker->arena, true, i + 1, {field->type, type}};
    }
}

void row_types_note(struct row_checker *checker, struct row_types *seen, enum representation representation,
                    struct value value)
{
    if (value.null || checker->failed) return;
    if (representation == REPR_RECORD) note_row(checker, seen, value);
    if (representation != REPR_ARRAY || array_element_type(value) != TYPE_RECORD) return;
    for (size_t i = 0; i < array_count(value); i++) row_types_note(checker, seen, REPR_RECORD, array_at(value, i));
}

bool row_checker_fail(const struct row_checker *checker, struct sql_context *context)
{
    if (checker->column == 0)
        return sql_fail(context->error, "42804", "cannot compare record types with different numbers of columns");
    return sql_fail(context->error, "42804", "cannot compare dissimilar column types %s and %s at record column %zu",
                    type_format(context, checker->types[0], -1), type_format(context, checker->types[1], -1),
                    checker->column);
}

bool row_types_check(struct sql_context *context, const uint32_t *types, uint32_t type, const struct value *values,
                     size_t count)
{
    struct row_checker checker = {context->arena};
    struct row_types seen = {0};
    for (size_t i = 0; i < count; i++)
        row_types_note(&checker, &seen, type_representation(types != NULL ? types[i] : type), values[i]);
    return row_checker_ok(&checker, context);
}
