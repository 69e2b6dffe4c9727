/* unused_indexes.c - finds the indexes that only cost: those that another covers, and those that nothing reads.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Dropping an index that is needed does far more harm than keeping one that is not. So an index counts as unused only if its table is
 * in use, no node has counted a scan of it, and no statement of the workload may read it. */
#include <inttypes.h>
#include <strings.h>

#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/session/activity/usage_views.h"
#include "sql/session/advice/index_advice_internal.h"

static bool leads_with(const struct index *index, const struct constraint *constraint)
{
    for (size_t i = 0; i < constraint->column_count; i++)
        if (index->keys[0].column == constraint->columns[i]) return true;
    return false;
}

static bool enforces_rule(const struct relation *table, const struct index *index)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].index_oid == index->oid) return true;
    return index->primary || index->unique;
}

/* A deletion in the parent reads it, however rare that is. */
static bool serves_foreign_key(const struct relation *table, const struct index *index)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].kind == CONSTRAINT_FOREIGN && leads_with(index, &table->constraints[i])) return true;
    return false;
}

static bool is_plain(const struct index *index)
{
    for (size_t k = 0; k < index->key_count; k++)
        if (index->keys[k].column < 0 || index->keys[k].form != 0 || index->keys[k].collation != 0 ||
            index->keys[k].operator_class != NULL)
            return false;
    return index->valid && index->method == INDEX_BTREE && index->predicate_sql == NULL && index->buckets == 0 &&
           index->local_id == 0;
}

/* Another index that begins with all its keys, or NULL. Of two equal ones, the older stays. */
static const struct index *find_covering(const struct relation *table, const struct index *index)
{
    for (const struct index *other = table->indexes; other < table->indexes + table->index_count; other++) {
        bool covers = other != index && is_plain(index) && is_plain(other) && index->included_count == 0 &&
                      !(other->primary && table->placement.kind == PLACED_BY_HASH) &&
                      (other->key_count > index->key_count ||
                       (other->key_count == index->key_count &&
                        (other->unique || other->included_count != 0 || other->oid < index->oid)));
        for (size_t k = 0; covers && k < index->key_count; k++)
            covers = other->keys[k].column == index->keys[k].column &&
                     other->keys[k].descending == index->keys[k].descending &&
                     other->keys[k].nulls_first == index->keys[k].nulls_first;
        if (covers) return other;
    }
    return NULL;
}

struct use {
    uint64_t scans, changed_rows;
};

/* Of the index, or of the table if that is NULL, with those of its partitions. */
static bool add_use(struct advising *advising, const struct relation *table, const struct index *index, struct use *use)
{
    struct sql_txn *txn = advising->context.txn;
    const uint64_t *counts;
    if (!sql_txn_poll(txn, advising->context.error) ||
        !usage_counts_of(txn, index != NULL ? index->oid : table->oid, &counts, advising->context.error))
        return false;
    if (counts != NULL) use->scans += counts[USAGE_SCANS];
    if (counts != NULL) use->changed_rows += counts[USAGE_INSERTED] + counts[USAGE_UPDATED] + counts[USAGE_DELETED];
    for (size_t i = 0; i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        const struct index *own = partition != NULL && index != NULL ? partition_index(partition, index) : NULL;
        if (partition != NULL && (index == NULL || own != NULL) && !add_use(advising, partition, own, use))
            return false;
    }
    return true;
}

/* A statement that was not planned may read any index of a table that it names, except as the target of INSERT. */
static bool may_read(const char *text, const struct relation *table)
{
    const char *query = strncasecmp(text, "insert", strlen("insert")) == 0 ? strcasestr(text, "select") : NULL;
    return strcasestr(query != NULL ? query : text, table->name) != NULL;
}

static bool workload_reads(const struct advising *advising, const struct relation *table, uint32_t oid)
{
    for (const struct advised_statement *s = advising->statements; s < advising->statements + advising->statement_count;
         s++)
        if (s->node != NULL ? index_wishes_use(&s->wishes, oid) : may_read(s->ran->text, table)) return true;
    return false;
}

/* *out_unused has a flag for each index. */
static bool find_unused(struct advising *advising, const struct relation *table, struct use *out_use, bool *out_unused)
{
    bool is_in_use = workload_reads(advising, table,
                                    table->oid); /* its whole scans don't tell: building an index is one */
    if (!add_use(advising, table, NULL, out_use)) return false;
    for (size_t i = 0; i < table->index_count; i++) {
        const struct index *index = &table->indexes[i];
        struct use use = {};
        if (!add_use(advising, table, index, &use)) return false;
        is_in_use |= use.scans != 0;
        out_unused[i] = use.scans == 0 && index->valid && !enforces_rule(table, index) &&
                        !serves_foreign_key(table, index) && !workload_reads(advising, table, index->oid);
    }
    for (size_t i = 0; i < table->index_count; i++) out_unused[i] &= is_in_use;
    return true;
}

static bool advise_for_table(struct advising *advising, const struct relation *table)
{
    struct arena *arena = advising->context.arena;
    struct use use = {};
    bool *is_unused = ARENA_ARRAY(arena, bool, table->index_count);
    if (!find_unused(advising, table, &use, is_unused)) return false;
    for (size_t i = 0; i < table->index_count; i++) {
        const struct index *index = &table->indexes[i],
                           *covering = enforces_rule(table, index) ? NULL : find_covering(table, index);
        if (covering != NULL && is_unused[covering - table->indexes]) covering = NULL; /* one of the two must stay */
        if (covering == NULL && !is_unused[i]) continue;
        const char *why = covering != NULL
                              ? arena_printf(arena, "The index %s begins with the same keys",
                                             advice_full_name(advising, table, covering->name))
                              : "No known statement uses it, and no node has scanned it since that node started";
        advice_add_row(advising, "drop", table,
                       arena_printf(arena, "DROP INDEX %s%s", relation_is_partitioned(table) ? "" : "CONCURRENTLY ",
                                    advice_full_name(advising, table, index->name)),
                       use.changed_rows != 0
                           ? arena_printf(arena,
                                          "%s; dropping it would have saved its upkeep for %" PRIu64 " changed rows.",
                                          why, use.changed_rows)
                           : arena_printf(arena, "%s; dropping it would save its space.", why));
    }
    return true;
}

bool advise_drops(struct advising *advising)
{
    struct sql_txn *txn = advising->context.txn;
    const struct relation *table;
    for (uint32_t after = 0; (table = schema_view_next(txn->names.view, after)) != NULL; after = table->oid) {
        if (table->kind != OBJECT_TABLE || table->temporary || table->extension_oid != 0 ||
            partition_parent_oid(table) != 0 || relation_holds_cql_rows(txn, table))
            continue;
        if (!advise_for_table(advising, table)) return false;
    }
    return true;
}
