/* homes.h - the home region and survival goal of a bucket.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    they are settings of the bucket, and part of its layout. Two things follow them in the background: the ranges of
 *             the table of files that hold the bucket's manifests, and the chunks, which are converted like those of a moved file.
 * Errors:     ST_INVALID: the nodes can't meet the goal.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_FILES_HOMES_H
#define CAIRN_BLOB_FILES_HOMES_H

#include "blob/files/files.h"
#include "table/home.h"

#define BUCKET_HOME      "@home"
#define BUCKET_SURVIVE   "@survive"
#define BUCKET_REHOMED   "@rehomed"   /* when one of the two was last set, in ms since 1970 */
#define BUCKET_CONVERTED "@converted" /* that time, once all its files had their conversion rows. A restore drops it */

struct home bucket_home(const struct bucket *bucket);
/* NULL leaves a field as it is. The first adds the settings of a bucket that is yet to be made to `attributes`. */
enum status bucket_plan_home(struct blob_client *c, struct layout layout, const char *region, const char *survive,
                             struct buf *attributes);
enum status bucket_set_home(struct blob_client *c, const char *name, const char *region, const char *survive);

/* Sets the ranges by the buckets that there are. */
enum status buckets_follow_homes(struct blob_client *c);
/* Has all content of the bucket converted, unless that was done since its home last changed. */
enum status bucket_convert_content(struct blob_client *c, const char *name);
/* Within the transaction that adds content, which may have been stored before the bucket's home changed. */
enum status bucket_convert_late(struct blob_client *c, const struct bucket *bucket, struct bytes extents, bool is_cold);

#endif
