/* connection.c - the options that every command with --address shares.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/connection.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/base64.h"
#include "cli/text_file.h"
#include "data/access/external.h"
#include "env/tls.h"
#include "node/address_list.h"
#include "wire/http/http.h"

#define PROBE_NS (2 * NS_PER_S)
#define LOGIN_NS (10 * NS_PER_S)

static const char *tls_directory, *user, *token_file;
static char password[TOKEN_BYTES_MAX + 1], login_header[2 * TOKEN_BYTES_MAX];
static bool has_token;          /* in place of the password */
static struct tls_context *tls; /* lives as long as the process */

static const struct cli_option option_table[] = {
    {"tls", CLI_TEXT, &tls_directory, "DIR",
     "connects with TLS, trusting DIR/ca.crt, a file, or with 'system' public authorities; DIR/tls.crt may log in [$CAIRN_TLS]"},
    {"user", CLI_TEXT, &user, "NAME", "logs in, with $CAIRN_PASSWORD or after asking for the password [$CAIRN_USER]"},
    {"token-file", CLI_TEXT, &token_file, "FILE",
     "logs in with the signed token in this file [or that in $CAIRN_TOKEN]"},
};

const struct cli_option *connection_options(size_t *out_count)
{
    *out_count = ARRAY_COUNT(option_table);
    return option_table;
}

static const char *given_or_variable(const char *given, const char *variable)
{
    const char *value = given != NULL ? given : getenv(variable);
    return value != NULL && value[0] != 0 ? value : NULL;
}

const char *connection_user(void) { return user; }
const char *connection_password(void) { return login_header[0] != 0 ? password : NULL; }
bool connection_has_token(void) { return has_token; }

const char *connection_ask_secret(const char *prompt)
{
    const char *secret = getpass(prompt);
    return secret != NULL ? secret : "";
}

static bool use_secret(struct bytes secret)
{
    if (secret.n > (has_token ? TOKEN_BYTES_MAX : PASSWORD_BYTES_MAX) ||
        (user != NULL && strlen(user) > FULL_ROLE_NAME_MAX)) {
        cli_error("the user name or the %s is too long", has_token ? "token" : "password");
        return false;
    }
    struct buf pair = {0}, encoded = {0};
    memcpy(password, secret.p, secret.n);
    buf_printf(&pair, "%s:%s", user != NULL ? user : "", password);
    base64_encode(buf_view(&pair), &encoded);
    snprintf(login_header, sizeof login_header, "Authorization: %s %s\r\n", user != NULL ? "Basic" : "Bearer",
             user != NULL ? (const char *)encoded.p : password);
    http_use_login(login_header);
    buf_deinit(&pair);
    buf_deinit(&encoded);
    return true;
}

/* Whether the text is one token, apart from blanks around it. */
static bool find_token(const char *text, struct bytes *out)
{
    static const char blanks[] = " \t\r\n";
    text += strspn(text, blanks);
    *out = bytes_of(text, strcspn(text, blanks));
    return token_is_likely(*out) && text[out->n + strspn(text + out->n, blanks)] == 0;
}

static bool use_token_file(void)
{
    struct buf text = {0};
    struct bytes token;
    struct error err;
    bool ok = false;
    if (text_file_read(token_file, 2 * (size_t)TOKEN_BYTES_MAX, &text, &err) != ST_OK)
        cli_error("--token-file: %s", err.text);
    else if (!find_token((const char *)text.p, &token))
        cli_error("--token-file must hold one signed token (JWT), and nothing else");
    else {
        has_token = true;
        ok = use_secret(token);
    }
    buf_deinit(&text);
    return ok;
}

static bool has_certificate_of_user(void)
{
    struct tls_context *context = NULL;
    struct tls_user named;
    struct error ignored;
    bool found = tls_directory != NULL &&
                 tls_context_open(tls_directory, TLS_CLIENT_CERTIFICATE, &context, &ignored) == ST_OK &&
                 tls_context_user(context, &named) && strcmp(named.name, user) == 0;
    tls_context_close(context);
    return found;
}

static bool prepare_login(void)
{
    const char *given = user != NULL ? getenv("CAIRN_PASSWORD") : NULL, *variable = getenv("CAIRN_TOKEN");
    struct bytes token;
    if (token_file != NULL) return use_token_file();
    /* Scripts may keep something else under that name, such as the bearer token of an access key. */
    has_token = given == NULL && variable != NULL && find_token(variable, &token);
    if (has_token) return use_secret(token);
    if (user == NULL || (given == NULL && has_certificate_of_user())) return true;
    if (given == NULL && isatty(STDIN_FILENO)) given = connection_ask_secret("Password: ");
    if (given == NULL) {
        cli_error("--user needs a password: set CAIRN_PASSWORD");
        return false;
    }
    has_token = strlen(given) > PASSWORD_BYTES_MAX && token_is_likely(bytes_str(given));
    return use_secret(bytes_str(given));
}

const char *connection_authority_path(void)
{
    bool trusts_system = strcmp(tls_directory, "system") == 0 && access("system/" TLS_AUTHORITY_FILE, F_OK) != 0;
    return trusts_system ? NULL : tls_directory;
}

/* A certificate is itself a login, so it is presented only where there is no password or token. */
bool connection_prepare(void)
{
    struct error err = {0};
    user = given_or_variable(user, "CAIRN_USER");
    tls_directory = given_or_variable(tls_directory, "CAIRN_TLS");
    if (login_header[0] == 0 && !prepare_login()) return false;
    if (tls_directory == NULL || tls != NULL) return true;
    if (tls_context_open(connection_authority_path(), login_header[0] != 0 ? TLS_CLIENT : TLS_CLIENT_CERTIFICATE, &tls,
                         &err) != ST_OK) {
        cli_error("%s", err.text);
        return false;
    }
    tls_use_for_connections(tls);
    return true;
}

enum status connection_sql_user(const char *address, char out[FULL_ROLE_NAME_MAX + 1], struct error *err)
{
    struct tls_user named;
    snprintf(out, FULL_ROLE_NAME_MAX + 1, "%s", user != NULL ? user : "cairn");
    if (user != NULL || !(has_token || (tls != NULL && tls_context_user(tls, &named)))) return ST_OK;
    struct buf body = {0};
    struct error failure = {0};
    int status = cli_http(address, "GET", "/api/users/self", (struct bytes){0}, LOGIN_NS, &body, &failure);
    json_t *answer = json_loadb((const char *)body.p, body.n, 0, NULL);
    const char *text = json_string_value(json_object_get(answer, status == 200 ? "name" : "error"));
    if (status != 200)
        error_set(err, ST_UNAVAILABLE, "%s%s", text != NULL ? text : failure.text,
                  status == 401 ? connection_login_hint() : "");
    else if (text != NULL) snprintf(out, FULL_ROLE_NAME_MAX + 1, "%s", text);
    json_decref(answer);
    buf_deinit(&body);
    return status == 200 ? ST_OK : ST_UNAVAILABLE;
}

const char *connection_login_hint(void)
{
    struct tls_user named;
    if (connection_password() != NULL) return "";
    if (given_or_variable(NULL, "CAIRN_TOKEN") != NULL)
        return " (CAIRN_TOKEN holds no signed token; --user NAME logs in)";
    return tls != NULL && tls_context_user(tls, &named)
               ? " (the certificate names no user, or the node lacks --certificate-logins)"
               : " (--user NAME logs in)";
}

/* A node that answers but is not healthy is better than none: `cairn recover` may have only such nodes. */
const char *connection_choose(const char *list)
{
    static char chosen[ADDRESS_BYTES];
    char address[ADDRESS_BYTES];
    bool answers = false;
    if (strchr(list, ',') == NULL) return list;
    address_list_at(list, 0, chosen);
    for (size_t i = 0; address_list_at(list, i, address); i++) {
        struct buf body = {0};
        struct error err = {0};
        int status = cli_http(address, "GET", "/health", (struct bytes){0}, PROBE_NS, &body, &err);
        buf_deinit(&body);
        if (status == 200 || (status != 0 && !answers)) memcpy(chosen, address, sizeof chosen);
        if (status == 200) break;
        answers = answers || status != 0;
    }
    return chosen;
}

bool connection_has_tls(void) { return tls != NULL; }
