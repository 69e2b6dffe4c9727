/* cron_fuzz.c - any bytes as a schedule.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/status.h"
#include "sql/schedule/cron.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cron cron;
    struct sql_error err;
    if (!cron_parse(bytes_of(data, size), &cron, &err)) return 0;
    if (size % 2 != 0) ASSERT(time_zone_find(BYTES_LIT("Europe/Berlin"), &cron.zone));
    int64_t after_ms = (int64_t)(hash64(bytes_of(data, size), 0) >> 22), next_ms = cron_next_ms(&cron, after_ms);
    ASSERT(next_ms > after_ms);
    if (next_ms != CRON_NEVER && cron.interval_ms == 0 && size % 2 == 0)
        ASSERT(cron_next_ms(&cron, next_ms - 1) == next_ms);
    return 0;
}
