/* saved_proofs_fuzz.c - arbitrary bytes as saved proofs. An accepted one has a whole list of keys, and survives a round trip.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/segments/saved_proofs.h"

#include "base/status.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct saved_proof proof, again;
    struct buf encoded = {0};
    for (struct reader in = reader_of(bytes_of(data, size)); saved_proof_get(&in, &proof);) {
        for (struct reader keys = reader_of(proof.changed_keys); reader_left(&keys) != 0;) {
            reader_lp(&keys);
            ASSERT(!keys.failed);
        }
        buf_clear(&encoded);
        saved_proof_put(&proof, &encoded);
        struct reader back = reader_of(buf_view(&encoded));
        ASSERT(saved_proof_get(&back, &again) && reader_done(&back));
        ASSERT(again.file_id == proof.file_id && again.as_of == proof.as_of);
        ASSERT(bytes_equal(again.changed_keys, proof.changed_keys));
    }
    buf_deinit(&encoded);
    return 0;
}
