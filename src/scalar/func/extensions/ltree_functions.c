/* ltree_functions.c - the operators and functions of the extension ltree.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "scalar/func/type_functions.h"
#include "scalar/value/ltree.h"

static bool is_ancestor(struct bytes above, struct bytes below)
{
    return above.n == 0 || (above.n <= below.n && memcmp(above.p, below.p, above.n) == 0 &&
                            (above.n == below.n || below.p[above.n] == '.'));
}

/* Of a path: its labels from `start` to before `end`. */
static struct bytes labels_between(struct bytes path, int64_t start, int64_t end)
{
    struct bytes label;
    for (int64_t i = 0; i < start && ltree_next_part(&path, '.', &label); i++) {
    }
    struct bytes rest = path, taken = bytes_of(path.p, 0);
    for (int64_t i = start; i < end && ltree_next_part(&rest, '.', &label); i++)
        taken.n = (size_t)(label.p + label.n - path.p);
    return taken;
}

/* ---- tests ---- */

enum { ABOVE, BELOW, MATCHES, TEST_MASK = 3, SWAPPED = 4, GIVES_PATH = 8 };

/* An argument is one value or an array of them. */
static bool list_of(struct call *call, const struct value *args, size_t position, const struct value **out,
                    size_t *out_count)
{
    bool is_array = type_is_array(call->argument_types[position]);
    *out = is_array ? array_elements(call->context->arena, args[position], 0) : &args[position];
    *out_count = is_array ? array_count(args[position]) : 1;
    if (is_array && array_shape(args[position]).dimensions > 1)
        return sql_fail(call->context->error, "2202E", "array must be one-dimensional");
    for (size_t i = 0; i < *out_count; i++)
        if ((*out)[i].null) return sql_fail(call->context->error, "22004", "array must not contain nulls");
    return true;
}

static bool find_path(struct call *call, const struct value *args, struct value *out)
{
    int variant = call->function->variant, test = variant & TEST_MASK;
    const struct value *paths, *others;
    size_t path_count, other_count, first = (variant & SWAPPED) != 0;
    if (!list_of(call, args, first, &paths, &path_count) || !list_of(call, args, 1 - first, &others, &other_count))
        return false;
    for (size_t i = 0; i < path_count; i++) {
        for (size_t k = 0; k < other_count; k++) {
            struct bytes path = value_view(paths[i]), other = value_view(others[k]);
            bool holds = test == ABOVE ? is_ancestor(path, other) : test == BELOW && is_ancestor(other, path);
            if (test == MATCHES && !ltree_matches(call->context, path, other, &holds)) return false;
            if (holds) return give(out, (variant & GIVES_PATH) != 0 ? paths[i] : value_bool(true));
        }
    }
    return give(out, (variant & GIVES_PATH) != 0 ? value_null() : value_bool(false));
}

/* ---- parts ---- */

static bool depth(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int((int64_t)ltree_depth(value_view(args[0]))));
}

static bool give_labels(struct call *call, struct value path, int64_t start, int64_t end, struct value *out)
{
    if (start < 0 || start >= (int64_t)ltree_depth(value_view(path)) || start > end)
        return sql_fail(call->context->error, "22023", "invalid positions");
    return give(out, value_bytes(labels_between(value_view(path), start, end)));
}

static bool subltree(struct call *call, const struct value *args, struct value *out)
{
    return give_labels(call, args[0], args[1].i, args[2].i, out);
}

static bool subpath(struct call *call, const struct value *args, struct value *out)
{
    int64_t count = (int64_t)ltree_depth(value_view(args[0])), start = args[1].i;
    int64_t length = call->argument_count > 2 ? args[2].i : LTREE_LEVELS_MAX;
    for (int times = 0; times < 2 && start < 0; times++) start += count; /* PostgreSQL 15 goes round twice */
    return give_labels(call, args[0], start, length < 0 ? count + length : start + length, out);
}

static bool position_of(struct call *call, const struct value *args, struct value *out)
{
    struct bytes rest = value_view(args[0]), wanted = value_view(args[1]), label;
    int64_t start = call->argument_count > 2 ? args[2].i : 0;
    if (start < 0) start += (int64_t)ltree_depth(rest);
    for (int64_t at = 0; wanted.n != 0 && rest.n != 0; at++, ltree_next_part(&rest, '.', &label)) {
        if (!sql_work(call->context, wanted.n)) return false;
        if (at >= start && is_ancestor(wanted, rest)) return give(out, value_int(at));
    }
    return give(out, value_int(-1));
}

static size_t shared_depth(struct bytes a, struct bytes b)
{
    size_t count = 0;
    for (struct bytes x, y; ltree_next_part(&a, '.', &x) && ltree_next_part(&b, '.', &y) && bytes_equal(x, y);) count++;
    return count;
}

/* No path counts as its own ancestor. */
static bool common_ancestor(struct call *call, const struct value *args, struct value *out)
{
    const struct value *paths = args;
    size_t count = call->argument_count, shared = LTREE_LEVELS_MAX;
    if (count == 1 && !list_of(call, args, 0, &paths, &count)) return false;
    if (count == 0) return give(out, value_null());
    for (size_t i = 0; i < count; i++) {
        if (paths[i].n == 0) return give(out, value_null());
        size_t with_first = shared_depth(value_view(paths[0]), value_view(paths[i]));
        size_t above = ltree_depth(value_view(paths[i])) - 1;
        shared = MIN(shared, with_first);
        shared = MIN(shared, above);
    }
    return give(out, value_bytes(labels_between(value_view(paths[0]), 0, (int64_t)shared)));
}

/* ---- making ---- */

static bool from_text(struct call *call, const struct value *args, struct value *out)
{
    return value_from_text(call->context, call->result_type, -1, value_view(args[0]), out);
}

static bool concatenate(struct call *call, const struct value *args, struct value *out)
{
    struct buf text = {0};
    struct value joined;
    buf_put_bytes(&text, value_view(args[0]));
    if (args[0].n != 0 && args[1].n != 0) buf_put_u8(&text, '.');
    buf_put_bytes(&text, value_view(args[1]));
    return value_from_buf(call->context, true, &text, &joined) && from_text(call, &joined, out);
}

enum { PATH = TYPE_LTREE, PATHS = TYPE_LTREE + 1, PATTERN = TYPE_LQUERY, PATTERNS = TYPE_LQUERY + 1 };
#define TEST(name, commuted_name, left, right, test)                            \
    SQL_OPERATOR(name, find_path, TYPE_BOOL, (left, right), .variant = (test)), \
        SQL_OPERATOR(commuted_name, find_path, TYPE_BOOL, (right, left), .variant = (test) | SWAPPED)

const struct function ltree_functions[] = {
    ORDERING_OPERATORS(PATH),
    TEST("@>", "<@", PATH, PATH, ABOVE),
    TEST("@>", "<@", PATHS, PATH, ABOVE),
    TEST("<@", "@>", PATHS, PATH, BELOW),
    TEST("~", "~", PATH, PATTERN, MATCHES),
    TEST("~", "~", PATHS, PATTERN, MATCHES),
    TEST("?", "?", PATH, PATTERNS, MATCHES),
    TEST("?", "?", PATHS, PATTERNS, MATCHES),
    SQL_OPERATOR("?@>", find_path, PATH, (PATHS, PATH), .variant = ABOVE | GIVES_PATH),
    SQL_OPERATOR("?<@", find_path, PATH, (PATHS, PATH), .variant = BELOW | GIVES_PATH),
    SQL_OPERATOR("?~", find_path, PATH, (PATHS, PATTERN), .variant = MATCHES | GIVES_PATH),
    SQL_OPERATOR("||", concatenate, PATH, (PATH, PATH)),
    SQL_OPERATOR("||", concatenate, PATH, (PATH, TYPE_TEXT)),
    SQL_OPERATOR("||", concatenate, PATH, (TYPE_TEXT, PATH)),
    SQL_FUNCTION("nlevel", depth, TYPE_INT4, (PATH)),
    SQL_FUNCTION("subltree", subltree, PATH, (PATH, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("subpath", subpath, PATH, (PATH, TYPE_INT4)),
    SQL_FUNCTION("subpath", subpath, PATH, (PATH, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("index", position_of, TYPE_INT4, (PATH, PATH)),
    SQL_FUNCTION("index", position_of, TYPE_INT4, (PATH, PATH, TYPE_INT4)),
    SQL_FUNCTION("lca", common_ancestor, PATH, (PATHS)),
    SQL_FUNCTION("lca", common_ancestor, PATH, (PATH, PATH), .flags = FUNCTION_VARIADIC),
    SQL_FUNCTION("text2ltree", from_text, PATH, (TYPE_TEXT)),
    SQL_FUNCTION("ltree2text", from_text, TYPE_TEXT, (PATH)),
    {0},
};
