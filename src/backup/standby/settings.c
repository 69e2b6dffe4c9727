/* settings.c - gives a standby the settings that its primary has stored.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The row "settings" has those of the first backup. It tells the promotion which values are mere copies, and must give way to the
 * primary's later ones. */
#include <stdio.h>

#include "backup/retentions.h"
#include "backup/standby/standby_internal.h"
#include "backup/unrestored.h"
#include "model/catalog/catalog_cluster_settings.h"

#define SETTINGS_KEY BYTES_LIT("settings")

/* Empty if the settings of an inventory lack that name. */
static struct bytes value_in(struct bytes settings, struct bytes name)
{
    for (struct reader in = reader_of(settings); reader_left(&in) != 0 && !in.failed;) {
        struct bytes listed = reader_lp(&in), value = reader_lp(&in);
        if (bytes_equal(listed, name)) return value;
    }
    return BYTES_LIT("");
}

static enum status copy_setting(struct standby *s, struct bytes name, struct bytes copied, struct bytes wanted)
{
    char key[CLUSTER_SETTING_KEY_BYTES], text[CATALOG_NAME_MAX + 1];
    if (!cluster_setting_key(name, key) || wanted.n >= sizeof text)
        return error_set(&s->err, ST_CORRUPT, "the primary's settings can't be decoded");
    struct bytes own = bytes_str(data_setting(s->data, key));
    if (bytes_equal(own, wanted) || (own.n != 0 && !bytes_equal(own, copied))) return ST_OK;
    snprintf(text, sizeof text, "%.*s", (int)wanted.n, (const char *)wanted.p);
    return data_set_setting(s->session, key, text, &s->err);
}

static enum status copy_settings(struct standby *s, struct bytes copied, struct bytes wanted)
{
    const struct bytes lists[] = {copied, wanted};
    enum status st = data_catch_up_settings(s->session, &s->err);
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++)
        for (struct reader in = reader_of(lists[i]); st == ST_OK && reader_left(&in) != 0;) {
            struct bytes name = reader_lp(&in);
            (void)reader_lp(&in);
            if (in.failed) st = error_set(&s->err, ST_CORRUPT, "the primary's settings can't be decoded");
            else if (inventory_is_cluster_setting(name))
                st = copy_setting(s, name, value_in(copied, name), value_in(wanted, name));
        }
    return st;
}

enum status standby_copy_first_settings(struct standby *s, const struct inventory *seed)
{
    enum status st = data_put(s->session, s->table, SETTINGS_KEY, seed->settings, &s->err);
    return st == ST_OK ? copy_settings(s, BYTES_LIT(""), seed->settings) : st;
}

enum status standby_copy_last_settings(struct standby *s)
{
    struct bytes key = SETTINGS_KEY, wanted = s->tables.inventory.settings;
    struct buf copied = {0};
    struct data_value found;
    enum status st = data_get(s->session, s->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &found, &s->err);
    if (st == ST_OK && found.found) buf_put_bytes(&copied, found.value);
    if (st == ST_OK) st = copy_settings(s, buf_view(&copied), wanted);
    buf_deinit(&copied);
    if (st == ST_OK) st = retentions_restore(s->session, wanted, &s->err);
    return st == ST_OK ? unrestored_remind(s->session, wanted, &s->err) : st;
}
