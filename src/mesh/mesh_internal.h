/* mesh_internal.h - what the files of the mesh share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * mesh.c        the mesh of a shard: sending, routing to a shard, peers, figures
 * mesh_frame.c  frames as bytes (pure)
 * mesh_peer.c   outgoing connections
 * mesh_conn.c   incoming connections and their moves, answers to calls
 * mesh_return.c messages that go back on an incoming connection
 * mesh_fate.c   frames that have arrived: delivered, or disturbed by a test
 * mesh_call.c   calls: one frame there, one answer back
 * mesh_local.c  mailboxes between the shards of the process */
#ifndef CAIRN_MESH_MESH_INTERNAL_H
#define CAIRN_MESH_MESH_INTERNAL_H

#include "base/large.h"
#include "base/list.h"
#include "base/map.h"
#include "env/env.h"
#include "mesh/mesh.h"
#include "mesh/mesh_frame.h"
#include "mesh/mesh_move.h"

enum {
    MESH_ADDRESS_MAX = 256,
    MESH_SLICE_BYTES = 256 * 1024,      /* given to the stream at once … */
    MESH_BULK_TURN_BYTES = 1024 * 1024, /* … and, of the bulk lane, in one go, before urgent ones are looked at again */
    MESH_BUNDLED_BYTES = 4 * 1024,      /* a larger message has a frame of its own */
    MESH_BUNDLE_BYTES = 32 * 1024,
    MESH_BATCHES_KEPT = 4, /* empty ones, per mailbox */
};
#define MESH_CONNECT_NS       (5 * NS_PER_S)    /* to connect, then to greet */
#define MESH_BACKOFF_MIN_NS   (100 * NS_PER_MS) /* the delay is random between half of it and all of it */
#define MESH_STARTING_NS      (30 * NS_PER_S)   /* for so long after a peer's start the delay does not grow */
#define MESH_BACKOFF_MAX_NS   (2 * NS_PER_S)
#define MESH_MISMATCH_WAIT_NS (30 * NS_PER_S)
#define MESH_MISDIRECTED_MAX  40u /* attempts, about a minute: a name may lead to another member while DNS is stale */
#define MESH_OTHER_NODE       " wants node "  /* in the refusal of such a member (mesh_hello_check) */
#define MESH_UNUSED_NS        (30 * NS_PER_S) /* an outgoing connection without a message is closed … */
#define MESH_IDLE_NS          (60 * NS_PER_S) /* … so an incoming one without a byte is dead */

/* An outgoing connection of one lane.
 *
 *   IDLE --first message--> CONNECTING --connected--> GREETING --their hello--> READY
 *     ^                          |                        |                       |
 *     |                          +------ link_fail -------+-----------------------+
 *     |                                     v
 *     +-- nothing queued, bulk or unused --- WAITING --timer--> CONNECTING
 *     +-- unused --- READY
 *
 * A return link has only the states GREETING, READY and LEAVING (mesh_return.c). */
enum link_state { LINK_IDLE, LINK_CONNECTING, LINK_GREETING, LINK_READY, LINK_WAITING, LINK_LEAVING };

/* A body that is sent from where it lies. release is NULL: it has to be copied, or was taken over. */
struct mesh_body {
    struct bytes bytes;
    void (*release)(void *owner);
    void *owner;
    struct buf *whole; /* not NULL: the bytes may be taken with it (large_put) */
};
static inline void mesh_body_release(struct mesh_body *b)
{
    if (b->release != NULL) b->release(b->owner);
    b->release = NULL;
}

/* A piece of a queue: frames in `own`; if there is a body, it belongs to the last of them. */
struct mesh_part {
    struct link link;
    struct buf own;
    struct mesh_body body;
    size_t sent; /* of own, then of the body */
    uint64_t frames;
    size_t result_bytes; /* held of mesh_options.results */
};

static inline void mesh_count_result(const struct mesh_options *o, size_t *held, uint8_t kind, size_t bytes)
{
    if (kind == MESH_REPLY && bytes > LARGE_MIN) quota_add(o->results, held, bytes);
}

struct mesh_link {
    struct mesh_peer *peer;
    enum mesh_lane lane;
    enum link_state state;
    struct env_stream *stream; /* CONNECTING, GREETING, READY */
    struct env_timer timer;    /* of the state: give up, try again, ping */
    struct mesh_cutter in;
    struct list out;         /* parts not yet given to the stream */
    struct mesh_part *spare; /* an empty one */
    size_t out_bytes;        /* in them */
    uint64_t out_frames;
    size_t
        open_bytes; /* not 0: the size of the last frame in `out`, which has no checksum yet and can take more messages */
    struct link dirty; /* in mesh.dirty: to be written at the end of the turn */
    uint64_t backoff_ns;
    unsigned failures;    /* in a row */
    unsigned misdirected; /* of these, the attempts that reached another member */
    uint64_t tick_ns;     /* last tick of the ping timer */
    uint64_t alive_ns;    /* last sign of life: hello, pong; bulk: the queue shrank */
    uint64_t ready_ns;    /* when it became READY */
    uint64_t ping_ns;     /* when a ping was sent while none was out */
    unsigned pings_out;   /* unanswered */
    bool used;            /* since the last ping */
    bool was_refused;     /* by the peer, since it was last READY */
    uint64_t used_ns;     /* last message */
    size_t tick_queued;
    struct mesh_conn *returned; /* reads the messages that come back on the stream; may be NULL */
    struct mesh_conn *lender;   /* of a return link: it owns the stream */
    uint64_t turn;              /* of a return link: the number of its last MESH_TURN */
};

/* An incoming connection, or the incoming direction of a link's. */
struct mesh_conn {
    struct mesh *mesh;
    struct link link; /* in mesh.conns */
    uint64_t id;      /* of a call: its key in mesh.conns_by_id; else 0 */
    struct env_stream *stream;
    struct env_timer timer; /* no hello, or nothing any more */
    struct mesh_cutter in;
    size_t magic_seen; /* bytes of MESH_MAGIC that have come */
    bool greeted;
    bool asked;    /* a call: its one frame has come */
    bool answered; /* a call: so has the answer; the caller closes, else the timer does */
    struct mesh_hello hello;
    uint64_t frames, bytes; /* since they were last added to the peer's figures */
    uint64_t heard_ns;
    uint16_t favourite;             /* the shard that gets most messages, by Boyer and Moore's majority vote */
    unsigned lead;                  /* its lead, up to MOVE_LEAD */
    struct detached_stream *moving; /* in place of `stream`, between two shards */
    uint64_t kept;                  /* messages for this shard, since a return link was last considered */
    struct mesh_link *back;         /* the return link that borrows the stream; may be NULL */
    struct mesh_link *lender;       /* not NULL: that link owns the stream, and gives this the frames that come back */
};

struct mesh_peer {
    bool other_cluster; /* mesh_peer_stats */
    struct mesh *mesh;
    uint64_t node_id;
    char address[MESH_ADDRESS_MAX];
    struct incarnation known; /* the latest that is known of it */
    struct mesh_link links[MESH_LANES];
    struct mesh_hello hello; /* its answer on the urgent link */
    struct map returns;      /* its shard → the return link to that shard */
    uint16_t shard_count;    /* its own, while there are return links */
    bool has_lost_return;    /* since mended_ns */
    uint64_t starts_until_ns;
    uint64_t rtt_ns, pings, pongs;
    uint64_t shortest_rtt_ns;     /* see mesh_distance.h; 0: not known */
    uint64_t broke_ns, mended_ns; /* see mesh_silence.h */
    uint64_t sent_frames, sent_bytes, dropped_frames, received_frames, received_bytes, reconnects;
};

/* What frame->conn points at. */
struct mesh_handle {
    struct link link; /* in mesh.holds if held */
    bool held;
    uint16_t shard;   /* that owns the connection */
    uint64_t conn_id; /* there */
};

struct mesh_mailbox; /* from this shard to another, per lane */

struct mesh {
    uint64_t mistaken_for, mistaken_ns; /* mesh_mistaken_for, and when that last happened */
    uint64_t broke_ns, mended_ns;       /* the latest of all peers */
    uint64_t restarted_ns;              /* see mesh_silence.h */
    struct mesh_options o;
    uint16_t cluster_version; /* 0: not known yet */
    struct lineage lineage;
    char key[MESH_KEY_BYTES + 1];
    bool check_local; /* simulated: local frames are encoded and decoded in full */
    struct map peers; /* node id → mesh_peer */
    struct list conns;
    struct map conns_by_id; /* those of calls */
    uint64_t conn_id;
    uint64_t turns;                 /* numbers each MESH_TURN */
    const struct mesh_mover *mover; /* NULL: connections stay */
    struct list calls;
    size_t calls_count;
    struct list holds;
    size_t holds_count;
    struct list delayed; /* frames; a test's */
    size_t delayed_count;
    struct mesh **all;          /* [shard_count]; NULL until linked */
    struct mesh_mailbox *boxes; /* [shard_count * MESH_LANES] */
    struct env_task flush;
    struct list dirty[MESH_LANES];       /* links */
    struct list dirty_boxes[MESH_LANES]; /* mailboxes */
    struct mesh_stats stats;
};

/* mesh.c */
void mesh_flush_later(struct mesh *m);
uint16_t mesh_endpoint_shard(uint16_t endpoint, uint16_t shard_count);
/* The shard of this process that an endpoint is on; false if there is no such shard. */
bool mesh_shard_of(const struct mesh *m, uint16_t endpoint, uint16_t *out);
void mesh_deliver(struct mesh *m, const struct mesh_frame *f); /* on the shard it is for */
void mesh_magic_put(const struct mesh *m, struct buf *out);    /* how an outgoing connection begins */
void mesh_hello_of(const struct mesh *m, uint8_t lane, uint64_t to_node, struct mesh_hello *out);
enum status mesh_check_peer(const struct mesh *m, const struct mesh_hello *mine, const struct mesh_hello *theirs,
                            const char *address, struct error *err);

/* mesh_peer.c */
struct mesh_peer *mesh_peer_new(struct mesh *m, uint64_t node_id, const char *address);
void mesh_peer_is_starting(struct mesh_peer *p); /* so it will take connections as soon as its stores are open */
void mesh_peer_free(struct mesh_peer *p);
void mesh_peer_reset(struct mesh_peer *p, const char *why); /* drops the connections; the next message opens new ones */
/* Takes the body over (and sets its release to NULL) if it sends it from where it lies. */
enum status mesh_link_send(struct mesh_link *l, uint16_t endpoint, uint8_t kind, struct bytes head,
                           struct mesh_body *body);
size_t mesh_link_queued(const struct mesh_link *l);
void mesh_link_write(struct mesh_link *l);
void mesh_link_init(struct mesh_link *l, struct mesh_peer *p, enum mesh_lane lane);
void mesh_link_deinit(struct mesh_link *l);
void mesh_link_use(struct mesh_link *l); /* keeps it open, or opens it */
void mesh_link_ready(struct mesh_link *l);
void mesh_link_fail(struct mesh_link *l, const char *why);
void mesh_link_hand_over(struct mesh_link *from, struct mesh_link *to); /* its queue, of which nothing is sent yet */
void mesh_link_answer_ping(struct mesh_link *l, struct bytes ping);
void mesh_link_on_pong(struct mesh_link *l, struct bytes body);

/* Does the peer's lineage continue what the catalog says of it? If not, the text says why, and whether for ever. */
enum mesh_refusal mesh_admit(struct mesh *m, uint64_t node_id, const struct lineage *l, const char *where, char *why,
                             size_t max);

/* mesh_conn.c */
void mesh_conns_fence(struct mesh *m, uint64_t node_id, struct incarnation known);
void mesh_conns_free(struct mesh *m);
void mesh_conn_answer(struct mesh *m, uint64_t conn_id, uint8_t kind, struct bytes body);
void mesh_conn_end(struct mesh_conn *c);                   /* if it borrows its stream, the lender fails too */
bool mesh_conn_on_frame(void *conn, struct mesh_frame *f); /* false: the connection is gone */
/* Sets own->returned, for messages from that shard of the peer. False: the peer is no longer admitted. */
bool mesh_conn_borrow(struct mesh_link *own, uint16_t shard);
void mesh_conn_give_back(struct mesh_conn *c); /* frees it, and leaves the stream open */

/* mesh_return.c */
struct mesh_link *mesh_link_for(struct mesh_peer *p, enum mesh_lane lane, uint16_t endpoint);
void mesh_return_consider(struct mesh_conn *c);   /* after each read */
void mesh_return_leave(struct mesh_link *back);   /* begins to, unless the stream is full or the link not READY */
void mesh_return_give_up(struct mesh_link *back); /* frees it; the own link gets what it holds */
void mesh_return_lost(struct mesh_link *back);    /* frees it, as its connection ends */
void mesh_turn_answer(struct mesh *m, const struct mesh_frame *ask);
/* These two return false if the caller must close the connection. */
bool mesh_turn_arrived(struct mesh_conn *c, struct mesh_frame *f);
bool mesh_turn_came_back(struct mesh_link *own, struct bytes body);

/* mesh_fate.c */
void mesh_arrived(struct mesh *m, const struct mesh_frame *f, enum mesh_lane lane); /* its endpoint is known */
void mesh_delayed_free(struct mesh *m);

/* mesh_call.c */
void mesh_calls_free(struct mesh *m);

/* mesh_local.c */
void mesh_local_init(struct mesh *m);
void mesh_local_deinit(struct mesh *m);
/* Puts a frame into the mailbox of a shard (this one included). f gives kind, endpoint, sender, conn; the body is head
 * and then body. ST_OVERLOADED. */
enum status mesh_local_put(struct mesh *m, uint16_t shard, enum mesh_lane lane, const struct mesh_frame *f,
                           struct bytes head, struct bytes body);
void mesh_local_flush(struct mesh *m, enum mesh_lane lane);

#endif
