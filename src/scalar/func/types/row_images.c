/* row_images.c - the operators *= and *<>, which tell whether two rows are identical and not only equal.
 * SPDX-License-Identifier: Apache-2.0
 *
 * They need no `=` of the fields' types, so a trigger's WHEN can use them on a table with json. NULLs are identical, and 1.0 is not 1.00. */
#include "scalar/func/support.h"
#include "scalar/value/array.h"
#include "scalar/value/row_types.h"

static bool values_are_identical(uint32_t type, struct value a, struct value b)
{
    struct buf left = {0}, right = {0};
    value_encode(type, a, &left);
    value_encode(type, b, &right);
    bool identical = bytes_equal(buf_view(&left), buf_view(&right));
    buf_deinit(&left);
    buf_deinit(&right);
    return identical;
}

/* The names of the fields do not count. */
static bool rows_are_identical(struct sql_context *context, struct value a, struct value b, bool *out)
{
    *out = true;
    for (size_t i = 0; *out && i < record_count(a) && i < record_count(b); i++) {
        struct value left = record_at(a, i), right = record_at(b, i);
        uint32_t type = record_type_at(a, i);
        if (left.null || right.null) {
            *out = left.null && right.null;
        } else if (!row_fields_agree(type, record_type_at(b, i))) {
            return sql_fail(context->error, "42804",
                            "cannot compare dissimilar column types %s and %s at record column %zu",
                            type_format(context, type, -1), type_format(context, record_type_at(b, i), -1), i + 1);
        } else if (!type_is_row(type)) {
            *out = values_are_identical(type, left, right);
        } else if (!rows_are_identical(context, left, right, out)) {
            return false;
        }
    }
    return !*out || record_count(a) == record_count(b) ||
           sql_fail(context->error, "42804", "cannot compare record types with different numbers of columns");
}

/* The variant negates the result. */
static bool compare_images(struct call *call, const struct value *args, struct value *out)
{
    bool identical;
    return rows_are_identical(call->context, args[0], args[1], &identical) &&
           give(out, value_bool(identical != (call->function->variant != 0)));
}

const struct function row_image_functions[] = {
    SQL_OPERATOR("*=", compare_images, TYPE_BOOL, (TYPE_RECORD, TYPE_RECORD), .variant = false),
    SQL_OPERATOR("*<>", compare_images, TYPE_BOOL, (TYPE_RECORD, TYPE_RECORD), .variant = true),
    {0},
};
