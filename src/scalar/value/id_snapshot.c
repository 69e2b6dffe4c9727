/* id_snapshot.c - the types pg_snapshot and txid_snapshot.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/id_snapshot.h"

#include <inttypes.h>

/* Appends the next id, unless it repeats a running one. False if it is out of order. */
static bool put_id(struct buf *ids, uint64_t id)
{
    struct value so_far = value_bytes(buf_view(ids));
    size_t count = id_snapshot_count(so_far);
    uint64_t least = id_snapshot_at(so_far, count > SNAPSHOT_FIRST_RUNNING ? count - 1 : SNAPSHOT_XMIN);
    if (id == 0 || id < least || (count > SNAPSHOT_XMAX && id >= id_snapshot_at(so_far, SNAPSHOT_XMAX))) return false;
    if (count <= SNAPSHOT_FIRST_RUNNING || id != least) buf_put_be64(ids, id);
    return true;
}

static bool parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct buf ids = {0};
    bool ok = true;
    for (size_t at = 0, count = 0; ok && (at < text.n || count < SNAPSHOT_FIRST_RUNNING); count++, at++) {
        size_t start = at;
        uint64_t id;
        while (at < text.n && ascii_is_digit(text.p[at])) at++;
        bool ends_well = count < SNAPSHOT_FIRST_RUNNING ? at < text.n && text.p[at] == ':'
                                                        : at == text.n || text.p[at] == ',';
        ok = ends_well && bytes_to_u64(bytes_of(text.p + start, at - start), &id) && put_id(&ids, id);
    }
    return value_from_buf(context, ok || fail_input_syntax(context, TYPE_PG_SNAPSHOT, text), &ids, out);
}

static bool format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    for (size_t i = 0; i < id_snapshot_count(value); i++)
        buf_printf(out, "%s%" PRIu64 "%s", i > SNAPSHOT_FIRST_RUNNING ? "," : "", id_snapshot_at(value, i),
                   i < SNAPSHOT_FIRST_RUNNING ? ":" : "");
    return true;
}

static bool receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    struct buf ids = {0};
    bool ok = true;
    for (uint64_t left = (uint64_t)reader_be32(in) + SNAPSHOT_FIRST_RUNNING; ok && left > 0; left--)
        ok = put_id(&ids, reader_be64(in)) && !in->failed;
    return value_from_buf(context, ok || sql_fail(context->error, "22P03", "invalid external pg_snapshot data"), &ids,
                          out);
}

static bool send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    buf_put_be32(out, (uint32_t)(id_snapshot_count(value) - SNAPSHOT_FIRST_RUNNING));
    buf_put_bytes(out, value_view(value));
    return true;
}

const struct type_io id_snapshot_io = {parse, format, receive, send, .unordered = true};
