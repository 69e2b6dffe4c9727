/* pgoutput_parse.c - reads the messages of a replication stream.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/replication/pgoutput_parse.h"

#include "format/pg_message.h"

enum { COLUMNS_MAX = 1664, TRUNCATED_MAX = 1 << 20, RESTART_IDENTITY = 2 };

static size_t read_column_count(struct reader *in)
{
    size_t count = reader_be16(in);
    in->failed |= count > COLUMNS_MAX;
    return in->failed ? 0 : count;
}

static void read_tuple(struct reader *in, struct arena *arena, struct stream_tuple *out)
{
    out->count = read_column_count(in);
    out->fields = ARENA_ARRAY(arena, struct stream_field, out->count + 1);
    for (struct stream_field *field = out->fields; field < out->fields + out->count; field++) {
        uint8_t kind = reader_u8(in);
        in->failed |= kind != FIELD_NULL && kind != FIELD_UNCHANGED && kind != FIELD_TEXT;
        if (in->failed) return;
        field->kind = (enum field_kind)kind;
        if (kind == FIELD_TEXT) field->text = reader_bytes(in, reader_be32(in));
    }
}

static void read_change(struct reader *in, struct arena *arena, struct stream_message *out)
{
    out->table = reader_be32(in);
    uint8_t part = reader_u8(in);
    if (out->kind != STREAM_INSERT && (part == 'K' || part == 'O')) {
        read_tuple(in, arena, &out->old_row);
        if (out->kind == STREAM_DELETE) return;
        part = reader_u8(in);
    }
    in->failed |= part != 'N' || out->kind == STREAM_DELETE;
    read_tuple(in, arena, &out->new_row);
}

static const char *read_name(struct reader *in)
{
    const char *name = pg_read_string(in);
    in->failed |= strlen(name) > SQL_NAME_MAX;
    return name;
}

static void read_relation(struct reader *in, struct arena *arena, struct stream_relation *out)
{
    out->schema = read_name(in);
    out->name = read_name(in);
    out->identity_is_full = reader_u8(in) == 'f';
    out->column_count = read_column_count(in);
    out->columns = ARENA_ARRAY(arena, struct stream_column, out->column_count + 1);
    for (struct stream_column *column = out->columns; column < out->columns + out->column_count; column++) {
        column->identifies = (reader_u8(in) & 1) != 0 || out->identity_is_full;
        column->name = read_name(in);
        column->type = reader_be32(in);
        column->typmod = (int32_t)reader_be32(in);
    }
}

static void read_truncate(struct reader *in, struct arena *arena, struct stream_message *out)
{
    size_t count = reader_be32(in);
    out->restarts_identity = (reader_u8(in) & RESTART_IDENTITY) != 0;
    in->failed |= count > TRUNCATED_MAX || count * 4 != reader_left(in);
    if (in->failed) return;
    out->truncated = ARENA_ARRAY(arena, uint32_t, count + 1);
    while (out->truncated_count < count) out->truncated[out->truncated_count++] = reader_be32(in);
}

static void read_output(struct reader *in, struct arena *arena, struct stream_message *out)
{
    uint8_t kind = reader_u8(in);
    out->kind = (enum stream_kind)kind;
    switch (kind) {
    case STREAM_BEGIN:
        out->lsn = reader_be64(in);
        reader_bytes(in, 12); /* its time and its id */
        break;
    case STREAM_COMMIT:
        reader_bytes(in, 9); /* flags, and the LSN of its BEGIN */
        out->lsn = reader_be64(in);
        out->committed_us = (int64_t)reader_be64(in);
        break;
    case STREAM_RELATION:
        out->table = reader_be32(in);
        read_relation(in, arena, &out->relation);
        break;
    case STREAM_INSERT:
    case STREAM_UPDATE:
    case STREAM_DELETE: read_change(in, arena, out); break;
    case STREAM_TRUNCATE: read_truncate(in, arena, out); break;
    default:
        out->kind = STREAM_IGNORED;
        reader_bytes(in, reader_left(in));
        in->failed |= kind != 'Y' && kind != 'O';
    }
}

bool pgoutput_parse(struct bytes data, struct arena *arena, struct stream_message *out, struct sql_error *err)
{
    struct reader in = reader_of(data);
    uint8_t frame = reader_u8(&in);
    *out = (struct stream_message){STREAM_KEEPALIVE};
    if (frame == STREAM_KEEPALIVE) {
        out->lsn = reader_be64(&in);
        out->sent_us = (int64_t)reader_be64(&in);
        out->wants_reply = reader_u8(&in) != 0;
    } else {
        in.failed |= frame != 'w';
        reader_bytes(&in, 16); /* where it lies in the publisher's log */
        out->sent_us = (int64_t)reader_be64(&in);
        read_output(&in, arena, out);
    }
    return reader_done(&in) || sql_fail(err, "08P01", "the source has sent an invalid replication message");
}
