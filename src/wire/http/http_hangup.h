/* http_hangup.h - lets a handler that works for long notice that its client has given up. http_conn.c implements it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  the shard. */
#ifndef CAIRN_WIRE_HTTP_HTTP_HANGUP_H
#define CAIRN_WIRE_HTTP_HTTP_HANGUP_H

#include "wire/http/http.h"

/* Ask repeatedly: the connection is only watched from the first call on. A client that has closed just its own half counts too. */
bool http_client_has_hung_up(struct http_exchange *x);

#endif
