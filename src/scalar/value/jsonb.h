/* jsonb.h - JSON: the binary form of jsonb, and the text that json keeps.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    parses, prints, builds and reads JSON. A node of the binary form is a struct bytes. Every node inside
 *             another is a whole jsonb value, so `->` copies nothing.
 * Invariants: an object's keys are distinct, and are listed shortest first, then by bytes, as PostgreSQL lists them. */
#ifndef CAIRN_SCALAR_VALUE_JSONB_H
#define CAIRN_SCALAR_VALUE_JSONB_H

#include "scalar/value/value.h"

#define JSON_NESTING_MAX 200 /* more is error 54001 */

/* In the order in which jsonb sorts. These numbers are stored. */
enum json_kind {
    JSON_KIND_NULL,
    JSON_KIND_STRING,
    JSON_KIND_NUMBER,
    JSON_KIND_FALSE,
    JSON_KIND_TRUE,
    JSON_KIND_ARRAY,
    JSON_KIND_OBJECT
};

static inline enum json_kind jsonb_kind(struct bytes node) { return (enum json_kind)node.p[0]; }
static inline bool jsonb_is_container(struct bytes node) { return jsonb_kind(node) >= JSON_KIND_ARRAY; }
static inline struct bytes jsonb_string(struct bytes node) { return bytes_of(node.p + 1, node.n - 1); }
struct value jsonb_number(struct bytes node);
size_t jsonb_count(struct bytes container);
struct bytes jsonb_at(struct bytes container, size_t position); /* an element, or a member's value */
struct bytes jsonb_key_at(struct bytes object, size_t position);
bool jsonb_find(struct bytes object, struct bytes key, struct bytes *out);
int jsonb_compare(struct bytes a, struct bytes b);

/* Zero-initialised is empty. To write a container: open it; for each member call jsonb_member, then write one node;
 * close it. The last of several equal keys wins. */
struct jsonb_writer {
    struct buf bytes;
    struct buf members; /* of the containers that are open */
    bool too_deep;
};

struct jsonb_container {
    size_t start;
    size_t first_member;
};

struct jsonb_container jsonb_open(struct jsonb_writer *writer, enum json_kind kind);
void jsonb_member(struct jsonb_writer *writer, struct bytes key); /* the key is empty in an array */
void jsonb_close(struct jsonb_writer *writer, struct jsonb_container container);
void jsonb_put_node(struct jsonb_writer *writer, struct bytes node);
void jsonb_put_constant(struct jsonb_writer *writer, enum json_kind kind); /* null, false or true */
void jsonb_put_string(struct jsonb_writer *writer, struct bytes text);
void jsonb_put_number(struct jsonb_writer *writer, struct value numeric);
bool jsonb_put_parsed(struct sql_context *context, struct jsonb_writer *writer, struct bytes text);
/* As value_from_buf: frees the writer in any case. */
bool jsonb_finish(struct sql_context *context, bool ok, struct jsonb_writer *writer, struct value *out);

/* ---- text (json_text.c) ---- */

bool jsonb_parse(struct sql_context *context, struct bytes text, struct value *out);
bool json_validate(struct sql_context *context, struct bytes text);
/* These fail only if the text grows too large: a number of a few bytes can have 100,000 digits. */
bool jsonb_format(struct sql_context *context, struct bytes node, struct buf *out);
bool jsonb_format_pretty(struct sql_context *context, struct bytes node, struct buf *out);
void json_quote(struct bytes text, struct buf *out);

/* These take text that json_validate has accepted, without white space around it. */
enum json_kind json_text_kind(struct bytes text);
bool json_text_unquote(struct sql_context *context, struct bytes quoted, struct bytes *out);
/* Gives the members of an array or object in turn; `position` starts at 0. A key keeps its quotes. False at the end. */
bool json_text_next(struct bytes container, size_t *position, struct bytes *out_key, struct bytes *out_value);

#endif
