/* bucket_part.c - a bucket as a part of a suffixed branch. blob/files/bucket_copy.h does the work.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/client.h"
#include "blob/files/bucket_copy.h"
#include "sql/branch/branch_internal.h"

static enum status call_in(struct branch_work *work, struct bucket_copy copy,
                           enum status (*call)(struct blob_client *c, const struct bucket_copy *copy))
{
    struct blob_client client = {work->engine->options.files, work->session};
    enum status st = call(&client, &copy);
    if (st != ST_OK) work->err = client.err;
    return st;
}

static enum status remove_bucket(struct branch_work *work, const struct branch *branch, const struct branch_part *part)
{
    return call_in(work, (struct bucket_copy){NULL, part->name, branch->id}, bucket_copy_remove);
}

static enum status check_bucket_name(struct branch_work *work, const struct branch *branch,
                                     const struct branch_part *part)
{
    return call_in(work, (struct bucket_copy){NULL, part->name, branch->id}, bucket_copy_check_name);
}

static enum status check_bucket_unlocked(struct branch_work *work, const struct branch *branch,
                                         const struct branch_part *part)
{
    return call_in(work, (struct bucket_copy){part->source, part->name, branch->id}, bucket_copy_check_unlocked);
}

const struct part_class bucket_part = {ON_FILES, remove_bucket, check_bucket_name,
                                       .check_removable = check_bucket_unlocked};
