/* role_mentions.h - a role is not dropped while something outside the policy gives rights to its name.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a bucket's policy and a scheduled job are text that users store and read back, and have no place for a role's id. The
 *            next role of that name would get them. Those are in higher layers, so the node supplies the search.
 * Threading: the shard's. The search blocks the fiber. */
#ifndef CAIRN_DATA_ACCESS_ROLE_MENTIONS_H
#define CAIRN_DATA_ACCESS_ROLE_MENTIONS_H

#include "data/access/access.h"

/* `check` gets the project's data. It returns ST_CONFLICT if it finds a mention, and its own failure if it can't tell. */
void access_set_mention_check(struct access *of_default,
                              enum status (*check)(struct data *data, const char *role, struct error *err));
/* Runs that check for each role that these changes drop. */
enum status access_check_mentions(struct access *access, const struct policy_change *changes, size_t count,
                                  struct error *err);

#endif
