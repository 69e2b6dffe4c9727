/* stream_description.c - the bytes that describe a call of read_stream() or read_topic().
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/stream_description.h"

enum topic_part topic_part_named(struct bytes column_name)
{
    static const char *const names[TOPIC_PART_MEMBER] = {"_partition", "_offset", "_time",
                                                         "_key",       "_value",  "_headers"};
    enum topic_part part = 0;
    while (part < TOPIC_PART_MEMBER && !bytes_equal(column_name, bytes_str(names[part]))) part++;
    return part;
}

struct bytes stream_description_encode(const struct stream_description *description, struct arena *arena)
{
    struct buf out = {0};
    buf_put_lp(&out, description->name.table);
    buf_put_lp(&out, description->name.key);
    buf_put_u8(&out, description->skips_malformed);
    for (size_t i = 0; i < description->column_count; i++) {
        buf_put_lp(&out, description->columns[i].name);
        buf_put_u32(&out, description->columns[i].type);
        buf_put_u32(&out, (uint32_t)description->columns[i].typmod);
    }
    struct bytes encoded = bytes_of(arena_copy(arena, out.p, out.n), out.n);
    buf_deinit(&out);
    return encoded;
}

bool stream_description_decode(struct bytes encoded, struct arena *arena, struct stream_description *out,
                               struct sql_error *err)
{
    struct reader in = reader_of(encoded);
    *out = (struct stream_description){.name.table = reader_lp(&in)};
    out->name.key = reader_lp(&in);
    out->skips_malformed = reader_u8(&in) != 0;
    while (reader_left(&in) != 0) {
        out->columns = arena_grow(arena, out->columns, out->column_count, sizeof *out->columns);
        struct stream_column *column = &out->columns[out->column_count++];
        column->name = reader_lp(&in);
        column->type = reader_u32(&in);
        column->typmod = (int32_t)reader_u32(&in);
    }
    return !in.failed || sql_fail(err, "XX000", "the description of a stream can't be read");
}
