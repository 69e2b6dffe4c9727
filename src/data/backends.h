/* backends.h - the clients of all protocols but PostgreSQL's, and their requests, for SQL to list and to stop.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a backend is a row of pg_stat_activity: a connection, or a MongoDB transaction, which outlives connections. Its
 *            requests name the data sessions that they use, which tells whose a lock is and what a cancel interrupts.
 * Ownership: front ends embed both structs. A request may outlive its backend, or run on another shard: it is then still found
 *            by the process id. A backend that was opened without `data` is not listed, and nor are its requests.
 * Threading: the shard's loop. Nothing blocks. */
#ifndef CAIRN_DATA_BACKENDS_H
#define CAIRN_DATA_BACKENDS_H

#include "data/data.h"
#include "data/request_kinds.h"

/* A process id is seven bits of the node's id, then this bit unless it is a SQL session's, then a number of the node's. */
#define BACKEND_ID_BIT (1u << 23)

struct backend;
struct backends;

enum backend_state { BACKEND_IDLE, BACKEND_IDLE_IN_TRANSACTION, BACKEND_ACTIVE };

/* What a backend is doing. The texts are valid until the loop goes on. */
struct backend_view {
    uint32_t process_id;
    enum protocol protocol;
    bool is_transaction;
    const char *user; /* NULL: none */
    const char *peer, *application, *request;
    enum backend_state state;
    bool waits_for_lock, waits_for_data;
    uint64_t began_ns, request_began_ns; /* the second is 0 before any request */
    char scratch[64];                    /* for `look` to make a text in */
};

/* Of the answers of a backend's requests, on all shards, the greatest counts. */
enum signal_outcome { SIGNAL_NOT_FOUND, SIGNAL_IDLE, SIGNAL_CANNOT_CANCEL, SIGNAL_DELIVERED };

struct backend_type {
    void (*terminate)(struct backend *backend); /* after its requests were cancelled. It may close the backend */
    /* These two may be NULL. They are for what a front end does without a struct backend_request. */
    void (*look)(const struct backend *backend, struct backend_view *view);
    enum signal_outcome (*cancel)(struct backend *backend);
};

struct backend {
    struct backends *all; /* NULL: it is not listed */
    const struct backend_type *type;
    uint32_t process_id;
    enum protocol protocol;
    const struct principal *principal; /* the front end's. NULL: each request logs in */
    char peer[64];
    uint64_t began_ns, last_began_ns;
    struct counted_kind *last;
    struct list requests; /* the oldest first */
};

enum session_use {
    USE_LOCKS = 1,   /* the sessions' locks are this backend's */
    USE_CANCELS = 2, /* the request fails truthfully if they are cancelled */
};

struct backend_request {
    struct link link;
    struct backends *all;    /* NULL: it is not listed */
    struct backend *backend; /* NULL: it is gone, or on another shard */
    uint32_t process_id;
    struct counted_kind *kind; /* NULL: it has not been described */
    uint64_t began_ns;
    struct data_session *sessions[2];
    unsigned use;
    bool cancelled;
    /* The front end sets these two when the request waits on purpose, as for new records. That time is not counted. */
    bool waits_for_data;
    uint64_t waited_ns;
};

/* ---- for front ends ---- */

void backend_open(struct backend *backend, struct data *data, const struct backend_type *type, enum protocol protocol,
                  const struct principal *principal, const char *peer);
void backend_close(struct backend *backend); /* fine if it is zeroed, or closed already */

void backend_request_begin(struct backend_request *request, struct backend *backend);
/* The same for a part of a request that is counted elsewhere. Neither reads a clock. */
void backend_request_join(struct backend_request *request, struct backend *backend);
void backend_request_visit(struct backend_request *request, struct data *data, uint32_t process_id);
/* The text must hold no value or secret of the client's. The current fiber works for the principal's share from here on. */
void backend_request_describe(struct backend_request *request, enum protocol protocol, struct principal principal,
                              struct bytes text);
/* Names the sessions that it uses from now on; either may be NULL. An earlier cancel applies to them again. */
void backend_request_use(struct backend_request *request, struct data_session *first, struct data_session *second,
                         unsigned use);
void backend_request_release(struct backend_request *request); /* before the sessions are closed or lent to another */
/* Notes its error's code for the record, before its end. The code must hold no text of the client's. */
void backend_request_fail(const struct backend_request *request, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* As for SQL, only a request that has succeeded is to be counted. Fine if it is zeroed, or has ended already. */
void backend_request_end(struct backend_request *request, bool counts);

/* For a path that has no time to describe requests: it finds their kind by a key of its own. NULL: add it. */
struct counted_kind *backends_use_kind(struct backends *all, uint64_t key);
struct counted_kind *backends_add_kind(struct backends *all, uint64_t key, enum protocol protocol,
                                       struct principal principal, struct bytes text);
void backends_count(struct backends *all, struct counted_kind *kind, const char *error_code,
                    uint64_t took_ns); /* NULL: success */

/* As data_submit, for a request of the backend, which may be NULL. An MSET can't be cancelled while it shares a commit. */
void data_submit_for(struct data *d, struct request *r, struct backend *backend, unsigned use);

/* ---- for SQL ---- */

void backends_each(struct data *data, void (*each)(void *ctx, const struct backend_view *view), void *ctx);
void backends_each_session(struct data *data,
                           void (*each)(void *ctx, uint32_t process_id, const struct data_session *session), void *ctx);
enum signal_outcome backends_signal(struct data *data, uint32_t process_id, bool terminate);
struct request_kinds *backends_kinds(struct data *data);
uint64_t backends_query_id(enum protocol protocol, struct bytes text);
int64_t backends_unix_us(struct data *data, uint64_t ns); /* a view's time by the wall clock */

/* ---- for data.c ---- */

struct backends *backends_new(struct data *data);
void backends_free(struct backends *all); /* all backends are closed */

#endif
