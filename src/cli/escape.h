/* escape.h - keeps users' text (zones, tenants, keys) from acting on the terminal that it is printed to.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    control characters become \xNN. Pages are escaped as they are read, so that no place that prints can forget it.
 * Threading:  pure. */
#ifndef CAIRN_CLI_ESCAPE_H
#define CAIRN_CLI_ESCAPE_H

#include <jansson.h>

#include "base/bytes.h"

void cli_escape(struct bytes text, struct buf *out); /* appends */
/* Parses a node's JSON answer for printing, with all strings escaped. NULL: it is not JSON. */
json_t *cli_page(struct bytes body);

#endif
