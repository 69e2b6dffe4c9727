/* level.h - how consistent an answer has to be, and how consistent it was.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the names of the levels behind every door, and what a request carries of them: what was asked for, what its session
 *             has seen, and the receipt. docs/guides/consistency.md says what each level promises.
 * Errors:     level_parse answers ST_INVALID with a text that says what there is.
 * Threading:  pure. */
#ifndef CAIRN_TABLE_LEVEL_H
#define CAIRN_TABLE_LEVEL_H

#include "base/bytes.h"
#include "base/hlc.h"
#include "base/status.h"
#include "table/quorum.h"

enum level_kind {                  /* the strongest first */
                  LEVEL_STRONG,    /* linearizable, by the leader */
                  LEVEL_NEAR,      /* linearizable, by a near replica that has asked the leader how far it is */
                  LEVEL_AVAILABLE, /* as LEVEL_STRONG; while no leader can be reached, as LEVEL_EVENTUAL */
                  LEVEL_BOUNDED, /* of rows that were the newest at most `within_ns` ago, or lack at most `entries` log entries */
                  LEVEL_SESSION,   /* not older than what the session has read or written */
                  LEVEL_MONOTONIC, /* not older than what it has read */
                  LEVEL_EVENTUAL,  /* some committed state */
                  LEVEL_WEAK,      /* … and writes are answered before they are durable */
                  LEVEL_QUORUM,    /* of a multi table: so many replicas have answered; `entries` says how many */
                  LEVEL_COUNT
};

struct level {
    uint8_t kind;       /* enum level_kind */
    uint64_t within_ns; /* LEVEL_BOUNDED; 0: `entries` counts */
    uint32_t entries;   /* … LEVEL_QUORUM: level_quorum reads it */
};

#define LEVEL_TEXT_MAX    40u
#define LEVEL_ENTRIES_MAX 1000000u

/* "strong", "strong:near", "available", "bounded:500ms", "bounded:10entries", "session", "monotonic", "eventual", "weak". */
enum status level_parse(struct bytes text, struct level *out, struct error *err);
void level_show(const struct level *l, char out[LEVEL_TEXT_MAX]);
static inline bool level_equal(const struct level *a, const struct level *b)
{
    return a->kind == b->kind && a->within_ns == b->within_ns && a->entries == b->entries;
}
struct level level_of_quorum(struct quorum q);
struct quorum level_quorum(const struct level *l); /* of another level: one */
/* The replicas of a merging table that a read or write at this level needs (src/router/multi/README.md).
 * unsettled: what the level has to find may be on fewer than a majority. */
struct quorum level_needs(const struct level *l, bool write, bool unsettled);
bool level_valid(const struct level *l); /* of bytes that came from elsewhere */

/* How a table's copies are kept, and so what it can promise: the one place that says it. */
enum replication {
    REPLICATION_RAFT, /* one order of writes, and a majority has each */
    REPLICATION_PRIMARY, /* one order of writes, too, and other disks that have each. With async a failover may lose the last writes,
                            as nobody had them but a leader: that is told apart, and counted */
    REPLICATION_MULTI, /* every copy takes writes, and they are merged */
    REPLICATION_PAXOS, /* … and a quorum agrees on each before it is made: one order of the writes of a key */
    REPLICATION_COUNT
};
/* ST_UNSUPPORTED: a table that is replicated so can't promise that; the text says why, and what it can. */
enum status level_given(enum replication by, const struct level *l, struct error *err);

/* What an answer really was. */
struct receipt {
    uint8_t level;    /* enum level_kind */
    bool follower;    /* who answered does not lead the partition */
    bool coordinator; /* … coordinated a request to a multi table, where nobody leads */
    bool uncommitted; /* it shows entries of an asynchronous table that a failover may still lose */
    uint8_t copies;   /* of a write: so many disks had it when it was answered; 0: of a read */
    uint64_t node_id; /* who answered */
    hlc_t
        ts; /* of a write: its own, or a little later, if it was asked for more than once; of a read: all up to it was in what was read */
    uint64_t
        stale_ns; /* what was read was the newest at most so long before it was answered; UINT64_MAX: nobody knows */
};

const char *receipt_role(const struct receipt *r);
/* For people and headers: "asked=bounded:1s; got=strong; node=2; role=leader; timestamp=…; stale-ms=0". */
void receipt_show(const struct receipt *r, const struct level *asked, char *out, size_t max);

/* What a session has seen that was not committed then (receipt.uncommitted). */
struct exposure {
    hlc_t oldest, newest;  /* its timestamps; newest 0: there is nothing */
    uint64_t losses_known; /* the losses up to this number (model/catalog_loss.h) took none of it */
};

/* A request's part in all that. Zero: strong, and no session. */
struct consistency {
    struct level level;
    hlc_t after; /* what is answered has all up to it; what is written is stamped above it */
    bool
        inherited; /* its partitions took their keys over from others: a copy that has not applied that yet has none of them */
    struct exposure
        exposure; /* of its session, for the gate alone: it fails with ST_SESSION_LOST if a loss hits that */
    /* Set by the gate of an exposed session: it knows what was lost before the terms below this one. A replica in a later term refuses;
     * 0: none does. */
    uint64_t term_below;
    struct receipt got;
    uint64_t
        generation; /* with `got`: of its replica set, as the replica that answered knew it (host_set_generation) */
};

/* The request goes to another partition than its gate's map says: the gate knows none of that one's terms. */
static inline void consistency_elsewhere(struct consistency *c) { c->term_below = c->term_below != 0; }

#endif
