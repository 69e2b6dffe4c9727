/* catalog_encryption.c - see catalog_encryption.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_encryption.h"

#include <inttypes.h>
#include <stdio.h>

#include "model/catalog/catalog_internal.h"

#define PREFIX "encrypts-"

struct announcement {
    char name[32], value[32];
};

static struct announcement announcement_of(const struct catalog_node *node, bool encrypts)
{
    struct announcement a;
    snprintf(a.name, sizeof a.name, PREFIX "%" PRIu64, node->id);
    snprintf(a.value, sizeof a.value, "%s %016" PRIx64, encrypts ? "yes" : "no", get_be64(node->uuid));
    return a;
}

static bool has_announced(const struct catalog *c, const struct catalog_node *node, bool encrypts)
{
    struct announcement a = announcement_of(node, encrypts);
    return strcmp(catalog_setting(c, a.name), a.value) == 0;
}

enum disk_encryption catalog_encryption(const struct catalog *c, uint64_t *out_node)
{
    enum disk_encryption found = c->node_count != 0 ? DISKS_ENCRYPTED : DISKS_UNANNOUNCED;
    for (size_t i = 0; i < c->node_count && found != DISKS_PLAIN; i++) {
        const struct catalog_node *node = &c->nodes[i];
        if (node->state == NODE_REMOVED || has_announced(c, node, true)) continue;
        found = has_announced(c, node, false) ? DISKS_PLAIN : DISKS_UNANNOUNCED;
        *out_node = node->id;
    }
    return found;
}

static bool has_any_announced(const struct catalog *c)
{
    size_t at = catalog_setting_place(c, PREFIX);
    return at < c->setting_count && strncmp(c->settings[at].name, PREFIX, strlen(PREFIX)) == 0;
}

bool catalog_op_announce_encryption(struct buf *out, const struct catalog *c, uint64_t node_id, bool encrypts)
{
    if (!encrypts && !has_any_announced(c)) return false;
    const struct catalog_node *node = catalog_node(c, node_id);
    if (node == NULL || has_announced(c, node, encrypts)) return false;
    struct announcement a = announcement_of(node, encrypts);
    catalog_op_setting(out, a.name, a.value);
    return true;
}
