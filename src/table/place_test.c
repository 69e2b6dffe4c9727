/* place_test.c - slots as Redis Cluster computes them; rows sort and parse.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/status.h"
#include "table/place.h"
#include "table/replica_sets.h"

static void test_slots(void **state)
{
    /* From the Redis Cluster specification, and from CLUSTER KEYSLOT of Redis 7. */
    static const struct {
        const char *key;
        uint16_t slot;
    } rows[] = {
        {"123456789", 12739},
        {"foo", 12182},
        {"bar", 5061},
        {"", 0},
        {"{user1000}.following", 3443},
        {"{user1000}.followers", 3443},
        {"foo{}{bar}", 8363},
        {"foo{{bar}}zap", 4015},
        {"foo{bar}{zap}", 5061},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) assert_int_equal(key_slot(bytes_str(rows[i].key)), rows[i].slot);
    assert_int_equal(crc32c(0, "123456789", 9), 0xe3069283u);
}

static void test_rows_parse(void **state)
{
    struct buf b = {0};
    struct row_parts p;
    row_head(&b, 7, (struct partitioner){0}, BYTES_LIT("foo"));
    assert_true(row_parse(buf_view(&b), &p));
    assert_int_equal(p.table, 7);
    assert_int_equal(p.at.slot, 12182);
    assert_int_equal(p.space, SPACE_HEAD);
    assert_true(p.hash48 == key_hash48(BYTES_LIT("foo")));
    assert_true(bytes_equal(p.rest, BYTES_LIT("foo")));
    for (size_t n = 0; n < 13; n++) assert_false(row_parse(bytes_of(b.p, n), &p));
    buf_clear(&b);
    row_expiry(&b, 7, &(struct point){.slot = 3}, 99, 5, BYTES_LIT("k"));
    assert_true(row_parse(buf_view(&b), &p));
    assert_int_equal(p.expiry_ms, 99);
    assert_int_equal(p.hash48, 5);
    buf_clear(&b);
    row_system(&b, 1, SYSTEM_APPLIED, BYTES_LIT(""));
    assert_false(row_parse(buf_view(&b), &p));
    buf_deinit(&b);
}

static void test_range_holds_its_slots(void **state)
{
    struct row_ranges some, all;
    struct buf row = {0};
    struct point lo = point_of_slot(100), hi = point_of_slot(200), first = point_of_slot(0), end = point_of_slot(SLOTS);
    row_ranges_init(&some, 1, &lo, &hi);
    row_ranges_init(&all, 1, &first, &end);
    for (unsigned slot = 0; slot < SLOTS; slot += 50) {
        struct point at = point_of_slot(slot);
        buf_clear(&row);
        row_garbage(&row, 1, &at, UINT64_MAX);
        assert_int_equal(row_ranges_have(&some, buf_view(&row)), slot >= 100 && slot < 200);
        assert_true(row_ranges_have(&all, buf_view(&row)));
        struct point changes = place_changes(true, &at); /* which a partition writes that begins there */
        buf_clear(&row);
        row_prefix(&row, 1, &changes, SPACE_CHANGE);
        buf_put_be64(&row, UINT64_MAX);
        assert_int_equal(row_ranges_have(&some, buf_view(&row)), slot >= 100 && slot < 200);
        assert_true(row_ranges_have(&all, buf_view(&row)));
    }
    row_ranges_deinit(&some);
    row_ranges_deinit(&all);
    buf_deinit(&row);
}

/* ---- ordered tables ---- */

static const struct bytes keys[] = {
    /* rising */
    {(const uint8_t *)"", 0},          {(const uint8_t *)"\0", 1},     {(const uint8_t *)"\0\0", 2},
    {(const uint8_t *)"\0\1", 2},      {(const uint8_t *)"\0\xff", 2}, {(const uint8_t *)"\1", 1},
    {(const uint8_t *)"a", 1},         {(const uint8_t *)"a\0", 2},    {(const uint8_t *)"a\0/", 3},
    {(const uint8_t *)"a\1", 2},       {(const uint8_t *)"a!b/x", 5},  {(const uint8_t *)"a/", 2},
    {(const uint8_t *)"a/b", 3},       {(const uint8_t *)"a/b/c", 5},  {(const uint8_t *)"a0", 2},
    {(const uint8_t *)"ab", 2},        {(const uint8_t *)"b", 1},      {(const uint8_t *)"b\xff", 2},
    {(const uint8_t *)"b\xff\xff", 3}, {(const uint8_t *)"\xff", 1},   {(const uint8_t *)"\xff\xff", 2},
};
static const struct partitioner ordered[] = {
    {ORDERED, 0}, {ORDERED_UNTIL, '/'}, {ORDERED_FIRST, 1}, {ORDERED_FIRST, 2}};

/* Keys, their units, and their rows in each space are in the same order. */
static void test_order(void **state)
{
    struct buf rows[2] = {0}, scratch = {0};
    for (size_t p = 0; p < ARRAY_COUNT(ordered); p++) {
        for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
            struct point at[2];
            struct row_parts parts;
            for (size_t k = 0; k < 2; k++) {
                struct bytes key = keys[MIN(i + k, ARRAY_COUNT(keys) - 1)];
                place_of(ordered[p], key, &at[k]);
                buf_clear(&rows[k]);
                row_head(&rows[k], 1, ordered[p], key);
            }
            assert_true(point_compare(&at[0], &at[1]) <= 0);
            if (i + 1 < ARRAY_COUNT(keys)) assert_true(bytes_compare(buf_view(&rows[0]), buf_view(&rows[1])) < 0);
            assert_true(row_parse(buf_view(&rows[0]), &parts));
            assert_true(point_equal(&parts.at, &at[0]));
            assert_true(bytes_equal(row_key_of(&parts, &scratch), keys[i]));
            assert_int_equal(row_rest_at(buf_view(&rows[0])), rows[0].n - parts.rest.n);
        }
    }
    buf_deinit(&rows[0]);
    buf_deinit(&rows[1]);
    buf_deinit(&scratch);
}

/* A row is in the ranges of its interval, whatever follows the unit, and in no other's. */
static void test_borders_of_rows(void **state)
{
    struct point all[2];
    struct buf row = {0};
    place_all(ordered[0], &all[0], &all[1]);
    for (size_t b = 1; b < ARRAY_COUNT(keys); b++) {
        struct row_ranges below, behind;
        struct point border;
        place_of(ordered[0], keys[b], &border);
        row_ranges_init(&below, 1, &all[0], &border);
        row_ranges_init(&behind, 1, &border, &all[1]);
        for (size_t i = 0; i < ARRAY_COUNT(keys) * 3; i++) {
            struct point at;
            place_of(ordered[0], keys[i / 3], &at);
            buf_clear(&row);
            if (i % 3 == 0) row_garbage(&row, 1, &at, UINT64_MAX);
            else if (i % 3 == 1) row_element(&row, 1, &at, 0, BYTES_LIT("\xff\xff"));
            else row_expiry(&row, 1, &at, UINT64_MAX, 0, keys[i / 3]);
            assert_int_equal(row_ranges_have(&below, buf_view(&row)), i / 3 < b);
            assert_int_equal(row_ranges_have(&behind, buf_view(&row)), i / 3 >= b);
        }
        row_ranges_deinit(&below);
        row_ranges_deinit(&behind);
    }
    buf_deinit(&row);
}

static void test_points(void **state)
{
    struct buf b = {0};
    char text[POINT_TEXT_MAX];
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        struct point at, next, between;
        place_of(ordered[0], keys[i], &at);
        buf_clear(&b);
        point_put(&at, &b);
        struct reader r = reader_of(buf_view(&b));
        struct point got = point_get(&r);
        assert_true(reader_done(&r) && point_equal(&got, &at));
        if (i + 1 == ARRAY_COUNT(keys)) break;
        place_of(ordered[0], keys[i + 1], &next);
        between = point_between(&at, &next);
        assert_true(point_compare(&at, &between) < 0 && point_compare(&between, &next) <= 0);
    }
    struct point long_unit;
    uint8_t key[200];
    memset(key, 'x', sizeof key);
    place_of(ordered[0], bytes_of(key, sizeof key), &long_unit);
    assert_int_equal(long_unit.n, POINT_UNIT_MAX);
    struct reader wrong = reader_of(bytes_of("\x02\x40", 2)); /* slot 16386 */
    point_get(&wrong);
    assert_true(wrong.failed);
    place_of(ordered[0], BYTES_LIT("a\"\n\xc3"), &long_unit);
    point_show(&long_unit, text);
    assert_string_equal(text, "\"a\\x22\\x0a\\xc3\"");
    buf_deinit(&b);
}

static void test_partitioners(void **state)
{
    static const struct {
        struct partitioner by;
        const char *key, *hashed; /* NULL: nothing is */
    } rows[] = {
        {{HASH_TAG, 0}, "a{b}c", "b"},
        {{HASH_TAG, 0}, "abc", "abc"},
        {{HASH_UNTIL, '/'}, "acme/orders/1", "acme"},
        {{HASH_UNTIL, '/'}, "acme", "acme"},
        {{HASH_UNTIL, '/'}, "/x", ""},
        {{HASH_UNTIL, '/'}, "", ""},
        {{HASH_UNTIL, '/'}, "{a}b/c", "{a}b"},
        {{HASH_FIRST, 3}, "abcdef", "abc"},
        {{HASH_FIRST, 3}, "ab", "ab"},
        {{SINGLE, 0}, "abc", NULL},
        {{SINGLE, 0}, "", NULL},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        uint16_t slot = rows[i].hashed != NULL ? (uint16_t)(crc16(bytes_str(rows[i].hashed)) % SLOTS) : 0;
        assert_int_equal(place_slot(rows[i].by, bytes_str(rows[i].key)), slot);
    }
}

/* Redis Cluster specification, appendix A: CRC-16/XMODEM. */
static void test_crc16_against_its_definition(void **state)
{
    uint8_t data[40];
    uint16_t expected = 0;
    assert_int_equal(crc16(BYTES_LIT("123456789")), 0x31c3);
    for (size_t n = 0; n < sizeof data; n++) {
        assert_int_equal(crc16(bytes_of(data, n)), expected);
        data[n] = (uint8_t)hash_u64(n);
        expected ^= (uint16_t)(data[n] << 8);
        for (int bit = 0; bit < 8; bit++) expected = (uint16_t)(expected << 1 ^ (expected & 0x8000 ? 0x1021 : 0));
    }
}

/* In every layout the sets cover the slots, and a set's replicas lie within its interval. */
static void test_replica_sets(void **state)
{
    for (unsigned sets = 1; sets <= SETS_MAX; sets++)
        for (unsigned replicas = 1; replicas <= 7; replicas++) {
            const struct partitioner by = sets_partitioner(sets, replicas);
            assert_int_equal(sets_first_slot(by, sets), SLOTS);
            for (unsigned place = 0; place < sets * replicas; place++) {
                unsigned set = place / replicas;
                uint16_t slot = sets_point(by, set, place % replicas).slot;
                assert_int_equal(sets_of_slot(by, (uint16_t)sets_first_slot(by, set)), set);
                assert_int_equal(sets_of_slot(by, (uint16_t)(sets_first_slot(by, set + 1) - 1)), set);
                assert_int_equal(sets_of_slot(by, slot), set);
                assert_int_equal(dealt_place(by, slot), place);
                assert_true(dealt_has(by, slot) && !dealt_has(by, (uint16_t)(slot + 1)));
            }
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_crc16_against_its_definition),
        cmocka_unit_test(test_replica_sets),
        cmocka_unit_test(test_slots),
        cmocka_unit_test(test_partitioners),
        cmocka_unit_test(test_rows_parse),
        cmocka_unit_test(test_range_holds_its_slots),
        cmocka_unit_test(test_order),
        cmocka_unit_test(test_borders_of_rows),
        cmocka_unit_test(test_points),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
