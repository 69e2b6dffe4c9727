/* utf8.h - the one validator of UTF-8.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   overlong forms, surrogates and values above U+10FFFF are invalid, as for ICU, on which it is built.
 * Threading: pure. */
#ifndef CAIRN_BASE_UTF8_H
#define CAIRN_BASE_UTF8_H

#include "base/bytes.h"

/* The size of the first character, or 0 if that is invalid or incomplete. The text must not be empty. */
size_t utf8_character_bytes(struct bytes text);
/* How many bytes at the start are whole and valid characters. */
size_t utf8_valid_bytes(struct bytes text);
/* The same, but it also stops at a zero byte, which SQL's text can't hold. */
size_t utf8_valid_bytes_before_zero(struct bytes text);

static inline bool utf8_is_valid(struct bytes text) { return utf8_valid_bytes(text) == text.n; }

#endif
