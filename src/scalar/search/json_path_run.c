/* json_path_run.c - applies JSON paths to jsonb values: jsonb_path_query and its kin, @? and @@.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each step passes each of its results on to the next, so the first result is known before a later one can fail. An error
 * of class 22 is about the data: a predicate turns it into `unknown`, and `silent` hides it. Others end the statement. */
#include <math.h>

#include "scalar/func/regex/regex.h"
#include "scalar/search/json_path.h"
#include "scalar/search/json_path_moment.h"
#include "scalar/value/numeric.h"

enum { DEPTH_MAX = 250 };
enum outcome { GO_ON, ENOUGH, FAILED };
enum truth { IS_FALSE, IS_TRUE, IS_UNKNOWN };

struct results {
    struct bytes *items;
    size_t count;
    bool first_only;
    bool unwraps; /* an array gives its elements */
};

struct run {
    struct sql_context *context;
    struct bytes root, variables, current;
    bool lax;
    bool lenient; /* what has the wrong structure gives no result, and no error */
    int64_t last; /* the last subscript of the innermost array */
    unsigned depth;
    bool uses_zone; /* the function's name ends in _tz, or it is one of SQL/JSON */
    bool broken;    /* by an error that nothing hides */
};

static enum outcome evaluate(struct run *run, struct path_node *node, struct bytes item, bool unwrap,
                             struct results *out);

static enum outcome failed(struct run *run)
{
    run->broken = run->broken || strncmp(run->context->error->sqlstate, "22", 2) != 0;
    return FAILED;
}

static enum outcome fail(struct run *run, const char *sqlstate, const char *message)
{
    sql_error_set(run->context->error, sqlstate, "%s", message);
    return failed(run);
}

static enum outcome misfit(struct run *run, const char *sqlstate, const char *message)
{
    return run->lenient ? GO_ON : fail(run, sqlstate, message);
}

static bool is_array(struct bytes item) { return jsonb_kind(item) == JSON_KIND_ARRAY; }
static bool is_string(struct bytes item) { return jsonb_kind(item) == JSON_KIND_STRING && !item_is_moment(item); }

/* Gives the item to `node`, or to the results if that is NULL. */
static enum outcome pass_on(struct run *run, struct path_node *node, struct bytes item, struct results *out)
{
    if (node != NULL) return evaluate(run, node, item, run->lax, out);
    bool spread = out->unwraps && is_array(item);
    for (size_t i = 0; i < (spread ? jsonb_count(item) : 1); i++) {
        if (!value_check_size(run->context, out->count * sizeof item) || !sql_work(run->context, 16))
            return failed(run);
        out->items = arena_grow(run->context->arena, out->items, out->count, sizeof item);
        out->items[out->count++] = spread ? jsonb_at(item, i) : item;
    }
    return out->first_only ? ENOUGH : GO_ON;
}

static enum outcome pass_number(struct run *run, struct path_node *node, struct value number, struct results *out)
{
    return pass_on(run, node, json_of_number(run->context->arena, number), out);
}

static enum outcome pass_members(struct run *run, struct path_node *node, struct bytes container, struct results *out)
{
    enum outcome outcome = GO_ON;
    for (size_t i = 0; outcome == GO_ON && i < jsonb_count(container); i++)
        outcome = pass_on(run, node, jsonb_at(container, i), out);
    return outcome;
}

/* ---- predicates ---- */

static enum truth compare(struct run *run, enum path_kind kind, struct bytes a, struct bytes b)
{
    enum json_kind left = jsonb_kind(a), right = jsonb_kind(b);
    bool booleans = MIN(left, right) >= JSON_KIND_FALSE && MAX(left, right) <= JSON_KIND_TRUE;
    if (left != right && (left == JSON_KIND_NULL || right == JSON_KIND_NULL))
        return kind == PATH_NOT_EQUAL ? IS_TRUE : IS_FALSE;
    if ((left != right && !booleans) || jsonb_is_container(a) || item_is_moment(a) != item_is_moment(b))
        return IS_UNKNOWN;
    struct value compared = value_null();
    if (!item_is_moment(a)) compared = value_int(jsonb_compare(a, b));
    else if (!moment_compare(run->context, a, b, run->uses_zone, &compared)) run->broken = true;
    if (compared.null) return IS_UNKNOWN;
    int64_t order = compared.i;
    bool holds = kind == PATH_EQUAL           ? order == 0
                 : kind == PATH_NOT_EQUAL     ? order != 0
                 : kind == PATH_LESS          ? order < 0
                 : kind == PATH_GREATER       ? order > 0
                 : kind == PATH_LESS_OR_EQUAL ? order <= 0
                                              : order >= 0;
    return holds ? IS_TRUE : IS_FALSE;
}

static enum truth test_pair(struct run *run, struct path_node *node, struct bytes a, struct bytes b)
{
    run->broken = run->broken || !sql_work(run->context, 32 + MIN(a.n, b.n));
    if (node->kind < PATH_STARTS_WITH) return compare(run, node->kind, a, b);
    if (!is_string(a) || !is_string(b)) return IS_UNKNOWN;
    bool holds = a.n >= b.n && memcmp(a.p, b.p, b.n) == 0;
    if (node->kind == PATH_LIKE_REGEX) {
        struct regex *regex = path_regex(run->context, node);
        run->broken = run->broken || regex == NULL || !regex_search(run->context, regex, jsonb_string(a), 0, &holds);
    }
    return holds ? IS_TRUE : IS_FALSE;
}

/* It holds if it does for any pair of items. In strict mode, one pair that can't be compared makes it unknown. */
static enum truth test_pairs(struct run *run, struct path_node *node, struct bytes item)
{
    struct results left = {.unwraps = run->lax}, right = {.unwraps = run->lax && node->kind != PATH_STARTS_WITH};
    if (pass_on(run, node->left, item, &left) == FAILED ||
        (node->right != NULL && pass_on(run, node->right, item, &right) == FAILED))
        return IS_UNKNOWN;
    enum truth result = IS_FALSE;
    for (size_t l = 0; l < left.count && !run->broken; l++) {
        for (size_t r = 0; r < (node->right != NULL ? right.count : 1) && !run->broken; r++) {
            enum truth truth = test_pair(run, node, left.items[l],
                                         node->right != NULL ? right.items[r] : left.items[l]);
            if (truth == (run->lax ? IS_TRUE : IS_UNKNOWN)) return truth;
            if (truth != IS_FALSE) result = truth;
        }
    }
    return result;
}

static enum truth test(struct run *run, struct path_node *node, struct bytes item)
{
    if (node->kind == PATH_EXISTS) {
        struct results found = {.first_only = run->lax};
        return pass_on(run, node->left, item, &found) == FAILED ? IS_UNKNOWN : found.count != 0 ? IS_TRUE : IS_FALSE;
    }
    if (node->kind > PATH_AND && node->kind < PATH_NOT) return test_pairs(run, node, item);
    run->depth++;
    enum truth left = test(run, node->left, item), decisive = node->kind == PATH_OR ? IS_TRUE : IS_FALSE;
    enum truth right = node->right != NULL && left != decisive && !run->broken ? test(run, node->right, item) : left;
    run->depth--;
    if (node->kind == PATH_IS_UNKNOWN) return left == IS_UNKNOWN ? IS_TRUE : IS_FALSE;
    if (node->kind == PATH_NOT) return left == IS_UNKNOWN ? left : left == IS_TRUE ? IS_FALSE : IS_TRUE;
    return right == decisive || right == IS_UNKNOWN ? right : left;
}

/* ---- arithmetic and methods ---- */

static bool one_number(struct run *run, struct path_node *node, struct bytes item, bool unwraps, const char *sqlstate,
                       struct value *out)
{
    struct results found = {.unwraps = unwraps};
    if (pass_on(run, node, item, &found) == FAILED) return false;
    if (found.count == 1 && jsonb_kind(found.items[0]) == JSON_KIND_NUMBER)
        return give(out, jsonb_number(found.items[0]));
    return sql_fail(run->context->error, sqlstate,
                    "an operand or subscript in a JSON path is not a single numeric value");
}

__attribute__((noinline)) static enum outcome calculate(struct run *run, struct path_node *node, struct bytes item,
                                                        struct results *out)
{
    static bool (*const operations[])(struct sql_context *, struct value, struct value, struct value *) = {
        numeric_add, numeric_subtract, numeric_multiply, numeric_divide, numeric_modulo};
    struct value a, b, result;
    if (node->right != NULL) {
        if (!one_number(run, node->left, item, run->lax, "22038", &a) ||
            !one_number(run, node->right, item, run->lax, "22038", &b) ||
            !operations[node->kind - PATH_ADD](run->context, a, b, &result))
            return failed(run);
        return pass_number(run, node->next, result, out);
    }
    struct results operands = {.unwraps = run->lax};
    enum outcome outcome = pass_on(run, node->left, item, &operands);
    for (size_t i = 0; outcome == GO_ON && i < operands.count; i++) {
        if (jsonb_kind(operands.items[i]) != JSON_KIND_NUMBER && out->first_only && node->next == NULL) continue;
        if (jsonb_kind(operands.items[i]) != JSON_KIND_NUMBER)
            return fail(run, "2203B", "operand of unary jsonpath operator is not a numeric value");
        a = jsonb_number(operands.items[i]);
        outcome = pass_number(run, node->next, node->kind == PATH_MINUS ? numeric_negate(run->context->arena, a) : a,
                              out);
    }
    return outcome;
}

__attribute__((noinline)) static enum outcome convert(struct run *run, struct path_node *node, struct bytes item,
                                                      struct results *out)
{
    struct sql_context *context = run->context;
    struct value number;
    if (node->kind == PATH_DOUBLE && is_string(item)) {
        if (!float_parse(context, TYPE_FLOAT8, jsonb_string(item), &number) || !isfinite(number.f))
            return fail(
                run, "22036",
                "string argument of jsonpath item method .double() is not a valid representation of a double precision number");
        return numeric_from_float(context, number.f, 15, &number) ? pass_number(run, node->next, number, out)
                                                                  : failed(run);
    }
    if (jsonb_kind(item) != JSON_KIND_NUMBER)
        return fail(run, "22036", "this jsonpath item method can only be applied to a numeric value");
    number = jsonb_number(item);
    if (node->kind == PATH_DOUBLE && !isfinite(numeric_to_double(number)))
        return fail(run, "22036",
                    "numeric argument of jsonpath item method .double() is out of range for type double precision");
    if (node->kind == PATH_ABS && numeric_sign(number) < 0) number = numeric_negate(context->arena, number);
    if ((node->kind == PATH_FLOOR || node->kind == PATH_CEILING) &&
        !numeric_round(context, number, 0, node->kind == PATH_FLOOR ? ROUND_FLOOR : ROUND_CEILING, &number))
        return failed(run);
    return pass_number(run, node->next, number, out);
}

/* The id of an object is its offset in the document, or -1 if it lies outside. */
__attribute__((noinline)) static bool make_pair(struct run *run, struct bytes object, size_t position,
                                                struct value *out)
{
    struct jsonb_writer writer = {0};
    struct jsonb_container pair = jsonb_open(&writer, JSON_KIND_OBJECT);
    uintptr_t offset = (uintptr_t)object.p - (uintptr_t)run->root.p;
    jsonb_member(&writer, BYTES_LIT("id"));
    jsonb_put_number(&writer, value_int(offset < run->root.n ? (int64_t)offset : -1));
    jsonb_member(&writer, BYTES_LIT("key"));
    jsonb_put_string(&writer, jsonb_key_at(object, position));
    jsonb_member(&writer, BYTES_LIT("value"));
    jsonb_put_node(&writer, jsonb_at(object, position));
    jsonb_close(&writer, pair);
    return jsonb_finish(run->context, true, &writer, out);
}

static enum outcome pass_pairs(struct run *run, struct path_node *next, struct bytes item, struct results *out)
{
    if (jsonb_kind(item) != JSON_KIND_OBJECT)
        return fail(run, "2203C", "jsonpath item method .keyvalue() can only be applied to an object");
    enum outcome outcome = GO_ON;
    struct value pair;
    for (size_t i = 0; outcome == GO_ON && i < jsonb_count(item); i++)
        outcome = make_pair(run, item, i, &pair) ? pass_on(run, next, value_view(pair), out) : failed(run);
    return outcome;
}

/* ---- accessors ---- */

static bool subscript(struct run *run, struct path_node *node, struct bytes item, int64_t last, int64_t *out)
{
    int64_t outer = run->last;
    struct value number;
    run->last = last;
    bool ok = one_number(run, node, item, false, "22033", &number) &&
              numeric_round(run->context, number, 0, ROUND_TOWARD_ZERO, &number);
    run->last = outer;
    return ok && ((numeric_as_int64(number, out) && *out == (int32_t)*out) ||
                  sql_fail(run->context->error, "22033", "jsonpath array subscript is out of integer range"));
}

__attribute__((noinline)) static enum outcome pass_elements(struct run *run, struct path_node *node, struct bytes item,
                                                            struct results *out)
{
    if (!is_array(item) && !run->lax)
        return misfit(run, "22039", "jsonpath array accessor can only be applied to an array");
    if (node->kind == PATH_ANY_ELEMENT) return (is_array(item) ? pass_members : pass_on)(run, node->next, item, out);
    int64_t last = is_array(item) ? (int64_t)jsonb_count(item) - 1 : 0, from, to;
    enum outcome outcome = GO_ON;
    for (struct path_node *range = node->left; outcome == GO_ON && range != NULL; range = range->next) {
        if (!subscript(run, range->left, item, last, &from)) return failed(run);
        to = from;
        if (range->right != NULL && !subscript(run, range->right, item, last, &to)) return failed(run);
        if (from < 0 || from > to || to > last)
            outcome = misfit(run, "22033", "jsonpath array subscript is out of bounds");
        for (int64_t i = MAX(from, (int64_t)0); outcome == GO_ON && i <= MIN(to, last); i++)
            outcome = pass_on(run, node->next, is_array(item) ? jsonb_at(item, (size_t)i) : item, out);
    }
    return outcome;
}

/* .**{last} gives the leaves. */
static enum outcome descend(struct run *run, struct path_node *node, struct bytes item, uint32_t level,
                            struct results *out)
{
    bool leaf = node->first == UINT32_MAX && node->last == UINT32_MAX && level > 0 && !jsonb_is_container(item);
    if (!sql_work(run->context, 16)) return failed(run);
    enum outcome outcome = level >= node->first || leaf ? pass_on(run, node->next, item, out) : GO_ON;
    run->depth++;
    for (size_t i = 0; outcome == GO_ON && level < node->last && jsonb_is_container(item) && i < jsonb_count(item); i++)
        outcome = descend(run, node, jsonb_at(item, i), level + 1, out);
    run->depth--;
    return outcome;
}

static enum outcome pass_member(struct run *run, struct path_node *node, struct bytes item, struct results *out)
{
    struct bytes member;
    if (jsonb_kind(item) != JSON_KIND_OBJECT)
        return misfit(run, node->kind == PATH_KEY ? "2203A" : "2203C",
                      "jsonpath member accessor can only be applied to an object");
    if (node->kind == PATH_ANY_KEY) return pass_members(run, node->next, item, out);
    if (jsonb_find(item, node->text, &member)) return pass_on(run, node->next, member, out);
    if (run->lenient) return GO_ON;
    sql_error_set(run->context->error, "2203A", "JSON object does not contain key \"%.*s\"", SHOWN(node->text));
    return FAILED;
}

static enum outcome apply_step(struct run *run, struct path_node *node, struct bytes item, struct results *out)
{
    static const char *const types[] = {"null", "string", "number", "boolean", "boolean", "array", "object"};
    struct bytes other = run->current;
    bool flag = run->lenient;
    enum outcome outcome;
    switch (node->kind) {
    case PATH_LITERAL: return pass_on(run, node->next, node->text, out);
    case PATH_ROOT: return pass_on(run, node->next, run->root, out);
    case PATH_CURRENT: return pass_on(run, node->next, run->current, out);
    case PATH_LAST: return pass_number(run, node->next, value_int(run->last), out);
    case PATH_VARIABLE:
        if (run->variables.n != 0 && jsonb_find(run->variables, node->text, &other))
            return pass_on(run, node->next, other, out);
        sql_error_set(run->context->error, "42704", "could not find jsonpath variable \"%.*s\"", SHOWN(node->text));
        return failed(run);
    case PATH_KEY:
    case PATH_ANY_KEY: return pass_member(run, node, item, out);
    case PATH_ANY_ELEMENT:
    case PATH_ELEMENTS: return pass_elements(run, node, item, out);
    case PATH_DESCENDANTS:
        run->lenient = true;
        outcome = descend(run, node, item, 0, out);
        run->lenient = flag;
        return outcome;
    case PATH_FILTER:
        run->current = item;
        flag = test(run, node->left, item) == IS_TRUE;
        run->current = other;
        return run->broken ? FAILED : flag ? pass_on(run, node->next, item, out) : GO_ON;
    case PATH_TYPE:
        other = bytes_str(item_is_moment(item) ? type_info(moment_type(item))->sql_name : types[jsonb_kind(item)]);
        return pass_on(run, node->next, json_of_string(run->context->arena, other), out);
    case PATH_SIZE:
        if (!is_array(item) && !run->lax)
            return misfit(run, "22039", "jsonpath item method .size() can only be applied to an array");
        return pass_number(run, node->next, value_int(is_array(item) ? (int64_t)jsonb_count(item) : 1), out);
    case PATH_KEYVALUE: return pass_pairs(run, node->next, item, out);
    case PATH_DATETIME:
        if (!is_string(item))
            return fail(run, "22031", "jsonpath item method .datetime() can only be applied to a string");
        if (!moment_read(run->context, jsonb_string(item), node->text, run->uses_zone, &other)) return failed(run);
        return pass_on(run, node->next, other, out);
    default: break;
    }
    if (node->kind >= PATH_BIGINT)
        return path_convert(run->context, node, item, run->uses_zone, &other) ? pass_on(run, node->next, other, out)
                                                                              : failed(run);
    if (!path_is_predicate(node)) return (node->kind < PATH_LITERAL ? calculate : convert)(run, node, item, out);
    enum truth truth = test(run, node, item);
    other = json_of_constant(truth == IS_TRUE ? JSON_KIND_TRUE : truth == IS_FALSE ? JSON_KIND_FALSE : JSON_KIND_NULL);
    return run->broken ? FAILED : pass_on(run, node->next, other, out);
}

/* With `unwrap`, a step that is meant for objects or scalars is applied to each element of an array. */
static enum outcome evaluate(struct run *run, struct path_node *node, struct bytes item, bool unwrap,
                             struct results *out)
{
    if (run->depth > DEPTH_MAX) return fail(run, "54001", "the JSON path is nested too deeply");
    if (!sql_work(run->context, 64) || !arena_check(run->context->arena, 0, run->context->error)) return failed(run);
    enum path_kind kind = node->kind;
    unwrap = unwrap && is_array(item) &&
             (kind == PATH_KEY || kind == PATH_ANY_KEY || kind == PATH_FILTER || kind >= PATH_ABS);
    run->depth++;
    enum outcome outcome = unwrap ? GO_ON : apply_step(run, node, item, out);
    for (size_t i = 0; unwrap && outcome == GO_ON && i < jsonb_count(item); i++)
        outcome = evaluate(run, node, jsonb_at(item, i), false, out);
    run->depth--;
    return outcome;
}

/* ---- functions: (target, path [, variables [, silent]]) ---- */

struct kept_path {
    struct bytes text;
    struct json_path path;
};

/* Only a call site's first path is kept, as with regular expressions. */
static const struct json_path *path_of(struct call *call, struct bytes text)
{
    struct kept_path *kept = call->cache;
    if (kept != NULL && bytes_equal(kept->text, text)) return &kept->path;
    struct sql_context context = *call->context;
    bool keep = kept == NULL && call->cache_arena != NULL && text.n < 1024;
    if (keep) context.arena = call->cache_arena;
    kept = ARENA_NEW(context.arena, struct kept_path);
    kept->text = bytes_of(arena_copy(context.arena, text.p, text.n), text.n);
    if (!json_path_parse(&context, text, &kept->path)) return NULL;
    if (keep) call->cache = kept;
    return &kept->path;
}

enum path_outcome json_path_apply(struct call *call, struct bytes target, struct bytes path, struct bytes variables,
                                  struct path_items *out)
{
    const struct json_path *parsed = path_of(call, path);
    if (parsed == NULL) return PATH_FAILED;
    struct run run = {call->context,    target, variables, .lax = !parsed->strict, .lenient = !parsed->strict,
                      .uses_zone = true};
    struct results found = {.first_only = out->first_only && run.lax};
    if (pass_on(&run, parsed->root, target, &found) == FAILED) return run.broken ? PATH_FAILED : PATH_BAD_DATA;
    out->items = found.items;
    out->count = found.count;
    return PATH_SUCCEEDED;
}

static bool is_silent(const struct call *call, const struct value *args)
{
    return call->function->kind == FUNCTION_OPERATOR || (call->argument_count > 3 && args[3].i != 0);
}

/* *out_hidden tells that an error was hidden. The results are then those before it. */
static bool query(struct call *call, const struct value *args, struct results *out, bool *out_hidden)
{
    const struct json_path *path = path_of(call, value_view(args[1]));
    if (path == NULL) return false;
    struct run run = {call->context, value_view(args[0]), .lax = !path->strict, .lenient = !path->strict,
                      .uses_zone = (call->function->flags & FUNCTION_STABLE) != 0};
    if (call->argument_count > 2) run.variables = value_view(args[2]);
    if (run.variables.n != 0 && jsonb_kind(run.variables) != JSON_KIND_OBJECT)
        return sql_fail(call->context->error, "22023", "\"vars\" argument is not an object");
    out->first_only = out->first_only && run.lax;
    *out_hidden = pass_on(&run, path->root, run.root, out) == FAILED;
    for (size_t i = 0; i < out->count; i++)
        if (item_is_moment(out->items[i])) out->items[i] = moment_to_string(call->context, out->items[i]);
    return !*out_hidden || (!run.broken && is_silent(call, args));
}

static bool path_exists(struct call *call, const struct value *args, struct value *out)
{
    struct results found = {.first_only = true};
    bool hidden;
    return query(call, args, &found, &hidden) && give(out, hidden ? value_null() : value_bool(found.count != 0));
}

static bool path_match(struct call *call, const struct value *args, struct value *out)
{
    struct results found = {0};
    bool hidden;
    if (!query(call, args, &found, &hidden)) return false;
    enum json_kind kind = found.count == 1 ? jsonb_kind(found.items[0]) : JSON_KIND_ARRAY;
    if (kind == JSON_KIND_TRUE || kind == JSON_KIND_FALSE) return give(out, value_bool(kind == JSON_KIND_TRUE));
    if (kind == JSON_KIND_NULL || is_silent(call, args)) return give(out, value_null());
    return sql_fail(call->context->error, "22038", "single boolean result is expected");
}

static bool path_query_first(struct call *call, const struct value *args, struct value *out)
{
    struct results found = {0};
    bool hidden;
    return query(call, args, &found, &hidden) &&
           give(out, found.count != 0 ? value_copy(call->context->arena, value_bytes(found.items[0])) : value_null());
}

bool path_items_to_array(struct sql_context *context, const struct bytes *items, size_t count, struct value *out)
{
    struct jsonb_writer writer = {0};
    size_t size = 0;
    for (size_t i = 0; i < count; i++) size += items[i].n;
    bool ok = value_check_size(context, size);
    struct jsonb_container array = jsonb_open(&writer, JSON_KIND_ARRAY);
    for (size_t i = 0; ok && i < count; i++) {
        jsonb_member(&writer, BYTES_LIT(""));
        jsonb_put_node(&writer, item_is_moment(items[i]) ? moment_to_string(context, items[i]) : items[i]);
        ok = value_check_size(context, writer.bytes.n) && sql_work(context, 1 + items[i].n / 8);
    }
    jsonb_close(&writer, array);
    return jsonb_finish(context, ok, &writer, out);
}

static bool path_query_array(struct call *call, const struct value *args, struct value *out)
{
    struct results found = {0};
    bool hidden;
    return query(call, args, &found, &hidden) && path_items_to_array(call->context, found.items, found.count, out);
}

static bool path_query(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if (state->current.p == NULL) { /* also in each batch on a worker, which keeps only the position */
        struct value all;
        if (!path_query_array(call, args, &all)) return false;
        state->current = value_copy(call->state_arena, all);
    }
    if ((size_t)state->position == jsonb_count(value_view(state->current))) return end_of_set(state);
    return give(row, value_bytes(jsonb_at(value_view(state->current), (size_t)state->position++)));
}

#define FORMS(KIND, name, implementation, result, ...)                                            \
    KIND(name, implementation, result, (TYPE_JSONB, TYPE_JSONPATH), __VA_ARGS__),                 \
        KIND(name, implementation, result, (TYPE_JSONB, TYPE_JSONPATH, TYPE_JSONB), __VA_ARGS__), \
        KIND(name, implementation, result, (TYPE_JSONB, TYPE_JSONPATH, TYPE_JSONB, TYPE_BOOL), __VA_ARGS__)

const struct function json_path_functions[] = {
    SQL_OPERATOR("@?", path_exists, TYPE_BOOL, (TYPE_JSONB, TYPE_JSONPATH)),
    SQL_OPERATOR("@@", path_match, TYPE_BOOL, (TYPE_JSONB, TYPE_JSONPATH)),
    FORMS(SQL_FUNCTION, "jsonb_path_exists", path_exists, TYPE_BOOL),
    FORMS(SQL_FUNCTION, "jsonb_path_match", path_match, TYPE_BOOL),
    FORMS(SQL_FUNCTION, "jsonb_path_query_first", path_query_first, TYPE_JSONB),
    FORMS(SQL_FUNCTION, "jsonb_path_query_array", path_query_array, TYPE_JSONB),
    FORMS(SQL_SET, "jsonb_path_query", path_query, TYPE_JSONB),
    FORMS(SQL_FUNCTION, "jsonb_path_exists_tz", path_exists, TYPE_BOOL, .flags = FUNCTION_STABLE),
    FORMS(SQL_FUNCTION, "jsonb_path_match_tz", path_match, TYPE_BOOL, .flags = FUNCTION_STABLE),
    FORMS(SQL_FUNCTION, "jsonb_path_query_first_tz", path_query_first, TYPE_JSONB, .flags = FUNCTION_STABLE),
    FORMS(SQL_FUNCTION, "jsonb_path_query_array_tz", path_query_array, TYPE_JSONB, .flags = FUNCTION_STABLE),
    FORMS(SQL_SET, "jsonb_path_query_tz", path_query, TYPE_JSONB, .flags = FUNCTION_STABLE),
    {0},
};
