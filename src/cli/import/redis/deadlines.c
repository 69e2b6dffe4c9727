/* deadlines.c - keeps keys and fields from expiring in Cairn while it follows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Cairn is behind the source. A session that the source has renewed just in time would expire here before the renewal arrives.
 * So, as on a replica, only the source's deletions remove a key. Deadlines are moved into a range that is 180 million years
 * away, and moved back when the import ends. */
#include "cli/client/resp_client.h"
#include "cli/import/redis/redis_internal.h"

#define HELD_FROM_MS (5ull << 60)
#define HELD_SPAN_MS (1ull << 44) /* a deadline after the year 2500 needs no holding */
enum { SMALL_HASH_BYTES = 4096 }; /* of the names of its fields */

uint64_t redis_hold(struct redis_import *im, enum redis_holds kind, uint64_t deadline_ms)
{
    if (im->replica.stream == NULL || deadline_ms == 0 || deadline_ms >= HELD_SPAN_MS) return deadline_ms;
    im->now.holds |= kind;
    return HELD_FROM_MS + deadline_ms;
}

static bool is_held(uint64_t deadline_ms)
{
    return deadline_ms > HELD_FROM_MS && deadline_ms < HELD_FROM_MS + HELD_SPAN_MS;
}

uint64_t redis_released(uint64_t deadline_ms)
{
    return is_held(deadline_ms) ? deadline_ms - HELD_FROM_MS : deadline_ms;
}

static bool read_field_deadlines(struct redis_import *im, struct redis_page *page)
{
    struct bytes reply;
    if (page->count == 0) return true;
    redis_put_front(&im->command, page->count, "HPEXPIRETIME %b FIELDS %u", *page->hash, (uint64_t)page->count);
    for (size_t i = 0; i < page->count; i++) command_word(&im->command, page->names[i]);
    redis_link_write(&im->target, buf_view(&im->command));
    buf_clear(&im->command);
    if (!redis_link_reply(&im->target, &reply) || !redis_link_accepts(&im->target, reply)) return false;
    redis_next(&reply);
    for (size_t i = 0; i < page->count; i++) page->numbers[i] = redis_number(redis_next_whole(&reply));
    return true;
}

/* Of the fields of a hash, or with NULL of the database's keys. */
static bool release(struct redis_import *im, uint64_t database, const struct bytes *hash)
{
    struct redis_page page = {.hash = hash};
    bool ok = true;
    while (ok && !page.is_last) {
        ok = redis_select(im, database) && redis_page_next(&im->target, &page) &&
             (hash != NULL ? read_field_deadlines(im, &page) : redis_page_ask(&im->target, &page, "PEXPIRETIME %b"));
        for (size_t i = 0; ok && i < page.count; i++) {
            uint64_t held_ms = (uint64_t)page.numbers[i];
            if (!is_held(held_ms)) continue;
            ok = hash != NULL ? redis_queue(im, database, "HPEXPIREAT %b %u FIELDS 1 %b", *hash,
                                            redis_released(held_ms), page.names[i])
                              : redis_queue(im, database, "PEXPIREAT %b %u", page.names[i], redis_released(held_ms));
        }
        if (import_progress_is_due(im->run)) say("setting the expiries of database %" PRIu64, database);
    }
    arena_deinit(&page.arena);
    return ok;
}

/* Sets the number of each hash that is large or has a held field. That takes two round trips for the whole page. */
static bool mark_hashes(struct redis_import *im, struct redis_page *page)
{
    struct redis_link *link = &im->target;
    struct bytes reply;
    redis_page_send(link, page, "HSCAN %b 0 COUNT 128 NOVALUES");
    for (size_t i = 0; i < page->count; i++) {
        if (!redis_link_reply(link, &reply) || !redis_link_accepts(link, reply)) return false;
        redis_next(&reply);
        bool is_whole = bytes_equal(redis_next(&reply).text, BYTES_LIT("0"));
        uint64_t fields = redis_next(&reply).count;
        page->numbers[i] = !is_whole || fields == 0 || reply.n > SMALL_HASH_BYTES;
        if (page->numbers[i] != 0) continue;
        redis_put_front(&im->command, fields, "HPEXPIRETIME %b FIELDS %u", page->names[i], fields);
        buf_put_bytes(&im->command, reply);
    }
    redis_link_write(link, buf_view(&im->command));
    buf_clear(&im->command);
    for (size_t i = 0; i < page->count; i++) {
        if (page->numbers[i] != 0) continue;
        if (!redis_link_reply(link, &reply) || !redis_link_accepts(link, reply)) return false;
        for (uint64_t left = redis_next(&reply).count; left != 0; left--)
            page->numbers[i] |= is_held((uint64_t)redis_number(redis_next_whole(&reply)));
    }
    return true;
}

static bool release_hashes(struct redis_import *im, uint64_t database)
{
    struct redis_page page = {.type = "hash"};
    bool ok = true;
    while (ok && !page.is_last) {
        ok = redis_select(im, database) && redis_page_next(&im->target, &page) && mark_hashes(im, &page);
        for (size_t i = 0; ok && i < page.count; i++)
            ok = page.numbers[i] == 0 || release(im, database, &page.names[i]);
    }
    arena_deinit(&page.arena);
    return ok;
}

bool redis_release_deadlines(struct redis_import *im)
{
    for (uint64_t database = 0; database < TABLE_DATABASES; database++) {
        if (!redis_uses(im, database)) continue;
        if (im->now.holds & HOLDS_FIELDS && !release_hashes(im, database)) return false;
        if (im->now.holds & HOLDS_KEYS && !release(im, database, NULL)) return false;
    }
    return true;
}
