/* type.h - SQL types.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a type is its PostgreSQL oid (uint32_t). A modifier such as the 10 of varchar(10) travels beside it as
 *             an int32_t in PostgreSQL's encoding, -1 for none.
 * Threading:  pure.
 * Invariants: the oid of a user's type tells its kind, so that values are compared, hashed and stored without a look at
 *             the schema. It is even, and its array type has the next oid. Enums begin at TYPE_FIRST_USER, and the
 *             types of rows at TYPE_FIRST_ROW. A domain is its base type with a modifier below -1. */
#ifndef CAIRN_SCALAR_VALUE_TYPE_H
#define CAIRN_SCALAR_VALUE_TYPE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "scalar/value/error.h"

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
    TYPE_POINT = 600,
    TYPE_MACADDR8 = 774,
    TYPE_MONEY = 790,
    TYPE_MACADDR = 829,
    TYPE_BIT = 1560,
    TYPE_VARBIT = 1562,
    TYPE_REFCURSOR = 1790,
    TYPE_TRIGGER = 2279,
    TYPE_PG_LSN = 3220,
    TYPE_TSVECTOR = 3614,
    TYPE_TSQUERY = 3615,
    TYPE_REGCONFIG = 3734,
    TYPE_REGDICTIONARY = 3769,
    TYPE_JSONPATH = 4072,
    TYPE_REGCOLLATION = 4191,
    TYPE_XID8 = 5069,
    TYPE_INT4RANGE = 3904,
    TYPE_NUMRANGE = 3906,
    TYPE_TSRANGE = 3908,
    TYPE_TSTZRANGE = 3910,
    TYPE_DATERANGE = 3912,
    TYPE_INT8RANGE = 3926,
    TYPE_INT4MULTIRANGE = 4451,
    TYPE_NUMMULTIRANGE = 4532,
    TYPE_TSMULTIRANGE = 4533,
    TYPE_TSTZMULTIRANGE = 4534,
    TYPE_DATEMULTIRANGE = 4535,
    TYPE_INT8MULTIRANGE = 4536,

    /* The types of extensions have no fixed oids in PostgreSQL. Here they have, and the next is that of the array. */
    TYPE_CITEXT = 16000,
    TYPE_HSTORE = 16002,
    TYPE_VECTOR = 16004,
    TYPE_LTREE = 16006,
    TYPE_LQUERY = 16008,
    TYPE_CUBE = 16030,

    /* Only in the signatures of functions. */
    TYPE_ANY = 2276,
    TYPE_ANYARRAY = 2277,
    TYPE_ANYELEMENT = 2283,
    TYPE_ANYNONARRAY = 2776,
    TYPE_ANYENUM = 3500,
    TYPE_ANYRANGE = 3831,
    TYPE_ANYMULTIRANGE = 4537,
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
    TYPE_FIRST_RANGE = 1 << 29, /* users' range types (range.h); the oids of all other objects are lower */
    TYPE_AFTER_RANGES = TYPE_FIRST_RANGE + (1 << 28),
    TYPE_FIRST_ROW = 1 << 30, /* plus twice the oid of the table, view or composite type; objects have lower oids */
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
    REPR_CASELESS, /* text that is ordered as its lower case is: citext */
    REPR_RANGE,    /* range.h; also multiranges */
    REPR_VECTOR,   /* .p and .n: 4-byte floats */
    REPR_CUBE,     /* cube.h */
};

struct type_io; /* type_io.h */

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
    const struct type_io *io; /* NULL if value_io.c has its formats */
    const char *extension;    /* that must have been created for the type to exist, or NULL */
};

const struct type_info *type_info(uint32_t type);   /* NULL for array types, enums and unknown oids */
const struct type_info *type_info_at(size_t index); /* lists them; NULL past the end */

/* Finds a built-in type by its pg_type name ("int4", "_text"), as the parser gives it. TYPE_NONE if there is none. */
uint32_t type_by_name(const char *name);
/* True for a type that PostgreSQL has and Cairn lacks ("tsvector"): the caller reports 0A000 instead of 42704. */
bool type_name_is_unsupported(const char *name);

static inline bool type_is_enum(uint32_t type)
{
    return type >= TYPE_FIRST_USER && type < TYPE_FIRST_RANGE && type % 2 == 0;
}
static inline bool type_is_user_range(uint32_t type) /* or such a multirange */
{
    return type >= TYPE_FIRST_RANGE && type < TYPE_AFTER_RANGES && type % 2 == 0;
}
static inline bool type_is_composite(uint32_t type) { return type >= TYPE_FIRST_ROW && type % 2 == 0; }
static inline bool type_is_row(uint32_t type) { return type == TYPE_RECORD || type_is_composite(type); }
static inline uint32_t type_of_rows(uint32_t relation_oid) { return TYPE_FIRST_ROW + 2 * relation_oid; }
/* The oid of the object that defines a user's type or its elements; 0 for a built-in type. */
static inline uint32_t type_object(uint32_t type)
{
    return type >= TYPE_FIRST_ROW ? (type - TYPE_FIRST_ROW) / 2 : type >= TYPE_FIRST_USER ? type & ~1u : 0;
}

/* A value of a domain has the base type, and minus the domain's oid as its modifier. An array of them has minus the oid of
 * the domain's array type. So what ignores modifiers treats a domain as its base type. */
static inline bool modifier_is_domain(int32_t modifier) { return modifier < -1; }
/* The type as users and catalogs see it. */
static inline uint32_t type_declared(uint32_t type, int32_t modifier)
{
    return modifier_is_domain(modifier) ? 0u - (uint32_t)modifier : type;
}
static inline int32_t modifier_declared(int32_t modifier) { return modifier_is_domain(modifier) ? -1 : modifier; }
static inline int32_t modifier_of_element(int32_t array_modifier)
{
    return !modifier_is_domain(array_modifier) ? array_modifier : array_modifier % 2 != 0 ? array_modifier + 1 : -1;
}
static inline int32_t modifier_of_array(int32_t element_modifier)
{
    return modifier_is_domain(element_modifier) && element_modifier % 2 == 0 ? element_modifier - 1 : element_modifier;
}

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
