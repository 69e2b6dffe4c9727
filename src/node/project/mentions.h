/* mentions.h - finds the buckets' policies and the scheduled jobs of a project that name a role.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber, which it blocks. */
#ifndef CAIRN_NODE_PROJECT_MENTIONS_H
#define CAIRN_NODE_PROJECT_MENTIONS_H

#include "data/access/role_mentions.h"

enum status project_check_mentions(struct data *data, const char *role, struct error *err); /* see role_mentions.h */

#endif
