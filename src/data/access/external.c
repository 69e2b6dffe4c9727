/* external.c - logins by a client's certificate or by a signed token.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A signature can't be guessed, so the limit on failed logins never holds back a valid one. Otherwise one client with an
 * expired token would lock out all others behind the same address. */
#include "base/diag.h"
#include "data/access/access_internal.h"
#include "data/access/logged_out.h"
#include "data/access/token_users.h"
#include "env/tls.h"
#include "env/watched_file.h"

void access_allow_external(struct access *access, const struct external_logins *logins) { access->external = *logins; }
bool access_takes_certificates(const struct access *access)
{
    return access != NULL && access->of_default->external.by_certificate;
}
bool access_binds_channels(const struct access *access)
{
    return !access->of_default->external.without_channel_binding;
}
bool access_takes_tokens(const struct access *access)
{
    return access != NULL && access->of_default->external.token_keys != NULL;
}
const char *access_token_issuer(const struct access *access) { return access->of_default->external.token_rules.issuer; }

struct principal access_user_named(const struct access *access, struct bytes name)
{
    struct principal principal;
    const struct role *role = access_role_of_login(access, name, &principal);
    return role != NULL && role->can_log_in ? principal : (struct principal){0};
}

/* ---- certificates ---- */

/* It is no failed login, as a password may follow. But most protocols can't tell the client what is wrong. */
static void log_unknown_user(struct access *access, const struct env_stream *stream, const struct tls_user *user)
{
    uint64_t now = env_now_ns(access->env);
    if (!access->known || !access_is_locked(access) || now < access->next_certificate_log_ns) return;
    access->next_certificate_log_ns = now + 10 * NS_PER_S;
    diag(DIAG_WARN, "login.certificate_without_user address=%s subject=\"%.200s\"", env_stream_peer(stream),
         user->subject);
}

struct principal access_identify(struct access *access, const struct env_stream *stream, const char *protocol)
{
    const struct tls_user *user = stream != NULL && access_takes_certificates(access) ? tls_stream_user(stream) : NULL;
    if (user == NULL) return access_principal_of(stream);
    struct principal principal = access_user_named(access, bytes_str(user->name));
    if (principal.role_id == 0 && !access_is_locked(access) && access_is_project_login(access, bytes_str(user->name)))
        return PRINCIPAL_LOGGED_OUT;
    if (principal.role_id == 0) log_unknown_user(access, stream, user);
    else if (protocol != NULL)
        access_audit_login(access, &(struct login){protocol, env_stream_peer(stream), bytes_str(user->name)}, principal,
                           "certificate");
    return principal;
}

enum status access_login_certificate(struct access *access, const struct login *login, const struct env_stream *stream,
                                     struct principal *out, struct error *err)
{
    const struct tls_user *user = stream != NULL ? tls_stream_user(stream) : NULL;
    struct principal principal = access_identify(access, stream, NULL); /* it was audited when it connected */
    const char *why = NULL;
    if (!access_takes_certificates(access)) why = "this node takes no certificates as logins (--certificate-logins)";
    else if (user == NULL) why = "the client has presented no user's certificate";
    else if (principal.role_id == 0) why = "the certificate names no user who can log in";
    else if (login->user.n != 0 && !bytes_equal(login->user, bytes_str(user->name)) &&
             !bytes_equal(login->user, bytes_str(user->subject)))
        why = "the certificate is that of another user";
    if (why != NULL) return access_refuse_login(access, login, why, err);
    *out = principal;
    return ST_OK;
}

/* ---- tokens ---- */

static enum status refresh_keys(struct access *access, struct error *err)
{
    struct buf text = {0};
    if (!watched_file_copy_if_newer(access->external.token_keys, &access->token_keys_version, &text)) return ST_OK;
    token_keys_deinit(&access->token_keys);
    enum status st = token_keys_parse(buf_view(&text), &access->token_keys, err);
    buf_deinit(&text);
    return st;
}

static bool map_subject(struct access *access, const char *subject, char out_user[FULL_ROLE_NAME_MAX + 1])
{
    struct buf text = {0};
    if (watched_file_copy_if_newer(access->external.token_users, &access->token_users_version, &text)) {
        buf_deinit(&access->token_users);
        access->token_users = text;
    }
    return token_users_find(buf_view(&access->token_users), bytes_str(subject), out_user);
}

enum status access_try_token(struct access *access, const struct login *login, struct bytes token,
                             struct principal *out, struct error *err)
{
    char subject[TOKEN_SUBJECT_BYTES_MAX + 1], mapped[FULL_ROLE_NAME_MAX + 1];
    if (!access_takes_tokens(access))
        return error_set(err, ST_DENIED, "this node takes no signed tokens (--token-keys)");
    enum status st = refresh_keys(access, err);
    if (st == ST_OK)
        st = token_verify(token, &access->token_keys, &access->external.token_rules, env_wall_ms(access->env), subject,
                          err);
    if (st != ST_OK) return st;
    bool is_mapped = access->external.token_users != NULL;
    if (is_mapped && !map_subject(access, subject, mapped))
        return error_set(err, ST_DENIED, "no line of this node's --token-users gives the token a user");
    const char *name = is_mapped ? mapped : subject;
    /* Redis clients that are given no name send this one. */
    bool is_unnamed = login->user.n == 0 ||
                      (strcmp(login->protocol, "redis") == 0 && bytes_equal(login->user, BYTES_LIT("default")));
    if (!is_unnamed && !bytes_equal(login->user, bytes_str(name)))
        return error_set(err, ST_DENIED, "the token is that of another user");
    struct principal principal = access_user_named(access, bytes_str(name));
    if (principal.role_id == 0) return error_set(err, ST_DENIED, "the token names no user who can log in");
    access_audit_login(access, &(struct login){login->protocol, login->peer, bytes_str(name)}, principal, "token");
    *out = principal;
    return ST_OK;
}

enum status access_login_token(struct access *access, const struct login *login, struct bytes token,
                               struct principal *out, struct error *err)
{
    access = access->of_default;
    struct error refusal;
    if (access_try_token(access, login, token, out, &refusal) == ST_OK) return ST_OK;
    return access_refuse_login(access, login, refusal.text, err);
}
