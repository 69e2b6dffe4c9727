/* tsvector.c - the type tsvector: a sorted list of lexemes with their positions.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   offset  size  little-endian
 *   0       4     n, the number of lexemes
 *   4       4n    where each ends, counted from the first
 *   4 + 4n        the lexemes: each is its text, a zero byte, and 2 bytes for each position */
#include <stdlib.h>

#include "scalar/search/lexemes.h"
#include "scalar/value/charset.h"
#include "scalar/value/type_io.h"

size_t tsvector_count(struct value vector) { return get_u32(vector.p); }

struct lexeme tsvector_at(struct value vector, size_t number)
{
    const uint8_t *first = vector.p + 4 + 4 * tsvector_count(vector);
    const uint8_t *start = first + (number == 0 ? 0 : get_u32(vector.p + 4 * number));
    const uint8_t *end = first + get_u32(vector.p + 4 + 4 * number);
    struct bytes text = bytes_str((const char *)start);
    return (struct lexeme){text, start + text.n + 1, ((size_t)(end - start) - text.n - 1) / 2};
}

size_t tsvector_seek(struct value vector, struct bytes text)
{
    size_t low = 0, high = tsvector_count(vector);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (bytes_compare(tsvector_at(vector, middle).text, text) < 0) low = middle + 1;
        else high = middle;
    }
    return low;
}

bool occurrences_add(struct sql_context *context, struct occurrences *list, struct bytes text, unsigned position)
{
    if (list->count % 1024 == 1023 && !value_check_size(context, list->count * sizeof *list->items)) return false;
    list->items = arena_grow(context->arena, list->items, list->count, sizeof *list->items);
    list->items[list->count++] = (struct occurrence){text, position};
    return sql_work(context, 200);
}

/* Of equal positions, the one with the highest weight comes first. */
static int by_text_and_position(const void *left, const void *right)
{
    const struct occurrence *a = left, *b = right;
    int order = bytes_compare(a->text, b->text);
    if (order == 0) order = (int)(a->position & POSITION_MAX) - (int)(b->position & POSITION_MAX);
    return order != 0 ? order : (int)b->position - (int)a->position;
}

bool tsvector_make(struct sql_context *context, struct occurrences list, size_t positions_max, struct value *out)
{
    struct buf head = {0}, body = {0};
    size_t counted = 0;
    if (list.count > 1) qsort(list.items, list.count, sizeof *list.items, by_text_and_position);
    buf_put_u32(&head, 0);
    for (size_t i = 0; i < list.count;) {
        struct bytes text = list.items[i].text;
        size_t kept = 0;
        ASSERT(text.p != NULL);
        buf_put_bytes(&body, text);
        buf_put_u8(&body, 0);
        for (unsigned last = 0; i < list.count && bytes_equal(list.items[i].text, text); i++) {
            unsigned position = list.items[i].position;
            if ((position & POSITION_MAX) == last || kept == positions_max) continue;
            last = position & POSITION_MAX;
            buf_put_u16(&body, (uint16_t)position);
            kept++;
        }
        buf_put_u32(&head, (uint32_t)body.n);
        counted += kept == 0 ? text.n : text.n + text.n % 2 + 2 + 2 * kept; /* as PostgreSQL counts */
    }
    put_u32(head.p, (uint32_t)(head.n / 4 - 1));
    if (body.n != 0) buf_put_bytes(&head, buf_view(&body));
    buf_deinit(&body);
    bool fits = counted <= TEXT_BYTES_MAX ||
                sql_fail(context->error, "54000", "string is too long for tsvector (%zu bytes, max %d bytes)", counted,
                         TEXT_BYTES_MAX);
    return value_from_buf(context, fits, &head, out);
}

int weight_of_letter(int letter)
{
    letter = ascii_lower((uint8_t)letter);
    return letter >= 'a' && letter <= 'd' ? 'd' - letter : -1;
}

/* ---- text ---- */

/* Copies the lexeme to `to`, unless that is NULL. Returns the bytes that it takes in the text, or 0. */
static size_t scan_lexeme(struct bytes text, const char *stops, uint8_t *to, size_t *out_size)
{
    bool quoted = text.p[0] == '\'';
    size_t at = quoted, size = 0;
    for (; at < text.n; at++) {
        uint8_t c = text.p[at];
        if (c == '\\' || (quoted && c == '\'' && at + 1 < text.n && text.p[at + 1] == '\'')) at++;
        else if (quoted ? c == '\''
                        : ascii_is_space(c) || ((at > 0 || c != ':' || stops[1] != 0) && strchr(stops, c) != NULL))
            break;
        if (at == text.n) return 0;
        if (to != NULL) to[size] = text.p[at];
        size++;
    }
    *out_size = size;
    return size == 0 || (quoted && at == text.n) ? 0 : at + quoted;
}

bool take_lexeme(struct arena *arena, struct bytes *text, const char *stops, struct bytes *out)
{
    size_t size = 0, taken = text->n != 0 ? scan_lexeme(*text, stops, NULL, &size) : 0;
    if (taken == 0) return false;
    uint8_t *copy = arena_alloc(arena, size);
    scan_lexeme(*text, stops, copy, &size);
    *out = bytes_of(copy, size);
    *text = text_from(*text, taken);
    return true;
}

void put_lexeme(struct bytes text, struct buf *out)
{
    buf_put_u8(out, '\'');
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '\'' || text.p[i] == '\\') buf_put_u8(out, text.p[i]);
        buf_put_u8(out, text.p[i]);
    }
    buf_put_u8(out, '\'');
}

/* Takes "12A" off the text; 0 if it does not begin with a position. */
static unsigned take_position(struct bytes *text)
{
    unsigned position = 0;
    for (; text->n != 0 && ascii_is_digit(text->p[0]); *text = text_from(*text, 1))
        position = MIN(position * 10 + text->p[0] - '0', (unsigned)POSITION_MAX);
    /* As in PostgreSQL, another weight may follow a D. */
    for (; position != 0 && position <= POSITION_MAX && text->n != 0; *text = text_from(*text, 1)) {
        int weight = text->p[0] == '*' ? 3 : weight_of_letter(text->p[0]);
        if (weight < 0) break;
        position |= (unsigned)weight << WEIGHT_SHIFT;
    }
    return position;
}

static bool check_length(struct sql_context *context, struct bytes lexeme)
{
    return lexeme.n <= LEXEME_BYTES_MAX ||
           sql_fail(context->error, "54000", "word is too long (%zu bytes, max %d bytes)", lexeme.n, LEXEME_BYTES_MAX);
}

static bool parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct occurrences list = {0};
    struct bytes rest = text, lexeme = {0};
    for (bool valid = true; valid;) {
        while (rest.n != 0 && ascii_is_space(rest.p[0])) rest = text_from(rest, 1);
        if (rest.n == 0) return tsvector_make(context, list, POSITIONS_MAX, out);
        if (!take_lexeme(context->arena, &rest, ":", &lexeme)) break;
        if (!check_length(context, lexeme) || !occurrences_add(context, &list, lexeme, 0)) return false;
        for (uint8_t separator = ':'; valid && rest.n != 0 && rest.p[0] == separator; separator = ',') {
            rest = text_from(rest, 1);
            unsigned position = take_position(&rest);
            valid = position != 0 && (rest.n == 0 || rest.p[0] == ',' || ascii_is_space(rest.p[0]));
            if (!occurrences_add(context, &list, lexeme, position)) return false;
        }
    }
    return sql_fail(context->error, "42601", "syntax error in tsvector: \"%.*s\"", SHOWN(text));
}

static bool format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    for (size_t i = 0; i < tsvector_count(value); i++) {
        struct lexeme lexeme = tsvector_at(value, i);
        if (i > 0) buf_put_u8(out, ' ');
        put_lexeme(lexeme.text, out);
        for (size_t k = 0; k < lexeme.position_count; k++) {
            unsigned position = lexeme_position(lexeme, k);
            buf_put_u8(out, k == 0 ? ':' : ',');
            integer_format(position & POSITION_MAX, out);
            if (position > POSITION_MAX) buf_put_u8(out, (uint8_t)('D' - (position >> WEIGHT_SHIFT)));
        }
    }
    return true;
}

/* ---- binary ---- */

static bool receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    struct occurrences list = {0};
    for (uint32_t left = reader_be32(in); left > 0 && !in->failed; left--) {
        struct bytes text = reader_bytes(in, strnlen((const char *)in->p, reader_left(in)));
        reader_u8(in);
        unsigned count = reader_be16(in);
        if (in->failed) break;
        if (text.n == 0) return sql_fail(context->error, "22P03", "invalid tsvector: a lexeme is empty");
        if (!client_text_receive(context, &text) || !check_length(context, text)) return false;
        for (unsigned i = 0; i <= count && !in->failed; i++)
            if (!occurrences_add(context, &list, text, i == 0 ? 0 : reader_be16(in))) return false;
    }
    return tsvector_make(context, list, POSITIONS_MAX, out);
}

static bool send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    buf_put_be32(out, (uint32_t)tsvector_count(value));
    for (size_t i = 0; i < tsvector_count(value); i++) {
        struct lexeme lexeme = tsvector_at(value, i);
        buf_put(out, lexeme.text.p, lexeme.text.n + 1);
        if (!client_text_send(context, out, out->n - lexeme.text.n - 1)) return false;
        buf_put_be16(out, (uint16_t)lexeme.position_count);
        for (size_t k = 0; k < lexeme.position_count; k++) buf_put_be16(out, (uint16_t)lexeme_position(lexeme, k));
    }
    return true;
}

/* PostgreSQL's order: by the size that the value has there, by the number of lexemes, and then lexeme by lexeme. A lexeme
 * with positions comes before one without, and more or higher positions come first. */
static void put_sort_key(struct arena *arena, struct value vector, struct buf *out)
{
    size_t count = tsvector_count(vector), size = 4 * count;
    for (size_t i = 0; i < count; i++) {
        struct lexeme lexeme = tsvector_at(vector, i);
        size += lexeme.text.n;
        if (lexeme.position_count != 0) size += size % 2 + 2 + 2 * lexeme.position_count;
    }
    buf_put_be32(out, (uint32_t)size);
    buf_put_be32(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        struct lexeme lexeme = tsvector_at(vector, i);
        buf_put_u8(out, lexeme.position_count == 0);
        buf_put(out, lexeme.text.p, lexeme.text.n);
        buf_put_u8(out, 0);
        buf_put_be16(out, (uint16_t)~lexeme.position_count);
        for (size_t k = 0; k < lexeme.position_count; k++) {
            unsigned position = lexeme_position(lexeme, k);
            buf_put_be16(out, (uint16_t) ~((position & POSITION_MAX) << 2 | position >> WEIGHT_SHIFT));
        }
    }
}

const struct type_io tsvector_io = {parse, format, receive, send, .put_sort_key = put_sort_key};
