/* s3_json.h - reads the JSON of bucket policies and of forms' policies into a tree.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a key that comes twice is refused: whichever were dropped, the policy would not say what its author read.
 * Ownership:  the tree lives in the arena.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_S3_S3_JSON_H
#define CAIRN_WIRE_S3_S3_JSON_H

#include "base/status.h"
#include "scalar/value/jsonb.h"

#define S3_JSON_BYTES_MAX ((size_t)20 * 1024)

struct s3_json {
    enum json_kind kind;
    const char *key;  /* within an object */
    const char *text; /* a string's content, or a number or constant as written; "" for a container */
    struct s3_json *first, *next;
};

/* ST_INVALID with a text, also if the document is no object. */
enum status s3_json_parse(struct bytes document, struct arena *arena, struct s3_json **out, struct error *err);
const struct s3_json *s3_json_member(const struct s3_json *object, const char *key); /* NULL: none */

#endif
