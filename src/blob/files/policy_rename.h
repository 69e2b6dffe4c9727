/* policy_rename.h - a bucket's policy for a copy of that bucket under another name.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    each resource covers the same keys of the copy as of the source, also one that names the bucket by wildcards.
 * Threading:  pure. */
#ifndef CAIRN_BLOB_FILES_POLICY_RENAME_H
#define CAIRN_BLOB_FILES_POLICY_RENAME_H

#include "base/bytes.h"

/* Appends the policy, and a terminating zero. One that can't be parsed becomes a policy that denies everything. */
void bucket_policy_rename(const char *policy, const char *from, const char *to, struct buf *out);

#endif
