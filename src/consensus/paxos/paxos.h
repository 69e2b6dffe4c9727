/* paxos.h - one register agreed on by its members, without a leader and without a log.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   what conditional writes on leaderless tables need: each key has a register, kept with the key by every member
 *            (acceptor). Whoever wants to change it (proposer) finds out its value, computes the next one from it, and has
 *            that accepted by a quorum. A register has one history: every value chosen was computed from the one before.
 * Rounds:    a ballot is a proposer's right to propose, in steps, one value each (ballot, then step, order all values).
 *             - classic (Lamport, "Paxos Made Simple"): prepare asks a quorum to promise the ballot and tells what they
 *               have; propose has a value accepted. Two round trips.
 *             - stable: after that the ballot goes on with the next step. One round trip, while nobody else prepares.
 *             - fast ("Fast Paxos"): a fast ballot is everybody's. Whoever knows the value chosen in a step proposes in
 *               the next; a member accepts the first that comes. One round trip from anywhere, and a larger quorum. If
 *               values collide, or too few answer, somebody prepares a higher ballot and finds what may have been chosen.
 *               A register that was never written is in such a ballot, so its first write is fast.
 *            That values replace one another, instead of filling a log, is from Rystsov, "CASPaxos".
 * Memory:    allocates nothing. Values are borrowed: what a message pointed to has to stay until the proposer is in
 *            another phase; what a register points to belongs to whoever keeps the register.
 * Threading: pure; one owner per object. Messages may be lost, repeated, late and out of order.
 * Errors:    none; a proposer that can't go on says PAXOS_BEATEN.
 * Invariants: consensus/README.md, "Registers". paxos_explore_test.c goes through all orders of events of small cases. */
#ifndef CAIRN_CONSENSUS_PAXOS_H
#define CAIRN_CONSENSUS_PAXOS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/status.h"

#define PAXOS_MEMBERS_MAX 16

/* How many members have to agree. */
struct paxos_quorums {
    uint32_t members; /* bit i: member i */
    uint8_t prepare;  /* … to learn the newest value */
    uint8_t accept;   /* … to choose one */
    uint8_t fast;     /* … to choose one in a fast step */
};
/* With `accept` members to choose a value (0: a majority), the smallest quorums that will do for the rest. Of 3 members: 2, 2
 * and 3; of 5: 3, 3 and 4. */
struct paxos_quorums paxos_quorums_of(uint32_t members, unsigned accept);
/* ST_INVALID, with the text, unless quorums meet as they must: prepare + accept > n and prepare + 2 fast > 2n, of n members. */
enum status paxos_check_quorums(const struct paxos_quorums *q, struct error *err);

/* Ordered by round, then proposer. No two proposers ever have the same number, nor one before and after its restart; and none gets
 * answers that are another's. */
struct paxos_ballot {
    uint64_t round;
    uint64_t proposer;
    bool fast; /* its first step is the proposer's, the others are everybody's */
};

/* What a member keeps of a register. */
struct paxos_register {
    struct paxos_ballot promised; /* nothing below it is accepted any more */
    struct paxos_ballot ballot;   /* the value was accepted in this ballot and step */
    uint64_t step;                /* from 1 */
    bool chosen;                  /* … and is known to have been chosen */
    struct bytes value;
};
struct paxos_register
paxos_register_new(void); /* never written: an empty value, chosen in the ballot below all others */

enum paxos_message_type {
    PAXOS_READ = 1, /* to members: what do you have? */
    PAXOS_PREPARE,  /* … and promise me this ballot */
    PAXOS_PROPOSE,  /* accept this value in this ballot and step */
    PAXOS_LEARN,    /* it was chosen; no answer */
    PAXOS_ANSWER,   /* from members, to all others */
};
struct paxos_message {
    uint8_t type;
    uint8_t to;     /* answers: the type that is answered */
    bool granted;   /* answers: promised, or accepted */
    bool has_value; /* LEARN: else the member marks what it has, if that is of this ballot and step */
    struct paxos_ballot ballot;
    uint64_t step;               /* READ: which one it is */
    struct bytes value;          /* PROPOSE, LEARN */
    struct paxos_register found; /* answers: what the member has now; without its value if it accepted the sender's */
};

/* Wire and disk form; paxos_message.c describes it. False: malformed, or what no register or message can be. What is decoded is
 * borrowed from `in`. */
void paxos_register_encode(const struct paxos_register *r, struct buf *out);
bool paxos_register_decode(struct bytes in, struct paxos_register *out);
void paxos_message_encode(const struct paxos_message *m, struct buf *out);
bool paxos_message_decode(struct bytes in, struct paxos_message *out);

/* A member gets a message. True: the register has changed, and has to be on disk before the answer leaves. out_answer's type is
 * 0 if there is none; its values are borrowed from the register, and the register's may now be the message's. */
bool paxos_member_step(struct paxos_register *r, const struct paxos_message *in, struct paxos_message *out_answer);

/* prepare ──► PREPARING ──► READY ──propose──► PROPOSING ──► READY (the value was chosen) …
 * read ─────► READING ────► IDLE, or READY if the value was chosen in a fast ballot or is still its own
 * From everywhere: paxos_prepare, paxos_read. Beaten: IDLE. */
enum paxos_phase { PAXOS_IDLE, PAXOS_READING, PAXOS_PREPARING, PAXOS_READY, PAXOS_PROPOSING };

enum paxos_event {
    PAXOS_NOTHING,
    PAXOS_FOUND, /* the newest value is in `value`. Settled: it was chosen, and was the newest at some time since we asked. Else
                   * it may yet be chosen or not: nobody may be told of it before it, or one made of it, is chosen */
    PAXOS_CHOSEN, /* the value that was proposed was chosen */
    PAXOS_BEATEN, /* another proposer was faster, and ours may be chosen or not. Wait a little, and prepare (settles it) */
};

struct paxos_proposer {
    uint64_t id; /* see paxos_ballot */
    struct paxos_quorums quorums;
    uint8_t phase;
    bool settled;               /* the value is known to have been chosen */
    struct paxos_ballot ballot; /* its own, or a fast one */
    uint64_t step;              /* of the latest proposal in it */
    struct paxos_ballot
        proposed_ballot; /* the highest place it ever proposed in: once in each, so that an answer says to what */
    uint64_t proposed_step;
    struct bytes value;  /* found, proposed or chosen */
    uint64_t round_seen; /* the highest round heard of */
    uint64_t reads;
    uint32_t granted, refused;                      /* who answered */
    struct paxos_register found[PAXOS_MEMBERS_MAX]; /* READING, PREPARING: what those have who granted it */
};

void paxos_proposer_init(struct paxos_proposer *p, uint64_t id, const struct paxos_quorums *quorums);
/* Each fills a message that is to go to all members, and again to those who do not answer in time. */
void paxos_read(struct paxos_proposer *p, struct paxos_message *out);
void paxos_prepare(struct paxos_proposer *p, bool fast, struct paxos_message *out);
void paxos_propose(struct paxos_proposer *p, struct bytes value, struct paxos_message *out); /* only when READY */
/* What a member that is here has may do instead of paxos_read: true, and READY, if its value was chosen in a fast ballot. It need
 * not be the newest: then proposing after it is refused. False also if it has already proposed after that value. */
bool paxos_take(struct paxos_proposer *p, const struct paxos_register *local);
enum paxos_event paxos_proposer_step(struct paxos_proposer *p, unsigned member, const struct paxos_message *in);
/* After PAXOS_CHOSEN: what tells a member of it. Those who accepted it are not sent the value again. */
void paxos_learn(const struct paxos_proposer *p, unsigned member, struct paxos_message *out);

#endif
