/* cmd_module.h - MODULE LIST. Cairn loads no modules, but has the commands of one built in.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the front end's shard. */
#ifndef CAIRN_WIRE_RESP_CMD_CMD_MODULE_H
#define CAIRN_WIRE_RESP_CMD_CMD_MODULE_H

#include "wire/resp/cmd/cmd_door.h"

void cmd_module_list(struct resp_conn *c, const struct bytes *argv, size_t argc);

#endif
