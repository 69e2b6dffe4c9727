/* text_query.h - the terms of a text index, and the operator $text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    splits text into words by MongoDB's rules, and takes stems and stop words from scalar/search.
 * Ownership:  results live in the context's arena. `index` is always the definition of a text index.
 * Invariants: indexes store the terms, so what a document gives must not change. */
#ifndef CAIRN_DOCUMENT_LANGUAGE_TEXT_QUERY_H
#define CAIRN_DOCUMENT_LANGUAGE_TEXT_QUERY_H

#include "document/language/language.h"

void text_check_language(struct doc_context *context, struct bson name);
struct doc_list text_terms(struct doc_context *context, struct bson index,
                           struct bson document); /* strings, each once */

void text_query_check(struct doc_context *context, struct bson operand);
struct text_query *text_query_new(struct doc_context *context, struct bson index, struct bson operand);
struct doc_list text_query_terms(const struct text_query *query); /* a document that matches has one of these */
bool text_query_match(struct doc_context *context, const struct text_query *query, struct bson document);
struct bson text_score(struct doc_context *context, struct bson document); /* {$meta: "textScore"} */

#endif
