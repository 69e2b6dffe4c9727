/* events.c - see events.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/files/events.h"

#include "blob/files/scope.h"
#include "blob/service_internal.h"
#include "data/access/project.h"
#include "data/data.h"

/* A mask replaces files then. Their events would land in topics that the mask has emptied, or has kept as they were. */
static bool is_being_built(struct blob_client *c)
{
    if (blob_project(c) == PROJECT_DEFAULT) return false;
    const struct project *project = policy_project(access_cluster_policy(data_access(c->service->options.data)),
                                                   blob_project(c));
    return project != NULL && project->state == PROJECT_BUILDING;
}

enum status file_announce(struct blob_client *c, const struct bucket *bucket, struct file_event event)
{
    const char *rules = pairs_get(bucket->root.attributes, BUCKET_EVENTS);
    if (rules == NULL || c->service->options.notify == NULL || is_being_built(c)) return ST_OK;
    ASSERT(txn_active(c->session));
    /* The session would find another project's topics. The keeper gets here if the rules were set during its pass. */
    if (blob_project(c) != data_project(data_of(c->session)))
        return error_set(&c->err, ST_BUSY, "bucket '%s' has notifications, which only its project can send",
                         event.name.bucket);
    return c->service->options.notify(c, rules, &event);
}

enum status file_announce_in(struct blob_client *c, struct file_event event)
{
    struct bucket bucket;
    enum status st = bucket_get(c, event.name.bucket, &bucket);
    if (st == ST_OK) st = file_announce(c, &bucket, event);
    file_deinit(&bucket.root);
    return st;
}
