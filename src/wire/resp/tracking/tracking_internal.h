/* tracking_internal.h - what the files of client tracking share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A command's *position* is the value that resp_conn.answered has once its reply is in the output. */
#ifndef CAIRN_WIRE_RESP_TRACKING_TRACKING_INTERNAL_H
#define CAIRN_WIRE_RESP_TRACKING_TRACKING_INTERNAL_H

#include "router/key_feed.h"
#include "wire/resp/tracking/tracking.h"

#define BACKLOG_BYTES_MAX (4u << 20) /* of a tracker's notes, and of its outbox; beyond that it drops everything */
#define CHANGE_BUCKETS    4096u

/* Of one front end. */
struct tracking {
    struct map trackers;  /* by client id */
    struct map targets;   /* the connections that some REDIRECT has named, by id */
    struct map tables;    /* struct tracked_table, by id */
    struct map interests; /* by tracked_key.hash: the first of those in that key */
    struct list by_age;   /* all interests, the least recently used first */
    size_t interest_count, interest_bytes;
    uint64_t seed;
    uint64_t epoch;                       /* of the catalog at the last tick */
    uint64_t change_count;                /* of all that the feeds have reported */
    uint64_t last_loss;                   /* change_count after it */
    uint64_t last_change[CHANGE_BUCKETS]; /* change_count after the last change of a key, by its hash */
};

struct tracked_table {
    struct resp_door *door;
    uint32_t id;
    struct key_feed *feed;
    struct map readers, broadcasters; /* the trackers that follow it, without and with BCAST, by client id */
    uint64_t used_ns;
    bool is_awaited; /* some command is held until its feed has started */
};

struct tracking_mode {
    bool broadcasts, opts_in, opts_out, hides_own_writes;
    uint64_t redirect; /* a client id; 0: none */
};

/* Invalidations that are due. */
struct outbox {
    bool drops_all;
    struct buf keys; /* for each: whether it joins the message of the one before (u8), and its name (lp) */
    size_t last_at;  /* where the last name begins */
};

/* Of a connection that tracks. */
struct tracker {
    struct resp_conn *conn;
    struct tracking_mode mode;
    struct row_tree prefixes; /* none begins with another */
    size_t prefix_bytes;
    bool said_caching; /* CLIENT CACHING, for the next command */
    bool covers_command;
    uint64_t changes_before_command; /* tracking.change_count when it began */
    bool is_empty;                   /* it has read nothing since it was told to drop everything */

    struct map interests; /* by tracked_key.hash */
    struct buf notes;     /* what waits for replies, in the order of positions */
    size_t notes_at;
    uint64_t last_use;                       /* the position of its last command on keys */
    uint64_t drops_all_at;                   /* a position; 0: none */
    struct map own_writes, older_own_writes; /* hashes of a key and its writer that no feed has reported yet */

    struct outbox outbox;
    bool is_redirecting; /* a round is under way */
    bool redirect_is_broken;
    size_t counted_bytes; /* in resp_conn.subscribed_bytes */
};

struct tracked_key {
    uint64_t hash; /* of its table and name */
    struct bytes name;
};

static inline struct tracked_key tracked_key(const struct tracking *all, uint32_t table, struct bytes name)
{
    return (struct tracked_key){hash64(name, all->seed + table), name};
}

static inline bool has_prefix(struct bytes text, struct bytes prefix)
{
    return text.n >= prefix.n && bytes_equal(bytes_of(text.p, prefix.n), prefix);
}

static inline uint64_t last_position(const struct resp_conn *c) { return c->answered + c->pending_count; }

/* ---- tracking.c ---- */

struct tracking *tracking_of(struct resp_door *d); /* makes it if need be */
struct tracker *tracker_find(const struct resp_door *d, uint64_t client_id);

/* ---- tables.c ---- */

/* Starts the feed of the connection's table, and for BCAST those of all databases. False: the connection is woken when it has started. */
bool tables_prepare(struct resp_conn *c, bool broadcasts);
bool tables_follow(struct tracker *t, uint32_t table);          /* false: its changes can't be reported */
bool tables_begin_following(struct tracker *t, uint32_t table); /* false also if it did so already */
void tables_follow_all(struct tracker *t);                      /* those that tables_prepare starts */
void tables_leave_all(struct tracker *t);
void tables_free(struct tracking *all);

/* ---- interests.c ---- */

const struct row_node *interest_prefix(const struct tracker *t, struct bytes name); /* of BCAST; NULL: none fits */
/* The connection's last command uses the key. */
void interest_read(struct tracker *t, struct tracked_key key);
void interest_write(struct tracker *t, struct tracked_key key, bool may_block);
void interest_wrote(struct tracker *t, struct tracked_key key, uint64_t writer);
void interest_invalidate(struct tracker *t, struct tracked_key key);
void interests_changed(struct tracked_table *table, struct written_key written);
void interests_drop_all(struct tracker *t); /* and tells the client to */
void interests_settle(struct tracker *t);   /* does what has waited for the replies that are in the output */
void interests_clear(struct tracker *t);

/* ---- outbox.c ---- */

void outbox_add_key(struct tracker *t, struct bytes key);
void outbox_drop_all(struct tracker *t);
void outbox_send(struct tracker *t);

#endif
