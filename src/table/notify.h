/* notify.h - the classes of keyspace notifications, as the table option `notify` and Redis's notify-keyspace-events name them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_TABLE_NOTIFY_H
#define CAIRN_TABLE_NOTIFY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The values are stored. */
enum notify_class {
    NOTIFY_GENERIC = 1 << 0,
    NOTIFY_STRING = 1 << 1,
    NOTIFY_LIST = 1 << 2,
    NOTIFY_SET = 1 << 3,
    NOTIFY_HASH = 1 << 4,
    NOTIFY_ZSET = 1 << 5,
    NOTIFY_EXPIRED = 1 << 6,
    NOTIFY_EVICTED = 1 << 7,
    NOTIFY_STREAM = 1 << 8,
    NOTIFY_MODULE = 1 << 9, /* of JSON commands */
    NOTIFY_NEW = 1 << 10,
    NOTIFY_KEYSPACE = 1 << 11,
    NOTIFY_KEYEVENT = 1 << 12,
    NOTIFY_ALL = NOTIFY_NEW - 1, /* the letter A */
    NOTIFY_OF_COMMANDS = (NOTIFY_ALL | NOTIFY_NEW) & ~(NOTIFY_EXPIRED | NOTIFY_EVICTED),
};

/* What a partition removes without a command. */
enum key_removal { KEY_EXPIRED, KEY_EVICTED, KEY_FIELDS_EXPIRED, KEY_LAST_FIELDS_EXPIRED };

#define NOTIFY_TEXT_MAX 16
bool notify_parse(const char *letters, uint64_t *out);
void notify_show(uint64_t classes, char out[NOTIFY_TEXT_MAX]);

#endif
