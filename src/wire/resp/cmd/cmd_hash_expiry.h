/* cmd_hash_expiry.h - the builders of the commands on the expiry of a hash's fields. Their rows are in cmd_hash.c.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_WIRE_RESP_CMD_HASH_EXPIRY_H
#define CAIRN_WIRE_RESP_CMD_HASH_EXPIRY_H

#include "wire/resp/command_build.h"

#define HASH_BUILD(name) enum status command_build_##name(const struct bytes *argv, size_t argc, struct command_op *out)

HASH_BUILD(hexpire);
HASH_BUILD(hpexpire);
HASH_BUILD(hexpireat);
HASH_BUILD(hpexpireat);
HASH_BUILD(hpersist);
HASH_BUILD(httl);
HASH_BUILD(hpttl);
HASH_BUILD(hexpiretime);
HASH_BUILD(hpexpiretime);
HASH_BUILD(hgetex);
HASH_BUILD(hgetdel);
HASH_BUILD(hsetex);

#endif
