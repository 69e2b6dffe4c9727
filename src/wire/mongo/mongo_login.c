/* mongo_login.c - logins by passwords, certificates and tokens, and privileges on databases.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/database_grants.h"
#include "data/access/external.h"
#include "data/access/logged_out.h"
#include "data/access/project.h"
#include "data/access/sasl.h"
#include "wire/mongo/mongo_internal.h"

static struct access *access_of(const struct mongo_command *command)
{
    return data_access(command->server->options.data);
}

bool mongo_require(struct mongo_command *command, const char *database, unsigned privileges)
{
    struct error err;
    enum status st = access_check(access_of(command), command->principal, collections_of(database), privileges, &err);
    return doc_check_status(&command->context, st, &err);
}

bool mongo_require_cluster(struct mongo_command *command, unsigned privileges)
{
    struct error err;
    enum status st = access_check(access_of(command), command->principal, (struct access_object){ON_CLUSTER},
                                  privileges, &err);
    return doc_check_status(&command->context, st, &err);
}

bool mongo_administers_cluster(const struct mongo_command *command)
{
    struct error ignored;
    return access_check(access_of(command), command->principal, (struct access_object){ON_CLUSTER}, MAY_ADMINISTER,
                        &ignored) == ST_OK;
}

void mongo_log_out(struct mongo_command *command)
{
    struct principal *principal = &command->login->base.principal;
    *principal = principal->project == PROJECT_DEFAULT ? (struct principal){0} : PRINCIPAL_LOGGED_OUT;
}

/* A login is enough for the records of retries and the list of databases. collection_open checks each collection. */
struct data_session *mongo_open_session(struct mongo_command *command)
{
    struct data_session *session = data_session_open(command->server->options.data, command->principal);
    struct error err;
    doc_check_status(&command->context, data_authorize(session, (struct access_object){ON_CLUSTER}, 0, &err), &err);
    return session;
}

bool mongo_may_see(const struct mongo_command *command, const char *database)
{
    struct error ignored;
    return access_check(access_of(command), command->principal, collections_of(database), MAY_READ, &ignored) == ST_OK;
}

static struct bytes payload_of(const struct mongo_command *command)
{
    struct bson payload = command_field(command, "payload");
    return payload.type == BSON_BINARY ? bytes_of(payload.data.p + 5, payload.data.n - 5) : bson_string(payload);
}

static void put_step(struct mongo_command *command, struct bytes payload, bool done)
{
    struct buf binary = {0};
    buf_put_u32(&binary, (uint32_t)payload.n);
    buf_put_u8(&binary, 0);
    buf_put_bytes(&binary, payload);
    doc_put_integer(&command->reply, "conversationId", 1);
    doc_put(&command->reply, "done", bson_bool(done));
    doc_put(&command->reply, "payload", (struct bson){BSON_BINARY, buf_view(&binary)});
    buf_deinit(&binary);
}

static void refuse(struct mongo_command *command)
{
    doc_fail(&command->context, DOC_AUTHENTICATION_FAILED, "Authentication failed.");
}

/* ---- certificates and tokens ---- */

struct bson mongo_login_mechanisms(struct mongo_command *command)
{
    struct doc_builder names = doc_begin(&command->context, BSON_ARRAY);
    doc_put_text(&names, "", "SCRAM-SHA-256");
    if (access_takes_certificates(access_of(command))) doc_put_text(&names, "", "MONGODB-X509");
    if (access_takes_tokens(access_of(command))) {
        doc_put_text(&names, "", "MONGODB-OIDC");
        doc_put_text(&names, "", "PLAIN");
    }
    return doc_end(&names);
}

static bool finish_login(struct mongo_command *command, enum status st, struct error *err)
{
    if (st == ST_OK) st = connection_enter_project(&command->login->base, err);
    if (st == ST_DENIED) doc_fail(&command->context, DOC_AUTHENTICATION_FAILED, "Authentication failed: %s", err->text);
    else doc_check_status(&command->context, st, err);
    return st == ST_OK;
}

void mongo_authenticate(struct mongo_command *command)
{
    struct connection *connection = &command->login->base;
    const char *mechanism = bson_text(command_field(command, "mechanism"));
    struct login login = {"mongodb", connection->backend.peer, bytes_str(bson_text(command_field(command, "user")))};
    struct error err;
    connection->principal = access_begin_login(access_of(command), connection->principal);
    if (strcmp(mechanism, "MONGODB-X509") != 0 || access_of(command) == NULL) {
        doc_unsupported(&command->context, "authentication mechanism", mechanism);
        return;
    }
    enum status st = access_login_certificate(access_of(command), &login, connection->stream, &connection->principal,
                                              &err);
    if (!finish_login(command, st, &err)) return;
    doc_put_text(&command->reply, "dbname", "$external");
    doc_put_text(&command->reply, "user", access_role_of(access_of(command), connection->principal)->login_name);
}

static void check_plain(struct mongo_command *command)
{
    struct connection *connection = &command->login->base;
    struct login login = {"mongodb", connection->backend.peer};
    struct bytes password;
    struct error err;
    enum status st = sasl_read_plain(payload_of(command), &login.user, &password, &err);
    if (st == ST_OK) st = access_login_password(access_of(command), &login, password, &connection->principal, &err);
    if (finish_login(command, st, &err)) put_step(command, BYTES_LIT(""), true);
}

/* The payload of MONGODB-OIDC is a document. A client that has no token yet first asks who issues them. */
static void step_oidc(struct mongo_command *command, bool is_first)
{
    struct connection *connection = &command->login->base;
    struct bson payload = {BSON_DOCUMENT, payload_of(command)};
    struct error err;
    if (!bson_check(payload.data, 2)) {
        refuse(command);
    } else if (is_first && bson_get(payload, "jwt").type == BSON_MISSING) {
        struct doc_builder provider = doc_begin(&command->context, BSON_DOCUMENT);
        doc_put_text(&provider, "issuer", access_token_issuer(access_of(command)));
        put_step(command, doc_end(&provider).data, false);
        command->login->awaits_token = true;
    } else {
        enum status st = access_login_token(access_of(command), &(struct login){"mongodb", connection->backend.peer},
                                            bytes_str(bson_text(bson_get(payload, "jwt"))), &connection->principal,
                                            &err);
        if (finish_login(command, st, &err)) put_step(command, BYTES_LIT(""), true);
    }
}

/* ---- SCRAM ---- */

static void challenge(struct mongo_command *command)
{
    struct mongo_login *login = command->login;
    if (access_of(command) == NULL || !scram_read_user(payload_of(command), login->user, sizeof login->user)) {
        refuse(command);
        return;
    }
    struct buf answer = {0};
    uint8_t random[SCRAM_NONCE_BYTES];
    env_random(command->server->env, random, sizeof random);
    access_find_verifier(access_of(command), bytes_str(login->user), &login->verifier);
    scram_deinit(&login->scram);
    login->scram = (struct scram){0};
    login->skips_last_message = bson_is_true(bson_get(command_field(command, "options"), "skipEmptyExchange"));
    login->under_way = scram_server_first(&login->scram, &login->verifier, random, payload_of(command), &answer) ==
                       ST_OK;
    if (login->under_way) put_step(command, buf_view(&answer), false);
    else refuse(command);
    buf_deinit(&answer);
}

static void check_proof(struct mongo_command *command)
{
    struct mongo_login *login = command->login;
    struct buf answer = {0};
    struct error err;
    bool proven = scram_server_final(&login->scram, &login->verifier, payload_of(command), &answer) == ST_OK;
    enum status st = access_login_finish_scram(
        access_of(command), &(struct login){"mongodb", login->base.backend.peer, bytes_str(login->user)}, &login->scram,
        &login->verifier, proven, &login->base.principal, &err);
    if (st == ST_DENIED) {
        refuse(command);
    } else if (finish_login(command, st, &err)) {
        login->proven = !login->skips_last_message;
        put_step(command, buf_view(&answer), login->skips_last_message);
    }
    buf_deinit(&answer);
}

/* ---- SASL's commands ---- */

void mongo_sasl_start(struct mongo_command *command)
{
    struct mongo_login *login = command->login;
    const char *mechanism = bson_text(command_field(command, "mechanism"));
    bool takes_tokens = access_takes_tokens(access_of(command));
    login->under_way = login->proven = login->awaits_token = false;
    login->base.principal = access_begin_login(access_of(command), login->base.principal);
    if (strcmp(mechanism, "SCRAM-SHA-256") == 0) challenge(command);
    else if (takes_tokens && strcmp(mechanism, "PLAIN") == 0) check_plain(command);
    else if (takes_tokens && strcmp(mechanism, "MONGODB-OIDC") == 0) step_oidc(command, true);
    else doc_unsupported(&command->context, "authentication mechanism", mechanism);
}

void mongo_sasl_continue(struct mongo_command *command)
{
    struct mongo_login *login = command->login;
    bool under_way = login->under_way, proven = login->proven, awaits_token = login->awaits_token;
    login->under_way = login->proven = login->awaits_token = false;
    if (under_way) check_proof(command);
    else if (awaits_token) step_oidc(command, false);
    else if (proven) put_step(command, BYTES_LIT(""), true);
    else refuse(command);
}
