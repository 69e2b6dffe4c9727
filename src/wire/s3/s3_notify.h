/* s3_notify.h - makes a record of a bucket's event, for blob_options.notify.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber, within the transaction that makes the change. */
#ifndef CAIRN_WIRE_S3_S3_NOTIFY_H
#define CAIRN_WIRE_S3_S3_NOTIFY_H

#include "blob/files/events.h"

enum status s3_notify(struct blob_client *c, const char *rules, const struct file_event *event);

#endif
