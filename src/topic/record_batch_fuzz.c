/* record_batch_fuzz.c - any bytes as a batch, as a set of messages, and as the records of a batch whose checksum is right.
 * Also as the row of a transactional.id.
 * SPDX-License-Identifier: Apache-2.0 */
#include "topic/message_set.h"
#include "topic/topic_internal.h"
#include "topic/transaction_row.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* What is accepted can be given to an old consumer, and taken back from it. */
static void use_batch(struct bytes encoded)
{
    struct record_batch batch, again;
    struct buf messages = {0}, converted = {0};
    struct error err;
    int64_t offset = 0;
    if (record_batch_check(encoded, false, &batch, &err) != ST_OK) return;
    batch.first_offset = 0;
    ASSERT(message_set_from_batch(&batch, 1, SIZE_MAX, &offset, &messages, &err) == ST_OK && offset == batch.count);
    ASSERT(message_set_to_batch(buf_view(&messages), &converted, &err) == ST_OK);
    ASSERT(record_batch_check(buf_view(&converted), false, &again, &err) == ST_OK);
    ASSERT(again.count == batch.count && again.max_time_ms == batch.max_time_ms);
    buf_deinit(&messages);
    buf_deinit(&converted);
}

static void use_transaction_row(struct bytes value)
{
    struct transaction_row row;
    struct buf again = {0};
    if (!transaction_row_decode(value, &row)) return;
    transaction_row_encode(&row, &again);
    ASSERT(bytes_equal(value, buf_view(&again)));
    buf_deinit(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct log_key key = {0};
    struct stored_batch stored;
    if (log_decode_batch(&(struct data_row){bytes_of(key.bytes, LOG_KEY_BYTES), bytes_of(data, size)}, &stored))
        ASSERT(stored.encoded.n == BATCH_HEADER_BYTES + stored.batch.records.n);
    struct log_pack pack;
    memset(key.bytes + LOG_KEY_BYTES - 4, 0xff, 4);
    if (log_decode_pack(&(struct data_row){bytes_of(key.bytes, LOG_KEY_BYTES), bytes_of(data, size)}, &pack))
        ASSERT(pack.first_offset < pack.end);
    for (struct reader content = reader_of(bytes_of(data, size)); log_pack_next(&content, &stored);)
        ASSERT(!stored.is_attached && stored.encoded.n < size);
    struct bytes input = bytes_of(data, size);
    struct buf encoded = {0};
    struct error err;
    use_batch(input);
    use_transaction_row(input);
    if (message_set_to_batch(input, &encoded, &err) == ST_OK) use_batch(buf_view(&encoded));
    if (size > BATCH_HEADER_BYTES) {
        struct record_batch batch;
        record_batch_parse(input, &batch);
        batch.first_offset = batch.last_offset = 0;
        batch.codec %= CODEC_COUNT;
        buf_clear(&encoded);
        record_batch_encode(&batch, &encoded);
        use_batch(buf_view(&encoded));
    }
    buf_deinit(&encoded);
    return 0;
}
