/* near_setting.h - finds the environment variable that was meant to be a setting, and is misspelt.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a node that ignored CAIRN_ENCRYPTION_KEYFILE would run unencrypted. But it can't refuse every unknown CAIRN_ variable:
 *             the commands have some, and so have users' scripts and the links of a Kubernetes service that is named cairn.
 * Threading:  pure. */
#ifndef CAIRN_NODE_NEAR_SETTING_H
#define CAIRN_NODE_NEAR_SETTING_H

#include "node/settings.h"

/* Call it once `s` has all its sources. ST_INVALID names the variable and the setting. `environment` ends with NULL. */
enum status settings_refuse_near_misses(const struct settings *s, char *const *environment, struct error *err);

#endif
