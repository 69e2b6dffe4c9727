/* findings_test.c - random damage is summed up, and the claim is held against a restore of each second.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/verify/findings.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/buf_array.h"
#include "base/hash.h"
#include "base/mem.h"
#include "model/catalog/catalog.h"

enum { PLACE = 7, FIRST = 1000, SECONDS = 200, BACKUPS_MAX = 8 };

struct place {
    uint64_t backups[BACKUPS_MAX + 1];
    size_t count;
    struct findings findings;
};

static bool restores(const struct place *place, uint64_t second)
{
    uint64_t base_ms = 0;
    for (size_t i = 0; i < place->count && place->backups[i] < 1000 * second; i++) base_ms = place->backups[i];
    for (size_t i = 0; i < BUF_COUNT(place->findings.flaws, struct flaw); i++) {
        struct flaw flaw = BUF_ITEMS(place->findings.flaws, struct flaw)[i];
        bool lasts = flaw.last_second == HOLE_OPEN ? base_ms <= flaw.broken_ms : second <= flaw.last_second;
        if (second >= flaw.first_second && lasts) return false;
    }
    return base_ms != 0 && !findings_have_backup(&place->findings, base_ms);
}

/* In the order of their names. */
enum { HOLES, OLDER, WINDOW, SETTINGS };

static void put(struct catalog *catalog, size_t index, struct backup_setting given)
{
    if (catalog->settings == NULL) catalog->settings = mem_zalloc(SETTINGS * sizeof *catalog->settings);
    struct catalog_setting *setting = &catalog->settings[index];
    catalog->setting_count = SETTINGS;
    snprintf(setting->name, sizeof setting->name, "%s", given.name);
    snprintf(setting->value, sizeof setting->value, "%s", given.value);
}

/* Returns how many seconds that restore are not claimed. */
static size_t check_claim(struct catalog *catalog, const struct place *place)
{
    struct backup_record record;
    struct backup_window window = {PLACE,
                                   place->count,
                                   place->backups[0],
                                   place->backups[place->count - 1],
                                   {{place->backups[0] / 1000 + 1, FIRST + 2 * SECONDS}}};
    const struct backup_window *claim = &record.claim;
    size_t backups = 0, given_up = 0;
    put(catalog, WINDOW, backup_window_setting(&window));
    catalog_backup_record(catalog, &record);
    for (size_t i = 0; i < place->count; i++) {
        if (place->backups[i] < claim->oldest_ms || place->backups[i] > claim->newest_ms) continue;
        assert_false(findings_have_backup(&place->findings, place->backups[i]));
        backups++;
    }
    assert_int_equal(claim->backups, backups);
    for (uint64_t second = FIRST; second <= FIRST + 2 * SECONDS; second++) {
        bool is_claimed = false;
        for (size_t i = 0; i < BACKUP_SPANS_MAX; i++)
            is_claimed |= second >= claim->spans[i].first_second && second <= claim->spans[i].last_second;
        assert_true(!is_claimed || restores(place, second));
        given_up += !is_claimed && restores(place, second);
    }
    return given_up;
}

static void check_seed(uint64_t seed)
{
    struct rng rng;
    struct place place = {0};
    struct buf names = {0};
    struct backup_older older;
    struct backup_holes holes;
    struct catalog *catalog = catalog_new();
    rng_init(&rng, seed);
    uint64_t ms = 1000 * (uint64_t)FIRST, flaws = rng_below(&rng, 9);
    for (size_t count = 1 + rng_below(&rng, BACKUPS_MAX); place.count < count; place.count++) {
        place.backups[place.count] = ms += 1 + rng_below(&rng, 1000 * SECONDS / BACKUPS_MAX);
        backup_name(hlc_from_ms(ms), (char *)buf_extend(&names, BACKUP_NAME_BYTES));
        if (rng_below(&rng, 6) == 0) findings_add_backup(&place.findings, ms);
    }
    for (uint64_t i = 0; i < flaws; i++) {
        uint64_t second = FIRST + rng_below(&rng, SECONDS), last = second + rng_below(&rng, 10);
        if (rng_below(&rng, 3) == 0) findings_add_loss(&place.findings, 1000 * second, 1000 * last);
        else findings_add_seconds(&place.findings, second, last);
    }
    findings_summarize(&place.findings, &names, &older, &holes);
    older.place = holes.place = PLACE;
    put(catalog, OLDER, backup_older_setting(&older));
    put(catalog, HOLES, backup_holes_setting(&holes));
    size_t given_up = check_claim(catalog, &place);
    if (place.findings.damaged.n == 0 && flaws < BACKUP_SPANS_MAX) assert_int_equal(given_up, 0);
    place.backups[place.count++] = ms + 1 + rng_below(&rng, 1000 * (uint64_t)SECONDS); /* after the verification */
    (void)check_claim(catalog, &place);
    findings_deinit(&place.findings);
    buf_deinit(&names);
    catalog_unref(catalog);
}

static void only_what_restores_is_claimed(void **state)
{
    for (uint64_t seed = 1; seed <= 3000; seed++) check_seed(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_what_restores_is_claimed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
