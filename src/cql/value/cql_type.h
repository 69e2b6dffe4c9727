/* cql_type.h - the types of CQL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: types are immutable. Native types are static, and the others lie in the arena that made them.
 * Threading: pure. */
#ifndef CAIRN_CQL_VALUE_CQL_TYPE_H
#define CAIRN_CQL_VALUE_CQL_TYPE_H

#include "base/arena.h"

enum {
    CQL_TYPE_DEPTH_MAX = 32,
    CQL_TYPE_SIZE_MAX = 4096, /* of the types that one type is made of, counted at every place where they occur */
};

/* The numbers are those of the native protocol, and they are stored. */
enum cql_kind {
    CQL_ASCII = 0x01,
    CQL_BIGINT,
    CQL_BLOB,
    CQL_BOOLEAN,
    CQL_COUNTER,
    CQL_DECIMAL,
    CQL_DOUBLE,
    CQL_FLOAT,
    CQL_INT,
    CQL_TIMESTAMP = 0x0b,
    CQL_UUID,
    CQL_TEXT,
    CQL_VARINT,
    CQL_TIMEUUID,
    CQL_INET,
    CQL_DATE,
    CQL_TIME,
    CQL_SMALLINT,
    CQL_TINYINT,
    CQL_DURATION,
    CQL_LIST = 0x20,
    CQL_MAP,
    CQL_SET,
    CQL_UDT = 0x30,
    CQL_TUPLE,
};

struct cql_type {
    const char *name, *keyspace;   /* a native type has only a name, and a collection or tuple has neither */
    const struct cql_type **parts; /* the element; the key and the value; or the fields */
    const char **field_names;
    size_t part_count;
    size_t width;       /* of a value, in bytes; 0: it varies */
    size_t depth, size; /* see the limits above; 0 for a native type */
    enum cql_kind kind;
    bool frozen;
};

const struct cql_type *cql_native(enum cql_kind kind);
const struct cql_type *cql_native_named(const char *name); /* or NULL */
/* The parts are copied. The caller checks the limits. */
struct cql_type *cql_type_make(struct arena *arena, enum cql_kind kind, const struct cql_type *const *parts,
                               size_t count);
const struct cql_type *cql_type_frozen(struct arena *arena, const struct cql_type *type);

static inline bool cql_is_native(const struct cql_type *type) { return type->kind < CQL_LIST; }
static inline bool cql_is_collection(const struct cql_type *type)
{
    return type->kind >= CQL_LIST && type->kind <= CQL_SET;
}
/* Its elements or fields can be written one by one. */
static inline bool cql_is_multicell(const struct cql_type *type) { return !cql_is_native(type) && !type->frozen; }
static inline bool cql_is_string(const struct cql_type *type)
{
    return type->kind == CQL_TEXT || type->kind == CQL_ASCII;
}
bool cql_is_integer(const struct cql_type *type); /* of a fixed width */
bool cql_is_number(const struct cql_type *type);
/* The type of an item that cql_split gives. */
static inline const struct cql_type *cql_item_type(const struct cql_type *type, size_t position)
{
    return type->parts[position % type->part_count];
}

bool cql_type_has_kind(const struct cql_type *type, enum cql_kind kind);
bool cql_type_uses(const struct cql_type *type, const char *user_type);
int cql_type_field(const struct cql_type *type, const char *name); /* its position, or -1 */
/* Whether every value of `from` is, as it stands, a value of `to`. */
bool cql_type_accepts(const struct cql_type *to, const struct cql_type *from);

const char *cql_type_name(struct arena *arena, const struct cql_type *type); /* as CQL spells it */
const char *cql_quote_name(struct arena *arena, const char *name);           /* in double quotes, if it needs them */

/* The [option] of the native protocol. It does not say what is frozen. */
void cql_type_put(const struct cql_type *type, struct buf *out);
const struct cql_type *cql_type_read(struct arena *arena, struct bytes option); /* NULL if it is malformed */

#endif
