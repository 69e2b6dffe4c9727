/* pg_startup.c - the first message of a connection: a request for encryption, a cancel, or the start of a session.
 * SPDX-License-Identifier: Apache-2.0 */
#include "env/tls.h"
#include "sql/catalog/txn/txn.h"
#include "sql/session/activity/cancel_request.h"
#include "wire/pg/pg_leader.h"
#include "wire/pg/pg_replication.h"

struct startup {
    bool offers_token;
    const char *user, *database;
    const char *hosts;          /* of PG_LEADER_OPTION; NULL: any node will do */
    struct buf unknown_options; /* the names of protocol extensions, each with its zero */
    uint32_t unknown_count;
};

/* Takes the next word off `-c name=value --name=value`; a backslash keeps the character after it. */
static char *next_word(char **text)
{
    char *word = *text + strspn(*text, " \t\n"), *from = word, *to = word;
    while (*from != 0 && strchr(" \t\n", *from) == NULL) {
        if (*from == '\\' && from[1] != 0) from++;
        *to++ = *from++;
    }
    *text = from + (*from != 0);
    *to = 0;
    return *word != 0 ? word : NULL;
}

static bool configure(struct pg_connection *connection, struct startup *startup, const char *name, const char *value,
                      struct sql_error *err)
{
    if (strcmp(name, PG_LEADER_OPTION) == 0) {
        startup->hosts = arena_strdup(&connection->scratch, value);
        return true;
    }
    if (strcmp(name, "cairn.login") != 0) return sql_session_configure(connection->session, name, value, err);
    startup->offers_token = true;
    return strcmp(value, "token") == 0 || sql_fail(err, "22023", "the only value of cairn.login is \"token\"");
}

static bool apply_options(struct pg_connection *connection, struct startup *startup, const char *options,
                          struct sql_error *err)
{
    char *text = arena_strdup(&connection->scratch, options);
    for (char *word; (word = next_word(&text)) != NULL;) {
        char *setting = strcmp(word, "-c") == 0                                      ? next_word(&text)
                        : strncmp(word, "-c", 2) == 0 || strncmp(word, "--", 2) == 0 ? word + 2
                                                                                     : NULL;
        char *equals = setting != NULL ? strchr(setting, '=') : NULL;
        if (equals == NULL) return sql_fail(err, "42601", "invalid command-line argument for server process: %s", word);
        *equals = 0;
        for (char *dash; (dash = strchr(setting, '-')) != NULL;) *dash = '_';
        if (!configure(connection, startup, setting, equals + 1, err)) return false;
    }
    return true;
}

static bool read_parameters(struct pg_connection *connection, struct reader *in, struct startup *startup,
                            struct sql_error *err)
{
    for (const char *name; *(name = pg_read_string(in)) != 0;) {
        const char *value = pg_read_string(in);
        if (!sql_check_utf8(bytes_str(name), err) || !sql_check_utf8(bytes_str(value), err)) return false;
        if (strcmp(name, "user") == 0) {
            startup->user = arena_strdup(&connection->scratch, value);
        } else if (strcmp(name, "database") == 0) {
            startup->database = arena_strdup(&connection->scratch, value);
        } else if (strncmp(name, "_pq_.", 5) == 0) {
            pg_put_string(&startup->unknown_options, name);
            startup->unknown_count++;
        } else if (strcmp(name, "replication") == 0) {
            if (!pg_replication_begin(connection, value, err)) return false;
        } else if (strcmp(name, "options") == 0 ? !apply_options(connection, startup, value, err)
                                                : !configure(connection, startup, name, value, err)) {
            return false;
        }
    }
    if (!reader_done(in))
        return sql_fail(err, "08P01", "invalid startup packet layout: expected terminator as last byte");
    return (startup->user != NULL && *startup->user != 0) ||
           sql_fail(err, "28000", "no user name specified in startup packet");
}

static const char *find_parameter(struct reader parameters, const char *wanted)
{
    const char *found = "";
    for (const char *name; *(name = pg_read_string(&parameters)) != 0;) {
        const char *value = pg_read_string(&parameters);
        if (strcmp(name, wanted) == 0) found = value;
    }
    return found;
}

/* Names the database among those of all projects. */
static struct bytes database_hint(struct pg_connection *connection, struct reader parameters)
{
    const char *user = find_parameter(parameters, "user"), *database = find_parameter(parameters, "database");
    const char *project = strchr(user, PROJECT_MARK);
    return bytes_str(
        arena_printf(&connection->scratch, "%s%s", *database != 0 ? database : user, project != NULL ? project : ""));
}

static bool start_session(struct pg_connection *connection, uint32_t version, struct reader *in, struct sql_error *err)
{
    if (version >> 16 != 3)
        return sql_fail(err, "0A000", "unsupported frontend protocol %u.%u: server supports 3.0", version >> 16,
                        version & 0xffff);
    if (connection->base.all->phase != SERVING) return sql_fail(err, "57P03", "the node is shutting down");
    struct buf *out = &connection->base.output;
    struct startup startup = {0};
    struct bytes hint = database_hint(connection, *in);
    if (!pg_enter_project(connection, find_parameter(*in, "user"), err)) return false;
    connection->session = sql_session_new(connection->base.server, &pg_frontend, connection);
    sql_session_set_client(connection->session,
                           (struct client_origin){env_stream_peer(connection->base.stream),
                                                  tls_stream_state(connection->base.stream) != TLS_PLAIN});
    bool ok = read_parameters(connection, in, &startup, err);
    if (ok && (version != PG_PROTOCOL_3 || startup.unknown_count > 0)) { /* NegotiateProtocolVersion */
        size_t begun = pg_message_begin(out, 'v');
        buf_put_be32(out, PG_PROTOCOL_3);
        buf_put_be32(out, startup.unknown_count);
        buf_put_bytes(out, buf_view(&startup.unknown_options));
        pg_message_end(out, begun);
    }
    buf_deinit(&startup.unknown_options);
    if (!ok || !pg_log_in(connection, startup.user, startup.offers_token, err)) return false;
    if (data_project(connection->base.data) != PROJECT_DEFAULT) *strchr(startup.user, PROJECT_MARK) = 0;
    const char *database = startup.database != NULL && *startup.database != 0 ? startup.database : startup.user;
    if (startup.hosts != NULL && !pg_check_leader(connection, database, startup.hosts, err)) return false;
    pg_confirm_login(connection);
    if (!sql_session_start(connection->session, startup.user, database, err)) {
        if (strcmp(err->sqlstate, "3D000") == 0)
            sql_error_hint(err, "The database \"" SQL_DEFAULT_DATABASE "\" always exists.");
        return false;
    }
    connection_note_table(&connection->base, hint, sql_session_txn(connection->session)->database->table);
    struct sql_signal key = sql_session_cancel_key(connection->session);
    size_t begun = pg_message_begin(out, 'K');
    buf_put_be32(out, key.process_id);
    buf_put_be32(out, key.secret);
    pg_message_end(out, begun);
    pg_put_ready(connection);
    connection_flush(&connection->base);
    connection_logged_in(&connection->base);
    return true;
}

/* Whatever is wrong with the message is reported by the shard that starts the session. */
static bool move_to_database(struct pg_connection *connection, struct bytes body, struct reader parameters)
{
    const char *user = find_parameter(parameters, "user");
    struct bytes message = bytes_of(body.p - 4, body.n + 4); /* with its length */
    const char *program = find_parameter(parameters, "application_name");
    struct session_hints hints = {database_hint(connection, parameters), bytes_str(user),
                                  strcmp(program, "pg_dump") == 0 || strcmp(program, "pg_restore") == 0};
    return connection_move(&connection->base, &hints, message);
}

void pg_handle_startup(struct pg_connection *connection, struct bytes body)
{
    struct reader in = reader_of(body);
    struct sql_error err;
    uint32_t code = reader_be32(&in);
    if (code == PG_SSL_REQUEST || code == PG_GSS_REQUEST) { /* on a node with TLS, the port has answered SSLRequest */
        buf_put_u8(&connection->base.output, 'N');
    } else if (code == PG_CANCEL_REQUEST) {
        uint32_t process_id = reader_be32(&in), secret = reader_be32(&in);
        if (reader_done(&in)) cancel_request_send(connection->base.server, process_id, secret);
        pg_close(connection, NULL);
    } else if (!move_to_database(connection, body, in) && !start_session(connection, code, &in, &err)) {
        pg_close(connection, &err);
    }
}
