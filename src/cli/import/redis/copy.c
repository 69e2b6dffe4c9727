/* copy.c - turns the snapshot's keys into commands, one piece at a time.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/resp_client.h"
#include "cli/import/redis/redis_internal.h"
#include "model/kv/stream/kv_build_stream.h"

enum { LANES_AFTER_KEYS = 500 };

struct redis_item redis_take_item(struct reader *items, uint8_t type)
{
    struct redis_item item = {0};
    if (type == KV_STREAM) {
        item.id = kv_take_id(items);
        item.count = 2 * reader_varint(items);
        const uint8_t *first = items->p;
        for (uint64_t i = 0; i < item.count; i++) reader_lp(items);
        item.value = bytes_of(first, (size_t)(items->p - first));
        return item;
    }
    if (type == KV_TYPE_ZSET) item.score = kv_score_decode(reader_u64(items));
    item.name = reader_lp(items);
    if (type != KV_HASH) return item;
    item.value = reader_lp(items);
    item.deadline_ms = reader_u64(items);
    return item;
}

struct copier {
    struct redis_import *im;
    uint64_t database;
    struct bytes key;
    bool ok;
};

static bool queue_command(const struct copier *c)
{
    return c->im->lanes != NULL ? redis_queue_in_lane(c->im, c->key) : redis_queue_command(c->im, c->database);
}

static bool queue(const struct copier *c, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    redis_put_list(&c->im->command, 0, format, arguments);
    va_end(arguments);
    return queue_command(c);
}

static void copy_members(void *ctx, const struct rdb_value *piece)
{
    static const char *const formats[] = {
        [KV_HASH] = "HSET %b", [KV_TYPE_SET] = "SADD %b", [KV_TYPE_LIST] = "RPUSH %b", [KV_TYPE_ZSET] = "ZADD %b"};
    struct copier *c = ctx;
    struct buf *out = &c->im->command;
    uint8_t type = piece->type;
    if (!c->ok) return;
    redis_put_front(out, piece->count * (type == KV_HASH || type == KV_TYPE_ZSET ? 2 : 1), formats[type], c->key);
    for (struct reader in = reader_of(buf_view(&piece->items)); reader_left(&in) != 0;) {
        struct redis_item item = redis_take_item(&in, type);
        char score[32];
        if (type == KV_TYPE_ZSET)
            command_word(out, bytes_of(score, (size_t)snprintf(score, sizeof score, "%.17g", item.score)));
        command_word(out, item.name);
        if (type == KV_HASH) command_word(out, item.value);
    }
    c->ok = queue_command(c);
    for (struct reader in = reader_of(buf_view(&piece->items));
         c->ok && piece->has_deadlines && reader_left(&in) != 0;) {
        struct redis_item item = redis_take_item(&in, type);
        if (item.deadline_ms != 0)
            c->ok = queue(c, "HPEXPIREAT %b %u FIELDS 1 %b", c->key, redis_hold(c->im, HOLDS_FIELDS, item.deadline_ms),
                          item.name);
    }
}

static void copy_entries(void *ctx, const struct rdb_value *piece)
{
    struct copier *c = ctx;
    for (struct reader in = reader_of(buf_view(&piece->items)); c->ok && reader_left(&in) != 0;) {
        struct redis_item item = redis_take_item(&in, KV_STREAM);
        redis_put_front(&c->im->command, item.count, "XADD %b %i", c->key, item.id);
        for (struct reader strings = reader_of(item.value); reader_left(&strings) != 0;)
            command_word(&c->im->command, reader_lp(&strings));
        c->ok = queue_command(c);
    }
}

/* Only RESTORE can make an entry pending that was deleted. So a long stream begins as one with its groups and no entries. */
void redis_stream_payload(const struct rdb_value *last_piece, struct buf *out)
{
    struct rdb_value groups = {.type = KV_STREAM, .group_count = last_piece->group_count, .groups = last_piece->groups};
    rdb_write(last_piece->count_before == 0 ? last_piece : &groups, out);
}

static void copy_stream(struct copier *c, const struct rdb_value *value)
{
    struct buf payload = {0};
    redis_stream_payload(value, &payload);
    c->ok = queue(c, "RESTORE %b 0 %b", c->key, buf_view(&payload));
    buf_deinit(&payload);
    if (value->count_before == 0) return;
    rdb_file_pieces(&c->im->snapshot, &(struct rdb_pieces){copy_entries, c});
    c->ok = c->ok &&
            queue(c, "XSETID %b %i ENTRIESADDED %u MAXDELETEDID %i", c->key, value->last, value->added, value->deleted);
}

bool redis_copy_entry(struct redis_import *im, bool replaces)
{
    const struct rdb_entry *entry = &im->snapshot.entry;
    struct copier c = {im, entry->database, entry->name, true};
    uint64_t deadline_ms = redis_hold(im, HOLDS_KEYS, entry->deadline_ms);
    if (entry->value.type == KV_STRING)
        return queue(&c, deadline_ms != 0 ? "SET %b %b PXAT %u" : "SET %b %b", c.key, buf_view(&entry->value.items),
                     deadline_ms);
    if (replaces && !queue(&c, "DEL %b", c.key)) return false;
    if (entry->value.type == KV_STREAM) copy_stream(&c, &entry->value);
    else if (entry->value.type == KV_TYPE_JSON)
        c.ok = queue(&c, "JSON.SET %b $ %b", c.key, buf_view(&entry->value.items));
    else rdb_file_pieces(&im->snapshot, &(struct rdb_pieces){copy_members, &c});
    return c.ok && (deadline_ms == 0 || queue(&c, "PEXPIREAT %b %u", c.key, deadline_ms));
}

/* Lanes pay only for many keys. So a database begins without them, and so does what follows their failure. */
struct pass {
    uint64_t database;
    uint64_t keys_without_lanes, lanes_after_keys;
    uint64_t doubtful_to; /* an offset: the keys before it may be in Cairn already, whole or in part */
    uint64_t count, counted_to;
};

static bool leave_lanes(struct redis_import *im, const struct pass *pass)
{
    redis_close_lanes(im);
    return redis_revoke_permits(im, 1ull << pass->database);
}

static bool copy_rest(struct redis_import *im, struct pass *pass)
{
    const struct rdb_entry *entry = &im->snapshot.entry;
    char done[32], all[32];
    pass->keys_without_lanes = 0;
    for (im->snapshot.next = im->copied; redis_next_entry(im);) {
        if (entry->kind == RDB_ENTRY_END || entry->database != pass->database) {
            if (im->lanes != NULL && !(redis_drain_lanes(im) && leave_lanes(im, pass))) return false;
            pass->database = entry->database;
            pass->keys_without_lanes = 0;
        }
        if (entry->kind == RDB_ENTRY_END) return true;
        if (redis_takes_library(im) && !redis_load_library(im, entry->name)) return false;
        if (!redis_takes_entry(im)) continue;
        bool is_new = entry->place.offset >= pass->counted_to;
        pass->count += is_new;
        pass->counted_to = MAX(pass->counted_to, im->snapshot.next.offset);
        if (entry->place.offset < im->now.offset) continue;
        if (im->lanes == NULL && is_new && ++pass->keys_without_lanes > pass->lanes_after_keys &&
            !redis_open_lanes(im, pass->database))
            return false;
        if (!redis_copy_entry(im, entry->place.offset < pass->doubtful_to)) return false;
        if (im->lanes == NULL) redis_copied_to(im, im->snapshot.next);
        if (import_progress_is_due(im->run))
            say("copying: %s of %s keys", cli_thousands(pass->count, done), cli_thousands(im->key_count, all));
    }
    return false;
}

/* An earlier run has copied the keys before now.offset. It may have copied later ones too, or a part of one. */
bool redis_copy_snapshot(struct redis_import *im)
{
    struct pass pass = {.lanes_after_keys = LANES_AFTER_KEYS,
                        .doubtful_to = im->may_repeat_keys || im->now.offset != 0 ? UINT64_MAX : 0};
    char count[32];
    im->copied = (struct rdb_place){0};
    while (!copy_rest(im, &pass)) {
        if (!im->have_lanes_failed) return false;
        say("note: the copy uses one connection for a while (%s)", im->run->error);
        if (!leave_lanes(im, &pass)) return false;
        pass.doubtful_to = MAX(pass.doubtful_to, pass.counted_to);
        pass.lanes_after_keys *= 2;
    }
    if (!redis_commit(im)) return false;
    say("Copied %s keys.", cli_thousands(pass.count, count));
    return true;
}
