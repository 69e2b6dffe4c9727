/* locks.h - simulated holders of locks that stand still, vanish and write late, and whether anything passes that should not.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   beside the clients of client.h, some processes share a lock and some a semaphore. They take it, write under their token
 *            (IF … HELD beside the lock, IF … FENCE elsewhere), renew, rest for longer than the lease at times, give it back or
 *            just go.
 * Checked:   never more holders than allowed whose leases can't be over yet; tokens rise; no write of an earlier holder after one
 *            of a later one, and beside the lock none once a later holder was told that it is one; what was answered is there, once,
 *            what was refused is not. In the end, when all have gone without a word, the locks can be had again.
 * Ownership: the caller owns the struct; its memory is the harness's. */
#ifndef CAIRN_SIM_LOCKS_H
#define CAIRN_SIM_LOCKS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "sim/world/world.h"

struct sim_locks;

struct sim_locks_options {
    const char (*addresses)[32]; /* of the nodes; may grow */
    const unsigned *address_count;
    uint64_t timeout_ns; /* of a client, for an answer; more than a node takes to give up */
    FILE *history;       /* a line for each command (history_line.h); NULL: none */
};

struct sim_locks *sim_locks_new(struct world *w, const struct sim_locks_options *options);
void sim_locks_free(struct sim_locks *all); /* NULL is fine */
/* From now on nobody asks for anything but the auditor, who takes the locks and reads what was written. */
void sim_locks_finish(struct sim_locks *all);
bool sim_locks_finished(const struct sim_locks *all);
const char *sim_locks_finding(const struct sim_locks *all); /* what does not fit; NULL: nothing */

struct sim_locks_counters {
    uint64_t taken, waited, renewed, lost, written,
        kept_out; /* lost: renewals too late; kept_out: writes under an old token */
};
const struct sim_locks_counters *sim_locks_counters(const struct sim_locks *all);

#endif
