/* archive_writer.c - stores the blocks and the segment of a round, while the next round is being read.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each block is uploaded by a fiber of its own. When a round ends, it leaves a *claim*: the segment as it is then. One fiber, the
 * publisher, waits for the uploads that began before a claim, and writes it. A claim that is still waiting gives way to the next.
 * After a failure nothing more is written, until the archiver begins again from what the repository has. */
#include "backup/archive/archive_internal.h"
#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"

enum { UPLOADS_MAX = 32, BLOCK_BYTES_FACTOR = 4, OLD_VERSIONS_MAX = 10 };
#define INVENTORY SIZE_MAX /* in place of a block's index */

struct upload {
    struct link link;
    struct archive_writer *writer;
    uint64_t number, weight;
    size_t index; /* in the segment's blocks */
    struct buf content;
};

static uint64_t full_block_bytes(const struct archive_writer *w)
{
    return BLOCK_BYTES_FACTOR * (uint64_t)w->run->options.limits.block_bytes;
}

void archive_writer_init(struct archive_writer *w, struct backup_run *run, struct segment *segment)
{
    *w = (struct archive_writer){run, segment};
    w->memory.limit = UPLOADS_MAX * full_block_bytes(w);
    list_init(&w->uploads);
}

static void wake_waiters(struct archive_writer *w)
{
    if (w->publisher != NULL) fiber_wake(w->publisher);
    if (w->drainer != NULL) fiber_wake(w->drainer);
}

static void fail(struct archive_writer *w, enum status st, const struct error *err)
{
    if (w->failure.status == ST_OK) error_set(&w->failure, st, "%s", err->text);
    run_fail(w->run, st, err);
}

/* ---- blocks ---- */

static void run_upload(void *ctx)
{
    struct upload *u = ctx;
    struct archive_writer *w = u->writer;
    struct block_home home = segment_home(w->segment->from);
    struct block_ref block;
    struct error err = {0};
    enum status st = repository_put_block_in(w->run, &home, buf_view(&u->content), &block, &err);
    if (st != ST_OK) fail(w, st, &err);
    if (u->index == INVENTORY) w->segment->inventory = block;
    else BUF_ITEMS(w->segment->blocks, struct segment_block)[u->index].block = block;
    quota_give(&w->memory, u->weight);
    link_remove(&u->link);
    buf_deinit(&u->content);
    mem_free(u);
    wake_waiters(w);
}

/* Takes `content` over. */
static void start_upload(struct archive_writer *w, size_t index, struct buf content)
{
    struct upload *u = mem_alloc(sizeof *u);
    *u = (struct upload){.writer = w, w->upload_count++, MAX(content.n, full_block_bytes(w)), index, content};
    list_push_back(&w->uploads, &u->link);
    quota_take(&w->memory, u->weight);
    fiber_start(w->run->options.fibers, run_upload, u);
}

/* A block takes its place in the list before it is written, so that a table's batches stay in order. */
static void end_block(struct archive_round *round)
{
    struct archive_writer *w = round->writer;
    struct segment_block block = {.first_second = second_with(round->since + 1), .last_second = round->last_second};
    struct buf batches = w->batches;
    if (batches.n == 0) return;
    w->batches = (struct buf){0};
    buf_put(&w->segment->blocks, &block, sizeof block);
    start_upload(w, BUF_COUNT(w->segment->blocks, struct segment_block) - 1, batches);
}

/* Changes count against the rate limit, but wait only for each other. So the chunks of files get what they leave. */
static void keep_to_rate(struct archive_writer *w, uint64_t bytes)
{
    struct backup_run *run = w->run;
    run->progress.bytes += bytes;
    if (run->options.bytes_per_s == 0) return;
    uint64_t now_ns = run_now_ns(run), earliest_ns = now_ns - MIN(now_ns, NS_PER_S / 10);
    uint64_t cost_ns = bytes * NS_PER_S / run->options.bytes_per_s;
    run->throttled_until_ns = MAX(run->throttled_until_ns, earliest_ns) + cost_ns;
    w->throttled_until_ns = MAX(w->throttled_until_ns, earliest_ns) + cost_ns;
    if (w->throttled_until_ns > now_ns) fiber_sleep(w->throttled_until_ns - now_ns);
}

static enum status report_failure(const struct archive_writer *w, struct error *err)
{
    return w->failure.status == ST_OK ? ST_OK : error_set(err, w->failure.status, "%s", w->failure.text);
}

enum status round_add(struct archive_round *round, const struct change_batch *batch, struct error *err)
{
    struct archive_writer *w = round->writer;
    if (batch->changes.n == 0) return ST_OK;
    change_batch_put(batch, &w->batches);
    round->bytes += batch->changes.n;
    if (w->batches.n >= full_block_bytes(w)) end_block(round);
    keep_to_rate(w, batch->changes.n);
    return report_failure(w, err);
}

/* ---- segments ---- */

static bool awaits_uploads(const struct archive_writer *w, const struct segment_claim *claim)
{
    const struct link *oldest = list_first(&w->uploads);
    return oldest != NULL && CONTAINER_OF(oldest, struct upload, link)->number < claim->upload_count;
}

/* Its run is its own, because the functions of segments report into the run's error, which the next round uses. */
static void write_claim(struct archive_writer *w, const struct segment_claim *claim)
{
    struct backup_run own = {w->run->options, .host = w->run->host};
    struct segment segment = *w->segment; /* it borrows, and is encoded before this fiber waits */
    segment.to = claim->to;
    segment.gaps = claim->gaps;
    segment.blocks.n = claim->block_count * sizeof(struct segment_block);
    enum status st = segment_write(&own, &w->versions, &segment);
    w->run->progress.stored_bytes += own.progress.stored_bytes;
    if (st != ST_OK) {
        fail(w, st, &own.err);
        return;
    }
    w->run->progress.archived = claim->to;
    segment_remove_versions(&own, &w->former_versions, 1);
    segment_remove_versions(&own, &w->versions, OLD_VERSIONS_MAX);
}

static void publish(void *ctx)
{
    struct archive_writer *w = ctx;
    w->publisher = fiber_current();
    while (w->next.to != 0) {
        struct segment_claim claim = w->next;
        w->next = (struct segment_claim){0};
        while (awaits_uploads(w, &claim) && !MUTATION("archive_claims_early")) fiber_suspend();
        if (w->failure.status == ST_OK) write_claim(w, &claim);
        buf_deinit(&claim.gaps);
    }
    w->publisher = NULL;
    w->is_publishing = false;
    wake_waiters(w);
}

void archive_writer_end_round(struct archive_round *round)
{
    struct archive_writer *w = round->writer;
    end_block(round);
    w->segment->to = second_begins(round->last_second);
    buf_deinit(&w->next.gaps);
    w->next = (struct segment_claim){w->segment->to, BUF_COUNT(w->segment->blocks, struct segment_block),
                                     w->upload_count};
    buf_put_bytes(&w->next.gaps, buf_view(&w->segment->gaps));
    if (!w->is_publishing) fiber_start(w->run->options.fibers, publish, w);
    w->is_publishing = true;
}

enum status archive_writer_drain(struct archive_writer *w, struct error *err)
{
    w->drainer = fiber_current();
    while (w->is_publishing || !list_empty(&w->uploads)) fiber_suspend();
    w->drainer = NULL;
    return report_failure(w, err);
}

void archive_writer_begin_segment(struct archive_writer *w, struct bytes inventory)
{
    struct buf content = {0};
    ASSERT(!w->is_publishing && list_empty(&w->uploads));
    w->former_versions = w->versions;
    w->versions = segment_writer_begin(w->run);
    buf_put_bytes(&content, inventory);
    start_upload(w, INVENTORY, content);
}

void archive_writer_reset(struct archive_writer *w)
{
    bool had_failed = w->run->failed;
    w->run->failed = true; /* so that no write replaces the run's error */
    (void)archive_writer_drain(w, NULL);
    w->run->failed = had_failed;
    buf_deinit(&w->batches);
    w->failure = (struct error){0};
}
