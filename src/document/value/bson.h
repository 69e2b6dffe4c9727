/* bson.h - BSON values, read in place, and their order.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   checks outside bytes once (bson_check); everything else trusts them.
 * Ownership: a struct bson is a borrowed view.
 * Threading: pure. */
#ifndef CAIRN_DOCUMENT_VALUE_BSON_H
#define CAIRN_DOCUMENT_VALUE_BSON_H

#include "base/bytes.h"

enum { BSON_BYTES_MAX = 16 << 20, BSON_DEPTH_MAX = 100 };

enum bson_type {
    BSON_MISSING,
    BSON_DOUBLE,
    BSON_STRING,
    BSON_DOCUMENT,
    BSON_ARRAY,
    BSON_BINARY,
    BSON_UNDEFINED,
    BSON_OBJECT_ID,
    BSON_BOOL,
    BSON_DATE,
    BSON_NULL,
    BSON_REGEX,
    BSON_POINTER,
    BSON_CODE,
    BSON_SYMBOL,
    BSON_SCOPED_CODE,
    BSON_INT32,
    BSON_TIMESTAMP,
    BSON_INT64,
    BSON_DECIMAL,
    BSON_MAX_KEY = 0x7f,
    BSON_MIN_KEY = 0xff,
};

/* A type, and the bytes that follow an element's name. Zero is a missing value. */
struct bson {
    enum bson_type type;
    struct bytes data;
};

#define BSON_NONE       ((struct bson){0})
#define BSON_NULL_VALUE ((struct bson){.type = BSON_NULL})
#define BSON_EMPTY      ((struct bson){BSON_DOCUMENT, BYTES_LIT("\5\0\0\0\0")})

/* for (struct bson_field field = bson_fields(document); bson_next(&field);) … Other types have no fields. */
struct bson_field {
    const char *name;
    struct bson value;
    struct bytes rest;
};
struct bson_field bson_fields(struct bson container);
bool bson_next(struct bson_field *field);
struct bson_field bson_first(struct bson container); /* its name is "" if there is none */
struct bson bson_get(struct bson container, const char *name);
struct bson bson_get_bytes(struct bson container, struct bytes name);
size_t bson_count(struct bson container);

/* Whether the bytes are exactly one well-formed document, nested no deeper than this. */
bool bson_check(struct bytes document, unsigned depth_max);
bool bson_check_structure(struct bytes document, unsigned depth_max); /* its text need not be UTF-8 */

static inline bool bson_is_container(struct bson v) { return v.type == BSON_DOCUMENT || v.type == BSON_ARRAY; }
static inline bool bson_is_integer(struct bson v) { return v.type == BSON_INT32 || v.type == BSON_INT64; }
static inline bool bson_is_number(struct bson v)
{
    return bson_is_integer(v) || v.type == BSON_DOUBLE || v.type == BSON_DECIMAL;
}
static inline bool bson_is_nullish(struct bson v)
{
    return v.type == BSON_MISSING || v.type == BSON_NULL || v.type == BSON_UNDEFINED;
}
static inline struct bson bson_or_null(struct bson v) { return v.type == BSON_MISSING ? BSON_NULL_VALUE : v; }
struct bson bson_bool(bool truth);
bool bson_is_true(struct bson value);
long double bson_number(struct bson value);       /* 0 unless it is a number or a date */
long double bson_truncated(struct bson value);    /* without its fraction; exact below 2^64 */
double bson_double(struct bson value);            /* the nearest one */
bool bson_whole(struct bson value, int64_t *out); /* false unless it is a number without a fraction */
struct bytes bson_string(struct bson value);      /* empty unless it is a string */
const char *bson_text(struct bson value);         /* "" unless it is a string without zero bytes */
const char *bson_type_name(enum bson_type type);  /* as $type spells it; "" for no type */

/* Values of one rank, such as all numbers, compare with each other. Ranks are stored, as the first byte of a key. */
uint8_t bson_rank(struct bson value);
/* Appends bytes that sort as MongoDB sorts values. Equal values have equal keys, and no key is a prefix of another. */
void bson_put_key(struct buf *out, struct bson value);
/* The same, with the keys of strings from `put`. None of those may be a prefix of another. */
struct text_keys {
    void (*put)(void *ctx, struct bytes text, struct buf *out);
    void *ctx;
};
void bson_put_collated_key(struct buf *out, struct bson value, const struct text_keys *texts);
/* The key that indexes had below cluster version 3, in which a decimal is rounded to about 19 digits. */
void bson_put_rounded_key(struct buf *out, struct bson value);
bool bson_key_is_rounded(struct bson value); /* whether its two keys differ */
int bson_compare(struct bson a, struct bson b);

#endif
