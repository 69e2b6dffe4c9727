/* json_apply.c - see json_apply.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A command finds all its matches first, then changes them, and then only prints the tree. So a value that is put in several places
 * needs no copy, and a match that a change has detached can be changed without effect. */
#include "wire/resp/json/json_apply.h"

#include <math.h>

#include "wire/resp/json/json_select.h"
#include "wire/resp/resp_reply.h"

#define REPLY_BYTES_MAX (128u << 20)
#define NO_KEY          "ERR could not perform this operation on a key that doesn't exist"
#define SHOWN(bytes)    (int)MIN((bytes).n, 128), (const char *)(bytes).p

struct run {
    struct json_work work;
    struct json_call *call;
    struct buf *reply;
    struct buf scratch;
    struct json_node *root; /* NULL: the key is absent */
    struct json_selection path;
    struct json_node values; /* the arguments that are JSON, as an array */
    int64_t numbers[2];      /* and those that are indexes */
};

static const char *const kind_names[] = {"null", "boolean", "integer", "number", "string", "array", "object"};

static bool is_word(struct bytes argument, const char *lower) { return bytes_equal_nocase(argument, lower); }
static void changed(struct run *r) { r->call->change = JSON_REPLACED; }
static void put_nil(struct run *r) { resp_put_nil(r->reply, r->call->proto); }
static const struct json_content *value_argument(const struct run *r) { return &r->values.is.first->is; }

static bool take_path(struct run *r, size_t at)
{
    return json_selection_parse(&r->work, at < r->call->argc ? r->call->argv[at] : BYTES_LIT("."), &r->path);
}

static bool take_values(struct run *r, size_t from, size_t to)
{
    for (const struct json_node *value; from < to && (value = json_parse(&r->work, r->call->argv[from])) != NULL;
         from++)
        json_append(&r->work, &r->values, (struct bytes){0}, value->is);
    return !json_has_failed(&r->work);
}

static bool lacks_path(struct run *r)
{
    return json_fail(&r->work, "ERR Path '%.*s' does not exist", SHOWN(r->path.text));
}

static void put_json(struct run *r, const struct json_content *value, const struct json_layout *layout)
{
    enum { WRAPPING_DEPTH = 2 }; /* an array of matches in an object of paths */
    buf_clear(&r->scratch);
    if (json_print(&r->work, value, layout, JSON_DEPTH_MAX + WRAPPING_DEPTH, REPLY_BYTES_MAX, &r->scratch))
        resp_put_bulk(r->reply, buf_view(&r->scratch));
}

static void put_number(struct run *r, const struct json_content *number)
{
    buf_clear(&r->scratch);
    json_print_number(number, &r->scratch);
    if (number->kind == JSON_IS_INTEGER) resp_put_int(r->reply, number->integer);
    else if (r->call->proto == 3) buf_printf(r->reply, ",%.*s\r\n", SHOWN(buf_view(&r->scratch)));
    else resp_put_bulk(r->reply, buf_view(&r->scratch));
}

static bool reply_fits(struct run *r)
{
    return r->reply->n <= REPLY_BYTES_MAX
               ? json_spend(&r->work, 1)
               : json_fail(&r->work, "ERR not executed: the reply would be larger than %u MiB", REPLY_BYTES_MAX >> 20);
}

/* ---- GET ---- */

/* The first match, or all as an array. */
static struct json_content selected(struct run *r, bool only_first)
{
    struct json_matches matches = json_select(&r->work, &r->path, r->root);
    struct json_node all = {{JSON_IS_ARRAY}};
    if (only_first && (matches.count != 0 || lacks_path(r))) return matches.nodes[0]->is;
    for (size_t i = 0; i < matches.count && json_spend(&r->work, 1); i++)
        json_append(&r->work, &all, (struct bytes){0}, matches.nodes[i]->is);
    return all.is;
}

static void run_get(struct run *r)
{
    const struct json_call *call = r->call;
    struct json_layout layout = {0};
    struct json_selection *paths = ARENA_ARRAY(&r->work.arena, struct json_selection, call->argc + 1);
    size_t count = 0;
    bool is_legacy = true;
    for (size_t i = 0; i < call->argc && !json_has_failed(&r->work); i++) {
        struct bytes word = call->argv[i];
        struct bytes *option = is_word(word, "indent")    ? &layout.indent
                               : is_word(word, "newline") ? &layout.newline
                               : is_word(word, "space")   ? &layout.space
                                                          : NULL;
        if (option != NULL && ++i < call->argc) *option = call->argv[i];
        else if (option != NULL) json_fail(&r->work, "ERR wrong number of arguments for 'json.get' command");
        else if (is_word(word, "format")) json_fail(&r->work, "ERR Cairn does not have the option FORMAT");
        else if (!is_word(word, "noescape") && take_path(r, i)) is_legacy &= (paths[count++] = r->path).is_legacy;
    }
    if (count == 0 && take_path(r, call->argc)) paths[count++] = r->path;
    if (r->root == NULL) {
        put_nil(r);
        return;
    }
    struct json_node by_path = {{JSON_IS_OBJECT}};
    for (size_t i = 0; i < count; i++) {
        r->path = paths[i];
        if (json_member(&r->work, &by_path.is, r->path.text) == NULL)
            json_append(&r->work, &by_path, r->path.text, selected(r, is_legacy));
    }
    if (!json_has_failed(&r->work)) put_json(r, count == 1 ? &by_path.is.first->is : &by_path.is, &layout);
}

static void run_mget(struct run *r)
{
    if (!take_path(r, 0)) return;
    if (r->root == NULL || (r->path.is_legacy && json_select(&r->work, &r->path, r->root).count == 0)) {
        put_nil(r);
        return;
    }
    struct json_content value = selected(r, r->path.is_legacy);
    put_json(r, &value, NULL);
}

/* ---- SET, MERGE, DEL and CLEAR ---- */

/* RFC 7396. The objects that it changes are the document's or new ones, never the patch's. */
static void merge(struct json_work *work, struct json_node *target, const struct json_content *patch)
{
    if (patch->kind != JSON_IS_OBJECT) {
        target->is = *patch;
        return;
    }
    if (target->is.kind != JSON_IS_OBJECT) target->is = (struct json_content){JSON_IS_OBJECT, .first = NULL};
    for (const struct json_node *change = patch->first; change != NULL && json_spend(work, 1); change = change->next) {
        struct json_node *member = json_member(work, &target->is, change->name);
        if (change->is.kind != JSON_IS_NULL)
            merge(work, member != NULL ? member : json_append(work, target, change->name, (struct json_content){0}),
                  &change->is);
        else if (member != NULL) member->is_deleted = true;
    }
}

enum put_mode { PUT_ALWAYS, PUT_IF_ABSENT, PUT_IF_PRESENT, PUT_MERGED };

static void add_value(struct run *r)
{
    struct bytes name;
    if (r->root == NULL && r->path.steps != NULL) {
        json_fail(&r->work, "ERR new objects must be created at the root");
    } else if (r->root == NULL) {
        r->root = r->values.is.first;
        changed(r);
    } else {
        struct json_node *parent = json_select_parent(&r->work, &r->path, r->root, &name);
        if (parent == NULL || parent->is.kind != JSON_IS_OBJECT) return;
        buf_clear(&r->scratch);
        if (!json_print(&r->work, &(struct json_content){JSON_IS_STRING, .string = name}, NULL, 0, REPLY_BYTES_MAX,
                        &r->scratch) ||
            json_parse(&r->work, buf_view(&r->scratch)) == NULL)
            return; /* the name is not UTF-8 */
        json_append(&r->work, parent, name, *value_argument(r));
        changed(r);
    }
}

static void put_value(struct run *r, enum put_mode mode)
{
    if (!take_path(r, 0) || !take_values(r, 1, 2)) return;
    struct json_matches matches = json_select(&r->work, &r->path, r->root);
    if (matches.count == 0 && mode != PUT_IF_PRESENT) add_value(r);
    for (size_t i = 0; mode != PUT_IF_ABSENT && i < matches.count; i++) {
        if (mode == PUT_MERGED) merge(&r->work, matches.nodes[i], value_argument(r));
        else matches.nodes[i]->is = *value_argument(r);
        changed(r);
    }
    if (r->call->change != JSON_UNCHANGED) resp_put_ok(r->reply);
    else put_nil(r);
}

static void run_set(struct run *r)
{
    const struct json_call *call = r->call;
    if (call->argc == 2) put_value(r, PUT_ALWAYS);
    else if (call->argc == 3 && is_word(call->argv[2], "nx")) put_value(r, PUT_IF_ABSENT);
    else if (call->argc == 3 && is_word(call->argv[2], "xx")) put_value(r, PUT_IF_PRESENT);
    else json_fail(&r->work, "ERR syntax error: Cairn's JSON.SET has the options NX and XX");
}

static void run_merge(struct run *r) { put_value(r, PUT_MERGED); }

static bool lies_in_deleted(struct run *r, const struct json_node *node)
{
    while ((node = node->parent) != NULL && !node->is_deleted) json_spend(&r->work, 1);
    return node != NULL;
}

/* A match inside another one does not count. */
static void run_del(struct run *r)
{
    if (!take_path(r, 0)) return;
    struct json_matches matches = json_select(&r->work, &r->path, r->root);
    size_t distinct = 0;
    int64_t count = 0;
    for (size_t i = 0; i < matches.count; i++) {
        if (!matches.nodes[i]->is_deleted) matches.nodes[distinct++] = matches.nodes[i];
        matches.nodes[i]->is_deleted = true;
    }
    for (size_t i = 0; i < distinct && !json_has_failed(&r->work); i++) count += !lies_in_deleted(r, matches.nodes[i]);
    if (count != 0) r->call->change = r->root->is_deleted ? JSON_DELETED : JSON_REPLACED;
    resp_put_int(r->reply, count);
}

static void run_clear(struct run *r)
{
    if (!take_path(r, 0) || (r->root == NULL && !json_fail(&r->work, NO_KEY))) return;
    struct json_matches matches = json_select(&r->work, &r->path, r->root);
    int64_t count = 0;
    for (size_t i = 0; i < matches.count; i++) {
        struct json_content *value = &matches.nodes[i]->is;
        if (json_is_container(value) && value->count != 0) *value = (struct json_content){value->kind, .first = NULL};
        else if (json_is_number(value) && json_as_double(value) != 0) *value = (struct json_content){JSON_IS_INTEGER};
        else continue;
        count++;
        changed(r);
    }
    resp_put_int(r->reply, count);
}

/* ---- numbers ---- */

static void calculate(struct run *r, bool adds, struct json_content *number)
{
    const struct json_content *operand = value_argument(r);
    changed(r);
    if (number->kind == JSON_IS_INTEGER && operand->kind == JSON_IS_INTEGER) {
        if (adds ? __builtin_add_overflow(number->integer, operand->integer, &number->integer)
                 : __builtin_mul_overflow(number->integer, operand->integer, &number->integer))
            json_fail(&r->work, "ERR numeric overflow");
        return;
    }
    double a = json_as_double(number), b = json_as_double(operand), result = adds ? a + b : a * b;
    if (isfinite(result)) *number = (struct json_content){JSON_IS_NUMBER, .number = result};
    else json_fail(&r->work, "ERR result is not a number");
}

/* RESP3 gets an array of numbers for either kind of path, and RESP2 a JSON text. */
static void run_arithmetic(struct run *r)
{
    if (!take_path(r, 0) || !take_values(r, 1, 2) || (r->root == NULL && !json_fail(&r->work, NO_KEY))) return;
    if (!json_is_number(value_argument(r)) && !json_fail(&r->work, "ERR bad input number")) return;
    struct json_matches matches = json_select(&r->work, &r->path, r->root);
    struct json_node results = {{JSON_IS_ARRAY}};
    const struct json_content *last = NULL;
    if (r->call->proto == 3) resp_put_array(r->reply, matches.count);
    for (size_t i = 0; i < matches.count && json_spend(&r->work, 1); i++) {
        struct json_content *value = &matches.nodes[i]->is;
        bool fits = json_is_number(value);
        if (fits) calculate(r, strcmp(r->call->name, "numincrby") == 0, value);
        if (fits) last = value;
        if (r->call->proto != 3)
            json_append(&r->work, &results, (struct bytes){0}, fits ? *value : (struct json_content){0});
        else if (fits) put_number(r, value);
        else put_nil(r);
    }
    if (r->call->proto == 3) return;
    if (!r->path.is_legacy || last != NULL) put_json(r, r->path.is_legacy ? last : &results.is, NULL);
    else json_fail(&r->work, "ERR Path '%.*s' does not exist or does not contains a number", SHOWN(r->path.text));
}

/* ---- commands that answer for each match ---- */

static void visit_type(struct run *r, struct json_node *node)
{
    bool is_large_integer = node->is.kind == JSON_IS_NUMBER && node->is.digits != NULL;
    resp_put_bulk_str(r->reply, kind_names[is_large_integer ? JSON_IS_INTEGER : node->is.kind]);
}

static void visit_length(struct run *r, struct json_node *node)
{
    resp_put_int(r->reply, node->is.kind == JSON_IS_STRING ? (int64_t)node->is.string.n : node->is.count);
}

static void visit_keys(struct run *r, struct json_node *node)
{
    resp_put_array(r->reply, node->is.count);
    for (const struct json_node *child = node->is.first; child != NULL && reply_fits(r); child = child->next)
        resp_put_bulk(r->reply, child->name);
}

static void visit_resp(struct run *r, struct json_node *node)
{
    const struct json_content *value = &node->is;
    if (value->kind == JSON_IS_NULL) put_nil(r);
    if (value->kind == JSON_IS_BOOLEAN) resp_put_simple(r->reply, value->integer != 0 ? "true" : "false");
    if (value->kind == JSON_IS_STRING) resp_put_bulk(r->reply, value->string);
    if (json_is_number(value)) put_number(r, value);
    if (!json_is_container(value)) return;
    bool is_object = value->kind == JSON_IS_OBJECT;
    resp_put_array(r->reply, 1 + (uint64_t)value->count * (is_object ? 2 : 1));
    resp_put_simple(r->reply, is_object ? "{" : "[");
    for (struct json_node *child = value->first; child != NULL && reply_fits(r); child = child->next) {
        if (is_object) resp_put_bulk(r->reply, child->name);
        visit_resp(r, child);
    }
}

static void visit_toggle(struct run *r, struct json_node *node)
{
    node->is.integer = node->is.integer == 0;
    if (r->path.is_legacy) put_json(r, &node->is, NULL);
    else resp_put_int(r->reply, node->is.integer);
    changed(r);
}

static void visit_string_append(struct run *r, struct json_node *node)
{
    const struct json_content *more = value_argument(r);
    if (more->kind != JSON_IS_STRING) {
        json_fail(&r->work, "WRONGTYPE wrong type of path value - expected string but found %s",
                  kind_names[more->kind]);
        return;
    }
    struct bytes old = node->is.string;
    uint8_t *joined = arena_alloc(&r->work.arena, old.n + more->string.n + 1);
    memcpy(joined, old.p, old.n);
    memcpy(joined + old.n, more->string.p, more->string.n);
    node->is.string = bytes_of(joined, old.n + more->string.n);
    visit_length(r, node);
    changed(r);
}

/* Counts from the end if it is negative, and stays within an array that is not empty. */
static int64_t nearest_index(int64_t index, int64_t count)
{
    return MAX(0, MIN(index < 0 ? index + count : index, count - 1));
}

/* Cuts the elements from that index on off the array, and returns them. */
static struct json_content split_array(struct run *r, struct json_content *array, int64_t at)
{
    struct json_node *before = json_element(&r->work, array, at - 1);
    struct json_content tail = {JSON_IS_ARRAY, .first = NULL};
    if (at == array->count || json_has_failed(&r->work)) return tail;
    tail = (struct json_content){JSON_IS_ARRAY, array->count - (uint32_t)at,
                                 .first = before != NULL ? before->next : array->first, .last = array->last};
    *array = (struct json_content){JSON_IS_ARRAY, (uint32_t)at, .first = before != NULL ? array->first : NULL,
                                   .last = before};
    if (before != NULL) before->next = NULL;
    return tail;
}

static void join_arrays(struct json_content *array, struct json_content tail)
{
    if (tail.count == 0) return;
    *(array->count != 0 ? &array->last->next : &array->first) = tail.first;
    array->last = tail.last;
    array->count += tail.count;
}

static void insert_values(struct run *r, struct json_node *node, int64_t at)
{
    struct json_content tail = split_array(r, &node->is, at);
    for (const struct json_node *value = r->values.is.first; value != NULL && json_spend(&r->work, 1);
         value = value->next)
        json_append(&r->work, node, (struct bytes){0}, value->is);
    join_arrays(&node->is, tail);
    visit_length(r, node);
    changed(r);
}

static void visit_append(struct run *r, struct json_node *node) { insert_values(r, node, node->is.count); }

static void visit_insert(struct run *r, struct json_node *node)
{
    int64_t at = r->numbers[0] < 0 ? r->numbers[0] + node->is.count : r->numbers[0];
    if (at < 0 || at > node->is.count) json_fail(&r->work, "ERR index out of bounds");
    else insert_values(r, node, at);
}

static void visit_pop(struct run *r, struct json_node *node)
{
    if (node->is.count == 0) {
        put_nil(r);
        return;
    }
    struct json_content popped = split_array(r, &node->is,
                                             nearest_index(r->call->argc > 1 ? r->numbers[0] : -1, node->is.count));
    if (json_has_failed(&r->work)) return;
    join_arrays(&node->is, split_array(r, &popped, 1));
    put_json(r, &popped.first->is, NULL);
    changed(r);
}

static void visit_trim(struct run *r, struct json_node *node)
{
    int64_t count = node->is.count, last = nearest_index(r->numbers[1], count);
    int64_t first = r->numbers[0] >= count ? count : nearest_index(r->numbers[0], count);
    split_array(r, &node->is, first > last ? 0 : MIN(last + 1, count));
    node->is = split_array(r, &node->is, MIN(first, (int64_t)node->is.count));
    visit_length(r, node);
    changed(r);
}

static void visit_index(struct run *r, struct json_node *node)
{
    int64_t count = node->is.count, at = nearest_index(r->numbers[0], count);
    int64_t end = r->numbers[1] > 0 ? r->numbers[1] : count + r->numbers[1];
    const struct json_node *element = json_element(&r->work, &node->is, at);
    for (; element != NULL && at < end && json_spend(&r->work, 1) &&
           !json_is_same(&r->work, &element->is, value_argument(r));
         at++)
        element = element->next;
    resp_put_int(r->reply, element != NULL && at < end ? at : -1);
}

enum visitor_flags {
    WRITES = 1,
    NIL_WITHOUT_KEY = 2,  /* whatever the path; otherwise only a read with a legacy path answers so */
    NIL_WITHOUT_PATH = 4, /* for a legacy path that matches nothing */
    NEEDS_KEY = 8,
};
enum { ANY_KIND = JSON_IS_NULL /* no command is for nulls alone */, TO_THE_END = -1 };

static const struct visitor {
    const char *name;
    void (*visit)(struct run *r, struct json_node *node); /* appends one reply */
    int kind;                                             /* of the values that it is for */
    unsigned flags;
    int argc_max;
    size_t numbers_at, number_count, values_at; /* 0: it has none. Values run up to the numbers, or to the end */
} visitors[] = {
    {"type", visit_type, ANY_KIND, NIL_WITHOUT_KEY | NIL_WITHOUT_PATH, 1},
    {"resp", visit_resp, ANY_KIND, NIL_WITHOUT_KEY, 1},
    {"strlen", visit_length, JSON_IS_STRING, 0, 1},
    {"arrlen", visit_length, JSON_IS_ARRAY, 0, 1},
    {"objlen", visit_length, JSON_IS_OBJECT, NIL_WITHOUT_PATH, 1},
    {"objkeys", visit_keys, JSON_IS_OBJECT, NIL_WITHOUT_PATH, 1},
    {"arrindex", visit_index, JSON_IS_ARRAY, NEEDS_KEY, 4, .numbers_at = 2, 2, .values_at = 1},
    {"toggle", visit_toggle, JSON_IS_BOOLEAN, WRITES, 1},
    {"strappend", visit_string_append, JSON_IS_STRING, WRITES, 2, .values_at = 1},
    {"arrappend", visit_append, JSON_IS_ARRAY, WRITES, TO_THE_END, .values_at = 1},
    {"arrinsert", visit_insert, JSON_IS_ARRAY, WRITES, TO_THE_END, .numbers_at = 1, 1, .values_at = 2},
    {"arrpop", visit_pop, JSON_IS_ARRAY, WRITES, 2, .numbers_at = 1, 1},
    {"arrtrim", visit_trim, JSON_IS_ARRAY, WRITES, 3, .numbers_at = 1, 2},
};

static bool take_arguments(struct run *r, const struct visitor *v)
{
    const struct json_call *call = r->call;
    if (v->argc_max != TO_THE_END && call->argc > (size_t)v->argc_max)
        return json_fail(&r->work, "ERR wrong number of arguments for 'json.%s' command", v->name);
    for (size_t i = 0; i < v->number_count && v->numbers_at + i < call->argc; i++)
        if (!bytes_to_i64(call->argv[v->numbers_at + i], &r->numbers[i]))
            return json_fail(&r->work, "ERR value is not an integer or out of range");
    if (v->visit == visit_string_append && call->argc == 1) return take_path(r, 1) && take_values(r, 0, 1);
    return take_path(r, 0) && (v->values_at == 0 ||
                               take_values(r, v->values_at, v->numbers_at > v->values_at ? v->numbers_at : call->argc));
}

static bool is_for(const struct visitor *v, const struct json_node *node)
{
    return v->kind == ANY_KIND || node->is.kind == v->kind;
}

/* A read answers for the first match. A write changes all that it is for, and answers for the last. */
static void visit_by_legacy_path(struct run *r, const struct visitor *v, struct json_matches matches)
{
    size_t before = r->reply->n;
    for (size_t i = 0; i < (v->flags & WRITES ? matches.count : MIN(matches.count, 1)) && json_spend(&r->work, 1);
         i++) {
        if (!is_for(v, matches.nodes[i])) continue;
        r->reply->n = before;
        v->visit(r, matches.nodes[i]);
    }
    if (r->reply->n != before) return;
    if (matches.count != 0 && !(v->flags & WRITES))
        json_fail(&r->work, "WRONGTYPE wrong type of path value - expected %s but found %s", kind_names[v->kind],
                  kind_names[matches.nodes[0]->is.kind]);
    else if (v->flags & WRITES)
        json_fail(&r->work, "ERR Path '%.*s' does not exist or not a%s %s", SHOWN(r->path.text),
                  v->kind == JSON_IS_ARRAY ? "n" : "", kind_names[v->kind]);
    else if (v->flags & NIL_WITHOUT_PATH) put_nil(r);
    else lacks_path(r);
}

static void run_visitor(struct run *r, const struct visitor *v)
{
    if (!take_arguments(r, v)) return;
    if (v->visit == visit_type && r->call->proto == 3) resp_put_array(r->reply, 1);
    struct json_matches matches = json_select(&r->work, &r->path, r->root);
    if (r->root == NULL) {
        if (v->flags & NIL_WITHOUT_KEY || (r->path.is_legacy && !(v->flags & (WRITES | NEEDS_KEY)))) put_nil(r);
        else json_fail(&r->work, NO_KEY);
    } else if (r->path.is_legacy) {
        visit_by_legacy_path(r, v, matches);
    } else {
        resp_put_array(r->reply, matches.count);
        for (size_t i = 0; i < matches.count && reply_fits(r); i++) {
            if (is_for(v, matches.nodes[i])) v->visit(r, matches.nodes[i]);
            else put_nil(r);
        }
    }
}

/* ---- all commands ---- */

static void run_command(struct run *r)
{
    static const struct {
        const char *name;
        void (*run)(struct run *r);
        size_t argc_max;
    } commands[] = {{"get", run_get, SIZE_MAX},       {"mget", run_mget, 1},
                    {"set", run_set, SIZE_MAX},       {"mset", run_set, 2},
                    {"merge", run_merge, 2},          {"del", run_del, 1},
                    {"forget", run_del, 1},           {"clear", run_clear, 1},
                    {"numincrby", run_arithmetic, 2}, {"nummultby", run_arithmetic, 2}};
    for (size_t i = 0; i < ARRAY_COUNT(commands); i++) {
        if (strcmp(commands[i].name, r->call->name) != 0) continue;
        if (r->call->argc <= commands[i].argc_max) commands[i].run(r);
        else json_fail(&r->work, "ERR wrong number of arguments for 'json.%s' command", r->call->name);
        return;
    }
    const struct visitor *v = visitors;
    for (; strcmp(v->name, r->call->name) != 0; v++) ASSERT(v + 1 < visitors + ARRAY_COUNT(visitors));
    run_visitor(r, v);
}

void json_apply(void *ctx)
{
    struct json_call *call = ctx;
    struct run r = {.call = call, .reply = &call->reply, .values.is.kind = JSON_IS_ARRAY};
    if (call->document.n != 0) r.root = json_parse(&r.work, call->document);
    if (!json_has_failed(&r.work)) run_command(&r);
    if (!json_has_failed(&r.work) && call->change == JSON_REPLACED)
        json_print(&r.work, &r.root->is, NULL, JSON_DEPTH_MAX, call->bytes_max, &call->text);
    if (json_has_failed(&r.work)) {
        call->change = JSON_UNCHANGED;
        buf_clear(&call->reply);
        resp_put_error(&call->reply, bytes_str(r.work.error));
    }
    buf_deinit(&r.scratch);
    arena_deinit(&r.work.arena);
}

/* The work is linear in the texts' lengths if no path has several matches and nothing is indented or merged. */
size_t json_call_items(const struct json_call *call)
{
    enum { BYTES_PER_ITEM = 8 };
    bool gets = strcmp(call->name, "get") == 0;
    size_t bytes = call->document.n;
    if (gets && call->argc > 1) return SIZE_MAX;
    for (size_t i = 0; i < call->argc; i++) bytes += call->argv[i].n;
    if (strcmp(call->name, "merge") == 0) return bytes;
    struct bytes path = call->argc != 0 ? call->argv[0] : (struct bytes){0};
    for (size_t i = 0; i < MIN(path.n, JSON_PATH_BYTES_MAX); i++)
        if (strchr("*?,:", path.p[i]) != NULL || (i != 0 && path.p[i] == '.' && path.p[i - 1] == '.')) return SIZE_MAX;
    return bytes / BYTES_PER_ITEM;
}

bool json_normalize(struct bytes text, size_t bytes_max, struct buf *out)
{
    struct json_work work = {0};
    const struct json_node *root = json_parse(&work, text);
    bool ok = root != NULL && json_print(&work, &root->is, NULL, JSON_DEPTH_MAX, bytes_max, out);
    arena_deinit(&work.arena);
    return ok;
}
