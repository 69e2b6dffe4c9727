/* avro.c - a header with the schema, then compressed blocks of records.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Avro's own C library is not used, as it can neither bound its memory nor be interrupted. */
#include "format/avro.h"

#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#include "base/status.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/jsonb_access.h"

enum { SYNC_BYTES = 16, BLOCK_BYTES_MAX = 64 << 20, SCHEMA_BYTES_MAX = 1 << 20, NESTING_MAX = 32 };

enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING,
    AVRO_FIXED,
    AVRO_ENUM,
    AVRO_RECORD,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION
};

struct avro_type {
    enum avro_kind kind;
    int64_t size; /* of AVRO_FIXED */
    struct avro_member *members;
    size_t count;
    struct bytes name; /* without its namespace */
    const struct avro_type *earlier_named;
};

struct avro_member {
    struct bytes key;
    const struct avro_type *type;
};

struct avro_reader {
    struct sql_context *context;
    const struct avro_type *last_named, *root;
    struct bytes codec, stored, plain; /* the last two of the current block */
    struct reader in;
    struct jsonb_writer out;
};

static bool damaged(struct sql_context *context, const char *what)
{
    return sql_fail(context->error, "22P04", "the Avro data is damaged: %s", what);
}

/* ---- the schema ---- */

static struct bytes short_name(struct bytes node)
{
    struct bytes name = jsonb_text(node);
    const uint8_t *dot = memrchr(name.p, '.', name.n);
    return dot != NULL ? bytes_of(dot + 1, name.n - (size_t)(dot + 1 - name.p)) : name;
}

static const struct avro_type *read_type(struct avro_reader *r, struct bytes node, unsigned depth);

static bool read_members(struct avro_reader *r, struct avro_type *type, struct bytes list, unsigned depth)
{
    bool is_list = type->kind == AVRO_RECORD || type->kind == AVRO_UNION;
    if (is_list && jsonb_kind(list) != JSON_KIND_ARRAY) return false;
    type->count = is_list ? jsonb_count(list) : 1;
    type->members = ARENA_ARRAY(r->context->arena, struct avro_member, type->count);
    for (size_t i = 0; i < type->count; i++) {
        struct bytes node = is_list ? jsonb_at(list, i) : list;
        int64_t id;
        type->members[i].key = jsonb_integer(jsonb_get(node, "field-id"), &id)
                                   ? bytes_str(arena_printf(r->context->arena, "%lld", (long long)id))
                                   : short_name(jsonb_get(node, "name"));
        type->members[i].type = read_type(r, type->kind == AVRO_RECORD ? jsonb_get(node, "type") : node, depth + 1);
        if (type->members[i].type == NULL) return false;
    }
    return true;
}

/* A type gets its name only once it is complete, so none contains itself. NULL: it is malformed. */
static const struct avro_type *read_type(struct avro_reader *r, struct bytes node, unsigned depth)
{
    static const char *const kinds[] = {"null",   "boolean", "int",  "long",   "float", "double", "bytes",
                                        "string", "fixed",   "enum", "record", "array", "map"};
    if (depth > NESTING_MAX) return NULL;
    struct bytes word = jsonb_kind(node) == JSON_KIND_OBJECT ? jsonb_get(node, "type") : node;
    if (jsonb_kind(node) == JSON_KIND_OBJECT && jsonb_is_container(word)) return read_type(r, word, depth + 1);
    struct avro_type *type = ARENA_NEW(r->context->arena, struct avro_type);
    while (type->kind < AVRO_UNION && !bytes_equal(short_name(word), bytes_str(kinds[type->kind]))) type->kind++;
    if (type->kind == AVRO_UNION && jsonb_kind(node) != JSON_KIND_ARRAY) {
        const struct avro_type *named = r->last_named;
        for (unsigned left = 1000; named != NULL && !bytes_equal(named->name, short_name(word)); left--)
            named = left > 0 ? named->earlier_named : NULL;
        return named;
    }
    if (type->kind == AVRO_FIXED && (!jsonb_integer(jsonb_get(node, "size"), &type->size) || type->size < 0))
        return NULL;
    const char *inner = type->kind == AVRO_RECORD ? "fields" : type->kind == AVRO_ARRAY ? "items" : "values";
    if (type->kind >= AVRO_RECORD &&
        !read_members(r, type, type->kind == AVRO_UNION ? node : jsonb_get(node, inner), depth))
        return NULL;
    if (type->kind < AVRO_FIXED || type->kind > AVRO_RECORD) return type;
    type->name = short_name(jsonb_get(node, "name"));
    type->earlier_named = r->last_named;
    return r->last_named = type;
}

/* ---- values ---- */

static int64_t read_long(struct reader *in)
{
    uint64_t zigzag = reader_varint(in);
    return (int64_t)(zigzag >> 1) ^ -(int64_t)(zigzag & 1);
}

static struct bytes read_string(struct reader *in) { return reader_bytes(in, (size_t)read_long(in)); }

/* The items of an array or a map come in blocks, up to an empty one. A negative count is followed by a size. */
static bool has_next_item(struct reader *in, uint64_t *left)
{
    if (*left == 0) {
        int64_t count = read_long(in);
        if (count < 0) read_long(in);
        *left = count < 0 ? -(uint64_t)count : (uint64_t)count;
    }
    return !in->failed && (*left)-- != 0;
}

/* Items that take no bytes could go on without end, but what they write does not. */
static bool read_value(struct avro_reader *r, const struct avro_type *type, unsigned depth)
{
    struct reader *in = &r->in;
    if (in->failed || depth > NESTING_MAX || r->out.bytes.n > BLOCK_BYTES_MAX / 4)
        return damaged(r->context, "a record does not fit its schema");
    if (!sql_work(r->context, 32)) return false;
    switch (type->kind) {
    case AVRO_NULL: jsonb_put_constant(&r->out, JSON_KIND_NULL); return true;
    case AVRO_BOOLEAN: jsonb_put_constant(&r->out, reader_u8(in) != 0 ? JSON_KIND_TRUE : JSON_KIND_FALSE); return true;
    case AVRO_INT:
    case AVRO_LONG:
    case AVRO_ENUM: jsonb_put_number(&r->out, value_int(read_long(in))); return true;
    case AVRO_FLOAT: jsonb_put_string(&r->out, reader_bytes(in, sizeof(float))); return true;
    case AVRO_DOUBLE: jsonb_put_string(&r->out, reader_bytes(in, sizeof(double))); return true;
    case AVRO_FIXED: jsonb_put_string(&r->out, reader_bytes(in, (size_t)type->size)); return true;
    case AVRO_BYTES:
    case AVRO_STRING: jsonb_put_string(&r->out, read_string(in)); return true;
    case AVRO_UNION: {
        uint64_t choice = (uint64_t)read_long(in);
        return choice < type->count ? read_value(r, type->members[choice].type, depth + 1)
                                    : damaged(r->context, "a union has no such choice");
    }
    default: break;
    }
    struct jsonb_container container = jsonb_open(&r->out,
                                                  type->kind == AVRO_ARRAY ? JSON_KIND_ARRAY : JSON_KIND_OBJECT);
    uint64_t left = 0;
    for (size_t i = 0; type->kind == AVRO_RECORD ? i < type->count : has_next_item(in, &left); i++) {
        jsonb_member(&r->out, type->kind == AVRO_RECORD ? type->members[i].key
                              : type->kind == AVRO_MAP  ? read_string(in)
                                                        : BYTES_LIT(""));
        if (!read_value(r, type->members[type->kind == AVRO_RECORD ? i : 0].type, depth + 1)) return false;
    }
    jsonb_close(&r->out, container);
    return true;
}

/* ---- blocks ---- */

enum inflation { INFLATED, TOO_SMALL, DAMAGED };

static enum inflation inflate_into(const struct avro_reader *r, uint8_t *out, size_t *size)
{
    struct bytes stored = r->stored;
    if (bytes_equal(r->codec, BYTES_LIT("zstandard"))) {
        size_t made = ZSTD_decompress(out, *size, stored.p, stored.n);
        *size = made;
        return !ZSTD_isError(made)                                      ? INFLATED
               : ZSTD_getErrorCode(made) == ZSTD_error_dstSize_tooSmall ? TOO_SMALL
                                                                        : DAMAGED;
    }
    if (bytes_equal(r->codec, BYTES_LIT("snappy"))) { /* a checksum follows */
        if (stored.n < 4) return DAMAGED;
        snappy_status status = snappy_uncompress((const char *)stored.p, stored.n - 4, (char *)out, size);
        if (status != SNAPPY_OK) return status == SNAPPY_BUFFER_TOO_SMALL ? TOO_SMALL : DAMAGED;
        return crc32(0, out, (uInt)*size) == get_be32(stored.p + stored.n - 4) ? INFLATED : DAMAGED;
    }
    z_stream stream = {.next_in = (Bytef *)stored.p, .avail_in = (uInt)stored.n, .avail_out = (uInt)*size};
    stream.next_out = out;
    if (inflateInit2(&stream, -MAX_WBITS) != Z_OK) return DAMAGED;
    int result = inflate(&stream, Z_FINISH);
    inflateEnd(&stream);
    *size -= stream.avail_out;
    return result == Z_STREAM_END ? INFLATED : stream.avail_out == 0 ? TOO_SMALL : DAMAGED;
}

/* A block does not state its plain size, so the room grows until it fits. */
static bool inflate_block(struct sql_context *context, void *ctx)
{
    struct avro_reader *r = ctx;
    struct arena_mark mark = arena_mark(context->arena);
    for (size_t room = MIN(16 * r->stored.n + 1024, (size_t)BLOCK_BYTES_MAX);;
         room = MIN(8 * room, (size_t)BLOCK_BYTES_MAX)) {
        if (!arena_check(context->arena, room, context->error)) return false;
        uint8_t *plain = arena_alloc(context->arena, room);
        size_t size = room;
        enum inflation result = inflate_into(r, plain, &size);
        r->plain = bytes_of(plain, size);
        if (result != TOO_SMALL) return result == INFLATED || damaged(context, "a block can't be decompressed");
        if (room == BLOCK_BYTES_MAX)
            return sql_fail(context->error, "54000", "an Avro block is larger than %d MiB", BLOCK_BYTES_MAX >> 20);
        arena_release(context->arena, mark);
    }
}

static bool read_block(struct avro_reader *r, int64_t records, bool (*each)(void *ctx, struct bytes record), void *ctx)
{
    struct sql_context *context = r->context;
    r->plain = r->stored;
    if (!bytes_equal(r->codec, BYTES_LIT("null")) && !heavy_run_if_large(context, 16 * r->stored.n, inflate_block, r))
        return false;
    if (records < 0 || (uint64_t)records > r->plain.n) return damaged(context, "a block is too short for its records");
    r->in = reader_of(r->plain);
    struct arena_mark mark = arena_mark(context->arena);
    for (; records > 0; records--) {
        struct value record;
        r->out = (struct jsonb_writer){0};
        bool ok = read_value(r, r->root, 0) && (!r->in.failed || damaged(context, "a record is cut short"));
        if (!jsonb_finish(context, ok, &r->out, &record) || !each(ctx, value_view(record))) return false;
        arena_release(context->arena, mark);
    }
    return reader_done(&r->in) || damaged(context, "a block is longer than its records");
}

static bool read_header(struct avro_reader *r, struct reader *in)
{
    static const char *const codecs[] = {"null", "deflate", "snappy", "zstandard"};
    struct bytes text = {0};
    struct value schema;
    if (!bytes_equal(reader_bytes(in, 4), BYTES_LIT("Obj\x01"))) return damaged(r->context, "this is not an Avro file");
    for (uint64_t left = 0; has_next_item(in, &left);) {
        struct bytes key = read_string(in), value = read_string(in);
        if (bytes_equal(key, BYTES_LIT("avro.schema"))) text = value;
        if (bytes_equal(key, BYTES_LIT("avro.codec"))) r->codec = value;
        if (!sql_work(r->context, 16)) return false;
    }
    if (in->failed || text.n == 0 || text.n > SCHEMA_BYTES_MAX) return damaged(r->context, "the header can't be read");
    if (!heavy_value_from(r->context, TYPE_JSONB, -1, false, text, &schema))
        return !sql_error_is_about_resources(r->context->error) && damaged(r->context, "the schema is not JSON");
    r->root = read_type(r, value_view(schema), 0);
    if (r->root == NULL) return damaged(r->context, "the schema is malformed");
    for (size_t i = 0; i < ARRAY_COUNT(codecs); i++)
        if (bytes_equal(r->codec, bytes_str(codecs[i]))) return true;
    return sql_unsupported(r->context->error, "Avro with a codec other than deflate, snappy or zstandard");
}

bool avro_read(struct sql_context *context, struct bytes file, bool (*each)(void *ctx, struct bytes record), void *ctx)
{
    struct avro_reader r = {context, .codec = BYTES_LIT("null")};
    struct reader in = reader_of(file);
    if (!read_header(&r, &in)) return false;
    struct bytes sync = reader_bytes(&in, SYNC_BYTES);
    struct arena_mark mark = arena_mark(context->arena);
    while (!reader_done(&in)) {
        int64_t records = read_long(&in);
        r.stored = read_string(&in);
        if (!bytes_equal(reader_bytes(&in, SYNC_BYTES), sync) || in.failed)
            return damaged(context, "a block is cut short");
        if (!read_block(&r, records, each, ctx) || !sql_work(context, 1024)) return false;
        arena_release(context->arena, mark);
    }
    return true;
}
