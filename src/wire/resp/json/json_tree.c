/* json_tree.c - see json_tree.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/json/json_tree.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/json_scanner.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "scalar/value/float_digits.h"
#include "scalar/value/scalar.h"

bool json_fail(struct json_work *work, const char *format, ...)
{
    va_list arguments;
    if (json_has_failed(work)) return false;
    va_start(arguments, format);
    vsnprintf(work->error, sizeof work->error, format, arguments);
    va_end(arguments);
    for (char *at = work->error; *at != 0; at++) /* a client may decode it, and what it quotes need not be UTF-8 */
        if ((uint8_t)*at >= 0x80) *at = '?';
    return false;
}

bool json_spend(struct json_work *work, uint64_t steps)
{
    work->steps += steps;
    if (work->steps > JSON_STEPS_MAX)
        return json_fail(work, "ERR not executed: the command visits too many JSON values");
    if (work->arena.bytes > JSON_MEMORY_MAX)
        return json_fail(work, "ERR not executed: the JSON values need more than %u MiB", JSON_MEMORY_MAX >> 20);
    return !json_has_failed(work);
}

/* ---- the tree ---- */

struct json_node *json_append(struct json_work *work, struct json_node *parent, struct bytes name,
                              struct json_content is)
{
    struct json_node *node = arena_alloc(&work->arena, sizeof *node);
    *node = (struct json_node){is, name, parent};
    if (parent->is.count++ == 0) parent->is.first = node;
    else parent->is.last->next = node;
    parent->is.last = node;
    return node;
}

struct json_node *json_member(struct json_work *work, const struct json_content *object, struct bytes name)
{
    if (object->kind != JSON_IS_OBJECT) return NULL;
    for (struct json_node *node = object->first; node != NULL && json_spend(work, 1 + name.n / 64); node = node->next)
        if (!node->is_deleted && bytes_equal(node->name, name)) return node;
    return NULL;
}

struct json_node *json_element(struct json_work *work, const struct json_content *array, int64_t index)
{
    if (array->kind != JSON_IS_ARRAY || index < 0 || index >= array->count || !json_spend(work, (uint64_t)index))
        return NULL;
    struct json_node *node = array->first;
    while (index-- != 0) node = node->next;
    return node;
}

bool json_is_same(struct json_work *work, const struct json_content *a, const struct json_content *b)
{
    if (a->kind != b->kind || a->count != b->count || !json_spend(work, 1)) return false;
    if (a->kind == JSON_IS_STRING) return json_spend(work, a->string.n / 64) && bytes_equal(a->string, b->string);
    if (a->kind == JSON_IS_NUMBER)
        return a->digits != NULL ? memcmp(a->digits, b->digits, a->count) == 0 : a->number == b->number;
    if (!json_is_container(a)) return a->integer == b->integer;
    for (const struct json_node *mine = a->first, *next = b->first; mine != NULL;
         mine = mine->next, next = next->next) {
        bool is_aligned = bytes_equal(mine->name, next->name);
        const struct json_node *other = is_aligned ? next : json_member(work, b, mine->name);
        if (other == NULL || !json_is_same(work, &mine->is, &other->is)) return false;
    }
    return true;
}

/* ---- parsing ---- */

static struct bytes rest_of(const struct json_scanner *in)
{
    return bytes_of(in->text.p + in->at, in->text.n - in->at);
}

static bool expected(struct json_work *work, const struct json_scanner *in, const char *what)
{
    struct bytes rest = rest_of(in);
    if (rest.n == 0) return json_fail(work, "ERR invalid JSON: expected %s at the end", what);
    return json_fail(work, "ERR invalid JSON: expected %s at '%.*s'", what, (int)MIN(rest.n, 24), (const char *)rest.p);
}

/* The backslash has been taken. An error shows it again, unless a u follows. */
static bool take_escape(struct json_work *work, struct json_scanner *in, int quote, struct buf *out)
{
    uint32_t code = (uint32_t)quote;
    size_t letter = in->at;
    if (json_scan_byte(in, quote) || (json_scan_escape(in, &code) && json_scan_code_point(in, &code))) {
        utf8_encode(code, out);
        return true;
    }
    in->at -= in->at == letter;
    return expected(work, in, "a valid escape");
}

static bool take_string(struct json_work *work, struct json_scanner *in, struct bytes *out)
{
    const int quote = in->text.p[in->at++];
    struct buf unescaped = {0};
    bool ok = true;
    while (ok) {
        *out = json_scan_plain(in, quote);
        in->at -= out->n - utf8_valid_bytes(*out);
        if (json_scan_byte(in, quote)) break;
        if (out->n != 0) buf_put_bytes(&unescaped, *out);
        ok = json_scan_byte(in, '\\') ? take_escape(work, in, quote, &unescaped)
                                      : expected(work, in, "a string's end, or UTF-8 without control characters");
    }
    if (ok && unescaped.n != 0) {
        buf_put_bytes(&unescaped, *out);
        *out = bytes_of(arena_copy(&work->arena, unescaped.p, unescaped.n), unescaped.n);
    }
    buf_deinit(&unescaped);
    return ok;
}

static bool take_number(struct json_work *work, struct json_scanner *in, struct json_content *out)
{
    size_t start = in->at;
    uint64_t large;
    enum json_number_scan found = json_scan_number(in);
    if (found != JSON_SCAN_NUMBER) return expected(work, in, found == JSON_SCAN_NO_NUMBER ? "a value" : "a digit");
    struct bytes all = json_scan_since(in, start);
    *out = (struct json_content){JSON_IS_INTEGER};
    if (bytes_to_i64(all, &out->integer)) return true;
    struct arena_mark mark = arena_mark(&work->arena);
    *out = (struct json_content){JSON_IS_NUMBER, .number = strtod(arena_string(&work->arena, all), NULL)};
    arena_release(&work->arena, mark);
    if (bytes_to_u64(all, &large)) {
        out->digits = all.p;
        out->count = (uint32_t)all.n;
    }
    return isfinite(out->number) || json_fail(work, "ERR invalid JSON: a number is out of range");
}

bool json_take_string(struct json_work *work, struct bytes *text, struct bytes *out)
{
    struct json_scanner in = {*text};
    bool ok = take_string(work, &in, out);
    *text = rest_of(&in);
    return ok;
}

bool json_take_number(struct json_work *work, struct bytes *text, struct json_content *out)
{
    struct json_scanner in = {*text};
    bool ok = take_number(work, &in, out);
    *text = rest_of(&in);
    return ok;
}

/* Of several members with one name, the first keeps its place and the last gives the value. */
static void join_repeated_names(struct json_work *work, struct json_node *object)
{
    size_t slots = 2 * (size_t)object->is.count;
    struct json_node *few[32] = {0}, *node = object->is.first;
    struct json_node **table = slots <= ARRAY_COUNT(few) ? few : mem_zalloc(slots * sizeof(struct json_node *));
    object->is.count = 0;
    for (; node != NULL; node = node->next) {
        size_t at = hash64(node->name, 0) % slots;
        while (table[at] != NULL && !bytes_equal(table[at]->name, node->name) && json_spend(work, 1))
            at = (at + 1) % slots;
        if (table[at] != NULL) {
            table[at]->is = node->is;
            for (struct json_node *child = json_is_container(&node->is) ? node->is.first : NULL; child != NULL;
                 child = child->next)
                child->parent = table[at];
            continue;
        }
        if (object->is.count++ != 0) object->is.last->next = node;
        object->is.last = table[at] = node;
    }
    object->is.last->next = NULL;
    if (table != few) mem_free(table);
}

static bool take_value(struct json_work *work, struct json_scanner *in, unsigned depth, struct json_node *node);

static bool take_children(struct json_work *work, struct json_scanner *in, unsigned depth, struct json_node *node)
{
    bool is_object = node->is.kind == JSON_IS_OBJECT;
    int end = is_object ? '}' : ']';
    if (depth == JSON_DEPTH_MAX)
        return json_fail(work, "ERR recursion limit exceeded: JSON may nest %u deep", JSON_DEPTH_MAX);
    json_scan_blanks(in);
    if (json_scan_byte(in, end)) return true;
    do {
        struct bytes name = {0};
        json_scan_blanks(in);
        if (is_object && json_scan_peek(in) != '"') return expected(work, in, "a member's name");
        if (is_object && !take_string(work, in, &name)) return false;
        json_scan_blanks(in);
        if (is_object && !json_scan_byte(in, ':')) return expected(work, in, "':'");
        if (!take_value(work, in, depth + 1, json_append(work, node, name, (struct json_content){0}))) return false;
    } while (json_scan_byte(in, ','));
    if (is_object && node->is.count > 1) join_repeated_names(work, node);
    return json_scan_byte(in, end) || expected(work, in, is_object ? "',' or '}'" : "',' or ']'");
}

/* With the space around it. */
static bool take_value(struct json_work *work, struct json_scanner *in, unsigned depth, struct json_node *node)
{
    bool ok = true;
    if (!json_spend(work, 1)) return false;
    json_scan_blanks(in);
    int first = json_scan_peek(in);
    if (json_scan_byte(in, '{') || json_scan_byte(in, '[')) {
        node->is = (struct json_content){first == '{' ? JSON_IS_OBJECT : JSON_IS_ARRAY, .first = NULL};
        ok = take_children(work, in, depth, node);
    } else if (first == '"') {
        node->is.kind = JSON_IS_STRING;
        ok = take_string(work, in, &node->is.string);
    } else if (json_scan_word(in, "true") || json_scan_word(in, "false")) {
        node->is = (struct json_content){JSON_IS_BOOLEAN, .integer = first == 't'};
    } else if (!json_scan_word(in, "null")) {
        ok = take_number(work, in, &node->is);
    }
    json_scan_blanks(in);
    return ok;
}

struct json_node *json_parse(struct json_work *work, struct bytes text)
{
    struct json_node *root = ARENA_NEW(&work->arena, struct json_node);
    struct json_scanner in = {text};
    if (take_value(work, &in, 0, root) && in.at != text.n) expected(work, &in, "the end");
    return json_has_failed(work) ? NULL : root;
}

/* ---- printing ---- */

static void put_zeros(struct buf *out, long count)
{
    for (; count > 0; count--) buf_put_u8(out, '0');
}

/* The shortest digits, with a point or an exponent, so that it reads back as what it is. */
static void print_double(double number, struct buf *out)
{
    char text[32], digits[32];
    long count = 0;
    float_shortest_digits(fabs(number), false, text);
    const char *at = text;
    for (; *at != 'e'; at++)
        if (*at != '.') digits[count++] = *at;
    long whole = strtol(at + 1, NULL, 10) + 1; /* digits before the point */
    if (signbit(number)) buf_put_u8(out, '-');
    if (whole > 16 || whole <= -5) {
        buf_printf(out, "%.1s%s%.*se%ld", digits, count > 1 ? "." : "", (int)count - 1, digits + 1, whole - 1);
    } else if (whole <= 0) {
        buf_put(out, "0.", 2);
        put_zeros(out, -whole);
        buf_put(out, digits, (size_t)count);
    } else if (whole < count) {
        buf_printf(out, "%.*s.%.*s", (int)whole, digits, (int)(count - whole), digits + whole);
    } else {
        buf_put(out, digits, (size_t)count);
        put_zeros(out, whole - count);
        buf_put(out, ".0", 2);
    }
}

void json_print_number(const struct json_content *number, struct buf *out)
{
    char text[24];
    if (number->kind == JSON_IS_INTEGER) buf_put(out, text, i64_to_text(number->integer, text));
    else if (number->digits != NULL) buf_put(out, number->digits, number->count);
    else print_double(number->number, out);
}

static void print_string(struct bytes string, struct buf *out)
{
    static const char escape_letters[] = "\"\\bfnrt", escaped_bytes[] = "\"\\\b\f\n\r\t";
    size_t plain = 0;
    buf_put_u8(out, '"');
    for (size_t i = 0; i < string.n; i++) {
        uint8_t byte = string.p[i];
        if (byte >= ' ' && byte != '"' && byte != '\\') continue;
        const char *found = byte != 0 ? strchr(escaped_bytes, byte) : NULL;
        buf_put(out, string.p + plain, i - plain);
        if (found != NULL) buf_put(out, (const char[]){'\\', escape_letters[found - escaped_bytes]}, 2);
        else buf_printf(out, "\\u%04x", byte);
        plain = i + 1;
    }
    if (plain != string.n) buf_put(out, string.p + plain, string.n - plain);
    buf_put_u8(out, '"');
}

struct printer {
    struct json_work *work;
    const struct json_layout *layout;
    unsigned depth_max;
    size_t bytes_max;
    struct buf *out;
};

static bool has_room(const struct printer *p)
{
    return p->out->n <= p->bytes_max
               ? json_spend(p->work, 1)
               : json_fail(p->work, "ERR not executed: the JSON text would be larger than %zu bytes", p->bytes_max);
}

static void begin_line(const struct printer *p, unsigned depth)
{
    if (p->layout == NULL) return;
    if (p->layout->newline.n != 0) buf_put_bytes(p->out, p->layout->newline);
    for (; p->layout->indent.n != 0 && depth != 0 && has_room(p); depth--) buf_put_bytes(p->out, p->layout->indent);
}

static bool print_value(const struct printer *p, const struct json_content *value, unsigned depth)
{
    struct buf *out = p->out;
    bool is_object = value->kind == JSON_IS_OBJECT, is_empty = true;
    if (value->kind == JSON_IS_NULL) buf_put_bytes(out, BYTES_LIT("null"));
    if (value->kind == JSON_IS_BOOLEAN) buf_put_bytes(out, bytes_str(value->integer != 0 ? "true" : "false"));
    if (value->kind == JSON_IS_STRING) print_string(value->string, out);
    if (json_is_number(value)) json_print_number(value, out);
    if (!json_is_container(value)) return has_room(p);
    if (depth == p->depth_max)
        return json_fail(p->work, "ERR recursion limit exceeded: JSON may nest %u deep", JSON_DEPTH_MAX);
    buf_put_u8(out, is_object ? '{' : '[');
    for (const struct json_node *child = value->first; child != NULL; child = child->next) {
        if (child->is_deleted) continue;
        if (!is_empty) buf_put_u8(out, ',');
        is_empty = false;
        begin_line(p, depth + 1);
        if (is_object) {
            print_string(child->name, out);
            buf_put_u8(out, ':');
            if (p->layout != NULL && p->layout->space.n != 0) buf_put_bytes(out, p->layout->space);
        }
        if (!print_value(p, &child->is, depth + 1)) return false;
    }
    if (!is_empty) begin_line(p, depth);
    buf_put_u8(out, is_object ? '}' : ']');
    return has_room(p);
}

bool json_print(struct json_work *work, const struct json_content *value, const struct json_layout *layout,
                unsigned depth_max, size_t bytes_max, struct buf *out)
{
    return print_value(&(struct printer){work, layout, depth_max, bytes_max, out}, value, 0);
}
