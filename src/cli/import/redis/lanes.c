/* lanes.c - carries the copy of one database on several connections, each with the keys of one range of slots.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A range usually lies in one partition, so its EXEC is a single op there, and all shards work while the next round is put together.
 * Such an EXEC cannot include the record. It watches a key of its own range instead, its permit, which is set and deleted only
 * together with the record. Nothing is sent twice: after any failure the permits are deleted, and copy.c replaces the keys in doubt. */
#include "base/mem.h"
#include "cli/import/redis/redis_internal.h"
#include "table/place.h"

enum { LANES = 16, LANE_WORDS = 4000, ROUND_BYTES = 4 << 20, ROUNDS_PER_RECORD = 8, TEXT_BYTES = 48 };

struct lane {
    struct redis_link link;
    char permit[TEXT_BYTES];
    struct buf commands;
    size_t count, words;
    size_t unanswered; /* commands */
    bool is_in_multi;
};

struct redis_lanes {
    struct lane all[LANES];
    char token[TEXT_BYTES]; /* the value of the permits, which no other opening has */
    size_t bytes, rounds;
    struct rdb_place sent; /* of the first key that has not been sent whole */
};

static size_t lane_of(struct bytes key) { return key_slot(key) / (SLOTS / LANES); }

static struct bytes name_permit(size_t lane, char out[TEXT_BYTES])
{
    for (unsigned number = 0;; number++) {
        snprintf(out, TEXT_BYTES, PERMIT_PREFIX "%u", number);
        if (lane_of(bytes_str(out)) == lane) return bytes_str(out);
    }
}

bool redis_revoke_permits(struct redis_import *im, uint64_t databases)
{
    char name[TEXT_BYTES];
    for (uint64_t database = 0; database < TABLE_DATABASES; database++)
        for (size_t i = 0; databases >> database & 1 && i < LANES; i++)
            if (!redis_queue(im, database, "DEL %b", name_permit(i, name))) return false;
    return redis_commit(im);
}

static void ask_for_multi(struct lane *lane)
{
    redis_send(&lane->link, "WATCH %b", bytes_str(lane->permit));
    redis_send(&lane->link, "GET %b", bytes_str(lane->permit));
    redis_send(&lane->link, "MULTI");
    lane->is_in_multi = false;
}

static bool read_accepted(struct lane *lane, size_t count, struct bytes *out_last)
{
    for (; count != 0; count--)
        if (!redis_link_reply(&lane->link, out_last) || !redis_link_accepts(&lane->link, *out_last)) return false;
    return true;
}

static bool read_results(struct lane *lane)
{
    struct bytes results = {0};
    if (!read_accepted(lane, lane->unanswered + 1, &results)) return false;
    if (redis_next(&results).count != lane->unanswered) return import_retry(lane->link.run, "a permit has changed");
    for (; lane->unanswered != 0; lane->unanswered--)
        if (!redis_link_accepts(&lane->link, redis_next_whole(&results))) return false;
    return true;
}

static bool await_multi(struct lane *lane, const char *token)
{
    struct bytes reply = {0};
    if (lane->is_in_multi) return true;
    if ((lane->unanswered != 0 && !read_results(lane)) || !read_accepted(lane, 2, &reply)) return false;
    if (!bytes_equal(redis_next(&reply).text, bytes_str(token)))
        return import_retry(lane->link.run, "a permit has changed");
    lane->is_in_multi = read_accepted(lane, 1, &reply);
    return lane->is_in_multi;
}

static bool fail_lanes(struct redis_import *im)
{
    im->have_lanes_failed = true;
    return false;
}

bool redis_open_lanes(struct redis_import *im, uint64_t database)
{
    ASSERT(im->lanes == NULL);
    struct redis_lanes *lanes = im->lanes = mem_zalloc(sizeof *lanes);
    struct bytes reply;
    lanes->sent = im->copied;
    snprintf(lanes->token, sizeof lanes->token, "%" PRIu64 " %" PRIu64, im->now.owner, im->now.sequence);
    for (size_t i = 0; i < LANES; i++)
        if (!redis_queue(im, database, "SET %b %b", name_permit(i, lanes->all[i].permit), bytes_str(lanes->token)))
            return false;
    if (!redis_commit(im)) return false;
    for (struct lane *lane = lanes->all; lane < lanes->all + LANES; lane++) {
        if (!redis_link_open(&lane->link, im->run, im->loop, &im->target_server)) return fail_lanes(im);
        redis_send(&lane->link, "SELECT %u", database);
        redis_send(&lane->link, "CONSISTENCY strong");
        ask_for_multi(lane);
    }
    for (size_t i = 0; i < LANES; i++)
        if (!read_accepted(&lanes->all[i], 2, &reply)) return fail_lanes(im);
    return true;
}

/* Each lane first gets the answers of the round before. The record must tell of held deadlines before any key has one. */
static bool send_round(struct redis_import *im)
{
    struct redis_lanes *lanes = im->lanes;
    bool saves_place = im->path != NULL && ++lanes->rounds % ROUNDS_PER_RECORD == 0;
    if ((saves_place || im->now.holds != im->committed.holds) && !redis_commit(im)) return false;
    for (struct lane *lane = lanes->all; lane < lanes->all + LANES; lane++) {
        if (!await_multi(lane, lanes->token)) return fail_lanes(im);
        if (lane->count == 0) continue;
        redis_put(&lane->commands, "EXEC");
        redis_link_write(&lane->link, buf_view(&lane->commands));
        ask_for_multi(lane);
        lane->unanswered = lane->count;
        lane->count = lane->words = 0;
        buf_clear_keep(&lane->commands, ROUND_BYTES / LANES);
    }
    redis_pause(im->loop, 0);
    redis_copied_to(im, lanes->sent);
    lanes->sent = im->snapshot.entry.place;
    lanes->bytes = 0;
    return true;
}

bool redis_queue_in_lane(struct redis_import *im, struct bytes key)
{
    struct redis_lanes *lanes = im->lanes;
    struct lane *lane = &lanes->all[lane_of(key)];
    struct bytes command = buf_view(&im->command), front = command;
    size_t words = redis_next(&front).count;
    bool is_full = lane->words + words > LANE_WORDS || lanes->bytes + command.n > ROUND_BYTES;
    if (is_full && !send_round(im)) return false;
    buf_put_bytes(&lane->commands, command);
    lane->count++;
    lane->words += words;
    lanes->bytes += command.n;
    buf_clear_keep(&im->command, ROUND_BYTES);
    return true;
}

bool redis_drain_lanes(struct redis_import *im)
{
    if (!send_round(im)) return false;
    return send_round(im); /* which is empty */
}

void redis_close_lanes(struct redis_import *im)
{
    for (size_t i = 0; im->lanes != NULL && i < LANES; i++) {
        redis_link_close(&im->lanes->all[i].link);
        buf_deinit(&im->lanes->all[i].commands);
    }
    mem_free(im->lanes);
    buf_clear(&im->command);
    im->lanes = NULL;
    im->have_lanes_failed = false;
}
