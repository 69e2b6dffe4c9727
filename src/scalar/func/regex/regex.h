/* regex.h - PostgreSQL's regular expressions, translated for PCRE2 and run under limits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a compiled expression lives in the call's cache arena, or else in the context's arena.
 * Errors:    2201B for a bad pattern, and for a search that takes more steps or memory than its limits allow.
 *            0A000 where back references leave it open which groups PostgreSQL would give. */
#ifndef CAIRN_SCALAR_FUNC_REGEX_REGEX_H
#define CAIRN_SCALAR_FUNC_REGEX_REGEX_H

#include "scalar/func/func.h"

enum regex_flag {
    REGEX_IGNORE_CASE = 1,
    REGEX_GLOBAL = 2,
    REGEX_DOT_STOPS = 4,    /* a dot does not match a newline */
    REGEX_LINE_ANCHORS = 8, /* ^ and $ match at newlines */
    REGEX_EXPANDED = 16,
    REGEX_LITERAL = 32,
    REGEX_TEST_ONLY = 64,   /* the caller asks only whether there is a match, so any will do */
    REGEX_WHOLE_ONLY = 128, /* the caller reads no group but 0 */
    REGEX_UNICODE = 256,    /* \w and [[:alpha:]] know letters beyond ASCII */
};

struct regex;

bool regex_parse_flags(struct sql_context *context, struct bytes letters, unsigned *out);
struct regex *regex_compile(struct call *call, struct bytes pattern, unsigned flags); /* NULL on error */
bool regex_search(struct sql_context *context, struct regex *regex, struct bytes text, size_t start, bool *out_found);
size_t regex_group_count(const struct regex *regex);
/* Of the last search; group 0 is the whole match. The pointer is NULL if the group took no part. */
struct bytes regex_group(const struct regex *regex, struct bytes text, size_t group);

#endif
