/* mask_pattern.c - see mask_pattern.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/branch/project/mask_pattern.h"

#include "model/kv/kv.h"

/* An element is a star, or what matches one byte: a question mark, a class, a quoted byte or a plain one. */
static struct bytes element_at(const char *at)
{
    size_t length = 1;
    if (at[0] == '\\' && at[1] != 0) length = 2;
    for (; at[0] == '[' && at[length] != 0 && at[length] != ']'; length++)
        length += at[length] == '\\' && at[length + 1] != 0;
    return bytes_of(at, length + (at[0] == '[' && at[length] == ']'));
}

const char *mask_pattern_mistake(enum mask_kind kind, const char *pattern)
{
    if (kind == MASK_BUCKET && pattern[0] == '/') return "a path does not begin with /";
    for (const char *at = pattern; *at != 0; at += element_at(at).n) {
        bool is_last = at[1] == 0;
        if (kind == MASK_LARGE_OBJECTS && strchr("0123456789*?[", *at) == NULL) return "an oid has only digits";
        if (*at == '%') return "write * for any text, or \\% for a percent sign";
        if ((*at == '^' && at == pattern) || (*at == '$' && is_last) || strncmp(at, ".+", 2) == 0 ||
            strncmp(at, ":.*", 3) == 0)
            return "a pattern is no regular expression: write * for any text, or \\ before a sign that stands for itself";
        if (is_last && *at == (kind == MASK_BUCKET ? '/' : ':'))
            return "add * for all names that begin so, or write \\ before the last sign for this one name";
    }
    return NULL;
}

static bool element_covers(struct bytes wide, struct bytes narrow)
{
    if (narrow.p[0] == '*') return false;
    if (narrow.p[0] == '?' || narrow.p[0] == '[') return wide.p[0] == '?' || bytes_equal(wide, narrow);
    return kv_glob(wide, bytes_of(narrow.p + narrow.n - 1, 1));
}

/* This is kv_glob with the elements of `narrow` for the bytes of a name. Only a star covers a star. */
bool mask_pattern_covers(const char *wide, const char *narrow)
{
    const char *after_star = NULL, *star_end = NULL;
    for (;;) {
        for (; *wide == '*'; star_end = narrow) after_star = ++wide;
        if (*wide == 0 && *narrow == 0) return true;
        if (*wide != 0 && *narrow != 0 && element_covers(element_at(wide), element_at(narrow))) {
            wide += element_at(wide).n;
            narrow += element_at(narrow).n;
            continue;
        }
        if (after_star == NULL || *star_end == 0) return false;
        wide = after_star;
        narrow = star_end += element_at(star_end).n;
    }
}
