/* type.h - SQL types.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a type is its PostgreSQL oid (uint32_t). A modifier such as the 10 of varchar(10) travels beside it as
 *             an int32_t in PostgreSQL's encoding, -1 for none.
 * Threading:  pure.
 * Invariants: user types are enums. An enum has an even oid of at least TYPE_FIRST_USER, and its array type has the
 *             next oid, so that values are compared, hashed and stored without a look at the schema. */
#ifndef CAIRN_QUERY_VALUE_TYPE_H
#define CAIRN_QUERY_VALUE_TYPE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "query/value/error.h"

enum {
    TYPE_NONE = 0,
    TYPE_BOOL = 16,
    TYPE_BYTEA = 17,
    TYPE_CHAR = 18, /* "char", one byte; char(n) is TYPE_BPCHAR */
    TYPE_NAME = 19,
    TYPE_INT8 = 20,
    TYPE_INT2 = 21,
    TYPE_INT2VECTOR = 22,
    TYPE_INT4 = 23,
    TYPE_REGPROC = 24,
    TYPE_TEXT = 25,
    TYPE_OID = 26,
    TYPE_TID = 27,
    TYPE_XID = 28,
    TYPE_CID = 29,
    TYPE_OIDVECTOR = 30,
    TYPE_JSON = 114,
    TYPE_PG_NODE_TREE = 194, /* holds the SQL text of an expression */
    TYPE_CIDR = 650,
    TYPE_FLOAT4 = 700,
    TYPE_FLOAT8 = 701,
    TYPE_UNKNOWN = 705, /* a quoted literal, NULL or a parameter whose type is not yet known */
    TYPE_INET = 869,
    TYPE_ACLITEM = 1033,
    TYPE_BPCHAR = 1042,
    TYPE_VARCHAR = 1043,
    TYPE_DATE = 1082,
    TYPE_TIME = 1083,
    TYPE_TIMESTAMP = 1114,
    TYPE_TIMESTAMPTZ = 1184,
    TYPE_INTERVAL = 1186,
    TYPE_TIMETZ = 1266,
    TYPE_NUMERIC = 1700,
    TYPE_REGPROCEDURE = 2202,
    TYPE_REGOPER = 2203,
    TYPE_REGOPERATOR = 2204,
    TYPE_REGCLASS = 2205,
    TYPE_REGTYPE = 2206,
    TYPE_RECORD = 2249,
    TYPE_CSTRING = 2275,
    TYPE_VOID = 2278,
    TYPE_INTERNAL = 2281, /* no value has it, but tools look for it in pg_type */
    TYPE_UUID = 2950,
    TYPE_JSONB = 3802,
    TYPE_REGNAMESPACE = 4089,
    TYPE_REGROLE = 4096,

    /* Only in the signatures of functions. */
    TYPE_ANY = 2276,
    TYPE_ANYARRAY = 2277,
    TYPE_ANYELEMENT = 2283,
    TYPE_ANYNONARRAY = 2776,
    TYPE_ANYENUM = 3500,
    TYPE_ANYCOMPATIBLE = 5077,
    TYPE_ANYCOMPATIBLEARRAY = 5078,

    /* The array types that code names; type_array_of gives the others. */
    TYPE_BOOL_ARRAY = 1000,
    TYPE_CHAR_ARRAY = 1002,
    TYPE_NAME_ARRAY = 1003,
    TYPE_INT2_ARRAY = 1005,
    TYPE_INT4_ARRAY = 1007,
    TYPE_TEXT_ARRAY = 1009,
    TYPE_INT8_ARRAY = 1016,
    TYPE_FLOAT4_ARRAY = 1021,
    TYPE_FLOAT8_ARRAY = 1022,
    TYPE_OID_ARRAY = 1028,
    TYPE_ACLITEM_ARRAY = 1034,
    TYPE_RECORD_ARRAY = 2287,

    TYPE_FIRST_USER = 16384,
};

/* How a type's values lie in struct value, and so how they compare. */
enum representation {
    REPR_INTEGER, /* .i: bool, the integers, oid types, date (days), time and timestamps (microseconds); epoch 2000-01-01 */
    REPR_FLOAT,    /* .f: float4 (rounded to float), float8; an enum (its label's sort order) */
    REPR_NUMERIC,  /* numeric.h */
    REPR_BYTES,    /* .p and .n, ordered by bytes: text types, bytea, uuid, json, inet */
    REPR_PADDED,   /* the same, but trailing spaces do not count: char(n) */
    REPR_INTERVAL, /* datetime.h */
    REPR_JSONB,    /* jsonb.h */
    REPR_ARRAY,    /* array.h; also int2vector and oidvector */
    REPR_RECORD,   /* array.h */
};

/* A built-in type that is not an array type. */
struct type_info {
    uint32_t oid;
    uint32_t array_oid;   /* or TYPE_NONE */
    const char *name;     /* pg_type.typname: "int4" */
    const char *sql_name; /* as messages and format_type spell it: "integer" */
    int16_t length;       /* pg_type.typlen */
    char category;        /* pg_type.typcategory */
    bool preferred;       /* within its category */
    enum representation representation;
};

const struct type_info *type_info(uint32_t type);   /* NULL for array types, enums and unknown oids */
const struct type_info *type_info_at(size_t index); /* lists them; NULL past the end */

/* Finds a built-in type by its pg_type name ("int4", "_text"), as the parser gives it. TYPE_NONE if there is none. */
uint32_t type_by_name(const char *name);
/* True for a type that PostgreSQL has and Cairn lacks ("tsvector"): the caller reports 0A000 instead of 42704. */
bool type_name_is_unsupported(const char *name);

static inline bool type_is_enum(uint32_t type) { return type >= TYPE_FIRST_USER && type % 2 == 0; }
bool type_exists(uint32_t type);       /* built in, or in the range of user types */
uint32_t type_element(uint32_t type);  /* TYPE_NONE unless it is an array type, int2vector or oidvector */
uint32_t type_array_of(uint32_t type); /* TYPE_NONE if it has no array type */
static inline bool type_is_array(uint32_t type) { return type_element(type) != TYPE_NONE; }
enum representation type_representation(uint32_t type);
char type_category(uint32_t type);
int16_t type_length(uint32_t type);     /* for RowDescription */
bool type_is_ordered(uint32_t type);    /* it has = and <, so it can be sorted, grouped and indexed; json has not */
bool type_is_collatable(uint32_t type); /* COLLATE applies to it */

/* Turns the numbers of `numeric(10, 2)` into a modifier. For interval they are the parser's: field mask, precision. */
bool type_modifier(uint32_t type, const int32_t *numbers, size_t count, int32_t *out, struct sql_error *error);

struct sql_context;
/* As format_type: "character varying(10)", "integer[]". The text lives in the context's arena. */
const char *type_format(struct sql_context *context, uint32_t type, int32_t modifier);

#endif
