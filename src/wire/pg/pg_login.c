/* pg_login.c - the login of a PostgreSQL client: by SCRAM-SHA-256, a certificate or a token.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "data/access/external.h"
#include "data/access/project.h"
#include "env/tls.h"
#include "sql/session/roles/system_user.h"
#include "wire/pg/pg_internal.h"

#define MECHANISM       "SCRAM-SHA-256"
#define BOUND_MECHANISM MECHANISM "-PLUS" /* with channel binding */
enum authentication { AUTHENTICATION_OK = 0, CLEAR_PASSWORD = 3, SASL_BEGIN = 10, SASL_CONTINUE = 11, SASL_FINAL = 12 };

static void put_authentication(struct pg_connection *connection, enum authentication step, struct bytes data)
{
    size_t begun = pg_message_begin(&connection->base.output, 'R');
    buf_put_be32(&connection->base.output, step);
    buf_put_bytes(&connection->base.output, data);
    pg_message_end(&connection->base.output, begun);
}

static bool malformed(struct sql_error *err) { return sql_fail(err, "08P01", "malformed " MECHANISM " message"); }

static bool ask(struct pg_connection *connection, enum authentication step, struct bytes data, struct bytes *out_answer,
                struct sql_error *err)
{
    struct pg_message message;
    put_authentication(connection, step, data);
    if (!pg_wait_for_message(connection, &message, err)) return false;
    *out_answer = message.body;
    return (message.type == 'p' && message.body.n <= SCRAM_MESSAGE_BYTES_MAX) || malformed(err);
}

static bool check_step(enum status st, struct sql_error *err)
{
    if (st != ST_CONFLICT) return st != ST_INVALID || malformed(err);
    sql_error_set(err, "28000", "SCRAM channel binding check failed");
    return sql_hint(err, "Something between client and node ends TLS. If that is your proxy, put its certificate into "
                         "the nodes' " TLS_PROXIES_FILE ", or give them --no-channel-binding.");
}

/* Leaves the server's signature in `reply`, if the client has proved that it knows the password. */
static bool exchange(struct pg_connection *connection, struct scram *scram, const struct scram_verifier *verifier,
                     struct buf *reply, struct sql_error *err)
{
    uint8_t random[SCRAM_NONCE_BYTES];
    struct bytes answer;
    env_random(env_loop_env(data_loop(connection->base.all->data)), random, sizeof random);
    bool may_bind = scram->certificate_hashes.n != 0;
    struct bytes offer = may_bind ? BYTES_LIT(BOUND_MECHANISM "\0" MECHANISM "\0\0") : BYTES_LIT(MECHANISM "\0\0");
    if (!ask(connection, SASL_BEGIN, offer, &answer, err)) return false;
    struct reader in = reader_of(answer);
    const char *chosen = pg_read_string(&in);
    bool binds = may_bind && strcmp(chosen, BOUND_MECHANISM) == 0;
    struct bytes first = reader_bytes(&in, reader_be32(&in));
    if ((!binds && strcmp(chosen, MECHANISM) != 0) || !reader_done(&in)) return malformed(err);
    if (may_bind) scram->binding = binds ? SCRAM_BINDING_CHOSEN : SCRAM_BINDING_DECLINED;
    enum status st = scram_server_first(scram, verifier, random, first, reply);
    if (!check_step(st, err) || !ask(connection, SASL_CONTINUE, buf_view(reply), &answer, err)) return false;
    buf_clear(reply);
    return check_step(scram_server_final(scram, verifier, answer, reply), err);
}

static bool check_password(struct pg_connection *connection, struct access *access, const char *user,
                           struct principal *out, struct sql_error *err)
{
    struct scram_verifier verifier;
    struct scram scram = {0};
    struct buf reply = {0}, hashes = {0};
    struct error refusal;
    char peer[64];
    snprintf(peer, sizeof peer, "%s", env_stream_peer(connection->base.stream));
    access_find_verifier(access, bytes_str(user), &verifier);
    if (access_binds_channels(access)) tls_stream_certificate_hashes(connection->base.stream, &hashes);
    scram.certificate_hashes = buf_view(&hashes);
    bool ok = exchange(connection, &scram, &verifier, &reply, err), proven = reply.n != 0;
    if (ok) {
        enum status st = access_login_finish_scram(access, &(struct login){"postgresql", peer, bytes_str(user)}, &scram,
                                                   &verifier, proven, out, &refusal);
        if (st == ST_DENIED)
            sql_error_set(err, "28P01", "password authentication failed for user \"%s\"%s%s", user, proven ? ": " : "",
                          proven ? refusal.text : "");
        else if (st != ST_OK) sql_error_set(err, st == ST_OVERLOADED ? "28000" : "57P03", "%s", refusal.text);
        ok = st == ST_OK;
    }
    if (ok) put_authentication(connection, SASL_FINAL, buf_view(&reply));
    if (ok) sql_session_set_system_user(connection->session, "scram-sha-256", user);
    scram_deinit(&scram);
    buf_deinit(&hashes);
    buf_deinit(&reply);
    return ok;
}

static bool check_token(struct pg_connection *connection, struct access *access, const char *user,
                        struct principal *out, struct sql_error *err)
{
    struct pg_message message;
    struct error refusal;
    char peer[64];
    snprintf(peer, sizeof peer, "%s", env_stream_peer(connection->base.stream));
    put_authentication(connection, CLEAR_PASSWORD, BYTES_LIT(""));
    if (!pg_wait_for_message(connection, &message, err)) return false;
    struct reader in = reader_of(message.body);
    const char *token = pg_read_string(&in);
    if (message.type != 'p' || !reader_done(&in)) return sql_fail(err, "08P01", "malformed password message");
    enum status st = access_login_token(access, &(struct login){"postgresql", peer, bytes_str(user)}, bytes_str(token),
                                        out, &refusal);
    if (st == ST_OK) sql_session_set_system_user(connection->session, "oauth", user);
    return st == ST_OK || sql_fail(err, st == ST_DENIED ? "28P01" : "57P03",
                                   "token authentication failed for user \"%s\": %s", user, refusal.text);
}

/* The server chooses the method before it sees the secret, and SCRAM can't carry a token. An unknown user gets SCRAM, so
 * that a mistyped name does not make a client send its password. */
static bool authenticate(struct pg_connection *connection, struct access *access, const char *user, bool offers_token,
                         struct principal *out, struct sql_error *err)
{
    struct principal named;
    const struct role *role = access_role_of_login(access, bytes_str(user), &named);
    if (offers_token) return check_token(connection, access, user, out, err);
    struct principal certified = access_identify(access, connection->base.stream, NULL);
    if (role != NULL && named.role_id == certified.role_id && named.project == certified.project) {
        *out = access_identify(access, connection->base.stream, "postgresql");
        sql_session_set_system_user(connection->session, "cert", user);
        return true;
    }
    if (access_takes_tokens(access) && role != NULL && role->can_log_in && role->password.iterations == 0)
        return check_token(connection, access, user, out, err);
    return check_password(connection, access, user, out, err);
}

bool pg_enter_project(struct pg_connection *connection, const char *user, struct sql_error *err)
{
    struct access *access = data_access(connection->base.data);
    struct principal named;
    struct error refusal;
    if (!access_is_project_login(access, bytes_str(user))) return true;
    access_role_of_login(access, bytes_str(user), &named);
    connection->base.principal = (struct principal){.project = named.project};
    return connection_claim_project(&connection->base, &refusal) == ST_OK || sql_fail(err, "57P03", "%s", refusal.text);
}

bool pg_log_in(struct pg_connection *connection, const char *user, bool offers_token, struct sql_error *err)
{
    struct access *access = data_access(connection->base.all->data);
    struct principal principal = connection->base.principal;
    if ((access_is_project_login(access, bytes_str(user)) || !access_is_logged_in(access, principal)) &&
        !authenticate(connection, access, user, offers_token, &principal, err))
        return false;
    if (principal.project != data_project(connection->base.data))
        return sql_fail(err, "57P03", "the project was created or reset during the login: connect again");
    struct error refusal;
    if (connection_take_place(&connection->base, principal, &refusal) != ST_OK)
        return sql_fail(err, "53300", "%s", refusal.text);
    sql_session_set_principal(connection->session, principal);
    return true;
}

void pg_confirm_login(struct pg_connection *connection)
{
    put_authentication(connection, AUTHENTICATION_OK, BYTES_LIT(""));
}
