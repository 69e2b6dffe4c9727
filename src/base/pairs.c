/* pairs.c - a short list of names and values, packed into one run of bytes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/pairs.h"

void pairs_put(struct buf *list, const char *name, const char *value)
{
    buf_put(list, name, strlen(name) + 1);
    buf_put(list, value, strlen(value) + 1);
}

bool pairs_next(struct bytes *list, struct pair *out)
{
    const uint8_t *name_end = list->n != 0 ? memchr(list->p, 0, list->n) : NULL;
    if (name_end == NULL) return false;
    const uint8_t *end = list->p + list->n, *value_end = memchr(name_end + 1, 0, (size_t)(end - name_end - 1));
    if (value_end == NULL) return false;
    *out = (struct pair){(const char *)list->p, (const char *)name_end + 1};
    *list = bytes_of(value_end + 1, (size_t)(end - value_end - 1));
    return true;
}

const char *pairs_get(struct bytes list, const char *name)
{
    for (struct pair pair; pairs_next(&list, &pair);)
        if (strcmp(pair.name, name) == 0) return pair.value;
    return NULL;
}

size_t pairs_count(struct bytes list)
{
    size_t count = 0;
    for (struct pair pair; pairs_next(&list, &pair);) count++;
    return count;
}

void pairs_put_except(struct buf *list, struct bytes from, const char *name)
{
    for (struct pair pair; pairs_next(&from, &pair);)
        if (strcmp(pair.name, name) != 0) pairs_put(list, pair.name, pair.value);
}
