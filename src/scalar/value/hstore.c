/* hstore.c - the formats and casts of hstore.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/hstore.h"

#include <stdlib.h>

#include "scalar/value/array.h"
#include "scalar/value/charset.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/type_io.h"

bool hstore_next(struct reader *in, struct hstore_pair *out)
{
    return reader_left(in) != 0 && value_decode(NULL, TYPE_TEXT, in, &out->key) &&
           value_decode(NULL, TYPE_TEXT, in, &out->value);
}

void hstore_add(struct arena *arena, struct hstore *store, struct value key, struct value value)
{
    store->pairs = arena_grow(arena, store->pairs, store->count, sizeof *store->pairs);
    store->pairs[store->count++] = (struct hstore_pair){key, value};
}

struct hstore hstore_of(struct arena *arena, struct value value)
{
    struct hstore store = {0};
    struct reader in = reader_of(value_view(value));
    for (struct hstore_pair pair; hstore_next(&in, &pair);) hstore_add(arena, &store, pair.key, pair.value);
    return store;
}

static int by_key(const void *a, const void *b)
{
    struct value left = ((const struct hstore_pair *)a)->key, right = ((const struct hstore_pair *)b)->key;
    return left.n != right.n ? (left.n < right.n ? -1 : 1) : bytes_compare(value_view(left), value_view(right));
}

const struct hstore_pair *hstore_find(struct hstore store, struct bytes key)
{
    struct hstore_pair wanted = {value_bytes(key)};
    return store.count != 0 ? bsearch(&wanted, store.pairs, store.count, sizeof wanted, by_key) : NULL;
}

static int by_key_and_place(const void *a, const void *b)
{
    const struct hstore_pair *left = *(const struct hstore_pair *const *)a,
                             *right = *(const struct hstore_pair *const *)b;
    int order = by_key(left, right);
    return order != 0 ? order : (left > right) - (left < right);
}

bool hstore_make(struct sql_context *context, struct hstore store, struct value *out)
{
    typedef const struct hstore_pair *pair_pointer;
    pair_pointer *sorted = ARENA_ARRAY(context->arena, pair_pointer, store.count + 1);
    for (size_t i = 0; i < store.count; i++) {
        if (store.pairs[i].key.null) return sql_fail(context->error, "22004", "null value not allowed for hstore key");
        sorted[i] = &store.pairs[i];
    }
    qsort(sorted, store.count, sizeof(pair_pointer), by_key_and_place);
    struct buf bytes = {0};
    for (size_t i = 0; i < store.count; i++) {
        if (i > 0 && by_key(sorted[i - 1], sorted[i]) == 0) continue;
        value_encode(TYPE_TEXT, sorted[i]->key, &bytes);
        value_encode(TYPE_TEXT, sorted[i]->value, &bytes);
    }
    return value_from_buf(context, true, &bytes, out);
}

/* ---- text ---- */

struct scanner {
    struct bytes text;
    size_t at;
    uint8_t *next; /* where the next word goes, without its quotes and escapes */
};

static bool more_after_space(struct scanner *in)
{
    while (in->at < in->text.n && ascii_is_space(in->text.p[in->at])) in->at++;
    return in->at < in->text.n;
}

static bool take_sign(struct scanner *in, const char *sign)
{
    size_t length = strlen(sign);
    if (!more_after_space(in) || in->text.n - in->at < length || memcmp(in->text.p + in->at, sign, length) != 0)
        return false;
    in->at += length;
    return true;
}

/* Without quotes, a key ends at `=` and a value at a comma. */
static bool take_word(struct scanner *in, bool is_key, struct value *out)
{
    if (!more_after_space(in) || (is_key && in->text.p[in->at] == '=')) return false;
    bool quoted = take_sign(in, "\"");
    uint8_t *word = in->next;
    for (; in->at < in->text.n; in->at++) {
        uint8_t c = in->text.p[in->at];
        if (quoted ? c == '"' : in->next != word && (ascii_is_space(c) || c == (is_key ? '=' : ','))) break;
        if (c == '\\' && ++in->at == in->text.n) return false;
        *in->next++ = in->text.p[in->at];
    }
    *out = value_bytes(bytes_of(word, (size_t)(in->next - word)));
    if (!quoted && !is_key && bytes_equal_nocase(value_view(*out), "null")) *out = value_null();
    return !quoted || take_sign(in, "\"");
}

static bool hstore_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct scanner in = {text, 0, arena_alloc(context->arena, text.n + 1)};
    struct hstore store = {0};
    while (more_after_space(&in)) {
        struct value key, value;
        if (!take_word(&in, true, &key) || !take_sign(&in, "=>") || !take_word(&in, false, &value) ||
            (more_after_space(&in) && !take_sign(&in, ",")))
            return sql_fail(context->error, "42601", "syntax error in hstore, near position %zu", in.at);
        hstore_add(context->arena, &store, key, value);
    }
    return hstore_make(context, store, out);
}

static void put_quoted(struct value text, struct buf *out)
{
    buf_put_u8(out, '"');
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '"' || text.p[i] == '\\') buf_put_u8(out, '\\');
        buf_put_u8(out, text.p[i]);
    }
    buf_put_u8(out, '"');
}

static bool hstore_format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    struct reader in = reader_of(value_view(value));
    for (struct hstore_pair pair; hstore_next(&in, &pair);) {
        put_quoted(pair.key, out);
        buf_put_text(out, pair.value.null ? "=>NULL" : "=>");
        if (!pair.value.null) put_quoted(pair.value, out);
        if (reader_left(&in) != 0) buf_put_text(out, ", ");
    }
    return true;
}

/* ---- binary ---- */

static bool hstore_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    struct hstore store = {0};
    for (uint32_t left = reader_be32(in); left > 0 && !in->failed; left--) {
        struct value parts[2];
        for (size_t i = 0; i < 2; i++) {
            uint32_t size = reader_be32(in);
            struct bytes text = reader_bytes(in, size != UINT32_MAX ? size : 0);
            if (!client_text_receive(context, &text)) return false;
            parts[i] = size == UINT32_MAX ? value_null() : value_bytes(text);
        }
        hstore_add(context->arena, &store, parts[0], parts[1]);
    }
    return hstore_make(context, store, out);
}

static bool send_part(struct sql_context *context, struct value part, struct buf *out)
{
    buf_put_be32(out, UINT32_MAX);
    if (part.null) return true;
    size_t start = out->n;
    buf_put_bytes(out, value_view(part));
    if (!client_text_send(context, out, start)) return false;
    put_be32(out->p + start - 4, (uint32_t)(out->n - start));
    return true;
}

static bool hstore_send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    struct reader in = reader_of(value_view(value));
    size_t start = out->n;
    uint32_t count = 0;
    buf_put_be32(out, 0);
    for (struct hstore_pair pair; hstore_next(&in, &pair); count++)
        if (!send_part(context, pair.key, out) || !send_part(context, pair.value, out)) return false;
    put_be32(out->p + start, count);
    return true;
}

/* ---- casts ---- */

static bool is_json_number(struct bytes text)
{
    struct sql_error ignored;
    struct arena arena = {0};
    bool valid = text.n != 0 && (text.p[0] == '-' || ascii_is_digit(text.p[0])) && ascii_is_digit(text.p[text.n - 1]) &&
                 json_validate(&(struct sql_context){&arena, &ignored}, text);
    arena_deinit(&arena);
    return valid;
}

void hstore_put_json(struct value value, bool loose, struct buf *out)
{
    struct reader in = reader_of(value_view(value));
    buf_put_u8(out, '{');
    for (struct hstore_pair pair; hstore_next(&in, &pair);) {
        struct bytes text = value_view(pair.value);
        json_quote(value_view(pair.key), out);
        buf_put_text(out, ": ");
        if (pair.value.null) buf_put_text(out, "null");
        else if (loose && text.n == 1 && (text.p[0] == 't' || text.p[0] == 'f'))
            buf_put_text(out, text.p[0] == 't' ? "true" : "false");
        else if (loose && is_json_number(text)) buf_put_bytes(out, text);
        else json_quote(text, out);
        if (reader_left(&in) != 0) buf_put_text(out, ", ");
    }
    buf_put_u8(out, '}');
}

static bool hstore_convert(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier,
                           struct value value, struct value *out)
{
    if (from == TYPE_HSTORE) {
        struct buf json = {0};
        hstore_put_json(value, false, &json);
        return value_from_buf(context, true, &json, out) &&
               (to == TYPE_JSON || jsonb_parse(context, value_view(*out), out));
    }
    struct array_shape shape = array_shape(value);
    if (shape.dimensions > 2 || (shape.dimensions == 2 && shape.length[1] != 2) || array_count(value) % 2 != 0)
        return sql_fail(context->error, "2202E", "array must have an even number of elements, or two columns");
    struct hstore store = {0};
    for (size_t i = 0; i < array_count(value); i += 2)
        hstore_add(context->arena, &store, array_at(value, i), array_at(value, i + 1));
    return hstore_make(context, store, out);
}

/* PostgreSQL's order: by all keys and values as one text, then by their number, then by their lengths, with NULL last. */
static void hstore_put_sort_key(struct arena *arena, struct value value, struct buf *out)
{
    struct hstore_pair pair;
    uint32_t count = 0;
    for (struct reader in = reader_of(value_view(value)); hstore_next(&in, &pair); count++) {
        buf_put(out, pair.key.p, pair.key.n);
        if (!pair.value.null) buf_put(out, pair.value.p, pair.value.n);
    }
    buf_put_u8(out, 0);
    buf_put_be32(out, count);
    for (struct reader in = reader_of(value_view(value)); hstore_next(&in, &pair);) {
        buf_put_be32(out, pair.key.n);
        buf_put_be32(out, pair.value.null ? 1 : 2 * pair.value.n);
    }
}

const struct type_io hstore_io = {hstore_parse,
                                  hstore_format,
                                  hstore_receive,
                                  hstore_send,
                                  .convert = hstore_convert,
                                  .put_sort_key = hstore_put_sort_key};
