/* client.h - what a fiber needs to work with files: a data session, and the reason why its last call failed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    every call of blob/ takes a client. A failed call leaves its text in `err`, and in `fault` the detail that a
 *             protocol needs to choose its own error code.
 * Threading:  one fiber at a time, on the shard of its service. */
#ifndef CAIRN_BLOB_CLIENT_H
#define CAIRN_BLOB_CLIENT_H

#include "base/bytes.h"
#include "base/status.h"
#include "data/access/principal.h"

struct arena_budget;
struct blob_service;
struct data_session;

enum blob_fault {
    BLOB_NO_DETAIL,        /* the status says all */
    BLOB_NO_BUCKET,        /* ST_NOT_FOUND */
    BLOB_NO_FILE,          /* ST_NOT_FOUND */
    BLOB_NO_UPLOAD,        /* ST_NOT_FOUND */
    BLOB_NO_PART,          /* ST_NOT_FOUND */
    BLOB_NO_VERSION,       /* ST_NOT_FOUND */
    BLOB_DELETED,          /* ST_NOT_FOUND: the version is a delete marker */
    BLOB_BUCKET_STATE,     /* ST_INVALID: versioning and object lock contradict each other */
    BLOB_NO_LOCKS,         /* ST_INVALID: the bucket has no object lock */
    BLOB_NOT_EMPTY,        /* ST_EXISTS */
    BLOB_IS_DIRECTORY,     /* ST_EXISTS */
    BLOB_NOT_DIRECTORY,    /* ST_EXISTS: a parent is a file */
    BLOB_DENIED_BY_POLICY, /* ST_DENIED */
};

/* Whom a bucket's policy is asked about (files/permit.h). */
struct blob_requester {
    enum {
        REQUESTER_OF_SESSION, /* the session's principal; the node's own work is exempt */
        REQUESTER_NAMED,      /* `principal` */
        REQUESTER_JUDGED,     /* nobody: the front end has asked the policy */
    } kind;
    struct principal principal;
    uint64_t login_id; /* of the user behind the principal, if that is a role; or 0 */
    struct client_origin origin;
};

/* Why a client changes files, which decides the names of a bucket's events (files/events.h). */
enum blob_cause {
    CAUSE_PLAIN,
    CAUSE_FORM,
    CAUSE_COPY,
    CAUSE_MULTIPART,
    CAUSE_TAGGING,
    CAUSE_UNTAGGING,
    CAUSE_ACL,
    CAUSE_LIFECYCLE,
};

struct blob_client {
    struct blob_service *service;
    struct data_session *session;
    struct error err;
    enum blob_fault fault;
    uint32_t table;      /* internal: of the files, once it is known */
    bool has_table;      /* internal */
    unsigned read_flags; /* internal: how the open transaction reads */
    struct blob_requester requester;
    enum blob_cause cause;
    const char *request_id;      /* for events; may be NULL */
    struct arena_budget *budget; /* is charged for events until the commit; may be NULL */
    bool has_entered;            /* internal: see blob_client_enter */
    uint32_t entered_project;    /* internal */
};

/* A principal other than the node's is refused until data_authorize has passed on the client's session. */
void blob_client_open(struct blob_client *c, struct blob_service *service, struct principal principal);
/* The same for a client that may do what the session may. */
void blob_client_fork(struct blob_client *c, struct blob_service *service, const struct data_session *session);
void blob_client_close(struct blob_client *c);

uint64_t blob_wall_ms(const struct blob_client *c); /* by data/clock.h, because locks and expiry depend on it */
void blob_random(const struct blob_client *c, void *out, size_t size);

/* Runs work(arg), which handles so many bytes: on a worker if they are many. */
void blob_compute(struct blob_client *c, size_t bytes, void (*work)(void *arg), void *arg);

/* Sets the fault and the text, and returns the status. */
#define blob_fail(c, st, why, ...) ((c)->fault = (why), error_set(&(c)->err, st, __VA_ARGS__))

#endif
