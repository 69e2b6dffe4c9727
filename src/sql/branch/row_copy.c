/* row_copy.c - see row_copy.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/branch/row_copy.h"

#include "data/bulk/range_clone.h"
#include "data/bulk/table_copy.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "sql/branch/branch_internal.h"
#include "table/clone_family.h"

static struct data_session *copier(const struct branching *b)
{
    return b->across != NULL ? b->across : b->work->session;
}

enum status branching_create_like(struct branching *b, uint32_t source, struct table_definition definition,
                                  uint32_t *out_table)
{
    return copy_is_after_mask(b->purpose)
               ? data_create_like_without_keys(copier(b), source, definition, out_table, &b->work->err)
               : data_create_like(copier(b), source, definition, out_table, &b->work->err);
}

enum status branching_create_table(struct branching *b, const struct catalog_table *source,
                                   struct table_definition definition, struct range_copy *out, bool *out_is_cloned)
{
    struct gate *gate = branch_work_gate(b->work);
    uint32_t from = source->id, family = clone_family(&source->is, source->id);
    bool is_base = catalog_colocated(gate_catalog(gate), source, NULL) != NULL;
    /* A clone has the boundaries of its source. */
    bool may_clone = !copy_is_after_mask(b->purpose) && !b->so_far->clone_has_failed &&
                     data_may_clone(data_of(b->reader), from);
    *out = (struct range_copy){from, b->branch->moment, b->load};
    *out_is_cloned = false;
    enum status st = may_clone ? data_is_worth_cloning(b->reader, from, out_is_cloned, &b->work->err) : ST_OK;
    definition.extra[TABLE_EXTRA_PROJECT] = data_project(data_of(b->publisher));
    definition.extra[TABLE_EXTRA_COPIED_AT] = b->branch->moment;
    /* The tables of a group follow its base, however small that is. */
    if (*out_is_cloned || (is_base && may_clone)) definition.extra[TABLE_EXTRA_BESIDE] = from;
    definition.extra[TABLE_EXTRA_FAMILY] = *out_is_cloned ? family : CLONE_FAMILY_OWN;
    return st == ST_OK ? branching_create_like(b, from, definition, &out->load.table) : st;
}

enum status branching_copy_rows(struct branching *b, const struct range_copy *rows)
{
    return data_copy_rows(copier(b), rows, b->txn->data, &b->work->err);
}

enum status branching_clone_rows(struct branching *b, const struct range_copy *rows, struct bytes ranges)
{
    struct range_clone clone = {*rows, ranges, b->reader};
    enum status st = data_clone_rows(copier(b), &clone, b->txn->data, &b->work->err);
    b->so_far->clone_has_failed = clone.has_failed;
    return st;
}
