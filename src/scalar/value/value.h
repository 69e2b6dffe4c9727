/* value.h - one SQL value, and what can be done with a value of any type.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    text and binary input and output, comparison, hashing, casts, and the two stored encodings.
 * Ownership:  a value does not know its type and owns nothing. Results may point into the arguments or the input
 *             bytes as well as into the context's arena; value_copy makes one independent.
 * Threading:  pure. Recursion is bounded, and needs less than 64 KiB of stack.
 * Errors:     false, with context->error filled.
 * Invariants: if n is not 0, p points at n bytes that hold no pointers and need no alignment. So any value is copied,
 *             spilled or sent without knowing its type. Text is valid UTF-8 without a terminating zero. */
#ifndef CAIRN_SCALAR_VALUE_VALUE_H
#define CAIRN_SCALAR_VALUE_VALUE_H

#include "base/bytes.h"
#include "scalar/value/context.h"
#include "scalar/value/type.h"

#define VALUE_BYTES_MAX (256u << 20) /* of one value; more is error 54000 */

/* enum representation says which member a type uses. */
struct value {
    union {
        int64_t i;
        double f;
        const uint8_t *p;
    };
    uint32_t n;
    int16_t scale; /* of a numeric that fits .i */
    bool null;
};
_Static_assert(sizeof(struct value) == 16, "a value is passed in two registers");

static inline struct value value_null(void) { return (struct value){.null = true}; }
static inline struct value value_int(int64_t i) { return (struct value){.i = i}; }
static inline struct value value_bool(bool b) { return (struct value){.i = b}; }
static inline struct value value_float(double f) { return (struct value){.f = f}; }
/* These two borrow the bytes. */
static inline struct value value_bytes(struct bytes b) { return (struct value){.p = b.p, .n = (uint32_t)b.n}; }
static inline struct value value_string(const char *s) { return value_bytes(bytes_str(s)); }
/* The bytes of a text or bytea; the pointer is never NULL. */
static inline struct bytes value_view(struct value v) { return v.n != 0 ? bytes_of(v.p, v.n) : BYTES_LIT(""); }
static inline bool value_is_true(struct value v) { return !v.null && v.i != 0; }

static inline struct value value_copy(struct arena *arena, struct value v)
{
    if (v.n != 0) v.p = arena_copy(arena, v.p, v.n);
    return v;
}

/* Text and binary formats of the PostgreSQL protocol. Input checks UTF-8, and applies the modifier as an assignment
 * does. Output appends to `out`. None of the four takes NULL. */
bool value_from_text(struct sql_context *context, uint32_t type, int32_t modifier, struct bytes text,
                     struct value *out);
bool value_to_text(struct sql_context *context, uint32_t type, struct value value, struct buf *out);
bool value_from_binary(struct sql_context *context, uint32_t type, int32_t modifier, struct bytes data,
                       struct value *out);
bool value_to_binary(struct sql_context *context, uint32_t type, struct value value, struct buf *out);
/* For messages and EXPLAIN: the text, zero-terminated, in the arena; "null" for NULL. It leaves the error alone. */
const char *value_describe(struct sql_context *context, uint32_t type, struct value value);

/* A numeric literal as the parser gives it ("12", "1.5e3"): integer, bigint or numeric, whichever holds it first. */
bool value_from_number_literal(struct sql_context *context, const char *text, uint32_t *out_type, struct value *out);

/* Below, at or above 0. NULL equals NULL and is greater than all else. Both values have this representation. */
int value_compare_as(enum representation representation, struct value a, struct value b);
static inline int value_compare(uint32_t type, struct value a, struct value b)
{
    return value_compare_as(type_representation(type), a, b);
}

/* Values that compare equal hash equally, also across the integers, floats and numeric, and across the text types.
 * The hash is permanent: rows may be placed by it. NULL is allowed. Chain columns through `seed`; start with 0. */
uint64_t value_hash_as(enum representation representation, struct value value, uint64_t seed);
static inline uint64_t value_hash(uint32_t type, struct value value, uint64_t seed)
{
    return value_hash_as(type_representation(type), value, seed);
}

/* Key encoding: bytes that sort as the values do. Equal values give equal bytes, no encoding is a prefix of another,
 * and none starts with 0xff. Types of one representation share an encoding, so a bigint can probe an integer's index. */
enum { KEY_DESCENDING = 1, KEY_NULLS_FIRST = 2 }; /* independent: SQL's plain DESC is both */
void value_encode_key(uint32_t type, struct value value, unsigned flags, struct buf *out);
/* False where a key loses something (1.50 and 1.5, -0 and 0, padding): store such a column in the row as well. */
bool type_key_is_decodable(uint32_t type);
/* Takes one key column off `in`; false if it is corrupt. For a type that is not decodable, it gives NULL. */
bool value_decode_key(struct arena *arena, uint32_t type, unsigned flags, struct reader *in, struct value *out);

/* Row encoding: compact and exact; NULL included. value_skip needs no type, so it passes over dropped columns too. */
void value_encode(uint32_t type, struct value value, struct buf *out);
bool value_decode(struct arena *arena, uint32_t type, struct reader *in, struct value *out); /* false if corrupt */
void value_skip(struct reader *in);

/* Casts. A cast that is allowed in one context is allowed in the later ones. */
enum cast_context { CAST_IMPLICIT, CAST_ASSIGNMENT, CAST_EXPLICIT };
bool cast_allowed(uint32_t from, uint32_t to, enum cast_context where);
bool cast_is_free(uint32_t from, uint32_t to); /* without a modifier, the value stays as it is: integer to bigint */
bool cast_is_immutable(uint32_t from, uint32_t to); /* it depends on no setting and no schema */
/* Converts, then applies the modifier: an explicit cast cuts a long string, the others fail. NULL stays NULL. `from`
 * may equal `to`; a value of TYPE_UNKNOWN is text. */
bool value_cast(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier, enum cast_context where,
                struct value value, struct value *out);

/* Appends a name or a string as SQL: the name in double quotes if it needs them, the string in single quotes. */
void sql_quote_identifier(struct bytes name, struct buf *out);
void sql_quote_literal(struct bytes text, struct buf *out);
/* Fails with 22021 unless the bytes are UTF-8 without a zero byte. */
bool sql_check_utf8(struct bytes text, struct sql_error *error);

#endif
