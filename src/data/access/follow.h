/* follow.h - replaces a standby's policy by its primary's.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_ACCESS_FOLLOW_H
#define CAIRN_DATA_ACCESS_FOLLOW_H

#include "data/access/access.h"

/* Blocks. The standby keeps the key by which its nodes know each other, and its own users if the primary has none: it must not come to
 * stand open. `confirm` is called, and may block, after the present policy has been read. ST_CONFLICT if that has changed since. It may
 * change `primary`. */
enum status access_follow_primary(struct access *access, struct policy *primary,
                                  enum status (*confirm)(void *ctx, struct error *err), void *ctx, struct error *err);

#endif
