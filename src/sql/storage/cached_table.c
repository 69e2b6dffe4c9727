/* cached_table.c - the marks of a cached table.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/cached_table.h"

#include "base/hash.h"
#include "data/txn/written.h"
#include "sql/catalog/txn.h"

enum { MARKS_PER_SHARD = 64 };

/* Two writers of one mark conflict above READ COMMITTED, so sessions that run at the same time mostly have their own. */
bool cached_table_mark(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    struct catalog_key key;
    if (table->cache_id == 0 || data_lists_written(data_of(txn->data))) return true;
    uint64_t shard = engine_node_id(txn->engine) << 16 | txn->engine->options.shard;
    uint32_t mark = (uint32_t)hash_u64(shard) + (uint32_t)(hash_u64(txn->process_id) % MARKS_PER_SHARD);
    return sql_txn_ok(txn,
                      data_put(txn->data, txn->database->table, catalog_key(&key, table->cache_id, mark), BYTES_LIT(""),
                               &txn->data_error),
                      err);
}
