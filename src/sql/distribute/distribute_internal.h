/* distribute_internal.h - the messages and the state of distributed queries. See docs/internals/distributed-queries.md.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DISTRIBUTE_DISTRIBUTE_INTERNAL_H
#define CAIRN_SQL_DISTRIBUTE_DISTRIBUTE_INTERNAL_H

#include "base/map.h"
#include "data/data.h"
#include "sql/distribute/plan_bytes.h"
#include "sql/distribute/service.h"
#include "sql/distribute/team.h"
#include "sql/exec/distribution.h"
#include "sql/exec/spill.h"

#define WORKERS_MAX       64
#define SHARE_OF_DATABASE 1 /* the id of the share of the database's table; any other is a colocation group's oid */
#define NO_EXCHANGE       UINT32_MAX
#define ALIVE_NS          (2 * NS_PER_S)

/* ---- service.c: messages ---- */

struct gather;
struct inbox;
struct outbox;

enum message_kind {
    /* From the gather to a worker. The first three are repeated until MESSAGE_DONE comes back. */
    MESSAGE_HELLO,  /* answer: plan_bytes_version u64, shards u16 */
    MESSAGE_START,  /* see task.c */
    MESSAGE_REPORT, /* answer: notices lp, and for each operator struct operator_counts as varints */
    MESSAGE_ALIVE,  /* after a worker has moved, the body has the addresses of all */
    MESSAGE_STOP,
    /* From the consumer of an exchange to a producer. */
    MESSAGE_PULL,    /* asks for frame `sequence`, and so acknowledges the one before; see also wanted_keys.c */
    MESSAGE_STARVED, /* the same, repeated by a consumer that can't go on without it */
    MESSAGE_CLOSE,
    /* Answers. They repeat the header of the request. */
    MESSAGE_DONE,
    MESSAGE_ROWS, /* those for the gather end with the task's struct request_work so far, each count a u64 */
    MESSAGE_LAST_ROWS,
    MESSAGE_BUSY,
    MESSAGE_FAILED, /* SQLSTATE, message, detail, hint and context, each lp; empty: there is no such task */
    MESSAGE_SURVEY, /* a request to any shard: see survey.c */
    /* See team.c, and for the last three team_links.c. */
    MESSAGE_TEAM_INVITE,
    MESSAGE_TEAM_ACCEPT,
    MESSAGE_TEAM_ORDER,
    MESSAGE_TEAM_ALIVE,
    MESSAGE_TEAM_WELL,
    MESSAGE_TEAM_FAILED, /* as MESSAGE_FAILED */
    MESSAGE_TEAM_END,
    MESSAGE_TEAM_FRAME,
    MESSAGE_TEAM_TAKEN,
    MESSAGE_TEAM_MISSING,
    MESSAGE_KINDS
};

struct worker_address {
    uint64_t node_id;
    uint16_t shard;
};

static inline bool worker_address_equal(struct worker_address a, struct worker_address b)
{
    return a.node_id == b.node_id && a.shard == b.shard;
}

struct message {
    enum message_kind kind;
    uint64_t query_id;
    uint32_t exchange; /* its plan.number, or NO_EXCHANGE */
    uint16_t consumer, producer;
    uint32_t sequence;
    struct bytes body;
    struct worker_address peer; /* where it goes, or where it came from */
};

/* Gets the answers for one exchange of one query. */
struct listener {
    uint64_t query_id;
    uint32_t exchange;
    void (*receive)(struct listener *listener, const struct message *message);
    uint16_t consumer;
};

struct team_offer {
    bool (*run)(void *ctx, struct team *team, struct bytes order, struct sql_error *err); /* NULL: there is none */
    void *ctx;
};

struct query_service {
    struct sql_engine *engine;
    struct data *data;
    struct mesh *mesh;
    uint16_t shard_count;
    uint64_t version; /* plan_bytes_version */
    struct map tasks, listeners, teams;
    struct map readings; /* of the record, by their request's query_id */
    struct team_offer team_offers[TEAM_WORKS];
    struct env_worker *worker; /* on which the stages compute */
    void (*respond)(struct sql_engine *engine, struct bytes question, struct buf *answer); /* to a survey */
};

uint64_t service_clock_ns(const struct query_service *service);
uint64_t service_node_id(const struct query_service *service);
bool service_node_is_up(const struct query_service *service, uint64_t node_id);
void service_send(struct query_service *service, const struct message *message); /* it may be lost */
void service_answer(struct query_service *service, const struct message *request, enum message_kind kind,
                    struct bytes body);
void service_answer_failure(struct query_service *service, const struct message *request,
                            const struct sql_error *error);
void service_answer_error(struct query_service *service, const struct message *request, enum message_kind kind,
                          const struct sql_error *error);
void service_listen(struct query_service *service, struct listener *listener);
void service_stop_listening(struct query_service *service, const struct listener *listener);
void survey_deliver(struct query_service *service, const struct message *request);
void record_survey_deliver(struct query_service *service, const struct message *request);
void team_deliver(struct query_service *service, const struct message *message);
/* Fills the error from a MESSAGE_FAILED. */
void failure_of(const struct message *message, struct sql_error *out);
bool fail_node_lost(uint64_t node_id, struct sql_error *err);

/* ---- assignment.c: which workers there are, and what each reads ---- */

/* A piece is a range of a Cairn table's keys, up to the next piece; or a split of a source. */
struct piece {
    struct bytes bytes; /* the first key, or the split */
    uint64_t node_id;   /* where it is best read; 0: anywhere */
    bool needed;        /* the plan may read it */
    uint16_t worker;
    uint16_t
        rank; /* not 0: it is one of a table's pieces within one partition, and this is its place among those of its node */
};

struct share {
    bool of_source;
    uint32_t id; /* for a source, its plan.number */
    struct piece *pieces;
    size_t piece_count;
};

struct node_offer {
    uint64_t node_id;
    uint16_t shard_count; /* 0: it takes no part */
};

struct assignment {
    struct share *shares;
    size_t share_count;
    bool has_sources;
    bool is_repeatable; /* a lost worker starts again elsewhere: see repeat.c */
    uint32_t moves;
    struct worker_address workers[WORKERS_MAX];
    size_t worker_count;
};

uint32_t share_id_of(const struct scan *scan);
/* Finds the pieces of all shared scans and sources below the gather. */
bool assignment_list(struct exec_operator *gather, const struct plan *plan, struct arena *arena,
                     struct assignment *out);
/* The nodes that should be asked to take part: at most WORKERS_MAX. */
size_t assignment_nodes(const struct assignment *assignment, struct query_service *service, bool all_nodes,
                        struct node_offer *out);
void assignment_deal(struct assignment *assignment, const struct node_offer *nodes, size_t node_count, uint64_t seed);
void assignment_put(const struct assignment *assignment, size_t worker, struct buf *out); /* of splits, only its own */
bool assignment_get(struct reader *in, struct arena *arena, struct assignment *out);      /* points into the input */
const struct share *assignment_share(const struct assignment *assignment, bool of_source, uint32_t id);

void assignment_put_workers(const struct assignment *assignment, struct buf *out);
bool assignment_get_workers(struct reader *in, struct assignment *out);

/* ---- alignment.c ---- */

/* After assignment_deal: divides the tables that the operators below the gather name as `aligned` at the same values. */
bool assignment_align(struct exec_operator *gather, struct arena *arena, struct assignment *assignment);

/* ---- repeat.c: lost workers ---- */

bool plan_is_repeatable(const struct plan *gather);
void assignment_move_worker(struct assignment *assignment, size_t worker, uint64_t own_node_id);
/* The operator's error is that of a worker, or says that one was lost. Returns false. */
bool fail_for_worker(struct exec_operator *op);

/* ---- task.c: one worker's part of a query ---- */

struct task {
    struct query_service *service;
    uint64_t query_id;
    size_t references; /* the service's, and one for each fiber */
    struct buf start;  /* the message, into which the rest points */
    struct session_setup setup;
    struct assignment assignment;
    uint16_t worker;
    struct shipped_plan shipped;
    struct outbox **outboxes;       /* by plan.number; NULL but for exchanges */
    struct operator_counts *counts; /* the same; NULL unless they are wanted */
    struct request_work work;       /* of its fibers that have ended */
    struct buf notices;
    struct env_timer expiry;
    bool failed;
    struct sql_error error;
};

void task_deliver(struct query_service *service, const struct message *message);
void task_stop(struct task *task);
void task_unref(struct task *task);

/* ---- outbox.c: runs the input of an exchange on one worker, and keeps its rows for the consumers ---- */

struct outbox *outbox_new(struct task *task, const struct plan *exchange);
void outbox_receive(struct outbox *outbox, const struct message *message);
void outbox_rewind(struct outbox *outbox, size_t consumer); /* which has started again */
void outbox_cancel(struct outbox *outbox);
void outbox_free(struct outbox *outbox);

/* ---- inbox.c: takes the rows of an exchange from all its producers ---- */

struct inbox *inbox_open(struct exec_operator *op, uint64_t query_id, const struct assignment *assignment,
                         uint16_t consumer, struct bytes wanted_keys);
bool inbox_next(struct inbox *inbox, size_t wanted, struct batch *out);
void inbox_close(struct inbox *inbox); /* NULL is fine */

/* ---- wanted_keys.c: the key filters of joins, across an exchange ---- */

/* Appends a filter to the body of a consumer's first request, if that is worth it. */
bool wanted_keys_put(struct exec_operator *exchange, size_t column, struct filter_keys keys, struct buf *body);
/* Appends a consumer's keys of this column as struct value. False if it has sent none. */
bool wanted_keys_get(struct bytes body, uint64_t column, struct buf *keys);
/* Filters the input of an exchange by the bodies of all consumers that may still ask. */
bool wanted_keys_apply(struct execution *execution, const struct plan *exchange, const struct bytes *bodies,
                       size_t count);

/* ---- gather.c: the client's side of a query ---- */

/* *out is NULL if the operators below are to run in this session. */
bool gather_start(struct exec_operator *op, struct gather **out);
struct inbox *gather_open_inbox(struct gather *gather);
bool gather_report(struct gather *gather); /* fetches the workers' notices and counts, if there can be any */
void gather_stop(struct gather *gather);   /* NULL is fine */

/* What this worker reads of a shared scan or source. The results lie in the arena. */
struct table_share task_share_of_scan(const struct task *task, const struct scan *scan, struct arena *arena);
struct split *task_splits(const struct task *task, const struct plan *source, struct arena *arena, size_t *out_count);

#endif
