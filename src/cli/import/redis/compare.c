/* compare.c - asks Cairn for everything that a new snapshot of the source has, and looks for keys that only Cairn has.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Keys and fields go on expiring meanwhile, so one whose deadline has come may be missing. The source does not replicate all of a
 * group's bookkeeping. The times and counts of deliveries are therefore not compared, and a group's count of entries read and its
 * idle consumers are carried over here. */
#include "base/buf_array.h"
#include "cli/client/resp_client.h"
#include "cli/import/redis/expected.h"
#include "cli/import/redis/redis_internal.h"
#include "model/kv/stream/kv_build_stream.h"

enum { ROUND_BYTES = 128 << 10, NAMED_MAX = 20 };
enum { CLOCK_SLACK_MS = 2000, ROUND_MS = 10000 };

struct asked_key {
    struct rdb_place place;
    uint64_t deadline_ms;
    bool has_groups, differs, is_absent;
};

struct comparison {
    struct redis_import *im;
    bool repairs, ok;
    uint64_t database;
    struct buf keys;      /* struct asked_key, without a verdict yet */
    struct buf questions; /* not yet sent */
    struct buf answers;   /* for each question: its key's index as a varint, and lp of what is expected */
    struct buf expected;  /* of the question that is being put together */
    uint64_t expiring;    /* fields of the current key whose deadline is near */
    uint64_t differences;
    struct {
        uint64_t keys, present, different;
    } of[TABLE_DATABASES];
};

static uint64_t late_now_ms(const struct comparison *c) { return env_wall_ms(c->im->env) + CLOCK_SLACK_MS; }

/* ---- questions ---- */

static bool read_answers(struct comparison *c)
{
    struct redis_link *link = &c->im->target;
    if (!redis_select(c->im, c->database)) return false;
    redis_link_write(link, buf_view(&c->questions));
    for (struct reader in = reader_of(buf_view(&c->answers)); reader_left(&in) != 0;) {
        struct asked_key *key = &BUF_ITEMS(c->keys, struct asked_key)[reader_varint(&in)];
        struct bytes reply;
        if (!redis_link_reply(link, &reply)) return false;
        bool is_of_key = redis_begins(reply, "-WRONGTYPE") || redis_begins(reply, "-NOGROUP") ||
                         redis_begins(reply, "-ERR no such key");
        if (!is_of_key && !redis_link_accepts(link, reply)) return false;
        key->is_absent |= redis_begins(reply, ":-2\r");
        key->differs |= !expected_matches(reader_lp(&in), reply, late_now_ms(c));
    }
    return true;
}

static void send_questions(struct comparison *c)
{
    c->ok = c->ok && (c->questions.n == 0 || read_answers(c));
    buf_clear(&c->questions);
    buf_clear(&c->answers);
}

static void end_question(struct comparison *c)
{
    buf_put_varint(&c->answers, BUF_COUNT(c->keys, struct asked_key) - 1);
    buf_put_lp(&c->answers, buf_view(&c->expected));
    buf_clear(&c->expected);
    if (c->questions.n + c->answers.n >= ROUND_BYTES) send_questions(c);
}

static void expect_text(struct comparison *c, struct bytes text)
{
    expected_put(&c->expected, (struct expected){EXPECTED_TEXT, text});
}

static void expect_number(struct comparison *c, enum expected_kind kind, uint64_t number)
{
    expected_put(&c->expected, (struct expected){kind, .number = number});
}

static void expect_member(struct comparison *c, const char *name)
{
    expected_put(&c->expected, (struct expected){EXPECTED_SKIP_TO, bytes_str(name)});
}

static void expect_id(struct comparison *c, struct kv_id id)
{
    char text[48];
    snprintf(text, sizeof text, "%" PRIu64 "-%" PRIu64, id.ms, id.seq);
    expect_text(c, bytes_str(text));
}

static void ask_by_name(struct comparison *c, const struct rdb_value *piece, const char *format,
                        enum expected_kind kind)
{
    uint64_t soon_ms = late_now_ms(c) + ROUND_MS;
    redis_put_front(&c->questions, piece->count, format, c->im->snapshot.entry.name, piece->count);
    for (struct reader in = reader_of(buf_view(&piece->items)); reader_left(&in) != 0;) {
        struct redis_item item = redis_take_item(&in, piece->type);
        struct expected expected = {kind, .deadline_ms = item.deadline_ms};
        if (kind == EXPECTED_TEXT) expected.text = piece->type == KV_HASH ? item.value : BYTES_LIT("1");
        else expected.number = kind == EXPECTED_SCORE ? kv_score_encode(item.score) : item.deadline_ms;
        c->expiring += kind == EXPECTED_DEADLINE && item.deadline_ms != 0 && item.deadline_ms <= soon_ms;
        command_word(&c->questions, item.name);
        expected_put(&c->expected, expected);
    }
    end_question(c);
}

static void ask_in_order(struct comparison *c, const struct rdb_value *piece)
{
    struct bytes key = c->im->snapshot.entry.name;
    struct reader in = reader_of(buf_view(&piece->items)), first = in;
    if (piece->type == KV_STREAM)
        redis_put(&c->questions, "XRANGE %b %i + COUNT %u", key, kv_take_id(&first), piece->count);
    else redis_put(&c->questions, "LRANGE %b %u %u", key, piece->count_before, piece->count_before + piece->count - 1);
    while (reader_left(&in) != 0) {
        struct redis_item item = redis_take_item(&in, piece->type);
        if (piece->type == KV_STREAM) expect_id(c, item.id);
        else expect_text(c, item.name);
        for (struct reader strings = reader_of(item.value); reader_left(&strings) != 0;)
            expect_text(c, reader_lp(&strings));
    }
    expect_number(c, EXPECTED_NO_MORE, 0);
    end_question(c);
}

static void ask_piece(void *ctx, const struct rdb_value *piece)
{
    struct comparison *c = ctx;
    switch (piece->type) {
    case KV_TYPE_SET: ask_by_name(c, piece, "SMISMEMBER %b", EXPECTED_TEXT); break;
    case KV_TYPE_ZSET: ask_by_name(c, piece, "ZMSCORE %b", EXPECTED_SCORE); break;
    case KV_HASH:
        ask_by_name(c, piece, "HMGET %b", EXPECTED_TEXT);
        ask_by_name(c, piece, "HPEXPIRETIME %b FIELDS %u", EXPECTED_DEADLINE);
        break;
    default: ask_in_order(c, piece);
    }
}

struct group {
    struct bytes name;
    struct kv_id last;
    int64_t entries_read;
    struct reader consumers;
    uint64_t pending;
};

static struct bytes take_consumer(struct reader *in, struct reader *out_pending)
{
    struct bytes name = reader_lp(in);
    reader_u64(in);
    *out_pending = reader_of(reader_lp(in));
    return name;
}

static struct group take_group(struct reader *in)
{
    struct group group = {.name = reader_lp(in)};
    group.last = kv_take_id(in);
    group.entries_read = (int64_t)reader_u64(in);
    uint64_t left = reader_varint(in);
    group.consumers = *in;
    for (struct reader pending; left != 0; left--) {
        take_consumer(in, &pending);
        group.pending += reader_left(&pending) / RDB_PENDING_BYTES;
    }
    group.consumers.end = in->p;
    return group;
}

static void ask_pending(struct comparison *c, struct bytes key, struct group *group)
{
    struct reader pending;
    struct bytes consumer = take_consumer(&group->consumers, &pending);
    while (reader_left(&pending) != 0) {
        uint64_t count = MIN(reader_left(&pending) / RDB_PENDING_BYTES, RDB_PIECE_ITEMS);
        struct reader first = pending;
        redis_put(&c->questions, "XPENDING %b %b %i + %u %b", key, group->name, kv_take_id(&first), count, consumer);
        for (; count != 0; count--) {
            struct reader one = reader_of(reader_bytes(&pending, RDB_PENDING_BYTES));
            expect_id(c, kv_take_id(&one));
            expect_text(c, consumer);
            expect_number(c, EXPECTED_ANYTHING, 0);
            expect_number(c, EXPECTED_ANYTHING, 0);
        }
        end_question(c);
    }
}

/* Both sides list groups by name. */
static void ask_stream(struct comparison *c, struct bytes key, const struct rdb_value *value)
{
    redis_put(&c->questions, "XINFO STREAM %b", key);
    expect_member(c, "last-generated-id");
    expect_id(c, value->last);
    expect_member(c, "groups");
    expect_number(c, EXPECTED_COUNT, value->group_count);
    end_question(c);
    redis_put(&c->questions, "XINFO GROUPS %b", key);
    for (struct reader in = reader_of(buf_view(&value->groups)); reader_left(&in) != 0;) {
        struct group group = take_group(&in);
        expect_member(c, "name");
        expect_text(c, group.name);
        expect_member(c, "pending");
        expect_number(c, EXPECTED_COUNT, group.pending);
        expect_member(c, "last-delivered-id");
        expect_id(c, group.last);
    }
    end_question(c);
    for (struct reader in = reader_of(buf_view(&value->groups)); reader_left(&in) != 0;)
        for (struct group group = take_group(&in); reader_left(&group.consumers) != 0;) ask_pending(c, key, &group);
}

static void ask_key(struct comparison *c, const struct rdb_entry *entry)
{
    static const char *const formats[] = {
        [KV_STRING] = "GET %b",        [KV_HASH] = "HLEN %b",      [KV_STREAM] = "XLEN %b",
        [KV_TYPE_SET] = "SCARD %b",    [KV_TYPE_LIST] = "LLEN %b", [KV_TYPE_ZSET] = "ZCARD %b",
        [KV_TYPE_JSON] = "JSON.GET %b"};
    const struct rdb_value *value = &entry->value;
    struct asked_key key = {entry->place, entry->deadline_ms, value->group_count != 0};
    uint64_t count = value->count_before + value->count;
    buf_put(&c->keys, &key, sizeof key);
    c->expiring = 0;
    bool is_text = value->type == KV_STRING || value->type == KV_TYPE_JSON;
    if (!is_text) rdb_file_pieces(&c->im->snapshot, &(struct rdb_pieces){ask_piece, c});
    if (value->type == KV_STREAM) ask_stream(c, entry->name, value);
    redis_put(&c->questions, formats[value->type], entry->name);
    expected_put(&c->expected, is_text ? (struct expected){EXPECTED_STRING, buf_view(&value->items)}
                                       : (struct expected){EXPECTED_COUNT, .number = count, .slack = c->expiring});
    end_question(c);
    redis_put(&c->questions, "PEXPIRETIME %b", entry->name);
    expect_number(c, count != 0 && c->expiring == count ? EXPECTED_ANYTHING : EXPECTED_DEADLINE, entry->deadline_ms);
    end_question(c);
}

/* ---- verdicts ---- */

static void note_difference(struct comparison *c, struct bytes key, const char *how)
{
    c->of[c->database].different++;
    if (c->differences++ < NAMED_MAX) say("the key \"%.*s\" of database %" PRIu64 " %s", SHOWN(key), c->database, how);
}

static bool carry_groups(struct redis_import *im, const struct rdb_entry *entry)
{
    bool ok = true;
    for (struct reader in = reader_of(buf_view(&entry->value.groups)), pending; ok && reader_left(&in) != 0;) {
        struct group group = take_group(&in);
        char read[24];
        ok = redis_queue(im, entry->database, "XGROUP SETID %b %b %i ENTRIESREAD %b", entry->name, group.name,
                         group.last, bytes_of(read, i64_to_text(group.entries_read, read)));
        while (ok && reader_left(&group.consumers) != 0)
            ok = redis_queue(im, entry->database, "XGROUP CREATECONSUMER %b %b %b", entry->name, group.name,
                             take_consumer(&group.consumers, &pending));
    }
    return ok;
}

static bool judge_key(struct comparison *c, const struct asked_key *key)
{
    struct redis_import *im = c->im;
    bool carries = key->has_groups && im->now.phase == REDIS_FOLLOWING;
    c->of[c->database].keys++;
    c->of[c->database].present += !key->is_absent;
    if ((key->deadline_ms != 0 && key->deadline_ms <= late_now_ms(c) && key->is_absent) || !(key->differs || carries))
        return true;
    im->snapshot.next = key->place;
    if (!redis_next_entry(im)) return false;
    if (!key->differs) return carry_groups(im, &im->snapshot.entry);
    note_difference(c, im->snapshot.entry.name, key->is_absent ? "is missing in Cairn" : "differs");
    c->of[c->database].present += c->repairs && key->is_absent;
    return !c->repairs || redis_copy_entry(im, true);
}

/* The snapshot's current entry is read again afterwards. */
static bool judge_keys(struct comparison *c)
{
    struct rdb_place current = c->im->snapshot.entry.place;
    send_questions(c);
    for (size_t i = 0; c->ok && i < BUF_COUNT(c->keys, struct asked_key); i++)
        c->ok = judge_key(c, &BUF_ITEMS(c->keys, struct asked_key)[i]);
    buf_clear(&c->keys);
    c->im->snapshot.next = current;
    return c->ok && redis_next_entry(c->im);
}

/* A difference counts for database 0. */
static bool judge_library(struct comparison *c, struct bytes code)
{
    bool is_equal;
    if (!redis_has_library(c->im, &code, &is_equal)) return false;
    if (is_equal) return true;
    say("the library \"%.*s\" differs, or is missing in Cairn", SHOWN(redis_library_title(code)));
    c->of[0].different++;
    c->differences++;
    return !c->repairs || redis_load_library(c->im, code);
}

static bool compare_snapshot(struct comparison *c)
{
    struct redis_import *im = c->im;
    const struct rdb_entry *entry = &im->snapshot.entry;
    char done[32], all[32];
    im->snapshot.next = (struct rdb_place){0};
    for (uint64_t count = 0; c->ok && redis_next_entry(im); count++) {
        if (entry->kind == RDB_ENTRY_END) return judge_keys(c) && redis_commit(im);
        if (redis_takes_library(im) && !judge_library(c, entry->name)) return false;
        if (!redis_takes_entry(im)) continue;
        bool ends_round = entry->database != c->database || BUF_COUNT(c->keys, struct asked_key) == REDIS_PAGE_KEYS;
        if ((ends_round && !judge_keys(c)) || !redis_claim(im, entry->database)) return false;
        c->database = entry->database;
        ask_key(c, entry);
        if (import_progress_is_due(im->run))
            say("comparing: %s of %s keys", cli_thousands(count, done), cli_thousands(im->key_count, all));
    }
    return false;
}

/* ---- keys that only Cairn has ---- */

/* A key may just have expired at the source. Its deletion is then on its way, or Cairn's own clock is about to get there. */
static bool judge_page(struct comparison *c, struct redis_page *page)
{
    struct redis_import *im = c->im;
    size_t kept = 0;
    if (!redis_find_keys(im, c->database, page)) return false;
    for (size_t i = 0; i < page->count; i++)
        if (page->numbers[i] == 0 && !bytes_equal(page->names[i], BYTES_LIT(RECORD_KEY)))
            page->names[kept++] = page->names[i];
    page->count = kept;
    if (kept == 0) return true;
    if (!redis_catch_up(im) || !redis_select(im, c->database) || !redis_page_ask(&im->target, page, "PEXPIRETIME %b"))
        return false;
    for (size_t i = 0; i < page->count; i++) {
        if (page->numbers[i] == -2 || redis_released((uint64_t)page->numbers[i]) <= late_now_ms(c)) continue;
        note_difference(c, page->names[i], "is only in Cairn");
        if (c->repairs && !redis_queue(im, c->database, "DEL %b", page->names[i])) return false;
    }
    return im->batched_words == 0 || redis_commit(im);
}

/* A file can't be asked for a key, so there the keys are counted. */
static bool find_extra_keys(struct comparison *c, bool *has_unnamed)
{
    struct redis_import *im = c->im;
    struct redis_page page = {0};
    uint64_t count = 0, expected = c->of[c->database].present + 1; /* with the record */
    bool ok = true;
    while (ok && !page.is_last) {
        ok = redis_select(im, c->database) && redis_page_next(&im->target, &page) &&
             (im->path != NULL || judge_page(c, &page));
        count += page.count;
    }
    arena_deinit(&page.arena);
    if (!ok || im->path == NULL || count <= expected) return ok;
    say("database %" PRIu64 " of Cairn has keys that the file lacks", c->database);
    c->of[c->database].different += count - expected;
    c->differences += count - expected;
    *has_unnamed = true;
    return true;
}

static bool compare_once(struct redis_import *im, bool repairs, struct comparison *c)
{
    *c = (struct comparison){im, repairs, true};
    bool has_unnamed = false, ok = compare_snapshot(c) && (im->path != NULL || redis_open_source(im));
    for (c->database = 0; ok && c->database < TABLE_DATABASES; c->database++)
        ok = !redis_uses(im, c->database) || find_extra_keys(c, &has_unnamed);
    buf_deinit(&c->keys);
    buf_deinit(&c->questions);
    buf_deinit(&c->answers);
    buf_deinit(&c->expected);
    if (!ok || !repairs || !has_unnamed) return ok;
    im->now.offset = 0;
    return redis_clear(im, UINT64_MAX) && redis_copy_snapshot(im);
}

bool redis_compare(struct redis_import *im)
{
    struct comparison c;
    char keys[32], different[32];
    if (!compare_once(im, im->run->options->recopy, &c)) return false;
    if (c.repairs && c.differences != 0) {
        say("Replaced %s keys.", cli_thousands(c.differences, different));
        if (!compare_once(im, false, &c)) return false;
    }
    for (unsigned database = 0; database < TABLE_DATABASES; database++) {
        if (!redis_uses(im, database)) continue;
        cli_thousands(c.of[database].keys, keys);
        if (c.of[database].different == 0) import_compared(im->run, true, "database %u, %s keys", database, keys);
        else
            import_compared(im->run, false, "database %u, %s keys at the source, differences: %s", database, keys,
                            cli_thousands(c.of[database].different, different));
    }
    return true;
}
