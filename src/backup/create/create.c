/* create.c - makes a backup: holds the cluster's history, chooses a moment, and has tables and chunks copied as they were then.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/create/memos.h"
#include "backup/protocol.h"
#include "backup/repository/ledger.h"
#include "backup/repository/listed_blocks.h"
#include "backup/schedule/policy.h"
#include "backup/task/task.h"

#define RENEW_EVERY_NS (BACKUP_HOLD_NS / 10)
enum { MOMENTS_MAX = 3, LISTED_BLOCKS_MIN = 32 /* fewer are asked for with fewer requests than a listing takes */ };

struct creation {
    struct backup_run *run;
    uint64_t owner, renewals;
    bool holding, lapsed;
    struct fiber *renewer, *main;

    bool has_new_key; /* so it must share no block with the previous backup */
    enum put_mode mode;
    uint32_t cluster_version;
    struct memos memos;
    struct backup_manifest previous;
    struct backup_manifest made; /* its inventory is the run's */
};

/* Only a schedule goes on with the moment of an unfinished backup. A command promises all writes from before it began. */
static bool is_scheduled(const struct creation *c) { return c->run->host != NULL; }

/* ---- the hold ---- */

static enum status send_hold(struct creation *c, struct error *err)
{
    struct buf body = {0};
    buf_put_varint(&body, c->owner);
    buf_put_varint(&body, c->renewals++);
    return run_call(c->run, "hold", &body, NULL, err);
}

static void keep_renewing(void *ctx)
{
    struct creation *c = ctx;
    struct error err = {0};
    c->renewer = fiber_current();
    fiber_wake(c->main);
    while (c->holding && !c->lapsed) {
        fiber_suspend_for(RENEW_EVERY_NS);
        enum status st = c->holding ? send_hold(c, &err) : ST_OK;
        if (st == ST_OK || c->run->failed) continue;
        c->run->failed = c->lapsed = true;
        error_set(&c->run->err, st, "%s", err.text);
    }
    c->renewer = NULL;
    fiber_wake(c->main);
}

static enum status take_hold(struct creation *c)
{
    c->owner = env_random_u64(env_loop_env(c->run->options.loop)) | 1;
    c->run->progress.stage = "waiting for the cluster";
    enum status st = send_hold(c, &c->run->err);
    if (st != ST_OK) return st;
    c->holding = true;
    fiber_start(c->run->options.fibers, keep_renewing, c);
    while (c->renewer == NULL) fiber_suspend();
    return ST_OK;
}

/* If this fails, the hold lapses by itself. */
static void release_hold(struct creation *c, hlc_t finished)
{
    struct buf body = {0};
    struct error err = {0};
    c->holding = false;
    if (c->renewer != NULL) fiber_wake(c->renewer);
    while (c->renewer != NULL) fiber_suspend();
    buf_put_varint(&body, c->owner);
    buf_put_varint(&body, finished);
    if (run_call(c->run, "release", &body, NULL, &err) != ST_OK && finished != 0)
        run_note(c->run, "the cluster could not be told that the backup is complete: %s", err.text);
}

/* ---- the whole ---- */

static enum status write_manifest(struct creation *c)
{
    struct backup_manifest manifest = c->made;
    manifest.inventory = c->run->cluster;
    return repository_put_manifest(c->run, &manifest);
}

static enum status take_new_moment(struct creation *c)
{
    struct buf body = {0};
    buf_put_varint(&body, c->owner);
    enum status st = run_call_inventory(c->run, "moment", &body);
    if (st == ST_OK && is_scheduled(c)) memos_add_moment(&c->memos);
    return st;
}

/* Whether its history has been kept shows as for any moment: a partition exports it exactly, or refuses. */
static bool take_unfinished_moment(struct creation *c)
{
    struct bytes encoded = memos_find_moment(&c->memos);
    struct inventory found;
    if (!is_scheduled(c) || encoded.n == 0 || !inventory_decode(encoded, &found)) return false;
    bool is_unfinished = found.moment > c->previous.inventory.moment;
    inventory_deinit(&found);
    return is_unfinished && run_take_inventory(c->run, encoded) == ST_OK;
}

static enum status copy_cluster(struct creation *c)
{
    struct backup_run *run = c->run;
    memos_start_saving(&c->memos);
    enum status st = copy_tables(&c->memos, &c->previous, c->mode, c->cluster_version, &c->made);
    if (st == ST_OK)
        st = copy_chunks(&c->memos, c->has_new_key ? &(struct manifest_range){0} : &c->previous.chunks, c->mode,
                         &c->made);
    /* Had the hold lapsed, another backup could have removed blocks that this one relies on. */
    if (st == ST_OK) st = send_hold(c, &run->err);
    if (st == ST_OK) st = write_manifest(c);
    memos_end_saving(&c->memos, st == ST_OK);
    return st;
}

/* A moment can no longer be read after a dropped table has been given up, or a new leader has not heard of the hold. Then a later one is
 * taken, for which most blocks are stored already. */
static enum status copy_any_moment(struct creation *c)
{
    struct backup_run *run = c->run;
    for (unsigned moments = take_unfinished_moment(c) ? 0 : 1;; moments++) {
        enum status st = moments != 0 ? take_new_moment(c) : ST_OK;
        if (st == ST_OK) st = copy_cluster(c);
        backup_manifest_deinit(&c->made);
        bool is_gone = st == ST_STALE || st == ST_TOO_OLD; /* the latter from this node, without HTTP in between */
        if (!is_gone || c->lapsed || moments == MOMENTS_MAX) return st;
        run_note(run, "beginning again with a later moment: %s", run->err.text);
        run->failed = false;
        run->progress.keys = run->progress.bytes = run->progress.unread_bytes = 0;
    }
}

static void choose_kept(const struct backup_run *run, struct create_options options, const char *just_made,
                        const struct buf *names, struct buf *out_kept)
{
    if (options.retain_ms != 0) {
        schedule_choose_kept(names, hlc_ms(run->cluster.moment), options.retain_ms, options.verified_ms, out_kept);
        return;
    }
    char verified[BACKUP_NAME_BYTES];
    backup_name(hlc_from_ms(options.verified_ms), verified);
    for (size_t i = 0, count = names->n / BACKUP_NAME_BYTES; i < count; i++) {
        const char *name = backup_name_at(names, i);
        bool is_new = options.keep == 0 || count - i <= options.keep || strcmp(name, just_made) == 0;
        if (is_new || strcmp(name, verified) == 0) buf_put(out_kept, name, BACKUP_NAME_BYTES);
    }
}

/* A lost backup stays in the ledger until retention would have removed it. */
static enum status write_ledger(struct backup_run *run, struct create_options options, const char *just_made,
                                const struct buf *kept)
{
    struct buf lost = {0}, all = {0}, retained = {0}, expected = {0};
    enum status st = ledger_find_lost(run, just_made, &lost);
    names_merge(&all, kept);
    names_merge(&all, &lost);
    choose_kept(run, options, just_made, &all, &retained);
    for (size_t i = 0; i < all.n / BACKUP_NAME_BYTES; i++) {
        const char *name = backup_name_at(&all, i);
        if (names_include(kept, name) || names_include(&retained, name)) buf_put(&expected, name, BACKUP_NAME_BYTES);
    }
    if (st == ST_OK) st = ledger_write(run, &expected);
    buf_deinit(&lost);
    buf_deinit(&all);
    buf_deinit(&retained);
    buf_deinit(&expected);
    return st;
}

/* The cluster learns what will stay before anything goes, so that it never names a moment which can't be restored. A command goes on
 * without that, since a cluster that is not yet upgraded keeps no record. */
static void record_and_prune(struct backup_run *run, struct create_options options, const char *just_made)
{
    struct buf names = {0}, kept = {0};
    bool prunes = options.keep != 0 || options.retain_ms != 0;
    enum status st = backup_list(run, &names);
    if (st == ST_OK && options.keep != 0) st = record_ask_verified(run, &options.verified_ms);
    if (st == ST_OK) choose_kept(run, options, just_made, &names, &kept);
    if (options.keep != 0 && kept.n / BACKUP_NAME_BYTES > options.keep)
        run_note(run, "the backup %s stays too: it is the schedule's newest verified one", backup_name_at(&kept, 0));
    if (st == ST_OK && record_window(run, &kept, &run->err) != ST_OK && run->host != NULL) st = run->err.status;
    if (st == ST_OK && record_tables(run) != ST_OK && run->host != NULL) st = run->err.status;
    if (st == ST_OK) st = write_ledger(run, options, just_made, &kept);
    if (st == ST_OK && prunes && kept.n != 0) st = repository_prune(run, &kept);
    if (st != ST_OK && prunes) run_note(run, "old backups were not removed: %s", run->err.text);
    if (st != ST_OK) error_set(options.out_retention_error, st, "%s", run->err.text);
    buf_deinit(&names);
    buf_deinit(&kept);
}

static bool is_worth_listing(const struct creation *c)
{
    return c->mode == PUT_IF_ABSENT && c->run->options.storage->has_fresh_listings &&
           MAX(backup_manifest_blocks(&c->previous), c->memos.known_blocks) >= LISTED_BLOCKS_MIN;
}

static void note_rules_of_store(struct backup_run *run)
{
    struct storage *storage = run->options.storage;
    struct buf warnings = {0};
    if (storage->ops->check_rules != NULL) storage->ops->check_rules(storage, &warnings);
    run_note_each(run, buf_view(&warnings));
    buf_deinit(&warnings);
}

enum status backup_create(struct backup_run *run, struct create_options options, char out_name[BACKUP_NAME_BYTES])
{
    struct creation c = {run, .main = fiber_current(), .mode = options.full ? PUT_ALWAYS : PUT_IF_ABSENT,
                         .memos = {run}};
    enum status st = run_call_inventory(run, "inventory", &(struct buf){0});
    if (st == ST_OK) st = run_ask_version(run, &c.cluster_version);
    run->progress.has_used_other_key = false;
    if (st == ST_OK) st = repository_read_previous(run, &c.previous);
    c.has_new_key = run->progress.has_used_other_key;
    if (st == ST_OK) st = take_hold(&c);
    if (st == ST_OK && !repair_reported_blocks(run)) c.mode = PUT_ALWAYS;
    /* A block's age counts from when it was written, so a backup that shared one could be gone a moment later. */
    if (st == ST_OK && backup_check_expiry(run, options.out_retention_error) != ST_OK) c.mode = PUT_ALWAYS;
    if (st == ST_OK) memos_begin(&c.memos, c.mode == PUT_IF_ABSENT);
    if (st == ST_OK) st = dispatch_begin(run, NULL);
    if (st == ST_OK && is_worth_listing(&c)) listed_blocks_read(run);
    if (st == ST_OK) st = copy_any_moment(&c);
    buf_deinit(&run->listed_blocks);
    memos_deinit(&c.memos);
    dispatch_end(run);
    if (st == ST_OK && c.mode == PUT_ALWAYS) repair_after_full_backup(run);
    if (st == ST_OK) backup_name(run->cluster.moment, out_name);
    if (st == ST_OK && run->cluster.restore_mark.n != 0 && inventory_final_second(&run->cluster) == 0)
        run_note(run, "a restore into this cluster is unfinished, and the backup has only what it has written so far");
    if (st == ST_OK) record_and_prune(run, options, out_name);
    if (c.holding) release_hold(&c, st == ST_OK ? run->cluster.moment : 0);
    if (st == ST_OK && (options.keep != 0 || options.retain_ms != 0)) record_old_versions(run);
    if (st == ST_OK && c.previous.inventory.moment == 0) note_rules_of_store(run); /* the place's first backup */
    run->progress.stage = NULL;
    backup_manifest_deinit(&c.previous);
    return st;
}

enum status backup_expect(struct backup_run *run, uint64_t max_age_ms)
{
    struct buf body = {0};
    buf_put_varint(&body, max_age_ms);
    return run_call(run, "expect", &body, NULL, &run->err);
}
