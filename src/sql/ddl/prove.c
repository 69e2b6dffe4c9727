/* prove.c - the step that ends DDL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A rule is proven for a table's rows if the definition that the statement found had it, and it was not NOT VALID. A constraint
 * is known by its oid, so a step that changes the values under one gives it a new oid (retype.c).
 *
 * A table is stored before its rows are read. Its lock waits for the writers that hold locks on rows, and its new version fails
 * the guards of the others. So no row that the test has missed can be committed under an earlier definition. */
#include "sql/ddl/prove.h"

#include "sql/catalog/partitions/partitions.h"
#include "sql/storage/constraints/exclusion.h"
#include "sql/storage/constraints/rules.h"

struct object_change {
    uint32_t oid;
    const struct relation *original;  /* NULL: the statement has made the object */
    const struct relation *rewritten; /* the definition with which its rows were last copied, or NULL */
    bool has_foreign_rows;
    bool has_new_bound;  /* it, or a partition above it, has been attached, or is a default that has lost values */
    bool lost_partition; /* one below it has been detached */
    struct object_change *next;
};

static struct object_change *change_of(const struct ddl *ddl, uint32_t oid)
{
    return map_get(&ddl->changes.by_oid, oid);
}

void prove_note_change(struct ddl *ddl, uint32_t oid)
{
    if (change_of(ddl, oid) != NULL) return;
    const struct relation *original = ddl_object(ddl, oid);
    struct object_change *change = ARENA_NEW(ddl->arena, struct object_change);
    *change = (struct object_change){oid, original != NULL ? object_ref(original) : NULL};
    *(ddl->changes.last != NULL ? &ddl->changes.last->next : &ddl->changes.first) = change;
    ddl->changes.last = change;
    map_set(&ddl->changes.by_oid, oid, change);
}

void prove_note_rewrite(struct ddl *ddl, const struct relation *table)
{
    change_of(ddl, table->oid)->rewritten = table;
}

void prove_note_foreign_rows(struct ddl *ddl, uint32_t oid) { change_of(ddl, oid)->has_foreign_rows = true; }

const struct relation *prove_original(struct ddl *ddl, uint32_t oid)
{
    return change_of(ddl, oid) != NULL ? change_of(ddl, oid)->original : ddl_object(ddl, oid);
}

void prove_forget(struct ddl *ddl)
{
    for (const struct object_change *change = ddl->changes.first; change != NULL; change = change->next)
        object_unref(change->original);
    map_deinit(&ddl->changes.by_oid);
    ddl->changes = (struct object_changes){0};
}

/* ---- what attaching and detaching a partition means for other tables ---- */

static bool note_new_bound(struct ddl *ddl, uint32_t oid)
{
    if (!ddl_touch(ddl, oid)) return false;
    change_of(ddl, oid)->has_new_bound = true;
    const struct relation *table = ddl_object(ddl, oid);
    for (size_t i = 0; i < partition_count(table); i++)
        if (!note_new_bound(ddl, table->partitioning->partitions[i])) return false;
    return true;
}

static bool note_attached(struct ddl *ddl, const struct relation *table)
{
    const struct relation *parent = partition_parent(&ddl->txn->names, table);
    if (prove_original(ddl, parent->oid) == NULL)
        return note_new_bound(ddl, table->oid); /* each partition is attached */
    for (size_t i = 0; i < partition_count(parent); i++) {
        const struct relation *partition = partition_at(&ddl->txn->names, parent, i);
        if ((partition->oid == table->oid || partition->partitioning->bound.is_default) &&
            !note_new_bound(ddl, partition->oid))
            return false;
    }
    return true;
}

static bool note_detached(struct ddl *ddl, uint32_t parent_oid)
{
    for (const struct relation *above = ddl_object(ddl, parent_oid); above != NULL;
         above = partition_parent(&ddl->txn->names, above)) {
        uint32_t position = 0;
        prove_note_change(ddl, above->oid);
        change_of(ddl, above->oid)->lost_partition = true;
        for (const struct relation *child; (child = schema_next_child(&ddl->txn->names, above, &position)) != NULL;)
            if (!ddl_touch(ddl, child->oid)) return false;
    }
    return true;
}

static bool note_partitions(struct ddl *ddl, const struct object_change *change)
{
    const struct relation *table = ddl_object(ddl, change->oid);
    if (table == NULL) return true;
    uint32_t parent = partition_parent_oid(table),
             was = change->original != NULL ? partition_parent_oid(change->original) : 0;
    return parent == was || ((was == 0 || note_detached(ddl, was)) && (parent == 0 || note_attached(ddl, table)));
}

/* ---- comparing definitions ---- */

static bool is_proven_not_null(const struct relation *proven, const struct column *column)
{
    int position = proven != NULL ? relation_column_by_number(proven, column->number) : -1;
    return position >= 0 ? proven->columns[position].not_null : column->missing.p != NULL;
}

static bool is_proven(const struct relation *proven, const struct constraint *constraint)
{
    const struct constraint *old = proven != NULL ? relation_constraint(proven, constraint->oid) : NULL;
    return old != NULL && old->validated;
}

static bool list_unproven(struct ddl *ddl, const struct object_change *change, const struct map *domains,
                          struct rules *rules)
{
    const struct relation *table = rules->table, *proven = change->has_foreign_rows ? NULL : change->original;
    const struct relation *proven_by_row = change->rewritten != NULL ? change->rewritten : proven;
    for (size_t i = 0; i < table->column_count; i++) {
        if (table->columns[i].not_null && !is_proven_not_null(proven_by_row, &table->columns[i]))
            rules_add_not_null(rules, i);
        if ((proven == NULL || domains->count != 0) &&
            !rules_add_domains(rules, i, proven != NULL ? domains : NULL, ddl->err))
            return false;
    }
    if (partition_parent_oid(table) != 0 && (proven == NULL || change->has_new_bound)) rules_add_bound(rules);
    for (size_t i = 0; i < table->constraint_count; i++) {
        const struct constraint *constraint = &table->constraints[i];
        const struct object_change *parent = constraint->kind == CONSTRAINT_FOREIGN
                                                 ? change_of(ddl, constraint->parent_oid)
                                                 : NULL;
        if ((parent != NULL && parent->lost_partition) ||
            (constraint->validated &&
             !is_proven(constraint->kind == CONSTRAINT_CHECK ? proven_by_row : proven, constraint)))
            rules_add_constraint(rules, i);
    }
    return true;
}

/* Only now have both sides of a foreign key their last types. */
static bool check_types(struct ddl *ddl, const struct relation *original, const struct relation *table)
{
    for (size_t i = 0; i < table->constraint_count; i++) {
        const struct constraint *constraint = &table->constraints[i];
        if (original != NULL && relation_constraint(original, constraint->oid) != NULL) continue;
        if ((constraint->kind == CONSTRAINT_FOREIGN && !foreign_check_types(ddl, table, constraint)) ||
            (constraint->kind == CONSTRAINT_EXCLUSION && !exclusion_check_types(ddl->txn, table, constraint, ddl->err)))
            return false;
    }
    return true;
}

/* A table that the statement has made has no rows but those that a writer has checked, unless it was told so. */
static bool prove_table(struct ddl *ddl, const struct object_change *change, const struct map *domains)
{
    const struct relation *table = ddl_object(ddl, change->oid);
    if (table == NULL || table->kind != OBJECT_TABLE) return true;
    if (!check_types(ddl, change->original, table)) return false;
    if (relation_is_partitioned(table) || (change->original == NULL && !change->has_foreign_rows)) return true;
    struct rules rules = {ddl->txn, table, ddl->arena};
    return list_unproven(ddl, change, domains, &rules) && rules_prove(&rules, ddl->err);
}

bool prove_changes(struct ddl *ddl)
{
    struct map domains = {0}; /* the originals of those that have changed */
    bool ok = true;
    for (const struct object_change *change = ddl->changes.first; ok && change != NULL; change = change->next) {
        if (change->original != NULL && change->original->kind == OBJECT_DOMAIN)
            map_set(&domains, change->oid, (void *)change->original);
        ok = note_partitions(ddl, change);
    }
    for (const struct object_change *change = ddl->changes.first; ok && change != NULL; change = change->next)
        ok = prove_table(ddl, change, &domains);
    map_deinit(&domains);
    return ok;
}
