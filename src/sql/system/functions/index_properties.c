/* index_properties.c - pg_index_has_property and its two relatives.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/functions/index_properties.h"

#include "scalar/func/support.h"
#include "sql/catalog/indexes/operator_classes.h"
#include "sql/catalog/txn/txn.h"

struct property {
    const char *name;
    bool holds;
};

static bool answer(const struct property *properties, struct value name, struct value *out)
{
    while (properties->name != NULL && !bytes_equal_nocase(value_view(name), properties->name)) properties++;
    return give(out, properties->name != NULL ? value_bool(properties->holds) : value_null());
}

static bool is_tree(enum index_method method)
{
    return method == INDEX_BTREE || method == INDEX_GIST || method == INDEX_SPGIST;
}

bool index_method_has_property(struct call *call, const struct value *args, struct value *out)
{
    for (enum index_method method = INDEX_BTREE; method <= INDEX_BLOOM; method++) {
        bool has_one_column = method == INDEX_HASH || method == INDEX_SPGIST || method == INDEX_HNSW ||
                              method == INDEX_IVFFLAT;
        const struct property properties[] = {
            {"can_order", method == INDEX_BTREE}, {"can_unique", method == INDEX_BTREE},
            {"can_multi_col", !has_one_column},   {"can_exclude", is_tree(method) || method == INDEX_HASH},
            {"can_include", is_tree(method)},     {0}};
        if (index_methods[method].oid == args[0].i) return answer(properties, args[1], out);
    }
    return give(out, value_null());
}

bool index_has_property(struct call *call, const struct value *args, struct value *out)
{
    const struct index *index = schema_index(&call->context->txn->names, (uint32_t)args[0].i, NULL);
    if (index == NULL) return give(out, value_null());
    enum index_method method = index->method;
    const struct property properties[] = {{"clusterable", method == INDEX_BTREE || method == INDEX_GIST},
                                          {"index_scan", is_tree(method) || method == INDEX_HASH},
                                          {"bitmap_scan", method != INDEX_HNSW && method != INDEX_IVFFLAT},
                                          {"backward_scan", method == INDEX_BTREE || method == INDEX_HASH},
                                          {0}};
    return answer(properties, args[1], out);
}

bool index_column_has_property(struct call *call, const struct value *args, struct value *out)
{
    static const struct property of_included[] = {
        {"orderable", false}, {"distance_orderable", false}, {"returnable", true}, {0}};
    const struct index *index = schema_index(&call->context->txn->names, (uint32_t)args[0].i, NULL);
    size_t position = (size_t)args[1].i - 1;
    if (index == NULL || position >= index->key_count + index->included_count) return give(out, value_null());
    if (position >= index->key_count) return answer(of_included, args[2], out);
    const struct index_key *key = &index->keys[position];
    bool ordered = index->method == INDEX_BTREE;
    const struct property properties[] = {{"asc", ordered && !key->descending},
                                          {"desc", ordered && key->descending},
                                          {"nulls_first", ordered && key->nulls_first},
                                          {"nulls_last", ordered && !key->nulls_first},
                                          {"orderable", ordered},
                                          {"distance_orderable", false},
                                          {"returnable", ordered},
                                          {"search_array", ordered},
                                          {"search_nulls", is_tree(index->method) || index->method == INDEX_BRIN},
                                          {0}};
    return answer(properties, args[2], out);
}
