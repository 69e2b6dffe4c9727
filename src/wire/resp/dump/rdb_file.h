/* rdb_file.h - Redis's RDB files: a header, keys with their databases and expiries, and a checksum.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   reads a file that is mapped into memory. It holds one piece of one value at a time, and a stream's groups.
 * Ownership: an entry is valid until the next one is read.
 * Errors:    ST_CORRUPT, ST_VERSION, or ST_UNSUPPORTED for what it cannot even pass over.
 * Threading: pure. */
#ifndef CAIRN_WIRE_RESP_DUMP_RDB_FILE_H
#define CAIRN_WIRE_RESP_DUMP_RDB_FILE_H

#include "base/map.h"
#include "wire/resp/dump/rdb.h"

enum {
    RDB_HEADER_BYTES = 9,
    RDB_MARK_BYTES = 40 /* which stands before and behind a file that is sent without its size */
};

enum rdb_entry_kind { RDB_ENTRY_KEY, RDB_ENTRY_FUNCTIONS, RDB_ENTRY_END };

struct rdb_place {
    uint64_t offset, database;
};

struct rdb_entry {
    enum rdb_entry_kind kind;
    struct rdb_place place; /* from which it can be read again */
    uint64_t database;
    struct bytes name;        /* the key, or the code of a library of functions */
    uint64_t deadline_ms;     /* 0: none */
    enum rdb_outcome outcome; /* RDB_OK, RDB_TOO_LARGE or RDB_UNSUPPORTED */
    char module[10];          /* the name of a module's type, or empty */
    struct rdb_value value;   /* its last piece; all of it if count_before is 0 */
};

struct rdb_file {
    /* The caller sets these, and zeroes the rest. */
    struct bytes all;
    struct rdb_limits limits;
    void (*on_progress)(void *ctx); /* after every few megabytes, so that the caller can let go of pages; may be NULL */
    void *ctx;

    struct rdb_place next; /* the caller may set it to an entry's place, or to zero for the beginning */
    struct rdb_entry entry;
    uint64_t stream_database; /* in which a replication stream goes on after this file */
    uint16_t version;
    uint8_t value_type;
    struct reader value_at;
    size_t unreported_bytes;
    struct buf name, scratch;
    struct map
        templates; /* by their numbers plus 1: where they lie in `all`. They stand before the keys that use them */
};

void rdb_file_deinit(struct rdb_file *file);
enum status rdb_file_next(struct rdb_file *file, struct error *err);
/* Gives all pieces of the entry's value, whose outcome is RDB_OK. Only a string's piece may be without bytes. */
void rdb_file_pieces(struct rdb_file *file, const struct rdb_pieces *pieces);
enum status rdb_file_verify(struct rdb_file *file, struct error *err); /* after RDB_ENTRY_END: the checksum */

void rdb_file_put_header(struct buf *out, uint16_t version);
void rdb_file_put_database(struct buf *out, uint64_t database);
/* `type` is the first byte of a payload of DUMP. The caller appends the rest of that, without the footer. */
void rdb_file_put_key(struct buf *out, uint8_t type, struct bytes key, uint64_t deadline_ms);
/* A payload of FUNCTION DUMP is a series of libraries too, with a footer. The code that is taken lies in `in` or in `room`. */
void rdb_file_put_library(struct buf *out, struct bytes code);
bool rdb_file_take_library(struct reader *in, uint64_t bytes_max, struct buf *room, struct bytes *out_code);
void rdb_file_put_end(struct buf *out); /* the caller appends the checksum as u64, or 0 for none */

#endif
