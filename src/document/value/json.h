/* json.h - documents as SQL's jsonb, and back.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a value that JSON lacks becomes the string that SQL can cast to the nearest type. docs/reference/mongodb.md
 *          lists them. */
#ifndef CAIRN_DOCUMENT_VALUE_JSON_H
#define CAIRN_DOCUMENT_VALUE_JSON_H

#include "document/value/document.h"
#include "scalar/value/value.h"

bool document_to_jsonb(struct sql_context *context, struct bson value, struct value *out);
bool document_to_text(struct sql_context *context, struct bson value, struct value *out); /* as ->> would give it */
/* These read Extended JSON (extended_json.h). A number that a double would round becomes a decimal, of at most 34 digits. */
struct bson document_from_jsonb(struct doc_context *context, struct bytes node); /* or an update */
struct bson filter_from_jsonb(struct doc_context *context, struct bytes node);
/* Releases up to 0.3.0 stored such a number as the nearest double, as MongoDB's clients do. So where a filter, which was read from
 * `node`, asks that a field equal one, the result also matches that double. An upsert can't take its fields from the result. */
struct bson filter_with_doubles(struct doc_context *context, struct bson filter, struct bytes node);

#endif
