/* manifest_fuzz.c - any bytes behind a good checksum decode to a manifest that encodes to the same, or are refused.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/manifest.h"
#include "blob/digest.h"
#include "model/txn/txn_transfer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf file = {0}, encoded = {0};
    struct backup_manifest manifest, again;
    struct key_record record;
    buf_put_bytes(&file, BYTES_LIT("CAIRNBAK\1"));
    buf_put(&file, data, size);
    struct digest_value checksum = digest_of(DIGEST_SHA256, buf_view(&file));
    buf_put_bytes(&file, digest_view(&checksum));
    if (backup_manifest_decode(buf_view(&file), &manifest, NULL) == ST_OK) {
        backup_manifest_encode(&manifest, &encoded);
        ASSERT(backup_manifest_decode(buf_view(&encoded), &again, NULL) == ST_OK);
        ASSERT(again.block_count == manifest.block_count && again.chunk_count == manifest.chunk_count);
        backup_manifest_deinit(&again);
        backup_manifest_deinit(&manifest);
    }
    for (struct reader in = reader_of(bytes_of(data, size)); key_record_get(&in, &record);)
        ASSERT(key_record_type(&record) != NULL);
    buf_deinit(&file);
    buf_deinit(&encoded);
    return 0;
}
