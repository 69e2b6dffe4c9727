/* cql_type.c - the types of CQL: their names, their relations to each other, and their form in the protocol.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cql/value/cql_type.h"

#include "base/status.h"
#include "scalar/value/scalar.h"

typedef const struct cql_type *type_pointer;
typedef const char *name_pointer;

/* Protocol 4 has no number for duration, and names this class as a custom type. */
#define DURATION_CLASS                "org.apache.cassandra.db.marshal.DurationType"

#define NATIVE(KIND, its_name, bytes) [CQL_##KIND] = {.kind = CQL_##KIND, .name = (its_name), .width = (bytes)}
static const struct cql_type natives[] = {
    NATIVE(ASCII, "ascii", 0),     NATIVE(BIGINT, "bigint", 8),       NATIVE(BLOB, "blob", 0),
    NATIVE(BOOLEAN, "boolean", 1), NATIVE(COUNTER, "counter", 8),     NATIVE(DECIMAL, "decimal", 0),
    NATIVE(DOUBLE, "double", 8),   NATIVE(FLOAT, "float", 4),         NATIVE(INT, "int", 4),
    NATIVE(UUID, "uuid", 16),      NATIVE(TIMESTAMP, "timestamp", 8), NATIVE(TEXT, "text", 0),
    NATIVE(VARINT, "varint", 0),   NATIVE(TIMEUUID, "timeuuid", 16),  NATIVE(INET, "inet", 0),
    NATIVE(DATE, "date", 4),       NATIVE(TIME, "time", 8),           NATIVE(SMALLINT, "smallint", 2),
    NATIVE(TINYINT, "tinyint", 1), NATIVE(DURATION, "duration", 0),
};

const struct cql_type *cql_native(enum cql_kind kind) { return &natives[kind]; }

const struct cql_type *cql_native_named(const char *name)
{
    if (strcmp(name, "varchar") == 0) return &natives[CQL_TEXT];
    for (size_t i = 0; i < ARRAY_COUNT(natives); i++)
        if (natives[i].name != NULL && strcmp(natives[i].name, name) == 0) return &natives[i];
    return NULL;
}

struct cql_type *cql_type_make(struct arena *arena, enum cql_kind kind, const struct cql_type *const *parts,
                               size_t count)
{
    struct cql_type *type = ARENA_NEW(arena, struct cql_type);
    *type = (struct cql_type){.kind = kind, .frozen = kind == CQL_TUPLE, .part_count = count};
    type->parts = ARENA_ARRAY(arena, type_pointer, count);
    for (size_t i = 0; i < count; i++) {
        type->parts[i] = parts[i];
        type->depth = MAX(type->depth, parts[i]->depth + 1);
        type->size += parts[i]->size + 1;
    }
    return type;
}

const struct cql_type *cql_type_frozen(struct arena *arena, const struct cql_type *type)
{
    if (!cql_is_multicell(type)) return type;
    struct cql_type *copy = arena_copy(arena, type, sizeof *type);
    copy->frozen = true;
    return copy;
}

bool cql_is_integer(const struct cql_type *type)
{
    enum cql_kind kind = type->kind;
    return kind == CQL_TINYINT || kind == CQL_SMALLINT || kind == CQL_INT || kind == CQL_BIGINT || kind == CQL_COUNTER;
}

bool cql_is_number(const struct cql_type *type)
{
    enum cql_kind kind = type->kind;
    return cql_is_integer(type) || kind == CQL_VARINT || kind == CQL_DECIMAL || kind == CQL_FLOAT || kind == CQL_DOUBLE;
}

bool cql_type_has_kind(const struct cql_type *type, enum cql_kind kind)
{
    for (size_t i = 0; i < type->part_count; i++)
        if (cql_type_has_kind(type->parts[i], kind)) return true;
    return type->kind == kind;
}

bool cql_type_uses(const struct cql_type *type, const char *user_type)
{
    for (size_t i = 0; i < type->part_count; i++)
        if (cql_type_uses(type->parts[i], user_type)) return true;
    return type->kind == CQL_UDT && strcmp(type->name, user_type) == 0;
}

int cql_type_field(const struct cql_type *type, const char *name)
{
    for (size_t i = 0; type->kind == CQL_UDT && i < type->part_count; i++)
        if (strcmp(type->field_names[i], name) == 0) return (int)i;
    return -1;
}

bool cql_type_accepts(const struct cql_type *to, const struct cql_type *from)
{
    enum cql_kind kind = from->kind;
    switch (to->kind) {
    case CQL_BLOB: return kind != CQL_COUNTER;
    case CQL_TEXT: return cql_is_string(from);
    case CQL_UUID: return kind == CQL_UUID || kind == CQL_TIMEUUID;
    case CQL_VARINT: return kind == CQL_VARINT || kind == CQL_INT || kind == CQL_BIGINT || kind == CQL_TIMESTAMP;
    case CQL_BIGINT:
    case CQL_TIMESTAMP: return kind == CQL_BIGINT || kind == CQL_TIMESTAMP;
    default: break;
    }
    if (kind != to->kind || from->part_count != to->part_count) return false;
    for (size_t i = 0; i < to->part_count; i++)
        if (to->parts[i]->kind != from->parts[i]->kind || !cql_type_accepts(to->parts[i], from->parts[i])) return false;
    return true;
}

const char *cql_quote_name(struct arena *arena, const char *name)
{
    if (*name >= 'a' && *name <= 'z' && name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_")] == 0) return name;
    char *quoted = arena_zalloc(arena, 2 * strlen(name) + 3), *at = quoted;
    *at++ = '"';
    for (; *name != 0; name++) {
        if (*name == '"') *at++ = '"';
        *at++ = *name;
    }
    *at = '"';
    return quoted;
}

static void put_name(struct arena *arena, const struct cql_type *type, struct buf *out)
{
    if (type->frozen) buf_put_text(out, "frozen<");
    if (type->name != NULL) {
        buf_put_text(out, cql_quote_name(arena, type->name));
    } else {
        buf_put_text(out, type->kind == CQL_LIST  ? "list<"
                          : type->kind == CQL_SET ? "set<"
                          : type->kind == CQL_MAP ? "map<"
                                                  : "tuple<");
        for (size_t i = 0; i < type->part_count; i++) {
            if (i > 0) buf_put_text(out, ", ");
            put_name(arena, type->parts[i], out);
        }
        buf_put_u8(out, '>');
    }
    if (type->frozen) buf_put_u8(out, '>');
}

const char *cql_type_name(struct arena *arena, const struct cql_type *type)
{
    struct buf text = {0};
    put_name(arena, type, &text);
    const char *name = arena_string(arena, buf_view(&text));
    buf_deinit(&text);
    return name;
}

static void put_string(const char *text, struct buf *out)
{
    buf_put_be16(out, (uint16_t)strlen(text));
    buf_put_text(out, text);
}

void cql_type_put(const struct cql_type *type, struct buf *out)
{
    buf_put_be16(out, type->kind == CQL_DURATION ? 0 : (uint16_t)type->kind);
    if (type->kind == CQL_DURATION) put_string(DURATION_CLASS, out);
    if (type->kind == CQL_UDT) {
        put_string(type->keyspace, out);
        put_string(type->name, out);
    }
    if (type->kind == CQL_UDT || type->kind == CQL_TUPLE) buf_put_be16(out, (uint16_t)type->part_count);
    for (size_t i = 0; i < type->part_count; i++) {
        if (type->kind == CQL_UDT) put_string(type->field_names[i], out);
        cql_type_put(type->parts[i], out);
    }
}

static const char *read_string(struct arena *arena, struct reader *in)
{
    return arena_string(arena, reader_bytes(in, reader_be16(in)));
}

static const struct cql_type *read_type(struct arena *arena, struct reader *in, size_t depth)
{
    unsigned kind = reader_be16(in);
    if (kind == 0) return strcmp(read_string(arena, in), DURATION_CLASS) == 0 ? &natives[CQL_DURATION] : NULL;
    if (kind < ARRAY_COUNT(natives)) return natives[kind].name != NULL ? &natives[kind] : NULL;
    const char *keyspace = kind == CQL_UDT ? read_string(arena, in) : NULL;
    const char *name = kind == CQL_UDT ? read_string(arena, in) : NULL;
    size_t count = kind == CQL_LIST || kind == CQL_SET    ? 1
                   : kind == CQL_MAP                      ? 2
                   : kind == CQL_UDT || kind == CQL_TUPLE ? reader_be16(in)
                                                          : 0;
    if (count == 0 || count > reader_left(in) || depth == CQL_TYPE_DEPTH_MAX) return NULL;
    type_pointer *parts = ARENA_ARRAY(arena, type_pointer, count);
    name_pointer *field_names = ARENA_ARRAY(arena, name_pointer, count);
    for (size_t i = 0; i < count; i++) {
        if (kind == CQL_UDT) field_names[i] = read_string(arena, in);
        parts[i] = read_type(arena, in, depth + 1);
        if (parts[i] == NULL) return NULL;
    }
    struct cql_type *type = cql_type_make(arena, (enum cql_kind)kind, parts, count);
    type->keyspace = keyspace;
    type->name = name;
    type->field_names = field_names;
    return type;
}

const struct cql_type *cql_type_read(struct arena *arena, struct bytes option)
{
    struct reader in = reader_of(option);
    const struct cql_type *type = read_type(arena, &in, 0);
    return type != NULL && reader_done(&in) && type->size <= CQL_TYPE_SIZE_MAX ? type : NULL;
}
