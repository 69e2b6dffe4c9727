/* expiry.h - carries out a bucket's lifecycle rules.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber. */
#ifndef CAIRN_BLOB_FILES_EXPIRY_H
#define CAIRN_BLOB_FILES_EXPIRY_H

#include "blob/files/lifecycle.h"

uint64_t expiry_day_ms(const struct blob_client *c);
/* Goes through the bucket once, and removes or moves what is due. Adds the number of entries that it looked at to *seen. */
enum status expiry_pass(struct blob_client *c, const char *bucket, uint64_t *seen);

#endif
