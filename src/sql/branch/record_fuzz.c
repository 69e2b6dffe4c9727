/* record_fuzz.c - any bytes as the record of a branch, and as its list of names. What decodes is encoded to the same again.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "sql/branch/record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool encode_again(struct bytes stored, struct buf *out)
{
    struct arena arena = {0};
    struct reader in = reader_of(stored);
    struct branch branch;
    bool decodes = branch_decode(&in, &arena, &branch);
    if (decodes) branch_encode(&branch, out);
    arena_deinit(&arena);
    return decodes;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf first = {0}, second = {0};
    struct branch_alias alias;
    if (encode_again(bytes_of(data, size), &first))
        ASSERT(encode_again(buf_view(&first), &second) && bytes_equal(buf_view(&first), buf_view(&second)));
    for (struct reader in = reader_of(bytes_of(data, size)); branch_alias_get(&in, &alias);)
        ASSERT(alias.meaning.p[alias.meaning.n] == 0 && branch_kind_name(alias.kind) != NULL);
    buf_deinit(&first);
    buf_deinit(&second);
    return 0;
}
