/* value_test.c - properties that tie together comparison, hashing, the stored encodings and the wire formats.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "scalar/value/datetime.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/numeric.h"
#include "scalar/value/scalar.h"

static struct arena arena;
static struct sql_error error;
static struct sql_context context = {.arena = &arena, .error = &error, .extra_float_digits = 1};

/* Values in ascending order, separated by " < " or " = ". */
static const struct {
    uint32_t type;
    const char *values;
} orders[] = {
    {TYPE_INT8,
     "-9223372036854775808 < -65537 < -257 < -256 < -2 < -1 < 0 < 1 < 255 < 256 < 4611686018427387904 < 9223372036854775807"},
    {TYPE_FLOAT8, "-Infinity < -1e300 < -1 < -5e-324 < -0 = 0 < 0.1 < 1 < 1e300 < Infinity < NaN"},
    {TYPE_NUMERIC,
     "-Infinity < -1e30 < -100.01 < -100 = -100.000 < -99.9 < -1e-30 < 0 = 0.00 < 1e-30 < 0.1 = 0.1000000000000000000000000 < 1 < 1.01 < 1.1 < 9223372036854775807 = 9223372036854775807.0 < 9223372036854775808 < Infinity < NaN"},
    {TYPE_TEXT, " < A < a < a  < ab < é"},
    {TYPE_BPCHAR, " =   < a = a   < a b"},
    {TYPE_BYTEA, "\\x < \\x00 < \\x0000 < \\x0001 < \\x00ff < \\x01 < \\xff < \\xff00"},
    {TYPE_DATE, "-infinity < 0001-01-01 BC < 1999-12-31 < 2000-01-01 < infinity"},
    {TYPE_TIMESTAMPTZ, "-infinity < 1970-01-01 < 2024-01-01 12:00+01 = 2024-01-01 11:00Z < infinity"},
    {TYPE_TIMETZ, "00:00+15 < 12:00+01 < 11:00+00 < 24:00-15"},
    {TYPE_INTERVAL, "-178000000 years < -1 day < 0 < 24 hours = 1 day < 30 days = 1 month < 178000000 years"},
    {TYPE_INET, "10.0.0.0/8 < 10.0.0.2/8 < 10.0.0.1 < 192.168.0.1 < ::1"},
    {TYPE_JSONB,
     "[] < null < \"\" < \"a\" < -1 < 1 = 1.0 < 1e30 < false < true < [[]] < [1,2] < {} < {\"a\":1} = {\"a\":0,\"a\":1.0} < {\"a\":2} < {\"a\":0,\"b\":[]}"},
    {TYPE_INT4_ARRAY, "{} < {-1} < [0:0]={1} < {1} < {1,2} < {{1},{2}} < {1,NULL} < {NULL}"},
    {TYPE_TEXT_ARRAY, "{} < {\"\"} < {a} < {a,\"\"} < {\"a b\"}"},
};

static struct value parse(uint32_t type, struct bytes text)
{
    struct value value;
    if (!value_from_text(&context, type, -1, text, &value)) fail_msg("%.*s: %s", SHOWN(text), error.message);
    return value;
}

static struct bytes keep(struct buf *buffer)
{
    struct value value;
    assert_true(value_from_buf(&context, true, buffer, &value));
    return value_view(value);
}

static struct bytes key_of(uint32_t type, struct value value, unsigned flags)
{
    struct buf key = {0};
    value_encode_key(type, value, flags, &key);
    return keep(&key);
}

static int sign(int number) { return (number > 0) - (number < 0); }

static void assert_same_text(uint32_t type, struct value a, struct value b)
{
    assert_string_equal(value_describe(&context, type, a), value_describe(&context, type, b));
}

static void check_round_trips(uint32_t type, struct value value)
{
    struct buf buffer = {0};
    struct value copy;
    value_encode(type, value, &buffer);
    struct reader in = reader_of(keep(&buffer)), skipped = in;
    assert_true(value_decode(&arena, type, &in, &copy) && reader_done(&in));
    assert_same_text(type, value, copy);
    value_skip(&skipped);
    assert_true(reader_done(&skipped));

    for (unsigned flags = 0; flags < 4; flags++) {
        in = reader_of(key_of(type, value, flags));
        assert_true(value_decode_key(&arena, type, flags, &in, &copy) && reader_done(&in));
        assert_same_text(type, type_key_is_decodable(type) ? value : value_null(), copy);
    }
    if (value.null) return;
    assert_true(value_to_binary(&context, type, value, &buffer));
    assert_true(value_from_binary(&context, type, -1, keep(&buffer), &copy));
    assert_same_text(type, value, copy);
    assert_same_text(type, value, parse(type, bytes_str(value_describe(&context, type, value))));
}

static void check_pair(uint32_t type, struct value a, struct value b, int order)
{
    assert_int_equal(sign(value_compare(type, a, b)), order);
    assert_int_equal(sign(bytes_compare(key_of(type, a, 0), key_of(type, b, 0))), order);
    unsigned descending = KEY_DESCENDING | KEY_NULLS_FIRST;
    assert_int_equal(sign(bytes_compare(key_of(type, a, descending), key_of(type, b, descending))), -order);
    if (order == 0) assert_int_equal(value_hash(type, a, 7), value_hash(type, b, 7));
}

static void order_agrees_with_keys_and_hashes(void **state)
{
    for (size_t t = 0; t < sizeof orders / sizeof *orders; t++) {
        struct value values[32];
        int ranks[32], count = 0, rank = 0;
        const char *start = orders[t].values;
        for (const char *p = start;; p++) {
            if (*p != '\0' && strncmp(p, " < ", 3) != 0 && strncmp(p, " = ", 3) != 0) continue;
            values[count] = parse(orders[t].type, bytes_of(start, (size_t)(p - start)));
            ranks[count++] = rank;
            if (*p == '\0') break;
            rank += p[1] == '<';
            start = p + 3;
        }
        values[count] = value_null();
        ranks[count++] = rank + 1;
        for (int i = 0; i < count; i++) {
            check_round_trips(orders[t].type, values[i]);
            for (int j = 0; j < count; j++) check_pair(orders[t].type, values[i], values[j], sign(ranks[i] - ranks[j]));
        }
    }
}

static void equal_numbers_of_different_types_hash_equally(void **state)
{
    static const char *const numbers[] = {"0", "-7", "4503599627370496", "0.5", "-1.25e10", "0.1"};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        struct bytes text = bytes_str(numbers[i]);
        uint64_t hash = value_hash(TYPE_NUMERIC, parse(TYPE_NUMERIC, text), 0);
        assert_int_equal(value_hash(TYPE_FLOAT8, parse(TYPE_FLOAT8, text), 0), hash);
        if (i < 3) assert_int_equal(value_hash(TYPE_INT8, parse(TYPE_INT8, text), 0), hash);
    }
    assert_int_equal(value_hash(TYPE_TEXT, value_string("a"), 0), value_hash(TYPE_BPCHAR, value_string("a  "), 0));
}

/* Stored data depends on these bytes. */
static void encodings_stay_as_they_are(void **state)
{
    static const struct {
        uint32_t type;
        const char *text, *key, *row;
    } cases[] = {
        {TYPE_INT4, "300", "82012c", "e112"},
        {TYPE_INT4, "-2", "7efe", "0d"},
        {TYPE_TEXT, "ab", "8061620001", "0a6162"},
        {TYPE_NUMERIC, "1.50", "81801000", "13ac02"},
        {TYPE_FLOAT8, "1", "80bff0000000000000", "04000000000000f03f"},
        {TYPE_INT4_ARRAY, "{1,NULL}", "808101fe00810181028101", "160102020900"},
        {TYPE_JSONB, "[true]", "85810184", "2e0504010000000100000001"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct value value = parse(cases[i].type, bytes_str(cases[i].text));
        struct buf row = {0};
        value_encode(cases[i].type, value, &row);
        assert_string_equal(value_describe(&context, TYPE_BYTEA, value_bytes(key_of(cases[i].type, value, 0))) + 2,
                            cases[i].key);
        assert_string_equal(value_describe(&context, TYPE_BYTEA, value_bytes(keep(&row))) + 2, cases[i].row);
    }
}

/* Runs of 0 and 9 provoke carries and the corrections of long division. */
static struct value random_numeric(struct rng *rng)
{
    char text[80] = "-";
    size_t length = 1 + rng_between(rng, 1, 60), point = rng_between(rng, 1, length);
    uint64_t style = rng_below(rng, 3);
    for (size_t i = 1; i < length; i++)
        text[i] = "0123456789"[style == 0 || rng_chance(rng, 8) ? rng_below(rng, 10) : style == 1 ? 0 : 9];
    if (length > 2 && point < length) text[point] = '.';
    return parse(TYPE_NUMERIC, bytes_str(text + rng_below(rng, 2)));
}

static void numeric_arithmetic_is_consistent(void **state)
{
    struct rng rng;
    rng_init(&rng, 1);
    for (int round = 0; round < 5000; round++) {
        struct value a = random_numeric(&rng), b = random_numeric(&rng), result, rest;
        assert_true(numeric_subtract(&context, a, b, &result));
        check_pair(TYPE_NUMERIC, a, b, numeric_sign(result));
        assert_true(numeric_add(&context, result, b, &result));
        check_pair(TYPE_NUMERIC, result, a, 0);
        check_round_trips(TYPE_NUMERIC, a);
        if (numeric_sign(b) == 0) continue;
        assert_true(numeric_multiply(&context, a, b, &result) &&
                    numeric_divide_to(&context, result, b, a.scale, ROUND_FLOOR, &result));
        assert_same_text(TYPE_NUMERIC, result, a);
        assert_true(numeric_modulo(&context, a, b, &rest) &&
                    numeric_divide_to(&context, rest, b, 0, ROUND_TOWARD_ZERO, &result));
        assert_true(numeric_sign(result) == 0 && numeric_sign(rest) * numeric_sign(a) >= 0);
        arena_reset(&arena);
    }
}

static void calendar_counts_every_day(void **state)
{
    int64_t date = -JULIAN_DAY_OF_EPOCH - 23; /* 1 November 4714 BC */
    for (int year = -4713, month = 11; year < 2500; year++, month = 1) {
        for (; month <= 12; date += days_in_month(year, month), month++) {
            struct civil last = civil_of_date(date + days_in_month(year, month) - 1);
            assert_int_equal(date_of(year, month, 1), date);
            assert_true(last.year == year && last.month == month && last.day == days_in_month(year, month));
        }
    }
}

static void every_zone_is_found_and_converts_both_ways(void **state)
{
    struct time_zone zone, found;
    size_t count = 0;
    for (; time_zone_listed(count, &zone); count++) {
        assert_true(time_zone_find(bytes_str(zone.name), &found));
        for (int year = 1850; year < 2200; year += 29) {
            int64_t utc = date_of(year, year % 12 + 1, 15) * DAY_US;
            int32_t offset_s = time_zone_at(&found, utc).offset_s;
            int64_t local = utc + offset_s * SECOND_US,
                    again = local - time_zone_offset_of_local(&zone, local) * SECOND_US;
            assert_int_equal(again + time_zone_at(&zone, again).offset_s * SECOND_US, local);
        }
    }
    assert_true(count > 400);
}

static void nesting_and_memory_are_limited(void **state)
{
    char text[2 * (JSON_NESTING_MAX + 1)];
    memset(text, '[', sizeof text / 2);
    memset(text + sizeof text / 2, ']', sizeof text / 2);
    struct value value;
    check_round_trips(TYPE_JSONB, parse(TYPE_JSONB, bytes_of(text + 1, sizeof text - 2)));
    assert_false(value_from_text(&context, TYPE_JSONB, -1, bytes_of(text, sizeof text), &value));
    assert_string_equal(error.sqlstate, "54001");

    struct arena small;
    arena_init(&small, 1 << 20);
    struct sql_context limited = {.arena = &small, .error = &error};
    assert_false(value_from_text(&limited, TYPE_BPCHAR, 2 << 20, BYTES_LIT("a"), &value));
    assert_string_equal(error.sqlstate, "53200");
    arena_deinit(&small);
}

/* Words of eight bytes are checked at once. A text that is shorter is checked byte by byte, and is the model. */
static void utf8_is_checked_alike_at_any_position(void **state)
{
    static const uint8_t samples[] = {0,    1,    'a',  0x7f, 0x80, 0xa0, 0xbf, 0xc0,
                                      0xc1, 0xc2, 0xdf, 0xe0, 0xed, 0xf0, 0xff};
    const size_t n = sizeof samples;
    for (size_t i = 0; i < n * n * n; i++) {
        const uint8_t middle[] = {samples[i % n], samples[i / n % n], samples[i / n / n]};
        bool is_valid = sql_check_utf8(bytes_of(middle, sizeof middle), &error);
        for (size_t at = 2; at <= 12; at++) {
            uint8_t text[] = "\xc3\xa9-------------\xc3\xa9------";
            memcpy(text + at, middle, sizeof middle);
            assert_int_equal(sql_check_utf8(bytes_of(text, sizeof text - 1), &error), is_valid);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(order_agrees_with_keys_and_hashes),
        cmocka_unit_test(equal_numbers_of_different_types_hash_equally),
        cmocka_unit_test(encodings_stay_as_they_are),
        cmocka_unit_test(numeric_arithmetic_is_consistent),
        cmocka_unit_test(calendar_counts_every_day),
        cmocka_unit_test(every_zone_is_found_and_converts_both_ways),
        cmocka_unit_test(utf8_is_checked_alike_at_any_position),
        cmocka_unit_test(nesting_and_memory_are_limited),
    };
    int failures = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failures;
}
