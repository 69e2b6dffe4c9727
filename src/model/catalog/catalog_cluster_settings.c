/* catalog_cluster_settings.c - finds the cluster's settings among the other settings of the catalog.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_cluster_settings.h"

#include <stdio.h>

#include "base/hash.h"
#include "model/catalog/catalog_internal.h"

#define PREFIX "setting-"

bool cluster_setting_key(struct bytes name, char out[CLUSTER_SETTING_KEY_BYTES])
{
    if (name.n == 0 || strlen(PREFIX) + name.n >= CLUSTER_SETTING_KEY_BYTES || memchr(name.p, 0, name.n) != NULL)
        return false;
    snprintf(out, CLUSTER_SETTING_KEY_BYTES, PREFIX "%.*s", (int)name.n, (const char *)name.p);
    return true;
}

const char *catalog_cluster_setting(const struct catalog *c, const char *name)
{
    char key[CLUSTER_SETTING_KEY_BYTES];
    return cluster_setting_key(bytes_str(name), key) ? catalog_setting(c, key) : "";
}

bool catalog_next_cluster_setting(const struct catalog *c, size_t *at, const char **out_name, const char **out_value)
{
    if (*at == 0) *at = catalog_setting_place(c, PREFIX);
    while (*at < c->setting_count && strncmp(c->settings[*at].name, PREFIX, strlen(PREFIX)) == 0) {
        const struct catalog_setting *setting = &c->settings[(*at)++];
        if (setting->value[0] == 0) continue;
        *out_name = setting->name + strlen(PREFIX);
        *out_value = setting->value;
        return true;
    }
    return false;
}

uint64_t catalog_cluster_settings_digest(const struct catalog *c)
{
    const char *name, *value;
    uint64_t digest = 0;
    for (size_t at = 0; catalog_next_cluster_setting(c, &at, &name, &value);)
        digest = hash64(bytes_str(value), hash64(bytes_str(name), digest));
    return digest;
}
