/* shipped_parts.c - see shipped_parts.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/distribute/shipped_parts.h"

#include "sql/catalog/indexes/editions.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/indexes/outdated.h"
#include "sql/catalog/old_snapshot.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/distribute_internal.h"
#include "sql/exec/reach.h"

#define ROWS_WORTH_SPREADING 20000.0 /* as the planner has it, which may not have known what is pruned */

typedef const struct relation *relation_pointer;

struct listing {
    struct exec_operator *gather;
    struct arena *arena;
    bool is_refused;
    bool is_worth_it;
    double rows;
};

/* The scan of one partition, as routed_scan.c would open it. False if that would differ from the parent's in more than its table. */
static bool scan_of_partition(struct sql_txn *txn, const struct scan *of_parent, const struct relation *partition,
                              struct scan *out)
{
    const struct index *index = of_parent->index != NULL ? partition_index(partition, of_parent->index) : NULL;
    *out = *of_parent;
    out->relation = partition;
    out->index = index;
    if (partition_is_reordered(partition) || partition->column_count != of_parent->relation->column_count ||
        partition->placement.kind == PLACED_AT_HOME || snapshot_predates_table(txn, partition))
        return false;
    return of_parent->index == NULL ||
           (index != NULL && index->valid && !index_computes(index) && index_layouts_agree(index, of_parent->index) &&
            !index_has_other_icu(index) && placement_leading_keys(partition, index) <= of_parent->key_count);
}

static struct scan *with_parts(struct listing *listing, const struct scan *of_parent)
{
    struct sql_txn *txn = exec_txn(listing->gather);
    struct execution *execution = listing->gather->execution;
    struct buf tables = {0};
    listing->is_refused |= !reach_list_partitions_of_scan(txn, execution->evaluator.parameters, of_parent, &tables);
    struct scan *scan = arena_copy(listing->arena, of_parent, sizeof *scan), model = *of_parent;
    scan->column_test_count = model.column_test_count = 0; /* they have done their work, and the filter has them all */
    scan->parts = ARENA_ARRAY(listing->arena, struct scan, BUF_COUNT(tables, relation_pointer) + 1);
    for (size_t i = 0; !listing->is_refused && i < BUF_COUNT(tables, relation_pointer); i++) {
        const struct relation *table = BUF_ITEMS(tables, relation_pointer)[i];
        if (relation_is_partitioned(table)) continue;
        listing->is_refused = !scan_of_partition(txn, &model, table, &scan->parts[scan->part_count++]);
        listing->is_worth_it |= table->placement.partitions > 1 && scan->index == NULL;
        if (!listing->is_worth_it) listing->rows += txn->engine->callbacks->statistics(txn, table).rows;
        listing->is_worth_it |= listing->rows >= ROWS_WORTH_SPREADING;
    }
    buf_deinit(&tables);
    return scan;
}

/* Returns the plan itself if it has no such scan. NULL: the stack is too deep. */
static const struct plan *copy_with_parts(struct listing *listing, const struct plan *plan)
{
    struct plan *copy = NULL;
    if (!sql_check_stack(exec_error(listing->gather))) return NULL;
    if (plan->kind == PLAN_SCAN && relation_is_partitioned(plan->scan->relation)) {
        copy = arena_copy(listing->arena, plan, sizeof *plan);
        copy->scan = with_parts(listing, plan->scan);
        return copy;
    }
    listing->is_worth_it |= plan->shared;
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan *input = copy_with_parts(listing, plan->inputs[i]);
        if (input == NULL) return NULL;
        if (input == plan->inputs[i]) continue;
        if (copy == NULL) {
            copy = arena_copy(listing->arena, plan, sizeof *plan);
            copy->inputs = arena_copy(listing->arena, plan->inputs, plan->input_count * sizeof(struct plan *));
        }
        copy->inputs[i] = (struct plan *)input;
    }
    return copy != NULL ? copy : plan;
}

bool shipped_parts_list(struct exec_operator *gather, struct arena *arena, const struct plan **out)
{
    struct listing listing = {gather, arena,
                              .is_worth_it = sql_txn_query_settings(exec_txn(gather))->distribute == DISTRIBUTE_ALWAYS};
    const struct plan *plan = copy_with_parts(&listing, gather->plan);
    *out = plan == gather->plan || (listing.is_worth_it && !listing.is_refused) ? plan : NULL;
    return plan != NULL;
}
