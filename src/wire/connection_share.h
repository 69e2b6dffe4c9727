/* connection_share.h - takes a large message out of a connection's input without copying it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_CONNECTION_SHARE_H
#define CAIRN_WIRE_CONNECTION_SHARE_H

#include "base/shared_buf.h"
#include "wire/connection.h"

/* Consumes *message, with which the input begins, and returns the memory in which it lies from now on. The caller counts that. */
struct shared_buf *connection_share(struct connection *connection, struct bytes *message);

#endif
