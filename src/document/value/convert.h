/* convert.h - conversions between the types of BSON, as $toString, $toInt and their kin make them.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DOCUMENT_VALUE_CONVERT_H
#define CAIRN_DOCUMENT_VALUE_CONVERT_H

#include "document/value/document.h"

#define ISO_DATE_FORMAT "%Y-%m-%dT%H:%M:%S.%LZ"

/* To a string, bool, int, long, double, decimal, date or ObjectId. */
struct bson convert(struct doc_context *context, struct bson value, enum bson_type type);
/* The text that the operators on strings take a value for. It differs from $toString for a double. */
struct bytes convert_coerce_text(struct doc_context *context, struct bson value);
/* Returns false unless the value is a string, number, bool, date or ObjectId. */
bool convert_put_text(struct buf *out, struct bson value);

#endif
