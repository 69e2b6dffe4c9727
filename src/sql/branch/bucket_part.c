/* bucket_part.c - a bucket as a part of a branch. blob/files/bucket_copy.h does the work.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/files/bucket_copy.h"
#include "blob/rows.h"
#include "sql/branch/branch_internal.h"

static enum status call_in(struct branch_work *work, struct data_session *session, struct bucket_copy copy,
                           enum status (*call)(struct blob_client *c, const struct bucket_copy *copy))
{
    struct blob_client client = {work->engine->options.files, session};
    if (txn_active(session)) blob_client_join(&client, client.service, session);
    enum status st = call(&client, &copy);
    if (st != ST_OK) work->err = client.err;
    return st;
}

static struct bucket_copy copy_of(const struct branching *b, const struct branch_part *part)
{
    return (struct bucket_copy){part->source, part->name, b->branch->id, b->reader, branching_caller(b)};
}

static enum status find_source(struct branch_work *work, const struct branch_part *part, uint32_t *out_table)
{
    struct blob_client client = {work->engine->options.files, work->session};
    struct bucket bucket;
    enum status st = bucket_get(&client, part->source, &bucket);
    file_deinit(&bucket.root);
    work->err = client.err;
    *out_table = client.table;
    return st;
}

static enum status open_bucket(struct branching *b, struct branch_part *part)
{
    uint32_t table;
    enum status st = find_source(b->work, part, &table);
    if (st == ST_OK && part == b->branch->parts) buf_put(&b->tables, &table, sizeof table); /* all buckets share it */
    return st == ST_OK ? name_check_bucket(part->name, &b->work->err) : st;
}

static enum status hold_bucket(struct branching *b, struct branch_part *part)
{
    uint32_t table;
    enum status st = find_source(b->work, part, &table);
    return st == ST_OK ? branching_hold(b, table) : st;
}

static enum status probe_bucket(struct branching *b, struct branch_part *part)
{
    return call_in(b->work, b->work->session, copy_of(b, part), bucket_copy_check_source);
}

/* Each of a bucket's keys has its name, so it can't be filled before that is free. */
static enum status copy_bucket(struct branching *b, struct branch_part *part)
{
    return call_in(b->work, b->work->session, copy_of(b, part), bucket_copy_fill);
}

static enum status publish_bucket(struct branching *b, struct branch_part *part)
{
    return call_in(b->work, b->publisher, copy_of(b, part), bucket_copy_show);
}

static enum status remove_bucket(struct branch_work *work, const struct branch *branch, const struct branch_part *part)
{
    return call_in(work, work->session, (struct bucket_copy){NULL, part->name, branch->id}, bucket_copy_remove);
}

static enum status check_bucket_name(struct branch_work *work, const struct branch *branch,
                                     const struct branch_part *part)
{
    return call_in(work, work->session, (struct bucket_copy){NULL, part->name, branch->id}, bucket_copy_check_name);
}

static enum status check_bucket_unlocked(struct branch_work *work, const struct branch *branch,
                                         const struct branch_part *part)
{
    return call_in(work, work->session, (struct bucket_copy){part->source, part->name, branch->id},
                   bucket_copy_check_unlocked);
}

const struct part_class bucket_part = {ON_FILES,
                                       open_bucket,
                                       hold_bucket,
                                       probe_bucket,
                                       .take_name = copy_bucket,
                                       .publish = publish_bucket,
                                       .remove = remove_bucket,
                                       .check_name = check_bucket_name,
                                       .check_removable = check_bucket_unlocked};
