/* derived_internal.h - what the files of this folder share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_DERIVED_DERIVED_INTERNAL_H
#define CAIRN_SCALAR_DERIVED_DERIVED_INTERNAL_H

#include "base/status.h"
#include "scalar/derived/derived.h"
#include "scalar/func/support.h"
#include "scalar/value/added_types.h"

struct name {
    char text[SQL_NAME_MAX + 1];
};

/* The pattern with the word in the place of its `%`, if it has one. */
struct name name_from(const char *pattern, const char *word);
/* The type's usual prefix and the word: int4 and "in" give int4in, and money gives cash_in. */
struct name name_for_type(uint32_t type, const char *word);
const char *type_stem(uint32_t type); /* that prefix without an underscore */
const struct extension *extension_of_type(uint32_t type);
bool type_takes_modifier(uint32_t type);
/* Checks a modifier that a user has passed to a function as a number. */
bool modifier_of_argument(struct sql_context *context, uint32_t type, struct value argument, int32_t *out);
void add_alias(const char *name, const struct function *target);

void derive_from_types(void);
void derive_from_casts(void);
void derive_from_operator(const struct function *operation);
void derive_from_aggregate(const struct function *aggregate);
struct name extreme_name(uint32_t type, bool is_larger); /* int4larger, text_smaller */

#endif
