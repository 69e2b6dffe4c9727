/* server_functions.c - what a session tells about its node and its connection.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/functions/server_functions.h"

#include <stdlib.h>

#include "data/changes/holds.h"
#include "scalar/func/support.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/session/activity/usage_views.h"
#include "sql/session/session_internal.h"

void sql_engine_describe_node(struct sql_engine *engine, struct node_description node)
{
    engine->registry->node = node;
}

/* Both are empty if the address is NULL or has no port. */
struct endpoint {
    struct bytes host;
    const char *port;
};

static struct endpoint endpoint_of(const char *address)
{
    const char *colon = address != NULL ? strrchr(address, ':') : NULL;
    if (colon == NULL) return (struct endpoint){BYTES_LIT(""), ""};
    size_t brackets = *address == '[' && colon - address >= 2;
    return (struct endpoint){bytes_of(address + brackets, (size_t)(colon - address) - 2 * brackets), colon + 1};
}

/* Where the node listens. What it advertises stands in for "any address" and "any port". */
static struct endpoint own_endpoint(const struct node_description *node)
{
    struct endpoint own = endpoint_of(node->listen), advertised = endpoint_of(node->advertise);
    if (bytes_equal(own.host, BYTES_LIT("0.0.0.0")) || bytes_equal(own.host, BYTES_LIT("::")))
        own.host = advertised.host;
    if (strcmp(own.port, "0") == 0) own.port = advertised.port;
    return own;
}

bool session_describe_node(struct sql_session *session, bool to_administrator, struct sql_error *err)
{
    const struct node_description *node = &session->engine->registry->node;
    struct arena *arena = &session->txn->arena;
    return sql_session_configure(session, "max_connections",
                                 arena_printf(arena, "%zu", engine_of_shard(session->engine)->options.clients_max),
                                 err) &&
           sql_session_configure(session, "listen_addresses", arena_string(arena, endpoint_of(node->listen).host),
                                 err) &&
           sql_session_configure(session, "port", arena_printf(arena, "%ld", strtol(own_endpoint(node).port, NULL, 10)),
                                 err) &&
           sql_session_configure(session, "ssl", node->encrypted ? "on" : "off", err) &&
           sql_session_configure(session, "data_directory", to_administrator ? node->directory : NULL, err);
}

enum side { OF_CLIENT, OF_SERVER };

/* NULL for a session without a client, as on PostgreSQL's Unix socket, and for a host that is known only by name. */
static bool connection_end(struct call *call, const struct value *args, struct value *out)
{
    const struct sql_session *session = session_of_txn(call->context->txn);
    struct endpoint end = call->function->variant == OF_SERVER ? own_endpoint(&session->engine->registry->node)
                                                               : endpoint_of(session->client);
    if (*session->client == 0 || *end.port == 0) return give(out, value_null());
    if (call->result_type == TYPE_INT4) return give(out, value_int(strtol(end.port, NULL, 10)));
    return inet_parse(call->context, TYPE_INET, end.host, out) || give(out, value_null());
}

static bool start_time(struct call *call, const struct value *args, struct value *out)
{
    return give(
        out, value_int((int64_t)call->context->txn->engine->registry->node.started_unix_ms * 1000 - SQL_EPOCH_UNIX_US));
}

static bool settings_time(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(session_of_txn(call->context->txn)->settings_read_us));
}

static bool current_query(struct call *call, const struct value *args, struct value *out)
{
    const struct source *source = session_of_txn(call->context->txn)->running_source;
    return give(out, source != NULL ? value_copy(call->context->arena, value_bytes(source->text)) : value_null());
}

static const struct function_column control_columns[] = {{"pg_control_version", TYPE_INT4},
                                                         {"catalog_version_no", TYPE_INT4},
                                                         {"system_identifier", TYPE_INT8},
                                                         {"pg_control_last_modified", TYPE_TIMESTAMPTZ},
                                                         {0}};

/* The identifier is that of IDENTIFY_SYSTEM. There is no control file for the other columns to describe. */
static bool control_system(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if (state->position++ != 0) return end_of_set(state);
    row[0] = row[1] = row[3] = value_null();
    return give(&row[2], value_int((int64_t)data_cluster_number(data_of(call->context->txn->side))));
}

enum { STABLE = FUNCTION_SESSION | FUNCTION_STABLE };

const struct function server_functions[] = {
    SQL_FUNCTION("inet_client_addr", connection_end, TYPE_INET, (TYPE_NONE), .flags = STABLE, .variant = OF_CLIENT),
    SQL_FUNCTION("inet_client_port", connection_end, TYPE_INT4, (TYPE_NONE), .flags = STABLE, .variant = OF_CLIENT),
    SQL_FUNCTION("inet_server_addr", connection_end, TYPE_INET, (TYPE_NONE), .flags = STABLE, .variant = OF_SERVER),
    SQL_FUNCTION("inet_server_port", connection_end, TYPE_INT4, (TYPE_NONE), .flags = STABLE, .variant = OF_SERVER),
    SQL_FUNCTION("pg_postmaster_start_time", start_time, TYPE_TIMESTAMPTZ, (TYPE_NONE), .flags = STABLE),
    SQL_FUNCTION("pg_conf_load_time", settings_time, TYPE_TIMESTAMPTZ, (TYPE_NONE), .flags = STABLE),
    SQL_SET("pg_control_system", control_system, TYPE_RECORD, (TYPE_NONE), .flags = STABLE, .columns = control_columns),
    SQL_FUNCTION("pg_stat_get_db_sessions", usage_of_sessions, TYPE_INT8, (TYPE_OID), .flags = STABLE,
                 .variant = USAGE_SESSIONS),
    SQL_FUNCTION("pg_stat_get_db_sessions_fatal", usage_of_sessions, TYPE_INT8, (TYPE_OID), .flags = STABLE,
                 .variant = USAGE_SESSIONS_FATAL),
    SQL_FUNCTION("pg_stat_get_db_sessions_killed", usage_of_sessions, TYPE_INT8, (TYPE_OID), .flags = STABLE,
                 .variant = USAGE_SESSIONS_KILLED),
    SQL_FUNCTION("pg_stat_get_db_session_time", usage_of_sessions, TYPE_FLOAT8, (TYPE_OID), .flags = STABLE,
                 .variant = USAGE_SESSION_MS),
    SQL_FUNCTION("pg_stat_get_db_active_time", usage_of_sessions, TYPE_FLOAT8, (TYPE_OID), .flags = STABLE,
                 .variant = USAGE_ACTIVE_MS),
    SQL_FUNCTION("pg_stat_get_db_idle_in_transaction_time", usage_of_sessions, TYPE_FLOAT8, (TYPE_OID), .flags = STABLE,
                 .variant = USAGE_IDLE_IN_TRANSACTION_MS),
    SQL_FUNCTION("current_query", current_query, TYPE_TEXT, (TYPE_NONE), .flags = FUNCTION_SESSION | FUNCTION_VOLATILE),
    {0},
};
