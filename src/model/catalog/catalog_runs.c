/* catalog_runs.c - see catalog_runs.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_runs.h"

#define MARK         "\0led by "
#define TOPICS_TABLE "_topics"

enum { MARK_BYTES = sizeof MARK - 1, SUFFIX_BYTES = MARK_BYTES + 2 };

struct point run_border(struct bytes prefix, uint64_t node_id)
{
    ASSERT(prefix.n != 0 && prefix.n + SUFFIX_BYTES <= POINT_UNIT_MAX && node_id != 0 && node_id <= UINT16_MAX);
    struct point border = {.slot = SLOT_ORDERED, .n = (uint8_t)(prefix.n + SUFFIX_BYTES)};
    memcpy(border.unit, prefix.p, prefix.n);
    memcpy(border.unit + prefix.n, MARK, MARK_BYTES);
    put_be16(border.unit + prefix.n + MARK_BYTES, (uint16_t)node_id);
    return border;
}

uint64_t run_border_node(const struct point *border)
{
    if (border->n <= SUFFIX_BYTES) return 0;
    const uint8_t *suffix = border->unit + border->n - SUFFIX_BYTES;
    return memcmp(suffix, MARK, MARK_BYTES) == 0 ? get_be16(suffix + MARK_BYTES) : 0;
}

uint64_t catalog_run_leader(const struct catalog *c, const struct catalog_partition *p)
{
    uint64_t node_id = run_border_node(&p->lo);
    const struct catalog_table *table = node_id != 0 ? catalog_table_of_rows(c, p->table) : NULL;
    return table != NULL && definition_is_internal(&table->is) && strcmp(table->is.name, TOPICS_TABLE) == 0 ? node_id
                                                                                                            : 0;
}
