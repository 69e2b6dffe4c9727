/* checkpoint.h - the row that says how far a continuous view has come.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each epoch locks it first, and writes it in the transaction that writes the state and the view.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_CONTINUOUS_STATE_CHECKPOINT_H
#define CAIRN_SQL_CONTINUOUS_STATE_CHECKPOINT_H

#include "sql/continuous/state/state.h"

/* The spaces of a view's state that belong to no operator. */
enum {
    OPERATORS_MAX = 1000,
    SPACE_CHECKPOINT = 0xf000,
    SPACE_LATE_ROWS,
    SPACE_WORK,
    SPACE_ROW_STAMPS,
    SPACE_REMOVAL_STAMPS,
    /* From cluster version 6. */
    SPACE_INPUT_TIMES = 0xf030,
    SPACE_SET_ASIDE,
    SPACE_SET_ASIDE_COUNT,
    SPACE_EARLIER_LOSSES,
    SPACE_SET_ASIDE_QUEUE
};

struct checkpoint {
    uint64_t number; /* 0: there is none yet */
    uint64_t fingerprint;
    uint64_t written_ms;
    uint64_t complete_ms; /* the view has all input that had arrived by this wall time */
    uint64_t input_rows, late_rows, skipped_rows;
    bool has_watermark;
    int64_t watermark_us; /* the lowest */
    struct position *positions;
    size_t position_count;
    uint16_t *spaces; /* for each position, where its operator's state is stored; NULL: under the operator's number */
};

static inline void checkpoint_locate_spaces(const struct checkpoint *checkpoint, struct state *state)
{
    state->moved_spaces = checkpoint->spaces;
    state->moved_count = checkpoint->spaces != NULL ? checkpoint->position_count : 0;
}

void checkpoint_encode(const struct checkpoint *checkpoint, struct buf *out);
bool checkpoint_decode(struct bytes stored, struct arena *arena, struct checkpoint *out); /* zero it first */
bool checkpoint_read(const struct state *state, enum data_lock lock, struct arena *arena, struct checkpoint *out);
bool checkpoint_write(const struct state *state, const struct checkpoint *checkpoint);

enum { IDLE_CHECKPOINT_MS = 1000 }; /* without input, a checkpoint is written only this often */

/* Until that is due. */
static inline uint64_t checkpoint_idle_pause_ns(const struct checkpoint *checkpoint, uint64_t now_ms)
{
    return (IDLE_CHECKPOINT_MS + 1 - MIN(now_ms - checkpoint->written_ms, (uint64_t)IDLE_CHECKPOINT_MS)) * NS_PER_MS;
}

#endif
