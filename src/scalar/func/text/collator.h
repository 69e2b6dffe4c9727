/* collator.h - the case and the order of text beyond ASCII, by ICU.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   nothing below the binder knows collations. The binder replaces a function by its form for Unicode, and
 *            compares sort keys in place of texts (src/sql/bind/README.md).
 * Threading: any thread. The collators that ICU has opened are shared, and never change. */
#ifndef CAIRN_SCALAR_FUNC_TEXT_COLLATOR_H
#define CAIRN_SCALAR_FUNC_TEXT_COLLATOR_H

#include "scalar/func/func.h"

/* In the variant of a function: it takes letters and their case from Unicode, and not from ASCII. */
enum { BY_UNICODE = 1 << 8 };

/* The same function with BY_UNICODE, or NULL if it has no such form. */
const struct function *function_by_unicode(const struct function *function);

/* No statement can name these. */
enum collated_function {
    COLLATED_SORT_KEY,    /* (text, a type with put_sort_key, or an array; locale, deterministic) */
    COLLATED_TEXT_OF_KEY, /* of a deterministic key */
    COLLATED_LOWER,       /* (text, locale), as are the next two */
    COLLATED_UPPER,
    COLLATED_INITCAP,
};
extern const struct function collated_functions[], unicode_pattern_functions[];

bool unicode_is_letter(uint32_t code_point); /* as the C library has it: the digits of other scripts are letters */
bool text_is_ascii(struct bytes text);
struct bytes text_lower(struct arena *arena, struct bytes text); /* character by character */

/* No text begins with this byte, and every sort key does. */
enum { SORT_KEY_MARK = 0xff };
/* Appends bytes that sort as the text does in the locale. A deterministic key ends with the text, which breaks ties. */
void collator_put_key(const char *locale, bool deterministic, struct bytes text, struct buf *out);
/* That key as a bytea. A type with put_sort_key gets its own key, and NULL stays NULL. */
bool collator_key(struct sql_context *context, struct bytes locale, bool deterministic, uint32_t type,
                  struct value text, struct value *out);
bool collator_exists(const char *locale);
uint32_t collator_version(void);               /* keys of different versions can't be compared */
const char *collator_locale_at(size_t number); /* lists ICU's locales, such as "de_AT"; NULL past the end */

#endif
