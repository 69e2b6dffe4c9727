/* catalog_vacated.h - the numbers for Redis's SELECT that a dropped branch has had.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a client may still have such an address, and its FLUSHALL must not empty the branch's parent.
 * Format:     the setting "vacated-PROJECT-NUMBER" is "1". It is set before the branch's table is dropped, and stays.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_VACATED_H
#define CAIRN_MODEL_CATALOG_VACATED_H

#include <stdio.h>

#include "model/catalog/catalog.h"

enum { VACATED_SETTING_BYTES = 32 };

static inline const char *vacated_setting(uint32_t project, unsigned number, char out[VACATED_SETTING_BYTES])
{
    snprintf(out, VACATED_SETTING_BYTES, "vacated-%u-%u", project, number);
    return out;
}

static inline bool catalog_number_is_vacated(const struct catalog *c, uint32_t project, unsigned number)
{
    char name[VACATED_SETTING_BYTES];
    return catalog_setting(c, vacated_setting(project, number, name))[0] != 0;
}

#endif
