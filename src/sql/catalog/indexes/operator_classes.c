/* operator_classes.c - the names of operator classes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/indexes/operator_classes.h"

#include "scalar/value/added_types.h"
#include "scalar/value/range.h"
#include "scalar/value/type_io.h"
#include "scalar/value/vector.h"

enum { OID_FIRST_CLASS = 10000, TYPES_MAX = 256 };

const struct method_info index_methods[] = {{"btree", 403},
                                            {"gin", 2742},
                                            {"gist", 783},
                                            {"hash", 405},
                                            {"brin", 3580},
                                            {"spgist", 4000},
                                            {"hnsw", 16100, "vector"},
                                            {"ivfflat", 16101, "vector"},
                                            {"bloom", 16102, "bloom"}};

/* The classes that are no defaults. Those of BRIN are made from the names of the types. */
static const struct index_class named[] = {
    {"text_pattern_ops", INDEX_BTREE, TYPE_TEXT},
    {"varchar_pattern_ops", INDEX_BTREE, TYPE_TEXT},
    {"varchar_ops", INDEX_BTREE, TYPE_TEXT},
    {"bpchar_pattern_ops", INDEX_BTREE, TYPE_BPCHAR},
    {"text_pattern_ops", INDEX_HASH, TYPE_TEXT},
    {"varchar_pattern_ops", INDEX_HASH, TYPE_TEXT},
    {"varchar_ops", INDEX_HASH, TYPE_TEXT},
    {"jsonb_path_ops", INDEX_GIN, TYPE_JSONB},
    {"gin_trgm_ops", INDEX_GIN, TYPE_TEXT, "pg_trgm"},
    {"gist_trgm_ops", INDEX_GIST, TYPE_TEXT, "pg_trgm"},
    {"inet_ops", INDEX_GIST, TYPE_INET},
    {"kd_point_ops", INDEX_SPGIST, TYPE_POINT},
    {"vector_l2_ops", INDEX_HNSW, TYPE_VECTOR, "vector"},
    {"vector_ip_ops", INDEX_HNSW, TYPE_VECTOR, "vector"},
    {"vector_cosine_ops", INDEX_HNSW, TYPE_VECTOR, "vector"},
    {"vector_l1_ops", INDEX_HNSW, TYPE_VECTOR, "vector"},
    {"vector_l2_ops", INDEX_IVFFLAT, TYPE_VECTOR, "vector"},
    {"vector_ip_ops", INDEX_IVFFLAT, TYPE_VECTOR, "vector"},
    {"vector_cosine_ops", INDEX_IVFFLAT, TYPE_VECTOR, "vector"},
    {"halfvec_l2_ops", INDEX_HNSW, TYPE_HALFVEC, "vector"},
    {"halfvec_ip_ops", INDEX_HNSW, TYPE_HALFVEC, "vector"},
    {"halfvec_cosine_ops", INDEX_HNSW, TYPE_HALFVEC, "vector"},
    {"halfvec_l1_ops", INDEX_HNSW, TYPE_HALFVEC, "vector"},
    {"sparsevec_l2_ops", INDEX_HNSW, TYPE_SPARSEVEC, "vector"},
    {"sparsevec_ip_ops", INDEX_HNSW, TYPE_SPARSEVEC, "vector"},
    {"sparsevec_cosine_ops", INDEX_HNSW, TYPE_SPARSEVEC, "vector"},
    {"sparsevec_l1_ops", INDEX_HNSW, TYPE_SPARSEVEC, "vector"},
    {"bit_hamming_ops", INDEX_HNSW, TYPE_BIT, "vector"},
    {"bit_jaccard_ops", INDEX_HNSW, TYPE_BIT, "vector"},
    {"halfvec_l2_ops", INDEX_IVFFLAT, TYPE_HALFVEC, "vector"},
    {"halfvec_ip_ops", INDEX_IVFFLAT, TYPE_HALFVEC, "vector"},
    {"halfvec_cosine_ops", INDEX_IVFFLAT, TYPE_HALFVEC, "vector"},
    {"bit_hamming_ops", INDEX_IVFFLAT, TYPE_BIT, "vector"},
};

/* The type whose classes a type uses. */
static uint32_t class_type(uint32_t type)
{
    if (type == TYPE_VARCHAR) return TYPE_TEXT;
    if (type == TYPE_CIDR) return TYPE_INET;
    if (type_is_array(type)) return TYPE_ANYARRAY;
    if (type_is_enum(type)) return TYPE_ANYENUM;
    if (type_is_user_range(type)) return type_is_range(type) ? TYPE_NUMRANGE : TYPE_NUMMULTIRANGE;
    return type_is_composite(type) ? TYPE_RECORD : type_is_object_name(type) ? TYPE_OID : type;
}

static bool default_class(struct arena *arena, enum index_method method, const struct type_info *type,
                          struct index_class *out)
{
    bool is_range = type->representation == REPR_RANGE, is_array = type->oid == TYPE_ANYARRAY;
    bool is_search = type->oid == TYPE_TSVECTOR || type->oid == TYPE_HSTORE;
    bool is_simple = type_is_ordered(type->oid) && !is_range && !is_array && !is_search && type->oid != TYPE_JSONB &&
                     type->oid != TYPE_RECORD;
    bool is_shape = type->oid == TYPE_POINT || type->oid == TYPE_BOX || type->oid == TYPE_POLYGON;
    const char *stem = type->oid == TYPE_POLYGON               ? "poly"
                       : is_range                              ? "range"
                       : is_array || type->oid == TYPE_ANYENUM ? type->name + strlen("any")
                                                               : type->name;
    const char *prefix = "", *middle = "", *extension = type->extension;
    bool exists = type_is_ordered(type->oid);
    if (method == INDEX_BLOOM && (type->oid == TYPE_INT4 || type->oid == TYPE_TEXT)) extension = "bloom";
    else if (index_methods[method].extension != NULL || (type_is_vector(type->oid) && method != INDEX_BTREE))
        return false;
    if (type->oid == TYPE_CUBE && method != INDEX_BTREE && method != INDEX_GIST) return false;
    if (method == INDEX_GIN) exists = is_simple || is_array || is_search || type->oid == TYPE_JSONB;
    if (method == INDEX_GIST)
        exists = is_simple || is_range || is_search || type->oid == TYPE_TSQUERY || is_shape ||
                 type->oid == TYPE_CIRCLE;
    if (method == INDEX_SPGIST) exists = is_range || type->oid == TYPE_TEXT || type->oid == TYPE_INET || is_shape;
    if (method == INDEX_BRIN) exists = is_simple || is_range;
    if (method == INDEX_BRIN) middle = is_range || type->oid == TYPE_INET ? "_inclusion" : "_minmax";
    if ((method == INDEX_GIN || method == INDEX_GIST) && extension != NULL)
        prefix = method == INDEX_GIN ? "gin_" : "gist_";
    else if (method == INDEX_GIN && is_simple) extension = "btree_gin";
    else if (method == INDEX_GIST && is_simple && type->oid != TYPE_TSQUERY) extension = "btree_gist", prefix = "gist_";
    if (!exists || class_type(type->oid) != type->oid ||
        (type->category == 'P' && !is_array && type->oid != TYPE_ANYENUM && type->oid != TYPE_RECORD))
        return false;
    *out = (struct index_class){arena_printf(arena, "%s%s%s_ops", prefix, stem, middle), method, type->oid, extension,
                                true};
    return true;
}

static bool class_at(struct arena *arena, size_t position, uint32_t only_type, struct index_class *out)
{
    size_t after_named = position - ARRAY_COUNT(named);
    const struct type_info *type = position >= ARRAY_COUNT(named) ? type_info_at(after_named % TYPES_MAX) : NULL;
    if (position < ARRAY_COUNT(named)) *out = named[position];
    else if (type == NULL || (only_type != TYPE_NONE && type->oid != only_type) ||
             !default_class(arena, after_named / TYPES_MAX, type, out))
        return false;
    out->oid = OID_FIRST_CLASS + (uint32_t)position;
    return only_type == TYPE_NONE || out->type == only_type;
}

enum { POSITIONS = ARRAY_COUNT(named) + TYPES_MAX * ARRAY_COUNT(index_methods) };

bool index_class_next(struct arena *arena, size_t *position, struct index_class *out)
{
    while (*position < POSITIONS)
        if (class_at(arena, (*position)++, TYPE_NONE, out)) return true;
    return false;
}

/* int4_bloom_ops and int4_minmax_multi_ops stand beside int4_minmax_ops. */
static bool is_brin_variant(const char *name, const char *usual)
{
    size_t stem = strcspn(usual, "_");
    return strncmp(name, usual, stem) == 0 &&
           (strcmp(name + stem, "_bloom_ops") == 0 || strcmp(name + stem, "_minmax_multi_ops") == 0);
}

bool index_class_find(struct arena *arena, enum index_method method, uint32_t type, const char *name,
                      struct index_class *out)
{
    /* citext is taken where text is, as PostgreSQL converts it without a function. */
    uint32_t as_text = type == TYPE_CITEXT ? TYPE_TEXT : class_type(type);
    for (size_t i = 0; name != NULL && i < ARRAY_COUNT(named); i++)
        if (named[i].method == method && strcmp(named[i].name, name) == 0 && class_at(arena, i, as_text, out))
            return true;
    size_t first = ARRAY_COUNT(named) + (size_t)method * TYPES_MAX;
    for (size_t i = 0; type_info_at(i) != NULL; i++) {
        if (!class_at(arena, first + i, class_type(type), out)) continue;
        if (name == NULL || strcmp(name, out->name) == 0) return true;
        out->is_default = false;
        return method == INDEX_BRIN && is_brin_variant(name, out->name);
    }
    return false;
}
