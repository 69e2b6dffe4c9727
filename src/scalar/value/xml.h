/* xml.h - the type xml. A value is its text as it was given: a document, or any content of an element.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_VALUE_XML_H
#define CAIRN_SCALAR_VALUE_XML_H

#include "scalar/value/added_types.h"

/* A part that the declaration <?xml … ?> lacks is empty. */
struct xml_parts {
    struct bytes version, standalone, body;
};
struct xml_parts xml_parts_of(struct bytes text);
/* Appends a declaration without an encoding, unless it would say only what is usual. Returns whether it did. */
bool xml_put_declaration(struct xml_parts parts, struct buf *out);
/* Fails with 2200M or 2200N if the text is not well-formed, and with 0A000 if its DOCTYPE has declarations. */
bool xml_check(struct sql_context *context, struct bytes text, bool as_document);

#endif
