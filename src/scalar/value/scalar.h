/* scalar.h - the text forms of the simple types, and helpers for text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: what value_from_text and value_to_text are made of, for the functions that need one type directly. */
#ifndef CAIRN_SCALAR_VALUE_SCALAR_H
#define CAIRN_SCALAR_VALUE_SCALAR_H

#include "scalar/value/value.h"

/* The arguments of a "%.*s" that shows user input in a message. */
#define SHOWN(text) (int)((text).n < 1000 ? (text).n : 1000), ((text).n != 0 ? (const char *)(text).p : "")

static inline bool ascii_is_space(int c) { return c == ' ' || (c >= '\t' && c <= '\r'); }
static inline bool ascii_is_digit(int c) { return c >= '0' && c <= '9'; }
static inline bool ascii_is_letter(int c) { return (c | 0x20) >= 'a' && (c | 0x20) <= 'z'; }
static inline uint8_t ascii_lower(uint8_t c) { return c >= 'A' && c <= 'Z' ? c + 32 : c; }
static inline uint8_t ascii_upper(uint8_t c) { return c >= 'a' && c <= 'z' ? c - 32 : c; }

static inline void buf_put_text(struct buf *out, const char *text) { buf_put(out, text, strlen(text)); }
static inline struct bytes text_from(struct bytes text, size_t start)
{
    return bytes_of(text.p + start, text.n - start);
}
struct bytes text_trim(struct bytes text);            /* white space, at both ends */
struct bytes text_without_padding(struct bytes text); /* spaces, at the end */

/* These take valid UTF-8. */
static inline size_t utf8_width(uint8_t first) { return first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4; }
size_t utf8_length(struct bytes text);                    /* in characters */
size_t utf8_offset(struct bytes text, size_t characters); /* in bytes; at most text.n */
struct bytes utf8_clip(struct bytes text, size_t bytes_max);
uint32_t utf8_decode(const uint8_t *character);
void utf8_encode(uint32_t code_point, struct buf *out);

/* Fails if a value of this size would be too large, or would take the arena over its limit. */
bool value_check_size(struct sql_context *context, size_t size);
/* Moves the buffer's bytes into the arena as a value. It frees the buffer, also if `ok` is false, which it returns. */
bool value_from_buf(struct sql_context *context, bool ok, struct buf *buffer, struct value *out);

bool fail_input_syntax(struct sql_context *context, uint32_t type, struct bytes text); /* 22P02 */
bool fail_integer_range(struct sql_context *context, uint32_t type);                   /* 22003 */
bool fail_division_by_zero(struct sql_context *context);
/* Gives a smallint, integer or bigint, or fails if the type does not hold it. */
static inline bool integer_result(struct sql_context *context, uint32_t type, int64_t i, struct value *out)
{
    *out = value_int(i);
    if (type == TYPE_INT4 ? i == (int32_t)i : type != TYPE_INT2 || i == (int16_t)i) return true;
    return fail_integer_range(context, type);
}
static inline bool type_is_integer(uint32_t type)
{
    return type == TYPE_INT4 || type == TYPE_INT8 || type == TYPE_INT2;
}
static inline bool type_is_float(uint32_t type) { return type == TYPE_FLOAT8 || type == TYPE_FLOAT4; }
bool type_is_object_name(uint32_t type); /* regclass and its kin */

bool bool_parse(struct sql_context *context, struct bytes text, struct value *out);
bool integer_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out); /* also oid */
void integer_format(int64_t i, struct buf *out);
bool float_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out);
void float_format(uint32_t type, double f, int extra_digits, struct buf *out);
bool bytea_parse(struct sql_context *context, struct bytes text, struct value *out);
bool hex_decode(struct sql_context *context, struct bytes text, struct value *out);
bool uuid_parse_text(struct sql_context *context, struct bytes text, struct value *out);
void uuid_format(struct value uuid, struct buf *out);

/* inet and cidr. A value is its family, masked address, prefix length and address, so that bytes give the order. */
struct inet {
    uint8_t size; /* of the address: 4 or 16 */
    uint8_t bits;
    uint8_t address[16];
};
struct inet inet_of(struct value value);
struct inet inet_masked(struct inet inet, unsigned bits);
struct value inet_value(struct arena *arena, struct inet inet);
bool inet_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out);
void inet_format(struct inet inet, bool with_bits, struct buf *out);

/* The labels of an enum, through the context's hook. */
bool enum_find(struct sql_context *context, uint32_t type, struct enum_type *out);

#endif
