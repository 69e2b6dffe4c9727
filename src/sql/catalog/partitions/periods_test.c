/* periods_test.c - periods tile time, also in zones that skip or repeat a midnight.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/partitions/periods.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/status.h"

static struct time_scale scale_of(uint32_t type, const char *zone)
{
    struct time_scale scale = {type};
    assert_true(time_zone_find(bytes_str(zone), &scale.zone));
    return scale;
}

static void test_periods_leave_no_gap(void **state)
{
    static const char *const zones[] = {"UTC",          "Europe/Berlin", "America/Sao_Paulo", "America/Havana",
                                        "Pacific/Apia", "Asia/Kathmandu"};
    static const struct interval lengths[] = {{7 * HOUR_US}, {.days = 1}, {.days = 7}, {.months = 1}, {.months = 12}};
    for (size_t i = 0; i < ARRAY_COUNT(zones) * ARRAY_COUNT(lengths) * 2; i++) {
        struct time_scale scale = scale_of(i % 2 ? TYPE_TIMESTAMP : TYPE_TIMESTAMPTZ,
                                           zones[i / 2 % ARRAY_COUNT(zones)]);
        struct interval every = lengths[i / 2 / ARRAY_COUNT(zones)];
        for (int64_t key = period_at(&scale, every, date_of(1998, 1, 1) * DAY_US).hi;
             key < date_of(2013, 1, 1) * DAY_US;) {
            struct period period = period_at(&scale, every, key);
            assert_true(period.lo == key && period.hi > key);
            assert_true(period_at(&scale, every, period.hi - 1).lo == key);
            key = period.hi;
        }
    }
}

static void test_periods_follow_the_calendar(void **state)
{
    struct time_scale berlin = scale_of(TYPE_TIMESTAMPTZ, "Europe/Berlin");
    int64_t sunday = date_of(2020, 3, 29) * DAY_US;
    char label[PERIOD_LABEL_BYTES];
    struct period day = period_at(&berlin, (struct interval){.days = 1}, sunday);
    assert_true(day.lo == sunday - HOUR_US && day.hi - day.lo == 23 * HOUR_US);
    period_label(&berlin, (struct interval){.days = 7}, period_at(&berlin, (struct interval){.days = 7}, sunday).lo,
                 label);
    assert_string_equal(label, "p20200323");
    period_label(&berlin, (struct interval){.months = 3}, period_at(&berlin, (struct interval){.months = 3}, sunday).lo,
                 label);
    assert_string_equal(label, "p202001");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_periods_leave_no_gap),
                                       cmocka_unit_test(test_periods_follow_the_calendar)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
