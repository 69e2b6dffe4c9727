/* json_tree.c - see json_tree.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/json/json_tree.h"

#include <ctype.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "scalar/value/float_digits.h"
#include "scalar/value/scalar.h"

/* Each letter of an escape, and what it stands for. */
static const char escape_letters[] = "\"\\bfnrt/", escaped_bytes[] = "\"\\\b\f\n\r\t/";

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

static int peek(const struct bytes *text) { return text->n != 0 ? text->p[0] : -1; }
static void skip(struct bytes *text, size_t n) { *text = bytes_of(text->p + n, text->n - n); }

static bool take(struct bytes *text, const char *word)
{
    size_t n = strlen(word);
    if (text->n < n || memcmp(text->p, word, n) != 0) return false;
    skip(text, n);
    return true;
}

static void skip_space(struct bytes *text)
{
    while (peek(text) == ' ' || peek(text) == '\n' || peek(text) == '\t' || peek(text) == '\r') skip(text, 1);
}

static bool expected(struct json_work *work, const struct bytes *text, const char *what)
{
    if (text->n == 0) return json_fail(work, "ERR invalid JSON: expected %s at the end", what);
    return json_fail(work, "ERR invalid JSON: expected %s at '%.*s'", what, (int)MIN(text->n, 24),
                     (const char *)text->p);
}

/* Of the character at the front, or 0 if that is not UTF-8. */
static size_t character_bytes(const struct bytes *text)
{
    static const uint32_t lowest[] = {0, 0, 0x80, 0x800, 0x10000};
    size_t width = utf8_width(text->p[0]);
    if (text->p[0] < 0x80) return 1;
    if (width == 1 || width > text->n || text->p[0] > 0xf4) return 0;
    for (size_t i = 1; i < width; i++)
        if ((text->p[i] & 0xc0) != 0x80) return 0;
    uint32_t code = utf8_decode(text->p);
    return code >= lowest[width] && code <= 0x10ffff && (code < 0xd800 || code > 0xdfff) ? width : 0;
}

static bool take_code_unit(struct bytes *text, uint32_t *out)
{
    char digits[5] = "";
    if (!take(text, "\\u") || text->n < 4) return false;
    for (size_t i = 0; i < 4; i++)
        if (!isxdigit(digits[i] = (char)(text->p[i] < 0x80 ? text->p[i] : 0))) return false;
    *out = (uint32_t)strtoul(digits, NULL, 16);
    skip(text, 4);
    return true;
}

static bool take_escape(struct bytes *text, int quote, struct buf *out)
{
    uint32_t code, low;
    int letter = text->n > 1 ? text->p[1] : 0;
    const char *found = letter != 0 ? strchr(escape_letters, letter) : NULL;
    if (found != NULL || letter == quote) {
        buf_put_u8(out, (uint8_t)(found != NULL ? escaped_bytes[found - escape_letters] : quote));
        skip(text, 2);
        return true;
    }
    if (!take_code_unit(text, &code) || (code >= 0xdc00 && code <= 0xdfff)) return false;
    if (code >= 0xd800 && code < 0xdc00) {
        if (!take_code_unit(text, &low) || low < 0xdc00 || low > 0xdfff) return false;
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
    }
    utf8_encode(code, out);
    return true;
}

bool json_take_string(struct json_work *work, struct bytes *text, struct bytes *out)
{
    const int quote = peek(text);
    struct buf unescaped = {0};
    bool ok = true;
    skip(text, 1);
    const uint8_t *plain = text->p; /* from here on, nothing is escaped */
    while (ok && peek(text) != quote) {
        size_t width = peek(text) >= ' ' ? character_bytes(text) : 0;
        if (width == 0) {
            ok = expected(work, text, "a string's end, or UTF-8 without control characters");
        } else if (peek(text) != '\\') {
            skip(text, width);
        } else {
            if (text->p != plain) buf_put(&unescaped, plain, (size_t)(text->p - plain));
            ok = take_escape(text, quote, &unescaped) || expected(work, text, "a valid escape");
            plain = text->p;
        }
    }
    *out = bytes_of(plain, (size_t)(text->p - plain));
    if (ok && unescaped.n != 0) {
        buf_put_bytes(&unescaped, *out);
        *out = bytes_of(arena_copy(&work->arena, unescaped.p, unescaped.n), unescaped.n);
    }
    if (ok) skip(text, 1);
    buf_deinit(&unescaped);
    return ok;
}

static bool take_digits(struct bytes *text)
{
    size_t before = text->n;
    while (isdigit(peek(text))) skip(text, 1);
    return text->n != before;
}

bool json_take_number(struct json_work *work, struct bytes *text, struct json_content *out)
{
    struct bytes all = *text;
    uint64_t large;
    take(text, "-");
    if (!take(text, "0") && !take_digits(text)) return expected(work, text, "a value");
    if (take(text, ".") && !take_digits(text)) return expected(work, text, "a digit");
    if (take(text, "e") || take(text, "E")) {
        if (!take(text, "+")) take(text, "-");
        if (!take_digits(text)) return expected(work, text, "a digit");
    }
    all.n -= text->n;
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

static bool take_value(struct json_work *work, struct bytes *text, unsigned depth, struct json_node *node);

static bool take_children(struct json_work *work, struct bytes *text, unsigned depth, struct json_node *node)
{
    bool is_object = node->is.kind == JSON_IS_OBJECT;
    const char *end = is_object ? "}" : "]";
    if (depth == JSON_DEPTH_MAX)
        return json_fail(work, "ERR recursion limit exceeded: JSON may nest %u deep", JSON_DEPTH_MAX);
    skip_space(text);
    if (take(text, end)) return true;
    do {
        struct bytes name = {0};
        skip_space(text);
        if (is_object && peek(text) != '"') return expected(work, text, "a member's name");
        if (is_object && !json_take_string(work, text, &name)) return false;
        skip_space(text);
        if (is_object && !take(text, ":")) return expected(work, text, "':'");
        if (!take_value(work, text, depth + 1, json_append(work, node, name, (struct json_content){0}))) return false;
    } while (take(text, ","));
    if (is_object && node->is.count > 1) join_repeated_names(work, node);
    return take(text, end) || expected(work, text, is_object ? "',' or '}'" : "',' or ']'");
}

/* With the space around it. */
static bool take_value(struct json_work *work, struct bytes *text, unsigned depth, struct json_node *node)
{
    bool ok = true;
    if (!json_spend(work, 1)) return false;
    skip_space(text);
    int first = peek(text);
    if (take(text, "{") || take(text, "[")) {
        node->is = (struct json_content){first == '{' ? JSON_IS_OBJECT : JSON_IS_ARRAY, .first = NULL};
        ok = take_children(work, text, depth, node);
    } else if (first == '"') {
        node->is.kind = JSON_IS_STRING;
        ok = json_take_string(work, text, &node->is.string);
    } else if (take(text, "true") || take(text, "false")) {
        node->is = (struct json_content){JSON_IS_BOOLEAN, .integer = first == 't'};
    } else if (!take(text, "null")) {
        ok = json_take_number(work, text, &node->is);
    }
    skip_space(text);
    return ok;
}

struct json_node *json_parse(struct json_work *work, struct bytes text)
{
    struct json_node *root = ARENA_NEW(&work->arena, struct json_node);
    if (take_value(work, &text, 0, root) && text.n != 0) expected(work, &text, "the end");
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
