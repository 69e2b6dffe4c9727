/* connection.c - the options that every command with --address shares.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/connection.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/base64.h"
#include "data/access/access.h"
#include "env/tls.h"
#include "node/address_list.h"
#include "wire/http/http.h"

#define PROBE_NS (2 * NS_PER_S)

static const char *tls_directory, *user;
static char password[SCRAM_MESSAGE_BYTES_MAX / 2], login_header[SCRAM_MESSAGE_BYTES_MAX];
static struct tls_context *tls; /* lives as long as the process */

static const struct cli_option option_table[] = {
    {"tls", CLI_TEXT, &tls_directory, "DIR", "connects with TLS, trusting DIR/ca.crt [$CAIRN_TLS]"},
    {"user", CLI_TEXT, &user, "NAME", "logs in, with $CAIRN_PASSWORD or after asking for the password [$CAIRN_USER]"},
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
const char *connection_password(void) { return user != NULL ? password : NULL; }

const char *connection_ask_secret(const char *prompt)
{
    const char *secret = getpass(prompt);
    return secret != NULL ? secret : "";
}

static bool prepare_login(void)
{
    const char *given = getenv("CAIRN_PASSWORD");
    if (given == NULL && isatty(STDIN_FILENO)) given = connection_ask_secret("Password: ");
    if (given == NULL || strlen(given) > PASSWORD_BYTES_MAX || strlen(user) > ROLE_NAME_MAX) {
        cli_error(given == NULL ? "--user needs a password: set CAIRN_PASSWORD"
                                : "the user name or the password is too long");
        return false;
    }
    struct buf pair = {0}, encoded = {0};
    snprintf(password, sizeof password, "%s", given);
    buf_printf(&pair, "%s:%s", user, password);
    base64_encode(buf_view(&pair), &encoded);
    snprintf(login_header, sizeof login_header, "Authorization: Basic %.*s\r\n", (int)encoded.n,
             (const char *)encoded.p);
    http_use_login(login_header);
    buf_deinit(&pair);
    buf_deinit(&encoded);
    return true;
}

/* A node's certificate is itself a login, so it is presented only where no user is named. */
bool connection_prepare(void)
{
    struct error err = {0};
    user = given_or_variable(user, "CAIRN_USER");
    if (user != NULL && login_header[0] == 0 && !prepare_login()) return false;
    tls_directory = given_or_variable(tls_directory, "CAIRN_TLS");
    if (tls_directory == NULL || tls != NULL) return true;
    if (tls_context_open(tls_directory, user != NULL ? TLS_CLIENT : TLS_CLIENT_CERTIFICATE, &tls, &err) != ST_OK) {
        cli_error("%s", err.text);
        return false;
    }
    tls_use_for_connections(tls);
    return true;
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
