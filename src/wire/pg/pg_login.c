/* pg_login.c - the login of a PostgreSQL client: by SCRAM-SHA-256, a certificate or a token.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "data/access/external.h"
#include "wire/pg/pg_internal.h"

#define MECHANISM "SCRAM-SHA-256"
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

/* Leaves the server's signature in `reply`, if the client has proved that it knows the password. */
static bool exchange(struct pg_connection *connection, struct scram *scram, const struct scram_verifier *verifier,
                     struct buf *reply, struct sql_error *err)
{
    uint8_t random[SCRAM_NONCE_BYTES];
    struct bytes answer;
    env_random(env_loop_env(data_loop(connection->base.all->data)), random, sizeof random);
    if (!ask(connection, SASL_BEGIN, BYTES_LIT(MECHANISM "\0\0"), &answer, err)) return false;
    struct reader in = reader_of(answer);
    bool offered = strcmp(pg_read_string(&in), MECHANISM) == 0;
    struct bytes first = reader_bytes(&in, reader_be32(&in));
    if (!offered || !reader_done(&in) || scram_server_first(scram, verifier, random, first, reply) != ST_OK)
        return malformed(err);
    if (!ask(connection, SASL_CONTINUE, buf_view(reply), &answer, err)) return false;
    buf_clear(reply);
    return scram_server_final(scram, verifier, answer, reply) != ST_INVALID || malformed(err);
}

static bool check_password(struct pg_connection *connection, struct access *access, const char *user,
                           struct principal *out, struct sql_error *err)
{
    struct scram_verifier verifier, newest;
    struct scram scram = {0};
    struct buf reply = {0};
    struct error refusal;
    char peer[64];
    snprintf(peer, sizeof peer, "%s", env_stream_peer(connection->base.stream));
    access_find_verifier(access, bytes_str(user), &verifier, out);
    bool ok = exchange(connection, &scram, &verifier, &reply, err);
    if (ok) {
        access_find_verifier(access, bytes_str(user), &newest, out); /* the client may have taken its time */
        bool proven = reply.n != 0 && memcmp(verifier.stored_key, newest.stored_key, SCRAM_KEY_BYTES) == 0;
        enum status st = access_login_finish(access, &(struct login){"postgresql", peer, bytes_str(user)}, *out, proven,
                                             &refusal);
        if (st == ST_DENIED) sql_error_set(err, "28P01", "password authentication failed for user \"%s\"", user);
        else if (st != ST_OK) sql_error_set(err, st == ST_OVERLOADED ? "28000" : "57P03", "%s", refusal.text);
        ok = st == ST_OK;
    }
    if (ok) put_authentication(connection, SASL_FINAL, buf_view(&reply));
    scram_deinit(&scram);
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
    return st == ST_OK || sql_fail(err, st == ST_DENIED ? "28P01" : "57P03",
                                   "token authentication failed for user \"%s\": %s", user, refusal.text);
}

/* The server chooses the method before it sees the secret, and SCRAM can't carry a token. An unknown user gets SCRAM, so
 * that a mistyped name does not make a client send its password. */
static bool authenticate(struct pg_connection *connection, struct access *access, const char *user, bool offers_token,
                         struct principal *out, struct sql_error *err)
{
    const struct role *role = policy_role_named(access_policy(access), bytes_str(user));
    if (offers_token) return check_token(connection, access, user, out, err);
    struct principal certified = access_identify(access, connection->base.stream, NULL);
    if (role != NULL && role->id == certified.role_id) {
        *out = access_identify(access, connection->base.stream, "postgresql");
        return true;
    }
    if (access_takes_tokens(access) && role != NULL && role->can_log_in && role->password.iterations == 0)
        return check_token(connection, access, user, out, err);
    return check_password(connection, access, user, out, err);
}

bool pg_log_in(struct pg_connection *connection, const char *user, bool offers_token, struct sql_error *err)
{
    struct access *access = data_access(connection->base.all->data);
    struct principal principal = connection->base.principal;
    if (!access_is_logged_in(access, principal) &&
        !authenticate(connection, access, user, offers_token, &principal, err))
        return false;
    sql_session_set_principal(connection->session, principal);
    put_authentication(connection, AUTHENTICATION_OK, BYTES_LIT(""));
    return true;
}
