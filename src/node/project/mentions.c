/* mentions.c - see mentions.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/project/mentions.h"

#include "blob/files/files.h"
#include "data/projects.h"
#include "job/schedule/schedules.h"
#include "wire/s3/s3_policy.h"

struct bucket_search {
    const char *role;
    enum status st;
    struct error *err;
};

static void search_bucket(void *ctx, const char *name, const struct bucket *bucket)
{
    struct bucket_search *search = ctx;
    const char *document = pairs_get(bucket->root.attributes, BUCKET_POLICY);
    struct arena arena = {0};
    struct s3_policy *policy;
    if (document != NULL && s3_policy_parse(bytes_str(document), NULL, &arena, &policy, NULL) == ST_OK &&
        s3_policy_names_user(policy, search->role))
        search->st = error_set(search->err, ST_CONFLICT,
                               "role \"%s\" cannot be dropped while the policy of bucket '%s' names it", search->role,
                               name);
    arena_deinit(&arena);
}

static enum status check_buckets(struct blob_service *files, const char *role, struct error *err)
{
    struct bucket_search search = {role, ST_OK, err};
    struct blob_client client;
    blob_client_open(&client, files, PRINCIPAL_NODE);
    enum status st = bucket_list(&client, search_bucket, &search);
    if (st != ST_OK)
        search.st = error_set(err, ST_UNAVAILABLE, "can't tell whether a bucket's policy names role \"%s\": %s", role,
                              client.err.text);
    blob_client_close(&client);
    return search.st;
}

enum status project_check_mentions(struct data *data, const char *role, struct error *err)
{
    enum status st = check_buckets(data_servers(data)->files, role, err);
    return st == ST_OK ? schedules_check_none_of(data_servers(data)->sql, role, err) : st;
}
