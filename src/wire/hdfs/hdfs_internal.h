/* hdfs_internal.h - what the files of the WebHDFS front end share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_HDFS_HDFS_INTERNAL_H
#define CAIRN_WIRE_HDFS_HDFS_INTERNAL_H

#include "base/json.h"
#include "blob/files/tree.h"
#include "blob/service.h"
#include "wire/hdfs/hdfs.h"

/* Hadoop's defaults. */
#define HDFS_FILE_MODE      0644u
#define HDFS_DIRECTORY_MODE 0755u

struct hdfs_request {
    struct http_transfer *transfer;
    const struct http_head *head;
    struct buf params;     /* pairs, with names in lower case */
    struct file_name name; /* the bucket is "" at the root */
    const struct access *access;
    struct principal principal;
    struct blob_client client;
    struct buf body;
    struct json json; /* writes into body */
};

static inline const char *hdfs_param(const struct hdfs_request *r, const char *name)
{
    return pairs_get(buf_view(&r->params), name);
}

/* hdfs_request.c. Each leaves *value alone if the parameter is absent. */
enum status hdfs_flag_param(struct hdfs_request *r, const char *name, bool *value);
enum status hdfs_number_param(struct hdfs_request *r, const char *name, uint64_t *value);
enum status hdfs_parse_name(struct hdfs_request *r, const char *path, struct buf *storage, struct file_name *out);
enum status hdfs_authorize(struct hdfs_request *r, const char *bucket, unsigned privileges);
const char *hdfs_user(const struct hdfs_request *r);
enum status hdfs_answer_json(struct hdfs_request *r); /* closes the outermost object, which the dispatcher has opened */
enum status hdfs_answer_boolean(struct hdfs_request *r, bool value);
enum status hdfs_answer_empty(struct hdfs_request *r, int status);
/* The first of two steps: sends the client to this same request with "data=true". */
enum status hdfs_redirect(struct hdfs_request *r);
/* The entry of the request's path, which must be a file. `reads`: the client will get its content. */
enum status hdfs_get_file(struct hdfs_request *r, bool reads, struct tree_entry *out);

/* hdfs_read.c */
enum status hdfs_open(struct hdfs_request *r);
enum status hdfs_file_status(struct hdfs_request *r);
enum status hdfs_list_status(struct hdfs_request *r);
enum status hdfs_list_status_batch(struct hdfs_request *r);
enum status hdfs_content_summary(struct hdfs_request *r);
enum status hdfs_block_locations(struct hdfs_request *r);
enum status hdfs_home_directory(struct hdfs_request *r);
enum status hdfs_trash_root(struct hdfs_request *r);
enum status hdfs_server_defaults(struct hdfs_request *r);
enum status hdfs_check_access(struct hdfs_request *r);

/* hdfs_write.c */
enum status hdfs_create(struct hdfs_request *r);
enum status hdfs_append(struct hdfs_request *r);
enum status hdfs_mkdirs(struct hdfs_request *r);
enum status hdfs_rename(struct hdfs_request *r);
enum status hdfs_delete(struct hdfs_request *r);
enum status hdfs_set_permission(struct hdfs_request *r);
enum status hdfs_set_owner(struct hdfs_request *r);
enum status hdfs_set_times(struct hdfs_request *r);
enum status hdfs_set_replication(struct hdfs_request *r);

#endif
