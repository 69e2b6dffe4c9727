/* console_topics.c - the topics that the user may read, and the offsets of the consumer groups that the user may read.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The offsets are read before the topics' heads, so that none is ahead of its head merely because records have arrived. */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "node/console/console_internal.h"
#include "topic/group_offset.h"
#include "topic/topic_log.h"

enum { OFFSETS_MAX = 20000, TOPICS_SHOWN_MAX = 200, PARTITIONS_SHOWN_MAX = 10000 };

struct listing {
    struct console_request *request;
    struct data_session *session;
    const char *search; /* a part of the topics' names */
    size_t offsets, topics, partitions;
    bool is_cut;
    enum status status;
};

static void put_topic_id(struct json *j, uint64_t id)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIx64, id);
    json_put_text(j, "topic_id", text);
}

static bool put_offset(void *ctx, const struct listed_offset *listed)
{
    struct listing *listing = ctx;
    struct json *j = &listing->request->answer;
    if (strstr(listed->topic, listing->search) == NULL) return true;
    listing->is_cut = ++listing->offsets > OFFSETS_MAX;
    json_begin_object(j, NULL);
    json_put_text(j, "group", listed->group);
    put_topic_id(j, listed->topic_id);
    json_put_u64(j, "partition", listed->partition);
    json_put_i64(j, "offset", listed->offset);
    json_end_object(j);
    return !listing->is_cut;
}

static bool put_topic(void *ctx, const struct topic *topic)
{
    struct listing *listing = ctx;
    struct json *j = &listing->request->answer;
    if (strstr(topic->name, listing->search) == NULL) return true;
    listing->partitions += topic->partition_count;
    if (++listing->topics > TOPICS_SHOWN_MAX || listing->partitions > PARTITIONS_SHOWN_MAX) {
        listing->is_cut = true;
        return false;
    }
    struct topic_log *logs = mem_alloc(topic->partition_count * sizeof *logs);
    struct topic_head *heads = mem_zalloc(topic->partition_count * sizeof *heads);
    for (uint32_t i = 0; i < topic->partition_count; i++) logs[i] = (struct topic_log){listing->session, topic, i};
    listing->status = topic_log_heads(logs, topic->partition_count, heads, &listing->request->err);
    json_begin_object(j, NULL);
    json_put_text(j, "name", topic->name);
    put_topic_id(j, topic->id);
    json_begin_array(j, "partitions");
    for (const struct topic_head *head = heads; head < heads + topic->partition_count; head++) {
        json_begin_object(j, NULL);
        json_put_i64(j, "start", head->start);
        json_put_i64(j, "end", head->end);
        json_put_u64(j, "bytes", head->bytes);
        json_put_u64(j, "appended_ms", head->appended_ms);
        json_end_object(j);
    }
    json_end_array(j);
    json_end_object(j);
    mem_free(logs);
    mem_free(heads);
    return listing->status == ST_OK;
}

enum status console_topics(struct console_request *r)
{
    struct listing listing = {r, data_session_open(r->data, r->principal), console_field(r, "search")};
    json_begin_array(&r->answer, "offsets");
    enum status st = group_offset_each(listing.session, put_offset, &listing, &r->err);
    json_end_array(&r->answer);
    json_begin_array(&r->answer, "topics");
    if (st == ST_OK) st = topic_each(listing.session, put_topic, &listing, &r->err);
    json_end_array(&r->answer);
    json_put_bool(&r->answer, "cut", listing.is_cut);
    data_session_close(listing.session);
    return st != ST_OK ? st : listing.status;
}
