/* address_list.c - see address_list.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/address_list.h"

#include <stdio.h>
#include <string.h>

#include "node/settings.h"

size_t address_list_count(const char *list)
{
    size_t count = list[0] != 0;
    for (; *list != 0; list++) count += *list == ',';
    return count;
}

bool address_list_at(const char *list, size_t index, char out[ADDRESS_BYTES])
{
    if (index >= address_list_count(list)) return false;
    for (; index != 0; index--) list += strcspn(list, ",") + 1;
    list += strspn(list, " ");
    size_t length = strcspn(list, ",");
    while (length != 0 && list[length - 1] == ' ') length--;
    snprintf(out, ADDRESS_BYTES, "%.*s", (int)length, list);
    return true;
}

enum status address_list_check(const char *list, struct error *err)
{
    char address[ADDRESS_BYTES];
    size_t count = address_list_count(list);
    if (count <= 1) return check_address(list, err);
    if (count > ADDRESS_LIST_MAX)
        return error_set(err, ST_INVALID, "the list has %zu addresses, and %d are the most: a few nodes are enough",
                         count, ADDRESS_LIST_MAX);
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && address_list_at(list, i, address); i++) st = check_address(address, err);
    return st;
}
