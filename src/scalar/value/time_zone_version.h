/* time_zone_version.h - which time zone rules this binary holds.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_VALUE_TIME_ZONE_VERSION_H
#define CAIRN_SCALAR_VALUE_TIME_ZONE_VERSION_H

/* Such as "2026f"; cmake/time_zones.cmake defines it. A later version sorts after an earlier one. */
extern const char time_zone_rules_version[];

#endif
