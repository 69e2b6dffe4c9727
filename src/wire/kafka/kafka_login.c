/* kafka_login.c - logins by SASL: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/external.h"
#include "data/access/logged_out.h"
#include "data/access/sasl.h"
#include "wire/kafka/kafka_internal.h"

static struct access *access_of(const struct kafka_request *request) { return data_access(request->server->data); }

static void offer(struct kafka_request *request, const char *mechanism, enum login_step first_step)
{
    KAFKA_ADD(kafka_name, &request->arena, request->message.names)->name = bytes_str(mechanism);
    if (bytes_equal(request->message.mechanism, bytes_str(mechanism))) request->login->step = first_step;
}

void kafka_sasl_handshake(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    request->login->step = LOGIN_NONE;
    request->connection->principal = access_begin_login(access_of(request), request->connection->principal);
    offer(request, "PLAIN", LOGIN_PLAIN);
    offer(request, "SCRAM-SHA-256", LOGIN_SCRAM_FIRST);
    offer(request, "SCRAM-SHA-512", LOGIN_SCRAM_FIRST);
    scram_deinit(&request->login->scram);
    request->login->scram = (struct scram){bytes_equal(message->mechanism, BYTES_LIT("SCRAM-SHA-512")) ? SCRAM_SHA512
                                                                                                       : SCRAM_SHA256};
    if (access_takes_tokens(access_of(request))) offer(request, "OAUTHBEARER", LOGIN_BEARER);
    if (request->login->step == LOGIN_NONE) message->error = KAFKA_UNSUPPORTED_SASL_MECHANISM;
    else request->login->has_bare_tokens = message->version == 0;
}

static enum status check_password(struct kafka_request *request)
{
    struct login login = {"kafka", request->connection->backend.peer};
    struct bytes password;
    enum status st = sasl_read_plain(request->message.token, &login.user, &password, &request->err);
    if (st != ST_OK) return st;
    return access_login_password(access_of(request), &login, password, &request->connection->principal, &request->err);
}

static enum status check_bearer(struct kafka_request *request)
{
    struct login login = {"kafka", request->connection->backend.peer};
    struct bytes token;
    enum status st = sasl_read_bearer(request->message.token, &login.user, &token, &request->err);
    if (st != ST_OK) return st;
    return access_login_token(access_of(request), &login, token, &request->connection->principal, &request->err);
}

static enum status challenge(struct kafka_request *request, struct buf *answer)
{
    struct kafka_login *login = request->login;
    uint8_t random[SCRAM_NONCE_BYTES];
    if (scram_read_user(request->message.token, login->user, sizeof login->user)) {
        env_random(request->server->env, random, sizeof random);
        access_find_verifier(access_of(request), bytes_str(login->user), &login->verifier);
        if (scram_server_first(&login->scram, &login->verifier, random, request->message.token, answer) == ST_OK)
            return ST_OK;
    }
    return error_set(&request->err, ST_DENIED, "the first message of SCRAM is malformed");
}

/* librdkafka before 2.6.1 puts its own part of the nonce once more before the whole, and Kafka accepts that. */
static void allow_repeated_nonce(struct scram *exchange, struct bytes message)
{
    enum { SERVER_PART_BYTES = SCRAM_NONCE_BYTES / 3 * 4 };
    struct buf repeated = {0};
    buf_put(&repeated, exchange->nonce.p, exchange->nonce.n - SERVER_PART_BYTES);
    buf_put_bytes(&repeated, buf_view(&exchange->nonce));
    if (message.n != 0 && memmem(message.p, message.n, repeated.p, repeated.n) != NULL) {
        buf_clear(&exchange->nonce);
        buf_put_bytes(&exchange->nonce, buf_view(&repeated));
    }
    buf_deinit(&repeated);
}

static enum status check_proof(struct kafka_request *request, struct buf *answer)
{
    struct kafka_login *login = request->login;
    allow_repeated_nonce(&login->scram, request->message.token);
    bool proven = scram_server_final(&login->scram, &login->verifier, request->message.token, answer) == ST_OK;
    return access_login_finish_scram(
        access_of(request), &(struct login){"kafka", request->connection->backend.peer, bytes_str(login->user)},
        &login->scram, &login->verifier, proven, &request->connection->principal, &request->err);
}

void kafka_sasl_authenticate(struct kafka_request *request)
{
    struct kafka_login *login = request->login;
    struct kafka_message *message = &request->message;
    struct buf answer = {0};
    enum login_step step = login->step;
    enum status st = step == LOGIN_PLAIN         ? check_password(request)
                     : step == LOGIN_BEARER      ? check_bearer(request)
                     : step == LOGIN_SCRAM_FIRST ? challenge(request, &answer)
                     : step == LOGIN_SCRAM_FINAL ? check_proof(request, &answer)
                                                 : error_set(&request->err, ST_DENIED, "SaslHandshake must come first");
    if (st == ST_OK && step != LOGIN_SCRAM_FIRST) {
        st = connection_enter_project(request->connection, &request->err);
        if (st == ST_OVERLOADED) st = ST_UNAVAILABLE; /* a place may soon be free */
    }
    login->step = st == ST_OK && step == LOGIN_SCRAM_FIRST ? LOGIN_SCRAM_FINAL : LOGIN_NONE;
    if (login->step == LOGIN_NONE) login->has_bare_tokens = false;
    message->token = st == ST_OK ? kafka_copy(request, buf_view(&answer)) : BYTES_LIT("");
    buf_deinit(&answer);
    if (st == ST_OK) return;
    message->error = step == LOGIN_NONE ? KAFKA_ILLEGAL_SASL_STATE : KAFKA_SASL_AUTHENTICATION_FAILED;
    message->error_text = kafka_error_text(request);
    /* Clients give up after a refusal, and connect again after a close. */
    request->reply = st == ST_UNAVAILABLE || st == ST_STOPPED ? REPLY_CLOSE : REPLY_SEND_AND_CLOSE;
}
