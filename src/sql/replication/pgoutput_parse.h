/* pgoutput_parse.h - reads what a publisher sends in a replication stream: version 1 of pgoutput, with values as text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: results point into the message and the arena.
 * Threading: pure.
 * Errors:    08P01. */
#ifndef CAIRN_SQL_REPLICATION_PGOUTPUT_PARSE_H
#define CAIRN_SQL_REPLICATION_PGOUTPUT_PARSE_H

#include "base/arena.h"
#include "scalar/value/error.h"

enum stream_kind {
    STREAM_KEEPALIVE = 'k',
    STREAM_BEGIN = 'B',
    STREAM_COMMIT = 'C',
    STREAM_RELATION = 'R',
    STREAM_INSERT = 'I',
    STREAM_UPDATE = 'U',
    STREAM_DELETE = 'D',
    STREAM_TRUNCATE = 'T',
    STREAM_IGNORED = 'Y', /* the name of a type or of an origin */
};

enum field_kind { FIELD_NULL = 'n', FIELD_UNCHANGED = 'u', FIELD_TEXT = 't' };

struct stream_tuple {
    struct stream_field {
        enum field_kind kind;
        struct bytes text;
    } * fields; /* NULL: the message has no such tuple */
    size_t count;
};

struct stream_column {
    const char *name;
    uint32_t type; /* the publisher's oid */
    int32_t typmod;
    bool identifies;   /* it is part of the replica identity */
    bool is_generated; /* a stream does not tell; publisher_columns does */
};

struct stream_relation {
    const char *schema, *name;
    bool identity_is_full;
    struct stream_column *columns;
    size_t column_count;
};

struct stream_message {
    enum stream_kind kind;
    int64_t sent_us;
    /* BEGIN: where its commit is. COMMIT: just after that. KEEPALIVE: all commits before it have been sent. */
    uint64_t lsn;
    int64_t committed_us; /* of COMMIT */
    bool wants_reply;     /* of KEEPALIVE */
    uint32_t table;       /* the publisher's oid, in RELATION and in the changes of rows */
    struct stream_relation relation;
    struct stream_tuple old_row, new_row;
    uint32_t *truncated;
    size_t truncated_count;
    bool restarts_identity;
};

bool pgoutput_parse(struct bytes data, struct arena *arena, struct stream_message *out, struct sql_error *err);

#endif
