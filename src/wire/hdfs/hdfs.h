/* hdfs.h - the WebHDFS front end, at /webhdfs/v1.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    translates one request into calls of blob/files/tree.h, and their result into Hadoop's JSON.
 * Threading:  a fiber of the shard. */
#ifndef CAIRN_WIRE_HDFS_HDFS_H
#define CAIRN_WIRE_HDFS_HDFS_H

#include "blob/client.h"
#include "wire/http/http_transfer.h"

#define HDFS_PREFIX "/webhdfs/v1"

bool hdfs_is_route(const char *path);
/* Answers the request. The caller ends the transfer. */
void hdfs_handle(struct blob_service *service, const struct access *access, struct principal principal,
                 const char *peer, struct http_transfer *t);
/* Answers with an AccessControlException. */
void hdfs_refuse(struct http_transfer *t, int status, const char *why);

/* Splits "/bucket/a//b/" into "bucket", a zero, "a/b" and a zero, in `out`. ST_INVALID for "." and "..". Pure. */
enum status hdfs_split_path(const char *path, struct buf *out, struct error *err);

#endif
