/* cql_value.h - the values of CQL, and the cells that store them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a value is the bytes that the native protocol has for it; p == NULL is null. As in Cassandra, a value of
 *             almost any type may also be empty, which is not null.
 * Ownership:  results point into the arguments or the arena.
 * Threading:  pure.
 * Errors:     false, with SQLSTATE 22023. What cannot fail is safe on any bytes, but expects checked values. */
#ifndef CAIRN_CQL_VALUE_CQL_VALUE_H
#define CAIRN_CQL_VALUE_CQL_VALUE_H

#include "cql/value/cql_type.h"
#include "scalar/value/value.h"

#define cql_invalid(error, ...) sql_fail(error, "22023", __VA_ARGS__)
#define CQL_NULL                ((struct bytes){0})
#define CQL_DATE_EPOCH          (INT64_C(1) << 31) /* the value of 1970-01-01 */

/* The value of a marker that the client left unset. */
extern const uint8_t cql_unset_mark;
#define CQL_UNSET bytes_of(&cql_unset_mark, 0)
static inline bool cql_is_unset(struct bytes value) { return value.p == &cql_unset_mark; }

enum {
    CQL_NUMBER_BYTES_MAX = 4096, /* of a varint or decimal: some 9,800 digits */
    CQL_INDEX_KEY_BYTES = 512,   /* longer keys are cut, so a match in an index must be checked */
};

/* ---- scalars (cql_value.c) ---- */

struct cql_duration {
    int64_t months, days, nanoseconds;
};

struct bytes cql_copy(struct arena *arena, struct bytes value);
struct bytes cql_take(struct arena *arena, struct buf *buffer); /* frees the buffer; the result is not null */
int64_t cql_integer(struct bytes value);                        /* of the last 8 bytes, with the sign of the first */
struct bytes cql_of_integer(struct arena *arena, int64_t number, size_t width);
double cql_real(struct bytes value); /* of a float or a double */
struct bytes cql_of_real(struct arena *arena, double number, size_t width);
bool cql_duration_read(struct bytes value, struct cql_duration *out);
struct bytes cql_of_duration(struct arena *arena, struct cql_duration duration);
int64_t cql_timeuuid_ms(struct bytes uuid);
struct bytes cql_of_timeuuid(struct arena *arena, int64_t unix_ms, unsigned ticks, uint64_t low_half);

/* ---- collections, tuples and user types ---- */

/* The elements of a list or set, the keys and values of a map in turn, or every field. Null has no elements. */
struct cql_items {
    struct bytes *at;
    size_t count;
};
struct cql_items cql_split(struct arena *arena, const struct cql_type *type, struct bytes value);
struct bytes cql_join(struct arena *arena, const struct cql_type *type, struct cql_items items);
/* Searches a collection in place for the first item at `part` (0: an element or key; 1: a map's value) that equals `wanted`.
 * Returns that element, or that entry's value; null if there is none. */
struct bytes cql_find(const struct cql_type *type, struct bytes collection, size_t part, struct bytes wanted);
/* Sorts a set or map. Of equal keys the last stays. */
void cql_sort(struct arena *arena, const struct cql_type *type, struct cql_items *items);
static inline size_t cql_stride(const struct cql_type *type) { return type->kind == CQL_MAP ? 2 : 1; }

/* Checks a value that a client has sent, and sorts the sets and maps in it. */
bool cql_check(struct sql_context *context, const struct cql_type *type, struct bytes value, struct bytes *out);

/* ---- order ---- */

/* Appends bytes that sort as Cassandra sorts the values. None is a prefix of another, or begins with 0x00 or 0xff. */
void cql_put_key(const struct cql_type *type, struct bytes value, bool descending, struct buf *out);
int cql_compare(const struct cql_type *type, struct bytes a, struct bytes b); /* null is the least */
int64_t cql_token(struct bytes partition_key);                                /* as Murmur3Partitioner */

/* ---- the protocol's notation ---- */

void cql_put_string(const char *text, struct buf *out);
void cql_put_value(struct bytes value, struct buf *out);

/* ---- cells (cql_cell.c). Times are Unix seconds, and an expiry of 0 is never. ---- */

struct cql_cell {
    struct bytes value;
    int64_t expiry;      /* of the part that lives longest */
    int64_t *expiries;   /* of each element, map entry or field, if they differ; else NULL */
    struct bytes stamps; /* see cql_history.h; also without a value. Cluster version 2 wrote none */
};
static inline bool cql_is_live(int64_t expiry, int64_t now) { return expiry == 0 || expiry > now; }
static inline int64_t cql_later_expiry(int64_t a, int64_t b) { return a == 0 || b == 0 ? 0 : a > b ? a : b; }

/* Leaves out what has expired. */
struct cql_cell cql_cell_read(struct arena *arena, const struct cql_type *type, struct value stored, int64_t now);
struct value cql_cell_store(struct arena *arena, const struct cql_type *type, struct cql_cell cell);
/* The stored cell without its stamps, and with each part either expired for ever or lasting for ever, as it is now. Both lower
 * *until, unless that is earlier and not 0, to the next expiry. The second is cql_is_live. */
struct value cql_cell_at(struct arena *arena, struct value stored, int64_t now, int64_t *until);
bool cql_note_expiry(int64_t expiry, int64_t now, int64_t *until);
/* Of a column that is not frozen; without any element or field it is null. */
struct cql_cell cql_cell_of_items(struct arena *arena, const struct cql_type *type, struct cql_items items,
                                  int64_t *expiries);

/* What of a column a secondary index holds. These numbers are stored. */
enum cql_index_target { CQL_INDEX_WHOLE, CQL_INDEX_VALUES, CQL_INDEX_KEYS, CQL_INDEX_ENTRIES };
/* `key` is used for keys and entries, and `value` for all but keys. */
struct bytes cql_index_key(struct arena *arena, const struct cql_type *type, enum cql_index_target target,
                           struct bytes key, struct bytes value);

/* ---- text (cql_text.c, cql_json.c) ---- */

/* Both are for native types. */
bool cql_from_text(struct sql_context *context, const struct cql_type *type, struct bytes text, struct bytes *out);
void cql_put_text(const struct cql_type *type, struct bytes value, struct buf *out);
/* Appends the digits of a varint, with its sign. */
void cql_put_digits(struct bytes varint, struct buf *out);

bool cql_from_json(struct sql_context *context, const struct cql_type *type, struct bytes text, struct bytes *out);
void cql_put_json(struct arena *arena, const struct cql_type *type, struct bytes value, struct buf *out);
/* A key of a JSON object as the name of a column or field: in lower case, unless it has double quotes of its own. */
bool cql_name_from_json(struct sql_context *context, struct bytes quoted, const char **out);

/* ---- SQL (cql_sql.c) ---- */

const char *cql_sql_type(const struct cql_type *type); /* the type that SQL sees */

#endif
