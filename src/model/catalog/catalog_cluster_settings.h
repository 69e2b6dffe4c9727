/* catalog_cluster_settings.h - the values of nodes' settings that are stored once for the whole cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the catalog only keeps them. node/settings.c knows their names and ranges, and node/live_settings.h applies them.
 * Format:     the catalog's setting "setting-NAME" holds the value as a flag would give it, or is empty after a reset.
 * Ownership:  the returned texts belong to the catalog.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_CLUSTER_SETTINGS_H
#define CAIRN_MODEL_CATALOG_CLUSTER_SETTINGS_H

#include "model/catalog/catalog.h"

enum { CLUSTER_SETTING_KEY_BYTES = sizeof((struct catalog_setting){0}).name };

/* The name under which the catalog keeps a setting. Returns false if no setting can have this name. */
bool cluster_setting_key(struct bytes name, char out[CLUSTER_SETTING_KEY_BYTES]);
/* "" if the cluster has no value for it. */
const char *catalog_cluster_setting(const struct catalog *c, const char *name);
/* Those that have a value, in the order of their names. *at begins as 0. */
bool catalog_next_cluster_setting(const struct catalog *c, size_t *at, const char **out_name, const char **out_value);
/* Changes when any of them does, and is 0 while none has a value. */
uint64_t catalog_cluster_settings_digest(const struct catalog *c);

#endif
