/* connection.h - how the commands reach a cluster: the options that every command with --address shares.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_CONNECTION_H
#define CAIRN_CLI_CONNECTION_H

#include "cli/cli.h"
#include "data/access/policy.h"

const struct cli_option *connection_options(size_t *out_count);
/* Applies those options, or their environment variables, to all later connections. False: an error was printed. */
bool connection_prepare(void);
bool connection_has_tls(void);
const char *
connection_authority_path(void); /* with TLS: ca.crt or its directory; NULL: public authorities are trusted */
/* The node that a command talks to: the first healthy one of a list of addresses, else the first that answers, else the first. */
const char *connection_choose(const char *list);

const char *connection_user(void);     /* NULL without --user */
const char *connection_password(void); /* or the token; NULL if there is neither */
bool connection_has_token(void);
const char *connection_login_hint(void); /* to append when a node asks for a login; may be empty */
/* The name for PostgreSQL's protocol, which always needs one. Only a node knows whom a token names, so it may be asked. */
enum status connection_sql_user(const char *address, char out[FULL_ROLE_NAME_MAX + 1], struct error *err);
const char *connection_ask_secret(const char *prompt); /* on the terminal, without echo; valid until the next call */

#endif
