/* early_match.h - moves the conditions of $match stages towards the front of a pipeline, where an index can serve them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each condition passes the stages that treat every document by itself, and leave the fields that it reads as they are.
 *            Paths are compared by their first parts, since writing `a.b` may replace a scalar `a`, and `a.0` may mean `a.b`'s parent.
 *            A $sort with a $limit moves likewise, past the stages that neither drop nor add documents.
 * Ownership: the result lies in the context's arena, or is the pipeline itself. */
#ifndef CAIRN_DOCUMENT_LANGUAGE_EARLY_MATCH_H
#define CAIRN_DOCUMENT_LANGUAGE_EARLY_MATCH_H

#include "document/value/document.h"

struct bson pipeline_match_early(struct doc_context *context, struct bson stages); /* which have been checked */

#endif
