/* compaction.c - see compaction.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The first rewrite gives back the rows that are dead, and measures the history. Only if that is large does the request wait for the
 * sweep, which may take as long as snapshot-history, and rewrite again. */
#include "sql/session/commands/compaction.h"

#include "base/buf_array.h"
#include "base/cluster_version.h"
#include "data/changes/project_holds.h"
#include "data/clock.h"
#include "data/projects.h"
#include "data/txn/range_locks.h"
#include "model/catalog/catalog.h"
#include "replica/host/host_shrink.h"
#include "router/gate/gate.h"
#include "sql/distribute/survey.h"
#include "sql/session/activity/answers.h"

#define POLL_NS_MIN         NS_PER_MS
#define POLL_NS_MAX         (250 * NS_PER_MS)
#define BACKLOG_PATIENCE_NS (3 * NS_PER_S) /* in which it has to fall */
enum { HISTORY_BYTES_MIN = 1 << 20, RANGES_MAX = 256 };

/* ---- messages ---- */

static void put_marks(const struct buf *marks, struct buf *out)
{
    buf_put_varint(out, BUF_COUNT(*marks, struct shrink_mark));
    for (size_t i = 0; i < BUF_COUNT(*marks, struct shrink_mark); i++) {
        buf_put_varint(out, BUF_ITEMS(*marks, struct shrink_mark)[i].partition_id);
        buf_put_varint(out, BUF_ITEMS(*marks, struct shrink_mark)[i].applied);
    }
}

static void get_marks(struct reader *in, struct buf *out)
{
    for (uint64_t count = reader_varint(in); count != 0 && !in->failed; count--) {
        struct shrink_mark mark = {.partition_id = reader_varint(in)};
        mark.applied = reader_varint(in);
        if (!in->failed && mark.partition_id != 0) buf_put(out, &mark, sizeof mark);
    }
}

/* ASK_TO_COMPACT u8 | step u8 | rows u32 | id, time, epoch: u64 each | marks | ranges to the end: two points each */
static void question_put(const struct compaction_question *q, struct buf *out)
{
    buf_put_u8(out, ASK_TO_COMPACT);
    buf_put_u8(out, (uint8_t)q->step);
    buf_put_u32(out, q->rows);
    buf_put_u64(out, q->id);
    buf_put_u64(out, q->time);
    buf_put_u64(out, q->epoch);
    put_marks(&q->marks, out);
    for (size_t i = 0; i < BUF_COUNT(q->ranges, struct shrink_range); i++) {
        point_put(&BUF_ITEMS(q->ranges, struct shrink_range)[i].lo, out);
        point_put(&BUF_ITEMS(q->ranges, struct shrink_range)[i].hi, out);
    }
}

bool compaction_question_get(struct bytes question, struct compaction_question *out)
{
    struct reader in = reader_of(question);
    reader_u8(&in);
    uint8_t step = reader_u8(&in);
    *out = (struct compaction_question){.step = step == COMPACTION_SWEEP ? COMPACTION_SWEEP : COMPACTION_REWRITE};
    out->rows = reader_u32(&in);
    out->id = reader_u64(&in);
    out->time = reader_u64(&in);
    out->epoch = reader_u64(&in);
    get_marks(&in, &out->marks);
    while (!in.failed && reader_left(&in) != 0) {
        struct shrink_range range = {.lo = point_get(&in)};
        range.hi = point_get(&in);
        if (in.failed || !point_interval(&range.lo, &range.hi) ||
            BUF_COUNT(out->ranges, struct shrink_range) == RANGES_MAX)
            return false;
        buf_put(&out->ranges, &range, sizeof range);
    }
    return !in.failed && step <= COMPACTION_REWRITE && out->ranges.n != 0;
}

void compaction_question_deinit(struct compaction_question *question)
{
    buf_deinit(&question->ranges);
    buf_deinit(&question->marks);
}

/* waits, is_kept, backlog, bytes_before, bytes, history_bytes, whether the disk is full: varints | the error lp | marks */
void compaction_answer_put(const struct compaction_answer *a, struct buf *out)
{
    const uint64_t numbers[] = {
        a->waits, a->is_kept, a->backlog, a->bytes_before, a->bytes, a->history_bytes, a->err.status == ST_DISK_FULL};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(out, numbers[i]);
    buf_put_lp(out, bytes_str(a->err.status != ST_OK ? a->err.text : ""));
    put_marks(&a->marks, out);
}

void compaction_answers_add(struct bytes answers, struct compaction_answer *sum)
{
    for (struct reader in = reader_of(answers); !in.failed && reader_left(&in) != 0;) {
        sum->waits |= reader_varint(&in) != 0;
        sum->is_kept |= reader_varint(&in) != 0;
        sum->backlog += reader_varint(&in);
        sum->bytes_before += reader_varint(&in);
        sum->bytes += reader_varint(&in);
        sum->history_bytes += reader_varint(&in);
        enum status st = reader_varint(&in) != 0 ? ST_DISK_FULL : ST_IO;
        struct bytes text = reader_lp(&in);
        if (text.n != 0) error_set(&sum->err, st, "%.*s", (int)MIN(text.n, 300), (const char *)text.p);
        get_marks(&in, &sum->marks);
    }
}

/* ---- asking ---- */

struct asking {
    struct data_session *session;
    uint32_t table;
    unsigned replicas;
    struct compaction_question question;
    struct compaction_answer sum; /* of the last round of answers */
    struct error *err;
};

static enum status take_step(struct asking *a, enum compaction_step step)
{
    struct data *d = data_of(a->session);
    struct env *env = env_loop_env(data_loop(d));
    struct buf question = {0}, answers = {0};
    uint64_t least_backlog = UINT64_MAX, patient_until_ns = 0;
    enum status st = ST_OK;
    a->question.id = env_random_u64(env);
    a->question.step = step;
    a->question.epoch = gate_epoch(data_gate(d));
    question_put(&a->question, &question);
    for (uint64_t pause_ns = POLL_NS_MIN; st == ST_OK; pause_ns = MIN(2 * pause_ns, POLL_NS_MAX)) {
        buf_clear(&answers);
        buf_deinit(&a->sum.marks);
        a->sum = (struct compaction_answer){
            .waits = !survey_replicas(data_servers(d)->sql, a->table, buf_view(&question), &answers)};
        compaction_answers_add(buf_view(&answers), &a->sum);
        if (a->sum.waits || a->sum.backlog < least_backlog) patient_until_ns = env_now_ns(env) + BACKLOG_PATIENCE_NS;
        least_backlog = a->sum.waits ? UINT64_MAX : MIN(least_backlog, a->sum.backlog);
        if (a->sum.err.status != ST_OK) st = error_set(a->err, a->sum.err.status, "%s", a->sum.err.text);
        else if (!a->sum.waits && (a->sum.backlog == 0 || env_now_ns(env) >= patient_until_ns)) break;
        else st = data_sleep(a->session, pause_ns, a->err);
    }
    buf_deinit(&question);
    buf_deinit(&answers);
    return st;
}

static enum status sweep_and_rewrite(struct asking *a, hlc_t time, struct compaction *out)
{
    a->question.time = time;
    buf_clear(&a->question.marks);
    enum status st = take_step(a, COMPACTION_SWEEP);
    if (st != ST_OK) return st;
    bool is_kept = a->sum.is_kept;
    buf_put_bytes(&a->question.marks, buf_view(&a->sum.marks));
    st = take_step(a, COMPACTION_REWRITE);
    out->keeps_history |= is_kept && a->sum.history_bytes / a->replicas >= HISTORY_BYTES_MIN;
    return st;
}

/* A point holds only the beginning of a long key, and a hashed table has no order of keys. The whole table is never too little. */
static void add_range(const struct catalog_table *table, struct data_range keys, struct buf *out)
{
    struct shrink_range range;
    place_all(table->is.by, &range.lo, &range.hi);
    if (place_ordered(table->is.by) && keys.hi.n != 0 && keys.hi.n <= POINT_UNIT_MAX) {
        place_of(table->is.by, keys.lo, &range.lo);
        place_of(table->is.by, keys.hi, &range.hi);
    }
    if (point_interval(&range.lo, &range.hi)) buf_put(out, &range, sizeof range);
}

enum status compaction_run(struct data_session *s, uint32_t table_id, const struct data_range *ranges, size_t count,
                           struct compaction *compaction, struct error *err)
{
    struct data *d = data_of(s);
    struct catalog_partition first;
    if (!gate_has_feature(data_gate(d), FEATURE_RECLAIMED_SPACE))
        return error_set(err, ST_UNSUPPORTED, "tables can be compacted only once the cluster's upgrade is complete");
    /* The rows of a large DELETE are dead only once its pieces are written. */
    const struct data_range all = {0};
    enum status st = data_await_pieces(s, table_id, count != 0 ? ranges : &all, MAX(count, 1), err);
    const struct catalog_table *table = gate_table(data_gate(d), table_id);
    if (table == NULL || !catalog_each_of(data_holds(d), table->rows, &(struct catalog_at){0}, &first))
        return ST_OK; /* it has been dropped */
    if (st != ST_OK) return st;
    struct asking a = {s, table_id, (unsigned)MAX(first.count, 1), {.rows = table->rows}, .err = err};
    for (size_t i = 0; i < count && count <= RANGES_MAX; i++) add_range(table, ranges[i], &a.question.ranges);
    if (a.question.ranges.n == 0) add_range(table, (struct data_range){0}, &a.question.ranges);
    if (compaction->time == 0) compaction->time = hlc_from_ms(MAX(data_wall_ms(d), hlc_ms(data_token(s))) + 1);
    st = sweep_and_rewrite(&a, 0, compaction);
    uint64_t bytes_before = a.sum.bytes_before;
    if (st == ST_OK && a.sum.history_bytes / a.replicas >= HISTORY_BYTES_MIN) {
        data_advance_windows(d, table_id);
        st = sweep_and_rewrite(&a, compaction->time, compaction);
    }
    compaction->freed_bytes += (bytes_before - MIN(bytes_before, a.sum.bytes)) / a.replicas;
    compaction_question_deinit(&a.question);
    buf_deinit(&a.sum.marks);
    return st;
}
