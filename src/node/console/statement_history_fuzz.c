/* statement_history_fuzz.c - any saved records can be taken, aged, shown and saved again.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/console/statement_history.h"

#include "base/status.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint64_t later_ms = 7200000;
    struct statement_history history = {0}, again = {0};
    struct buf page = {0}, saved = {0};
    statement_history_add(&history, bytes_of(data, size), 0);
    statement_history_age(&history, later_ms);
    for (uint64_t id = 0; id < 2; id++)
        statement_history_show(&history, (struct statement_choice){.query_id = id}, &(struct json){&page});
    statement_history_encode(&history, &saved);
    statement_history_add(&again, buf_view(&saved), later_ms);
    ASSERT(again.by_key.count == history.by_key.count);
    statement_history_deinit(&history);
    statement_history_deinit(&again);
    buf_deinit(&page);
    buf_deinit(&saved);
    return 0;
}
