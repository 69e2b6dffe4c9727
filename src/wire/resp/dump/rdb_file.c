/* rdb_file.c - what an RDB file has around its values.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/dump/rdb_file.h"

enum opcode {
    OPCODE_FIRST = 240, /* below it are the types of values */
    OPCODE_NO_EVICTION = 241,
    OPCODE_TEMPLATE = 242,
    OPCODE_SLOT_SIZES = 244,
    OPCODE_FUNCTIONS = 245,
    OPCODE_MODULE_DATA = 247,
    OPCODE_IDLE_TIME = 248,
    OPCODE_FREQUENCY = 249,
    OPCODE_PROPERTY = 250,
    OPCODE_SIZES = 251,
    OPCODE_DEADLINE_MS = 252,
    OPCODE_DEADLINE_S = 253,
    OPCODE_DATABASE = 254,
    OPCODE_EOF = 255,
};
enum { PROGRESS_BYTES = 2 << 20, FIRST_VERSION_WITH_CHECKSUM = 5, SHOWN_BYTES = 80 };

void rdb_file_deinit(struct rdb_file *file)
{
    rdb_value_deinit(&file->entry.value);
    buf_deinit(&file->name);
    buf_deinit(&file->scratch);
    map_deinit(&file->templates);
}

static void count_progress(struct rdb_file *file, size_t bytes)
{
    file->unreported_bytes += bytes;
    if (file->unreported_bytes < PROGRESS_BYTES || file->on_progress == NULL) return;
    file->unreported_bytes = 0;
    file->on_progress(file->ctx);
}

/* ---- values ---- */

struct relay {
    struct rdb_file *file;
    const struct rdb_pieces *to; /* may be NULL */
};

static void relay_piece(void *ctx, const struct rdb_value *piece)
{
    struct relay *relay = ctx;
    if (relay->to != NULL) relay->to->take(relay->to->ctx, piece);
    count_progress(relay->file, piece->items.n);
}

static struct bytes find_template(void *ctx, uint64_t number)
{
    const struct rdb_file *file = ((struct relay *)ctx)->file;
    const uint8_t *fields = number != UINT64_MAX ? map_get(&file->templates, number + 1) : NULL;
    return fields != NULL ? bytes_of(fields, (size_t)(file->all.p + file->all.n - fields)) : (struct bytes){0};
}

static enum rdb_outcome take_value(struct rdb_file *file, struct reader *in, const struct rdb_pieces *to,
                                   struct rdb_value *out)
{
    struct relay relay = {file, to};
    return rdb_take_value(in, file->value_type, file->version, file->limits,
                          &(struct rdb_pieces){relay_piece, &relay, find_template}, out);
}

void rdb_file_pieces(struct rdb_file *file, const struct rdb_pieces *pieces)
{
    const struct rdb_value *last = &file->entry.value;
    ASSERT(file->entry.kind == RDB_ENTRY_KEY && file->entry.outcome == RDB_OK);
    if (last->count_before != 0) {
        struct reader in = file->value_at;
        struct rdb_value again;
        take_value(file, &in, pieces, &again);
        rdb_value_deinit(&again);
    }
    if (last->count != 0) pieces->take(pieces->ctx, last);
}

static struct bytes take_text(struct rdb_file *file, struct reader *in)
{
    return rdb_take_string(in, file->limits.bytes_max, &file->scratch);
}

/* A module's data is a series of tagged numbers and strings. Its id holds its name, six bits to a letter. */
static void skip_module_data(struct rdb_file *file, struct reader *in, char out_name[10])
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    uint64_t id = rdb_take_length(in);
    for (unsigned i = 0; i < 9; i++) out_name[i] = letters[id >> (58 - 6 * i) & 63];
    for (uint64_t tag; (tag = rdb_take_length(in)) != RDB_TAG_END;) {
        if (tag <= RDB_TAG_UNSIGNED) rdb_take_length(in);
        else if (tag <= RDB_TAG_DOUBLE) reader_bytes(in, tag == RDB_TAG_FLOAT ? sizeof(float) : sizeof(double));
        else if (tag == RDB_TAG_STRING) take_text(file, in);
        else in->failed = true;
    }
}

static enum status take_key(struct rdb_file *file, struct reader *in, uint8_t type, struct error *err)
{
    struct rdb_entry *entry = &file->entry;
    entry->name = rdb_take_string(in, file->limits.bytes_max, &file->name);
    file->value_type = type;
    file->value_at = *in;
    struct reader ahead = *in;
    if (type == RDB_MODULE && !rdb_is_json_module(rdb_take_length(&ahead))) {
        skip_module_data(file, in, entry->module);
        entry->outcome = RDB_UNSUPPORTED;
        return ST_OK;
    }
    entry->outcome = take_value(file, in, NULL, &entry->value);
    if (!in->failed || entry->outcome == RDB_BAD_DATA) return ST_OK;
    return error_set(err, ST_UNSUPPORTED, "Cairn cannot read past the key \"%.*s\", of RDB type %u: it is %s",
                     (int)MIN(entry->name.n, SHOWN_BYTES), entry->name.n != 0 ? (const char *)entry->name.p : "", type,
                     entry->outcome == RDB_TOO_LARGE ? "too large" : "of a kind that Cairn lacks");
}

/* ---- the file ---- */

static enum status take_header(struct rdb_file *file, struct reader *in, struct error *err)
{
    char text[RDB_HEADER_BYTES + 1] = "";
    reader_take(in, text, RDB_HEADER_BYTES);
    size_t at = strncmp(text, "REDIS", 5) == 0 ? 5 : strncmp(text, "VALKEY", 6) == 0 ? 6 : 0;
    if (at == 0 || at + strspn(text + at, "0123456789") != RDB_HEADER_BYTES)
        return error_set(err, ST_CORRUPT, "it is not an RDB file");
    for (file->version = 0; at < RDB_HEADER_BYTES; at++)
        file->version = (uint16_t)(file->version * 10 + text[at] - '0');
    return rdb_knows_version(file->version)
               ? ST_OK
               : error_set(err, ST_VERSION, "Cairn does not know RDB version %u", file->version);
}

static void take_property(struct rdb_file *file, struct reader *in)
{
    bool names_database = bytes_equal(take_text(file, in), BYTES_LIT("repl-stream-db"));
    struct bytes value = take_text(file, in);
    if (names_database && !bytes_to_u64(value, &file->stream_database)) file->stream_database = 0;
}

static void take_template(struct rdb_file *file, struct reader *in)
{
    uint64_t number = rdb_take_length(in);
    const uint8_t *fields = in->p;
    for (uint64_t left = rdb_take_length(in); left != 0 && !in->failed; left--) take_text(file, in);
    in->failed |= number == UINT64_MAX;
    if (!in->failed && map_get(&file->templates, number + 1) == NULL)
        map_set(&file->templates, number + 1, (void *)fields);
}

/* Takes what stands between entries, or before a key. False: the opcode is something else. */
static bool take_prefix(struct rdb_file *file, struct reader *in, uint8_t opcode)
{
    char module[10];
    int64_t deadline_ms;
    switch (opcode) {
    case OPCODE_DATABASE: file->next.database = rdb_take_length(in); break;
    case OPCODE_PROPERTY: take_property(file, in); break;
    case OPCODE_MODULE_DATA: skip_module_data(file, in, module); break;
    case OPCODE_TEMPLATE: take_template(file, in); break;
    case OPCODE_NO_EVICTION: break;
    case OPCODE_IDLE_TIME: rdb_take_length(in); break;
    case OPCODE_FREQUENCY: reader_u8(in); break;
    case OPCODE_SIZES:
    case OPCODE_SLOT_SIZES:
        for (int left = opcode == OPCODE_SIZES ? 2 : 3; left != 0; left--) rdb_take_length(in);
        break;
    case OPCODE_DEADLINE_S:
    case OPCODE_DEADLINE_MS:
        deadline_ms = opcode == OPCODE_DEADLINE_S ? (int64_t)reader_u32(in) * 1000 : (int64_t)reader_u64(in);
        file->entry.deadline_ms = (uint64_t)MAX(deadline_ms, 1);
        break;
    default: return false;
    }
    return true;
}

enum status rdb_file_next(struct rdb_file *file, struct error *err)
{
    struct rdb_entry *entry = &file->entry;
    struct reader in = reader_of(file->all);
    unsigned long long offset = file->next.offset;
    rdb_value_deinit(&entry->value);
    *entry = (struct rdb_entry){.place = file->next};
    reader_bytes(&in, offset);
    enum status st = offset == 0 ? take_header(file, &in, err) : ST_OK;
    if (st != ST_OK) return st;
    uint8_t opcode = reader_u8(&in);
    while (take_prefix(file, &in, opcode)) opcode = reader_u8(&in);
    entry->database = file->next.database;
    entry->kind = opcode == OPCODE_EOF         ? RDB_ENTRY_END
                  : opcode == OPCODE_FUNCTIONS ? RDB_ENTRY_FUNCTIONS
                                               : RDB_ENTRY_KEY;
    if (opcode == OPCODE_FUNCTIONS) entry->name = take_text(file, &in);
    else if (opcode < OPCODE_FIRST) st = take_key(file, &in, opcode, err);
    else if (opcode != OPCODE_EOF)
        st = error_set(err, ST_UNSUPPORTED, "Cairn does not know the RDB opcode %u, after byte %llu", opcode, offset);
    if (st != ST_OK) return st;
    if (in.failed) return error_set(err, ST_CORRUPT, "it is damaged or cut short after byte %llu", offset);
    file->next.offset = file->all.n - reader_left(&in);
    count_progress(file, file->next.offset - offset);
    return ST_OK;
}

enum status rdb_file_verify(struct rdb_file *file, struct error *err)
{
    struct reader in = reader_of(file->all), content = reader_of(reader_bytes(&in, file->next.offset));
    uint64_t stated = file->version >= FIRST_VERSION_WITH_CHECKSUM ? reader_u64(&in) : 0, sum = 0;
    if (in.failed) return error_set(err, ST_CORRUPT, "it is cut short");
    if (!reader_done(&in)) return error_set(err, ST_CORRUPT, "it has bytes after its end, as an append-only file does");
    while (stated != 0 && reader_left(&content) != 0) {
        sum = rdb_checksum_after(sum, reader_bytes(&content, MIN(reader_left(&content), PROGRESS_BYTES)));
        count_progress(file, PROGRESS_BYTES);
    }
    return sum == stated ? ST_OK : error_set(err, ST_CORRUPT, "its checksum is wrong");
}

/* ---- writing ---- */

void rdb_file_put_header(struct buf *out, uint16_t version) { buf_printf(out, "REDIS%04u", version % 10000u); }

void rdb_file_put_database(struct buf *out, uint64_t database)
{
    buf_put_u8(out, OPCODE_DATABASE);
    rdb_put_length(out, database);
}

void rdb_file_put_key(struct buf *out, uint8_t type, struct bytes key, uint64_t deadline_ms)
{
    if (deadline_ms != 0) {
        buf_put_u8(out, OPCODE_DEADLINE_MS);
        buf_put_u64(out, deadline_ms);
    }
    buf_put_u8(out, type);
    rdb_put_length(out, key.n);
    buf_put_bytes(out, key);
}

void rdb_file_put_library(struct buf *out, struct bytes code)
{
    buf_put_u8(out, OPCODE_FUNCTIONS);
    rdb_put_length(out, code.n);
    buf_put_bytes(out, code);
}

bool rdb_file_take_library(struct reader *in, uint64_t bytes_max, struct buf *room, struct bytes *out_code)
{
    if (reader_u8(in) != OPCODE_FUNCTIONS) return false;
    *out_code = rdb_take_string(in, bytes_max, room);
    return !in->failed;
}

void rdb_file_put_end(struct buf *out) { buf_put_u8(out, OPCODE_EOF); }
