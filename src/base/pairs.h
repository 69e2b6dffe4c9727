/* pairs.h - a short list of names and values, packed into one run of bytes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    headers, query parameters and the attributes of files. Each name and each value ends with a zero byte.
 * Ownership:  the strings returned point into the list.
 * Threading:  pure. */
#ifndef CAIRN_BASE_PAIRS_H
#define CAIRN_BASE_PAIRS_H

#include "base/bytes.h"

struct pair {
    const char *name, *value;
};

void pairs_put(struct buf *list, const char *name, const char *value);
/* Takes the first pair off *list. False at the end, or where the bytes are no pair. */
bool pairs_next(struct bytes *list, struct pair *out);
const char *pairs_get(struct bytes list, const char *name); /* the first value of that name; NULL: none */
size_t pairs_count(struct bytes list);
/* Appends the pairs of `from` to `list`, but for those of that name. */
void pairs_put_except(struct buf *list, struct bytes from, const char *name);

#endif
