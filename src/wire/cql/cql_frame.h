/* cql_frame.h - the frames of Cassandra's native protocol, version 4.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a message points into its frame and the arena.
 * Threading: pure.
 * Errors:    08P01. */
#ifndef CAIRN_WIRE_CQL_CQL_FRAME_H
#define CAIRN_WIRE_CQL_CQL_FRAME_H

#include "wire/cql/cql_compression.h"
#include "wire/cql/cql_plan.h"

enum { CQL_PROTOCOL = 4, CQL_HEADER_BYTES = 9, CQL_FRAME_BYTES_MAX = 16 << 20, CQL_ID_BYTES = 16 };
#define CQL_LANGUAGE_VERSION "3.4.4"
#define CQL_UNPREPARED       "26000" /* the SQLSTATE for an unknown id, which is in .detail */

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
    OPCODE_AUTH_RESPONSE = 15,
    OPCODE_AUTH_SUCCESS,
};
enum cql_result { RESULT_VOID = 1, RESULT_ROWS, RESULT_KEYSPACE, RESULT_PREPARED, RESULT_SCHEMA_CHANGE };
enum { ROWS_ONE_TABLE = 1, ROWS_MORE_PAGES = 2, ROWS_NO_METADATA = 4 };
enum { FRAME_COMPRESSED = 1, FRAME_PAYLOAD = 4, FRAME_WARNING = 8 };
enum cql_consistency {
    CONSISTENCY_ANY,
    CONSISTENCY_ONE,
    CONSISTENCY_THREE = 3,
    CONSISTENCY_ALL = 5,
    CONSISTENCY_SERIAL = 8,
    CONSISTENCY_LOCAL_SERIAL,
    CONSISTENCY_LOCAL_ONE
};
enum cql_event { EVENT_SCHEMA = 1, EVENT_TOPOLOGY = 2, EVENT_STATUS = 4 };

/* A statement with its values. */
struct cql_query {
    struct bytes text, id;        /* one of them is not null */
    struct bytes *values, *names; /* the names are NULL unless the client gave them */
    size_t value_count;
};

struct cql_message {
    enum cql_opcode opcode;
    uint16_t stream;
    struct cql_query *queries; /* one, but for a batch */
    size_t query_count;
    enum batch_kind batch;
    unsigned consistency;
    int32_t page_size; /* 0 or less: no paging */
    bool has_timestamp;
    int64_t timestamp_us; /* since 1970 */
    struct bytes paging_state;
    struct bytes token;               /* of AUTH_RESPONSE */
    enum cql_compression compression; /* of STARTUP */
    unsigned events;                  /* of REGISTER */
};

/* The frame has at least its header, and has been expanded. The stream is set also on failure. */
bool cql_message_parse(struct arena *arena, struct bytes frame, struct cql_message *out, struct sql_error *err);

/* A response is a header, which cql_frame_end completes, and a body. */
void cql_frame_begin(struct buf *out, uint16_t stream, enum cql_opcode opcode);
void cql_frame_end(struct buf *out);
void cql_put_string(const char *text, struct buf *out);
void cql_put_value(struct bytes value, struct buf *out);
/* What follows the kind of a result or an event. `name` is NULL for a keyspace. */
void cql_put_schema_change(const char *change, const char *target, const char *keyspace, const char *name,
                           struct buf *out);

enum cql_write { WRITES_NOTHING, WRITES_ROWS, WRITES_COUNTERS, WRITES_CONDITIONALLY };
/* Replaces what `out` holds with a whole response. */
void cql_frame_error(struct buf *out, const struct cql_message *message, enum cql_write write,
                     const struct sql_error *err);

#endif
