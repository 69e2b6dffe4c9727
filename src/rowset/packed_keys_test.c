/* packed_keys_test.c - the set against a sorted array, with keys of all lengths that share much or little.
 * SPDX-License-Identifier: Apache-2.0 */
#include "rowset/packed_keys.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/status.h"

enum { KEYS = 1500 };

static struct key {
    size_t size;
    unsigned additions;
    uint8_t text[PACKED_KEY_BYTES_MAX];
} keys[KEYS];

static size_t draw(size_t bound)
{
    static uint64_t draws;
    return hash_u64(++draws) % bound;
}

static struct bytes text_of(const struct key *key) { return bytes_of(key->text, key->size); }
static int by_text(const void *a, const void *b) { return bytes_compare(text_of(a), text_of(b)); }

/* Returns how many different ones it has made. */
static size_t make_keys(size_t shared, size_t rest_max)
{
    size_t count = 1;
    for (struct key *key = keys; key < keys + KEYS; key++) {
        *key = (struct key){shared + 1 + draw(rest_max)};
        for (size_t i = shared; i < key->size; i++) key->text[i] = (uint8_t)(85 * draw(4));
    }
    qsort(keys, KEYS, sizeof *keys, by_text);
    for (size_t i = 1; i < KEYS; i++)
        if (by_text(&keys[count - 1], &keys[i]) != 0) keys[count++] = keys[i];
    return count;
}

static void check_seeks(const struct packed_keys *set, size_t count, size_t step_max)
{
    struct key_reader reader = {0};
    for (size_t i = 0; i < count; i += 1 + draw(step_max)) {
        bool found = key_reader_seek(&reader, text_of(&keys[i])) || packed_keys_seek(set, text_of(&keys[i]), &reader);
        while (i < count && keys[i].additions == 0) i++;
        assert_int_equal(found, i < count);
        if (i == count) break;
        assert_true(bytes_equal(key_reader_peek(&reader), text_of(&keys[i])));
        assert_int_equal(reader.is_repeated, keys[i].additions > 1);
    }
}

static void test_seeks_find_what_was_added(void **state)
{
    static const size_t shapes[][2] = {{0, 3}, {0, 12}, {8, 8}, {0, 255}, {120, 20}, {245, 10}};
    for (size_t round = 0; round < 2 * ARRAY_COUNT(shapes); round++) {
        struct packed_keys set = {0};
        size_t count = make_keys(shapes[round / 2][0], shapes[round / 2][1]), different = 0, repeated = 0;
        check_seeks(&set, count, 1);
        for (size_t i = 0; i < count; i++) {
            struct key *key = &keys[round % 2 == 0 && 3 * i < count ? 3 * i : draw(count)];
            packed_keys_add(&set, text_of(key));
            different += ++key->additions == 1;
            repeated += key->additions == 2;
        }
        assert_int_equal(set.count, different);
        assert_int_equal(set.repeated, repeated);
        check_seeks(&set, count, 1);
        check_seeks(&set, count, 40);
        packed_keys_deinit(&set);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_seeks_find_what_was_added)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
