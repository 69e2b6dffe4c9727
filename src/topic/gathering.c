/* gathering.c - see gathering.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The commit of an attached batch spans two tables, so it syncs the log four times, and the batch itself only syncs a volume once. But it
 * has to wait for its upload anyway. Appends to other partitions of the same Raft group that come meanwhile join it, and the first
 * commits for all. One partition's trouble must not be the others': unless that commit may have happened, each then makes its own. */
#include "topic/gathering.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "router/gate/gate.h"
#include "topic/attached.h"
#include "topic/topic_internal.h"

#define LOCK_TIMEOUT_NS (50 * NS_PER_MS)

enum { MEMBERS_MAX = 16, WEIGHT_MAX = 2 << 20 };

struct gathered {
    const struct topic_log *log;
    struct topic_append *const *appends;
    size_t count;
    struct error *err;
    struct fiber *waiter; /* NULL once the status is set */
    enum status status;
};

struct gathering {
    struct gathering *next;
    uint64_t group;
    struct gathered *members[MEMBERS_MAX];
    size_t count;
};

/* Heads are locked in the order of their keys. */
static int compare_members(const void *a, const void *b)
{
    struct log_key x, y;
    return bytes_compare(log_key_of(&x, (*(struct gathered *const *)a)->log, LOG_HEAD, 0),
                         log_key_of(&y, (*(struct gathered *const *)b)->log, LOG_HEAD, 0));
}

static enum status append_members(struct data_session *s, void *ctx, struct error *err)
{
    const struct gathering *g = ctx;
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < g->count; i++) {
        const struct gathered *m = g->members[i];
        st = topic_log_append_within(&(struct topic_log){s, m->log->topic, m->log->partition}, m->appends, m->count,
                                     err);
    }
    return st;
}

static enum status commit_members(struct gathering *g, struct error *err)
{
    size_t weight = 0;
    for (size_t i = 0; i < g->count; i++)
        for (size_t k = 0; k < g->members[i]->count; k++) weight += topic_append_weight(g->members[i]->appends[k]);
    if (g->count == 1 || weight > WEIGHT_MAX || MUTATION("row_commits_before_its_bytes")) return ST_BUSY;
    struct data_session *s = data_session_fork(g->members[0]->log->session);
    qsort(g->members, g->count, sizeof *g->members, compare_members);
    data_set_lock_timeout(s, LOCK_TIMEOUT_NS);
    enum status st = txn_run(s, TXN_READ_COMMITTED, append_members, g, err);
    data_session_close(s);
    return st;
}

static void lead(struct gathering **open, uint64_t group, struct gathered *first)
{
    struct gathering *g = mem_copy(&(struct gathering){*open, group, {first}, 1}, sizeof *g);
    struct error err = {0};
    *open = g;
    for (size_t i = 0; i < g->count; i++) log_await_uploads(g->members[i]->appends, g->members[i]->count);
    while (*open != g) open = &(*open)->next;
    *open = g->next;
    enum status st = commit_members(g, &err);
    for (size_t i = 0; i < g->count; i++) {
        struct gathered *m = g->members[i];
        m->status = st;
        if (st == ST_OUTCOME_UNKNOWN) error_set(m->err, st, "%s", err.text);
        if (m != first) fiber_wake(m->waiter);
        m->waiter = NULL;
    }
    mem_free(g);
}

enum status topic_log_append_gathered(struct gathering **open, const struct topic_log *log,
                                      struct topic_append *const *appends, size_t count, struct error *err)
{
    bool uploads = false;
    for (size_t i = 0; i < count; i++) uploads = uploads || appends[i]->upload != NULL;
    const struct gate_partition *place = uploads ? topic_log_place(log) : NULL;
    if (place == NULL) return topic_log_append(log, appends, count, err);
    struct gathered self = {log, appends, count, err, fiber_current()};
    struct gathering *g = *open;
    while (g != NULL && (g->group != place->partition_id || g->count == MEMBERS_MAX)) g = g->next;
    if (g != NULL) g->members[g->count++] = &self;
    else lead(open, place->partition_id, &self);
    while (self.waiter != NULL) fiber_suspend();
    if (self.status == ST_OK || self.status == ST_OUTCOME_UNKNOWN) return self.status;
    return topic_log_append(log, appends, count, err);
}
