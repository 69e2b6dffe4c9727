/* cql_frame.h - the frames of Cassandra's native protocol, version 4.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a parsed frame points into its bytes and the arena.
 * Threading: pure.
 * Errors:    08P01. */
#ifndef CAIRN_WIRE_CQL_CQL_FRAME_H
#define CAIRN_WIRE_CQL_CQL_FRAME_H

#include "cql/exec/cql_message.h"
#include "wire/cql/cql_compression.h"

enum { CQL_HEADER_BYTES = 9, CQL_FRAME_BYTES_MAX = 16 << 20 };

enum cql_opcode {
    OPCODE_ERROR,
    OPCODE_STARTUP,
    OPCODE_READY,
    OPCODE_AUTHENTICATE,
    OPCODE_OPTIONS = 5,
    OPCODE_SUPPORTED,
    OPCODE_QUERY,
    OPCODE_RESULT,
    OPCODE_PREPARE,
    OPCODE_EXECUTE,
    OPCODE_REGISTER,
    OPCODE_EVENT,
    OPCODE_BATCH,
    OPCODE_AUTH_CHALLENGE,
    OPCODE_AUTH_RESPONSE,
    OPCODE_AUTH_SUCCESS,
};
enum { FRAME_COMPRESSED = 1, FRAME_PAYLOAD = 4, FRAME_WARNING = 8 };

struct cql_frame {
    enum cql_opcode opcode;
    uint16_t stream;
    struct cql_message message;       /* of QUERY, PREPARE, EXECUTE and BATCH */
    struct bytes token;               /* of AUTH_RESPONSE */
    enum cql_compression compression; /* of STARTUP */
    unsigned events;                  /* of REGISTER */
};

/* The frame has at least its header, and has been expanded. The stream is set also on failure. */
bool cql_frame_parse(struct arena *arena, struct bytes frame, struct cql_frame *out, struct sql_error *err);

/* A response is a header, which cql_frame_end completes, and a body. */
void cql_frame_begin(struct buf *out, uint16_t stream, enum cql_opcode opcode);
void cql_frame_end(struct buf *out);

/* Replaces what `out` holds with a whole response. */
void cql_frame_error(struct buf *out, const struct cql_frame *request, enum cql_write write,
                     const struct sql_error *err);

#endif
