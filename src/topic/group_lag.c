/* group_lag.c - compares committed offsets with the heads of their partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * All offsets are read before the heads, so that none is ahead of its head merely because records have arrived. */
#include "topic/group_lag.h"

#include <stdio.h>

#include "base/buf_array.h"
#include "base/mem.h"
#include "topic/topic_internal.h"

/* A group's offsets in one topic. */
struct subscription {
    char group[GROUP_ID_BYTES_MAX + 1], topic[TOPIC_NAME_MAX + 1];
    size_t first, count; /* among all positions */
};

struct position {
    uint64_t topic_id;
    uint32_t partition;
    int64_t offset;
};

struct listing {
    struct buf subscriptions, positions;
};

static bool note_offset(void *ctx, const struct listed_offset *listed)
{
    struct listing *listing = ctx;
    size_t count = BUF_COUNT(listing->subscriptions, struct subscription);
    size_t positions = BUF_COUNT(listing->positions, struct position);
    struct subscription *last = count != 0 ? BUF_ITEMS(listing->subscriptions, struct subscription) + count - 1 : NULL;
    if (last == NULL || strcmp(last->group, listed->group) != 0 || strcmp(last->topic, listed->topic) != 0) {
        if (count == GROUP_LAGS_MAX) return false;
        last = (void *)buf_extend(&listing->subscriptions, sizeof *last);
        *last = (struct subscription){.first = positions};
        snprintf(last->group, sizeof last->group, "%s", listed->group);
        snprintf(last->topic, sizeof last->topic, "%s", listed->topic);
    }
    last->count++;
    buf_put(&listing->positions, &(struct position){listed->topic_id, listed->partition, listed->offset},
            sizeof(struct position));
    return positions + 1 < GROUP_LAG_OFFSETS_MAX;
}

struct skipping {
    int64_t next;
    size_t bytes;
};

/* Consumers commit the offset after their last record, so the markers and aborted batches that follow it are no lag. */
static bool skip_batch(void *ctx, const struct stored_batch *stored)
{
    enum { SKIPPED_BYTES_MAX = 4 << 20 };
    struct skipping *skipping = ctx;
    if (stored_batch_counts(stored)) return false;
    skipping->next = stored->end;
    skipping->bytes += stored->encoded.n;
    return skipping->bytes < SKIPPED_BYTES_MAX;
}

static bool needs_no_records(void *ctx, size_t encoded_bytes) { return false; }

static enum status add_partition(const struct topic_log *log, const struct topic_head *head, int64_t committed,
                                 struct group_lag *lag, struct error *err)
{
    int64_t next = MAX(committed, head->start), batch_end;
    uint64_t appended_ms;
    struct packed_state packed = {0};
    if (head->has_transactions && log_read_packed(log, 1, &packed, err) != ST_OK) return err->status;
    if (head->has_transactions && next >= packed.end) {
        struct skipping skipping = {next};
        struct topic_log headers = {log->session, log->topic, log->partition, needs_no_records};
        enum status st = topic_log_read_stable(&headers, next, topic_stable_end(head), head->aborts_end, skip_batch,
                                               &skipping, err);
        if (st != ST_OK && st != ST_TOO_OLD) return st;
        next = skipping.next;
    }
    if (next >= head->end) return ST_OK;
    enum status st = topic_log_peek(log, next, head->end, &appended_ms, &batch_end, err);
    lag->records += (uint64_t)(head->end - next);
    lag->oldest_ms = MIN(lag->oldest_ms, appended_ms);
    return st;
}

/* ST_NOT_FOUND: the offsets are those of a topic that has been deleted. */
static enum status measure(struct data_session *s, const struct position *positions, size_t count,
                           struct group_lag *lag, struct error *err)
{
    struct topic topic;
    enum status st = topic_open(s, bytes_str(lag->topic), MAY_READ, &topic, err);
    if (st != ST_OK) return st;
    struct topic_log *logs = mem_alloc(count * sizeof *logs);
    struct topic_head *heads = mem_zalloc(count * sizeof *heads);
    int64_t *offsets = mem_alloc(count * sizeof *offsets);
    size_t current = 0;
    for (const struct position *at = positions; at < positions + count; at++) {
        if (at->topic_id != topic.id || at->partition >= topic.partition_count || at->offset < 0) continue;
        offsets[current] = at->offset;
        logs[current++] = (struct topic_log){s, &topic, at->partition, .spares_cold = true};
    }
    st = current != 0 ? topic_log_heads(logs, current, heads, err) : ST_NOT_FOUND;
    for (size_t i = 0; st == ST_OK && i < current; i++) st = add_partition(&logs[i], &heads[i], offsets[i], lag, err);
    mem_free(logs);
    mem_free(heads);
    mem_free(offsets);
    return st;
}

enum status group_lag_each(struct data_session *s, void (*each)(void *ctx, const struct group_lag *lag), void *ctx,
                           struct error *err)
{
    struct listing listing = {0};
    enum status st = group_offset_each(s, note_offset, &listing, err);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(listing.subscriptions, struct subscription); i++) {
        const struct subscription *subscription = BUF_ITEMS(listing.subscriptions, struct subscription) + i;
        struct group_lag lag = {subscription->group, subscription->topic, .oldest_ms = UINT64_MAX};
        st = measure(s, BUF_ITEMS(listing.positions, struct position) + subscription->first, subscription->count, &lag,
                     err);
        if (st == ST_OK) each(ctx, &lag);
        if (st == ST_OK || st == ST_NOT_FOUND) st = data_yield(s, err);
    }
    buf_deinit(&listing.subscriptions);
    buf_deinit(&listing.positions);
    return st;
}
