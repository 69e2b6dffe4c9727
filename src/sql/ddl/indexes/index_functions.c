/* index_functions.c - see index_functions.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/indexes/index_functions.h"

#include "sql/bind/stored/row_expression.h"
#include "sql/catalog/indexes/editions.h"
#include "sql/catalog/indexes/zone_rules.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/ddl/ddl_internal.h"

static bool add_zones(struct ddl *ddl, const struct relation *table, const struct index *index, const char *text,
                      struct zone_uses *uses)
{
    const struct row_expression *unused;
    struct row_expression_options options = {
        .relation = table, .clause = "index expressions", .without_recipes = !index->uses_recipes, .zones = uses};
    return text == NULL || row_expression_parse(ddl->txn, text, &options, ddl->arena, &unused, ddl->err);
}

/* An index has a later edition than the first only from the cluster version that knows the record. */
bool index_choose_zone_rules(struct ddl *ddl, struct relation *table, struct index *index)
{
    index->zone_rules = (struct zone_rules){0};
    if (index->edition == EDITION_FIRST || relation_is_partitioned(table)) return true;
    struct zone_uses uses = {0};
    bool ok = add_zones(ddl, table, index, index->predicate_sql, &uses);
    for (size_t i = 0; ok && i < index->key_count; i++)
        ok = add_zones(ddl, table, index, index->keys[i].expression_sql, &uses);
    index->zone_rules = zone_rules_for(&uses, object_arena(table));
    buf_deinit(&uses.names);
    return ok;
}

bool index_choose_functions(struct ddl *ddl, struct relation *table, struct index *index)
{
    index_choose_edition(ddl->txn, index);
    return index_choose_zone_rules(ddl, table, index);
}
