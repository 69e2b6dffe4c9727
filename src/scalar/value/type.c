/* type.c - the table of built-in types, their modifiers and their names.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/type.h"

#include <stdatomic.h>

#include "base/status.h"
#include "scalar/value/added_types.h"
#include "scalar/value/cube.h"
#include "scalar/value/datetime.h"
#include "scalar/value/id_snapshot.h"
#include "scalar/value/lsn.h"
#include "scalar/value/ltree.h"
#include "scalar/value/numeric.h"
#include "scalar/value/range.h"
#include "scalar/value/sparse_vector.h"
#include "scalar/value/type_io.h"
#include "scalar/value/xid8.h"

/* The formats of the types of scalar/search. type_io_register fills them. */
static struct type_io tsvector_io, tsquery_io, regconfig_io, regdictionary_io, jsonpath_io;

/* The most used types come first, because the table is searched in order. */
static const struct type_info types[] = {
    {TYPE_INT4, 1007, "int4", "integer", 4, 'N', false, REPR_INTEGER},
    {TYPE_INT8, 1016, "int8", "bigint", 8, 'N', false, REPR_INTEGER},
    {TYPE_TEXT, 1009, "text", "text", -1, 'S', true, REPR_BYTES},
    {TYPE_VARCHAR, 1015, "varchar", "character varying", -1, 'S', false, REPR_BYTES},
    {TYPE_BPCHAR, 1014, "bpchar", "character", -1, 'S', false, REPR_PADDED},
    {TYPE_NUMERIC, 1231, "numeric", "numeric", -1, 'N', false, REPR_NUMERIC},
    {TYPE_BOOL, 1000, "bool", "boolean", 1, 'B', true, REPR_INTEGER},
    {TYPE_FLOAT8, 1022, "float8", "double precision", 8, 'N', true, REPR_FLOAT},
    {TYPE_DATE, 1182, "date", "date", 4, 'D', false, REPR_INTEGER},
    {TYPE_TIMESTAMP, 1115, "timestamp", "timestamp without time zone", 8, 'D', false, REPR_INTEGER},
    {TYPE_TIMESTAMPTZ, 1185, "timestamptz", "timestamp with time zone", 8, 'D', true, REPR_INTEGER},
    {TYPE_INT2, 1005, "int2", "smallint", 2, 'N', false, REPR_INTEGER},
    {TYPE_FLOAT4, 1021, "float4", "real", 4, 'N', false, REPR_FLOAT},
    {TYPE_UNKNOWN, 0, "unknown", "unknown", -2, 'X', false, REPR_BYTES},
    {TYPE_UUID, 2951, "uuid", "uuid", 16, 'U', false, REPR_BYTES},
    {TYPE_JSONB, 3807, "jsonb", "jsonb", -1, 'U', false, REPR_JSONB},
    {TYPE_BYTEA, 1001, "bytea", "bytea", -1, 'U', false, REPR_BYTES},
    {TYPE_OID, 1028, "oid", "oid", 4, 'N', true, REPR_INTEGER},
    {TYPE_NAME, 1003, "name", "name", 64, 'S', false, REPR_BYTES},
    {TYPE_CHAR, 1002, "char", "\"char\"", 1, 'Z', false, REPR_BYTES},
    {TYPE_INTERVAL, 1187, "interval", "interval", 16, 'T', true, REPR_INTERVAL},
    {TYPE_TIME, 1183, "time", "time without time zone", 8, 'D', false, REPR_INTEGER},
    {TYPE_TIMETZ, 1270, "timetz", "time with time zone", 12, 'D', false, REPR_INTEGER},
    {TYPE_JSON, 199, "json", "json", -1, 'U', false, REPR_BYTES},
    {TYPE_RECORD, 2287, "record", "record", -1, 'P', false, REPR_RECORD},
    {TYPE_INET, 1041, "inet", "inet", -1, 'I', true, REPR_BYTES},
    {TYPE_CIDR, 651, "cidr", "cidr", -1, 'I', false, REPR_BYTES},
    {TYPE_INT4RANGE, 3905, "int4range", "int4range", -1, 'R', false, REPR_RANGE, &range_io},
    {TYPE_INT8RANGE, 3927, "int8range", "int8range", -1, 'R', false, REPR_RANGE, &range_io},
    {TYPE_NUMRANGE, 3907, "numrange", "numrange", -1, 'R', false, REPR_RANGE, &range_io},
    {TYPE_TSRANGE, 3909, "tsrange", "tsrange", -1, 'R', false, REPR_RANGE, &range_io},
    {TYPE_TSTZRANGE, 3911, "tstzrange", "tstzrange", -1, 'R', false, REPR_RANGE, &range_io},
    {TYPE_DATERANGE, 3913, "daterange", "daterange", -1, 'R', false, REPR_RANGE, &range_io},
    {TYPE_INT4MULTIRANGE, 6150, "int4multirange", "int4multirange", -1, 'R', false, REPR_RANGE, &multirange_io},
    {TYPE_INT8MULTIRANGE, 6157, "int8multirange", "int8multirange", -1, 'R', false, REPR_RANGE, &multirange_io},
    {TYPE_NUMMULTIRANGE, 6151, "nummultirange", "nummultirange", -1, 'R', false, REPR_RANGE, &multirange_io},
    {TYPE_TSMULTIRANGE, 6152, "tsmultirange", "tsmultirange", -1, 'R', false, REPR_RANGE, &multirange_io},
    {TYPE_TSTZMULTIRANGE, 6153, "tstzmultirange", "tstzmultirange", -1, 'R', false, REPR_RANGE, &multirange_io},
    {TYPE_DATEMULTIRANGE, 6155, "datemultirange", "datemultirange", -1, 'R', false, REPR_RANGE, &multirange_io},
    {TYPE_BIT, 1561, "bit", "bit", -1, 'V', false, REPR_BYTES, &bit_io},
    {TYPE_VARBIT, 1563, "varbit", "bit varying", -1, 'V', true, REPR_BYTES, &bit_io},
    {TYPE_CITEXT, TYPE_CITEXT + 1, "citext", "citext", -1, 'S', false, REPR_CASELESS, &citext_io, "citext"},
    {TYPE_HSTORE, TYPE_HSTORE + 1, "hstore", "hstore", -1, 'U', false, REPR_BYTES, &hstore_io, "hstore"},
    {TYPE_VECTOR, TYPE_VECTOR + 1, "vector", "vector", -1, 'U', false, REPR_VECTOR, &vector_io, "vector"},
    {TYPE_LTREE, TYPE_LTREE + 1, "ltree", "ltree", -1, 'U', false, REPR_BYTES, &ltree_io, "ltree"},
    {TYPE_LQUERY, TYPE_LQUERY + 1, "lquery", "lquery", -1, 'U', false, REPR_BYTES, &lquery_io, "ltree"},
    {TYPE_INT2VECTOR, 1006, "int2vector", "int2vector", -1, 'A', false, REPR_ARRAY},
    {TYPE_OIDVECTOR, 1013, "oidvector", "oidvector", -1, 'A', false, REPR_ARRAY},
    {TYPE_REGPROC, 1008, "regproc", "regproc", 4, 'N', false, REPR_INTEGER},
    {TYPE_REGPROCEDURE, 2207, "regprocedure", "regprocedure", 4, 'N', false, REPR_INTEGER},
    {TYPE_REGOPER, 2208, "regoper", "regoper", 4, 'N', false, REPR_INTEGER},
    {TYPE_REGOPERATOR, 2209, "regoperator", "regoperator", 4, 'N', false, REPR_INTEGER},
    {TYPE_REGCLASS, 2210, "regclass", "regclass", 4, 'N', false, REPR_INTEGER},
    {TYPE_REGTYPE, 2211, "regtype", "regtype", 4, 'N', false, REPR_INTEGER},
    {TYPE_REGNAMESPACE, 4090, "regnamespace", "regnamespace", 4, 'N', false, REPR_INTEGER},
    {TYPE_REGROLE, 4097, "regrole", "regrole", 4, 'N', false, REPR_INTEGER},
    {TYPE_TSVECTOR, 3643, "tsvector", "tsvector", -1, 'U', false, REPR_BYTES, &tsvector_io},
    {TYPE_TSQUERY, 3645, "tsquery", "tsquery", -1, 'U', false, REPR_BYTES, &tsquery_io},
    {TYPE_REGCONFIG, 3735, "regconfig", "regconfig", 4, 'N', false, REPR_INTEGER, &regconfig_io},
    {TYPE_REGDICTIONARY, 3770, "regdictionary", "regdictionary", 4, 'N', false, REPR_INTEGER, &regdictionary_io},
    {TYPE_JSONPATH, 4073, "jsonpath", "jsonpath", -1, 'U', false, REPR_BYTES, &jsonpath_io},
    {TYPE_TID, 1010, "tid", "tid", 6, 'U', false, REPR_BYTES},
    {TYPE_XID, 1011, "xid", "xid", 4, 'U', false, REPR_INTEGER},
    {TYPE_XID8, 271, "xid8", "xid8", 8, 'U', false, REPR_BYTES, &xid8_io},
    {TYPE_PG_LSN, 3221, "pg_lsn", "pg_lsn", 8, 'U', false, REPR_BYTES, &lsn_io},
    {TYPE_PG_SNAPSHOT, 5039, "pg_snapshot", "pg_snapshot", -1, 'U', false, REPR_BYTES, &id_snapshot_io},
    {TYPE_TXID_SNAPSHOT, 2949, "txid_snapshot", "txid_snapshot", -1, 'U', false, REPR_BYTES, &id_snapshot_io},
    {TYPE_CID, 1012, "cid", "cid", 4, 'U', false, REPR_INTEGER},
    {TYPE_ACLITEM, 1034, "aclitem", "aclitem", 12, 'U', false, REPR_BYTES},
    {TYPE_PG_NODE_TREE, 0, "pg_node_tree", "pg_node_tree", -1, 'Z', false, REPR_BYTES},
    {TYPE_REFCURSOR, 2201, "refcursor", "refcursor", -1, 'U', false, REPR_BYTES},
    {TYPE_TRIGGER, 0, "trigger", "trigger", 4, 'P', false, REPR_BYTES},
    {TYPE_EVENT_TRIGGER, 0, "event_trigger", "event_trigger", 4, 'P', false, REPR_BYTES},
    {TYPE_CSTRING, 1263, "cstring", "cstring", -2, 'P', false, REPR_BYTES},
    {TYPE_VOID, 0, "void", "void", 4, 'P', false, REPR_BYTES},
    {TYPE_INTERNAL, 0, "internal", "internal", 8, 'P', false, REPR_BYTES},
    {TYPE_ANY, 0, "any", "\"any\"", 4, 'P', false, REPR_BYTES},
    {TYPE_ANYARRAY, 0, "anyarray", "anyarray", -1, 'P', false, REPR_ARRAY},
    {TYPE_ANYELEMENT, 0, "anyelement", "anyelement", 4, 'P', false, REPR_BYTES},
    {TYPE_ANYNONARRAY, 0, "anynonarray", "anynonarray", 4, 'P', false, REPR_BYTES},
    {TYPE_ANYENUM, 0, "anyenum", "anyenum", 4, 'P', false, REPR_FLOAT},
    {TYPE_ANYRANGE, 0, "anyrange", "anyrange", -1, 'P', false, REPR_RANGE},
    {TYPE_ANYMULTIRANGE, 0, "anymultirange", "anymultirange", -1, 'P', false, REPR_RANGE},
    {TYPE_ANYCOMPATIBLE, 0, "anycompatible", "anycompatible", 4, 'P', false, REPR_BYTES},
    {TYPE_ANYCOMPATIBLEARRAY, 0, "anycompatiblearray", "anycompatiblearray", -1, 'P', false, REPR_ARRAY},
    {TYPE_ANYCOMPATIBLENONARRAY, 0, "anycompatiblenonarray", "anycompatiblenonarray", 4, 'P', false, REPR_BYTES},
    {TYPE_ANYCOMPATIBLERANGE, 0, "anycompatiblerange", "anycompatiblerange", -1, 'P', false, REPR_RANGE},
    {TYPE_ANYCOMPATIBLEMULTIRANGE, 0, "anycompatiblemultirange", "anycompatiblemultirange", -1, 'P', false, REPR_RANGE},
    {TYPE_REGCOLLATION, 4192, "regcollation", "regcollation", 4, 'N', false, REPR_INTEGER},
    {TYPE_MONEY, 791, "money", "money", 8, 'N', false, REPR_INTEGER, &money_io},
    {TYPE_XML, 143, "xml", "xml", -1, 'U', false, REPR_BYTES, &xml_io},
    {TYPE_MACADDR, 1040, "macaddr", "macaddr", 6, 'U', false, REPR_BYTES, &mac_address_io},
    {TYPE_MACADDR8, 775, "macaddr8", "macaddr8", 8, 'U', false, REPR_BYTES, &mac_address_io},
    {TYPE_POINT, 1017, "point", "point", 16, 'G', false, REPR_BYTES, &shape_io},
    {TYPE_LSEG, 1018, "lseg", "lseg", 32, 'G', false, REPR_BYTES, &shape_io},
    {TYPE_LINE, 629, "line", "line", 24, 'G', false, REPR_BYTES, &shape_io},
    {TYPE_BOX, 1020, "box", "box", 32, 'G', false, REPR_BYTES, &shape_io},
    {TYPE_PATH, 1019, "path", "path", -1, 'G', false, REPR_BYTES, &shape_io},
    {TYPE_POLYGON, 1027, "polygon", "polygon", -1, 'G', false, REPR_BYTES, &shape_io},
    {TYPE_CIRCLE, 719, "circle", "circle", 24, 'G', false, REPR_BYTES, &shape_io},
    {TYPE_CUBE, TYPE_CUBE + 1, "cube", "cube", -1, 'U', false, REPR_CUBE, &cube_io, "cube"},
    {TYPE_HALFVEC, TYPE_HALFVEC + 1, "halfvec", "halfvec", -1, 'U', false, REPR_BYTES, &vector_io, "vector"},
    {TYPE_SPARSEVEC, TYPE_SPARSEVEC + 1, "sparsevec", "sparsevec", -1, 'U', false, REPR_BYTES, &sparse_vector_io,
     "vector"},
};
enum { TYPE_COUNT = sizeof types / sizeof *types, CHARACTERS_MAX = 10485760 };

static size_t find_position(uint32_t type)
{
    size_t i = 0;
    while (i < TYPE_COUNT && types[i].oid != type) i++;
    return i;
}

/* This is asked for each value that is decoded, so the positions of PostgreSQL's built-in types are remembered. */
const struct type_info *type_info(uint32_t type)
{
    static _Atomic uint8_t known[4096]; /* a position plus 1; every thread would store the same */
    _Static_assert(TYPE_COUNT < UINT8_MAX, "positions fit");
    if (type >= ARRAY_COUNT(known)) return type_info_at(find_position(type));
    size_t position = atomic_load_explicit(&known[type], memory_order_relaxed);
    if (position == 0) {
        position = find_position(type) + 1;
        atomic_store_explicit(&known[type], (uint8_t)position, memory_order_relaxed);
    }
    return type_info_at(position - 1);
}

const struct type_info *type_info_at(size_t index) { return index < TYPE_COUNT ? &types[index] : NULL; }

void type_io_register(uint32_t type, const struct type_io *io)
{
    struct type_io *empty = (struct type_io *)type_info(type)->io;
    ASSERT(empty->parse == NULL);
    *empty = *io;
}

static uint32_t find_by_name(const char *name, bool of_extension)
{
    bool array = name[0] == '_';
    for (size_t i = 0; i < TYPE_COUNT; i++)
        if ((types[i].extension != NULL) == of_extension && strcmp(types[i].name, name + array) == 0)
            return array ? types[i].array_oid : types[i].oid;
    return TYPE_NONE;
}

uint32_t type_by_name(const char *name) { return find_by_name(name, false); }
uint32_t extension_type_by_name(const char *name) { return find_by_name(name, true); }

const char *type_extension(uint32_t type)
{
    const struct type_info *info = type >= TYPE_CITEXT ? type_info(type & ~1u) : NULL;
    return info != NULL ? info->extension : NULL;
}

bool type_name_is_unsupported(const char *name)
{
    static const char *const missing[] = {"gtsvector",        "pg_ndistinct",          "pg_dependencies",
                                          "pg_mcv_list",      "pg_brin_bloom_summary", "pg_brin_minmax_multi_summary",
                                          "pg_ddl_command",   "fdw_handler",           "index_am_handler",
                                          "language_handler", "table_am_handler",      "tsm_handler",

                                          "ltxtquery"};
    for (size_t i = 0; i < sizeof missing / sizeof *missing; i++)
        if (strcmp(missing[i], name + (name[0] == '_')) == 0) return true;
    return false;
}

bool type_exists(uint32_t type) { return type >= TYPE_FIRST_USER || type_info(type) != NULL || type_is_array(type); }

uint32_t type_element(uint32_t type)
{
    if (type >= TYPE_FIRST_USER) return type % 2 == 1 ? type - 1 : TYPE_NONE;
    if (type == TYPE_INT2VECTOR) return TYPE_INT2;
    if (type == TYPE_OIDVECTOR) return TYPE_OID;
    if (type <= TYPE_JSON) return TYPE_NONE;
    for (size_t i = 0; i < TYPE_COUNT && types[i].oid != type; i++)
        if (types[i].array_oid == type) return types[i].oid;
    return TYPE_NONE;
}

uint32_t type_array_of(uint32_t type)
{
    if (type >= TYPE_FIRST_USER) return type % 2 == 0 ? type + 1 : TYPE_NONE;
    const struct type_info *info = type_info(type);
    return info != NULL ? info->array_oid : TYPE_NONE;
}

enum representation type_representation(uint32_t type)
{
    if (type_is_enum(type)) return REPR_FLOAT;
    if (type_is_user_range(type)) return REPR_RANGE;
    if (type_is_composite(type)) return REPR_RECORD;
    const struct type_info *info = type_info(type);
    return info != NULL ? info->representation : REPR_ARRAY;
}

char type_category(uint32_t type)
{
    if (type_is_enum(type)) return 'E';
    if (type_is_user_range(type)) return 'R';
    if (type_is_composite(type)) return 'C';
    const struct type_info *info = type_info(type);
    if (info == NULL) return 'A';
    return info->category;
}

int16_t type_length(uint32_t type)
{
    if (type_is_enum(type)) return 4;
    const struct type_info *info = type_info(type);
    if (info == NULL) return -1;
    return info->length;
}

bool type_is_ordered(uint32_t type)
{
    if (type_is_array(type)) type = type_element(type);
    const struct type_io *io = type_io_of(type);
    return type != TYPE_JSON && type != TYPE_VOID && (io == NULL || !io->unordered);
}

bool type_is_collatable(uint32_t type)
{
    if (type_is_array(type)) type = type_element(type);
    return type_category(type) == 'S' || type == TYPE_UNKNOWN || type == TYPE_PG_NODE_TREE;
}

static bool numeric_modifier(const int32_t *numbers, size_t count, int32_t *out, struct sql_error *error)
{
    if (count > 2) return sql_fail(error, "22023", "invalid NUMERIC type modifier");
    int32_t scale = count == 2 ? numbers[1] : 0;
    if (numbers[0] < 1 || numbers[0] > 1000)
        return sql_fail(error, "22023", "NUMERIC precision %d must be between 1 and 1000", numbers[0]);
    if (scale < -1000 || scale > 1000)
        return sql_fail(error, "22023", "NUMERIC scale %d must be between -1000 and 1000", scale);
    *out = (numbers[0] << 16 | (scale & 0x7ff)) + 4;
    return true;
}

static bool precision_modifier(int32_t precision, int32_t *out, struct sql_error *error)
{
    if (precision < 0) return sql_fail(error, "22023", "precision %d must not be negative", precision);
    *out = precision > 6 ? 6 : precision;
    return true;
}

bool type_modifier(uint32_t type, const int32_t *numbers, size_t count, int32_t *out, struct sql_error *error)
{
    *out = -1;
    if (count == 0) return true;
    if (type_is_array(type)) type = type_element(type);
    if (type == TYPE_NUMERIC) return numeric_modifier(numbers, count, out, error);
    if (type == TYPE_INTERVAL) {
        int32_t precision = INTERVAL_ANY_PRECISION;
        if (count > 1 && !precision_modifier(numbers[1], &precision, error)) return false;
        if (count > 1 || numbers[0] != INTERVAL_ALL_FIELDS) *out = (numbers[0] & INTERVAL_ALL_FIELDS) << 16 | precision;
        return true;
    }
    const struct type_io *io = type_io_of(type);
    if (io != NULL && io->fit != NULL) {
        *out = numbers[0];
        return (count == 1 && *out >= 1 && *out <= io->modifier_max) ||
               sql_fail(error, "22023", "length for type %s must be between 1 and %d", type_info(type)->name,
                        io->modifier_max);
    }
    bool is_string = type == TYPE_VARCHAR || type == TYPE_BPCHAR;
    if (!is_string && (type_category(type) != 'D' || type == TYPE_DATE)) {
        const struct type_info *info = type_info(type);
        return sql_fail(error, "42601", "type modifier is not allowed for type \"%s\"",
                        info != NULL ? info->name : "enum");
    }
    if (count != 1) return sql_fail(error, "22023", "invalid type modifier");
    if (!is_string) return precision_modifier(numbers[0], out, error);
    const char *name = type == TYPE_VARCHAR ? "varchar" : "char";
    if (numbers[0] < 1) return sql_fail(error, "22023", "length for type %s must be at least 1", name);
    if (numbers[0] > CHARACTERS_MAX)
        return sql_fail(error, "22023", "length for type %s cannot exceed %d", name, CHARACTERS_MAX);
    *out = numbers[0] + 4;
    return true;
}

static const char *format_interval_type(struct arena *arena, int32_t modifier)
{
    static const struct {
        int bit;
        const char *name;
    } fields[] = {{INTERVAL_YEAR, "year"}, {INTERVAL_MONTH, "month"},   {INTERVAL_DAY, "day"},
                  {INTERVAL_HOUR, "hour"}, {INTERVAL_MINUTE, "minute"}, {INTERVAL_SECOND, "second"}};
    int mask = modifier >> 16, precision = modifier & 0xffff;
    const char *first = NULL, *last = NULL, *text = "interval";
    for (size_t i = 0; i < 6 && mask != INTERVAL_ALL_FIELDS; i++) {
        if ((mask & fields[i].bit) == 0) continue;
        if (first == NULL) first = fields[i].name;
        else last = fields[i].name;
    }
    if (first != NULL) text = arena_printf(arena, "interval %s", first);
    if (last != NULL) text = arena_printf(arena, "%s to %s", text, last);
    return precision == INTERVAL_ANY_PRECISION ? text : arena_printf(arena, "%s(%d)", text, precision);
}

const char *type_format(struct sql_context *context, uint32_t type, int32_t modifier)
{
    struct arena *arena = context->arena;
    const struct sql_hooks *hooks = context->hooks;
    bool has_names = hooks != NULL && hooks->type_name != NULL;
    if (has_names) type = type_declared(type, modifier);
    modifier = modifier_declared(modifier);
    const struct type_info *info = type_info(type);
    if (info == NULL && type_is_array(type))
        return arena_printf(arena, "%s[]", type_format(context, type_element(type), modifier));
    const char *name = has_names && type >= TYPE_CITEXT ? hooks->type_name(context, type) : NULL;
    if (name != NULL) return modifier < 0 || info == NULL ? name : arena_printf(arena, "%s(%d)", name, modifier);
    if (info == NULL) {
        struct enum_type found;
        bool known = type_is_enum(type) && hooks != NULL && hooks->find_enum != NULL &&
                     hooks->find_enum(context, type, &found);
        return known ? arena_strdup(arena, found.name) : "???";
    }
    if (modifier < 0) return info->sql_name;
    switch (type) {
    case TYPE_VARCHAR:
    case TYPE_BPCHAR: return arena_printf(arena, "%s(%d)", info->sql_name, modifier - 4);
    case TYPE_NUMERIC:
        return arena_printf(arena, "numeric(%d,%d)", numeric_modifier_precision(modifier),
                            numeric_modifier_scale(modifier));
    case TYPE_TIME:
    case TYPE_TIMETZ:
    case TYPE_TIMESTAMP:
    case TYPE_TIMESTAMPTZ: {
        const char *rest = strchr(info->sql_name, ' ');
        return arena_printf(arena, "%.*s(%d)%s", (int)(rest - info->sql_name), info->sql_name, modifier, rest);
    }
    case TYPE_BIT:
    case TYPE_VARBIT:
    case TYPE_HALFVEC:
    case TYPE_SPARSEVEC:
    case TYPE_VECTOR: return arena_printf(arena, "%s(%d)", info->sql_name, modifier);
    case TYPE_INTERVAL: return format_interval_type(arena, modifier);
    default: return info->sql_name;
    }
}
