/* text_search.h - what other folders use of full-text search.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_SEARCH_TEXT_SEARCH_H
#define CAIRN_SCALAR_SEARCH_TEXT_SEARCH_H

#include "scalar/value/value.h"

/* As to_tsvector of one text after the other. Those that are NULL are left out. */
bool tsvector_of_texts(struct sql_context *context, struct value configuration, const struct value *texts, size_t count,
                       struct value *out);

#endif
