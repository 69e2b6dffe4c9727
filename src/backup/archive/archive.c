/* archive.c - the archiver: follows all tables of a cluster, and writes what they have become at each second into a repository.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A *round* asks for the time and the inventory, and adds the seconds that have passed. Its blocks and the segment are written
 * while the next round runs (archive_writer.c). The hold is advanced only to what a written segment has. So whatever fails, the archiver begins again from what the repository and the hold say: it
 * continues the chain if the hold reaches back to its end, and otherwise begins a new chain, for which it makes a backup.
 *
 * A table that can't tell its changes gets a gap. Once it can again, it is copied whole, which ends the gap. */
#include <stdio.h>

#include "backup/archive/archive_internal.h"
#include "backup/standby/standby.h"
#include "backup/task/task.h"
#include "base/buf_array.h"

#define SETTLE_MS       50u /* a round begins so long after a second has */
#define RETRY_NS        (2 * NS_PER_S)
#define RETRY_BACKUP_NS (10 * NS_PER_S)
#define RETRY_RECORD_NS (10 * NS_PER_S)
enum {
    ADVANCE_EVERY_SECONDS = 3,
    TABLES_PER_LANE = 4, /* most requests for a table's changes only wait for its partitions */
    EXPORTS_PER_LANE = 2,
    ROUND_BLOCKS = 64, /* a round takes no more seconds than will give about so many blocks of a backup's size */
};

struct archiver {
    struct backup_run *run;
    uint64_t owner;
    bool owns_hold;
    hlc_t position;         /* of the hold */
    uint64_t now_ms;        /* of the cluster, before run->cluster was listed */
    struct segment segment; /* the newest */
    bool may_grow;          /* this process has begun it */
    struct archive_writer writer;
    struct chunk_archive chunks;
    uint64_t round_seconds;    /* of the next round, at most */
    struct inventory previous; /* that of the segment */
    struct buf stored;         /* the encoded inventory of the round's seconds; run->cluster has the tables to follow */
    struct dropped_list dropped;
    struct archive_round round;
    uint64_t record_ns; /* when to tell the cluster of the chain; UINT64_MAX: it knows */
    struct fiber *main, *backup_maker;
    bool makes_backup, ending;
};

/* ---- gaps ---- */

static const struct inventory_table *table_with_id(const struct inventory *inventory, uint32_t id)
{
    for (size_t i = 0; i < inventory->table_count; i++)
        if (inventory->tables[i].id == id) return &inventory->tables[i];
    return NULL;
}

bool backup_can_archive(const struct table_definition *table)
{
    return !is_dealt(table->by) && definition_replication(table) != REPLICATION_PRIMARY;
}

/* A table that the inventory lacks is no obstacle. */
static bool has_versions(const struct inventory *inventory, uint32_t id)
{
    const struct inventory_table *table = table_with_id(inventory, id);
    for (size_t i = 0; i < inventory->table_count; i++)
        if (inventory->tables[i].salted_in == id) return false;
    return table == NULL || backup_can_archive(&table->definition);
}

static struct table_gap *open_gap_of(struct archiver *a, uint32_t table)
{
    struct table_gap *gaps = BUF_ITEMS(a->segment.gaps, struct table_gap);
    for (size_t i = 0; i < BUF_COUNT(a->segment.gaps, struct table_gap); i++)
        if (gaps[i].table == table && gaps[i].until == GAP_OPEN) return &gaps[i];
    return NULL;
}

static struct table_gap *open_gap(struct archiver *a, const struct inventory_table *table, enum gap_cause cause)
{
    struct table_gap gap = {table->id, cause, a->round.since, GAP_OPEN,
                            .project = definition_project(&table->definition)};
    snprintf(gap.name, sizeof gap.name, "%s", table->definition.name);
    if (open_gap_of(a, table->id) == NULL) buf_put(&a->segment.gaps, &gap, sizeof gap);
    return open_gap_of(a, table->id);
}

/* A table that the cluster has kept is archived up to its drop, and those of the default project's SQL databases are dropped only
 * once the archive has passed their end. Any other has taken its last changes with it, before the inventory was listed. */
static void note_dropped_tables(struct archiver *a)
{
    for (size_t i = 0; i < a->previous.table_count; i++) {
        const struct inventory_table *table = &a->previous.tables[i];
        bool is_sql = definition_project(&table->definition) == PROJECT_DEFAULT &&
                      definition_is_internal(&table->definition) && strncmp(table->definition.name + 1, "sql.", 4) == 0;
        if (table->salted_in != 0 || table_with_id(&a->run->cluster, table->id) != NULL) continue;
        if (!is_sql && dropped_list_find(&a->dropped, table->id) == NULL) open_gap(a, table, GAP_DROPPED);
    }
    struct table_gap *gaps = BUF_ITEMS(a->segment.gaps, struct table_gap);
    for (size_t i = 0; i < BUF_COUNT(a->segment.gaps, struct table_gap); i++) {
        const struct dropped_table *kept = dropped_list_find(&a->dropped, gaps[i].table);
        if (gaps[i].until != GAP_OPEN || table_with_id(&a->run->cluster, gaps[i].table) != NULL) continue;
        gaps[i].until = second_begins(kept != NULL ? second_with(kept->at) : a->now_ms / 1000 + 1);
    }
}

static enum status call_hold(struct archiver *a, hlc_t archived, struct buf *answer, struct error *err)
{
    struct buf body = {0};
    buf_put_varint(&body, a->owner);
    buf_put_u8(&body, !a->owns_hold);
    buf_put_varint(&body, archived);
    return run_call(a->run, "archive", &body, answer, err);
}

/* Changes also go once another archiver has stored them and advanced the hold: a successor, or a predecessor whose request was slow.
 * This one must then not write its round: a restore might take the round from its segment, and not find the gap in the other's.
 * Returns ST_STALE if the loss is real. */
static enum status confirm_loss(struct archiver *a, const struct inventory_table *table, struct error *err)
{
    struct error why = *err;
    struct buf answer = {0};
    enum status st = call_hold(a, 0, &answer, err);
    struct reader in = reader_of(buf_view(&answer));
    hlc_t position = reader_varint(&in);
    buf_deinit(&answer);
    if (st != ST_OK) return st == ST_STALE ? ST_UNAVAILABLE : st;
    if (position > a->round.since) return error_set(err, ST_UNAVAILABLE, "the last archiver had gone further");
    run_note(a->run, "table '%s' has a gap in the archive, and will be copied whole: %s", table->definition.name,
             why.text);
    return ST_STALE;
}

static enum status follow_table(void *ctx, size_t index, struct error *err)
{
    struct archiver *a = ctx;
    const struct inventory_table *table = &a->run->cluster.tables[index],
                                 *before = table_with_id(&a->previous, table->id);
    if (table->salted_in != 0) return ST_OK;
    if (!has_versions(&a->run->cluster, table->id)) {
        if (open_gap_of(a, table->id) == NULL)
            run_note(a->run, "table '%s' is not archived: " UNFOLLOWED_TEXT, table->definition.name);
        open_gap(a, table, GAP_UNFOLLOWED);
        return ST_OK;
    }
    enum status st = ST_STALE;
    if (open_gap_of(a, table->id) == NULL && (before == NULL || before->rows == table->rows)) {
        if (before == NULL && a->previous.table_count != 0) archive_await_new_table(&a->round, table);
        st = archive_changes(&a->round, table, err);
        if (st == ST_STALE) st = confirm_loss(a, table, err);
    }
    if (st != ST_STALE) return st;
    open_gap(a, table, GAP_LOST);
    /* Only the inventories on both sides of the round's end tell that no key was salted then. */
    if (a->round.last_second != a->now_ms / 1000 || !has_versions(&a->previous, table->id)) return ST_OK;
    st = archive_whole(&a->round, table, err);
    if (st == ST_OK) open_gap_of(a, table->id)->until = second_begins(a->round.last_second);
    return st == ST_STALE ? ST_OK : st;
}

static enum status follow_or_fail(void *ctx, size_t index, struct error *err)
{
    enum status st = follow_table(ctx, index, err);
    if (st != ST_OK) run_fail(((struct archiver *)ctx)->run, st, err);
    return st;
}

/* ---- rounds ---- */

static enum status ask_cluster(struct archiver *a, hlc_t archived)
{
    struct backup_run *run = a->run;
    struct buf answer = {0};
    enum status st = call_hold(a, archived, &answer, &run->err);
    struct reader in = reader_of(buf_view(&answer));
    a->position = reader_varint(&in);
    a->now_ms = reader_varint(&in);
    if (st == ST_OK) st = run_take_inventory(run, reader_bytes(&in, reader_left(&in)));
    if (st == ST_OK || st == ST_STALE) a->owns_hold = st == ST_OK;
    a->ending = st == ST_DENIED || st == ST_VERSION;
    buf_deinit(&answer);
    return st;
}

static enum status begin_segment(struct archiver *a)
{
    struct segment *s = &a->segment;
    struct table_gap *gaps = BUF_ITEMS(s->gaps, struct table_gap);
    size_t kept = 0;
    enum status st = archive_writer_drain(&a->writer, &a->run->err);
    if (st != ST_OK) return st;
    for (size_t i = 0; i < BUF_COUNT(s->gaps, struct table_gap); i++)
        if (gaps[i].until > s->to) gaps[kept++] = gaps[i];
    s->gaps.n = kept * sizeof *gaps;
    a->chunks.segment_from = s->from = s->to;
    buf_clear(&s->blocks);
    a->may_grow = true;
    archive_writer_begin_segment(&a->writer, buf_view(&a->stored));
    return ST_OK;
}

/* Adds the dropped tables that existed during the round to the inventory, and ends the round before the next drop. */
static enum status choose_tables(struct archiver *a, uint64_t first_second, uint64_t *last_second)
{
    struct buf followed = {0};
    enum status st = dropped_list_ask(a->run, &a->dropped);
    if (st != ST_OK) return st;
    *last_second = dropped_list_end_round(&a->dropped, first_second, *last_second);
    buf_clear(&a->stored);
    dropped_list_inventories(&a->dropped, &a->run->cluster, *last_second, &followed, &a->stored);
    st = run_take_inventory(a->run, buf_view(&followed));
    buf_deinit(&followed);
    return st;
}

/* An archiver that is behind shows its progress in short rounds if there is much to copy. Otherwise long ones save it requests. */
static uint64_t seconds_of_next_round(const struct archive_round *last)
{
    uint64_t seconds = last->last_second - hlc_ms(last->since) / 1000;
    uint64_t fitting = ROUND_BLOCKS * (uint64_t)last->run->options.limits.block_bytes * seconds / (last->bytes + 1);
    return MAX(MIN(fitting, (uint64_t)ROUND_SECONDS_MAX), 1);
}

static enum status run_round(struct archiver *a, uint64_t last_second)
{
    struct backup_run *run = a->run;
    struct segment *s = &a->segment;
    bool differs = !bytes_equal(buf_view(&a->stored), buf_view(&a->previous.encoded));
    bool is_full = hlc_ms(s->to - s->from) / 1000 >= run->options.limits.segment_seconds;
    unsigned lanes = run->options.parallel;
    enum status st = differs || is_full || !a->may_grow ? begin_segment(a) : ST_OK;
    if (st != ST_OK) return st;
    if (differs) s->inventory_seen = hlc_from_ms(a->now_ms);
    a->round = (struct archive_round){run,   &a->writer,  &a->chunks,
                                      s->to, last_second, {(uint64_t)EXPORTS_PER_LANE * lanes}};
    note_dropped_tables(a);
    (void)run_steps(run, (struct steps){run->cluster.table_count, TABLES_PER_LANE * lanes, follow_or_fail, a}, NULL);
    if (run_must_stop(run)) return run->err.status;
    archive_writer_end_round(&a->round);
    a->round_seconds = seconds_of_next_round(&a->round);
    inventory_deinit(&a->previous);
    inventory_decode(buf_view(&a->stored), &a->previous);
    return ST_OK;
}

static uint64_t now_ms(const struct archiver *a) { return run_now_ns(a->run) / NS_PER_MS; }

/* After a round, so that the chain exists. A cluster refuses this until all its nodes are upgraded. */
static void record_progress(struct archiver *a)
{
    if (run_now_ns(a->run) < a->record_ns || archive_writer_drain(&a->writer, NULL) != ST_OK) return;
    struct backup_chain chain = {0, a->owner, hlc_ms(a->segment.chain_began), hlc_ms(a->run->progress.archived)};
    a->record_ns = record_chain(a->run, chain) == ST_OK ? UINT64_MAX : run_now_ns(a->run) + RETRY_RECORD_NS;
}

static enum status run_rounds(struct archiver *a)
{
    for (;;) {
        uint64_t done = hlc_ms(a->segment.to) / 1000, asked_ms = now_ms(a);
        bool has_written = a->may_grow && a->writer.versions.written != 0;
        hlc_t written = has_written ? a->writer.versions.to : a->may_grow ? a->segment.from : a->segment.to;
        if (run_must_stop(a->run)) return a->run->err.status;
        /* A demotion waits until the hold has passed the last write. */
        bool is_awaited = a->position < second_begins(inventory_final_second(&a->run->cluster));
        bool advances = written >= a->position + second_begins(is_awaited ? 0 : ADVANCE_EVERY_SECONDS);
        enum status st = a->run->host == NULL ? standby_report_promotion(a->run) : ST_OK;
        if (st == ST_OK) st = ask_cluster(a, advances ? written : 0);
        uint64_t last_second = MIN(a->now_ms / 1000, done + a->round_seconds);
        if (st == ST_OK && last_second > done) st = choose_tables(a, done + 1, &last_second);
        if (st == ST_OK && last_second > done) st = run_round(a, last_second);
        if (st != ST_OK) return st;
        if (last_second > done) record_progress(a);
        uint64_t due_ms = asked_ms + 1000 + SETTLE_MS - a->now_ms % 1000;
        if (last_second == a->now_ms / 1000 && due_ms > now_ms(a)) fiber_sleep((due_ms - now_ms(a)) * NS_PER_MS);
    }
}

/* ---- the backup at the beginning of a chain ---- */

static bool has_backup_since(struct backup_run *run, hlc_t time)
{
    struct backup_manifest newest;
    bool found = backup_open(run, NULL, &newest) == ST_OK && newest.inventory.moment >= time;
    backup_manifest_deinit(&newest);
    return found;
}

/* The backups that the archive goes on from may be older than the cluster's record. */
static void record_place(struct backup_run *run)
{
    struct buf names = {0};
    if (run_call_inventory(run, "inventory", &(struct buf){0}) == ST_OK && backup_list(run, &names) == ST_OK)
        (void)record_window(run, &names, &run->err);
    buf_deinit(&names);
}

static void make_backup(void *ctx)
{
    struct archiver *a = ctx;
    char name[BACKUP_NAME_BYTES];
    a->backup_maker = fiber_current();
    for (bool wanted = true; wanted;) {
        struct backup_run run = {a->run->options};
        wanted = !a->ending && !has_backup_since(&run, a->run->progress.chain_began);
        enum status st = wanted ? backup_create(&run, (struct create_options){0}, name) : ST_OK;
        if (wanted && st == ST_OK) run_note(&run, "made the backup %s, from which the archive goes on", name);
        if (st != ST_OK) run_note(&run, "the archive has no backup to begin with yet: %s", run.err.text);
        if (!wanted && !a->ending) record_place(&run);
        backup_run_deinit(&run);
        if (st != ST_OK && !a->ending) fiber_suspend_for(RETRY_BACKUP_NS);
    }
    a->backup_maker = NULL;
    a->makes_backup = false;
    if (a->ending) fiber_wake(a->main);
}

/* ---- beginning ---- */

/* Also checks that the place is this cluster's, and that the key is the place's. */
static enum status read_newest(struct archiver *a)
{
    struct backup_run *run = a->run;
    struct backup_manifest backup = {0};
    struct buf names = {0};
    segment_deinit(&a->segment);
    inventory_deinit(&a->previous);
    enum status st = repository_read_previous(run, &backup);
    backup_manifest_deinit(&backup);
    if (st == ST_OK) st = segment_list(run, &names);
    if (st == ST_OK && names.n != 0) {
        st = segment_read_furthest(run, &names, names.n / BACKUP_NAME_BYTES, NULL, &a->segment);
        if (st == ST_OK) st = segment_read_inventory(run, &a->segment, &a->previous);
        if (st == ST_OK) st = repository_check_owner(run, &a->previous);
    }
    buf_deinit(&names);
    if (st != ST_CORRUPT) return st;
    run_note(run, "%s", run->err.text);
    segment_deinit(&a->segment);
    return ST_OK;
}

static enum status begin(struct archiver *a)
{
    enum status st = run_call_inventory(a->run, "inventory", &(struct buf){0});
    if (st == ST_OK) st = read_newest(a);
    if (st == ST_OK) st = ask_cluster(a, 0);
    if (st == ST_OK && a->segment.to < a->position)
        st = read_newest(a); /* the last archiver may have gone on meanwhile */
    if (st != ST_OK) return st;
    if (a->segment.to < a->position) {
        if (a->segment.to != 0) run_note(a->run, "the changes since the end of the archive are gone: it begins anew");
        segment_deinit(&a->segment);
        inventory_deinit(&a->previous);
        a->segment.chain_began = a->segment.to = a->position;
    }
    a->may_grow = false;
    a->round_seconds = 1;
    a->run->progress.chain_began = a->segment.chain_began;
    a->record_ns = 0;
    if (a->run->host != NULL) return ST_OK; /* a schedule makes that backup itself */
    if (!a->makes_backup) fiber_start(a->run->options.fibers, make_backup, a);
    a->makes_backup = true;
    return ST_OK;
}

enum status backup_archive(struct backup_run *run)
{
    struct archiver a = {run, env_random_u64(env_loop_env(run->options.loop)) | 1, .main = fiber_current()};
    archive_writer_init(&a.writer, run, &a.segment);
    chunk_archive_init(&a.chunks, run);
    enum status st = begin(&a);
    for (a.ending = st != ST_OK; !a.ending; st = a.ending ? st : begin(&a)) {
        if (st == ST_OK) st = run_rounds(&a);
        archive_writer_reset(&a.writer);
        a.ending = a.ending || http_stop_is_due(run_stop(run));
        if (a.ending) continue;
        run_note(run, "archiving is held up: %s", run->err.text);
        record_attempt(run, ACTIVITY_ARCHIVE, run->err.text);
        run->failed = false;
        fiber_sleep(RETRY_NS);
    }
    run->failed = true; /* so that no request for a chunk is repeated */
    chunk_archive_deinit(&a.chunks);
    if (a.backup_maker != NULL) fiber_wake(a.backup_maker);
    while (a.makes_backup) fiber_suspend();
    segment_deinit(&a.segment);
    inventory_deinit(&a.previous);
    buf_deinit(&a.stored);
    dropped_list_deinit(&a.dropped);
    return st;
}

enum status backup_end_archive(struct backup_run *run)
{
    return run_call(run, "end-archive", &(struct buf){0}, NULL, &run->err);
}
