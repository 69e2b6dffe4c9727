/* elements.h - refuses a hash's value, a list's element or a stream's entry that some node's memory has no room for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_WIRE_RESP_ELEMENTS_H
#define CAIRN_WIRE_RESP_ELEMENTS_H

#include "wire/resp/command.h"

/* `memory_max` is that of struct resp_limits. ST_TOO_LARGE has a text for the client. */
enum status elements_check(size_t memory_max, const struct command *command, const struct bytes *argv, size_t argc,
                           struct error *err);

#endif
