/* kafka_login.c - logins by SASL: PLAIN and SCRAM-SHA-256.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/kafka/kafka_internal.h"

void kafka_sasl_handshake(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    const struct bytes plain = BYTES_LIT("PLAIN"), scram = BYTES_LIT("SCRAM-SHA-256");
    KAFKA_ADD(kafka_name, &request->arena, message->names)->name = plain;
    KAFKA_ADD(kafka_name, &request->arena, message->names)->name = scram;
    request->login->step = bytes_equal(message->mechanism, plain)   ? LOGIN_PLAIN
                           : bytes_equal(message->mechanism, scram) ? LOGIN_SCRAM_FIRST
                                                                    : LOGIN_NONE;
    if (request->login->step == LOGIN_NONE) message->error = KAFKA_UNSUPPORTED_SASL_MECHANISM;
    else request->login->has_bare_tokens = message->version == 0;
}

static struct access *access_of(const struct kafka_request *request) { return data_access(request->server->data); }

/* Takes the bytes before the next zero, and that zero. */
static struct bytes take_part(struct reader *in)
{
    const uint8_t *zero = reader_left(in) != 0 ? memchr(in->p, 0, reader_left(in)) : NULL;
    struct bytes part = reader_bytes(in, zero != NULL ? (size_t)(zero - in->p) : SIZE_MAX);
    reader_u8(in);
    return part;
}

/* The token is the user to act as, the user and the password, with zero bytes between them (RFC 4616). */
static enum status check_password(struct kafka_request *request)
{
    struct reader in = reader_of(request->message.token);
    struct bytes acts_as = take_part(&in);
    struct login login = {"kafka", request->connection->backend.peer, take_part(&in)};
    if (in.failed) return error_set(&request->err, ST_DENIED, "the token holds no user and password");
    if (acts_as.n != 0 && !bytes_equal(acts_as, login.user))
        return error_set(&request->err, ST_DENIED, "a user can't log in as another");
    return access_login_password(access_of(request), &login, reader_bytes(&in, reader_left(&in)),
                                 &request->connection->principal, &request->err);
}

static enum status challenge(struct kafka_request *request, struct buf *answer)
{
    struct kafka_login *login = request->login;
    struct principal claimed;
    uint8_t random[SCRAM_NONCE_BYTES];
    scram_deinit(&login->scram);
    login->scram = (struct scram){0};
    if (scram_read_user(request->message.token, login->user, sizeof login->user)) {
        env_random(request->server->env, random, sizeof random);
        access_find_verifier(access_of(request), bytes_str(login->user), &login->verifier, &claimed);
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
    struct scram_verifier newest;
    struct principal claimed;
    access_find_verifier(access_of(request), bytes_str(login->user), &newest, &claimed);
    allow_repeated_nonce(&login->scram, request->message.token);
    bool proven = scram_server_final(&login->scram, &login->verifier, request->message.token, answer) == ST_OK &&
                  memcmp(login->verifier.stored_key, newest.stored_key, SCRAM_KEY_BYTES) == 0;
    enum status st = access_login_finish(
        access_of(request), &(struct login){"kafka", request->connection->backend.peer, bytes_str(login->user)},
        claimed, proven, &request->err);
    if (st == ST_OK) request->connection->principal = claimed;
    return st;
}

void kafka_sasl_authenticate(struct kafka_request *request)
{
    struct kafka_login *login = request->login;
    struct kafka_message *message = &request->message;
    struct buf answer = {0};
    enum login_step step = login->step;
    enum status st = step == LOGIN_PLAIN         ? check_password(request)
                     : step == LOGIN_SCRAM_FIRST ? challenge(request, &answer)
                     : step == LOGIN_SCRAM_FINAL ? check_proof(request, &answer)
                                                 : error_set(&request->err, ST_DENIED, "SaslHandshake must come first");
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
