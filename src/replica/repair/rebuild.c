/* rebuild.c - a replica whose rows are wrong gets others from its leader.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Found by a scrub, or by a row that can't be read; or they went with a damaged engine (host_repair.c).
 * The replica is fenced: it serves and applies nothing, can't lead, and has
 * a row that says so (SYSTEM_FENCE), so that a restart forgets nothing. Its log and its votes are whole, so it goes on
 * voting and acknowledging. It asks the leader for a snapshot at or above what it had applied; that one replaces all rows at
 * once, and it goes on applying its own log from there. The row goes after the rows were replaced: a crash in between
 * rebuilds once more. It asks again each time after twice as long, at last every two minutes.
 *
 * Meanwhile its log grows with what the others write. While the store's log is small all of it is kept, and applied to the
 * new rows. Then the replica passes over what is committed: its applied index moves on although nothing is applied, for its
 * rows are to be replaced whole anyway, and the log before it can go. It asks for rows at or above that index from then on.
 * Committed entries that were applied elsewhere are what is passed over, so nothing is lost by it.
 *
 * A replica also fences itself to make room for a large snapshot. Its rows are then either wrong, or so old that its log lacks committed
 * entries, so it could not have led anyway. They would serve only `cairn recover`, and are kept unless the other voters are a living majority.
 *
 * The store's log counts as small up to 64 MiB or a quarter of log-max. Beyond that the replica passes over entries
 * every ten seconds. */
#include <stdarg.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "replica/host/host_internal.h"
#include "replica/shared/permits.h"
#include "table/place.h"

#define REBUILDS_MAX   8
#define REBUILD_MIN_NS (2 * NS_PER_S)
#define REBUILD_MAX_NS (120 * NS_PER_S)
#define FENCED_NOTE_NS (30 * NS_PER_S)
#define PASS_NS        (10 * NS_PER_S)
#define UNFIT_NS       (300 * NS_PER_S) /* longer than between two words of a fenced replica */

/* The fence's row stores this text, and it is recognised after a restart. */
#define GAVE_UP_ROWS   "it has given up its rows for a snapshot"

enum { WANTS_ROWS = 2, FENCED = 3 };

struct unfit {
    uint64_t replica_id, until_ns;
};

static void fence_key(const struct replica *r, struct buf *key)
{
    row_system(key, r->partition_id, SYSTEM_FENCE, BYTES_LIT(""));
}

void replica_fence(struct replica *r, const char *fmt, ...)
{
    struct buf key = {0};
    char text[200];
    va_list args;
    if (r->stopped || r->installing) return; /* installing: all rows are being replaced anyway */
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    replica_stop(r, "%s", text);
    fence_key(r, &key);
    rows_put(r->host->rows, buf_view(&key), bytes_str(text));
    buf_deinit(&key);
    host_applied(r);
    host_flush_soon(r->host); /* a restart must not forget it */
    raft_set_unfit(r->raft, true);
    r->fenced = true;
    r->rebuilds = 0;
    r->stop->rebuild_at_ns = 0;
}

void rebuild_load(struct replica *r, struct bytes text)
{
    if (r->stop == NULL) r->stop = mem_zalloc(sizeof *r->stop);
    snprintf(r->stop->text, sizeof r->stop->text, "%.*s", (int)MIN(text.n, 200), (const char *)text.p);
    r->stopped = r->fenced = true;
}

void rebuild_begin(struct replica *r, const char *why)
{
    struct buf key = {0};
    fence_key(r, &key);
    rows_put(r->host->rows, buf_view(&key), bytes_str(why));
    buf_deinit(&key);
    rebuild_load(r, bytes_str(why));
}

/* A closed replica's rows are for its neighbour, and a split that is not durable may have to be applied again. */
bool rebuild_may_give_up_rows(const struct replica *r)
{
    bool has_rows = r->applied != 0 && !(rebuild_has_no_rows(r) && !rebuild_gave_up_rows(r));
    return has_rows && r->table != TABLE_CATALOG && r->shape.into == 0 && r->shape.split_index == 0 &&
           (r->fenced || !r->stopped);
}

void rebuild_give_up_rows(struct replica *r)
{
    ASSERT(!replica_leads(r) && !r->running_off && repair_others_suffice(r));
    permit_suspend(r);
    disk_read_forget(r);
    if (!MUTATION("rows_given_up_unfenced")) rebuild_begin(r, GAVE_UP_ROWS);
    else rebuild_load(r, BYTES_LIT(GAVE_UP_ROWS));
    permit_update(r);
    host_applied(r);
    raft_set_unfit(r->raft, true);
    r->stop->rebuild_at_ns = 0;
    host_wake(r);
    diag(DIAG_INFO, "replica.emptied partition=%llu replica=%llu bytes=%llu", (unsigned long long)r->partition_id,
         (unsigned long long)r->replica_id, (unsigned long long)r->bytes);
}

bool rebuild_gave_up_rows(const struct replica *r) { return r->fenced && strcmp(r->stop->text, GAVE_UP_ROWS) == 0; }

/* Is anybody there to be asked for rows? */
static bool rebuild_waits(const struct replica *r)
{
    struct raft_view view;
    if (!r->fenced || r->copies.receive != NULL) return false;
    raft_view(r->raft, &view);
    return view.leader != 0 && view.leader != r->replica_id;
}

bool rebuild_ask_now(struct replica *r)
{
    if (!rebuild_waits(r)) return false;
    r->stop->rebuild_at_ns = r->stop->rebuild_ask_ns = 0;
    host_wake(r);
    return true;
}

/* The windows' generation is the index of the last snapshot: it tells of rows that came just before a crash left the fence standing. */
bool rebuild_has_no_rows(const struct replica *r)
{
    return rebuild_gave_up_rows(r) ||
           (r->fenced && repair_took_rows(r->host, r->replica_id) && r->windows.generation == 0);
}

/* A new leader is told at once: until it knows, it counts this replica's rows as a copy. */
static uint64_t tell_at_ns(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    return view.term != r->stop->told_term ? 0 : r->stop->rebuild_at_ns;
}

uint64_t rebuild_due(const struct replica *r)
{
    return rebuild_waits(r) ? MIN(tell_at_ns(r), r->stop->pass_at_ns) : UINT64_MAX;
}

/* Not while rows are on their way: they would be older than what was passed over. A configuration has to be the last one
 * committed, so that the applied row can name it. */
static bool pass_over(struct replica *r, uint64_t now)
{
    struct raft_view view;
    if (now < r->stop->pass_at_ns) return false;
    r->stop->pass_at_ns = now + PASS_NS;
    if (r->jobs != 0 || r->installing || !host_log_pressed(r->host)) return false;
    raft_view(r->raft, &view);
    uint64_t term = raft_term_at(r->raft, view.commit);
    if (view.commit <= r->applied || term == 0 || !view.config_committed) return false;
    diag(DIAG_WARN, "replica.passed_over partition=%llu replica=%llu from=%llu to=%llu",
         (unsigned long long)r->partition_id, (unsigned long long)r->replica_id, (unsigned long long)r->applied + 1,
         (unsigned long long)view.commit);
    r->host->stats.passed_over += view.commit - r->applied;
    r->applied = view.commit;
    r->applied_term = term;
    r->applied_ts = r->last_ts = r->write_stamp = MAX(r->applied_ts, raft_hlc_floor(r->raft));
    if (view.config->count != 0) replica_set_applied_config(r, view.config); /* it may have gone with the rows */
    r->apply.is_dirty = true;
    host_applied(r);
    prefetch_applied(r);
    raft_applied(r->raft, r->applied);
    return true;
}

void rebuild_tick(struct replica *r, uint64_t now)
{
    struct raft_view view;
    if (!rebuild_waits(r)) return;
    bool passed = pass_over(r, now);
    if (now < tell_at_ns(r) && !passed) return;
    raft_view(r->raft, &view);
    r->stop->told_term = view.term;
    bool wants = r->rebuilds < REBUILDS_MAX || passed || now >= r->stop->rebuild_ask_ns; /* seldom, but without end */
    r->stop->rebuild_at_ns = now + (r->rebuilds < REBUILDS_MAX ? MIN(REBUILD_MIN_NS << r->rebuilds, REBUILD_MAX_NS)
                                                               : FENCED_NOTE_NS);
    if (wants) {
        r->rebuilds++;
        r->stop->rebuild_ask_ns = now + REBUILD_MAX_NS;
        diag(DIAG_WARN, "replica.rebuild partition=%llu replica=%llu attempt=%u", (unsigned long long)r->partition_id,
             (unsigned long long)r->replica_id, r->rebuilds);
    }
    scrub_send(r->host, view.leader_store, r, view.leader, &(struct scrub_report){.index = r->applied},
               wants ? WANTS_ROWS : FENCED);
}

void rebuild_asked(struct replica *r, uint64_t by, uint64_t applied, bool wants)
{
    struct raft_view view;
    size_t at = 0;
    raft_view(r->raft, &view);
    if (view.role != RAFT_LEADER || raft_config_find(view.config, by) == NULL) return;
    if (r->unfit == NULL) r->unfit = mem_zalloc(RAFT_VOTERS_MAX * sizeof *r->unfit);
    for (size_t i = 0; i < RAFT_VOTERS_MAX; i++) {
        if (r->unfit[i].replica_id == by) {
            at = i;
            break;
        }
        if (r->unfit[i].until_ns < r->unfit[at].until_ns) at = i;
    }
    r->unfit[at].replica_id = by;
    r->unfit[at].until_ns = host_now(r->host) + UNFIT_NS;
    if (wants && r->applied >= applied && r->applied_term != 0) snapshot_start(r, by);
    if (!MUTATION("repair_wakes_nobody")) host_wake(r); /* ticks drive the copy, and an idle leader gets none */
}

void rebuild_sent(struct replica *r, uint64_t to)
{
    for (size_t i = 0; r->unfit != NULL && i < RAFT_VOTERS_MAX; i++)
        if (r->unfit[i].replica_id == to) r->unfit[i].until_ns = 0;
}

bool rebuild_unfit(const struct replica *r, uint64_t replica_id, uint64_t now)
{
    for (size_t i = 0; r->unfit != NULL && i < RAFT_VOTERS_MAX; i++)
        if (r->unfit[i].replica_id == replica_id && now < r->unfit[i].until_ns) return true;
    return false;
}

void rebuild_give_up(struct replica *r)
{
    struct buf key = {0};
    if (!r->fenced) return;
    fence_key(r, &key);
    rows_delete(r->host->rows, buf_view(&key));
    buf_deinit(&key);
    r->stopped = r->fenced = false;
    raft_set_unfit(r->raft, false);
}

void rebuild_done(struct replica *r)
{
    if (!r->fenced) return;
    bool was_only_stale = rebuild_gave_up_rows(r) && r->rebuilds == 0;
    rebuild_give_up(r);
    host_flush_soon(r->host); /* a crash before the fence's row is gone costs another copy */
    if (was_only_stale) return;
    r->host->stats.rebuilt++;
    repair_next(r->host);
    diag(DIAG_INFO, "replica.rebuilt partition=%llu replica=%llu index=%llu attempts=%u",
         (unsigned long long)r->partition_id, (unsigned long long)r->replica_id, (unsigned long long)r->applied,
         r->rebuilds);
    r->rebuilds = 0;
}
