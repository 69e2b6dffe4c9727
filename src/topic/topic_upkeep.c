/* topic_upkeep.c - see topic_upkeep.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each job has a fiber, so that a long compaction does not hold up retention. A head tells whether its partition has work, so an
 * idle pass reads only the definitions and the heads. */
#include "topic/topic_upkeep.h"

#include "base/diag.h"
#include "base/mem.h"
#include "blob/attached/pack.h"
#include "data/bulk/erase.h"
#include "data/clock.h"
#include "data/projects.h"
#include "router/gate/gate.h"
#include "topic/topic_hold.h"
#include "topic/topic_internal.h"
#include "topic/topic_spread.h"

#define PERIOD_NS           (2 * NS_PER_S)
#define PRODUCERS_PERIOD_NS (600 * NS_PER_S)

enum { TRIMMED_AT_ONCE = 1000 };

struct chore {
    bool (*is_due)(const struct topic *topic, const struct topic_head *head, uint64_t now_ms); /* NULL: it is packing */
    bool (*batch)(void *ctx, uint64_t now_ms);                                                 /* of a struct task */
};

struct task {
    const struct chore *chore;
    struct sweep *sweep;
    const struct topic_log *log;
    uint64_t now_ms;
    bool has_more;
    int64_t next_producer;
};

static bool succeeded(enum status st, const struct error *err)
{
    if (st != ST_OK && st != ST_STOPPED) diag(DIAG_DEBUG, "topics.upkeep_failed why=\"%s\"", err->text);
    return st == ST_OK;
}

/* ---- retention ---- */

/* Of the first batch. As in Kafka, a partition keeps at least retention.bytes. What waits for an open transaction stays. */
static bool has_expired(const struct topic *topic, const struct topic_head *head, uint64_t now_ms)
{
    int64_t kept_ms = topic_setting_number(&topic->settings, TOPIC_RETENTION_MS);
    int64_t kept_bytes = topic_setting_number(&topic->settings, TOPIC_RETENTION_BYTES);
    if (head->open_count != 0 && head->start == topic_stable_end(head)) return false;
    return topic_setting_has(&topic->settings, TOPIC_CLEANUP_POLICY, "delete") &&
           ((kept_ms >= 0 && has_passed(head->oldest_ms, kept_ms, now_ms)) ||
            (kept_bytes >= 0 && head->bytes - head->oldest_bytes >= (uint64_t)kept_bytes));
}

/* To note the first batch's age and size writes the head, which fails the topic's SERIALIZABLE readers. Until something has been
 * removed, that can wait: the first batch is also the first dirty one, whose age the head has. Its size matters only while the
 * partition is less than one batch over retention.bytes, and is then read at each pass. */
static bool is_untouched(const struct topic_head *head) { return head->start == 0 && head->compacted == 0; }

static bool needs_trimming(const struct topic *topic, const struct topic_head *head, uint64_t now_ms)
{
    struct topic_head known = *head;
    if (head->oldest_ms == 0 && is_untouched(head)) known.oldest_ms = head->dirty_ms;
    return head->bytes != 0 && (known.oldest_ms == 0 || has_expired(topic, &known, now_ms));
}

static enum status forget_packs(const struct topic_log *log, int64_t trimmed, uint64_t bytes, struct error *err)
{
    struct packed_state state;
    enum status st = log_read_packed(log, 1, &state, err);
    if (st != ST_OK) return st;
    ASSERT(bytes != 0);
    state.bytes -= MIN(state.bytes, bytes);
    st = log_put_packed(log, &state, err);
    return st == ST_OK ? log_release_attached(log, LOG_PACK, 0, trimmed, err) : st;
}

/* A pack counts as one batch, which is as young as its last. */
static enum status trim(struct data_session *s, void *ctx, struct error *err)
{
    struct task *task = ctx;
    struct topic_head head;
    enum status st = log_lock_head(task->log, &head, err);
    if (st != ST_OK) return st;
    struct data_cursor *cursor = log_scan(task->log, head.trimmed, head.end, TRIMMED_AT_ONCE);
    const struct data_row *rows;
    size_t count;
    st = data_next(cursor, &rows, &count, err);
    task->has_more = st == ST_OK && count != 0;
    bool releases = false;
    uint64_t packed_bytes = 0;
    for (size_t i = 0; st == ST_OK && task->has_more && i < count; i++) {
        struct stored_batch stored;
        struct log_pack pack;
        bool is_pack = log_decode_pack(&rows[i], &pack);
        if (is_pack) {
            stored = (struct stored_batch){.encoded.n = pack.bytes, .end = pack.end, .appended_ms = pack.last_ms};
        } else if (!log_decode_batch(&rows[i], &stored)) {
            st = topic_corrupt(err);
            break;
        }
        head.oldest_ms = stored.appended_ms;
        head.oldest_bytes = stored.encoded.n;
        task->has_more = stored.end <= head.start ||
                         (stored.end <= topic_stable_end(&head) && has_expired(task->log->topic, &head, task->now_ms));
        if (!task->has_more) break;
        head.bytes -= stored.encoded.n;
        head.trimmed = stored.end;
        releases = releases || stored.is_attached;
        head.start = MAX(head.start, stored.end);
        packed_bytes += is_pack ? pack.bytes : 0;
        st = is_pack ? log_delete_pack(task->log, &pack, err) : log_delete_batch(task->log, &stored, err);
    }
    data_cursor_close(cursor);
    if (st == ST_OK && releases) st = log_release_attached(task->log, LOG_BATCH, 0, head.trimmed, err);
    if (st == ST_OK && packed_bytes != 0) st = forget_packs(task->log, head.trimmed, packed_bytes, err);
    if (task->has_more) head.oldest_ms = 0;
    return st == ST_OK && !is_untouched(&head) ? log_put_head(task->log, &head, err) : st;
}

static bool trim_batch(void *ctx, uint64_t now_ms)
{
    struct task *task = ctx;
    struct error err;
    task->now_ms = now_ms;
    return succeeded(txn_run(task->log->session, TXN_READ_COMMITTED, trim, task, &err), &err) && task->has_more;
}

/* ---- packing, compaction, and producers ---- */

static bool pack_batch(void *ctx, uint64_t now_ms)
{
    struct task *task = ctx;
    struct error err;
    return succeeded(log_pack_once(task->log, now_ms, &task->has_more, &err), &err) && task->has_more;
}

static bool compact_batch(void *ctx, uint64_t now_ms)
{
    struct error err;
    succeeded(log_compact_once(((struct task *)ctx)->log, now_ms, &err), &err);
    return false;
}

static bool may_have_producers(const struct topic *topic, const struct topic_head *head, uint64_t now_ms)
{
    return head->end != 0;
}

static bool forget_batch(void *ctx, uint64_t now_ms)
{
    struct task *task = ctx;
    struct error err;
    if (task->log->partition == 0 && task->next_producer == 0) /* holds that have ended go without compaction too */
        succeeded(topic_hold_lowest(task->log, &(int64_t){0}, &err), &err);
    return succeeded(log_forget_producers(task->log, now_ms, &task->next_producer, &err), &err) &&
           task->next_producer >= 0;
}

/* ---- passes ---- */

/* A partition is the task of the node that leads its oldest batch. Only its head tells which batch that is. */
static bool may_be_led_here(const struct topic_log *log)
{
    const struct gate_partition *place = topic_log_place(log);
    struct log_key first;
    return place == NULL || place->leader_node == gate_self(data_gate(data_of(log->session))) ||
           bytes_compare(log_key_of(&first, log, LOG_BATCH, 0), point_unit(&place->lo)) < 0;
}

static bool visit_topic(void *ctx, const struct topic *topic)
{
    const struct task *model = ctx;
    struct data_session *s = model->sweep->session;
    struct topic_log *logs = mem_alloc(topic->partition_count * sizeof *logs);
    struct topic_head *heads = mem_alloc(topic->partition_count * sizeof *heads);
    struct error err;
    size_t count = 0;
    for (uint32_t i = 0; i < topic->partition_count; i++) {
        logs[count] = (struct topic_log){s, topic, i};
        count += may_be_led_here(&logs[count]);
    }
    bool was_read = succeeded(topic_log_heads(logs, count, heads, &err), &err);
    const struct chore chore = *model->chore;
    struct packed_state *packed = chore.is_due == NULL ? mem_alloc((count + 1) * sizeof *packed) : NULL;
    if (was_read && packed != NULL) was_read = succeeded(log_read_packed(logs, count, packed, &err), &err);
    for (size_t i = 0; was_read && i < count; i++) {
        struct task task = {model->chore, model->sweep, &logs[i]};
        struct log_key key;
        if (heads[i].exists && (chore.is_due == NULL ? log_may_need_packing(topic, &heads[i], &packed[i])
                                                     : chore.is_due(topic, &heads[i], data_wall_ms(data_of(s)))))
            sweep_range(task.sweep, log_key_of(&key, task.log, LOG_BATCH, heads[i].trimmed), task.chore->batch, &task);
    }
    mem_free(packed);
    mem_free(heads);
    mem_free(logs);
    return !data_stopping(data_of(s));
}

static void visit_topics(struct sweep *sweep, void *chore)
{
    struct error err;
    succeeded(topic_each(sweep->session, visit_topic, &(struct task){chore, sweep}, &err), &err);
}

/* A cluster without a cold store has no packs to make or to bring back. */
static void visit_for_packing(struct sweep *sweep, void *chore)
{
    if (packs_have_a_store(data_servers(data_of(sweep->session))->files)) visit_topics(sweep, chore);
}

/* One fiber does both, so that retention releases no faster than it frees. */
static void visit_for_retention(struct sweep *sweep, void *chore)
{
    struct error err;
    visit_topics(sweep, chore);
    succeeded(topics_free_released(sweep, &err), &err);
}

struct erasure {
    struct sweep *sweep;
    const struct data_row *row;
};

static bool erase_topic(void *ctx, uint64_t now_ms)
{
    const struct erasure *erasure = ctx;
    const struct sweep *sweep = erasure->sweep;
    uint8_t lo[LOG_KEY_TOPIC_BYTES] = {TOPIC_ROW_LOG}, hi[LOG_KEY_TOPIC_BYTES] = {TOPIC_ROW_LOG};
    uint64_t id = get_be64(erasure->row->key.p + 1);
    struct error err;
    put_be64(lo + 1, id);
    put_be64(hi + 1, id + 1);
    struct retired_keys keys = {
        sweep->table, {bytes_of(lo, sizeof lo), bytes_of(hi, sizeof hi)}, BYTES_LIT(""), erasure->row->version};
    enum status st = data_erase(sweep->session, &keys, &err);
    if (st == ST_OK) st = topics_free_attached(sweep, keys.range, keys.since, &err);
    if (st == ST_OK) st = data_delete(sweep->session, sweep->table, erasure->row->key, &err);
    succeeded(st, &err);
    return false;
}

static void erase_deleted_topics(struct sweep *sweep, void *ctx)
{
    const uint8_t lo = TOPIC_ROW_DELETED, hi = TOPIC_ROW_DELETED + 1;
    struct data_range range = {bytes_of(&lo, 1), bytes_of(&hi, 1)};
    struct data_cursor *cursor = data_scan(sweep->session, sweep->table, range, DATA_LATEST, 0);
    const struct data_row *rows;
    struct error err;
    for (size_t count; succeeded(data_next(cursor, &rows, &count, &err), &err) && count != 0;)
        for (size_t i = 0; i < count; i++)
            sweep_range(sweep, rows[i].key, erase_topic, &(struct erasure){sweep, &rows[i]});
    data_cursor_close(cursor);
}

static bool abort_overdue(void *ctx, uint64_t now_ms)
{
    const struct sweep *sweep = ctx;
    struct error err;
    succeeded(transactions_abort_overdue(sweep->session, sweep->table, now_ms, &err), &err);
    return false;
}

static void visit_open_transactions(struct sweep *sweep, void *ctx)
{
    sweep_range(sweep, bytes_of(&(uint8_t){TOPIC_ROW_UNDECIDED}, 1), abort_overdue, sweep);
}

static bool forget_idle_ids(void *ctx, uint64_t now_ms)
{
    const struct sweep *sweep = ctx;
    struct error err;
    succeeded(transactions_forget_idle(sweep->session, sweep->table, now_ms, &err), &err);
    return false;
}

static void visit_producers(struct sweep *sweep, void *chore)
{
    visit_topics(sweep, chore);
    sweep_range(sweep, bytes_of(&(uint8_t){TOPIC_ROW_TRANSACTION}, 1), forget_idle_ids, sweep);
}

bool topic_find_table(struct data *d, uint32_t *out_table)
{
    return data_internal_table_find(d, TOPIC_TABLE, out_table) == ST_OK;
}

void topic_upkeep_start(struct data *d)
{
    static struct chore retention = {needs_trimming, trim_batch}, compaction = {log_may_need_compaction, compact_batch},
                        producers = {may_have_producers, forget_batch}, packing = {NULL, pack_batch};
    sweeper_start(d, (struct sweep_source){PERIOD_NS, topic_find_table, visit_for_retention, &retention});
    sweeper_start(d, (struct sweep_source){PERIOD_NS, topic_find_table, visit_topics, &compaction});
    sweeper_start(d, (struct sweep_source){PERIOD_NS, topic_find_table, visit_for_packing, &packing});
    sweeper_start(d, (struct sweep_source){PRODUCERS_PERIOD_NS, topic_find_table, visit_producers, &producers});
    sweeper_start(d, (struct sweep_source){PERIOD_NS, topic_find_table, visit_open_transactions});
    sweeper_start(d, (struct sweep_source){PERIOD_NS, topic_find_table, erase_deleted_topics});
    sweeper_start(d, (struct sweep_source){PERIOD_NS, topic_find_table, topic_spread_sweep});
}
