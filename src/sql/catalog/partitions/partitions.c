/* partitions.c - which partition a row belongs to, and which of its indexes and constraints are its parent's.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/partitions/partitions.h"

#include "base/hash.h"
#include "scalar/value/value.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/partitions/partition_directory.h"

const struct relation *partition_at(struct sql_names *names, const struct relation *parent, size_t index)
{
    return schema_object(names, parent->partitioning->partitions[index]);
}

int partition_key_column(const struct relation *parent, size_t index)
{
    int16_t number = parent->partitioning->key_numbers[index];
    return number != 0 ? relation_column_by_number(parent, number) : (int)(parent->column_count + index);
}

uint32_t partition_key_type(const struct relation *parent, size_t index)
{
    size_t position = (size_t)partition_key_column(parent, index);
    return position < parent->column_count ? parent->columns[position].type
                                           : parent->partitioning->expressions[index].type;
}

bool partition_key_of(const struct relation *parent, const struct value *row, struct buf *out)
{
    bool whole = true;
    buf_clear(out);
    for (size_t i = 0; i < parent->partitioning->key_count; i++) {
        int column = partition_key_column(parent, i);
        whole = whole && !row[column].null;
        value_encode_key(partition_key_type(parent, i), row[column], 0, out);
    }
    return whole;
}

bool partition_bound_holds(enum partition_strategy strategy, const struct partition_bound *bound, struct bytes key,
                           bool whole)
{
    if (bound->is_default) return false;
    if (strategy == BY_HASH) return hash64(key, 0) % bound->modulus == bound->remainder;
    if (strategy == BY_RANGE)
        return whole && bytes_compare(bound->keys[0], key) <= 0 && bytes_compare(key, bound->keys[1]) < 0;
    for (size_t i = 0; i < bound->key_count; i++)
        if (bytes_equal(bound->keys[i], key)) return true;
    return false;
}

const struct relation *partition_for_row(struct sql_names *names, const struct relation *parent,
                                         const struct value *row, struct buf *scratch)
{
    const struct partition_directory *directory = partition_directory_of(names, parent);
    bool whole = partition_key_of(parent, row, scratch);
    const struct partition_entry *entry = partition_directory_find(directory, buf_view(scratch), whole);
    return entry != NULL ? directory->partitions[entry->rank] : directory->fallback;
}

/* ---- indexes and constraints ---- */

static bool same_text(const char *a, const char *b) { return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0; }

bool partition_indexes_alike(const struct relation *partition, const struct index *own, const struct index *of_parent)
{
    const struct index *a = own, *b = of_parent;
    bool alike = a->key_count == b->key_count && a->primary == b->primary && a->unique == b->unique &&
                 a->method == b->method && a->nulls_not_distinct == b->nulls_not_distinct &&
                 a->included_count == b->included_count && same_text(a->predicate_sql, b->predicate_sql);
    for (size_t i = 0; alike && i < a->key_count; i++) {
        const struct index_key *x = &a->keys[i], *y = &b->keys[i];
        alike = x->column == partition_column(partition, y->column) && x->descending == y->descending &&
                x->nulls_first == y->nulls_first && x->collation == y->collation &&
                same_text(x->expression_sql, y->expression_sql) && same_text(x->operator_class, y->operator_class) &&
                same_text(x->sort_locale, y->sort_locale);
    }
    return alike;
}

const struct index *partition_index(const struct relation *partition, const struct index *of_parent)
{
    for (size_t i = 0; i < partition->index_count; i++)
        if (partition->indexes[i].valid && partition_indexes_alike(partition, &partition->indexes[i], of_parent))
            return &partition->indexes[i];
    return NULL;
}

static bool foreign_keys_alike(const struct relation *partition, const struct constraint *a, const struct constraint *b)
{
    bool alike = a->column_count == b->column_count && a->parent_oid == b->parent_oid && a->on_delete == b->on_delete &&
                 a->set_columns == b->set_columns && a->on_update == b->on_update && a->match_full == b->match_full &&
                 a->deferrable == b->deferrable && a->initially_deferred == b->initially_deferred;
    for (size_t i = 0; alike && i < a->column_count; i++)
        alike = a->columns[i] == partition_column(partition, b->columns[i]) &&
                a->parent_numbers[i] == b->parent_numbers[i];
    return alike;
}

const struct constraint *partition_constraint(const struct relation *partition, const struct relation *parent,
                                              const struct constraint *of_parent)
{
    const struct index *index = NULL;
    for (size_t i = 0; i < parent->index_count; i++)
        if (parent->indexes[i].oid == of_parent->index_oid) index = partition_index(partition, &parent->indexes[i]);
    for (size_t i = 0; i < partition->constraint_count; i++) {
        const struct constraint *own = &partition->constraints[i];
        if (own->kind != of_parent->kind) continue;
        if (own->kind == CONSTRAINT_CHECK
                ? strcmp(own->name, of_parent->name) == 0 && same_text(own->check_sql, of_parent->check_sql)
            : own->kind == CONSTRAINT_FOREIGN ? foreign_keys_alike(partition, own, of_parent)
                                              : index != NULL && own->index_oid == index->oid)
            return own;
    }
    return NULL;
}

const struct relation *partition_parent(struct sql_names *names, const struct relation *table)
{
    return partition_parent_oid(table) != 0 ? schema_object(names, partition_parent_oid(table)) : NULL;
}

const struct index *partition_parent_index(struct sql_names *names, const struct relation *table,
                                           const struct index *index)
{
    const struct relation *parent = partition_parent(names, table);
    for (size_t i = 0; parent != NULL && i < parent->index_count; i++)
        if (partition_index(table, &parent->indexes[i]) == index) return &parent->indexes[i];
    return NULL;
}

const struct constraint *partition_parent_constraint(struct sql_names *names, const struct relation *table,
                                                     const struct constraint *constraint)
{
    const struct relation *parent = partition_parent(names, table);
    for (size_t i = 0; parent != NULL && i < parent->constraint_count; i++)
        if (partition_constraint(table, parent, &parent->constraints[i]) == constraint) return &parent->constraints[i];
    return NULL;
}

const struct constraint *relation_constraint(const struct relation *relation, uint32_t oid)
{
    for (size_t i = 0; i < relation->constraint_count; i++)
        if (relation->constraints[i].oid == oid) return &relation->constraints[i];
    return NULL;
}

static bool is_deferrable_key(const struct constraint *constraint)
{
    return constraint_is_key(constraint) && constraint->deferrable;
}

const struct constraint *index_deferrable_key(const struct relation *table, const struct index *index)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (is_deferrable_key(&table->constraints[i]) && table->constraints[i].index_oid == index->oid)
            return &table->constraints[i];
    return NULL;
}

const struct constraint *relation_primary_constraint(const struct relation *table)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].kind == CONSTRAINT_PRIMARY) return &table->constraints[i];
    return NULL;
}

bool relation_has_deferrable_key(const struct relation *table)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (is_deferrable_key(&table->constraints[i])) return true;
    return false;
}
