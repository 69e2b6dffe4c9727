/* retentions.c - see retentions.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/retentions.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/cluster_version.h"
#include "data/changes/holds.h"
#include "data/projects.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_project_hold.h"
#include "router/gate/gate.h"

void retentions_put(const struct catalog *catalog, struct buf *out_settings)
{
    struct catalog_hold hold;
    struct table_full_name name;
    struct buf item = {0};
    if (catalog->cluster_version < FEATURE_RESTORED_RETENTIONS) return;
    for (size_t at = 0; catalog_next_hold(catalog, &at, &hold);) {
        const struct catalog_table *table = hold_names_table(&hold) ? catalog_table(catalog, hold.table) : NULL;
        if (!hold_is_retention(&hold) || table == NULL) continue;
        buf_clear(&item);
        buf_printf(&item, "%" PRIu64 " %s %s %s", hold.window_ms, hold.note, hold.name,
                   definition_full_name(&table->is, &name));
        buf_put_lp(out_settings, BYTES_LIT(RETENTION));
        buf_put_lp(out_settings, buf_view(&item));
    }
    buf_deinit(&item);
}

/* `out_table` points into `item`. */
static bool decode(const char *item, struct catalog_hold *out, const char **out_table)
{
    _Static_assert(HOLD_NOTE_MAX == 47 && HOLD_NAME_MAX == 79, "the widths below");
    char *rest;
    int table_at = 0;
    *out = (struct catalog_hold){.need = HOLD_NEEDS_HISTORY, .window_ms = strtoull(item, &rest, 10)};
    if (sscanf(rest, " %47s %79s %n", out->note, out->name, &table_at) != 2) return false;
    *out_table = rest + table_at;
    return out->window_ms != 0 && out->name[0] != HOLD_PROJECT_MARK;
}

static enum status restore_one(struct data *cluster, struct bytes item, struct error *err)
{
    char text[CATALOG_NAME_MAX + 1];
    struct catalog_hold hold;
    const char *table_name;
    snprintf(text, sizeof text, "%.*s", (int)item.n, (const char *)item.p);
    if (!decode(text, &hold, &table_name)) return error_set(err, ST_CORRUPT, "a retention can't be decoded");
    const struct catalog_table *table = catalog_table_by_full_name(gate_catalog(data_gate(cluster)),
                                                                   bytes_str(table_name));
    if (table == NULL) return ST_OK; /* that of a dropped database */
    hold.table = table->id;
    uint32_t project = hold_project(hold.name);
    struct data *data = data_of_project(cluster, project);
    if (data == NULL) return ST_OK; /* that of a project which was not whole */
    if (project != PROJECT_DEFAULT) *strrchr(hold.name, HOLD_PROJECT_MARK) = 0;
    struct data_session *session = data_session_open(data, PRINCIPAL_NODE);
    enum status st = data_hold_ensure(session, &hold, err);
    data_session_close(session);
    return st;
}

enum status retentions_restore(struct data_session *s, struct bytes settings, struct error *err)
{
    enum status st = ST_OK;
    for (struct reader in = reader_of(settings); st == ST_OK && reader_left(&in) != 0 && !in.failed;) {
        struct bytes name = reader_lp(&in), item = reader_lp(&in);
        if (bytes_equal(name, BYTES_LIT(RETENTION))) st = restore_one(data_of(s), item, err);
    }
    return st;
}
