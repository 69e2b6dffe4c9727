/* notify.c - the classes of keyspace notifications, as letters.
 * SPDX-License-Identifier: Apache-2.0 */
#include "table/notify.h"

#include <string.h>

static const char class_letters[] = "g$lshzxetdnKE"; /* by bit */

bool notify_parse(const char *letters, uint64_t *out)
{
    uint64_t classes = 0;
    for (; *letters != 0; letters++) {
        const char *found = strchr(class_letters, *letters);
        if (found == NULL && *letters != 'A') return false;
        classes |= found != NULL ? 1u << (found - class_letters) : NOTIFY_ALL;
    }
    *out = classes;
    return true;
}

void notify_show(uint64_t classes, char out[NOTIFY_TEXT_MAX])
{
    if ((classes & NOTIFY_ALL) == NOTIFY_ALL) {
        *out++ = 'A';
        classes &= ~(uint64_t)NOTIFY_ALL;
    }
    for (size_t bit = 0; class_letters[bit] != 0; bit++)
        if (classes >> bit & 1) *out++ = class_letters[bit];
    *out = 0;
}
