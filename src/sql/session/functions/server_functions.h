/* server_functions.h - what a session tells about its node and its connection.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's shard. */
#ifndef CAIRN_SQL_SESSION_FUNCTIONS_SERVER_FUNCTIONS_H
#define CAIRN_SQL_SESSION_FUNCTIONS_SERVER_FUNCTIONS_H

#include "base/status.h"
#include "scalar/func/func.h"

struct data_session;
struct sql_engine;
struct sql_session;

/* The texts are the node's, and outlive the engine. Those of an engine without a node are NULL. */
struct node_description {
    const char *directory;
    const char *listen, *advertise; /* HOST:PORT */
    uint64_t started_unix_ms;
    bool encrypted;
    /* As in node/live_settings.h; ctx is the engine's. NULL without a node. */
    enum status (*show_setting)(void *ctx, const char *name, char *out, size_t max);
    enum status (*store_setting)(struct data_session *session, const char *name, const char *value, struct error *err);
};
void sql_engine_describe_node(struct sql_engine *engine, struct node_description node);

/* Gives a new session the settings that describe its node. */
bool session_describe_node(struct sql_session *session, bool to_administrator, struct sql_error *err);

extern const struct function server_functions[];

#endif
