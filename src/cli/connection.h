/* connection.h - how the commands reach a cluster: the options that every command with --address shares.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_CONNECTION_H
#define CAIRN_CLI_CONNECTION_H

#include "cli/cli.h"

const struct cli_option *connection_options(size_t *out_count);
/* Applies those options, or their environment variables, to all later connections. False: an error was printed. */
bool connection_prepare(void);
bool connection_has_tls(void);
/* The node that a command talks to: the first healthy one of a list of addresses, else the first that answers, else the first. */
const char *connection_choose(const char *list);

/* NULL without --user. */
const char *connection_user(void);
const char *connection_password(void);
const char *connection_ask_secret(const char *prompt); /* on the terminal, without echo; valid until the next call */

#endif
