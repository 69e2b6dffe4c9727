/* cql_frame.c - reads requests, and writes the parts of responses.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A header is the version (with 0x80 in a response), flags, a stream of 2 bytes, the opcode, and 4 bytes of length. */
#include "wire/cql/cql_frame.h"

#include "base/status.h"
#include "scalar/value/scalar.h"

enum { HAS_VALUES = 1, HAS_PAGE_SIZE = 4, HAS_PAGING_STATE = 8, HAS_SERIAL = 16, HAS_TIMESTAMP = 32, HAS_NAMES = 64 };

enum error_code {
    ERROR_SERVER = 0,
    ERROR_PROTOCOL = 0x0a,
    ERROR_CREDENTIALS = 0x100,
    ERROR_UNAVAILABLE = 0x1000,
    ERROR_OVERLOADED,
    ERROR_WRITE_TIMEOUT = 0x1100,
    ERROR_READ_TIMEOUT = 0x1200,
    ERROR_FUNCTION = 0x1400,
    ERROR_SYNTAX = 0x2000,
    ERROR_UNAUTHORIZED = 0x2100,
    ERROR_INVALID = 0x2200,
    ERROR_CONFIGURATION = 0x2300,
    ERROR_EXISTS = 0x2400,
    ERROR_UNPREPARED = 0x2500,
};

/* ---- requests ---- */

static struct bytes read_string(struct reader *in) { return reader_bytes(in, reader_be16(in)); }
static struct bytes read_long_string(struct reader *in) { return reader_bytes(in, reader_be32(in)); }

static struct bytes read_value(struct reader *in)
{
    int32_t size = (int32_t)reader_be32(in);
    if (size < -2) in->failed = true;
    return size == -2 ? CQL_UNSET : size < 0 ? CQL_NULL : reader_bytes(in, (size_t)size);
}

/* A count of things that take at least four bytes each. */
static size_t read_count(struct reader *in)
{
    size_t count = reader_be16(in);
    if (count > reader_left(in) / 4) in->failed = true;
    return in->failed ? 0 : count;
}

static void read_values(struct arena *arena, struct reader *in, bool named, struct cql_query *query)
{
    query->value_count = read_count(in);
    query->values = ARENA_ARRAY(arena, struct bytes, query->value_count);
    if (named) query->names = ARENA_ARRAY(arena, struct bytes, query->value_count);
    for (size_t i = 0; i < query->value_count; i++) {
        if (named) query->names[i] = read_string(in);
        query->values[i] = read_value(in);
    }
}

static void read_parameters(struct arena *arena, struct reader *in, struct cql_message *message)
{
    message->consistency = reader_be16(in);
    unsigned flags = reader_u8(in);
    if (message->kind == MESSAGE_BATCH && (flags & ~(unsigned)(HAS_SERIAL | HAS_TIMESTAMP)) != 0) in->failed = true;
    if (in->failed) return;
    if (flags & HAS_VALUES) read_values(arena, in, flags & HAS_NAMES, message->queries);
    if (flags & HAS_PAGE_SIZE) message->page_size = (int32_t)reader_be32(in);
    if (flags & HAS_PAGING_STATE) message->paging_state = read_value(in);
    if (flags & HAS_SERIAL) reader_be16(in);
    message->has_timestamp = flags & HAS_TIMESTAMP;
    if (message->has_timestamp) message->timestamp_us = (int64_t)reader_be64(in);
    if (message->consistency > CONSISTENCY_LOCAL_ONE) in->failed = true;
}

static void read_queries(struct arena *arena, struct reader *in, enum cql_opcode opcode, struct cql_message *message)
{
    bool batch = opcode == OPCODE_BATCH;
    message->kind = batch ? MESSAGE_BATCH : opcode == OPCODE_PREPARE ? MESSAGE_PREPARE : MESSAGE_RUN;
    unsigned kind = batch ? reader_u8(in) : BATCH_LOGGED;
    if (kind > BATCH_COUNTER) in->failed = true;
    else message->batch = (enum batch_kind)kind;
    message->query_count = batch ? read_count(in) : 1;
    message->queries = ARENA_ARRAY(arena, struct cql_query, message->query_count);
    for (struct cql_query *query = message->queries; query < message->queries + message->query_count; query++) {
        if (batch ? reader_u8(in) != 0 : opcode == OPCODE_EXECUTE) query->id = read_string(in);
        else query->text = read_long_string(in);
        if (batch) read_values(arena, in, false, query);
    }
    if (opcode != OPCODE_PREPARE) read_parameters(arena, in, message);
}

static bool read_startup(struct reader *in, struct cql_frame *frame, struct sql_error *err)
{
    for (size_t count = read_count(in); count > 0; count--) {
        struct bytes name = read_string(in), value = read_string(in);
        if (!bytes_equal(name, BYTES_LIT("COMPRESSION"))) continue;
        size_t i = 0;
        while (i < COMPRESSION_COUNT && !bytes_equal_nocase(value, cql_compression_names[i])) i++;
        if (i == COMPRESSION_COUNT) return sql_fail(err, "08P01", "Unknown compression algorithm: use lz4 or snappy");
        frame->compression = (enum cql_compression)i;
    }
    return true;
}

static void read_events(struct reader *in, struct cql_frame *frame)
{
    static const char *const names[] = {"SCHEMA_CHANGE", "TOPOLOGY_CHANGE", "STATUS_CHANGE"};
    for (size_t count = read_count(in); count > 0; count--) {
        struct bytes name = read_string(in);
        size_t i = 0;
        while (i < ARRAY_COUNT(names) && !bytes_equal(name, bytes_str(names[i]))) i++;
        if (i == ARRAY_COUNT(names)) in->failed = true;
        else frame->events |= 1u << i;
    }
}

bool cql_frame_parse(struct arena *arena, struct bytes frame, struct cql_frame *out, struct sql_error *err)
{
    unsigned flags = frame.p[1], opcode = frame.p[4];
    struct reader in = reader_of(text_from(frame, CQL_HEADER_BYTES));
    *out = (struct cql_frame){.stream = get_be16(frame.p + 2), .opcode = (enum cql_opcode)opcode};
    if (frame.p[0] != CQL_PROTOCOL) /* drivers look for these words, and then try a lower version */
        return sql_fail(err, "08P01", "Invalid or unsupported protocol version (%u); supported versions are (4/v4)",
                        frame.p[0]);
    if (flags & FRAME_COMPRESSED)
        return sql_fail(err, "08P01", "The frame is compressed, but STARTUP has chosen no compression");
    for (size_t count = flags & FRAME_PAYLOAD ? read_count(&in) : 0; count > 0; count--) {
        read_string(&in);
        read_value(&in);
    }
    switch (opcode) {
    case OPCODE_OPTIONS: break;
    case OPCODE_STARTUP:
        if (!read_startup(&in, out, err)) return false;
        break;
    case OPCODE_AUTH_RESPONSE: out->token = read_value(&in); break;
    case OPCODE_REGISTER: read_events(&in, out); break;
    case OPCODE_QUERY:
    case OPCODE_PREPARE:
    case OPCODE_EXECUTE:
    case OPCODE_BATCH: read_queries(arena, &in, out->opcode, &out->message); break;
    default: return sql_fail(err, "08P01", "%u is not the opcode of a request", opcode);
    }
    return reader_done(&in) || sql_fail(err, "08P01", "The body of a message with opcode %u is malformed", opcode);
}

/* ---- responses ---- */

void cql_frame_begin(struct buf *out, uint16_t stream, enum cql_opcode opcode)
{
    buf_clear(out);
    buf_put_be16(out, (0x80 | CQL_PROTOCOL) << 8);
    buf_put_be16(out, stream);
    buf_put_u8(out, (uint8_t)opcode);
    buf_put_be32(out, 0);
}

void cql_frame_end(struct buf *out) { put_be32(out->p + 5, (uint32_t)(out->n - CQL_HEADER_BYTES)); }

/* Drivers repeat a request elsewhere after Unavailable and Overloaded, so those are for what certainly did not happen. */
static enum error_code code_of(const char *sqlstate, enum cql_write write)
{
    static const struct {
        const char *prefix;
        enum error_code code;
    } codes[] = {
        {"08P01", ERROR_PROTOCOL},      {"28", ERROR_CREDENTIALS},
        {"42601", ERROR_SYNTAX},        {"42501", ERROR_UNAUTHORIZED},
        {"F0000", ERROR_CONFIGURATION}, {"42P04", ERROR_EXISTS},
        {"40003", ERROR_WRITE_TIMEOUT}, {CQL_UNPREPARED, ERROR_UNPREPARED},
        {"57014", ERROR_READ_TIMEOUT},  {"57", ERROR_UNAVAILABLE},
        {"53200", ERROR_INVALID},       {"53400", ERROR_INVALID},
        {"53", ERROR_OVERLOADED},       {"40", ERROR_OVERLOADED},
        {"55P03", ERROR_OVERLOADED},    {"72000", ERROR_READ_TIMEOUT},
        {"58", ERROR_SERVER},           {"XX", ERROR_SERVER},
        {"38000", ERROR_FUNCTION},      {"25006", ERROR_UNAUTHORIZED},
    };
    for (size_t i = 0; i < ARRAY_COUNT(codes); i++)
        if (strncmp(sqlstate, codes[i].prefix, strlen(codes[i].prefix)) == 0)
            return codes[i].code == ERROR_READ_TIMEOUT && write != WRITES_NOTHING ? ERROR_WRITE_TIMEOUT : codes[i].code;
    return ERROR_INVALID;
}

static void put_message(const char *message, struct buf *out)
{
    struct sql_error ignored;
    size_t start = out->n + 2;
    cql_put_string(message, out);
    if (sql_check_utf8(bytes_str(message), &ignored)) return;
    for (size_t i = start; i < out->n; i++)
        if (out->p[i] >= 0x80) out->p[i] = '?';
}

void cql_frame_error(struct buf *out, const struct cql_frame *request, enum cql_write write,
                     const struct sql_error *err)
{
    enum error_code code = code_of(err->sqlstate, write);
    cql_frame_begin(out, request->stream, OPCODE_ERROR);
    buf_put_be32(out, code);
    put_message(err->message, out);
    if (code == ERROR_UNAVAILABLE || code == ERROR_READ_TIMEOUT || code == ERROR_WRITE_TIMEOUT) {
        buf_put_be16(out, (uint16_t)request->message.consistency);
        buf_put_be32(out, code == ERROR_UNAVAILABLE); /* one answer was needed, and none came */
        buf_put_be32(out, code != ERROR_UNAVAILABLE);
    }
    if (code == ERROR_READ_TIMEOUT) buf_put_u8(out, 0);
    if (code == ERROR_WRITE_TIMEOUT)
        cql_put_string(write == WRITES_COUNTERS ? "COUNTER" : write == WRITES_CONDITIONALLY ? "CAS" : "SIMPLE", out);
    if (code == ERROR_FUNCTION) { /* only fromJson fails so */
        cql_put_string("system", out);
        cql_put_string("fromjson", out);
        buf_put_be16(out, 1);
        cql_put_string("text", out);
    }
    if (code == ERROR_EXISTS) {
        cql_put_string(err->schema, out);
        cql_put_string(err->table, out);
    }
    if (code == ERROR_UNPREPARED) {
        buf_put_be16(out, CQL_ID_BYTES);
        buf_put(out, err->detail, CQL_ID_BYTES);
    }
    cql_frame_end(out);
}
