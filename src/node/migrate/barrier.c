/* barrier.c - see barrier.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/migrate/barrier.h"

#include "base/mutation.h"
#include "base/status.h"

bool barrier_awaits(enum migration_stage own, const struct barrier_member *member)
{
    if (member->stage == STAGE_SILENT && (member->is_lost || MUTATION("migration_takes_silent_for_lost"))) return false;
    return member->stage < own;
}

enum migration_stage barrier_next_stage(enum migration_stage own, const struct barrier_member *others, size_t count)
{
    ASSERT(own >= STAGE_HELD && own < STAGE_PASSED);
    /* A hold has nothing left to protect once a member has marked its directory. */
    enum migration_stage next = own == STAGE_MARKED ? STAGE_PASSED : STAGE_MARKED;
    bool all_arrived = own != STAGE_HELD;
    for (size_t i = 0; i < count; i++) {
        if (others[i].stage >= next) return next;
        if (barrier_awaits(own, &others[i])) all_arrived = false;
    }
    return all_arrived ? next : own;
}

void barrier_message_encode(const struct barrier_message *message, struct buf *out)
{
    ASSERT(message->stage >= STAGE_HELD);
    buf_put_u8(out, BARRIER_FORMAT);
    buf_put(out, message->cluster_id, sizeof message->cluster_id);
    buf_put_u64(out, message->node_id);
    buf_put_u8(out, (uint8_t)message->stage);
}

bool barrier_message_decode(struct bytes body, struct barrier_message *out)
{
    struct reader r = reader_of(body);
    uint8_t format = reader_u8(&r);
    reader_take(&r, out->cluster_id, sizeof out->cluster_id);
    out->node_id = reader_u64(&r);
    uint8_t stage = reader_u8(&r);
    out->stage = (enum migration_stage)stage;
    return reader_done(&r) && format == BARRIER_FORMAT && stage >= STAGE_HELD && stage <= STAGE_PASSED;
}
