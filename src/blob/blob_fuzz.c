/* blob_fuzz.c - any bytes as each row and message of the files: refused, or the same when written again.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/chunk/calls.h"
#include "blob/cold/cold_place.h"
#include "blob/files/manifest.h"
#include "blob/files/scope.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct buf again = {0};
    struct file file = {0};
    struct chunk_row row;
    struct fragment_call_request request;
    struct layout layout;
    if (manifest_decode(input, &file)) {
        manifest_encode(&file, &again);
        ASSERT(bytes_equal(buf_view(&again), input));
    }
    buf_clear(&again);
    if (chunk_row_decode(input, &row)) {
        chunk_row_encode(&row, &again);
        ASSERT(bytes_equal(buf_view(&again), input));
    }
    if (fragment_call_request_decode(input, &request)) ASSERT(request.body.n <= size);
    struct blob_id blob;
    size_t key_bytes = MIN(size, CONVERSION_KEY_BYTES);
    if (size != 0 &&
        conversion_decode(bytes_of(data, key_bytes), bytes_of(data + key_bytes, size - key_bytes), &blob, &layout))
        ASSERT(layout_valid(layout));
    buf_clear(&again);
    buf_put_bytes(&again, input);
    buf_put_u8(&again, 0);
    struct cold_object object;
    struct cold_place place;
    if (cold_name_parse((const char *)again.p, &object)) ASSERT(strlen((const char *)again.p) == COLD_NAME_BYTES - 1);
    if (cold_place_decode(input, &place)) ASSERT(strlen(place.address.location) < size);
    /* No name leads out of its project. */
    for (uint32_t project = 0; project < 2; project++) {
        struct buf key = {0};
        bucket_put_prefix(ROW_FILE, project, (const char *)again.p, &key);
        ASSERT(bucket_of_key(buf_view(&key)).project == project);
        buf_deinit(&key);
    }
    struct bucket_id bucket = bucket_of_key(input);
    ASSERT(strlen(bucket.name) <= size);
    if (layout_parse((const char *)again.p, &layout, NULL) == ST_OK) ASSERT(layout_slots(layout) <= LAYOUT_SLOTS_MAX);
    buf_deinit(&again);
    return 0;
}
