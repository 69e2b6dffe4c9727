/* stuck.c - see stuck.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/apply/stuck.h"

#include "base/diag.h"
#include "model/txn/txn_erase.h"
#include "replica/apply/clone.h"
#include "replica/apply/ingest.h"
#include "replica/host/host_internal.h"

#define FIRST_REPORT_NS (5 * NS_PER_S) /* later ones come each time the wait has doubled */

static const char *obstacle(const struct replica *r, const struct raft_view *view)
{
    const struct host *h = r->host;
    const struct entry *e = raft_entry_peek(r->raft, r->applied + 1);
    if (r->applied == view->commit) return "the other replicas";
    if (long_run_obstacle(r) != NULL) return long_run_obstacle(r);
    if (h->engine_busy || rows_full(h->rows)) return "the engine, which takes no writes";
    if (r->running_off) return "a large entry";
    if (r->apply.reading) return "the log";
    if (e != NULL && e->kind != ENTRY_OPS) return "a scrub, split or merge";
    if (e != NULL && entry_run_bytes(e) != 0 && ingest_must_wait(r)) return "compactions";
    if (e != NULL && entry_is_clone(e, &(struct txn_clone){0})) return "the table that it copies, or room for the copy";
    if (!rows_may_delete(h->rows, ERASE_RANGES_MAX)) return "the row cache, which drops deleted ranges";
    return "rows from the disk";
}

void stuck_tick(struct replica *r, uint64_t now_ns)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (r->queues == NULL) return;
    struct stuck *stuck = &r->queues->stuck;
    if (view.role != RAFT_LEADER || r->applied >= view.last_index || r->stopped) {
        stuck->index = 0;
    } else if (stuck->index != r->applied + 1) {
        *stuck = (struct stuck){r->applied + 1, now_ns, now_ns + FIRST_REPORT_NS};
    } else if (now_ns >= stuck->report_ns) {
        uint64_t waited_ns = now_ns - stuck->since_ns;
        stuck->report_ns = now_ns + waited_ns;
        diag(DIAG_WARN, "partition.stuck partition=%llu index=%llu ms=%llu waits_for=\"%s\"",
             (unsigned long long)r->partition_id, (unsigned long long)stuck->index,
             (unsigned long long)(waited_ns / NS_PER_MS), obstacle(r, &view));
    }
}
