/* selection.c - which rows and columns of a table some publications send, and under which name.
 * SPDX-License-Identifier: Apache-2.0
 *
 * As in PostgreSQL, a partition is sent as the highest ancestor that any of the publications sends it as. Only the publications that
 * agree on that ancestor have a say in the rows and columns, by what they have for the ancestor itself. */
#include "sql/replication/selection.h"

#include "sql/catalog/partitions/partitions.h"
#include "sql/storage/rows/row.h"

struct row_filter {
    struct row_filter *next;
    unsigned actions;
    const char *sql;
    const struct row_expression *bound; /* NULL until the first row */
};

static unsigned depth_of(struct sql_names *names, const struct relation *table)
{
    unsigned depth = 0;
    while ((table = partition_parent(names, table)) != NULL) depth++;
    return depth;
}

static void add_publication(struct selection *s, const struct published *published)
{
    const struct published_member *member = publication_limits(published, s->as);
    bool *is_sent = ARENA_ARRAY(s->arena, bool, MAX(s->table->column_count, s->as->column_count) + 1);
    for (size_t i = 0; i < s->as->column_count; i++)
        is_sent[i] = s->as->columns[i].generated_sql == NULL && member_sends_column(member, s->as->columns[i].number);
    s->lists_differ |= s->is_sent != NULL && memcmp(s->is_sent, is_sent, s->as->column_count) != 0;
    s->is_sent = is_sent;
    if (member == NULL || member->filter_sql == NULL) s->unfiltered |= published->actions;
    else
        s->filters = arena_copy(s->arena, &(struct row_filter){s->filters, published->actions, member->filter_sql},
                                sizeof *s->filters);
}

struct selection *selection_new(struct sql_names *names, struct bytes publications, const struct relation *table,
                                struct arena *arena)
{
    struct selection *s = ARENA_NEW(arena, struct selection);
    for (size_t at = 0; at < publications.n; at += strlen((const char *)publications.p + at) + 1) {
        const struct relation *publication = schema_find_publication(names, (const char *)publications.p + at);
        const struct relation *as = publication != NULL ? publication_sends_as(names, publication, table) : NULL;
        if (as == NULL || (relation_is_partitioned(table) && !publication->published->via_root)) continue;
        s->actions |= publication->published->actions;
        if (s->as == NULL || depth_of(names, as) < depth_of(names, s->as))
            *s = (struct selection){table, as, s->actions, .arena = arena};
        if (as == s->as) add_publication(s, publication->published);
    }
    const struct index *identity = table_identity_index(table);
    if (identity != NULL) s->is_key = ARENA_ARRAY(arena, bool, table->column_count);
    for (size_t i = 0; identity != NULL && i < identity->key_count; i++) s->is_key[identity->keys[i].column] = true;
    return s;
}

/* The row may be from before a rewrite in its transaction, but the filter has the columns' names from after it. */
static bool evaluate(struct sql_txn *txn, const struct selection *s, struct row_filter *filter, struct bytes row,
                     struct arena *scratch, struct value *out, struct sql_error *err)
{
    const struct relation *table = schema_object(&txn->names, s->table->oid);
    struct row_expression_options options = {table, "publication WHERE expressions", TYPE_BOOL, -1};
    struct value *values;
    return (filter->bound != NULL || row_expression_parse(txn, filter->sql, &options, s->arena, &filter->bound, err)) &&
           row_decode(table, row, row_expression_describe(filter->bound)->used_columns, scratch, &values, err) &&
           row_expression_eval(txn, filter->bound, values, scratch, out, err);
}

bool selection_filter(struct sql_txn *txn, const struct selection *selection, enum published_action action,
                      struct arena *scratch, struct bytes *row, struct sql_error *err)
{
    bool is_filtered = false;
    if (row->p == NULL || selection->unfiltered & action) return true;
    for (struct row_filter *filter = selection->filters; filter != NULL; filter = filter->next) {
        struct value passes;
        if (!(filter->actions & action)) continue;
        if (!evaluate(txn, selection, filter, *row, scratch, &passes, err)) return false;
        if (!passes.null && passes.i != 0) return true;
        is_filtered = true;
    }
    if (is_filtered) *row = (struct bytes){0};
    return true;
}
