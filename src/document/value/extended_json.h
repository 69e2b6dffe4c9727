/* extended_json.h - MongoDB's Extended JSON, in which an object such as {"$oid": "…"} stands for a type that JSON lacks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   reads the canonical, relaxed and legacy forms, and writes the first two. Fields keep their order.
 * Ownership: values live in the context's arena, and errors stay in the context (document.h).
 * Threading: a fiber; long inputs yield. */
#ifndef CAIRN_DOCUMENT_VALUE_EXTENDED_JSON_H
#define CAIRN_DOCUMENT_VALUE_EXTENDED_JSON_H

#include "document/value/document.h"
#include "scalar/value/value.h"

enum extended_form {
    EXTENDED_NONE,      /* plain jsonb (json.h) */
    EXTENDED_CANONICAL, /* keeps every type */
    EXTENDED_RELAXED,   /* finite numbers are JSON's, and dates from 1970 to 9999 are text */
};

/* ---- extended_json_parse.c ---- */

/* Any JSON text. A number is never rounded: one that no type can hold is an error. */
struct bson extended_json_parse(struct doc_context *context, struct bytes text, bool is_filter);

/* ---- extended_json_format.c ---- */

/* Reads the argument `format` of SQL's functions. */
bool extended_form_named(struct sql_context *context, struct value name, enum extended_form *out);
bool extended_json_format(struct sql_context *context, struct bson value, enum extended_form form, struct value *out);

/* ---- extended_json.c: what the readers of text and of jsonb share ---- */

/* Where in its argument a value stands. */
struct json_place {
    unsigned depth;
    bool is_condition; /* {"$regex": …, "$options": …} is the operator of a query here, and not a legacy value */
};

/* The place of a container's member, whose name is "" in an array. Fails if that is too deep. */
struct json_place json_place_below(struct doc_context *context, struct json_place place, const char *name);
/* The value that an object stands for, or else the object. Its members have been read in the same way. */
struct bson extended_json_object(struct doc_context *context, struct bson object, struct json_place place);
/* A JSON number as a double if that prints as the same number, and else as a decimal. *out_exact is false if that has to round too. */
struct bson extended_json_real(struct doc_context *context, const char *text, bool *out_exact);
/* Fails unless a whole value that was read is valid BSON, and returns it. */
struct bson extended_json_finish(struct doc_context *context, struct bson value);

#endif
