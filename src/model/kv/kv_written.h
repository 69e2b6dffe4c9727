/* kv_written.h - KV_WRITTEN: asks a leader which keys it has written since the last question.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   invalidates caches. It needs no history, because the leader answers from a list in its memory
 *            (replica/serve/written_keys.h). The op itself only checks that the partition serves, and answers OK.
 * Body:      waits u8 | list u64 | position u64
 * Result:    nil while it waits and nothing is new. Else a bulk: list u64 | position u64 | flags u8 | for each key: writer u64, key lp
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_WRITTEN_H
#define CAIRN_MODEL_KV_WRITTEN_H

#include "base/hash.h"
#include "model/op.h"

struct written_cursor {
    uint64_t list; /* a random number; 0 in the first question */
    uint64_t position;
};

enum written_flags {
    WRITTEN_LOST = 1, /* the list does not reach back to the question's cursor, so any key may have changed */
    WRITTEN_MORE = 2, /* the answer ends before the list does */
};

struct written_answer {
    struct written_cursor next;
    uint8_t flags;
    struct bytes keys;
};

struct written_key {
    uint64_t writer; /* of the only op of its entry that changed the key; 0: not known */
    struct bytes key;
};

static inline uint64_t written_by(uint64_t session, uint64_t sequence)
{
    return hash_u64(session ^ hash_u64(sequence));
}

void written_question_put(struct written_cursor from, struct buf *out);
bool written_question_get(struct bytes body, struct written_cursor *out_from, bool *out_waits);
void written_question_end_wait(struct op *op); /* in place */

void written_answer_put(const struct written_answer *answer, struct buf *out_result);
bool written_answer_get(struct bytes result, struct written_answer *out); /* false: it is an error, or malformed */

void written_key_put(struct written_key key, struct buf *out);
bool written_key_next(struct reader *keys, struct written_key *out);

#endif
