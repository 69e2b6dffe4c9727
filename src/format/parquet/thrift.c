/* thrift.c - Thrift's compact protocol.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/parquet/thrift.h"

#include "base/status.h"

enum { DEPTH_MAX = 32, LONG_LIST = 15 };

static bool expect(struct reader *in, bool condition)
{
    if (!condition) in->failed = true;
    return !in->failed;
}

bool thrift_next(struct reader *in, struct thrift_field *field)
{
    uint8_t header = reader_u8(in);
    if (header == THRIFT_STOP) return false;
    field->type = header & 15u;
    field->id = header >> 4 != 0 ? field->id + (header >> 4) : zigzag_decode(reader_varint(in));
    return expect(in, field->id >= 0 && field->id <= INT16_MAX);
}

int64_t thrift_integer(struct reader *in, struct thrift_field field)
{
    if (field.type == THRIFT_TRUE || field.type == THRIFT_FALSE) return field.type == THRIFT_TRUE;
    if (field.type == THRIFT_I8) return reader_u8(in);
    return expect(in, field.type >= THRIFT_I16 && field.type <= THRIFT_I64) ? zigzag_decode(reader_varint(in)) : 0;
}

uint64_t thrift_size(struct reader *in, struct thrift_field field)
{
    int64_t value = thrift_integer(in, field);
    return expect(in, value >= 0) ? (uint64_t)value : 0;
}

struct bytes thrift_binary(struct reader *in, struct thrift_field field)
{
    return expect(in, field.type == THRIFT_BINARY) ? reader_lp(in) : (struct bytes){0};
}

bool thrift_struct(struct reader *in, struct thrift_field field) { return expect(in, field.type == THRIFT_STRUCT); }

static size_t list_header(struct reader *in, unsigned *out_element)
{
    uint8_t header = reader_u8(in);
    uint64_t count = header >> 4 == LONG_LIST ? reader_varint(in) : header >> 4;
    *out_element = header & 15u;
    return expect(in, count <= reader_left(in)) ? count : 0;
}

size_t thrift_struct_list(struct reader *in, struct thrift_field field)
{
    unsigned element = THRIFT_STOP;
    size_t count = expect(in, field.type == THRIFT_LIST) ? list_header(in, &element) : 0;
    return expect(in, count == 0 || element == THRIFT_STRUCT) ? count : 0;
}

/* A boolean in a container takes a byte, and one in a struct none. */
static unsigned element_type(unsigned type) { return type == THRIFT_TRUE || type == THRIFT_FALSE ? THRIFT_I8 : type; }

static void skip(struct reader *in, unsigned type, unsigned depth)
{
    unsigned element = THRIFT_STOP;
    if (!expect(in, depth < DEPTH_MAX && type != THRIFT_STOP && type <= THRIFT_STRUCT)) return;
    if (type == THRIFT_DOUBLE) {
        reader_u64(in);
    } else if (type == THRIFT_BINARY) {
        reader_lp(in);
    } else if (type == THRIFT_LIST || type == THRIFT_SET) {
        for (size_t left = list_header(in, &element); left > 0 && !in->failed; left--)
            skip(in, element_type(element), depth + 1);
    } else if (type == THRIFT_MAP) {
        uint64_t left = reader_varint(in);
        for (element = left != 0 ? reader_u8(in) : 0; left > 0 && !in->failed; left--) {
            skip(in, element_type(element >> 4), depth + 1);
            skip(in, element_type(element & 15u), depth + 1);
        }
    } else if (type == THRIFT_STRUCT) {
        for (struct thrift_field field = {0}; thrift_next(in, &field);) skip(in, field.type, depth + 1);
    } else {
        thrift_integer(in, (struct thrift_field){.type = type});
    }
}

void thrift_skip(struct reader *in, struct thrift_field field) { skip(in, field.type, 0); }

void thrift_put_field(struct thrift_writer *writer, unsigned id, enum thrift_type type)
{
    ASSERT(id > writer->last_id && id - writer->last_id <= 15);
    buf_put_u8(writer->out, (uint8_t)((id - writer->last_id) << 4 | type));
    writer->last_id = id;
}

void thrift_put_integer(struct thrift_writer *writer, unsigned id, enum thrift_type type, uint64_t value)
{
    thrift_put_field(writer, id, type);
    buf_put_varint(writer->out, value << 1);
}

void thrift_put_binary(struct thrift_writer *writer, unsigned id, struct bytes value)
{
    thrift_put_field(writer, id, THRIFT_BINARY);
    buf_put_lp(writer->out, value);
}

void thrift_put_list(struct thrift_writer *writer, unsigned id, enum thrift_type element, size_t count)
{
    thrift_put_field(writer, id, THRIFT_LIST);
    buf_put_u8(writer->out, (uint8_t)(MIN(count, (size_t)LONG_LIST) << 4 | element));
    if (count >= LONG_LIST) buf_put_varint(writer->out, count);
}

struct thrift_writer thrift_put_struct(struct thrift_writer *writer, unsigned id)
{
    thrift_put_field(writer, id, THRIFT_STRUCT);
    return (struct thrift_writer){writer->out};
}
