/* largest_value.c - see largest_value.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/memory/largest_value.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/memory/memory_plan.h"
#include "node/node_internal.h"

enum { TEXT_BYTES = 40, ANY_VALUE_BYTES = 512 << 20 };

static const char *setting_of(uint64_t node_id, char out[TEXT_BYTES])
{
    snprintf(out, TEXT_BYTES, "memory-limit-%" PRIu64, node_id);
    return out;
}

size_t largest_value_of_cluster(const struct shard *s)
{
    const struct catalog *c = s->catalog;
    char name[TEXT_BYTES];
    size_t bytes = memory_largest_value(s->node->options.memory_limit_bytes);
    for (size_t i = 0; c != NULL && i < c->node_count; i++) {
        if (c->nodes[i].state == NODE_REMOVED || c->nodes[i].id == s->node_id) continue;
        uint64_t limit_bytes = strtoull(catalog_setting(c, setting_of(c->nodes[i].id, name)), NULL, 10);
        bytes = MIN(bytes, memory_largest_value(limit_bytes));
    }
    return bytes;
}

void largest_value_publish(struct shard *s)
{
    char name[TEXT_BYTES], wanted[TEXT_BYTES] = "";
    uint64_t limit_bytes = s->node->options.memory_limit_bytes;
    struct buf op = {0};
    ASSERT(s->index == 0);
    if (memory_largest_value(limit_bytes) < ANY_VALUE_BYTES) snprintf(wanted, sizeof wanted, "%" PRIu64, limit_bytes);
    if (s->catalog == NULL || strcmp(catalog_setting(s->catalog, setting_of(s->node_id, name)), wanted) == 0) return;
    catalog_op_setting(&op, name, wanted);
    shard_propose(s, CATALOG_SETTING, buf_view(&op), NS_PER_S);
    buf_deinit(&op);
}
