/* homes.c - gives tables and ranges of their keys a home.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/homes.h"

#include "data/bulk/transfer.h"
#include "data/data_internal.h"
#include "model/catalog/catalog_home.h"
#include "model/result.h"
#include "router/admin/table_change.h"

static enum status check_home(const struct catalog *c, uint32_t table, struct home home, struct error *err)
{
    struct catalog_regions regions;
    const struct catalog_table *t = catalog_table(c, table), *like = t != NULL ? t : catalog_table(c, TABLE_DEFAULT);
    struct home inherited = catalog_table_home(c, t);
    home_inherit(&home, &inherited);
    catalog_regions(c, 0, &regions);
    unsigned replicas = like != NULL ? MIN(like->is.replicas, TABLE_REPLICAS_MAX) : 1;
    return home_check(&regions, &home, t != NULL ? home_range_replicas(&regions, &home, replicas) : replicas, err);
}

enum status data_check_home(struct data_session *s, uint32_t table, const struct home *home, struct error *err)
{
    enum status st = data_catch_up_settings(s, err); /* a node may have joined a moment ago */
    return st == ST_OK ? check_home(gate_catalog(s->data->gate), table, *home, err) : st;
}

enum status data_set_table_home(struct data_session *s, uint32_t table, const struct home *home, unsigned fields,
                                struct error *err)
{
    struct table_change change = {.verb = TABLE_ALTER, .given = fields << TABLE_OPTION_HOME};
    const struct catalog_table *t = gate_table(s->data->gate, table);
    if (t == NULL) return table_unknown(s->data, table, err);
    change.definition = t->is;
    change.definition.home = *home;
    return data_change_table(s, &change, err);
}

enum status data_set_home_ranges(struct data_session *s, uint32_t table, struct bytes expected, struct bytes wanted,
                                 struct error *err)
{
    struct request request = {.kind = REQUEST_WRITE, .table = TABLE_CATALOG, .opcode = CATALOG_HOMES};
    struct buf answer = {0};
    struct result result = {0};
    ASSERT(home_ranges_valid(wanted));
    catalog_op_homes(&request.body, table, expected, wanted);
    enum status st = session_check(s, err);
    if (st == ST_OK) st = request_run(s->data, &request, &answer, err);
    struct reader in = reader_of(buf_view(&answer));
    if (st == ST_OK && (!result_next(&in, &result) || result.tag != 'i'))
        st = error_set(err, ST_DENIED, "the catalog did not take the homes: %.*s", (int)MIN(result.bytes.n, 200),
                       (const char *)result.bytes.p);
    buf_deinit(&request.body);
    buf_deinit(&answer);
    if (st == ST_OK) st = catalog_await_epoch(s, (uint64_t)(result.number < 0 ? -result.number : result.number), err);
    return st == ST_OK && result.number < 0 ? error_set(err, ST_STALE, "the table's homes have changed") : st;
}
