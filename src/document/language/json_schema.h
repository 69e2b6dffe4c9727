/* json_schema.h - the operator $jsonSchema: draft 4 of JSON Schema, with MongoDB's bsonType.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a schema lives in the context's arena, and points into its source. */
#ifndef CAIRN_DOCUMENT_LANGUAGE_JSON_SCHEMA_H
#define CAIRN_DOCUMENT_LANGUAGE_JSON_SCHEMA_H

#include "document/language/language.h"

struct json_schema *json_schema_parse(struct doc_context *context, struct bson source);
bool json_schema_match(struct doc_context *context, const struct json_schema *schema, struct bson value);
/* For a value that does not match: {operatorName, path} of the innermost keyword that it breaks. */
struct bson json_schema_explain(struct doc_context *context, const struct json_schema *schema, struct bson value);

#endif
