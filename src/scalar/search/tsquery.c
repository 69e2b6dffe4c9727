/* tsquery.c - the type tsquery: a tree of lexemes under AND, OR, NOT and phrases.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A value is its root node, or no bytes. A node is its enum query_kind in one byte, and then:
 *   a lexeme     a byte of weights, with 16 added for a prefix; a varint length; the text
 *   an operator  a varint count; for each operand, a varint distance and its node */
#include "scalar/search/lexemes.h"
#include "scalar/value/charset.h"
#include "scalar/value/type_io.h"

enum { PREFIX_BIT = 16, DISTANCE_MAX = POSITION_MAX + 1 };
enum { WIRE_LEXEME = 1, WIRE_OPERATOR = 2 };
static const enum query_kind wire_operators[] = {0, QUERY_NOT, QUERY_AND, QUERY_OR, QUERY_PHRASE};

/* ---- building ---- */

struct query *query_leaf(struct arena *arena, enum query_kind kind, struct bytes text)
{
    return arena_copy(arena, &(struct query){kind, text}, sizeof(struct query));
}

static struct query *add_operand(struct arena *arena, struct query *to, struct query *operand, unsigned distance)
{
    to->operands = arena_grow(arena, to->operands, to->count, sizeof *to->operands);
    to->operands[to->count++] = (struct operand){operand, distance};
    return to;
}

struct query *query_not(struct arena *arena, struct query *operand)
{
    return operand != NULL ? add_operand(arena, query_leaf(arena, QUERY_NOT, (struct bytes){0}), operand, 0) : NULL;
}

struct query *query_join(struct arena *arena, enum query_kind kind, unsigned distance, struct query *left,
                         struct query *right)
{
    if (left == NULL || right == NULL) return left != NULL ? left : right;
    if (left->kind != kind) left = add_operand(arena, query_leaf(arena, kind, (struct bytes){0}), left, 0);
    if (kind == QUERY_PHRASE || right->kind != kind)
        return add_operand(arena, left, right, kind == QUERY_PHRASE ? distance : 0);
    for (size_t i = 0; i < right->count; i++) add_operand(arena, left, right->operands[i].query, 0);
    return left;
}

/* A query without its stop words. Those at its ends still count for the distances of a phrase around it. */
struct cleaned {
    struct query *query;
    unsigned before, after; /* if `query` is NULL, both are its width */
};

static struct cleaned join_cleaned(struct arena *arena, enum query_kind kind, unsigned distance, struct cleaned left,
                                   struct cleaned right)
{
    bool phrase = kind == QUERY_PHRASE;
    unsigned gap = MIN(left.after + distance + right.before, (unsigned)DISTANCE_MAX);
    if (left.query == NULL && right.query == NULL)
        return phrase ? (struct cleaned){NULL, gap, gap} : left.before > right.before ? left : right;
    if (left.query == NULL) return (struct cleaned){right.query, phrase ? gap : right.before, right.after};
    if (right.query == NULL) return (struct cleaned){left.query, left.before, phrase ? gap : left.after};
    return (struct cleaned){query_join(arena, kind, gap, left.query, right.query), phrase ? left.before : 0,
                            phrase ? right.after : 0};
}

static bool too_deep(struct sql_context *context)
{
    return sql_fail(context->error, "54001", "a text search query can be nested at most %d deep", QUERY_DEPTH_MAX);
}

static bool clean(struct sql_context *context, struct query *query, unsigned depth, struct cleaned *out)
{
    *out = (struct cleaned){query->kind == QUERY_LEXEME ? query : NULL};
    if (depth > QUERY_DEPTH_MAX) return too_deep(context);
    for (size_t i = 0; i < query->count; i++) {
        struct cleaned next;
        if (!clean(context, query->operands[i].query, depth + 1, &next)) return false;
        *out = i == 0 ? next : join_cleaned(context->arena, query->kind, query->operands[i].distance, *out, next);
    }
    if (query->kind == QUERY_NOT) out->query = query_not(context->arena, out->query);
    return sql_work(context, 100);
}

static void encode(const struct query *query, struct buf *out)
{
    buf_put_u8(out, (uint8_t)query->kind);
    if (query->kind == QUERY_LEXEME) {
        buf_put_u8(out, (uint8_t)(query->weights | (query->prefix ? PREFIX_BIT : 0)));
        buf_put_lp(out, query->text);
        return;
    }
    buf_put_varint(out, query->count);
    for (size_t i = 0; i < query->count; i++) {
        buf_put_varint(out, query->operands[i].distance);
        encode(query->operands[i].query, out);
    }
}

bool tsquery_make(struct sql_context *context, struct query *query, struct value *out)
{
    struct cleaned cleaned = {0};
    struct buf bytes = {0};
    if (query != NULL && !clean(context, query, 0, &cleaned)) return false;
    if (cleaned.query != NULL) encode(cleaned.query, &bytes);
    bool fits = bytes.n <= (size_t)2 * TEXT_BYTES_MAX || sql_fail(context->error, "54000", "tsquery is too large");
    return value_from_buf(context, fits, &bytes, out);
}

static struct query *decode(struct arena *arena, struct reader *in)
{
    struct query *query = query_leaf(arena, reader_u8(in), (struct bytes){0});
    if (query->kind == QUERY_LEXEME) {
        unsigned flags = reader_u8(in);
        *query = (struct query){QUERY_LEXEME, reader_lp(in), flags % PREFIX_BIT, flags >= PREFIX_BIT};
        return query;
    }
    for (uint64_t left = reader_varint(in); left > 0 && !in->failed; left--) {
        unsigned distance = (unsigned)reader_varint(in);
        add_operand(arena, query, decode(arena, in), distance);
    }
    return query;
}

struct query *tsquery_read(struct arena *arena, struct value value)
{
    struct reader in = reader_of(value_view(value));
    return value.n != 0 ? decode(arena, &in) : NULL;
}

/* ---- text ---- */

static void print_operand(const struct query *operand, bool enclosed, struct buf *out)
{
    buf_put_text(out, enclosed ? "( " : "");
    query_print(operand, out);
    buf_put_text(out, enclosed ? " )" : "");
}

void query_print(const struct query *query, struct buf *out)
{
    if (query->kind == QUERY_LEXEME) {
        put_lexeme(query->text, out);
        buf_put_text(out, query->prefix ? ":*" : query->weights != 0 ? ":" : "");
        for (unsigned weight = 4; weight-- > 0;)
            if ((query->weights >> weight & 1) != 0) buf_put_u8(out, (uint8_t)('D' - weight));
    }
    for (size_t i = 0; i < query->count; i++) {
        struct operand operand = query->operands[i];
        if (query->kind == QUERY_NOT) buf_put_u8(out, '!');
        else if (i > 0 && query->kind != QUERY_PHRASE) buf_put_text(out, query->kind == QUERY_AND ? " & " : " | ");
        else if (i > 0 && operand.distance == 1) buf_put_text(out, " <-> ");
        else if (i > 0) buf_printf(out, " <%u> ", operand.distance);
        bool nested_phrase = i > 0 && query->kind == QUERY_PHRASE && operand.query->kind == QUERY_PHRASE;
        print_operand(operand.query, operand.query->kind < query->kind || nested_phrase, out);
    }
}

struct parser {
    struct sql_context *context;
    struct bytes text, rest;
    struct operand_reader reader;
    unsigned depth;
};

static bool fail_syntax(struct parser *parser)
{
    return sql_fail(parser->context->error, "42601", "%s in tsquery: \"%.*s\"",
                    parser->rest.n == 0 ? "no operand" : "syntax error", SHOWN(parser->text));
}

static bool takes(struct parser *parser, uint8_t wanted)
{
    while (parser->rest.n != 0 && ascii_is_space(parser->rest.p[0])) parser->rest = text_from(parser->rest, 1);
    if (parser->rest.n == 0 || parser->rest.p[0] != wanted) return false;
    parser->rest = text_from(parser->rest, 1);
    return true;
}

/* What follows the `<` of a phrase operator. */
static bool take_distance(struct parser *parser, unsigned *out)
{
    struct bytes rest = parser->rest;
    size_t at = rest.n != 0 && rest.p[0] == '-';
    *out = (unsigned)at;
    for (bool numbered = at == 0; numbered && at < rest.n && ascii_is_digit(rest.p[at]); at++)
        *out = MIN(*out * 10 + rest.p[at] - '0', DISTANCE_MAX + 1u);
    if (at == 0 || at == rest.n || rest.p[at] != '>') return fail_syntax(parser);
    parser->rest = text_from(rest, at + 1);
    return *out <= DISTANCE_MAX ||
           sql_fail(parser->context->error, "22023",
                    "distance in phrase operator must be an integer value between zero and %d inclusive", DISTANCE_MAX);
}

static bool parse_lexeme(struct parser *parser, struct query **out)
{
    struct sql_context *context = parser->context;
    struct query *leaf = *out = query_leaf(context->arena, QUERY_LEXEME, (struct bytes){0});
    struct bytes *rest = &parser->rest;
    if (!take_lexeme(context->arena, rest, ":!&|()<", &leaf->text)) return fail_syntax(parser);
    if (rest->n != 0 && rest->p[0] == ':') {
        for (*rest = text_from(*rest, 1); rest->n != 0; *rest = text_from(*rest, 1)) {
            int weight = weight_of_letter(rest->p[0]);
            if (weight >= 0) leaf->weights |= 1u << weight;
            else if (rest->p[0] == '*') leaf->prefix = true;
            else break;
        }
    }
    if (!value_check_size(context, (parser->text.n - rest->n) * 16)) return false;
    if (parser->reader.read != NULL) return parser->reader.read(context, parser->reader.ctx, leaf, out);
    return leaf->text.n <= LEXEME_BYTES_MAX ||
           sql_fail(context->error, "54000", "word is too long in tsquery: \"%.*s\"", SHOWN(parser->text));
}

static bool parse_level(struct parser *parser, enum query_kind kind, struct query **out);

static bool parse_operand(struct parser *parser, struct query **out)
{
    bool negated = takes(parser, '!');
    if (!negated && !takes(parser, '(')) return parse_lexeme(parser, out);
    if (++parser->depth > QUERY_DEPTH_MAX) return too_deep(parser->context);
    if (!parse_level(parser, negated ? QUERY_NOT : QUERY_OR, out)) return false;
    parser->depth--;
    if (negated) *out = query_not(parser->context->arena, *out);
    return negated || takes(parser, ')') || fail_syntax(parser);
}

static bool parse_level(struct parser *parser, enum query_kind kind, struct query **out)
{
    if (kind == QUERY_NOT) return parse_operand(parser, out);
    if (!parse_level(parser, kind + 1, out)) return false;
    while (takes(parser, kind == QUERY_OR ? '|' : kind == QUERY_AND ? '&' : '<')) {
        unsigned distance = 0;
        struct query *right;
        if ((kind == QUERY_PHRASE && !take_distance(parser, &distance)) || !parse_level(parser, kind + 1, &right))
            return false;
        *out = query_join(parser->context->arena, kind, distance, *out, right);
    }
    return true;
}

bool query_parse(struct sql_context *context, struct bytes text, struct operand_reader reader, struct query **out)
{
    struct parser parser = {context, text, text, reader};
    *out = NULL;
    if (text_trim(text).n == 0) return true;
    return parse_level(&parser, QUERY_OR, out) && (parser.rest.n == 0 || fail_syntax(&parser));
}

static bool parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct query *query;
    return query_parse(context, text, (struct operand_reader){0}, &query) && tsquery_make(context, query, out);
}

static bool format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    if (value.n != 0) query_print(tsquery_read(context->arena, value), out);
    return true;
}

/* ---- binary: a count, and then each binary operator before its right operand and its left one ---- */

static struct query *receive_node(struct sql_context *context, struct reader *in, unsigned depth)
{
    struct buf chain = {0}; /* the operators whose left operands are yet to come, each with its right one */
    struct query *result = NULL;
    while (result == NULL && (depth <= QUERY_DEPTH_MAX || too_deep(context))) {
        unsigned tag = reader_u8(in), detail = reader_u8(in);
        if (tag == WIRE_LEXEME && !in->failed) {
            bool prefix = reader_u8(in) != 0;
            struct bytes text = reader_bytes(in, strnlen((const char *)in->p, reader_left(in)));
            reader_u8(in);
            if (!in->failed && text.n != 0 && client_text_receive(context, &text) && text.n <= LEXEME_BYTES_MAX)
                result = arena_copy(context->arena, &(struct query){QUERY_LEXEME, text, detail % PREFIX_BIT, prefix},
                                    sizeof *result);
            break;
        }
        if (tag != WIRE_OPERATOR || detail == 0 || detail >= ARRAY_COUNT(wire_operators)) break;
        unsigned distance = wire_operators[detail] == QUERY_PHRASE ? reader_be16(in) : 0;
        struct query *operand = receive_node(context, in, depth + 1);
        if (operand == NULL) break;
        if (wire_operators[detail] == QUERY_NOT) result = query_not(context->arena, operand);
        else
            buf_put(&chain,
                    &(struct query){wire_operators[detail],
                                    .operands = arena_copy(context->arena, &(struct operand){operand, distance},
                                                           sizeof(struct operand))},
                    sizeof *result);
    }
    for (size_t i = chain.n / sizeof *result; result != NULL && i-- > 0;) {
        const struct query *link = (const struct query *)chain.p + i;
        result = query_join(context->arena, link->kind, link->operands->distance, result, link->operands->query);
    }
    buf_deinit(&chain);
    return result;
}

static bool receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    if (reader_be32(in) == 0) return tsquery_make(context, NULL, out);
    struct query *query = receive_node(context, in, 0);
    return query != NULL ? tsquery_make(context, query, out) : sql_fail(context->error, "22P03", "invalid tsquery");
}

static bool send_node(struct sql_context *context, const struct query *query, uint32_t *count, struct buf *out)
{
    if (query->kind == QUERY_LEXEME) {
        buf_put(out, (uint8_t[]){WIRE_LEXEME, (uint8_t)query->weights, query->prefix}, 3);
        buf_put_bytes(out, query->text);
        buf_put_u8(out, 0);
        ++*count;
        return client_text_send(context, out, out->n - query->text.n - 1);
    }
    uint8_t code = 1;
    while (wire_operators[code] != query->kind) code++;
    for (size_t i = query->count; i-- > 0;) {
        if (i > 0 || query->kind == QUERY_NOT) {
            buf_put(out, (uint8_t[]){WIRE_OPERATOR, code}, 2);
            if (query->kind == QUERY_PHRASE) buf_put_be16(out, (uint16_t)query->operands[i].distance);
            ++*count;
        }
        if (!send_node(context, query->operands[i].query, count, out)) return false;
    }
    return true;
}

static bool send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    size_t start = out->n;
    buf_put_be32(out, 0);
    uint32_t count = 0;
    if (value.n != 0 && !send_node(context, tsquery_read(context->arena, value), &count, out)) return false;
    put_be32(out->p + start, count);
    return true;
}

/* ---- order ---- */

/* It uses CRC-32's table, but shifts the other way. */
uint32_t lexeme_checksum(struct bytes text)
{
    uint32_t sum = UINT32_MAX;
    for (size_t i = 0; i < text.n; i++) {
        uint32_t entry = sum >> 24 ^ text.p[i];
        for (int bit = 0; bit < 8; bit++) entry = entry >> 1 ^ (entry % 2 != 0 ? 0xedb88320 : 0);
        sum = sum << 8 ^ entry;
    }
    return ~sum;
}

uint8_t query_kind_rank(enum query_kind kind)
{
    static const uint8_t ranks[] = {
        [QUERY_PHRASE] = 0, [QUERY_OR] = 1, [QUERY_AND] = 2, [QUERY_NOT] = 3, [QUERY_LEXEME] = 4};
    return ranks[kind];
}

struct query_size {
    uint32_t nodes, text_bytes;
};

/* A chain is taken as the binary tree that it is in PostgreSQL, whose right operands are compared first. */
static void put_node_key(const struct query *query, struct query_size *size, struct buf *out)
{
    if (query->kind == QUERY_LEXEME) {
        size->nodes++;
        size->text_bytes += (uint32_t)query->text.n + 1;
        buf_put_u8(out, query_kind_rank(QUERY_LEXEME));
        buf_put_be32(out, lexeme_checksum(query->text) ^ INT32_MAX); /* as a signed number, the highest first */
        buf_put(out, query->text.p, query->text.n);
        buf_put_u8(out, 0);
    }
    for (size_t i = query->count; i-- > 0;) {
        if (i > 0 || query->kind == QUERY_NOT) {
            size->nodes++;
            buf_put_u8(out, query_kind_rank(query->kind));
        }
        put_node_key(query->operands[i].query, size, out);
    }
    for (size_t i = 1; query->kind == QUERY_PHRASE && i < query->count; i++)
        buf_put_be16(out, (uint16_t)~query->operands[i].distance);
}

/* PostgreSQL's order: by the number of nodes, the length of the lexemes, and then the tree. Weights only break ties. */
static void put_sort_key(struct arena *arena, struct value value, struct buf *out)
{
    struct query_size size = {0};
    size_t start = out->n;
    buf_put_be64(out, 0);
    if (value.n != 0) put_node_key(tsquery_read(arena, value), &size, out);
    put_be32(out->p + start, size.nodes);
    put_be32(out->p + start + 4, size.text_bytes);
    buf_put(out, value.p, value.n);
}

const struct type_io tsquery_io = {parse, format, receive, send, .put_sort_key = put_sort_key};
