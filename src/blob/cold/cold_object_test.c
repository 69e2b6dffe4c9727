/* cold_object_test.c - every range of an object opens to the chunk's bytes, and nothing else does.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/cold/cold_object.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static const uint8_t key[COLD_KEY_BYTES] = {7};
static const struct cold_object object = {{{{1, 2, 3}}, 4}, 5, 6};

static bool opens(const struct cold_object *as, const struct buf *sealed, const struct buf *chunk,
                  struct cold_range wanted)
{
    struct cold_range range = cold_object_range((uint32_t)chunk->n, wanted);
    struct buf part = {0};
    assert_true(range.offset + range.size <= sealed->n);
    buf_put(&part, sealed->p + range.offset, range.size);
    bool is_open = cold_object_open(key, as, (uint32_t)chunk->n, wanted, &part);
    if (is_open) assert_true(bytes_equal(buf_view(&part), bytes_of(chunk->p + wanted.offset, wanted.size)));
    buf_deinit(&part);
    return is_open;
}

static void ranges_open_unless_they_are_changed(void **state)
{
    static const uint32_t edges[] = {0, 1, 65535, 65536, 65537, 131072, 200000};
    for (size_t size = 1; size < ARRAY_COUNT(edges); size++) {
        struct buf chunk = {0}, sealed = {0};
        for (uint32_t i = 0; i < edges[size]; i++) buf_put_u8(&chunk, (uint8_t)(i * 2654435761u >> 24));
        cold_object_seal(key, &object, buf_view(&chunk), &sealed);
        assert_true(chunk.n < 16 || memmem(sealed.p, sealed.n, chunk.p, 16) == NULL);
        for (size_t from = 0; from < size; from++)
            for (size_t to = from + 1; to <= size; to++)
                assert_true(opens(&object, &sealed, &chunk, (struct cold_range){edges[from], edges[to] - edges[from]}));
        struct cold_range all = {0, edges[size]};
        assert_false(opens(&(struct cold_object){object.chunk, object.place, object.id + 1}, &sealed, &chunk, all));
        sealed.p[sealed.n / 2] ^= 1;
        assert_false(opens(&object, &sealed, &chunk, all));
        buf_deinit(&chunk);
        buf_deinit(&sealed);
    }
}

static void a_name_gives_its_object(void **state)
{
    struct cold_object parsed = {.place = object.place};
    assert_true(cold_name_parse(cold_name_of(&object).text, &parsed));
    assert_true(parsed.id == object.id && parsed.chunk.index == object.chunk.index);
    assert_memory_equal(&parsed.chunk.blob, &object.chunk.blob, sizeof object.chunk.blob);
    assert_false(cold_name_parse("0102", &parsed));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(ranges_open_unless_they_are_changed),
                                       cmocka_unit_test(a_name_gives_its_object)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
