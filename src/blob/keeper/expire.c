/* expire.c - has the lifecycle rules of this node's share of the buckets carried out.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "blob/files/expiry.h"
#include "blob/keeper/keeper_internal.h"

enum { PASSES_PER_DAY_MIN = 24 };

static bool is_own(struct blob_service *s, struct bytes bucket_key)
{
    struct digest_value hash = digest_of(DIGEST_CRC32C, bucket_key);
    struct share share = keeper_share(s);
    return get_be16(hash.bytes) >= share.first && get_be16(hash.bytes) < share.end;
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
            char name[BUCKET_NAME_MAX + 1];
            bool may_have_rules = memmem(row->value.p, row->value.n, BUCKET_LIFECYCLE, sizeof BUCKET_LIFECYCLE) != NULL;
            if (!may_have_rules || !is_own(s, row->key)) continue;
            snprintf(name, sizeof name, "%.*s", (int)row->key.n - 1, (const char *)row->key.p + 1);
            enum status passed = expiry_pass(&task->client, name,
                                             &seen); /* one bucket's trouble does not stop the others */
            if (passed != ST_OK) failure = passed;
        }
        seen += page.count;
    } while (st == ST_OK && page.count == PAGE_ROWS);
    page_end(&page);
    task->rest_ns = MIN(seen * 10 * REST_PER_ROW_NS, s->options.limits.day_ns / PASSES_PER_DAY_MIN);
    return st != ST_OK ? st : failure;
}
