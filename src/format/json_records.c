/* json_records.c - turns yajl's events into records.
 * SPDX-License-Identifier: Apache-2.0
 *
 * yajl pushes and the caller pulls, so the records of one piece of text wait in a queue. */
#include "format/json_records.h"

#include <ctype.h>
#include <stdio.h>
#include <yajl/yajl_parse.h>

#include "base/hash.h"
#include "base/mem.h"
#include "format/record_builder.h"

#define DEPTH_MAX   1000u
#define PIECE_BYTES 4096u /* of text for one call of yajl; this bounds the queue */

enum value_type { VALUE_SCALAR, VALUE_OBJECT, VALUE_ARRAY };

/* A member's name, in the bytes of the current record. */
struct member {
    uint32_t at, size;
    unsigned depth;
};

/* Depths count the containers that are open: 1 is inside a top-level one. 0 means none. */
struct json_reader {
    yajl_handle parser;
    bool lines;         /* top-level objects are records */
    bool surveying;     /* records are not kept */
    const char *wanted; /* the name of the array of records; NULL: any */

    unsigned depth;
    unsigned record_depth;    /* inside the current record */
    unsigned array_depth;     /* inside the array of records */
    unsigned candidate_depth; /* inside an array whose first element will show whether it holds records */
    unsigned skip_depth;      /* inside an array that does not hold records */
    uint64_t top_values;
    bool found_array, found_empty_array, key_is_wanted;
    bool comma; /* the nested value being written needs one before its next element */
    char key[48], array_name[48];

    struct notices *notices;
    struct member *members; /* of the record's objects that are open */
    size_t member_count, member_capacity;
    struct buf slots; /* a hash table of one object's members */

    struct record_builder *queue;
    size_t queue_capacity, complete, delivered;

    struct bytes piece; /* what yajl is parsing */
    struct buf mended;  /* holds the piece if it had to be changed */
    size_t counted;     /* bytes of it whose line ends are in `line` */
    uint64_t line;
    size_t token_bytes; /* parsed since the last event */
    bool finished;
    struct error fault;     /* returned once the queue is empty */
    struct error ambiguity; /* found while surveying */
};

static unsigned long long current_line(struct json_reader *json)
{
    size_t consumed = MIN(yajl_get_bytes_consumed(json->parser), json->piece.n);
    if (consumed > json->counted) {
        json->line += text_count_lines(bytes_of(json->piece.p + json->counted, consumed - json->counted));
        json->counted = consumed;
    }
    return json->line;
}

/* ---- inside a record ---- */

static struct record_builder *current(struct json_reader *json) { return &json->queue[json->complete]; }

static void begin_record(struct json_reader *json)
{
    if (json->complete == json->queue_capacity) {
        json->queue = mem_realloc(json->queue, ++json->queue_capacity * sizeof *json->queue);
        *current(json) = (struct record_builder){0};
    }
    record_builder_clear(current(json));
    current(json)->line = current_line(json);
    json->record_depth = json->depth + 1;
}

static void put_quoted(struct buf *out, struct bytes text)
{
    buf_put_u8(out, '"');
    for (size_t i = 0; i < text.n; i++) {
        uint8_t byte = text.p[i];
        if (byte == '"' || byte == '\\') buf_printf(out, "\\%c", byte);
        else if (byte == '\n') buf_printf(out, "\\n");
        else if (byte == '\t') buf_printf(out, "\\t");
        else if (byte < ' ') buf_printf(out, "\\u%04x", byte);
        else buf_put_u8(out, byte);
    }
    buf_put_u8(out, '"');
}

/* Appends a token to the nested value of the current field. */
static void put_nested(struct json_reader *json, struct bytes token, bool quoted)
{
    struct buf *out = &current(json)->bytes;
    if (json->comma) buf_put_u8(out, ',');
    if (quoted) put_quoted(out, token);
    else buf_put_bytes(out, token);
}

static void put_value(struct json_reader *json, enum field_kind kind, struct bytes token)
{
    struct record_builder *record = current(json);
    if (json->depth == json->record_depth) {
        record->fields[record->count - 1].kind = kind;
        if (kind != FIELD_NULL) buf_put_bytes(&record->bytes, token);
    } else {
        put_nested(json, token, kind == FIELD_STRING);
    }
    json->comma = kind != FIELD_NESTED;
}

static void add_member(struct json_reader *json, size_t at, size_t end)
{
    if (json->member_count == json->member_capacity) {
        json->member_capacity = MAX(16u, 2 * json->member_capacity);
        json->members = mem_realloc(json->members, json->member_capacity * sizeof *json->members);
    }
    json->members[json->member_count++] = (struct member){(uint32_t)at, (uint32_t)(end - at), json->depth};
}

static struct bytes member_name(struct json_reader *json, struct member member)
{
    return bytes_of(current(json)->bytes.p + member.at, member.size);
}

/* Finds the repeated members of the object that ends. A nested value keeps them, and jsonb then takes the last. */
static void end_members(struct json_reader *json)
{
    size_t count = 0, capacity = 4;
    for (; json->member_count != 0 && json->members[json->member_count - 1].depth == json->depth; count++)
        json->member_count--;
    if (count < 2) return;
    const struct member *members = json->members + json->member_count;
    while (capacity < 2 * count) capacity *= 2;
    buf_clear(&json->slots);
    uint32_t *slots = memset(buf_extend(&json->slots, capacity * sizeof *slots), 0, capacity * sizeof *slots);
    for (uint32_t i = 0; i < count; i++) {
        struct bytes name = member_name(json, members[i]);
        size_t at = hash64(name, 0) & (capacity - 1);
        while (slots[at] != 0 && !bytes_equal(name, member_name(json, members[slots[at] - 1])))
            at = (at + 1) & (capacity - 1);
        if (slots[at] != 0) notices_add(json->notices, NOTICE_REPEATED_MEMBER, current(json)->line, name);
        if (slots[at] != 0 && json->depth == json->record_depth) record_builder_drop(current(json), slots[at] - 1);
        slots[at] = i + 1;
    }
}

/* ---- around the records ---- */

static void adopt_array(struct json_reader *json, unsigned depth)
{
    if (json->found_array && depth > 1 && json->wanted == NULL)
        error_set(json->surveying ? &json->ambiguity : &json->fault, ST_INVALID,
                  "line %llu: both \"%s\" and \"%s\" hold objects: choose with --array NAME", current_line(json),
                  json->array_name, json->key);
    json->array_depth = depth;
    json->found_array = true;
    if (depth > 1) memcpy(json->array_name, json->key, sizeof json->key);
}

static void find_records(struct json_reader *json, enum value_type type)
{
    if (type == VALUE_SCALAR && json->depth != 0 && json->array_depth == 0 && json->wanted == NULL)
        notices_add(json->notices, NOTICE_OUTSIDE_ARRAY, current_line(json), bytes_str(json->key));
    if (json->candidate_depth != 0) {
        if (type == VALUE_OBJECT) adopt_array(json, json->candidate_depth);
        else json->skip_depth = json->candidate_depth;
        json->candidate_depth = 0;
    }
    if (json->skip_depth != 0) return;
    bool top = json->depth == 0, element = json->array_depth != 0;
    json->top_values += top;
    if (top && type == VALUE_OBJECT && !json->lines && json->top_values > 1 && json->wanted == NULL)
        error_set(&json->fault, ST_INVALID,
                  "line %llu: a second JSON value follows the first: give --format jsonl if each is a record",
                  current_line(json));
    else if (type == VALUE_OBJECT && (element || (top && json->lines))) begin_record(json);
    else if (element || (top && type == VALUE_SCALAR))
        error_set(&json->fault, ST_INVALID, "line %llu: a record must be a JSON object, but this is %s",
                  current_line(json), type == VALUE_ARRAY ? "an array" : "a single value");
    else if (type != VALUE_ARRAY) return;
    else if (json->wanted == NULL && !top) json->candidate_depth = json->depth + 1;
    else if (json->wanted == NULL || (json->key_is_wanted && !top)) adopt_array(json, json->depth + 1);
    else json->skip_depth = json->depth + 1;
}

/* ---- yajl's events; returning 0 stops it ---- */

static int end_event(struct json_reader *json)
{
    json->token_bytes = 0;
    if (json->record_depth != 0 && json->fault.status == ST_OK) (void)record_builder_check(current(json), &json->fault);
    return json->fault.status == ST_OK;
}

static int on_value(struct json_reader *json, enum value_type type, enum field_kind kind, struct bytes token)
{
    if (json->record_depth != 0) put_value(json, kind, token);
    else find_records(json, type);
    if (type != VALUE_SCALAR && ++json->depth > DEPTH_MAX)
        error_set(&json->fault, ST_TOO_LARGE, "line %llu: the JSON is nested more than %u levels deep",
                  current_line(json), DEPTH_MAX);
    return end_event(json);
}

static int on_close(struct json_reader *json, uint8_t bracket)
{
    end_members(json);
    if (json->depth == json->record_depth) {
        json->record_depth = 0;
        json->complete += !json->surveying;
    } else if (json->record_depth != 0) {
        buf_put_u8(&current(json)->bytes, bracket);
        json->comma = true;
    }
    json->found_empty_array |= json->depth == json->candidate_depth;
    json->candidate_depth = 0;
    if (json->depth == json->array_depth) json->array_depth = 0;
    if (json->depth == json->skip_depth) json->skip_depth = 0;
    json->depth--;
    return end_event(json);
}

static int on_key(void *ctx, const unsigned char *text, size_t size)
{
    struct json_reader *json = ctx;
    struct bytes key = bytes_of(text, size);
    if (json->record_depth == 0) {
        text_excerpt(key, json->key);
        json->key_is_wanted = json->wanted != NULL && bytes_equal(key, bytes_str(json->wanted));
    } else if (json->depth == json->record_depth) {
        record_builder_add(current(json), key);
        add_member(json, current(json)->bytes.n - key.n, current(json)->bytes.n);
    } else {
        size_t quote_at = current(json)->bytes.n + json->comma;
        put_nested(json, key, true);
        add_member(json, quote_at + 1, current(json)->bytes.n - 1);
        buf_put_u8(&current(json)->bytes, ':');
        json->comma = false;
    }
    return end_event(json);
}

static int on_null(void *ctx) { return on_value(ctx, VALUE_SCALAR, FIELD_NULL, BYTES_LIT("null")); }
static int on_boolean(void *ctx, int value)
{
    return on_value(ctx, VALUE_SCALAR, FIELD_BOOLEAN, bytes_str(value ? "true" : "false"));
}
static int on_number(void *ctx, const char *text, size_t size)
{
    return on_value(ctx, VALUE_SCALAR, FIELD_NUMBER, bytes_of(text, size));
}
static int on_string(void *ctx, const unsigned char *text, size_t size)
{
    return on_value(ctx, VALUE_SCALAR, FIELD_STRING, bytes_of(text, size));
}
static int on_object(void *ctx) { return on_value(ctx, VALUE_OBJECT, FIELD_NESTED, BYTES_LIT("{")); }
static int on_array(void *ctx) { return on_value(ctx, VALUE_ARRAY, FIELD_NESTED, BYTES_LIT("[")); }
static int on_object_end(void *ctx) { return on_close(ctx, '}'); }
static int on_array_end(void *ctx) { return on_close(ctx, ']'); }

/* ---- the reader ---- */

static void *parser_alloc(void *ctx, size_t size) { return mem_alloc(size); }
static void *parser_realloc(void *ctx, void *block, size_t size) { return mem_realloc(block, size); }
static void parser_free(void *ctx, void *block) { mem_free(block); }

struct json_reader *json_reader_new(enum record_format format, const char *array, struct notices *notices)
{
    static const yajl_callbacks callbacks = {.yajl_null = on_null,
                                             .yajl_boolean = on_boolean,
                                             .yajl_number = on_number,
                                             .yajl_string = on_string,
                                             .yajl_start_map = on_object,
                                             .yajl_map_key = on_key,
                                             .yajl_end_map = on_object_end,
                                             .yajl_start_array = on_array,
                                             .yajl_end_array = on_array_end};
    yajl_alloc_funcs memory = {.malloc = parser_alloc, .realloc = parser_realloc, .free = parser_free};
    struct json_reader *json = mem_alloc(sizeof *json);
    *json = (struct json_reader){
        .lines = format == FORMAT_JSONL && array == NULL, .wanted = array, .notices = notices, .line = 1};
    json->parser = yajl_alloc(&callbacks, &memory, json);
    yajl_config(json->parser, yajl_allow_multiple_values, 1);
    yajl_config(json->parser, yajl_dont_validate_strings, 1); /* text.c has checked the encoding */
    return json;
}

void json_reader_free(struct json_reader *json)
{
    if (json == NULL) return;
    yajl_free(json->parser);
    for (size_t i = 0; i < json->queue_capacity; i++) record_builder_deinit(&json->queue[i]);
    mem_free(json->queue);
    mem_free(json->members);
    buf_deinit(&json->slots);
    buf_deinit(&json->mended);
    mem_free(json);
}

const char *json_reader_array(const struct json_reader *json) { return json->array_name; }

static void note_syntax_error(struct json_reader *json)
{
    char record[64] = "";
    unsigned char *message = yajl_get_error(json->parser, 0, NULL, 0);
    const char *colon = strchr((const char *)message, ':'); /* after "lexical error" or "parse error" */
    struct bytes cause = text_trim_blanks(bytes_str(colon != NULL ? colon + 1 : (const char *)message));
    unsigned long long line = current_line(json);
    if (json->record_depth != 0 && current(json)->line != line)
        snprintf(record, sizeof record, " in the record that begins on line %llu",
                 (unsigned long long)current(json)->line);
    error_set(&json->fault, ST_INVALID, "line %llu: invalid JSON%s: %.*s", line, record, (int)cause.n, cause.p);
    yajl_free_error(json->parser, message);
}

enum surrogate { SURROGATE_NONE, SURROGATE_HIGH, SURROGATE_LOW };
enum { ESCAPE_BYTES = sizeof "\\ud800" - 1, PAIR_BYTES = 2 * ESCAPE_BYTES };

static enum surrogate surrogate_at(struct bytes text, size_t at)
{
    if (at + ESCAPE_BYTES > text.n) return SURROGATE_NONE;
    const uint8_t *p = text.p + at;
    if (p[0] != '\\' || p[1] != 'u' || tolower(p[2]) != 'd' || !isxdigit(p[3]) || !isxdigit(p[4]) || !isxdigit(p[5]) ||
        p[3] < '8')
        return SURROGATE_NONE;
    return tolower(p[3]) < 'c' ? SURROGATE_HIGH : SURROGATE_LOW;
}

/* Returns about `size` bytes from the start of `text`, with U+FFFD for each escaped surrogate that has no partner: yajl
 * would make invalid UTF-8 of it, or join it with the next character. The piece never ends between a backslash and its
 * letter, or inside a pair, so the next one can be scanned by itself. */
static struct bytes mend_surrogates(struct json_reader *json, struct bytes text, size_t size, bool last)
{
    buf_clear(&json->mended);
    for (size_t at = 0; at < size;) {
        const uint8_t *backslash = memchr(text.p + at, '\\', size - at);
        if (backslash == NULL) break;
        at = (size_t)(backslash - text.p);
        if (!last && at + PAIR_BYTES > text.n) {
            size = at;
            break;
        }
        enum surrogate first = surrogate_at(text, at);
        bool paired = first == SURROGATE_HIGH && surrogate_at(text, at + ESCAPE_BYTES) == SURROGATE_LOW;
        if (first != SURROGATE_NONE && !paired) {
            if (json->mended.n == 0)
                notices_add(json->notices, NOTICE_SURROGATE, json->line + text_count_lines(bytes_of(text.p, at)),
                            bytes_of(backslash, ESCAPE_BYTES));
            buf_put(&json->mended, text.p + json->mended.n, at - json->mended.n);
            buf_put_bytes(&json->mended, BYTES_LIT("\\ufffd"));
        }
        at += paired ? PAIR_BYTES : first != SURROGATE_NONE ? ESCAPE_BYTES : 2;
        size = MAX(size, MIN(at, text.n));
    }
    if (json->mended.n == 0) return bytes_of(text.p, size);
    buf_put(&json->mended, text.p + json->mended.n, size - json->mended.n);
    return buf_view(&json->mended);
}

static void parse_piece(struct json_reader *json, struct bytes piece)
{
    json->piece = piece;
    json->counted = 0;
    json->token_bytes += piece.n;
    if (yajl_parse(json->parser, piece.p, piece.n) == yajl_status_error) note_syntax_error(json);
    json->line += text_count_lines(bytes_of(piece.p + json->counted, piece.n - json->counted));
    if (json->token_bytes > RECORD_BYTES_MAX && json->fault.status == ST_OK)
        error_set(&json->fault, ST_TOO_LARGE, "line %llu: a value is longer than %u MiB",
                  (unsigned long long)json->line, RECORD_BYTES_MAX >> 20);
}

static void finish(struct json_reader *json)
{
    json->finished = true;
    if (json->depth != 0)
        error_set(&json->fault, ST_INVALID, "line %llu: the JSON ends before all brackets are closed",
                  (unsigned long long)(json->record_depth != 0 ? current(json)->line : json->line));
    else parse_piece(json, BYTES_LIT("\t")); /* ends a pending number, and is an error within any other token */
    if (json->fault.status == ST_OK && json->wanted != NULL && !json->found_array)
        error_set(&json->fault, ST_INVALID, "there is no array named \"%.60s\"", json->wanted);
}

/* Makes room in the queue. A record that is half built moves to its front. */
static void restart_queue(struct json_reader *json)
{
    if (json->record_depth != 0) {
        struct record_builder unfinished = *current(json);
        *current(json) = json->queue[0];
        json->queue[0] = unfinished;
    }
    for (size_t i = json->record_depth != 0; i < MIN(json->complete + 1, json->queue_capacity); i++)
        record_builder_clear(&json->queue[i]);
    json->complete = json->delivered = 0;
}

enum status json_reader_next(struct json_reader *json, struct text *text, struct record *out, struct error *err)
{
    while (json->delivered == json->complete) {
        if (json->fault.status != ST_OK) return error_set(err, json->fault.status, "%s", json->fault.text);
        if (json->finished) return ST_NOT_FOUND;
        restart_queue(json);
        /* yajl scans an unfinished token again with each piece, so pieces grow with it. */
        struct bytes in = text_peek(text);
        size_t wanted = MAX(PIECE_BYTES, MIN(json->token_bytes / 2, 1u << 20));
        if (in.n < wanted && !text->ended) {
            if (text_more(text, &json->fault) == ST_OK) continue;
            in = text_peek(text);
            if (in.n == 0) continue;
            json->fault = (struct error){0}; /* it comes again after the text that precedes it */
        }
        struct bytes piece = mend_surrogates(json, in, MIN(in.n, wanted), text->ended || in.n < wanted);
        if (in.n == 0) finish(json);
        else parse_piece(json, piece);
        text_consume(text, piece.n, json->line - text->line);
    }
    *out = record_builder_finish(&json->queue[json->delivered++]);
    return ST_OK;
}

enum status json_reader_line(struct json_reader *json, struct bytes line, uint64_t number, struct record *out,
                             struct error *err)
{
    json->line = number;
    restart_queue(json);
    parse_piece(json, mend_surrogates(json, line, line.n, true));
    if (json->fault.status != ST_OK) return error_set(err, json->fault.status, "%s", json->fault.text);
    if (json->complete != 1 || json->depth != 0 || line.p[line.n - 1] != '}')
        return error_set(err, ST_INVALID, "the line is not one whole JSON object");
    *out = record_builder_finish(&json->queue[json->delivered++]);
    return ST_OK;
}

enum status json_reader_survey(struct bytes sample, bool whole, enum record_format *out, struct error *err)
{
    struct notices ignored = {0};
    struct json_reader *json = json_reader_new(FORMAT_JSON, NULL, &ignored);
    json->surveying = true;
    parse_piece(json, sample);
    bool first_value_ended = json->depth == 0 && (whole || json->fault.status != ST_OK);
    bool lines = json->top_values > 1 || (first_value_ended && !json->found_array && !json->found_empty_array);
    enum status st = lines ? ST_OK : json->ambiguity.status;
    if (st == ST_OK) *out = lines ? FORMAT_JSONL : FORMAT_JSON;
    else error_set(err, st, "%s", json->ambiguity.text);
    json_reader_free(json);
    return st;
}
