/* parts.c - assignment to a slice of an array, and to a subscript of a jsonb value.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/func_internal.h"
#include "scalar/value/jsonb.h"

/* ---- slices ---- */

struct slice {
    size_t count;
    int64_t lower[ARRAY_DIMENSIONS_MAX], upper[ARRAY_DIMENSIONS_MAX];
};

static bool fail_subscript(struct call *call, const char *message)
{
    return sql_fail(call->context->error, "2202E", "%s", message);
}

/* `bounds` has a lower and an upper bound for each dimension. One that was left out is INT32_MIN or INT32_MAX. */
static bool read_slice(struct call *call, struct value bounds, const struct array_shape *shape, struct slice *out)
{
    size_t given = array_count(bounds) / 2, dimensions = (size_t)shape->dimensions;
    if (given == 0 || given > (dimensions != 0 ? dimensions : ARRAY_DIMENSIONS_MAX))
        return fail_subscript(call, "wrong number of array subscripts");
    out->count = dimensions != 0 ? dimensions : given;
    for (size_t i = 0; i < out->count; i++) {
        struct value lower = i < given ? array_at(bounds, 2 * i) : value_int(INT32_MIN);
        struct value upper = i < given ? array_at(bounds, 2 * i + 1) : value_int(INT32_MAX);
        if (lower.null || upper.null)
            return sql_fail(call->context->error, "22004", "array subscript in assignment must not be null");
        if (dimensions == 0 && (lower.i == INT32_MIN || upper.i == INT32_MAX))
            return fail_subscript(call, "array slice subscript must provide both boundaries");
        int64_t last = (int64_t)shape->lower[i] + shape->length[i] - 1;
        out->lower[i] = lower.i == INT32_MIN ? shape->lower[i] : lower.i;
        out->upper[i] = upper.i == INT32_MAX ? last : upper.i;
        if (out->lower[i] > out->upper[i]) return fail_subscript(call, "upper bound cannot be less than lower bound");
        if (dimensions > 1 && (out->lower[i] < shape->lower[i] || out->upper[i] > last))
            return fail_subscript(call, "array subscript out of range");
    }
    return true;
}

/* An empty array becomes the slice, and one of one dimension grows to hold it. */
static bool assign_slice(struct call *call, const struct value *args, struct value *out)
{
    struct array_shape old = {type_element(call->result_type)};
    if (!args[0].null) old = array_shape(args[0]);
    if (args[1].null || args[2].null)
        return args[0].null ? array_make(call->context, old.element_type, NULL, 0, out) : give(out, args[0]);
    struct slice slice = {0};
    if (!read_slice(call, args[2], &old, &slice)) return false;
    struct array_shape shape = {old.element_type, (int32_t)slice.count};
    size_t total = 1, taken = 0;
    for (size_t i = 0; i < slice.count; i++) {
        int64_t first = slice.lower[i], end = slice.upper[i] + 1;
        if (old.dimensions != 0 && old.lower[i] < first) first = old.lower[i];
        if (old.dimensions != 0 && (int64_t)old.lower[i] + old.length[i] > end)
            end = (int64_t)old.lower[i] + old.length[i];
        total *= (size_t)(end - first);
        if (!value_check_size(call->context, total * sizeof(struct value))) return false;
        shape.lower[i] = (int32_t)first;
        shape.length[i] = (int32_t)(end - first);
    }
    struct value *elements = ARENA_ARRAY(call->context->arena, struct value, total);
    for (size_t position = 0; position < total; position++) {
        int32_t subscripts[ARRAY_DIMENSIONS_MAX];
        bool inside = true;
        for (size_t i = slice.count, rest = position; i-- > 0; rest /= (size_t)shape.length[i]) {
            subscripts[i] = shape.lower[i] + (int32_t)(rest % (size_t)shape.length[i]);
            inside = inside && subscripts[i] >= slice.lower[i] && subscripts[i] <= slice.upper[i];
        }
        if (inside && taken == array_count(args[1])) return fail_subscript(call, "source array too small");
        elements[position] = inside                ? array_at(args[1], taken++)
                             : old.dimensions != 0 ? array_subscript(args[0], subscripts, slice.count)
                                                   : value_null();
    }
    return array_make_shaped(call->context, &shape, elements, out);
}

/* ---- jsonb ---- */

struct assignment {
    struct sql_context *context;
    struct value path, replacement;
    struct jsonb_writer writer;
};

static bool put_assigned(struct assignment *to, struct bytes node, size_t level);

static bool put_object(struct assignment *to, struct bytes object, size_t level)
{
    struct bytes key = value_view(array_at(to->path, level)), member = {0};
    for (size_t i = 0; object.n != 0 && i < jsonb_count(object); i++) {
        if (bytes_equal(jsonb_key_at(object, i), key)) {
            member = jsonb_at(object, i);
            continue;
        }
        jsonb_member(&to->writer, jsonb_key_at(object, i));
        jsonb_put_node(&to->writer, jsonb_at(object, i));
    }
    jsonb_member(&to->writer, key);
    return put_assigned(to, member, level + 1);
}

/* A gap before a new element is filled with nulls. */
static bool put_array(struct assignment *to, struct bytes array, size_t level)
{
    int64_t count = array.n != 0 ? (int64_t)jsonb_count(array) : 0, target;
    if (!bytes_to_i64(value_view(array_at(to->path, level)), &target) || target != (int32_t)target)
        return sql_fail(to->context->error, "22P02", "path element at position %zu is not an integer", level + 1);
    if (target < -count)
        return sql_fail(to->context->error, "22023", "path element at position %zu is out of range", level + 1);
    if (target < 0) target += count;
    if (!value_check_size(to->context, to->writer.bytes.n + to->writer.members.n + (size_t)target * 64)) return false;
    for (int64_t i = 0; i < count || i <= target; i++) {
        struct bytes element = i < count ? jsonb_at(array, (size_t)i) : (struct bytes){0};
        jsonb_member(&to->writer, BYTES_LIT(""));
        if (i == target && !put_assigned(to, element, level + 1)) return false;
        if (i != target && i < count) jsonb_put_node(&to->writer, element);
        if (i != target && i >= count) jsonb_put_constant(&to->writer, JSON_KIND_NULL);
    }
    return true;
}

/* `node` is empty where the path leads to nothing yet. An integer step then makes an array, and any other an object. */
static bool put_assigned(struct assignment *to, struct bytes node, size_t level)
{
    if (level == array_count(to->path)) {
        if (to->replacement.null) jsonb_put_constant(&to->writer, JSON_KIND_NULL);
        else jsonb_put_node(&to->writer, value_view(to->replacement));
        return true;
    }
    int64_t number;
    struct value step = array_at(to->path, level);
    if (step.null) return sql_fail(to->context->error, "22004", "jsonb subscript in assignment must not be null");
    enum json_kind kind = node.n != 0                               ? jsonb_kind(node)
                          : bytes_to_i64(value_view(step), &number) ? JSON_KIND_ARRAY
                                                                    : JSON_KIND_OBJECT;
    if (kind < JSON_KIND_ARRAY) return sql_fail(to->context->error, "22023", "cannot replace existing key");
    struct jsonb_container container = jsonb_open(&to->writer, kind);
    if (!(kind == JSON_KIND_ARRAY ? put_array(to, node, level) : put_object(to, node, level))) return false;
    jsonb_close(&to->writer, container);
    return true;
}

static bool assign_jsonb(struct call *call, const struct value *args, struct value *out)
{
    struct assignment to = {call->context, args[2], args[1]};
    if (args[0].null || args[2].null) return give(out, value_null());
    if (array_count(args[2]) > JSON_NESTING_MAX)
        return sql_fail(call->context->error, "54001", "a jsonb path can have at most %d steps", JSON_NESTING_MAX);
    return jsonb_finish(call->context, put_assigned(&to, value_view(args[0]), 0), &to.writer, out);
}

/* The binder calls these with the old value, the new part, and the subscripts. */
const struct function part_functions[] = {
    SQL_FUNCTION("pg_assign_slice", assign_slice, TYPE_ANYARRAY, (TYPE_ANYARRAY, TYPE_ANYARRAY, TYPE_INT4_ARRAY),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("pg_assign_jsonb", assign_jsonb, TYPE_JSONB, (TYPE_JSONB, TYPE_JSONB, TYPE_TEXT_ARRAY),
                 .flags = FUNCTION_TAKES_NULL),
    {0},
};
