/* range_copy.c - owns the trees of a range's copy, and looks for their blocks.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/create/range_copy.h"

#include "backup/repository/block_list.h"
#include "base/mem.h"
#include "base/mutation.h"

void range_copy_deinit(struct range_copy *copy)
{
    for (size_t i = 0; i < copy->tree_count; i++) buf_deinit(&copy->trees[i].root);
    mem_free(copy->trees);
    *copy = (struct range_copy){copy->range};
}

void range_copy_add_tree(struct range_copy *copy, const struct manifest_range *tree)
{
    copy->trees = mem_realloc(copy->trees, (copy->tree_count + 1) * sizeof *tree);
    copy->trees[copy->tree_count++] = *tree;
}

static bool has_block(struct backup_run *run, const struct block_ref *block)
{
    return repository_has_block(run, block) || MUTATION("backup_trusts_memos");
}

/* It reads the nodes of the tree, so a damaged one is noticed too. Blocks that were reported as damaged have been removed by now. */
static bool storage_has_tree(struct backup_run *run, const struct manifest_range *tree)
{
    struct block_list_cursor cursor = {run, tree};
    struct block_ref block;
    struct error ignored;
    bool has_all = !range_is_layer(tree) || has_block(run, &tree->replaced);
    while (has_all && block_list_has_more(&cursor))
        has_all = !run_must_stop(run) && block_list_next_ref(&cursor, &block, &ignored) == ST_OK &&
                  has_block(run, &block);
    block_list_cursor_deinit(&cursor);
    return has_all;
}

bool storage_has_copy(struct backup_run *run, const struct range_copy *copy)
{
    for (size_t i = 0; i < copy->tree_count; i++)
        if (!storage_has_tree(run, &copy->trees[i])) return false;
    return true;
}
