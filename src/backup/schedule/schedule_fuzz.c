/* schedule_fuzz.c - any bytes as a schedule that a client sends, and as the settings of the record.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <stdlib.h>

#include "backup/schedule/policy.h"
#include "base/mem.h"
#include "model/catalog/catalog.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SETTINGS_MAX = 12 };

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct catalog_setting *)a)->name, ((const struct catalog_setting *)b)->name);
}

static void put(struct catalog *catalog, struct backup_setting given)
{
    if (catalog->settings == NULL) catalog->settings = mem_zalloc(SETTINGS_MAX * sizeof *catalog->settings);
    struct catalog_setting *setting = &catalog->settings[catalog->setting_count++];
    snprintf(setting->name, sizeof setting->name, "%s", given.name);
    snprintf(setting->value, sizeof setting->value, "%s", given.value);
    qsort(catalog->settings, catalog->setting_count, sizeof *setting, compare_names);
}

/* One that is accepted comes back from the catalog as it was. */
static void store_schedule(struct bytes input)
{
    struct backup_schedule schedule, stored;
    struct buf before = {0}, after = {0};
    if (schedule_decode(input, &schedule, NULL) != ST_OK) return;
    struct catalog *catalog = catalog_new();
    schedule.id = UINT64_MAX;
    for (enum schedule_text text = 0; text < SCHEDULE_TEXTS; text++)
        put(catalog, backup_schedule_text_setting(&schedule, text));
    put(catalog, backup_schedule_setting(&schedule));
    catalog_backup_schedule(catalog, &stored);
    schedule_encode(&schedule, &before);
    schedule_encode(&stored, &after);
    ASSERT(!stored.is_torn && bytes_equal(buf_view(&before), buf_view(&after)));
    buf_deinit(&before);
    buf_deinit(&after);
    catalog_unref(catalog);
}

static void read_record(struct bytes input)
{
    struct backup_record record = {0};
    struct backup_setting settings[] = {backup_schedule_setting(NULL),
                                        backup_window_setting(&record.window),
                                        backup_chain_setting(&record.chain),
                                        backup_verified_setting(&record.verified),
                                        backup_older_setting(&record.older),
                                        backup_holes_setting(&record.holes),
                                        backup_resumed_setting(&record.resumed),
                                        backup_damage_setting(&record.damage),
                                        backup_failure_setting(ACTIVITY_BACKUP, &record.failures[0])};
    struct catalog *catalog = catalog_new();
    for (size_t i = input.n % 2; i < ARRAY_COUNT(settings); i++) {
        memset(settings[i].value, 0, sizeof settings[i].value);
        if (input.n != 0) memcpy(settings[i].value, input.p, MIN(input.n, (size_t)BACKUP_TEXT_MAX));
        put(catalog, settings[i]);
    }
    catalog_backup_record(catalog, &record);
    ASSERT(strchr(record.damage.cause, '\n') == NULL);
    (void)schedule_next_step(&record, input.n);
    (void)backup_health_of(&record, input.n);
    catalog_unref(catalog);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    store_schedule(bytes_of(data, size));
    read_record(bytes_of(data, size));
    return 0;
}
