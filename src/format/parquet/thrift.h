/* thrift.h - Thrift's compact protocol, in which Parquet writes its footer and page headers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: as with struct reader, a read that fails or meets another type sets `failed` and returns zero. */
#ifndef CAIRN_FORMAT_PARQUET_THRIFT_H
#define CAIRN_FORMAT_PARQUET_THRIFT_H

#include "base/bytes.h"

enum thrift_type {
    THRIFT_STOP,
    THRIFT_TRUE,
    THRIFT_FALSE,
    THRIFT_I8,
    THRIFT_I16,
    THRIFT_I32,
    THRIFT_I64,
    THRIFT_DOUBLE,
    THRIFT_BINARY,
    THRIFT_LIST,
    THRIFT_SET,
    THRIFT_MAP,
    THRIFT_STRUCT
};

/* Zero it before the first field of a struct. */
struct thrift_field {
    int64_t id;
    unsigned type;
};

static inline int64_t zigzag_decode(uint64_t bits) { return (int64_t)((bits >> 1) ^ (0 - (bits & 1))); }

/* Moves to the next field, whose value the caller then reads or skips. False at the end of the struct. */
bool thrift_next(struct reader *in, struct thrift_field *field);
int64_t thrift_integer(struct reader *in, struct thrift_field field); /* also of a boolean */
uint64_t thrift_size(struct reader *in, struct thrift_field field);   /* an integer that is not negative */
struct bytes thrift_binary(struct reader *in, struct thrift_field field);
bool thrift_struct(struct reader *in, struct thrift_field field);        /* its fields follow */
size_t thrift_struct_list(struct reader *in, struct thrift_field field); /* so many structs follow */
void thrift_skip(struct reader *in, struct thrift_field field);

/* Writes one struct, whose fields come by rising id. A struct inside it gets a writer of its own. */
struct thrift_writer {
    struct buf *out;
    unsigned last_id;
};

void thrift_put_field(struct thrift_writer *writer, unsigned id, enum thrift_type type);
void thrift_put_integer(struct thrift_writer *writer, unsigned id, enum thrift_type type, uint64_t value);
void thrift_put_binary(struct thrift_writer *writer, unsigned id, struct bytes value);
void thrift_put_list(struct thrift_writer *writer, unsigned id, enum thrift_type element, size_t count);
struct thrift_writer thrift_put_struct(struct thrift_writer *writer, unsigned id);
static inline void thrift_end(struct thrift_writer *writer) { buf_put_u8(writer->out, THRIFT_STOP); }

#endif
