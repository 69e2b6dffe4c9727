/* cql_message.h - what a client asks of the engine, and the protocol's numbers that results carry.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CQL_EXEC_CQL_MESSAGE_H
#define CAIRN_CQL_EXEC_CQL_MESSAGE_H

#include "cql/syntax/cql_syntax.h"

enum { CQL_PROTOCOL = 4, CQL_ID_BYTES = 16 };
#define CQL_LANGUAGE_VERSION "3.4.4"
#define CQL_UNPREPARED       "26000" /* the SQLSTATE for an unknown id, which is in .detail */

enum cql_result { RESULT_VOID = 1, RESULT_ROWS, RESULT_KEYSPACE, RESULT_PREPARED, RESULT_SCHEMA_CHANGE };
enum { ROWS_ONE_TABLE = 1, ROWS_MORE_PAGES = 2, ROWS_NO_METADATA = 4 };
enum cql_write { WRITES_NOTHING, WRITES_ROWS, WRITES_COUNTERS, WRITES_CONDITIONALLY };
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

enum cql_message_kind { MESSAGE_RUN, MESSAGE_PREPARE, MESSAGE_BATCH };

struct cql_message {
    enum cql_message_kind kind;
    struct cql_query *queries; /* one, but for a batch */
    size_t query_count;
    enum batch_kind batch;
    unsigned consistency;
    int32_t page_size; /* 0 or less: no paging */
    bool has_timestamp;
    int64_t timestamp_us; /* since 1970 */
    struct bytes paging_state;
};

#endif
