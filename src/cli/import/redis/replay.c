/* replay.c - turns one command of the replication stream into commands for Cairn.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The stream has only effects, and absolute times. A commit may fall between any two commands that are queued. So a command
 * becomes one command, or several that can all be repeated, or pieces that the record counts. */
#include "base/mem.h"
#include "cli/client/resp_client.h"
#include "cli/import/redis/redis_internal.h"

struct replay {
    struct redis_import *im;
    struct bytes whole, *argv;
    size_t argc;
    uint64_t database;
    char deadline[24];
    struct buf payload;
    bool spans_databases; /* nothing later may be committed before it is */
};

static bool has_word(const struct replay *r, size_t at, const char *word)
{
    return at < r->argc && bytes_equal_nocase(r->argv[at], word);
}

static size_t find_word(const struct replay *r, size_t from, const char *word)
{
    while (from < r->argc && !has_word(r, from, word)) from++;
    return from;
}

static void drop_words(struct replay *r, size_t at, size_t count)
{
    count = MIN(count, r->argc - at);
    r->argc -= count;
    memmove(r->argv + at, r->argv + at + count, (r->argc - at) * sizeof *r->argv);
}

static void hold_word(struct replay *r, size_t at, enum redis_holds kind)
{
    uint64_t deadline_ms;
    if (at < r->argc && bytes_to_u64(r->argv[at], &deadline_ms))
        r->argv[at] = bytes_of(r->deadline, u64_to_text(redis_hold(r->im, kind, deadline_ms), r->deadline));
}

static bool pass_over(struct replay *r, const char *why)
{
    redis_pass_over(r->im, r->whole, bytes_str(why));
    return true;
}

static bool queue_words(struct replay *r, size_t head_count, const struct bytes *items, size_t item_count)
{
    command_begin(&r->im->command, head_count + item_count);
    for (size_t i = 0; i < head_count; i++) command_word(&r->im->command, r->argv[i]);
    for (size_t i = 0; i < item_count; i++) command_word(&r->im->command, items[i]);
    return redis_queue_command(r->im, r->database);
}

/* ---- commands with more items than one transaction of Cairn takes ---- */

enum { WHOLE_WORDS_MAX = 32768, PIECE_WORDS = 8000, PIECE_BYTES = 1 << 20 };

static const struct divisible {
    const char *name;
    size_t head_words, item_words; /* a head of 0 ends with FIELDS and their count */
} divisible_commands[] = {
    {"sadd", 2, 1},   {"srem", 2, 1},     {"zadd", 2, 2},       {"zrem", 2, 1},      {"hset", 2, 2},   {"hmset", 2, 2},
    {"hdel", 2, 1},   {"lpush", 2, 1},    {"rpush", 2, 1},      {"lpushx", 2, 1},    {"rpushx", 2, 1}, {"pfadd", 2, 1},
    {"xdel", 2, 1},   {"xack", 3, 1},     {"del", 1, 1},        {"unlink", 1, 1},    {"mset", 1, 2},   {"msetnx", 1, 2},
    {"hsetex", 0, 2}, {"hpersist", 0, 1}, {"hpexpireat", 0, 1}, {"json.mset", 1, 3},
};

static bool is_too_long(const struct replay *r) { return r->whole.n > MAX(64u << 20, r->im->value_max + (1u << 20)); }

static const struct divisible *divisible_form(const struct replay *r)
{
    for (size_t i = 0; i < ARRAY_COUNT(divisible_commands); i++)
        if (has_word(r, 0, divisible_commands[i].name)) return &divisible_commands[i];
    return NULL;
}

static size_t count_head_words(const struct replay *r, const struct divisible *form)
{
    size_t count = form->head_words != 0 ? form->head_words : find_word(r, 2, "fields") + 2;
    while (has_word(r, 0, "zadd") && (has_word(r, count, "nx") || has_word(r, count, "xx") ||
                                      has_word(r, count, "gt") || has_word(r, count, "lt") || has_word(r, count, "ch")))
        count++;
    return MIN(count, r->argc);
}

/* The same command always has the same pieces, so a run that resumes leaves out those that are committed. */
static bool queue_pieces(struct replay *r, const struct divisible *form)
{
    struct redis_import *im = r->im;
    uint64_t applied = im->batches[r->database].stored.applied, committed = applied - MIN(applied, im->now.offset);
    size_t head = count_head_words(r, form);
    struct bytes last_of_head = r->argv[head - 1];
    char count[24];
    bool ok = true;
    if (has_word(r, 0, "msetnx")) r->argv[0] = BYTES_LIT("MSET"); /* it may name a key twice */
    for (size_t at = head, end; ok && at < r->argc; at = end, im->queued_pieces++) {
        size_t bytes = 0;
        for (end = at;
             end < r->argc && ((end - at) % form->item_words != 0 || (end - at < PIECE_WORDS && bytes < PIECE_BYTES));
             end++)
            bytes += r->argv[end].n;
        if (form->head_words == 0)
            r->argv[head - 1] = bytes_of(count, u64_to_text((end - at) / form->item_words, count));
        ok = im->queued_pieces < committed || queue_words(r, head, r->argv + at, end - at);
    }
    r->argv[head - 1] = last_of_head;
    im->queued_pieces = 0;
    return ok;
}

/* ---- any command ---- */

static bool queue(struct replay *r)
{
    for (size_t i = 0; i < r->argc; i++)
        if (r->argv[i].n > r->im->value_max) return pass_over(r, "an argument is larger than the setting value-max");
    if (r->argc > 1 && bytes_equal(r->argv[1], BYTES_LIT(RECORD_KEY))) return pass_over(r, "the import uses that key");
    const struct divisible *form = r->argc > WHOLE_WORDS_MAX || is_too_long(r) ? divisible_form(r) : NULL;
    if (form != NULL) return queue_pieces(r, form);
    return is_too_long(r) ? pass_over(r, "the command is too large") : queue_words(r, r->argc, NULL, 0);
}

/* ---- deadlines and conditions. The source has sent the command, so its condition was true ---- */

static bool replay_set(struct replay *r)
{
    for (size_t at = 3; at < r->argc;) {
        if (has_word(r, at, "ifeq") || has_word(r, at, "ifne") || has_word(r, at, "ifdeq") || has_word(r, at, "ifdne"))
            drop_words(r, at, 2);
        else at++;
    }
    hold_word(r, find_word(r, 3, "pxat") + 1, HOLDS_KEYS);
    return queue(r);
}

static bool replay_msetex(struct replay *r)
{
    uint64_t keys;
    if (bytes_to_u64(r->argv[1], &keys) && keys < r->argc)
        hold_word(r, find_word(r, 2 + 2 * keys, "pxat") + 1, HOLDS_KEYS);
    return queue(r);
}

static bool replay_expiry(struct replay *r)
{
    hold_word(r, 2, HOLDS_KEYS);
    r->argc = 3;
    return queue(r);
}

static bool replay_field_expiry(struct replay *r)
{
    hold_word(r, 2, HOLDS_FIELDS);
    return queue(r);
}

static bool replay_hsetex(struct replay *r)
{
    size_t at = find_word(r, 2, "pxat");
    if (at < find_word(r, 2, "fields")) hold_word(r, at + 1, HOLDS_FIELDS);
    return queue(r);
}

static bool replay_restore(struct replay *r)
{
    enum { UNPACKED_BYTES_MAX = 64 << 20 };
    struct rdb_value value;
    if (rdb_read(r->argv[3], (struct rdb_limits){r->im->value_max, UNPACKED_BYTES_MAX}, &value) == RDB_OK &&
        value.has_deadlines) {
        for (struct reader in = reader_of(buf_view(&value.items)); reader_left(&in) != 0;) {
            uint64_t held_ms = redis_hold(r->im, HOLDS_FIELDS, redis_take_item(&in, KV_HASH).deadline_ms);
            put_u64(value.items.p + value.items.n - reader_left(&in) - sizeof held_ms, held_ms);
        }
        rdb_write(&value, &r->payload);
        r->argv[3] = buf_view(&r->payload);
    }
    rdb_value_deinit(&value);
    hold_word(r, 2, HOLDS_KEYS);
    return queue(r);
}

/* The source makes an approximate trim exact, and leaves its LIMIT, which a replica ignores. KEEPREF is the default. */
static bool replay_trim(struct replay *r)
{
    for (size_t at = 2;;) {
        if (has_word(r, at, "limit")) drop_words(r, at, 2);
        else if (has_word(r, at, "keepref")) drop_words(r, at, 1);
        else if (has_word(r, at, "maxlen") || has_word(r, at, "minid")) at += has_word(r, at + 1, "=") ? 3 : 2;
        else if (has_word(r, at, "nomkstream") || has_word(r, at, "delref") || has_word(r, at, "acked")) at++;
        else return queue(r);
    }
}

/* ---- whole databases, and keys that change theirs ---- */

static bool replay_flush(struct replay *r)
{
    r->spans_databases = true;
    return redis_clear(r->im, has_word(r, 0, "flushall") ? UINT64_MAX : 1u << r->database);
}

static bool copy_across(struct replay *r, struct bytes database, struct bytes name)
{
    struct redis_import *im = r->im;
    struct bytes reply;
    uint64_t to;
    r->spans_databases = true;
    if (!bytes_to_u64(database, &to) || to >= TABLE_DATABASES) return pass_over(r, "Cairn has the databases 0 to 15");
    if (!redis_commit(im) || !redis_select(im, r->database) ||
        !redis_ask(&im->target, &reply, "PEXPIRETIME %b", r->argv[1]))
        return false;
    uint64_t deadline_ms = (uint64_t)MAX(redis_number(reply), 0);
    if (!redis_ask(&im->target, &reply, "DUMP %b", r->argv[1])) return false;
    struct reply_part payload = redis_next(&reply);
    if (payload.nil || payload.text.n > im->value_max)
        return pass_over(r, "the key is missing, or larger than value-max");
    return redis_queue(im, to, "RESTORE %b %u %b ABSTTL REPLACE", name, deadline_ms, payload.text) && redis_commit(im);
}

static bool replay_move(struct replay *r)
{
    return copy_across(r, r->argv[2], r->argv[1]) && redis_queue(r->im, r->database, "DEL %b", r->argv[1]);
}

static bool replay_copy(struct replay *r)
{
    size_t at = find_word(r, 3, "db") + 1;
    return at < r->argc ? copy_across(r, r->argv[at], r->argv[2]) : queue(r);
}

static bool replay_function(struct replay *r) { return redis_replay_function(r->im, r->argv, r->argc); }

/* ---- all commands ---- */

static const struct rule {
    const char *name;
    size_t words_min;
    bool (*replay)(struct replay *r); /* NULL: it changes no data */
} rules[] = {
    {"set", 3, replay_set},
    {"msetex", 4, replay_msetex},
    {"pexpireat", 3, replay_expiry},
    {"hpexpireat", 3, replay_field_expiry},
    {"hsetex", 3, replay_hsetex},
    {"restore", 4, replay_restore},
    {"xadd", 3, replay_trim},
    {"xtrim", 3, replay_trim},
    {"flushdb", 1, replay_flush},
    {"flushall", 1, replay_flush},
    {"move", 3, replay_move},
    {"copy", 3, replay_copy},
    {"function", 2, replay_function},
    {"multi"},
    {"exec"},
    {"ping"},
    {"replconf"},
    {"publish"},
    {"spublish"},
    {"script"},
    {"pfcount"},
};

static bool apply(struct replay *r)
{
    struct redis_import *im = r->im;
    bool (*replay)(struct replay *) = queue;
    if (r->argc == 2 && has_word(r, 0, "select") && bytes_to_u64(r->argv[1], &im->now.database)) return true;
    for (const struct rule *rule = rules; replay == queue && rule < rules + ARRAY_COUNT(rules); rule++)
        if (r->argc >= rule->words_min && has_word(r, 0, rule->name)) replay = rule->replay;
    if (has_word(r, 0, "replconf")) im->is_asked_for_offset = true;
    if (replay == NULL) return true;
    if (r->database >= TABLE_DATABASES)
        return has_word(r, 0, "flushall") || replay == replay_function
                   ? replay(r)
                   : pass_over(r, "Cairn has the databases 0 to 15");
    return im->now.offset + r->whole.n <= im->batches[r->database].stored.applied || replay(r);
}

bool redis_replay(struct redis_import *im, struct bytes command)
{
    struct replay r = {.im = im, .whole = command, .database = im->now.database};
    r.argc = redis_next(&command).count;
    if (r.argc == 0) return import_fail(im->run, "the source's replication stream has something that is not a command");
    r.argv = mem_alloc(r.argc * sizeof *r.argv);
    for (size_t i = 0; i < r.argc; i++) r.argv[i] = redis_next(&command).text;
    bool ok = apply(&r);
    mem_free(r.argv);
    buf_deinit(&r.payload);
    if (ok) im->now.offset += r.whole.n;
    return ok && (!r.spans_databases || redis_commit(im));
}
