/* checkpoint.c - reads and writes a checkpoint.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The row is a format byte, the numbers of struct checkpoint as varints, and then two varints for each position. The second
 * format has the space as a third. */
#include "sql/continuous/state/checkpoint.h"

#include "sql/catalog/txn/txn.h"

enum { FORMAT = 1, FORMAT_WITH_SPACES };

bool checkpoint_decode(struct bytes stored, struct arena *arena, struct checkpoint *out)
{
    struct reader in = reader_of(stored);
    uint8_t format = reader_u8(&in);
    if (format != FORMAT && format != FORMAT_WITH_SPACES) return false;
    out->number = reader_varint(&in);
    out->fingerprint = reader_varint(&in);
    out->written_ms = reader_varint(&in);
    out->complete_ms = reader_varint(&in);
    out->input_rows = reader_varint(&in);
    out->late_rows = reader_varint(&in);
    out->skipped_rows = reader_varint(&in);
    out->has_watermark = reader_varint(&in) != 0;
    out->watermark_us = (int64_t)reader_varint(&in);
    while (reader_left(&in) != 0) {
        out->positions = arena_grow(arena, out->positions, out->position_count, sizeof *out->positions);
        struct position *position = &out->positions[out->position_count++];
        position->major = reader_varint(&in);
        position->minor = reader_varint(&in);
        if (format != FORMAT_WITH_SPACES) continue;
        uint64_t space = reader_varint(&in);
        if (space >= (uint64_t)4 * OPERATORS_MAX) return false;
        out->spaces = arena_grow(arena, out->spaces, out->position_count - 1, sizeof *out->spaces);
        out->spaces[out->position_count - 1] = (uint16_t)space;
    }
    return !in.failed;
}

bool checkpoint_read(const struct state *state, enum data_lock lock, struct arena *arena, struct checkpoint *out)
{
    struct sql_txn *txn = state->txn;
    struct buf key = {0};
    struct data_value stored;
    state_key_begin(state, SPACE_CHECKPOINT, &key);
    struct bytes name = buf_view(&key);
    enum status st = data_get(txn->data, state->table, &name, 1, lock, lock != DATA_NO_LOCK ? DATA_LATEST : 0, &stored,
                              &txn->data_error);
    buf_deinit(&key);
    *out = (struct checkpoint){0};
    return sql_txn_ok(txn, st, state->err) &&
           (!stored.found || checkpoint_decode(stored.value, arena, out) || state_corrupt(state));
}

void checkpoint_encode(const struct checkpoint *checkpoint, struct buf *out)
{
    const uint64_t numbers[] = {
        checkpoint->number,       checkpoint->fingerprint,   checkpoint->written_ms,
        checkpoint->complete_ms,  checkpoint->input_rows,    checkpoint->late_rows,
        checkpoint->skipped_rows, checkpoint->has_watermark, (uint64_t)checkpoint->watermark_us};
    buf_put_u8(out, checkpoint->spaces != NULL ? FORMAT_WITH_SPACES : FORMAT);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(out, numbers[i]);
    for (size_t i = 0; i < checkpoint->position_count; i++) {
        buf_put_varint(out, checkpoint->positions[i].major);
        buf_put_varint(out, checkpoint->positions[i].minor);
        if (checkpoint->spaces != NULL) buf_put_varint(out, checkpoint->spaces[i]);
    }
}

bool checkpoint_write(const struct state *state, const struct checkpoint *checkpoint)
{
    struct buf key = {0}, value = {0};
    state_key_begin(state, SPACE_CHECKPOINT, &key);
    checkpoint_encode(checkpoint, &value);
    bool ok = state_put(state, buf_view(&key), buf_view(&value));
    buf_deinit(&key);
    buf_deinit(&value);
    return ok;
}
