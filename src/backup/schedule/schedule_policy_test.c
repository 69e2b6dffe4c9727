/* schedule_policy_test.c - a schedule's next step, its retention and its alerts, as they follow from a catalog.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "backup/repository/manifest.h"
#include "backup/schedule/policy.h"

#define HOUR UINT64_C(3600000)
#define NOW  (500000 * HOUR)
enum { PLACE = 7 };

/* Backups every 6 hours and verifications every 24, of which the last were so many hours ago. */
static struct backup_record record_of(uint64_t backup_hours, uint64_t check_hours)
{
    uint64_t checked_ms = NOW - check_hours * HOUR, newest_ms = NOW - backup_hours * HOUR;
    return (struct backup_record){
        {1, .set_ms = NOW - 100 * HOUR, .every_ms = 6 * HOUR, .verify_every_ms = 24 * HOUR},
        PLACE,
        {PLACE, 1, newest_ms, newest_ms},
        .verified = {PLACE, checked_ms, MIN(checked_ms, newest_ms), MIN(checked_ms, newest_ms)}};
}

static enum schedule_step step_of(struct backup_record record) { return schedule_next_step(&record, NOW); }

static void neither_kind_of_step_starves_the_other(void **state)
{
    assert_int_equal(step_of(record_of(5, 23)), STEP_NONE);
    assert_int_equal(step_of(record_of(6, 23)), STEP_BACKUP);
    assert_int_equal(step_of(record_of(5, 24)), STEP_VERIFY);
    assert_int_equal(step_of(record_of(7, 24)), STEP_VERIFY);
    assert_int_equal(step_of(record_of(30, 24)), STEP_BACKUP); /* that backup has been verified */
    struct backup_record failing = record_of(7, 24);
    failing.failures[ACTIVITY_VERIFICATION].last_ms = NOW - HOUR;
    assert_int_equal(step_of(failing), STEP_BACKUP);
}

static void a_new_chain_needs_a_backup(void **state)
{
    struct backup_record record = record_of(2, 2);
    record.schedule.archives = 1;
    record.chain = (struct backup_chain){PLACE, 1, NOW - 3 * HOUR};
    assert_int_equal(step_of(record), STEP_NONE);
    record.chain.began_ms = NOW - HOUR;
    assert_int_equal(step_of(record), STEP_BACKUP);
}

static void damage_that_lasts_causes_one_extra_backup(void **state)
{
    struct backup_record record = record_of(2, 1);
    record.damage = (struct backup_damage){PLACE, NOW - HOUR, record.window.newest_ms};
    assert_int_equal(step_of(record), STEP_FULL_BACKUP);
    record.window.newest_ms = NOW - 1000;
    assert_int_equal(step_of(record), STEP_VERIFY);
    record.verified.checked_backup_ms = record.window.newest_ms;
    assert_int_equal(step_of(record), STEP_NONE);
    assert_true(backup_health_of(&record, NOW).is_damaged);
    record.damage.is_repaired = 1;
    assert_false(backup_health_of(&record, NOW).is_damaged);
}

/* Backups were made 5, 4, 3, 2, 1 and 0 hours ago. Returns those that stay, as digits. */
static const char *kept_of(uint64_t retain_ms, uint64_t verified_ms)
{
    static char digits[8];
    struct buf names = {0}, kept = {0};
    size_t count = 0;
    for (uint64_t hours = 6; hours-- != 0;)
        backup_name(hlc_from_ms(NOW - hours * HOUR), (char *)buf_extend(&names, BACKUP_NAME_BYTES));
    schedule_choose_kept(&names, NOW, retain_ms, verified_ms, &kept);
    for (size_t i = 0; i < 6 && count * BACKUP_NAME_BYTES < kept.n; i++)
        if (strcmp((char *)names.p + i * BACKUP_NAME_BYTES, (char *)kept.p + count * BACKUP_NAME_BYTES) == 0)
            digits[count++] = (char)('5' - i);
    digits[count] = 0;
    buf_deinit(&names);
    buf_deinit(&kept);
    return digits;
}

static void retention_keeps_its_whole_time_and_the_verified_backup(void **state)
{
    assert_string_equal(kept_of(HOUR + HOUR / 2, NOW), "210");
    assert_string_equal(kept_of(HOUR + 1, NOW), "210");
    assert_string_equal(kept_of(HOUR, NOW), "10");
    assert_string_equal(kept_of(1000, NOW - 4 * HOUR), "410");
    assert_string_equal(kept_of(1000, 0), "543210");
    assert_string_equal(kept_of(1000, NOW - 9 * HOUR), "543210"); /* somebody has removed it */
    assert_string_equal(kept_of(2 * NOW, NOW), "543210");
}

static void alerts_follow_from_ages(void **state)
{
    struct backup_record record = record_of(12, 1);
    assert_false(backup_health_of(&record, NOW).is_overdue);
    record.last_ms = NOW; /* a command's backup to another place */
    assert_true(backup_health_of(&record, NOW + 1).is_overdue);

    record.failures[ACTIVITY_RETENTION].since_ms = NOW;
    assert_false(backup_health_of(&record, NOW + 1000).is_failing);
    assert_true(backup_health_of(&record, NOW + 60000).is_failing);

    assert_false(backup_health_of(&record, NOW).is_archive_lagging);
    record.schedule.archives = 1; /* and no archiver has ever begun */
    assert_true(backup_health_of(&record, NOW).is_archive_lagging);
    record.has_hold = true;
    record.hold_ms = NOW;
    assert_false(backup_health_of(&record, NOW + 60000).is_archive_lagging);
    assert_true(backup_health_of(&record, NOW + 60001).is_archive_lagging);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(neither_kind_of_step_starves_the_other),
                                       cmocka_unit_test(a_new_chain_needs_a_backup),
                                       cmocka_unit_test(damage_that_lasts_causes_one_extra_backup),
                                       cmocka_unit_test(retention_keeps_its_whole_time_and_the_verified_backup),
                                       cmocka_unit_test(alerts_follow_from_ages)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
