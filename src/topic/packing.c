/* packing.c - moves the old batches of topics to the cold store, as remote.storage.enable and local.retention say.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A step reads the oldest batches that are not packed, stores them as a pack, and only then replaces their rows by the pack's, in a
 * transaction that finds those rows unchanged. It stays below the stable end. So the packs of a partition precede all its other batches.
 *
 * Packs are never rewritten. Retention deletes one when its last batch has expired, and compaction waits until there are none. */
#include "blob/attached/pack.h"
#include "data/clock.h"
#include "data/projects.h"
#include "topic/topic_internal.h"

enum {
    LAST_OFFSETS = 16,  /* markers so near the end stay, so that the lag of a group that has read all needs no pack */
    BATCHES_MAX = 4096, /* of a pack; appends wait while their rows are deleted */
    /* Batches that are due wait for a full pack for as long again as they were kept, within these bounds and segment.ms. */
    LINGER_MS_MIN = 5 * 1000,
    LINGER_MS_MAX = 3600 * 1000,
    OVERDUE_MS = 2 * 3600 * 1000,
};

struct packing {
    const struct topic_log *log;
    struct pack_sizes sizes;
    uint64_t now_ms;
    int64_t log_end;
    uint64_t local_bytes; /* of the batches that are not packed, less those that this step has taken */
    struct log_pack pack;
    struct buf content;
    struct buf ends;          /* int64_t: of its batches */
    uint64_t sum_of_versions; /* of their rows. A row that is written again gets a higher one */
    bool has_attached;
    struct attachment_upload *upload;
};

static struct blob_service *files_of(const struct topic_log *log) { return data_servers(data_of(log->session))->files; }

static int64_t setting_of(const struct packing *p, enum topic_setting setting)
{
    return topic_setting_number(&p->log->topic->settings, setting);
}

static bool is_enabled(const struct topic *topic)
{
    return topic_setting_has(&topic->settings, TOPIC_REMOTE_STORAGE, "true");
}

static bool makes_packs(const struct topic *topic)
{
    return is_enabled(topic) && !topic_setting_has(&topic->settings, TOPIC_REMOTE_COPY_DISABLE, "true") &&
           !topic_setting_has(&topic->settings, TOPIC_CLEANUP_POLICY, "compact");
}

/* ---- what is due ---- */

/* A limit of -2 is that of retention, so a batch is deleted before it would be moved. */
static bool is_old(const struct packing *p, uint64_t appended_ms, int64_t extra_ms)
{
    int64_t kept_ms = setting_of(p, TOPIC_LOCAL_RETENTION_MS);
    return kept_ms >= 0 && kept_ms <= INT64_MAX - extra_ms && has_passed(appended_ms, kept_ms + extra_ms, p->now_ms);
}

static bool is_over_size(const struct packing *p, uint64_t bytes)
{
    int64_t kept_bytes = setting_of(p, TOPIC_LOCAL_RETENTION_BYTES);
    return kept_bytes >= 0 && p->local_bytes >= bytes && p->local_bytes - bytes >= (uint64_t)kept_bytes;
}

/* It takes the batches to have arrived at an even rate, so that an idle pass need not read them. */
static bool is_worth_a_pack(const struct packing *p, const struct topic_head *head, uint64_t first_ms)
{
    int64_t kept_ms = setting_of(p, TOPIC_LOCAL_RETENTION_MS);
    int64_t linger_ms = MIN(MIN(MAX(kept_ms, LINGER_MS_MIN), LINGER_MS_MAX), setting_of(p, TOPIC_SEGMENT_MS));
    size_t full_bytes = MAX(MIN(p->sizes.usual, (size_t)setting_of(p, TOPIC_SEGMENT_BYTES)), p->sizes.least);
    if (is_over_size(p, full_bytes)) return true;
    if (!is_old(p, first_ms, 0)) return false;
    double due_ms = (double)(p->now_ms - (uint64_t)kept_ms - first_ms), all_ms = (double)(head->appended_ms - first_ms);
    double due_bytes = (double)p->local_bytes * (due_ms >= all_ms ? 1 : due_ms / all_ms);
    if (due_bytes >= (double)p->sizes.usual && is_old(p, first_ms, OVERDUE_MS)) packs_note_overdue(files_of(p->log));
    return due_bytes >= (double)full_bytes || (due_bytes >= (double)p->sizes.least && is_old(p, first_ms, linger_ms));
}

/* ---- one pack ---- */

static bool take_batch(void *ctx, const struct stored_batch *stored)
{
    enum { FRAME_BYTES_MAX = 64 };
    struct packing *p = ctx;
    struct log_pack *pack = &p->pack;
    bool is_full = p->content.n >= p->sizes.least &&
                   p->content.n + FRAME_BYTES_MAX + stored->encoded.n > p->sizes.usual;
    if (is_full || !(is_old(p, stored->appended_ms, 0) || is_over_size(p, stored->encoded.n))) return false;
    if (stored->batch.is_marker && stored->end + LAST_OFFSETS > p->log_end) return false;
    if (p->ends.n == 0)
        *pack = (struct log_pack){.first_offset = stored->batch.first_offset,
                                  .first_ms = stored->appended_ms,
                                  .first_version = stored->version};
    pack->end = stored->end;
    pack->last_ms = stored->appended_ms;
    pack->last_version = stored->version;
    pack->max_time_so_far_ms = stored->max_time_so_far_ms;
    pack->bytes += stored->encoded.n;
    p->local_bytes -= MIN(p->local_bytes, stored->encoded.n);
    p->sum_of_versions += stored->version;
    p->has_attached = p->has_attached || stored->is_attached;
    log_pack_put(&p->content, stored);
    buf_put(&p->ends, &stored->end, sizeof stored->end);
    return p->ends.n < BATCHES_MAX * sizeof stored->end;
}

/* Deletes the rows of the pack's batches. Another node may have packed them, and retention or compaction may have changed them. */
static enum status delete_rows(const struct packing *p, int64_t first_end, struct error *err)
{
    const struct topic_log *log = p->log;
    struct log_key lo, hi;
    struct data_range range = {log_key_of(&lo, log, LOG_BATCH, first_end - 1),
                               log_key_of(&hi, log, LOG_BATCH, p->pack.end)};
    struct row_scan scan = {log->session,
                            data_scan(log->session, log->topic->table, range, DATA_LATEST | DATA_KEYS_ONLY, 0)};
    uint64_t sum_of_versions = 0;
    size_t count = 0;
    for (; row_scan_next(&scan, err); count++) sum_of_versions += scan.row->version;
    enum status st = row_scan_close(&scan);
    if (st == ST_OK && (count * sizeof(int64_t) != p->ends.n || sum_of_versions != p->sum_of_versions))
        return error_set(err, ST_BUSY, "the batches have changed since they were packed");
    for (size_t i = 0; st == ST_OK && i + 1 < count; i++) {
        int64_t end = (int64_t)get_u64(p->ends.p + i * sizeof end);
        st = data_delete(log->session, log->topic->table, log_key_of(&lo, log, LOG_BATCH, end - 1), err);
    }
    return st;
}

static enum status adopt(const struct packing *p, struct error *err)
{
    struct blob_client c;
    struct log_key key;
    struct bytes name = log_key_of(&key, p->log, LOG_PACK, p->pack.end - 1);
    blob_client_join(&c, files_of(p->log), p->log->session);
    enum status st = attachments_adopt(&c, &name, &p->upload, 1);
    return st == ST_OK ? ST_OK : error_set(err, st, "%s", c.err.text);
}

static enum status replace_rows(struct data_session *s, void *ctx, struct error *err)
{
    const struct packing *p = ctx;
    const struct topic_log *log = p->log;
    int64_t first_end = (int64_t)get_u64(p->ends.p);
    struct topic_head head;
    struct packed_state state;
    struct log_key key;
    struct buf value = {0};
    enum status st = log_lock_head(log, &head, err);
    if (st == ST_OK) st = log_read_packed(log, 1, &state, err);
    if (st != ST_OK) return st;
    if (state.end >= first_end) return error_set(err, ST_BUSY, "another node has packed the batches");
    log_encode_pack(&p->pack, &value);
    st = delete_rows(p, first_end, err);
    if (st == ST_OK)
        st = data_put(s, log->topic->table, log_key_of(&key, log, LOG_BATCH, p->pack.end - 1), buf_view(&value), err);
    buf_deinit(&value);
    if (st == ST_OK) st = adopt(p, err);
    if (st == ST_OK && p->has_attached) st = log_release_attached(log, LOG_BATCH, first_end - 1, p->pack.end, err);
    if (st == ST_OK)
        st = log_put_packed(log, &(struct packed_state){p->pack.end, state.bytes + p->pack.bytes, true}, err);
    return st == ST_OK ? log_put_head(log, &head, err) : st;
}

static enum status store_pack(struct packing *p, struct error *err)
{
    struct blob_client c;
    blob_client_fork(&c, files_of(p->log), p->log->session);
    enum status st = pack_upload(&c, p->log->topic->table, buf_view(&p->content), &p->upload);
    if (st != ST_OK) error_set(err, st, "%s", c.err.text);
    blob_client_close(&c);
    if (st != ST_OK) return st;
    st = txn_run(p->log->session, TXN_READ_COMMITTED, replace_rows, p, err);
    attachment_upload_end(p->upload, st == ST_OK);
    return st;
}

/* ---- changing sides ---- */

struct side {
    const struct topic_log *log;
    int64_t packed_end; /* when the packs were gone through */
    bool is_cold;
};

static enum status note_side(struct data_session *s, void *ctx, struct error *err)
{
    const struct side *side = ctx;
    struct topic_head head;
    struct packed_state state;
    enum status st = log_lock_head(side->log, &head, err);
    if (st == ST_OK) st = log_read_packed(side->log, 1, &state, err);
    if (st != ST_OK || state.end != side->packed_end) return st;
    state.is_cold = side->is_cold;
    return log_put_packed(side->log, &state, err);
}

/* The state says "cold" whenever a pack may be, so that a step which is cut short leaves none behind in the store. */
static enum status change_side(const struct topic_log *log, const struct packed_state *state, struct error *err)
{
    struct side side = {log, state->end, !state->is_cold};
    struct blob_client c = {files_of(log), log->session};
    struct log_key lo, hi;
    struct data_range names = {log_key_of(&lo, log, LOG_PACK, 0), log_key_of(&hi, log, LOG_PACK, INT64_MAX)};
    enum status st = side.is_cold ? txn_run(log->session, TXN_READ_COMMITTED, note_side, &side, err) : ST_OK;
    if (st != ST_OK) return st;
    st = packs_move(&c, log->topic->table, names, side.is_cold);
    if (st != ST_OK) return error_set(err, st, "%s", c.err.text);
    return side.is_cold ? ST_OK : txn_run(log->session, TXN_READ_COMMITTED, note_side, &side, err);
}

/* ---- a step ---- */

bool log_may_need_packing(const struct topic *topic, const struct topic_head *head, const struct packed_state *state)
{
    return (state->bytes != 0 && state->is_cold != is_enabled(topic)) ||
           (makes_packs(topic) && head->bytes > state->bytes);
}

enum status log_pack_once(const struct topic_log *log, uint64_t now_ms, bool *out_has_more, struct error *err)
{
    struct packing p = {log, .now_ms = now_ms};
    struct topic_head head;
    struct packed_state state;
    uint64_t first_ms;
    *out_has_more = false;
    enum status st = log_read_packed(log, 1, &state, err);
    if (st == ST_OK) st = topic_log_head(log, &head, err);
    if (st != ST_OK) return st;
    bool is_possible = pack_is_possible(files_of(log), log->topic->table, &p.sizes);
    if (state.bytes != 0 && state.is_cold != is_enabled(log->topic))
        return state.is_cold || is_possible ? change_side(log, &state, err) : ST_OK;
    int64_t from = MAX(state.end, head.start), to = topic_stable_end(&head);
    if (!is_possible || !makes_packs(log->topic) || from >= to) return ST_OK;
    p.log_end = head.end;
    p.local_bytes = head.bytes - MIN(head.bytes, state.bytes);
    if (p.local_bytes < p.sizes.least) return ST_OK;
    st = topic_log_peek(log, from, to, &first_ms, &(int64_t){0}, err);
    if (st != ST_OK || first_ms == UINT64_MAX || !is_worth_a_pack(&p, &head, first_ms)) return st;
    st = topic_log_read(log, from, to, take_batch, &p, err);
    *out_has_more = st == ST_OK && p.content.n >= p.sizes.least;
    if (*out_has_more) st = store_pack(&p, err);
    buf_deinit(&p.content);
    buf_deinit(&p.ends);
    return st;
}
