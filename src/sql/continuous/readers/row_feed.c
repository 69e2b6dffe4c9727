/* row_feed.c - compares rows with their images.
 * SPDX-License-Identifier: Apache-2.0
 *
 * No row may be compared by two members of a team, or its change would count twice. The feed can name a key several times, so the
 * leader reads it and sends each key to the member that its hash names. A part that is compared whole is cut into pieces, of its
 * rows and of its images. A piece of images only looks for rows that have gone, so the two kinds need not be cut alike.
 *
 * An image that will expire has a reminder, in a space of its own: the second (8 bytes, big-endian) and the identity. Its row then
 * counts as changed.
 *
 * Keys travel as the part's index (varint) and the identity (lp), and for a reader of stamps the time of the write (varint).
 * The leader's plan is a hash of the parts (u64), each part's
 * reading (u8), and the receiver's pieces: the part's index times two, plus one for images (varint), and two bounds (lp). */
#include "sql/continuous/readers/row_feed.h"

#include "base/hash.h"
#include "data/changes/changes.h"
#include "data/changes/wakeup.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/team.h"

enum { REMINDER_SPACES = 0x8000 }; /* plus the reader's space */

/* A row that may have changed. */
struct candidate {
    struct memo_entry identity;
    hlc_t written; /* by the feed, which alone knows when a row was deleted; 0: not known */
};

struct comparison_pass {
    struct row_feed *feed;
    struct sql_txn *txn;
    struct sql_error *err;
    const struct feed_part *part; /* at hand */
    bool failed;                  /* in a callback of the data API */
    struct arena scratch;
    struct buf key, image, times;

    struct team *team;
    size_t team_size;
    struct buf outgoing[TEAM_MEMBERS_MAX]; /* keys, and then pieces */
    size_t piece_counts[TEAM_MEMBERS_MAX];
    bool cuts_images;
};

static struct data_range range_of_prefix(struct bytes prefix, struct arena *arena)
{
    if (prefix.n == 0) return (struct data_range){0};
    uint8_t *end = arena_copy(arena, prefix.p, prefix.n);
    size_t length = prefix.n;
    while (end[length - 1] == 0xff) length--;
    end[length - 1]++;
    return (struct data_range){prefix, bytes_of(end, length)};
}

struct data_range feed_part_range(const struct feed_part *part, struct arena *arena)
{
    return range_of_prefix(part->prefix, arena);
}

void feed_parts_add(struct feed_parts *parts, struct arena *arena, struct feed_part part)
{
    parts->items = arena_grow(arena, parts->items, parts->count, sizeof part);
    parts->items[parts->count++] = part;
}

/* False for a key that is no row of the part. */
static bool identity_of(const struct feed_part *part, struct bytes key, struct bytes *out)
{
    size_t around = part->prefix.n + part->suffix.n;
    if (key.n < around || !bytes_equal(bytes_of(key.p + key.n - part->suffix.n, part->suffix.n), part->suffix))
        return false;
    *out = bytes_of(key.p + part->prefix.n, key.n - around);
    return true;
}

static struct bytes image_key(struct comparison_pass *pass, struct bytes identity)
{
    state_key_begin(pass->feed->state, pass->feed->space, &pass->key);
    buf_put_bytes(&pass->key, pass->part->tag);
    buf_put_bytes(&pass->key, identity);
    return bytes_in_arena(&pass->scratch, buf_view(&pass->key));
}

static int64_t seconds_of(hlc_t time) { return (int64_t)(hlc_ms(time) / 1000); }

/* It lies in pass->key. */
static struct bytes reminder_key(struct comparison_pass *pass, int64_t time_s, struct bytes identity)
{
    state_key_begin(pass->feed->state, REMINDER_SPACES + state_space(pass->feed->state, pass->feed->space), &pass->key);
    buf_put_be64(&pass->key, (uint64_t)time_s);
    buf_put_bytes(&pass->key, identity);
    return buf_view(&pass->key);
}

/* ---- comparing ---- */

static bool will_read(const struct comparison_pass *pass, size_t rows)
{
    const struct feed_sharing *sharing = &pass->feed->sharing;
    return sharing->will_read == NULL || sharing->will_read(sharing->ctx, rows);
}

static bool find_stamps(struct comparison_pass *pass, const struct data_row *rows, size_t count, struct stamp **out)
{
    const struct row_feed *feed = pass->feed;
    *out = ARENA_ARRAY(&pass->scratch, struct stamp, count);
    for (size_t i = 0; i < count; i++) {
        hlc_t time = rows[i].version != 0 ? rows[i].version : feed->after;
        (*out)[i] = stamp_of(MIN(time, txn_snapshot_time(pass->txn->data)), rows[i].key);
    }
    return feed->view_state == NULL || stamps_load(feed->view_state, rows, count, &pass->scratch, *out);
}

/* The rows have distinct identities as their keys, and one that is absent has value.p == NULL. */
static bool compare_rows(struct comparison_pass *pass, const struct data_row *rows, size_t count)
{
    struct row_feed *feed = pass->feed;
    const struct state *state = feed->state;
    struct bytes *keys = ARENA_ARRAY(&pass->scratch, struct bytes, count), *images = NULL;
    for (size_t i = 0; i < count; i++) keys[i] = image_key(pass, rows[i].key);
    if (pass->part->reading != PART_NEW && !state_get(state, keys, count, &pass->scratch, &images)) return false;
    struct stamp *stamps = NULL;
    if (feed->sharing.stamp != NULL && !find_stamps(pass, rows, count, &stamps)) return false;
    for (size_t i = 0; i < count; i++) {
        struct bytes old = images != NULL ? images[i] : (struct bytes){0};
        struct row_image made = {&pass->image, rows[i].value.p == NULL, seconds_of(txn_snapshot_time(pass->txn->data))};
        feed->saw_own_write = feed->saw_own_write || rows[i].version == DATA_OWN_VERSION;
        buf_clear(&pass->image);
        if (!made.is_left_out && !feed->image(feed->ctx, pass->part, rows[i].value, &pass->scratch, &made))
            return false;
        if (made.until_s != 0 && !state_put(state, reminder_key(pass, made.until_s, rows[i].key), BYTES_LIT("")))
            return false;
        bool is_absent = made.is_left_out;
        struct bytes image = bytes_in_arena(&pass->scratch, buf_view(&pass->image));
        if (is_absent ? old.p == NULL : old.p != NULL && bytes_equal(old, image)) continue;
        if (stamps != NULL) *feed->sharing.stamp = stamps[i];
        if (!(is_absent ? state_delete(state, keys[i]) : state_put(state, keys[i], image)) ||
            (old.p != NULL && !feed->change(feed->ctx, old, -1)) || (!is_absent && !feed->change(feed->ctx, image, 1)))
            return false;
    }
    arena_reset(&pass->scratch);
    return sql_txn_poll(pass->txn, pass->err);
}

static bool compare_candidates(struct comparison_pass *pass, struct candidate *candidates, size_t count,
                               bool only_absent)
{
    const struct feed_part *part = pass->part;
    struct memo distinct = {0};
    if (!will_read(pass, count)) return false;
    for (size_t i = 0; i < count; i++) {
        struct candidate *merged = memo_find(&distinct, &pass->scratch, candidates[i].identity.key, sizeof *merged,
                                             NULL);
        merged->written = MAX(merged->written, candidates[i].written);
    }
    count = memo_count(&distinct);
    for (size_t i = 0; i < count; i++) candidates[i] = *(struct candidate *)memo_at(&distinct, i);
    memo_clear(&distinct);
    struct bytes *keys = ARENA_ARRAY(&pass->scratch, struct bytes, count);
    struct data_value *found = ARENA_ARRAY(&pass->scratch, struct data_value, count);
    struct data_row *rows = ARENA_ARRAY(&pass->scratch, struct data_row, count);
    for (size_t i = 0; i < count; i++) {
        buf_clear(&pass->key);
        buf_put_bytes(&pass->key, part->prefix);
        buf_put_bytes(&pass->key, candidates[i].identity.key);
        buf_put_bytes(&pass->key, part->suffix);
        keys[i] = bytes_in_arena(&pass->scratch, buf_view(&pass->key));
    }
    enum status st = count == 0 || part->reading == PART_GONE
                         ? ST_OK
                         : data_get(pass->txn->data, part->table, keys, count, DATA_NO_LOCK, 0, found,
                                    &pass->txn->data_error);
    if (!sql_txn_ok(pass->txn, st, pass->err)) return false;
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (only_absent && found[i].found) continue;
        rows[kept] = (struct data_row){.key = candidates[i].identity.key,
                                       .version = found[i].found ? found[i].version : candidates[i].written};
        if (found[i].found) rows[kept].value = bytes_in_arena(&pass->scratch, found[i].value);
        kept++;
    }
    return compare_rows(pass, rows, kept);
}

static bool compare_images(struct state_scan *scan, const struct data_row *images, size_t count)
{
    struct comparison_pass *pass = scan->ctx;
    struct candidate *candidates = ARENA_ARRAY(&pass->scratch, struct candidate, count);
    size_t before = image_key(pass, BYTES_LIT("")).n;
    for (size_t i = 0; i < count; i++)
        candidates[i].identity.key = bytes_of(images[i].key.p + before, images[i].key.n - before);
    return compare_candidates(pass, candidates, count, true);
}

static bool compare_page(struct comparison_pass *pass, const struct data_row *page, size_t count)
{
    struct data_row *rows = ARENA_ARRAY(&pass->scratch, struct data_row, count);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        rows[kept] = page[i];
        if (rows[kept].value.p == NULL) rows[kept].value = BYTES_LIT("");
        kept += identity_of(pass->part, page[i].key, &rows[kept].key);
    }
    return will_read(pass, kept) && compare_rows(pass, rows, kept);
}

static bool compare_piece(struct comparison_pass *pass, bool of_images, struct data_range range)
{
    struct sql_txn *txn = pass->txn;
    if (of_images)
        return state_scan(pass->feed->state, &(struct state_scan){range.lo, range.hi, DATA_KEYS_ONLY,
                                                                  .page = compare_images, .ctx = pass});
    struct data_cursor *cursor = data_scan(txn->data, pass->part->table, range, 0, 0);
    bool ok = true;
    for (size_t count = 1; ok && count != 0;) {
        const struct data_row *rows = NULL;
        ok = sql_txn_ok(txn, data_next(cursor, &rows, &count, &txn->data_error), pass->err);
        for (size_t first = 0; ok && first < count; first += STATE_BATCH_KEYS)
            ok = compare_page(pass, rows + first, MIN(count - first, (size_t)STATE_BATCH_KEYS));
    }
    data_cursor_close(cursor);
    return ok;
}

/* ---- finding the work: at the leader ---- */

static bool flush_keys(struct comparison_pass *pass, size_t to)
{
    struct buf *keys = &pass->outgoing[to];
    bool ok = keys->n == 0 || team_send(pass->team, pass->feed->sharing.channel, to, buf_view(keys), pass->err);
    buf_clear(keys);
    return ok;
}

static bool send_candidates(struct comparison_pass *pass, struct candidate *candidates, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        size_t to = hash64(candidates[i].identity.key, 0) % pass->team_size;
        buf_put_varint(&pass->outgoing[to], (uint64_t)(pass->part - pass->feed->parts));
        buf_put_lp(&pass->outgoing[to], candidates[i].identity.key);
        if (pass->feed->sharing.stamp != NULL) buf_put_varint(&pass->outgoing[to], candidates[i].written);
        if (pass->outgoing[to].n >= team_message_bytes(pass->team) && !flush_keys(pass, to)) return false;
    }
    arena_reset(&pass->scratch);
    return true;
}

static bool take_candidates(struct comparison_pass *pass, struct candidate *candidates, size_t count)
{
    return pass->team != NULL ? send_candidates(pass, candidates, count)
                              : compare_candidates(pass, candidates, count, false);
}

static bool take_reminders(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct comparison_pass *pass = scan->ctx;
    struct candidate *candidates = ARENA_ARRAY(&pass->scratch, struct candidate, count);
    for (size_t i = 0; i < count; i++) {
        candidates[i].identity.key = bytes_of(rows[i].key.p + scan->lo.n, rows[i].key.n - scan->lo.n);
        if (!state_delete(pass->feed->state, rows[i].key)) return false;
    }
    return take_candidates(pass, candidates, count);
}

static bool read_reminders(struct comparison_pass *pass, struct arena *arena)
{
    int64_t last_s = seconds_of(pass->feed->after), now_s = seconds_of(txn_snapshot_time(pass->txn->data));
    struct state_scan scan = {.flags = DATA_KEYS_ONLY, .page = take_reminders, .ctx = pass};
    scan.lo = bytes_in_arena(arena, reminder_key(pass, last_s + 1, BYTES_LIT("")));
    scan.hi = bytes_in_arena(arena, reminder_key(pass, now_s + 1, BYTES_LIT("")));
    pass->part = pass->feed->parts;
    return pass->feed->after == 0 || now_s <= last_s || state_scan(pass->feed->state, &scan);
}

static bool await_reminder(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    const struct comparison_pass *pass = scan->ctx;
    if (count == 0) return true;
    uint64_t due_ms = 1000 * get_be64(rows->key.p + scan->lo.n - 8), now_ms = env_wall_ms(pass->txn->engine->env);
    if (due_ms <= now_ms) wakeup_poll(pass->feed->state->wakeup);
    else wakeup_within(pass->feed->state->wakeup, (due_ms - now_ms) * NS_PER_MS);
    scan->done = true;
    return true;
}

/* The reminders that other members have just written can't be seen here. */
static bool await_expiry(struct comparison_pass *pass, struct arena *arena)
{
    const struct state *state = pass->feed->state;
    if (pass->team != NULL || !wakeup_may_rest(state->wakeup)) {
        wakeup_poll(state->wakeup);
        return true;
    }
    int64_t now_s = seconds_of(txn_snapshot_time(pass->txn->data));
    struct state_scan scan = {.flags = DATA_KEYS_ONLY, .expected_rows = 1, .page = await_reminder, .ctx = pass};
    scan.lo = bytes_in_arena(arena, reminder_key(pass, now_s + 1, BYTES_LIT("")));
    scan.hi = bytes_in_arena(arena, reminder_key(pass, INT64_MAX, BYTES_LIT("")));
    return state_scan(state, &scan);
}

static enum status take_changed(void *ctx, const struct bytes *keys, size_t count)
{
    struct comparison_pass *pass = ctx;
    for (size_t first = 0; first < count && !pass->failed; first += STATE_BATCH_KEYS) {
        struct candidate *candidates = ARENA_ARRAY(&pass->scratch, struct candidate,
                                                   MIN(count, (size_t)STATE_BATCH_KEYS));
        size_t kept = 0;
        for (size_t i = first; i < MIN(count, first + STATE_BATCH_KEYS); i++) {
            candidates[kept].written = BUF_ITEMS(pass->times, hlc_t)[i];
            kept += identity_of(pass->part, keys[i], &candidates[kept].identity.key);
        }
        pass->failed = !take_candidates(pass, candidates, kept);
    }
    return pass->failed ? ST_CANCELLED : ST_OK;
}

static bool read_changes(struct comparison_pass *pass, struct feed_part *part, struct arena *arena)
{
    struct sql_txn *txn = pass->txn;
    struct data_changes changes = {.table = part->table,
                                   .range = feed_part_range(part, arena),
                                   .after = pass->feed->after,
                                   .up_to = txn_snapshot_time(txn->data),
                                   .each = take_changed,
                                   .ctx = pass,
                                   .times = &pass->times};
    pass->part = part;
    enum status st = data_changes(txn->data, &changes, &txn->data_error);
    if (st == ST_TOO_OLD) part->reading = PART_WHOLE;
    return !pass->failed && (st == ST_TOO_OLD || sql_txn_ok(txn, st, pass->err));
}

/* To one of the members with the fewest pieces, if possible on the node that leads it. */
static void deal_piece(void *ctx, struct data_range span, uint64_t leader_node)
{
    struct comparison_pass *pass = ctx;
    size_t to = 0, lowest = SIZE_MAX;
    for (size_t rank = 0; rank < pass->team_size; rank++) {
        size_t cost = 2 * pass->piece_counts[rank] + (pass->team != NULL && team_node(pass->team, rank) != leader_node);
        if (cost < lowest) to = rank;
        lowest = MIN(lowest, cost);
    }
    pass->piece_counts[to]++;
    buf_put_varint(&pass->outgoing[to], (uint64_t)(pass->part - pass->feed->parts) << 1 | pass->cuts_images);
    buf_put_lp(&pass->outgoing[to], span.lo);
    buf_put_lp(&pass->outgoing[to], span.hi);
}

/* Images come first, so that a reader by itself is told of the rows that went before those that replace them. */
static void deal_pieces(struct comparison_pass *pass, bool of_images)
{
    const struct row_feed *feed = pass->feed;
    pass->cuts_images = of_images;
    for (pass->part = feed->parts; pass->part < feed->parts + feed->part_count; pass->part++) {
        if (pass->part->reading != PART_WHOLE && pass->part->reading != (of_images ? PART_GONE : PART_NEW)) continue;
        struct bytes prefix = of_images ? image_key(pass, BYTES_LIT("")) : pass->part->prefix;
        data_spans(data_of(pass->txn->data), of_images ? feed->state->table : pass->part->table,
                   range_of_prefix(prefix, &pass->scratch), deal_piece, pass);
    }
}

static uint64_t hash_of_parts(const struct row_feed *feed)
{
    uint64_t hash = 0;
    for (const struct feed_part *part = feed->parts; part < feed->parts + feed->part_count; part++)
        hash = hash64(part->prefix, hash64(part->suffix, hash64(part->tag, hash_u64(hash + part->table))));
    return hash;
}

/* Leaves each member's plan in pass->outgoing. */
static bool make_plans(struct comparison_pass *pass, struct arena *arena)
{
    struct row_feed *feed = pass->feed;
    for (struct feed_part *part = feed->parts; part < feed->parts + feed->part_count; part++) {
        if (part->reading == PART_CHANGED && !read_changes(pass, part, arena)) return false;
        if (part->reading != PART_GONE)
            wakeup_on_feed(feed->state->wakeup, part->table, feed_part_range(part, arena),
                           txn_snapshot_time(pass->txn->data));
    }
    if (feed->images_expire && !read_reminders(pass, arena)) return false;
    for (size_t rank = 0; rank < pass->team_size; rank++) {
        if (!flush_keys(pass, rank)) return false;
        buf_put_u64(&pass->outgoing[rank], hash_of_parts(feed));
        for (size_t i = 0; i < feed->part_count; i++)
            buf_put_u8(&pass->outgoing[rank], (uint8_t)feed->parts[i].reading);
    }
    deal_pieces(pass, true);
    deal_pieces(pass, false);
    for (size_t rank = 1; rank < pass->team_size; rank++)
        if (!team_send(pass->team, feed->sharing.channel + 1, rank, buf_view(&pass->outgoing[rank]), pass->err))
            return false;
    return pass->team == NULL || team_close(pass->team, feed->sharing.channel, TEAM_ANY, pass->err);
}

/* ---- doing it: at each member ---- */

static bool compare_message(struct comparison_pass *pass, struct bytes message)
{
    const struct row_feed *feed = pass->feed;
    for (struct reader in = reader_of(message); reader_left(&in) != 0;) {
        struct candidate *candidates = ARENA_ARRAY(&pass->scratch, struct candidate, STATE_BATCH_KEYS);
        struct reader ahead = in;
        uint64_t index = reader_varint(&ahead);
        size_t count = 0;
        for (ahead = in; count < STATE_BATCH_KEYS && reader_left(&ahead) != 0 && reader_varint(&ahead) == index;
             in = ahead) {
            candidates[count].identity.key = reader_lp(&ahead);
            candidates[count++].written = feed->sharing.stamp != NULL ? reader_varint(&ahead) : 0;
        }
        if (in.failed || index >= feed->part_count) return state_corrupt(feed->state);
        pass->part = &feed->parts[index];
        if (pass->part->reading != PART_CHANGED) count = 0; /* its feed ended too early */
        if (!compare_candidates(pass, candidates, count, false)) return false;
    }
    return true;
}

static bool follow_plan(struct comparison_pass *pass, struct bytes plan, struct arena *arena)
{
    struct row_feed *feed = pass->feed;
    struct reader in = reader_of(plan);
    if (reader_u64(&in) != hash_of_parts(feed))
        return sql_fail(pass->err, "40001", "a source of the view has just been redefined");
    for (size_t i = 0; i < feed->part_count; i++) feed->parts[i].reading = reader_u8(&in);
    for (struct bytes keys; pass->team != NULL;) {
        if (!team_receive(pass->team, feed->sharing.channel, 0, &keys, pass->err)) return false;
        if (keys.p == NULL) break;
        struct arena_mark mark = arena_mark(arena);
        if (!compare_message(pass, bytes_in_arena(arena, keys))) return false;
        arena_release(arena, mark);
    }
    while (reader_left(&in) != 0) {
        uint64_t head = reader_varint(&in);
        struct data_range range = {reader_lp(&in)};
        range.hi = reader_lp(&in);
        if (in.failed || head >> 1 >= feed->part_count) return state_corrupt(feed->state);
        pass->part = &feed->parts[head >> 1];
        if (!compare_piece(pass, (head & 1) != 0, range)) return false;
    }
    return true;
}

bool row_feed_read(struct row_feed *feed)
{
    struct team *team = feed->sharing.team;
    struct comparison_pass pass = {feed, feed->state->txn, feed->state->err, .team = team,
                                   .team_size = team != NULL ? team_size(team) : 1};
    struct arena arena = {0};
    struct bytes plan;
    bool is_leader = team == NULL || team_rank(team) == 0;
    bool ok = is_leader ? make_plans(&pass, &arena) : team_receive(team, feed->sharing.channel + 1, 0, &plan, pass.err);
    ok = ok && follow_plan(&pass, bytes_in_arena(&arena, is_leader ? buf_view(&pass.outgoing[0]) : plan), &arena);
    ok = ok && (!feed->images_expire || await_expiry(&pass, &arena));
    for (size_t rank = 0; rank < pass.team_size; rank++) buf_deinit(&pass.outgoing[rank]);
    arena_deinit(&arena);
    arena_deinit(&pass.scratch);
    buf_deinit(&pass.key);
    buf_deinit(&pass.image);
    buf_deinit(&pass.times);
    return ok;
}
