/* connection.c - the options that every command with --address shares.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/connection.h"

#include <stdlib.h>

#include "env/tls.h"

static const char *tls_directory;
static struct tls_context *tls; /* lives as long as the process */

static const struct cli_option option_table[] = {
    {"tls", CLI_TEXT, &tls_directory, "DIR", "connects with TLS, trusting DIR/ca.crt [$CAIRN_TLS]"},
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

bool connection_prepare(void)
{
    struct error err = {0};
    tls_directory = given_or_variable(tls_directory, "CAIRN_TLS");
    if (tls_directory == NULL || tls != NULL) return true;
    if (tls_context_open(tls_directory, TLS_CLIENT_CERTIFICATE, &tls, &err) != ST_OK) {
        cli_error("%s", err.text);
        return false;
    }
    tls_use_for_connections(tls);
    return true;
}
