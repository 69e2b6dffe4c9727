/* catalog_networks.c - finds nodes' addresses for client networks among the settings of the catalog.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_networks.h"

#include <inttypes.h>
#include <stdio.h>

#include "model/catalog/catalog_internal.h"

enum { KEY_BYTES = sizeof((struct catalog_setting){0}).name };

static const char *key_of(uint64_t node_id, const char *network, char out[KEY_BYTES])
{
    int length = snprintf(out, KEY_BYTES, "network-%" PRIu64 "-%s", node_id, network);
    ASSERT(length < KEY_BYTES);
    return out;
}

const char *catalog_client_address(const struct catalog *c, const struct catalog_node *node, const char *network)
{
    char key[KEY_BYTES];
    const char *address = network[0] != 0 ? catalog_setting(c, key_of(node->id, network, key)) : "";
    return address[0] != 0 ? address : node->address;
}

bool catalog_next_network(const struct catalog *c, uint64_t node_id, size_t *at, const char **out_name,
                          const char **out_address)
{
    char prefix[KEY_BYTES];
    size_t length = strlen(key_of(node_id, "", prefix));
    if (*at == 0) *at = catalog_setting_place(c, prefix);
    while (*at < c->setting_count && strncmp(c->settings[*at].name, prefix, length) == 0) {
        const struct catalog_setting *setting = &c->settings[(*at)++];
        if (setting->value[0] == 0) continue;
        *out_name = setting->name + length;
        *out_address = setting->value;
        return true;
    }
    return false;
}

void catalog_op_network(struct buf *out, uint64_t node_id, const char *network, const char *address)
{
    char key[KEY_BYTES];
    catalog_op_setting(out, key_of(node_id, network, key), address);
}
