/* address_list.h - addresses separated by commas, as --join and --address take them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_NODE_ADDRESS_LIST_H
#define CAIRN_NODE_ADDRESS_LIST_H

#include <stdbool.h>
#include <stddef.h>

#include "base/status.h"

#define ADDRESS_BYTES      272 /* with the final zero */
#define ADDRESS_LIST_MAX   16
#define ADDRESS_LIST_BYTES 2048

size_t address_list_count(const char *list); /* 0 for "" */
/* Copies an entry without the spaces around it. Returns false past the end. */
bool address_list_at(const char *list, size_t index, char out[ADDRESS_BYTES]);
/* ST_INVALID if an entry is not an address, or if there are too many. */
enum status address_list_check(const char *list, struct error *err);

#endif
