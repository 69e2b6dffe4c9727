/* json.h - documents as SQL's jsonb, and back.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a value that JSON lacks becomes the string that SQL can cast to the nearest type. docs/reference/mongodb.md
 *          lists them. */
#ifndef CAIRN_DOCUMENT_JSON_H
#define CAIRN_DOCUMENT_JSON_H

#include "document/document.h"
#include "scalar/value/value.h"

bool document_to_jsonb(struct sql_context *context, struct bson value, struct value *out);
bool document_to_text(struct sql_context *context, struct bson value, struct value *out); /* as ->> would give it */
/* Reads {"$oid": HEX} as an ObjectId, and {"$date": TEXT} as a date. */
struct bson document_from_jsonb(struct doc_context *context, struct bytes node);

#endif
