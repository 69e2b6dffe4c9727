/* collated_key.h - sort keys of values that have text inside them: citext, arrays and records.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a value does not know the collations of its parts. A recipe names them. It is a text, so that it can be a
 *             constant of a plan and a part of an index's definition. sql/catalog/names/collations.h makes recipes.
 * Format:     a recipe is one of these. An array has the recipe of its elements, and a record that is given one of the first
 *             three forms uses it for all its fields.
 *
 *               -               the value compares as it is
 *               <5:de-AT        text has the order of this ICU locale, of 5 bytes. Its bytes break ties
 *               =5:de-AT        the same, but texts that the locale calls equal are equal
 *               (RECIPE…)       one for each field of a record
 *
 *             With an empty locale, text keeps the order of its bytes, and only types with put_sort_key get a key.
 * Invariants: indexes store recipes and the keys that they give, so both are permanent.
 * Threading:  pure. */
#ifndef CAIRN_SCALAR_FUNC_TEXT_COLLATED_KEY_H
#define CAIRN_SCALAR_FUNC_TEXT_COLLATED_KEY_H

#include "scalar/func/func.h"

enum { RECIPE_PLAIN = '-', RECIPE_ORDER = '<', RECIPE_EQUAL = '=', RECIPE_FIELDS = '(', RECIPE_END = ')' };

/* The key of an array is the array of its elements' keys, so that ANY and the functions that search can take it. */
static inline uint32_t collated_key_type(uint32_t type)
{
    return type_is_array(type) ? type_array_of(TYPE_BYTEA) : TYPE_BYTEA;
}

/* Keys compare as the values do under the recipe. The key of NULL is NULL. */
bool collated_key(struct sql_context *context, struct bytes recipe, uint32_t type, struct value value,
                  struct value *out);
/* For text, a record or an array of either: whether this is its key, and not such a value itself. It is not NULL. */
bool value_is_collated_key(uint32_t type, struct value value);

/* No statement can name these. */
enum keyed_function {
    KEYED_KEY,        /* (value, recipe) */
    KEYED_WITH_VALUE, /* (value, recipe): bytes that sort as its key does, and that end with the value */
    KEYED_VALUE,      /* takes the value out of those bytes */
    KEYED_REMOVE,     /* array_remove, with a recipe as its last argument */
    KEYED_REPLACE,    /* array_replace, likewise */
    KEYED_MODE,       /* mode of (value, key) */
};
extern const struct function keyed_functions[];

#endif
