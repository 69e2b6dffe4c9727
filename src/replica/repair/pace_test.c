/* pace_test.c - copying keeps its bound, makes way, and never stops.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/repair/pace.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/bytes.h"
#include "base/status.h"

enum { STEP_NS = 20 * 1000 * 1000, CHUNK = 256 << 10 };

static enum pace_signal heard;

/* Bytes copied in so many seconds, by who asks every 20 ms; what is heard of takes `took_ns` meanwhile. */
static uint64_t copied(struct pace *p, uint64_t *now, unsigned seconds, uint64_t took_ns)
{
    uint64_t bytes = 0, until = *now + seconds * NS_PER_S;
    for (; *now < until; *now += STEP_NS) {
        pace_heard(p, heard, took_ns);
        for (unsigned i = 0; i < 64 && pace_may(p, *now); i++, bytes += CHUNK) pace_took(p, CHUNK);
    }
    return bytes;
}

static void test_bound(void **state)
{
    static const uint64_t bounds[] = {20000, 300000, 1 << 20, 50 << 20};
    for (size_t i = 0; i < ARRAY_COUNT(bounds); i++) {
        struct pace p;
        uint64_t now = 5;
        pace_init(&p, now);
        p.has_clients = true;
        pace_set_bounds(&p, 0, bounds[i]);
        uint64_t bytes = copied(&p, &now, 60, 1000000);
        assert_true(bytes <= 60 * bounds[i] + bounds[i] / 4 + CHUNK);
        assert_true(bytes + CHUNK >= 57 * bounds[i]);
    }
}

static void makes_way(enum pace_signal signal)
{
    struct pace p;
    heard = signal;
    uint64_t now = 5;
    pace_init(&p, now);
    p.has_clients = true;
    pace_set_bounds(&p, 0, 100 << 20);
    uint64_t alone = copied(&p, &now, 10, 1000000);
    copied(&p, &now, 2, 20000000);
    uint64_t crowded = copied(&p, &now, 10, 20000000);
    assert_true(crowded <= 11 * PACE_FLOOR && crowded < alone / 20);
    assert_true(crowded >= 9 * PACE_FLOOR); /* it goes on */
    copied(&p, &now, 4, 1000000);
    assert_true(copied(&p, &now, 10, 1000000) > alone / 2);
    copied(&p, &now, 1200, 20000000); /* the disk is slower for good */
    assert_true(copied(&p, &now, 10, 20000000) > alone / 2);
}

static void test_makes_way(void **state)
{
    for (unsigned s = 0; s < PACE_SIGNALS; s++) makes_way((enum pace_signal)s);
}

static void idle(struct pace *p, uint64_t *now, unsigned seconds, uint64_t took_ns)
{
    for (uint64_t until = *now + seconds * NS_PER_S; *now < until; *now += STEP_NS) {
        pace_heard(p, heard, took_ns);
        pace_tick(p, *now);
    }
}

/* Neither a fast copy nor a bulk load of some time ago says what requests can bear now. */
static void test_compares_with_the_time_just_before(void **state)
{
    struct pace p;
    uint64_t now = 5;
    pace_init(&p, now);
    p.has_clients = true;
    copied(&p, &now, 10, 50 * NS_PER_MS);
    idle(&p, &now, 60, 50 * NS_PER_MS);
    idle(&p, &now, 15, 4 * NS_PER_MS);
    assert_true(copied(&p, &now, 5, 8 * NS_PER_MS) <= 6 * PACE_FLOOR);
}

/* The copy's own writes slow the log's syncs down, which matters only if somebody waits for them. */
static void test_without_clients(void **state)
{
    struct pace p;
    uint64_t now = 5;
    pace_init(&p, now);
    idle(&p, &now, 10, NS_PER_MS);
    assert_true(copied(&p, &now, 2, 20 * NS_PER_MS) > 1000u << 20);
    copied(&p, &now, 2, 200 * NS_PER_MS);
    assert_true(copied(&p, &now, 5, 200 * NS_PER_MS) <= 6 * PACE_FLOOR);
}

static void test_the_operators_floor(void **state)
{
    struct pace p;
    uint64_t now = 5;
    pace_init(&p, now);
    p.has_clients = true;
    idle(&p, &now, 10, NS_PER_MS);
    pace_set_bounds(&p, 50 << 20, 0);
    assert_in_range(copied(&p, &now, 10, 20 * NS_PER_MS) >> 20, 490, 510);
    pace_set_bounds(&p, 50 << 20, 10 << 20);
    assert_in_range(copied(&p, &now, 10, 20 * NS_PER_MS) >> 20, 95, 105);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bound), cmocka_unit_test(test_makes_way), cmocka_unit_test(test_without_clients),
        cmocka_unit_test(test_the_operators_floor), cmocka_unit_test(test_compares_with_the_time_just_before)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
