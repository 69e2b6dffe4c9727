/* restored.h - the settings of a bucket that a restore must not bring back as they were.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    lifecycle rules would act on a half-restored bucket, and then delete what has aged in the backup. A policy names
 *             its bucket, so a copy under another name gets one that names the copy.
 * Threading:  pure. */
#ifndef CAIRN_BLOB_FILES_RESTORED_H
#define CAIRN_BLOB_FILES_RESTORED_H

#include "base/bytes.h"

/* Changes the value of a bucket's row. Returns what it changed, in words for the operator; NULL: nothing. */
const char *bucket_row_for_restore(struct buf *value, const char *old_name, const char *name);

#endif
