/* kafka_internal.h - what the files of the Kafka front end share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_KAFKA_KAFKA_INTERNAL_H
#define CAIRN_WIRE_KAFKA_KAFKA_INTERNAL_H

#include "base/bytes_map.h"
#include "data/access/access.h"
#include "topic/topic_log.h"
#include "topic/topic_spread.h"
#include "topic/transaction.h"
#include "wire/kafka/group.h"
#include "wire/kafka/kafka_server.h"
#include "wire/kafka/mixed_group.h"

struct kafka_server {
    struct gathering *gatherings; /* topic/gathering.h */
    struct topic_spread spread;
    struct data *data;
    struct env *env;
    struct kafka_server *of_default; /* that of the default project */
    bool no_auto_topics;             /* the node's setting; only that of `of_default` counts */
    uint32_t session_timeout_ms;     /* likewise */
    /* For appenders that take turns (kafka_produce.c). All projects share the loop, so they use these of `of_default`. */
    unsigned large_commits;                /* under way */
    uint64_t own_requests, other_requests; /* its part of share_request_count, and the rest when it last looked */
    uint64_t others_stay_until_ns;
};

enum login_step { LOGIN_NONE, LOGIN_PLAIN, LOGIN_BEARER, LOGIN_SCRAM_FIRST, LOGIN_SCRAM_FINAL };

struct kafka_login {
    enum login_step step; /* what the next token is */
    bool has_bare_tokens; /* after version 0 of the handshake, tokens come in frames without a header */
    bool is_flexible;     /* the client has asked for the versions in the encoding that Kafka 2.4 brought */
    char user[FULL_ROLE_NAME_MAX + 1];
    struct scram scram;
    struct scram_verifier verifier;
};

/* What a connection's fetch leaves for the next one (kafka_fetch.c). */
struct fetch_wait {
    struct wakeup *wakeup;    /* NULL before the first fetch */
    uint32_t project;         /* of the wake-up */
    struct bytes_map sources; /* empty unless it ended without records */
    struct arena arena;       /* of those */
};
void fetch_wait_deinit(struct fetch_wait *wait);

enum kafka_reply { REPLY_SEND, REPLY_NOTHING, REPLY_SEND_AND_CLOSE, REPLY_CLOSE };

struct kafka_request {
    struct kafka_server *server;
    struct connection *connection;
    struct kafka_login *login;
    struct fetch_wait *wait;
    struct data_session *session;   /* until the handler returns */
    struct shared_buf *large_frame; /* holds the frame, unless the arena does */
    struct arena arena;
    struct kafka_message message; /* the handler turns it into the response */
    enum kafka_reply reply;
    struct error err;
};

/* ---- kafka_server.c ---- */

/* Call it for each item of long work. It yields, and counts the request's memory. False: stop, nobody will get the response. */
bool kafka_go_on(struct kafka_request *request);
/* Ends early if the fiber is woken. False: answer now, as the client has gone or the node is stopping. */
bool kafka_sleep(struct kafka_request *request, uint64_t ns);
/* The response waits until each hold has been released, while later Produce requests begin. A release may free the request. */
void kafka_hold(struct kafka_request *request);
void kafka_release(struct kafka_request *request);
uint64_t kafka_connection_number(struct kafka_request *request); /* for a struct transaction_call */

/* ---- kafka_topics.c ---- */

struct bytes kafka_copy(struct kafka_request *request, struct bytes bytes);
struct bytes kafka_error_text(struct kafka_request *request); /* a copy of the text in request->err */
/* For a call on a topic. `passing` is the code for an error that may pass, on which this call's clients try again. */
int16_t kafka_topic_error(enum status st, enum kafka_error passing);
/* On an error it returns NULL, having set the error of the topic and of all its partitions. */
const struct topic *kafka_open_topic(struct kafka_request *request, struct kafka_topic *asked, unsigned privileges,
                                     enum kafka_error passing);

static inline bool kafka_has_id(const struct kafka_topic *asked) { return (asked->id.low | asked->id.high) != 0; }
/* Gives each topic that the request names by its id a name, or an error. One that the client may not read is unknown. */
void kafka_name_topics(struct kafka_request *request, enum kafka_error passing);

/* ---- kafka_groups.c ---- */

/* One call on a group. The step may run several times, each time on the group as it is stored. */
struct group_call {
    struct kafka_request *request;
    struct bytes id;
    unsigned privileges;
    enum kafka_error (*step)(struct group *group, void *ctx);
    /* May be NULL. Runs after a step that has succeeded, in a transaction that has locked the group. */
    enum status (*write)(const struct group_call *call, struct error *err);
    void *ctx;
    bool only_reads; /* nothing is stored, not even the removal of members whose time is up */
    uint32_t table;  /* set by kafka_call_group */
};

/* What the step has kept of the group is in the request's arena. */
int16_t kafka_call_group(struct group_call *call);
/* Reads a group, without the members whose time is up, into the request's arena. Writes nothing. */
int16_t kafka_read_group(struct kafka_request *request, struct bytes id, struct group *out);
/* The host that the request came from, and an id for its sender if that has none. */
struct group_joiner kafka_joiner(struct kafka_request *request);
int16_t kafka_authorize_group(struct kafka_request *request, struct bytes id, unsigned privileges);
int16_t kafka_group_error(enum status st);

/* ---- kafka_consumer_groups.c ---- */

bool kafka_may_mix_groups(const struct kafka_request *request); /* whether the cluster's version allows it */
/* Those of the names, each with its length before it, that exist and that the user may read. */
int16_t kafka_find_named_topics(struct kafka_request *request, struct bytes names, struct found_topics *out);
/* For DescribeGroups: shows the group as if its members used the classic protocol. */
void kafka_describe_as_classic(struct kafka_request *request, const struct consumer_group *group,
                               struct kafka_group *out);

/* ---- kafka_offsets.c ---- */

enum status kafka_delete_offsets_of_group(const struct group_call *call, struct error *err);

/* ---- kafka_cluster.c ---- */

bool kafka_coordinates(struct kafka_request *request, struct bytes group_id); /* after kafka_describe_cluster */

/* The client's grants on a topic, a group or the cluster, as Kafka's set of operations. */
int32_t kafka_operations(struct kafka_request *request, enum object_type kind, struct bytes name, bool is_wanted);

/* ---- kafka_transactions.c ---- */

struct transaction_call kafka_transaction_call(struct kafka_request *request);
int16_t kafka_transaction_error(enum status st);
int16_t kafka_verdict_error(const struct kafka_message *message, enum transaction_verdict verdict);

/* ---- the handlers ---- */

void kafka_api_versions(struct kafka_request *request);
void kafka_metadata(struct kafka_request *request);
void kafka_describe_cluster(struct kafka_request *request);
void kafka_describe_log_dirs(struct kafka_request *request);
void kafka_find_coordinator(struct kafka_request *request);
void kafka_sasl_handshake(struct kafka_request *request);
void kafka_sasl_authenticate(struct kafka_request *request);
void kafka_produce(struct kafka_request *request);
void kafka_init_producer_id(struct kafka_request *request);
void kafka_add_partitions_to_txn(struct kafka_request *request);
void kafka_add_offsets_to_txn(struct kafka_request *request);
void kafka_end_txn(struct kafka_request *request);
void kafka_describe_transactions(struct kafka_request *request);
void kafka_list_transactions(struct kafka_request *request);
void kafka_fetch(struct kafka_request *request);
void kafka_list_offsets(struct kafka_request *request);
void kafka_create_topics(struct kafka_request *request);
void kafka_delete_topics(struct kafka_request *request);
void kafka_delete_records(struct kafka_request *request);
void kafka_describe_configs(struct kafka_request *request);
void kafka_alter_topics(struct kafka_request *request); /* their settings, or the number of their partitions */
void kafka_join_group(struct kafka_request *request);
void kafka_sync_group(struct kafka_request *request);
void kafka_heartbeat(struct kafka_request *request);
void kafka_leave_group(struct kafka_request *request);
void kafka_consumer_group_heartbeat(struct kafka_request *request);
void kafka_consumer_group_describe(struct kafka_request *request);
void kafka_describe_groups(struct kafka_request *request);
void kafka_list_groups(struct kafka_request *request);
void kafka_delete_groups(struct kafka_request *request);
void kafka_offset_commit(struct kafka_request *request); /* also in a producer's transaction */
void kafka_offset_fetch(struct kafka_request *request);
void kafka_offset_delete(struct kafka_request *request);

#endif
