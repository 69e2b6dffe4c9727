/* text_ids.h - finds a document by the string that SQL shows for its _id.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: an ObjectId, a date or a binary value reaches SQL as a plain string (json.h), and so does an _id that is a number or a
 *          document. Programs pass that string back. It would match nothing, so an upsert would add a second document. A string
 *          therefore stands for the _id that is shown so, if a document has that _id and none has the string itself. */
#ifndef CAIRN_DOCUMENT_TEXT_IDS_H
#define CAIRN_DOCUMENT_TEXT_IDS_H

#include "document/collection.h"

/* Returns a filter or an update with such strings replaced: wherever it compares _id for equality, or sets it. */
struct bson text_ids_resolve(struct collection *collection, struct bson argument);

#endif
