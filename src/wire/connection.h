/* connection.h - the client connections of the PostgreSQL, MongoDB, CQL and Kafka front ends.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    owns all of a connection but its protocol: the stream, the buffers, back-pressure, its part of the memory budget,
 *             the login time-out, its lifetime, and its end when the node stops. A front end gives a `struct connection_type`.
 *             It either handles a connection's messages in turn, in one fiber (`work`), or begins requests that overlap (`advance`).
 * Ownership:  this module allocates and frees connections. The front end's own struct begins with the `struct connection`.
 * Threading:  the shard's loop. Only connection_wait blocks.
 * Invariants: 1. A connection is freed only when it is closed and has no fiber and no request, and only from the loop or inside
 *                connection_advance. So closing one, which the budget may do inside any call that counts memory, frees nothing.
 *             2. Unread input is bounded by the message that the front end waits for, plus 1 MiB and one read. More may
 *                wait in the intake (intake.h).
 *             3. Borrowed input does not move. */
#ifndef CAIRN_WIRE_CONNECTION_H
#define CAIRN_WIRE_CONNECTION_H

#include "data/backends.h"
#include "wire/budget.h"

enum { ANONYMOUS_MESSAGE_BYTES_MAX = 16 << 10 }; /* for a client that has yet to log in */

/* How far the node is in stopping. */
enum serving_phase {
    SERVING,
    SERVING_DRAINS,     /* for up to stop-grace: open transactions and requests under way may end */
    SERVING_HANDS_OVER, /* for up to a second: its partitions get other leaders */
    SERVING_STOPPED,
};

enum close_cause { CLOSE_ASKED, CLOSE_CLIENT_LEFT, CLOSE_EVICTED, CLOSE_STOPPING };

struct connection;

/* Of the functions, one of `work` and `advance` is required. */
struct connection_type {
    size_t size;               /* of the front end's struct, which is zeroed */
    uint64_t login_timeout_ns; /* until connection_logged_in; 0: none */
    bool is_backend;           /* pg_stat_activity lists it, with no SQL session */
    bool outlives_client;      /* input that has arrived is served although the client has left */
    /* Runs in a fiber when input has arrived or output has drained. Unless the node has stopped, the last run ends with the
     * connection closed, so it can clean up what needs a fiber. */
    void (*work)(struct connection *connection);
    /* Called at the same events, and after a request has made progress. It must not block. */
    void (*advance)(struct connection *connection);
    /* The stream is about to close, and the output is sent first. `why` may be NULL, unless it was evicted. */
    void (*closing)(struct connection *connection, enum close_cause cause, const char *why);
    void (*deinit)(struct connection *connection);
    /* Called every few milliseconds while the node stops, and may close the connection. True: the node should wait for it. */
    bool (*drain)(struct connection *connection);
};

struct front_end {
    const struct connection_type *type;
    void *server;
    uint64_t open_count, accepted_count, adopted_count;
};

/* Those of one shard. The shard initialises the list, and sets the fields above it. */
/* What a client's first message tells of its session. */
struct session_hints {
    struct bytes database, user;
    bool copies_tables; /* it is one of a program's few sessions, each of which keeps a core busy */
};

struct connections {
    struct data *data;
    struct budget_share *budget; /* may be NULL */
    void (*left)(void *ctx);     /* a connection has closed */
    void *ctx;
    struct front_end front_ends[PROTOCOL_COUNT];
    /* For connection_move and connection_note_table. `move` takes the stream if it returns true. NULL: none moves. */
    bool (*move)(void *ctx, const struct session_hints *hints, uint8_t user_hash, enum protocol protocol,
                 struct env_stream *stream, struct bytes input);
    void (*note_table)(void *ctx, struct bytes database, uint32_t table);
    _Atomic unsigned moved_count; /* that have come from other shards, or are on their way; these count it up */
    _Atomic unsigned
        of_user[256]; /* those that connection_move has left here, by a hash of the user; any shard reads it */
    struct list list; /* also closed ones, until they are freed */
    enum serving_phase phase;
};

/* Front ends write `principal` and `output`, and may read the fields above them. */
struct connection {
    struct connections *all;
    struct link link;
    enum protocol protocol;
    const struct connection_type *type;
    struct data *data;          /* of its project: see connection_enter_project */
    void *server;               /* likewise */
    uint64_t number;            /* from 1, among those of its protocol and shard */
    struct env_stream *stream;  /* NULL once it is closed */
    bool is_dropped;            /* it is closed, and no more of its input is to be served */
    bool is_working;            /* it has a fiber for `work` */
    struct list requests;       /* the oldest first */
    struct backend backend;     /* if its type is one */
    struct principal principal; /* a login changes it */
    struct buf output;

    size_t output_sent;    /* not 0 only while the output is being sent in pieces */
    struct intake *intake; /* NULL once it is closed */
    struct buf input;
    struct buf arrived; /* takes the stream's data while the input is borrowed */
    size_t input_at, awaited_bytes;
    bool is_borrowed, was_moved;
    bool is_unproven; /* it is in a project, but still counts for the default one: see connection_claim_project */
    _Atomic unsigned *user_count; /* the one of connections.of_user that counts it; or NULL */
    size_t request_count, request_bytes;
    struct fiber *waiter;
    struct budget_holder holder;
    struct env_timer timer; /* while it is open, the login time-out; then, to free it from the loop */
    enum serving_phase opened_in;
    uint64_t quiet_since_ns; /* see connection_close_when_quiet; 0: it is not quiet */
};

/* Part of a request that `advance` has begun. It keeps the connection from being freed. */
struct connection_request {
    struct link link;
    struct connection *connection;
    size_t bytes;
    enum serving_phase began_in;
};

/* ---- for the shard ---- */

/* Takes over the stream, with the bytes read so far. */
void connections_accept(struct connections *all, enum protocol protocol, struct env_stream *stream, struct bytes first);
/* The same, of one that another shard has accepted and given to `move`. */
void connections_adopt(struct connections *all, enum protocol protocol, struct env_stream *stream, struct bytes input);
/* Closes the newest connection, and tells its client why. False if there is none. */
bool connections_evict(struct connections *all, const char *why);
/* Begins or continues a phase of stopping. Returns how many connections are still to be waited for. */
size_t connections_drain(struct connections *all, enum serving_phase phase);
void connections_close_project(struct connections *all, const struct data *data);
/* Closes every connection. Those that have work under way are freed when it ends; free the servers after that. */
void connections_stop(struct connections *all);

/* ---- for front ends ---- */

/* Call it whenever a login has changed `principal`, and before that is used. It sets `data` and `server` to those of the principal's
 * project. A connection leaves only the default project, and must by then keep nothing of that one's server. After an error the
 * principal is nobody, so a front end must close the connection if the default project needs no login. */
enum status connection_enter_project(struct connection *connection, struct error *err);
/* The same for a front end that needs the project's server before the login. The connection takes none of the project's places until
 * connection_take_place, which follows the login. That fails with ST_OVERLOADED, and the connection must then be closed. */
enum status connection_claim_project(struct connection *connection, struct error *err);
enum status connection_take_place(struct connection *connection, struct principal principal, struct error *err);
void connection_logged_in(struct connection *connection);
/* Before a session begins: hands the client to the shard that suits it best, if that is another one and has room.
 * There it begins again with `message`, which is the borrowed one. True: here it is closed. */
bool connection_move(struct connection *connection, const struct session_hints *hints, struct bytes message);
/* Once a session has begun, so that later connections can be moved without a look-up. */
void connection_note_table(struct connection *connection, struct bytes database, uint32_t table);
/* Fine if it is closed already. */
void connection_close(struct connection *connection, enum close_cause cause, const char *why);

/* The input that has not been consumed. Unless it is borrowed, it is valid until the caller blocks or consumes some. */
struct bytes connection_input(const struct connection *connection);
/* Does the input hold so many bytes? If not, they will be read however many they are. Unless it held them already, borrowed
 * bytes are given back, and the input may move. */
bool connection_await(struct connection *connection, size_t size);
void connection_consume(struct connection *connection, size_t size);
/* Consumes them too, but they stay in place until connection_await gives them back or `work` returns. */
void connection_borrow(struct connection *connection, size_t size);
void connection_put_back(struct connection *connection, struct bytes message); /* it becomes the next input */

/* These three drop the bytes if the connection is closed. The first bypasses `output`, which must be empty. */
void connection_write(struct connection *connection, struct bytes data);
void connection_flush(struct connection *connection);
/* Sends the next `size` bytes of the output. Returns false, and sends nothing, if no more than that is left. */
bool connection_flush_piece(struct connection *connection, size_t size);
size_t connection_unsent_bytes(const struct connection *connection); /* written, and not yet taken by the kernel */
/* A client that does not read its answers is not to be served until it does. */
bool connection_is_backed_up(const struct connection *connection);

void connection_wake(struct connection *connection); /* has `work` run, or ends its wait */
/* For one fiber at a time. Ends early if the connection closes or is woken. */
void connection_wait(struct connection *connection, uint64_t ns);

/* With `advance`. A request's `bytes` count toward the budget. */
bool connection_has_room(const struct connection *connection, size_t requests_max);
void connection_request_begin(struct connection_request *request, struct connection *connection, size_t bytes);
void connection_request_resize(struct connection_request *request, size_t bytes);
void connection_request_end(struct connection_request *request); /* outside `advance`, the next call must follow */
void connection_advance(struct connection *connection);          /* may free it */

/* For `drain`. */
bool connection_is_finishing(const struct connection *connection); /* it has a request from before this phase */
/* Closes it once those requests have been answered, and the client has had time to read the answers. Returns true until then. */
bool connection_close_when_quiet(struct connection *connection);

#endif
