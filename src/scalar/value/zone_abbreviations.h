/* zone_abbreviations.h - the abbreviations that stand for a fixed offset. time_zone.c has them.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_VALUE_ZONE_ABBREVIATIONS_H
#define CAIRN_SCALAR_VALUE_ZONE_ABBREVIATIONS_H

#include "base/bytes.h"

struct zone_abbreviation {
    const char *name; /* in lower case */
    int offset_minutes;
    bool daylight;
};
const struct zone_abbreviation *zone_abbreviation_at(size_t index); /* NULL past the end */

#endif
