/* page_read.h - reading what nodes say on their pages, leniently: what is missing is 0, "" or NULL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   pages grow with versions, and commands ask nodes of other versions.
 * Ownership: results belong to the page.
 * Threading: pure. */
#ifndef CAIRN_NODE_PAGE_READ_H
#define CAIRN_NODE_PAGE_READ_H

#include <jansson.h>
#include <stdint.h>

static inline uint64_t num(const json_t *o, const char *key)
{
    return (uint64_t)json_integer_value(json_object_get(o, key));
}
static inline const char *text(const json_t *o, const char *key)
{
    const char *s = json_string_value(json_object_get(o, key));
    return s != NULL ? s : "";
}
static inline const json_t *find(const json_t *array, const char *key, uint64_t value)
{
    size_t i;
    json_t *o;
    json_array_foreach(array, i, o) if (num(o, key) == value) return o;
    return NULL;
}

#endif
