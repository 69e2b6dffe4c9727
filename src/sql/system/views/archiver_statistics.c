/* archiver_statistics.c - the row of pg_stat_archiver.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Where PostgreSQL archives a file of its log, Cairn archives a second. Its name is what `cairn backup restore --at` takes. */
#include "sql/system/views/archiver_statistics.h"

#include <time.h>

#include "data/changes/holds.h"
#include "model/catalog/catalog_backup.h"
#include "scalar/func/func.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/txn.h"

enum { SECOND_TEXT_BYTES = 32 };

static struct value time_value(uint64_t ms)
{
    return ms != 0 ? value_int((int64_t)(ms * 1000) - SQL_EPOCH_UNIX_US) : (struct value){.null = true};
}

static struct value second_name(struct arena *arena, uint64_t ms)
{
    time_t second = (time_t)(ms / 1000);
    struct tm parts;
    if (ms == 0 || gmtime_r(&second, &parts) == NULL) return (struct value){.null = true};
    char *text = ARENA_ARRAY(arena, char, SECOND_TEXT_BYTES);
    return value_bytes(bytes_of(text, strftime(text, SECOND_TEXT_BYTES, "%Y-%m-%dT%H:%M:%SZ", &parts)));
}

bool produce_pg_stat_archiver(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows,
                              struct sql_error *err)
{
    struct backup_record record = {0};
    struct sql_context context = sql_txn_local_context(txn, arena, err);
    struct value node_began = {0};
    if (!function_call(&(struct call){&context, function_named("pg_postmaster_start_time"), NULL, 0, TYPE_TIMESTAMPTZ},
                       NULL, &node_began))
        return false;
    if (!sql_txn_is_in_project(txn)) catalog_backup_record(data_holds(data_of(txn->data)), &record);
    const struct backup_chain *chain = &record.chain;
    const struct backup_failure *failure = &record.failures[ACTIVITY_ARCHIVE];
    const struct value row[] = {
        value_int((int64_t)(chain->until_ms / 1000 - MIN(chain->began_ms, chain->until_ms) / 1000)),
        second_name(arena, chain->until_ms),
        time_value(chain->until_ms),
        value_int((int64_t)failure->count),
        second_name(arena, failure->last_ms >= chain->until_ms && chain->until_ms != 0 ? chain->until_ms + 1000 : 0),
        time_value(failure->last_ms),
        chain->began_ms != 0 ? time_value(chain->began_ms) : node_began};
    virtual_rows_add(rows, row);
    return true;
}
