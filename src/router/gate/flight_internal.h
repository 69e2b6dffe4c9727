/* flight_internal.h - a request under way, for the files of the gate alone. Its states are drawn in README.md.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_ROUTER_GATE_FLIGHT_INTERNAL_H
#define CAIRN_ROUTER_GATE_FLIGHT_INTERNAL_H

#include "model/op_version.h"
#include "replica/host/host.h"
#include "replica/serve/long_awaits.h"
#include "router/gate/gate_internal.h"

#define TICK_NS          (10 * NS_PER_MS)  /* between ticks at least, but for retries … */
#define SLOW_TICK_NS     (100 * NS_PER_MS) /* … and at most, while anything is under way */
#define TAG_BITS         8 /* of a request id on the mesh: which attempt it is; the rest is the flight */
#define TAGS             (1u << TAG_BITS)
#define BULK_BYTES       (64u << 10) /* larger requests take the bulk lane */
#define SLOW_NS_PER_BYTE 100         /* 10 MB/s: what a large request may take longer on each of its ways */

enum flight_state {
    FLIGHT_NEW,
    FLIGHT_HERE, /* with a replica of this shard */
    FLIGHT_SENT, /* over the mesh */
    FLIGHT_WAIT, /* to be sent again at retry_ns */
};

/* A request under way. */
struct flight {
    struct replica_request here;
    struct request *request;
    struct gate *gate;
    struct place *place;
    struct place *named; /* whose session its op id is of: not place's, if that was split or merged meanwhile */
    uint64_t gained;     /* by which plan place got the slot, as far as heard (replica_gained) */
    struct link all;     /* gate.all, by deadline nearly; gate.awaits */
    struct link order;   /* place.writes */
    struct link queue;   /* gate.sent, gate.awaits_sent or gate.waiting */
    uint64_t id;
    enum flight_state state;
    store_addr_t target;
    uint64_t asked; /* the partition that the last attempt was for */
    uint64_t sent_ns, retry_ns, backoff_ns;
    uint64_t patient_ns;           /* until then an answer is known to be on its way */
    unsigned sends;                /* attempts whose end has not been heard of */
    unsigned tag;                  /* of the last attempt by the mesh; modulo TAGS */
    uint64_t open_tags[TAGS / 64]; /* attempts by the mesh that were not answered */
    bool unknown;                  /* an attempt may have been executed */
    bool near;                     /* the last attempt was to a copy that need not lead */
    bool near_refused;             /* … and one has refused: the leader is asked before another copy is */
    bool busy;                     /* an attempt was answered ST_BUSY */
    bool locked;                   /* the last one was answered ST_LOCKED */
    bool is_hurried;               /* gate_end_patience */
    uint8_t misfit;                /* enum fit */
    bool abandoned;                /* `here` is with a replica, but the request was answered */
    struct op_need need;           /* if it was above the known cluster version when the request came */
    uint64_t version_read;         /* the number of the first read of that version that may refuse it */
    struct buf op;
    struct buf copy; /* of a large op, for one attempt: the mesh or the replica takes it, while op stays for the next */
    size_t body_n;   /* not 0: op was made of the request's body, of so many bytes */
};

/* Does a request fit its table as it is now? */
enum fit {
    FITS,
    KEYS_APART, /* its keys do not lie together any more */
    OTHER_KIND, /* it is for a place, and the table has none, or the other way round */
};

struct aim {
    struct partitioner by;
    struct point at;
    bool found, apart;
};

static inline void unqueue(struct flight *f)
{
    if (link_linked(&f->queue)) link_remove(&f->queue);
}

static inline bool is_await(const struct flight *f) { return f->request->kind == REQUEST_AWAIT; }

static inline bool is_handed_over(struct bytes result) { return result.n == 8 && result.p[0] == 'H'; }
static inline bool is_sealed(struct bytes result) { return result.n == 1 && result.p[0] == 'S'; }

/* ---- gate.c ---- */

void flight_release(struct flight *f);
/* Ends the request. A flight whose replica_request is still with a replica stays until that comes back. */
void flight_finish(struct flight *f, enum status st, struct bytes result, const char *why);
void flight_give_up(struct flight *f, const char *why);
void gate_tick_within(struct gate *g, uint64_t now, uint64_t ns);
/* A leader transfer or a cutover is over in a few milliseconds: a retry does not wait for the regular tick. */
void flight_tick_for_retry(const struct flight *f, uint64_t now);
void flight_dispatch_after(struct flight *f, uint64_t now, uint64_t ns);
void flight_retry_later(struct flight *f, uint64_t now);
/* Where the keys of an op are, in a table that is partitioned so. */
struct aim gate_aim_at(const struct op *op, struct partitioner by);
/* Gives the request back the body that a large op took over, to encode it once more. */
void flight_body_back(struct flight *f);
void flight_encode_op(struct flight *f);
bool flight_find_place(struct flight *f);
bool flight_is_held(const struct flight *f); /* by gate_hold_writes */

/* ---- gate_send.c ---- */

/* Ends an await at its store. If the frame is lost the await ends when its time is over, and its line goes on a moment later than it could. */
void gate_withdraw(struct gate *g, const struct request *r, store_addr_t to, uint64_t partition_id,
                   uint64_t request_id);
/* Is it time for an answer that may be old (LEVEL_AVAILABLE)? A copy here knows of its leader; without one the leader was asked for, in vain. */
bool flight_wants_any_copy(const struct flight *f);
struct replica_request flight_request_here(struct flight *f, uint64_t now);
/* True: the request's table is no more, and it has got its answer. */
bool flight_end_if_gone(struct flight *f);
/* Has its table been changed since its door checked it? */
bool gate_is_outdated(const struct gate *g, const struct request *r);
void flight_dispatch(struct flight *f);

/* ---- gate_answer.c ---- */

void flight_answer_anew(struct flight *f, void (*put)(struct buf *out));
void gate_put_apart(struct buf *out);
void flight_end_other_kind(struct flight *f);
/* The point is in another partition now, unless that was said by a plan that is older than what is known: an answer that comes late
 * does not lead back. */
bool flight_follow(struct flight *f, uint64_t partition_id, uint64_t gained);
void flight_on_outcome(struct flight *f, enum status st, bool maybe, store_addr_t leader, struct bytes result);
/* What a near copy could not answer, the leader is asked. False: he is. */
bool flight_is_near_answer(struct flight *f, enum status st, struct bytes result);
void flight_follow_heir(struct flight *f, struct replica *replica);
void flight_here_done(struct replica_request *q, enum status st, bool maybe, struct bytes result);

/* ---- gate_news.c ---- */

void gate_on_tick(struct env_timer *timer);
void gate_retry_early(struct gate *g);

/* ---- gate_patience.c ---- */

bool flight_outwaits_deadline(const struct flight *f, uint64_t now); /* of one whose deadline has passed */
/* Whether it is a write that has certainly not run, and both its target and its partition's majority are silent. Sending it would
 * only make its outcome unknown. */
bool flight_would_go_into_silence(const struct flight *f);

/* ---- gate_version.c ---- */

#define GATE_VERSION_UNKNOWN \
    "the operation needs a newer cluster version than this node knows of, and the metadata leader did not answer"

/* A version that the cluster has reached. */
uint32_t gate_known_version(const struct gate *g);
/* Its version is 0 if the request may be sent now. */
struct op_need gate_unmet_need(const struct gate *g, const struct request *r);
static inline bool flight_is_too_new(const struct flight *f)
{
    return f->need.version != 0 && f->need.version > gate_known_version(f->gate);
}
/* Asks the metadata leader, unless a read is under way. Its answer decides about the early flights that are too new. */
void gate_read_version(struct gate *g);

#endif
