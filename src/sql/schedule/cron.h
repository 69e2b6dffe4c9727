/* cron.h - when something is to run, in the syntax of pg_cron.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a schedule is five fields, a word such as @daily, or "N seconds". Times are Unix times.
 * Threading: pure.
 * Errors:    22023. */
#ifndef CAIRN_SQL_SCHEDULE_CRON_H
#define CAIRN_SQL_SCHEDULE_CRON_H

#include "base/bytes.h"
#include "scalar/value/value.h"

#define CRON_NEVER INT64_MAX

struct cron {
    int64_t interval_ms;                             /* 0: the fields count */
    uint64_t minutes, hours, days, months, weekdays; /* a bit for each number. Day 0 is the last of a month */
    bool takes_either_day; /* neither field of days begins with a star, so one match is enough */
    struct time_zone zone; /* of the fields; cron_parse leaves it UTC */
};

bool cron_parse(struct bytes text, struct cron *out, struct sql_error *err);
/* The first time after the given one, which must lie before the year 200,000. CRON_NEVER for a day such as 30 February. */
int64_t cron_next_ms(const struct cron *cron, int64_t after_ms);

#endif
