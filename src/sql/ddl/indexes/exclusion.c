/* exclusion.c - defines exclusion constraints.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/indexes/exclusion.h"

#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/ddl/indexes/index_method.h"

/* These are all the commutative operators that PostgreSQL's operator classes have for our types. */
static bool add_operator(struct ddl *ddl, struct relation *table, struct constraint *constraint,
                         enum index_method method, const PgQuery__List *name)
{
    const char *sign = string_of(name->items[name->n_items - 1]);
    bool is_spatial = method == INDEX_GIST || method == INDEX_SPGIST;
    if (strcmp(sign, "=") != 0 && !(is_spatial && (strcmp(sign, "<>") == 0 || strcmp(sign, "&&") == 0 ||
                                                   strcmp(sign, "-|-") == 0 || strcmp(sign, "~=") == 0)))
        return sql_fail(ddl->err, "42809", "operator %s is not commutative, or does not belong to the index method",
                        sign);
    constraint->operators = object_grow(table, (const void *)constraint->operators, constraint->operator_count,
                                        sizeof sign);
    constraint->operators[constraint->operator_count++] = object_text(table, sign);
    return true;
}

static bool define(struct ddl *ddl, struct relation *table, struct constraint *constraint, struct index *index,
                   const PgQuery__Constraint *node)
{
    PgQuery__IndexStmt definition = {
        .idxname = node->conname,
        .access_method = node->access_method,
        .index_params = ARENA_ARRAY(ddl->arena, PgQuery__Node *, node->n_exclusions),
        .n_index_params = node->n_exclusions,
        .options = node->options,
        .n_options = node->n_options,
        .where_clause = node->where_clause,
        .isconstraint = true,
    };
    for (size_t i = 0; i < node->n_exclusions; i++) definition.index_params[i] = node->exclusions[i]->list->items[0];
    if (!index_define(ddl, table, index, &definition)) return false;
    if (index->method != INDEX_BTREE && index->method != INDEX_HASH && index->method != INDEX_GIST &&
        index->method != INDEX_SPGIST)
        return sql_fail(ddl->err, "0A000", "access method \"%s\" does not support exclusion constraints",
                        node->access_method);
    if (index->buckets != 0 || index->local_id != 0 || index_is_of_elements(index))
        return sql_unsupported(ddl->err, "an exclusion constraint with this kind of index");
    for (size_t i = 0; i < node->n_including; i++)
        if (!index_add_included(ddl, table, index, string_of(node->including[i]))) return false;
    for (size_t i = 0; i < node->n_exclusions; i++)
        if (!add_operator(ddl, table, constraint, index->method, node->exclusions[i]->list->items[1]->list))
            return false;
    return true;
}

static void report_limits(struct ddl *ddl, const struct index *index, const struct constraint *exclusion)
{
    for (size_t i = 0; i < index->key_count; i++) {
        if (index->keys[exclusion_key_of(exclusion, i)].form == FORM_EXTENT || exclusion_is_equality(exclusion, i) ||
            strcmp(exclusion->operators[i], "<>") == 0)
            continue;
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "key %zu of index \"%s\" does not speed up queries with %s", i + 1,
                       index->name, exclusion->operators[i]);
    }
}

static bool compares_for_equality(const struct index *index, const struct constraint *exclusion, int column)
{
    for (size_t i = 0; i < exclusion->operator_count; i++) {
        const struct index_key *key = &index->keys[exclusion_key_of(exclusion, i)];
        if (exclusion_is_equality(exclusion, i) && key->column == column && key->sort_key_version == 0) return true;
    }
    return false;
}

/* Each partition checks only its own rows, so rows that conflict must lie in one. */
bool exclusion_check_partitioning(struct ddl *ddl, const struct relation *table, const struct index *index,
                                  const struct constraint *exclusion)
{
    if (!relation_is_partitioned(table)) return true;
    if (table->partitioning->by_region || exclusion->deferrable)
        return sql_unsupported(ddl->err, table->partitioning->by_region
                                             ? "an exclusion constraint on a table with regions by row"
                                             : "a deferrable exclusion constraint on a table with PARTITION BY");
    for (size_t i = 0; i < table->partitioning->key_count; i++)
        if (!compares_for_equality(index, exclusion, partition_key_column(table, i)))
            return sql_fail(
                ddl->err, "0A000",
                "exclusion constraint on partitioned table \"%s\" must compare all partitioning columns with =",
                table->name);
    return true;
}

bool exclusions_alike(const struct constraint *a, const struct constraint *b)
{
    bool alike = a->operator_count == b->operator_count && a->deferrable == b->deferrable;
    for (size_t i = 0; alike && i < a->operator_count; i++) alike = strcmp(a->operators[i], b->operators[i]) == 0;
    return alike;
}

bool exclusion_add(struct ddl *ddl, struct relation *table, struct constraint *constraint,
                   const PgQuery__Constraint *node)
{
    if (table->continuous.state_id != 0)
        return sql_unsupported(ddl->err, "an exclusion constraint on a continuous view");
    struct index *index = index_append(ddl, table);
    if (index == NULL) return false;
    constraint->kind = CONSTRAINT_EXCLUSION;
    constraint->index_oid = index->oid;
    if (!define(ddl, table, constraint, index, node)) return false;
    if (constraint->name == NULL)
        constraint->name = object_text(
            table, ddl_choose_name(ddl, table->namespace_oid, table->name, index_key_names(ddl, table, index), "excl"));
    index->name = constraint->name;
    constraint->deferrable = node->deferrable;
    constraint->initially_deferred = node->initdeferred;
    const struct index_key *written = arena_copy(ddl->arena, index->keys, index->key_count * sizeof *written);
    for (size_t i = 0; i < index->key_count; i++) index->keys[exclusion_key_of(constraint, i)] = written[i];
    index_choose_layout(index, constraint);
    report_limits(ddl, index, constraint);
    return exclusion_check_partitioning(ddl, table, index, constraint) && index_finish(ddl, table);
}

void exclusion_copy(struct relation *table, struct constraint *to, const struct constraint *from)
{
    to->operators = ARENA_ARRAY(object_arena(table), const char *, from->operator_count);
    to->operator_count = from->operator_count;
    for (size_t i = 0; i < from->operator_count; i++) to->operators[i] = object_text(table, from->operators[i]);
}
