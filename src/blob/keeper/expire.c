/* expire.c - goes through this node's share of the buckets: for their lifecycle rules, and for their homes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/files/expiry.h"
#include "blob/files/homes.h"
#include "blob/files/scope.h"
#include "blob/keeper/keeper_internal.h"
#include "data/access/project.h"
#include "data/projects.h"
#include "model/catalog/catalog_home.h"
#include "router/gate/gate.h"

enum { PASSES_PER_DAY_MIN = 24 };

static bool is_own(struct blob_service *s, struct bytes bucket_key)
{
    struct digest_value hash = digest_of(DIGEST_CRC32C, bucket_key);
    struct share share = keeper_share(s);
    return get_be16(hash.bytes) >= share.first && get_be16(hash.bytes) < share.end;
}

/* A project that is being built is not whole yet, and a dropped one must come back as it was. */
static bool is_open(const struct blob_service *s, uint32_t id)
{
    if (id == PROJECT_DEFAULT) return true;
    const struct project *project = policy_project(access_cluster_policy(data_access(s->options.data)), id);
    return project != NULL && project->state == PROJECT_OPEN;
}

static bool may_have(const struct data_row *row, const char *attribute)
{
    return memmem(row->value.p, row->value.n, attribute, strlen(attribute) + 1) != NULL;
}

/* Only a session of the bucket's project can write to its topics. Other buckets are not worth opening their project's servers. */
static enum status expire_bucket(struct task *task, const struct bucket_id *bucket, bool has_events, uint64_t *seen)
{
    if (!has_events) {
        blob_client_enter(&task->client, bucket->project);
        return expiry_pass(&task->client, bucket->name, seen);
    }
    struct data *data = data_of_project(task->keeper->service->options.data, bucket->project);
    struct blob_client client;
    if (data == NULL)
        return error_set(&task->client.err, ST_UNAVAILABLE, "the project of bucket '%s' is not open", bucket->name);
    blob_client_open(&client, data_servers(data)->files, PRINCIPAL_NODE);
    enum status st = expiry_pass(&client, bucket->name, seen);
    task->client.err = client.err;
    blob_client_close(&client);
    return st;
}

enum status keeper_expire(struct task *task)
{
    struct blob_service *s = task->keeper->service;
    struct page page;
    uint64_t seen = 0;
    enum status st, failure = ST_OK;
    page_begin(&page, ROW_BUCKET, (struct share){0, SHARES});
    do {
        st = page_next(&task->client, &page);
        for (const struct data_row *row = page.rows; st == ST_OK && row < page.rows + page.count; row++) {
            struct bucket_id bucket = bucket_of_key(row->key);
            if (!may_have(row, BUCKET_LIFECYCLE) || !is_own(s, row->key) || !is_open(s, bucket.project)) continue;
            enum status passed = expire_bucket(task, &bucket, may_have(row, BUCKET_EVENTS), &seen);
            if (passed != ST_OK) failure = passed; /* one bucket's trouble does not stop the others */
        }
        seen += page.count;
    } while (st == ST_OK && page.count == PAGE_ROWS);
    page_end(&page);
    task->rest_ns = MIN(seen * 10 * REST_PER_ROW_NS, s->options.limits.day_ns / PASSES_PER_DAY_MIN);
    return st != ST_OK ? st : failure;
}

enum status keeper_rehome(struct task *task)
{
    struct blob_client *c = &task->client;
    const struct blob_service *service = task->keeper->service;
    struct page page;
    bool any = false;
    enum status st, failure = ST_OK;
    page_begin(&page, ROW_BUCKET, (struct share){0, SHARES});
    do {
        st = page_next(c, &page);
        for (const struct data_row *row = page.rows; st == ST_OK && row < page.rows + page.count; row++) {
            struct bucket_id bucket = bucket_of_key(row->key);
            if (!may_have(row, BUCKET_REHOMED)) continue;
            any = true;
            blob_client_enter(&task->client, bucket.project);
            bool is_due = is_own(c->service, row->key) && is_open(c->service, bucket.project);
            enum status converted = is_due ? bucket_convert_content(c, bucket.name) : ST_OK;
            if (converted != ST_OK) failure = converted;
        }
        task->rest_ns += page.count * 10 * REST_PER_ROW_NS;
    } while (st == ST_OK && page.count == PAGE_ROWS);
    page_end(&page);
    any = any || (st == ST_OK && catalog_home_ranges(gate_catalog(data_gate(service->options.data)), c->table).n != 0);
    if (st == ST_OK && any && is_own(c->service, BYTES_LIT(""))) st = buckets_follow_homes(c);
    return st != ST_OK ? st : failure;
}
