/* avoided.c - see avoided.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/indexes/avoided.h"

bool avoided_index_next(const char **list, char out_name[NAME_BYTES_MAX + 1])
{
    const char *c = *list + strspn(*list, ", ");
    size_t length = 0;
    if (*c == 0) return false;
    for (bool is_quoted = false; *c != 0 && (is_quoted || (*c != ',' && *c != ' ')); c++) {
        if (*c == '"' && !(is_quoted && c[1] == '"')) {
            is_quoted = !is_quoted;
            continue;
        }
        c += *c == '"';
        if (length < NAME_BYTES_MAX)
            out_name[length++] = (char)(!is_quoted && *c >= 'A' && *c <= 'Z' ? *c + ('a' - 'A') : *c);
    }
    out_name[length] = 0;
    *list = c;
    return true;
}

bool index_is_avoided(const char *list, const struct index *index)
{
    char name[NAME_BYTES_MAX + 1];
    while (list != NULL && avoided_index_next(&list, name))
        if (strcmp(name, index->name) == 0) return true;
    return false;
}
