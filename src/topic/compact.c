/* compact.c - removes the records of a partition that a later record with the same key has replaced.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A round first notes the last offset of each key in the records that no round has seen, as far as a table of fixed size holds them.
 * It then goes through the partition from its start, and rewrites each batch that has older records of those keys. Batches keep
 * their rows and records their offsets. A round may be cut short or run twice at once: it only removes what has been replaced, and
 * it rewrites a batch only if that is still as it was read.
 *
 * A round stops at a horizon. Kafka never compacts its active segment, so a consumer that keeps up sees every record. There are no
 * segments here, and a batch is spared as long as it could be in that one: until it is segment.ms old, or it and the later batches
 * exceed segment.bytes. The horizon also stays behind min.compaction.lag.ms, and behind every hold (topic_hold.h). Holds are read
 * after the head, so a hold that a round misses is younger than every record that the round sees.
 *
 * A tombstone, which is a record without a value, goes delete.retention.ms after a round first kept it. By then the older records of
 * its key have been gone for that long. The last record always stays, so that a consumer reaches the end.
 *
 * Of producers' transactions, a round sees only what is below the stable end. Aborted records replace nothing, and are removed. So
 * are markers: by then the round has removed what they have aborted, and no consumer needs that of a commit. */
#include <math.h>
#include <openssl/sha.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "topic/topic_hold.h"
#include "topic/topic_internal.h"

enum { SLOTS_MAX = 1 << 19, SIMULATED_SLOTS_MAX = 16 };

/* A key is known by 128 bits of its SHA-256, mixed with a secret so that producers can't choose their slots. */
struct key_slot {
    uint64_t digest[2];
    int64_t end; /* the offset after its last record; 0: the slot is free */
};

struct compaction {
    const struct topic_log *log;
    struct topic_head head;
    uint64_t now_ms, secret;
    struct key_slot *slots;
    size_t slot_count, key_count;
    int64_t noted;       /* keys have been noted below this offset */
    int64_t held;        /* readers need the records from this offset on */
    int64_t dirty_bytes; /* of the batches that have not been noted whole */
    uint64_t dirty_ms, tombstones_ms;
    enum status status;
    struct error *err;

    /* The batch at hand, and what is to become of it. */
    const struct stored_batch *stored;
    struct stored_batch rewritten;
    struct buf packed;
};

static int64_t setting_of(const struct topic *topic, enum topic_setting setting)
{
    return topic_setting_number(&topic->settings, setting);
}

/* ---- the horizon ---- */

static int64_t first_dirty(const struct topic_head *head) { return MAX(head->compacted, head->start); }

/* Where retention has deleted dirty batches, all that are left are dirty. */
static uint64_t dirty_bytes(const struct topic_head *head)
{
    return MIN(head->appended_bytes - head->compacted_bytes, head->bytes);
}

static bool is_overdue(const struct topic *topic, const struct topic_head *head, uint64_t now_ms)
{
    return has_passed(head->dirty_ms, setting_of(topic, TOPIC_MAX_COMPACTION_LAG_MS), now_ms);
}

/* The age at which a batch has left the active segment. An overdue round takes half of the lag, or the next would be due at once. */
static int64_t closing_age_ms(const struct topic *topic, const struct topic_head *head, uint64_t now_ms)
{
    int64_t segment_ms = setting_of(topic, TOPIC_SEGMENT_MS), lag_ms = setting_of(topic, TOPIC_MAX_COMPACTION_LAG_MS);
    return is_overdue(topic, head, now_ms) ? MIN(segment_ms, lag_ms / 2) : segment_ms;
}

/* The part of the dirty bytes that has this age, if they have arrived at an even rate. */
static double part_of_age(const struct topic_head *head, int64_t age_ms, uint64_t now_ms)
{
    if (has_passed(head->appended_ms, age_ms, now_ms)) return 1;
    if (!has_passed(head->dirty_ms, age_ms, now_ms)) return 0;
    return (double)(now_ms - (uint64_t)age_ms - head->dirty_ms) / (double)(head->appended_ms - head->dirty_ms);
}

/* A round reads all that is clean, so it waits for enough dirty bytes before the horizon. An estimate will do for that. */
static bool is_dirty_enough(const struct topic *topic, const struct topic_head *head, int64_t held, uint64_t now_ms)
{
    double dirty = (double)dirty_bytes(head), clean = (double)head->bytes - dirty;
    if (held <= first_dirty(head)) return false;
    double closed = MAX(dirty * part_of_age(head, closing_age_ms(topic, head, now_ms), now_ms),
                        dirty - (double)setting_of(topic, TOPIC_SEGMENT_BYTES));
    double aged = dirty * part_of_age(head, setting_of(topic, TOPIC_MIN_COMPACTION_LAG_MS), now_ms);
    double read = dirty * (double)(held - first_dirty(head)) / (double)(head->end - first_dirty(head));
    double cleanable = fmin(closed, fmin(aged, read));
    double ratio = strtod(topic_setting_text(&topic->settings, TOPIC_MIN_DIRTY_RATIO), NULL);
    return cleanable > 0 && (cleanable >= ratio * (clean + cleanable) || is_overdue(topic, head, now_ms));
}

static bool has_old_tombstones(const struct topic *topic, const struct topic_head *head, uint64_t now_ms)
{
    return head->tombstones_ms != 0 &&
           has_passed(head->tombstones_ms, setting_of(topic, TOPIC_DELETE_RETENTION_MS), now_ms);
}

/* Readers still need the records from the offset `held` on. */
static bool is_due(const struct topic *topic, const struct topic_head *head, int64_t held, uint64_t now_ms)
{
    bool awaits_trimming = head->start > head->compacted &&
                           head->oldest_ms == 0; /* deleted bytes would count as dirty */
    if (awaits_trimming || held < first_dirty(head)) return false;
    return has_old_tombstones(topic, head, now_ms) || is_dirty_enough(topic, head, held, now_ms);
}

bool log_may_need_compaction(const struct topic *topic, const struct topic_head *head, uint64_t now_ms)
{
    return topic_setting_has(&topic->settings, TOPIC_CLEANUP_POLICY, "compact") &&
           is_due(topic, head, topic_stable_end(head), now_ms);
}

/* Of the first batch that has not been noted whole. */
static bool is_before_horizon(const struct compaction *c, const struct stored_batch *stored)
{
    const struct topic *topic = c->log->topic;
    bool is_closed = has_passed(stored->appended_ms, closing_age_ms(topic, &c->head, c->now_ms), c->now_ms) ||
                     (stored->end != c->head.end && c->dirty_bytes > setting_of(topic, TOPIC_SEGMENT_BYTES));
    return is_closed && stored->end <= c->held &&
           has_passed(stored->appended_ms, setting_of(topic, TOPIC_MIN_COMPACTION_LAG_MS), c->now_ms);
}

/* ---- noting keys ---- */

/* The key's slot, or the free one that it would take. That one gets its digest. */
static struct key_slot *find_slot(const struct compaction *c, struct bytes key)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    SHA256(key.p, key.n, digest);
    for (size_t at = hash_u64(get_u64(digest) ^ c->secret);; at++) {
        struct key_slot *slot = &c->slots[at & (c->slot_count - 1)];
        if (slot->end == 0) memcpy(slot->digest, digest, sizeof slot->digest);
        if (memcmp(slot->digest, digest, sizeof slot->digest) == 0) return slot;
    }
}

static bool on_worker(struct compaction *c, const struct stored_batch *stored, void (*run)(void *ctx))
{
    c->stored = stored;
    enum status st = data_offload(c->log->session, run, c, c->err);
    if (st != ST_OK) c->status = st;
    return c->status == ST_OK;
}

static void note_records(void *ctx)
{
    struct compaction *c = ctx;
    struct record_cursor cursor = {0};
    struct topic_record record;
    int64_t reached = c->stored->end;
    c->status = record_cursor_open(&cursor, &c->stored->batch, c->err);
    while (reached == c->stored->end && record_cursor_next(&cursor, &record)) {
        if (record.offset < c->noted || record.key.p == NULL) continue;
        struct key_slot *slot = find_slot(c, record.key);
        c->key_count += slot->end == 0;
        if (c->key_count > c->slot_count / 2) reached = record.offset;
        else slot->end = record.offset + 1;
    }
    c->noted = reached;
    record_cursor_deinit(&cursor);
}

static bool note_batch(void *ctx, const struct stored_batch *stored)
{
    struct compaction *c = ctx;
    c->dirty_ms = stored->appended_ms;
    if (!is_before_horizon(c, stored)) return false;
    if (!stored_batch_counts(stored)) c->noted = stored->end;
    else if (!on_worker(c, stored, note_records) || c->noted != stored->end) return false;
    c->dirty_bytes -= (int64_t)stored->encoded.n;
    return true;
}

/* ---- rewriting batches ---- */

static void filter_records(void *ctx)
{
    struct compaction *c = ctx;
    const struct stored_batch *old = c->stored;
    struct record_batch *batch = &c->rewritten.batch;
    struct record_cursor cursor = {0};
    struct topic_record record;
    struct buf kept = {0};
    bool has_tombstones = false;
    bool drops_tombstones = old->kept_ms != 0 &&
                            has_passed(old->kept_ms, setting_of(c->log->topic, TOPIC_DELETE_RETENTION_MS), c->now_ms);
    c->rewritten = *old;
    c->rewritten.is_attached = false; /* what is left of it goes into its row */
    batch->count = 0;
    batch->max_time_ms = INT64_MIN;
    c->status = record_cursor_open(&cursor, &old->batch, c->err);
    while (record_cursor_next(&cursor, &record)) {
        bool is_tombstone = record.key.p != NULL && record.value.p == NULL && record.offset + 1 != c->head.end;
        if (record.key.p != NULL && find_slot(c, record.key)->end > record.offset + 1) continue;
        if (is_tombstone && drops_tombstones) continue;
        has_tombstones = has_tombstones || is_tombstone;
        buf_put_bytes(&kept, record.encoded);
        batch->count++;
        batch->last_offset = record.offset;
        batch->max_time_ms = MAX(batch->max_time_ms, record.time_ms);
    }
    if (c->status == ST_OK && cursor.rest.failed) c->status = topic_corrupt(c->err);
    if (!has_tombstones) c->rewritten.kept_ms = 0;
    else if (old->kept_ms == 0 && old->end <= c->noted) c->rewritten.kept_ms = c->now_ms;
    if (batch->count != old->batch.count && batch->count != 0) {
        buf_clear(&c->packed);
        codec_compress(batch->codec, buf_view(&kept), &c->packed);
        batch->records = buf_view(&c->packed);
    }
    buf_deinit(&kept);
    record_cursor_deinit(&cursor);
}

/* It may be negative, as fewer records can compress worse. */
static int64_t saved_bytes(const struct compaction *c)
{
    const struct record_batch *batch = &c->rewritten.batch;
    return (int64_t)c->stored->encoded.n - (int64_t)(batch->count != 0 ? BATCH_HEADER_BYTES + batch->records.n : 0);
}

static enum status replace_batch(struct data_session *s, void *ctx, struct error *err)
{
    const struct compaction *c = ctx;
    const struct record_batch *batch = &c->rewritten.batch;
    struct log_key space;
    struct data_row row = {log_key_of(&space, c->log, LOG_BATCH, c->stored->end - 1)};
    struct topic_head head;
    struct data_value value;
    struct stored_batch now;
    enum status st = log_lock_head(c->log, &head, err);
    if (st == ST_OK) st = log_refuse_packs(c->log, err); /* an older record of the key may lie in one */
    if (st == ST_OK) st = data_get(s, c->log->topic->table, &row.key, 1, DATA_NO_LOCK, DATA_LATEST, &value, err);
    if (st != ST_OK || !value.found) return st;
    row.value = value.value;
    if (!log_decode_batch(&row, &now) || now.batch.count != c->stored->batch.count)
        return error_set(err, ST_BUSY, "another node is compacting the partition");
    /* The round has skipped the batches below the start, which a reader with an older head may still meet. */
    if (record_batch_is_abort(&now.batch) && head.trimmed != head.start) return ST_OK;
    head.bytes -= (uint64_t)saved_bytes(c);
    if (now.end > head.compacted) head.compacted_bytes += (uint64_t)saved_bytes(c); /* the round may be cut short */
    head.oldest_ms = 0;
    st = batch->count != 0 ? log_put_batch(c->log, &c->rewritten, err) : log_delete_batch(c->log, c->stored, err);
    if (st == ST_OK && now.is_attached) st = log_release_attached(c->log, LOG_BATCH, now.end - 1, now.end, err);
    return st == ST_OK ? log_put_head(c->log, &head, err) : st;
}

static bool compact_batch(void *ctx, const struct stored_batch *stored)
{
    struct compaction *c = ctx;
    if (stored->batch.first_offset >= c->noted) return false;
    if (!stored_batch_counts(stored)) {
        c->stored = stored;
        c->rewritten = *stored;
        if (stored->end != topic_stable_end(&c->head)) c->rewritten.batch.count = 0;
    } else if (!on_worker(c, stored, filter_records)) {
        return false;
    }
    uint64_t kept_ms = c->rewritten.kept_ms;
    if (stored->end > c->noted) c->dirty_bytes -= saved_bytes(c);
    if (kept_ms != 0 && (c->tombstones_ms == 0 || kept_ms < c->tombstones_ms)) c->tombstones_ms = kept_ms;
    if (c->rewritten.batch.count != stored->batch.count || kept_ms != stored->kept_ms)
        c->status = txn_run(c->log->session, TXN_READ_COMMITTED, replace_batch, c, c->err);
    return c->status == ST_OK;
}

/* ---- a round ---- */

static enum status end_round(struct data_session *s, void *ctx, struct error *err)
{
    const struct compaction *c = ctx;
    struct topic_head head;
    enum status st = log_lock_head(c->log, &head, err);
    if (st != ST_OK || head.compacted != c->head.compacted) return st;
    head.compacted = c->noted;
    head.compacted_bytes = c->head.appended_bytes - (uint64_t)(c->noted == c->head.end ? 0 : MAX(c->dirty_bytes, 0));
    head.dirty_ms = c->noted == c->head.end ? MAX(c->dirty_ms, c->now_ms) : c->dirty_ms;
    head.tombstones_ms = c->tombstones_ms;
    return log_put_head(c->log, &head, err);
}

/* Retention may overtake a round, which then goes on from the new start. */
static enum status compact_batches(struct compaction *c)
{
    struct topic_head head = c->head;
    c->tombstones_ms = 0;
    for (;;) {
        enum status st = topic_log_read_stable(c->log, head.start, topic_stable_end(&c->head), c->head.aborts_end,
                                               compact_batch, c, c->err);
        if (st != ST_TOO_OLD) return st == ST_OK ? c->status : st;
        st = topic_log_head(c->log, &head, c->err);
        if (st != ST_OK) return st;
    }
}

enum status log_compact_once(const struct topic_log *log, uint64_t now_ms, struct error *err)
{
    struct env *env = env_loop_env(data_loop(data_of(log->session)));
    struct compaction c = {.log = log, .now_ms = now_ms, .secret = env_random_u64(env), .slot_count = 2, .err = err};
    enum status st = topic_log_head(log, &c.head, err);
    c.held = topic_stable_end(&c.head);
    if (st == ST_OK && !MUTATION("compaction_ignores_holds")) st = topic_hold_lowest(log, &c.held, err);
    if (st != ST_OK || !is_due(log->topic, &c.head, c.held, now_ms)) return st;
    st = log_refuse_packs(log, err);
    if (st != ST_OK) return st;
    c.noted = first_dirty(&c.head);
    c.dirty_bytes = (int64_t)dirty_bytes(&c.head);
    c.tombstones_ms = c.head.tombstones_ms;
    c.dirty_ms = c.head.dirty_ms;
    while (c.slot_count < (env->simulated ? SIMULATED_SLOTS_MAX : SLOTS_MAX) &&
           (int64_t)c.slot_count / 2 < c.head.end - c.noted)
        c.slot_count *= 2;
    c.slots = mem_zalloc(c.slot_count * sizeof *c.slots);
    st = topic_log_read_stable(log, c.noted, topic_stable_end(&c.head), c.head.aborts_end, note_batch, &c, err);
    if (st == ST_OK) st = c.status;
    ASSERT(c.noted <= c.held);
    bool has_work = c.noted != first_dirty(&c.head) || has_old_tombstones(log->topic, &c.head, now_ms);
    if (st == ST_OK && has_work) st = compact_batches(&c);
    if (st == ST_OK && (has_work || c.dirty_ms != c.head.dirty_ms))
        st = txn_run(log->session, TXN_READ_COMMITTED, end_round, &c, err);
    buf_deinit(&c.packed);
    mem_free(c.slots);
    return st;
}
