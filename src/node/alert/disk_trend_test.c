/* disk_trend_test.c - a steady fall is forecast, and what healthy disks do is not.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "env/env.h"
#include "node/alert/disk_trend.h"

#define MIB  (UINT64_C(1) << 20)
#define GIB  (UINT64_C(1) << 30)
#define HOUR UINT64_C(3600)

struct outcome {
    uint64_t first_s, first_forecast_s; /* when there first was a forecast, and what it was */
    unsigned beginnings;
    bool has_forecast; /* at the end */
};

static struct outcome run(uint64_t (*room_at)(uint64_t second), uint64_t seconds)
{
    struct disk_trend trend = {0};
    struct outcome outcome = {0};
    for (uint64_t second = 1; second <= seconds; second++) {
        disk_trend_note(&trend, room_at(second), second * NS_PER_S);
        bool has_forecast = trend.full_in_s != DISK_NEVER_FULL;
        if (has_forecast && !outcome.has_forecast && outcome.beginnings++ == 0) {
            outcome.first_s = second;
            outcome.first_forecast_s = trend.full_in_s;
        }
        outcome.has_forecast = has_forecast;
    }
    return outcome;
}

static uint64_t compactions(uint64_t second) { return second % 20 * 100 * MIB; }
static uint64_t full_in_ten_minutes(uint64_t second) { return (600 - second) * 10 * MIB; }
static uint64_t full_in_three_days(uint64_t second) { return (72 * HOUR - second) * MIB - compactions(second); }
static uint64_t full_in_a_month(uint64_t second) { return (720 * HOUR - second) * MIB; }
static uint64_t level(uint64_t second) { return 3 * GIB - compactions(second); }
static uint64_t one_large_file(uint64_t second) { return second < 5 * HOUR ? 100 * GIB - second : GIB - second; }
static uint64_t a_load_that_ends(uint64_t second) { return (6000 - 10 * (second < 200 ? second : 200)) * MIB; }

static void a_steady_fall_is_forecast_once(void **state)
{
    struct outcome quick = run(full_in_ten_minutes, 590);
    assert_in_range(quick.first_s, 120, 125);
    assert_in_range(quick.first_s + quick.first_forecast_s, 595, 605);
    assert_true(quick.beginnings == 1 && quick.has_forecast);
    struct outcome slow = run(full_in_three_days, 71 * HOUR);
    assert_in_range(slow.first_forecast_s, 47 * HOUR, 48 * HOUR);
    assert_true(slow.beginnings == 1 && slow.has_forecast);
}

static void healthy_disks_have_no_forecast(void **state)
{
    assert_int_equal(run(full_in_a_month, 24 * HOUR).beginnings, 0);
    assert_int_equal(run(level, 24 * HOUR).beginnings, 0);
    assert_int_equal(run(one_large_file, 24 * HOUR).beginnings, 0);
}

static void a_forecast_ends_with_the_fall(void **state)
{
    struct outcome outcome = run(a_load_that_ends, 360);
    assert_true(outcome.beginnings == 1 && !outcome.has_forecast);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_steady_fall_is_forecast_once),
                                       cmocka_unit_test(healthy_disks_have_no_forecast),
                                       cmocka_unit_test(a_forecast_ends_with_the_fall)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
