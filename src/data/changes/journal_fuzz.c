/* journal_fuzz.c - arbitrary bytes as the entries of a journal.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/changes/journal_internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct data_version entry;
    for (struct reader in = reader_of(bytes_of(data, size)); journal_entry_get(&in, &entry);) {
        ASSERT(entry.origin != ORIGIN_NET_EFFECT && entry.origin != ORIGIN_JOURNALED);
        ASSERT(entry.key.n + entry.detail.n + entry.before.n + entry.after.n < size);
    }
    return 0;
}
