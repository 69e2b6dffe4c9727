/* record.c - the stored description of a branch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * format u8 | name lp | id u64 | state u8 | moment u64 | created_ms u64 | lifetime_ms u64 | creator lp | number of parts varint
 * and for each part: kind u8 | source lp | name lp | source_id varint | id varint | redis_number u8 */
#include "sql/branch/record.h"

#include "base/status.h"

enum { FORMAT = 1 };

void branch_encode(const struct branch *branch, struct buf *out)
{
    ASSERT(branch->part_count <= BRANCH_PARTS_MAX);
    buf_put_u8(out, FORMAT);
    buf_put_lp(out, bytes_str(branch->name));
    buf_put_u64(out, branch->id);
    buf_put_u8(out, (uint8_t)branch->state);
    buf_put_u64(out, branch->moment);
    buf_put_u64(out, branch->created_ms);
    buf_put_u64(out, branch->lifetime_ms);
    buf_put_lp(out, bytes_str(branch->creator));
    buf_put_varint(out, branch->part_count);
    for (size_t i = 0; i < branch->part_count; i++) {
        const struct branch_part *part = &branch->parts[i];
        buf_put_u8(out, (uint8_t)part->kind);
        buf_put_lp(out, bytes_str(part->source));
        buf_put_lp(out, bytes_str(part->name));
        buf_put_varint(out, part->source_id);
        buf_put_varint(out, part->id);
        buf_put_u8(out, part->redis_number);
    }
}

bool branch_decode(struct reader *in, struct arena *arena, struct branch *out)
{
    if (reader_u8(in) != FORMAT) return false;
    out->name = arena_string(arena, reader_lp(in));
    out->id = reader_u64(in);
    out->state = reader_u8(in);
    out->moment = reader_u64(in);
    out->created_ms = reader_u64(in);
    out->lifetime_ms = reader_u64(in);
    out->creator = arena_string(arena, reader_lp(in));
    out->part_count = reader_varint(in);
    if (out->state >= BRANCH_STATES || out->part_count > BRANCH_PARTS_MAX) return false;
    out->parts = ARENA_ARRAY(arena, struct branch_part, out->part_count);
    for (size_t i = 0; i < out->part_count; i++) {
        struct branch_part *part = &out->parts[i];
        part->kind = reader_u8(in);
        part->source = arena_string(arena, reader_lp(in));
        part->name = arena_string(arena, reader_lp(in));
        part->source_id = reader_varint(in);
        part->id = reader_varint(in);
        part->redis_number = reader_u8(in);
        if (part->kind >= BRANCH_KINDS) return false;
    }
    return !in->failed;
}
