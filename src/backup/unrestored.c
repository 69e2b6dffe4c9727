/* unrestored.c - lists what a restore does not bring back, and keeps a restored cluster's reminders of it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/unrestored.h"

#include <stdio.h>

#include "data/bulk/transfer.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_backup.h"
#include "model/catalog/catalog_project_hold.h"
#include "model/catalog/catalog_webhook.h"
#include "router/gate/gate.h"
#include "sql/catalog/replication/slots.h"

#define SCHEDULE        "schedule"
#define WEBHOOK         "webhook"
#define REMINDER_PREFIX UNRESTORED "-"
enum { REMINDERS_MAX = 64, REMINDER_NAME_BYTES = 32 };

/* ---- items ---- */

static bool cluster_has(const struct catalog *catalog, const char *item)
{
    struct catalog_hold hold;
    if (strcmp(item, SCHEDULE) == 0) return catalog_backup_schedule_id(catalog) != 0;
    if (strcmp(item, WEBHOOK) == 0) return catalog_setting(catalog, ALERT_WEBHOOK_SETTING)[0] != 0;
    return catalog_find_hold(catalog, item, &hold);
}

static void put_item(const char *item, struct buf *out)
{
    buf_put_lp(out, BYTES_LIT(UNRESTORED));
    buf_put_lp(out, bytes_str(item));
}

void unrestored_put_items(const struct catalog *catalog, struct buf *out_settings)
{
    struct catalog_hold hold;
    if (cluster_has(catalog, SCHEDULE)) put_item(SCHEDULE, out_settings);
    if (cluster_has(catalog, WEBHOOK)) put_item(WEBHOOK, out_settings);
    for (size_t at = 0; catalog_next_hold(catalog, &at, &hold);)
        if (slot_name_of(&hold) != NULL && !slot_is_temporary(&hold)) put_item(hold.name, out_settings);
}

bool unrestored_next_item(struct reader *settings, struct bytes *out)
{
    while (reader_left(settings) != 0 && !settings->failed) {
        struct bytes name = reader_lp(settings);
        *out = reader_lp(settings);
        if (bytes_equal(name, BYTES_LIT(UNRESTORED)) && out->n != 0 && out->n <= HOLD_NAME_MAX) return true;
    }
    return false;
}

bool unrestored_has_item(struct bytes settings, struct bytes item)
{
    struct bytes listed;
    for (struct reader in = reader_of(settings); unrestored_next_item(&in, &listed);)
        if (bytes_equal(listed, item)) return true;
    return false;
}

const char *unrestored_describe(struct bytes item, char out[UNRESTORED_TEXT_BYTES])
{
    struct catalog_hold hold = {0};
    snprintf(hold.name, sizeof hold.name, "%.*s", (int)item.n, (const char *)item.p);
    if (strcmp(hold.name, SCHEDULE) == 0)
        return "the schedule of backups: `cairn backup schedule set`, with a new place, makes one";
    if (strcmp(hold.name, WEBHOOK) == 0) return "the webhook for alerts: `cairn alerts webhook URL` sets one";
    const char *slot = slot_name_of(&hold) != NULL ? slot_name_of(&hold) : hold.name;
    char project[32] = "";
    if (hold_project(hold.name) != 0) {
        snprintf(project, sizeof project, " of project %u", hold_project(hold.name));
        *strrchr(hold.name, HOLD_PROJECT_MARK) = 0;
    }
    snprintf(out, UNRESTORED_TEXT_BYTES, "the replication slot '%s'%s: its reader needs a new slot and a new copy",
             slot, project);
    return out;
}

/* ---- reminders ---- */

static const struct catalog *catalog_of(struct data_session *s) { return gate_catalog(data_gate(data_of(s))); }

static const char *reminder_name(unsigned index, char out[REMINDER_NAME_BYTES])
{
    snprintf(out, REMINDER_NAME_BYTES, REMINDER_PREFIX "%u", index);
    return out;
}

enum status unrestored_remind(struct data_session *s, struct bytes settings, struct error *err)
{
    struct reader in = reader_of(settings);
    struct bytes item;
    char name[REMINDER_NAME_BYTES], text[HOLD_NAME_MAX + 1];
    enum status st = ST_OK;
    for (unsigned i = 0; st == ST_OK && i < REMINDERS_MAX && unrestored_next_item(&in, &item); i++) {
        snprintf(text, sizeof text, "%.*s", (int)item.n, (const char *)item.p);
        if (!cluster_has(catalog_of(s), text)) st = data_set_setting(s, reminder_name(i, name), text, err);
    }
    return st;
}

static const char *next_stored(const struct catalog *catalog, size_t *at)
{
    while (catalog != NULL && *at < catalog->setting_count) {
        const struct catalog_setting *setting = &catalog->settings[(*at)++];
        if (setting->value[0] != 0 && strncmp(setting->name, REMINDER_PREFIX, strlen(REMINDER_PREFIX)) == 0)
            return setting->value;
    }
    return NULL;
}

const char *unrestored_next_reminder(const struct catalog *catalog, size_t *at)
{
    const char *item;
    do item = next_stored(catalog, at);
    while (item != NULL && cluster_has(catalog, item));
    return item;
}

static enum status remove_reminders(struct data_session *s, bool also_of_missing, struct error *err)
{
    char name[REMINDER_NAME_BYTES];
    enum status st = data_catch_up_settings(s, err);
    for (unsigned i = 0; st == ST_OK && i < REMINDERS_MAX; i++) {
        const char *item = catalog_setting(catalog_of(s), reminder_name(i, name));
        if (item[0] != 0 && (also_of_missing || cluster_has(catalog_of(s), item)))
            st = data_set_setting(s, name, "", err);
    }
    return st;
}

enum status unrestored_dismiss(struct data_session *s, struct error *err) { return remove_reminders(s, true, err); }

/* Every node tries it. If all fail, the reminder is still hidden while the cluster has the item. */
static void remove_settled_reminders(void *data)
{
    struct data_session *session = data_session_open(data, PRINCIPAL_NODE);
    struct error err;
    (void)remove_reminders(session, false, &err);
    data_session_close(session);
}

void unrestored_watch(struct data *data, const struct catalog *old, const struct catalog *catalog)
{
    size_t at = 0;
    for (const char *item; (item = next_stored(catalog, &at)) != NULL;) {
        if (!cluster_has(catalog, item) || (old != NULL && cluster_has(old, item))) continue;
        if (!data_stopping(data)) data_spawn(data, remove_settled_reminders, data);
        return;
    }
}
