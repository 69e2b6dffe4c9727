/* tuple_fuzz.c - arbitrary bytes as a tuple, and as the patch of one.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The input is a set of fields (two bytes), and then the value. Zeros follow it, so that a short input can have long fields. */
#include "base/status.h"
#include "base/tuple.h"

enum { ZEROS = 5000 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_split(struct bytes value, struct bytes set)
{
    struct buf base = {0}, encoded = {0}, made = {0}, projected = {0}, expected = {0};
    struct patch patch;
    size_t bytes;
    tuple_split(value, &base, &encoded);
    ASSERT(patch_decode(buf_view(&encoded), &patch) && tuple_patch_is_split(&patch));
    patch_apply(&patch, buf_view(&base), &made);
    ASSERT(bytes_equal(buf_view(&made), value));
    bool is_projected = tuple_project_patch(&patch, set, &projected, &bytes);
    buf_clear(&made);
    /* Which fields get marks depends on where they lie, so there is only the patch to compare with. */
    if (!tuple_set_asks_for_marks(set)) {
        ASSERT(is_projected == tuple_project(value, set, &expected));
    } else if (is_projected) {
        struct patch marked;
        ASSERT(patch_decode(buf_view(&projected), &marked));
        patch_apply(&marked, buf_view(&base), &expected);
    }
    if (tuple_project_without_base(&patch, set, &made)) ASSERT(bytes_equal(buf_view(&made), buf_view(&expected)));
    if (is_projected) {
        ASSERT(patch_decode(buf_view(&projected), &patch) && patch.value_bytes == bytes);
        buf_clear(&made);
        patch_apply(&patch, buf_view(&base), &made);
        ASSERT(bytes_equal(buf_view(&made), buf_view(&expected)));
    }
    buf_deinit(&base);
    buf_deinit(&encoded);
    buf_deinit(&made);
    buf_deinit(&projected);
    buf_deinit(&expected);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf value = {0}, out = {0};
    struct patch patch;
    size_t bytes;
    if (size < 2) return 0;
    struct bytes set = bytes_of(data, 2), rest = bytes_of(data + 2, size - 2);
    buf_put_bytes(&value, rest);
    memset(buf_extend(&value, ZEROS), 0, ZEROS);
    if (tuple_is_wide(buf_view(&value))) check_split(buf_view(&value), set);
    ASSERT(tuple_project(buf_view(&value), set, &out) ? out.n < value.n : out.n == 0);
    buf_clear(&out);
    if (patch_decode(rest, &patch)) {
        tuple_patch_is_split(&patch);
        tuple_project_without_base(&patch, set, &out);
        buf_clear(&out);
        if (tuple_project_patch(&patch, set, &out, &bytes))
            ASSERT(patch_decode(buf_view(&out), &patch) && patch.value_bytes == bytes);
    }
    buf_deinit(&value);
    buf_deinit(&out);
    return 0;
}
