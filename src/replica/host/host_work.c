/* host_work.c - the store's worker: which of its jobs may take their time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The worker runs one job after the other. So a job rests only while it is the last one that was submitted: nothing waits behind it.
 *
 * Background work sleeps nine times as long as it works, in pieces (env_rest), until it falls behind:
 *
 *   work                   piece     stops resting when
 *   flush                  32 KiB    The next memtable is an eighth full, or something waits for it
 *   compaction             32 KiB    The store has no clients, level 0 has 12 to 18 files, or lower levels are far
 *                                    behind
 *   scrub                  128 rows  The store has no clients, or another job waits for the worker
 *   warming a new replica  128 rows  Another job waits for the worker
 *   zeroing a log segment  512 KiB   The current segment is half full */
#include "replica/host/host_internal.h"

#define PIECE_ROWS 128

void host_hurry(struct host *h) { atomic_fetch_add(&h->work.tickets, 1); }

void host_submit(struct host *h, struct env_job *job)
{
    host_hurry(h);
    env_worker_submit(h->worker, h->loop, job);
}

void host_submit_unhurried(struct host *h, struct env_job *job, uint64_t *out_ticket)
{
    *out_ticket = atomic_fetch_add(&h->work.tickets, 1) + 1;
    env_worker_submit(h->worker, h->loop, job);
}

void host_take_time(struct host *h, uint64_t ticket) { atomic_store(&h->work.unhurried, ticket); }

bool host_may_rest(void *host)
{
    const struct host *h = host;
    uint64_t ticket = atomic_load(&h->work.unhurried);
    return ticket != 0 && ticket == atomic_load(&h->work.tickets);
}

void host_rest(struct host *h, uint64_t rows)
{
    if (rows % PIECE_ROWS == 0 && host_may_rest(h)) env_rest(h->env, ENV_REST);
}
