/* json_cbor.c - see json_cbor.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An item begins with a byte: three bits for its major type, and five for a small number or for how many bytes of a number follow.
 * Redis writes every length in advance. */
#include "wire/resp/dump/json_cbor.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "wire/resp/json/json_tree.h"

enum major { UNSIGNED, NEGATIVE, BYTE_STRING, TEXT, ARRAY, MAP, TAG, SIMPLE };
enum { SIMPLE_FALSE = 20, SIMPLE_TRUE, SIMPLE_NULL, ONE_BYTE = 24, TWO_BYTES, FOUR_BYTES, EIGHT_BYTES };

enum number_kind { WHOLE, SIGNED, HALF, BRAIN_FLOAT, FLOAT, DOUBLE };

/* All are little-endian. The last tag is Redis's own. */
static const struct typed_array {
    uint64_t tag;
    enum number_kind kind;
    unsigned bytes;
} typed_arrays[] = {{64, WHOLE, 1},  {69, WHOLE, 2},  {70, WHOLE, 4},  {71, WHOLE, 8},
                    {72, SIGNED, 1}, {77, SIGNED, 2}, {78, SIGNED, 4}, {79, SIGNED, 8},
                    {84, HALF, 2},   {85, FLOAT, 4},  {86, DOUBLE, 8}, {0x10000, BRAIN_FLOAT, 2}};

struct decoder {
    struct reader in;
    struct buf *out;
    size_t end_max; /* of `out` */
    enum rdb_outcome outcome;
};

struct head {
    enum major major;
    unsigned detail; /* the five bits */
    uint64_t number;
};

static bool going(struct decoder *d)
{
    if (d->outcome == RDB_OK && d->in.failed) d->outcome = RDB_BAD_DATA;
    if (d->outcome == RDB_OK && d->out->n > d->end_max) d->outcome = RDB_TOO_LARGE;
    return d->outcome == RDB_OK;
}

static struct head take_head(struct decoder *d)
{
    uint8_t first = reader_u8(&d->in);
    struct head head = {first >> 5, first & 31u, first & 31u};
    if (head.detail > EIGHT_BYTES) d->in.failed = true;
    if (head.detail < ONE_BYTE || d->in.failed) return head;
    head.number = 0;
    for (unsigned left = 1u << (head.detail - ONE_BYTE); left != 0; left--)
        head.number = head.number << 8 | reader_u8(&d->in);
    return head;
}

/* ---- numbers ---- */

static double float_of(enum number_kind kind, uint64_t bits)
{
    if (kind == HALF) {
        int exponent = (int)(bits >> 10 & 31);
        double size = exponent == 31
                          ? INFINITY
                          : ldexp((double)((bits & 1023) + (exponent != 0 ? 1024 : 0)), MAX(exponent, 1) - 25);
        return (bits & 0x8000) != 0 ? -size : size;
    }
    union {
        uint64_t bits;
        double value;
    } wide = {bits};
    union {
        uint32_t bits;
        float value;
    } narrow = {(uint32_t)(kind == BRAIN_FLOAT ? bits << 16 : bits)};
    return kind == DOUBLE ? wide.value : (double)narrow.value;
}

/* The nearest number of that kind. */
static double round_to(enum number_kind kind, double number)
{
    static const struct {
        int digits, exponent_min;
    } formats[] = {[HALF] = {11, -13}, [BRAIN_FLOAT] = {8, -125}, [FLOAT] = {24, -125}};
    int exponent;
    if (kind == DOUBLE) return number;
    frexp(number, &exponent);
    int unit = MAX(exponent, formats[kind].exponent_min) - formats[kind].digits;
    return ldexp(rint(ldexp(number, -unit)), unit);
}

/* With the fewest digits that stand for it in that precision, as Redis shows it. The exponent keeps it from becoming an integer. */
static void put_float(struct decoder *d, double number, enum number_kind precision)
{
    char text[32] = "null";
    for (int decimals = precision == DOUBLE ? 16 : 0; isfinite(number) && decimals <= 16; decimals++) {
        snprintf(text, sizeof text, "%.*e", decimals, number);
        if (round_to(precision, strtod(text, NULL)) == number) break;
    }
    buf_put_bytes(d->out, bytes_str(text));
}

static void take_typed_array(struct decoder *d, uint64_t tag)
{
    const struct typed_array *type = typed_arrays, *end = typed_arrays + ARRAY_COUNT(typed_arrays);
    while (type < end && type->tag != tag) type++;
    struct head head = take_head(d);
    d->in.failed |= type == end || head.major != BYTE_STRING || head.number % type->bytes != 0;
    buf_put_u8(d->out, '[');
    for (uint64_t at = 0; going(d) && at < head.number; at += type->bytes) {
        uint64_t bits = 0, sign = UINT64_C(1) << (8 * type->bytes - 1);
        for (unsigned i = 0; i < type->bytes; i++) bits |= (uint64_t)reader_u8(&d->in) << 8 * i;
        if (at != 0) buf_put_u8(d->out, ',');
        if (type->kind == WHOLE) buf_printf(d->out, "%" PRIu64, bits);
        else if (type->kind == SIGNED) buf_printf(d->out, "%" PRId64, (int64_t)((bits ^ sign) - sign));
        else put_float(d, float_of(type->kind, bits), type->kind);
    }
    buf_put_u8(d->out, ']');
}

/* ---- items ---- */

/* A double is written in the shortest form that holds it exactly. */
static void take_simple(struct decoder *d, struct head head)
{
    if (head.detail >= TWO_BYTES)
        put_float(d,
                  float_of(head.detail == TWO_BYTES    ? HALF
                           : head.detail == FOUR_BYTES ? FLOAT
                                                       : DOUBLE,
                           head.number),
                  DOUBLE);
    else if (head.detail == SIMPLE_NULL) buf_printf(d->out, "null");
    else if (head.detail == SIMPLE_FALSE || head.detail == SIMPLE_TRUE)
        buf_printf(d->out, head.detail == SIMPLE_TRUE ? "true" : "false");
    else d->in.failed = true;
}

static void take_text(struct decoder *d, struct head head)
{
    struct bytes text = reader_bytes(&d->in, head.number);
    d->in.failed |= head.major != TEXT;
    buf_put_u8(d->out, '"');
    for (size_t i = 0; i < text.n && going(d); i++) {
        if (text.p[i] == '"' || text.p[i] == '\\') buf_put_u8(d->out, '\\');
        if (text.p[i] < ' ') buf_printf(d->out, "\\u%04x", text.p[i]);
        else buf_put_u8(d->out, text.p[i]);
    }
    buf_put_u8(d->out, '"');
}

static void take_item(struct decoder *d, unsigned depth);

static void take_container(struct decoder *d, struct head head, unsigned depth)
{
    if (going(d) && depth > JSON_DEPTH_MAX) d->outcome = RDB_UNSUPPORTED;
    buf_put_u8(d->out, head.major == MAP ? '{' : '[');
    for (uint64_t i = 0; i < head.number && going(d); i++) {
        if (i != 0) buf_put_u8(d->out, ',');
        if (head.major == MAP) {
            take_text(d, take_head(d));
            buf_put_u8(d->out, ':');
        }
        take_item(d, depth + 1);
    }
    buf_put_u8(d->out, head.major == MAP ? '}' : ']');
}

static void take_item(struct decoder *d, unsigned depth)
{
    struct head head = take_head(d);
    switch (head.major) {
    case UNSIGNED: buf_printf(d->out, "%" PRIu64, head.number); break;
    case NEGATIVE:
        d->in.failed |= head.number > INT64_MAX;
        buf_printf(d->out, "-%" PRIu64, head.number + 1);
        break;
    case ARRAY:
    case MAP: take_container(d, head, depth); break;
    case TAG: take_typed_array(d, head.number); break;
    case SIMPLE: take_simple(d, head); break;
    default: take_text(d, head);
    }
}

enum rdb_outcome json_from_cbor(struct bytes cbor, size_t bytes_max, struct buf *out)
{
    struct decoder d = {reader_of(cbor), out, out->n + bytes_max};
    take_item(&d, 0);
    return going(&d) && !reader_done(&d.in) ? RDB_BAD_DATA : d.outcome;
}
