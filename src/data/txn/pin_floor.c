/* pin_floor.c - see pin_floor.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * No result rests on a floor: a partition refuses every read below its watermark. A floor stays as long as its table, because a
 * transaction that it has ended may stay open, and would hold the watermark again. */
#include "data/txn/pin_floor.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/diag.h"
#include "data/bulk/transfer.h"
#include "data/clock.h"
#include "data/data_internal.h"
#include "model/catalog/catalog.h"

#define SETTING_PREFIX "pin-floor-"

static struct catalog_setting setting_of(uint32_t table)
{
    struct catalog_setting out = {0};
    snprintf(out.name, sizeof out.name, SETTING_PREFIX "%" PRIu32, table);
    return out;
}

struct pin_floor pin_floor_of(struct data *d, uint32_t table)
{
    struct catalog_setting setting = setting_of(table);
    char *rest;
    hlc_t ts = strtoull(data_setting(d, setting.name), &rest, 10);
    return (struct pin_floor){ts, strtoull(rest, NULL, 10)};
}

static bool find_floor_without_table(struct data *d, uint32_t *out_table)
{
    const struct catalog *c = gate_catalog(d->gate);
    for (const struct catalog_setting *s = c->settings; s < c->settings + c->setting_count; s++) {
        if (strncmp(s->name, SETTING_PREFIX, strlen(SETTING_PREFIX)) != 0 || s->value[0] == 0) continue;
        *out_table = (uint32_t)strtoul(s->name + strlen(SETTING_PREFIX), NULL, 10);
        if (gate_table_gone(d->gate, *out_table)) return true;
    }
    return false;
}

/* Each new floor removes one that is left over, so there are never more floors than there have been tables at one time. */
void pin_floor_raise(struct data *d, uint32_t table, hlc_t ts)
{
    if (pin_floor_of(d, table).ts >= ts) return;
    struct data_session *s = data_session_open(d->shard->of_default, PRINCIPAL_NODE);
    struct catalog_setting setting = setting_of(table);
    uint64_t now_ms = data_wall_ms(d);
    uint32_t gone;
    struct error ignored;
    snprintf(setting.value, sizeof setting.value, "%" PRIu64 " %" PRIu64, ts, now_ms);
    if (data_set_setting(s, setting.name, setting.value, &ignored) == ST_OK) {
        diag(DIAG_WARN, "hold.snapshots_ended table=%" PRIu32 " older_than_seconds=%" PRIu64, table,
             (now_ms - MIN(now_ms, hlc_ms(ts))) / 1000);
        if (find_floor_without_table(d, &gone)) {
            setting = setting_of(gone);
            (void)!data_set_setting(s, setting.name, "", &ignored);
        }
    }
    data_session_close(s);
}

void pin_floor_explain(const struct data_session *s, struct error *err)
{
    const struct txn *t = s->txn;
    hlc_t oldest = heartbeat_oldest_needed(t, 0);
    for (size_t i = 0; oldest != 0 && i < BUF_COUNT(t->tables, struct table_ref); i++)
        if (oldest < pin_floor_of(s->data, BUF_ITEMS(t->tables, struct table_ref)[i].id).ts)
            error_set(err, ST_TOO_OLD, "snapshot too old: its history was given up, because a disk was nearly full");
}
