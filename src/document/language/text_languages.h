/* text_languages.h - the languages of text indexes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Invariants: indexes store the terms, so a language's stop words must not change. */
#ifndef CAIRN_DOCUMENT_LANGUAGE_TEXT_LANGUAGES_H
#define CAIRN_DOCUMENT_LANGUAGE_TEXT_LANGUAGES_H

#include "document/value/document.h"
#include "scalar/search/words.h"

/* By its name or its code, in any case. Never NULL, not even after an error. */
const struct configuration *text_language_named(struct doc_context *context, struct bson name);

#endif
