/* standby_fuzz.c - any bytes as the rows of a standby's progress, and as its settings in the catalog.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "backup/standby/standby_internal.h"
#include "base/mem.h"
#include "model/catalog/catalog.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void decode_progress(struct bytes input)
{
    struct progress progress, again;
    struct buf encoded = {0};
    if (!progress_decode(input, &progress)) return;
    progress_encode(&progress, &encoded);
    ASSERT(progress_decode(buf_view(&encoded), &again));
    ASSERT(again.reached == progress.reached && again.is_promoted == progress.is_promoted);
    buf_deinit(&encoded);
}

static void decode_tables(struct bytes input)
{
    struct copied_tables tables, again;
    struct buf encoded = {0}, stale = {0};
    uint64_t written, written_again;
    if (!copied_tables_decode(input, &tables, &written)) return;
    copied_tables_encode(&tables, written, &encoded);
    ASSERT(copied_tables_decode(buf_view(&encoded), &again, &written_again) && written == written_again);
    ASSERT(bytes_equal(buf_view(&tables.pairs), buf_view(&again.pairs)));
    ASSERT(copied_table_of(&tables, TABLE_DEFAULT) == copied_table_of(&again, TABLE_DEFAULT));
    ASSERT(inventory_final_second(&tables.inventory) == inventory_final_second(&again.inventory));
    standby_name_stale_tables(&tables.inventory, NULL, 0, &stale);
    copied_tables_deinit(&tables);
    copied_tables_deinit(&again);
    buf_deinit(&encoded);
    buf_deinit(&stale);
}

/* Each line is the value of one setting. */
static void parse_settings(struct bytes input)
{
    static const char *const names[] = {"demoted",         "demoted-at",      "standby",
                                        "standby-applied", "standby-problem", "standby-stale"};
    struct standby_record record;
    struct catalog *catalog = catalog_new();
    catalog->settings = mem_zalloc(ARRAY_COUNT(names) * sizeof *catalog->settings);
    for (size_t at = 0; catalog->setting_count < ARRAY_COUNT(names); catalog->setting_count++, at++) {
        struct catalog_setting *setting = &catalog->settings[catalog->setting_count];
        snprintf(setting->name, sizeof setting->name, "%s", names[catalog->setting_count]);
        for (size_t n = 0; at < input.n && input.p[at] != '\n' && n < CATALOG_NAME_MAX; at++)
            setting->value[n++] = (char)input.p[at];
    }
    catalog_standby(catalog, &record);
    enum cluster_role role = catalog_role(catalog);
    ASSERT((record.id != 0) == (role == CLUSTER_SEEDING || role == CLUSTER_STANDBY));
    ASSERT(catalog_final_second(catalog) == 0 || role != CLUSTER_PRIMARY);
    catalog_unref(catalog);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    decode_progress(bytes_of(data, size));
    decode_tables(bytes_of(data, size));
    parse_settings(bytes_of(data, size));
    return 0;
}
