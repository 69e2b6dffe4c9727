/* array_edit_test.c - changes in place give what array_assign gives, and copy a linear number of bytes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/array_edit.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/hash.h"

static const char TEXT[] = "the quick brown fox jumps over the lazy dog";

static struct value element_for(uint64_t random)
{
    return random % 7 == 0 ? value_null() : value_bytes(bytes_of(TEXT + random % 11, random % 31));
}

static void test_it_agrees_with_copying(void **state)
{
    struct arena arena = {0};
    struct sql_error err;
    struct sql_context context = {&arena, &err};
    struct value copied;
    struct buf edited = {0};
    struct array_room room = {0};
    assert_true(array_assign(&context, TYPE_TEXT, value_null(), &(int32_t){-2}, 1, element_for(1), &copied));
    buf_put_bytes(&edited, value_view(copied));
    for (uint64_t i = 0; i < 3000; i++) {
        struct value element = element_for(hash_u64(i));
        int32_t subscript = (int32_t)(hash_u64(~i) % (array_count(copied) + 3)) - 2;
        assert_true(array_assign(&context, TYPE_TEXT, copied, &subscript, 1, element, &copied));
        assert_true(array_edit_assign(&edited, &room, &subscript, 1, element));
        assert_int_equal(value_compare(type_array_of(TYPE_TEXT), copied, value_bytes(buf_view(&edited))), 0);
        assert_true(edited.n < 2 * copied.n + 512);
    }
    assert_false(array_edit_assign(&edited, &room, &(int32_t){-3}, 1, value_null()));
    assert_false(array_edit_assign(&edited, &room, &(int32_t){INT32_MAX}, 1, value_null()));

    enum { CHANGES = 100000, COPIES_MAX = 10 };
    room.copied_bytes = 0;
    for (int32_t i = 0; i < CHANGES; i++) {
        struct value element = element_for((uint64_t)i);
        assert_true(i % 2 == 0 ? array_edit_append(&edited, &room, &element, 1)
                               : array_edit_assign(&edited, &room, &(int32_t){i / 4}, 1, element));
    }
    assert_true(room.copied_bytes < COPIES_MAX * edited.n);
    buf_deinit(&edited);
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_it_agrees_with_copying)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
