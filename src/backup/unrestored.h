/* unrestored.h - what a cluster had that no restore brings back: its schedule of backups, its webhook and its replication slots.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a backup names these, and a restored cluster reminds of each until it has it again, or the reminders are dismissed.
 * Format:     an *item* is "schedule", "webhook", or the stored name of a slot's hold. It holds no place, URL or secret. An inventory
 *             lists each among its settings, under the name UNRESTORED.
 *             A restored cluster keeps its reminders in the catalog's settings "unrestored-0" to "unrestored-63".
 * Threading:  pure, but for the functions that take a session or `data`. */
#ifndef CAIRN_BACKUP_UNRESTORED_H
#define CAIRN_BACKUP_UNRESTORED_H

#include "data/data.h"

#define UNRESTORED "unrestored"
enum { UNRESTORED_TEXT_BYTES = 200 };

struct catalog;

/* Appends the cluster's items to the settings of an inventory. */
void unrestored_put_items(const struct catalog *catalog, struct buf *out_settings);
/* These two take the settings of an inventory. */
bool unrestored_next_item(struct reader *settings, struct bytes *out);
bool unrestored_has_item(struct bytes settings, struct bytes item);
/* Says what is missing, and how to make it again. */
const char *unrestored_describe(struct bytes item, char out[UNRESTORED_TEXT_BYTES]);

/* Stores a reminder for each item of a backup's settings that the cluster lacks. It may be repeated. */
enum status unrestored_remind(struct data_session *s, struct bytes settings, struct error *err);
/* The next item that is still missing, or NULL. *at begins as 0. The catalog may be NULL. */
const char *unrestored_next_reminder(const struct catalog *catalog, size_t *at);
enum status unrestored_dismiss(struct data_session *s, struct error *err);
/* Call it on one shard for each new catalog; `old` may be NULL. Removes the reminders of what the cluster has got again, so that they do
 * not return when that is removed on purpose. */
void unrestored_watch(struct data *data, const struct catalog *old, const struct catalog *catalog);

#endif
