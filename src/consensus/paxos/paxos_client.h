/* paxos_client.h - runs ops on one register: conditional writes, reads, and the question what became of a write.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a node that coordinates ops on a key has a client for it, and keeps it from op to op: then the next write need not
 *            prepare (see paxos.h). It decides and computes; whoever uses it sends, and calls again when time has passed.
 * Rounds:    PAXOS_CLASSIC prepares for each op. PAXOS_STABLE goes on with its ballot while nobody else comes. PAXOS_FAST opens
 *            its ballots to everybody, and goes on from what a member that is near has; an op that was beaten, or not
 *            answered by enough, goes on with a classic ballot.
 * Outcomes:  one op at a time. It ends as one of enum paxos_end. If there is no time left before it has ended, its outcome is not
 *            known: whoever made it is told op.id and op.since, and may ask with PAXOS_ASK or try again, anywhere.
 * Memory:    owns what it remembers; results are borrowed until the next call. Members' answers are copied.
 * Threading: pure; one owner. */
#ifndef CAIRN_CONSENSUS_PAXOS_CLIENT_H
#define CAIRN_CONSENSUS_PAXOS_CLIENT_H

#include "consensus/paxos/paxos.h"
#include "consensus/paxos/paxos_record.h"

enum paxos_rounds { PAXOS_CLASSIC, PAXOS_STABLE, PAXOS_FAST };

enum paxos_op_type {
    PAXOS_WRITE,
    PAXOS_GET, /* the newest data: linearizable */
    PAXOS_ASK, /* whether the write `id` was applied. If not, it never will be */
};

/* Computes new data and a result (at most PAXOS_RESULT_MAX bytes) from the data. False: the condition does not hold, nothing is
 * to change; the result may say why. Has no other effects: it may be called more than once. */
typedef bool (*paxos_change_fn)(void *ctx, struct bytes data, struct buf *out_data, struct buf *out_result);

struct paxos_op {
    enum paxos_op_type type;
    uint64_t id;    /* random; of a write */
    bool again;     /* it was proposed before, maybe elsewhere, and `since` is what that one said. ASK: always */
    uint64_t since; /* see paxos_record.h; else set when it is first proposed */
    paxos_change_fn change;
    void *ctx;
};

enum paxos_end {
    PAXOS_RUNNING,
    PAXOS_DONE,    /* GET: the data is `result`. Else: the write was applied, with this result */
    PAXOS_REFUSED, /* it was not applied, and never will be. WRITE: its condition did not hold; `result` may say why */
    PAXOS_TOO_OLD, /* nobody knows any more whether it was applied */
    PAXOS_DATA_CORRUPT, /* the register holds what is no record */
};

/* What to do now, in this order. */
struct paxos_todo {
    bool learn; /* send each member what paxos_learn says, but do not wait for it */
    bool send;  /* `message` to all members; after a while without an end call paxos_client_again */
    bool pause; /* others are at it: call paxos_client_again after a random time that grows with `attempts` */
    struct paxos_message message; /* borrowed from the client */
    enum paxos_end end;
    struct bytes result;
};

struct paxos_client {
    struct paxos_proposer proposer;
    enum paxos_rounds rounds;
    struct paxos_op op;
    unsigned attempts; /* of this op */
    bool fresh;        /* the value was the newest at some time since the op began */
    bool running;
    struct buf value, next, result;        /* the value known or proposed; the next one, while it is made */
    struct buf answers[PAXOS_MEMBERS_MAX]; /* values that members have */
};

void paxos_client_init(struct paxos_client *c, uint64_t proposer, const struct paxos_quorums *quorums,
                       enum paxos_rounds rounds);
void paxos_client_deinit(struct paxos_client *c);
/* Begins an op; one that has not ended is given up. local: what a member that is here has; may be NULL. */
void paxos_client_begin(struct paxos_client *c, const struct paxos_op *op, const struct paxos_register *local,
                        struct paxos_todo *out);
void paxos_client_step(struct paxos_client *c, unsigned member, const struct paxos_message *in, struct paxos_todo *out);
void paxos_client_again(struct paxos_client *c, struct paxos_todo *out);
/* Nobody waits for the op any more, if there is one; late answers may still come. Keeps only what the next op may begin with. */
void paxos_client_rest(struct paxos_client *c);

#endif
