/* disk_trend.h - forecasts when a disk will be full, from the free space of the last minutes and hours.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership:  the caller's. All zero at first.
 * Threading:  pure. */
#ifndef CAIRN_NODE_ALERT_DISK_TREND_H
#define CAIRN_NODE_ALERT_DISK_TREND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { DISK_TREND_SCALES = 3, DISK_TREND_PERIODS = 4 };
#define DISK_NEVER_FULL UINT64_MAX

struct disk_trend {
    struct disk_history {
        uint64_t began_ns, peak_bytes;            /* of the period under way; 0: none has begun */
        uint64_t peaks_bytes[DISK_TREND_PERIODS]; /* the most that was free in each period, the latest first */
        size_t periods;
    } scales[DISK_TREND_SCALES];
    uint64_t full_in_s; /* the forecast, after the first note. DISK_NEVER_FULL: no steady fall fills it soon */
};

/* Call it every few seconds. `room_bytes` is what may still be used. */
void disk_trend_note(struct disk_trend *trend, uint64_t room_bytes, uint64_t now_ns);

#endif
