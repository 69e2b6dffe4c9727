/* stored.c - see stored.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The row is the description. After the first change it goes on with a zero byte, the
 * revision (varint), whether it is paused (u8), the next space, and the space of each stage (varints). */
#include "job/topology/stored.h"

bool stored_topology_parse(struct bytes description, struct arena *arena, struct stored_topology *out,
                           struct sql_error *err)
{
    *out = (struct stored_topology){.next_space = TOPOLOGY_STAGES_MAX};
    for (size_t i = 0; i < TOPOLOGY_STAGES_MAX; i++) out->spaces[i] = (uint16_t)i;
    if (!topology_parse(description, arena, &out->spec, err)) return false;
    out->description = bytes_in_arena(arena, description);
    return true;
}

bool stored_topology_decode(struct bytes row, struct arena *arena, struct stored_topology *out, struct sql_error *err)
{
    const uint8_t *zero = row.n != 0 ? memchr(row.p, 0, row.n) : NULL;
    struct reader in = reader_of(row);
    if (!stored_topology_parse(reader_bytes(&in, zero != NULL ? (size_t)(zero - row.p) : row.n), arena, out, err))
        return false;
    if (zero == NULL) return true;
    reader_u8(&in);
    out->revision = reader_varint(&in);
    out->is_paused = reader_u8(&in) != 0;
    out->next_space = (uint16_t)reader_varint(&in);
    for (size_t i = 0; i < out->spec.stage_count; i++) out->spaces[i] = (uint16_t)reader_varint(&in);
    return reader_done(&in) || sql_fail(err, "XX001", "the stored description of the topology can't be decoded");
}

void stored_topology_encode(const struct stored_topology *stored, struct buf *out)
{
    buf_put_bytes(out, stored->description);
    if (stored->revision == 0) return;
    buf_put_u8(out, 0);
    buf_put_varint(out, stored->revision);
    buf_put_u8(out, stored->is_paused);
    buf_put_varint(out, stored->next_space);
    for (size_t i = 0; i < stored->spec.stage_count; i++) buf_put_varint(out, stored->spaces[i]);
}

struct job_key topology_key(uint64_t job, uint16_t space)
{
    struct job_key key = job_key_of_job(JOB_ROW_STATE, job);
    put_be16(key.bytes + key.length, space);
    key.length += 2;
    return key;
}
