/* node_standby.c - see node_standby.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/admin/node_standby.h"

#include <inttypes.h>

#include "backup/standby/standby.h"

struct standby_view {
    enum cluster_role role;
    struct standby_record record;
    uint64_t lag_ms; /* behind the present, whether the archive or the standby is the cause */
    bool is_lagging;
};

/* A seed may take hours, so it counts as lagging only while it fails. */
static void look(const struct shard *s, struct standby_view *out)
{
    uint64_t now_ms = env_wall_ms(s->node->env);
    *out = (struct standby_view){catalog_role(s->catalog)};
    catalog_standby(s->catalog, &out->record);
    if (out->role == CLUSTER_STANDBY) out->lag_ms = now_ms - MIN(now_ms, out->record.applied.ms);
    uint64_t failed_ms = out->record.problem_since_ms != 0 ? now_ms - MIN(now_ms, out->record.problem_since_ms) : 0;
    out->is_lagging = MAX(out->lag_ms, failed_ms) > STANDBY_LAG_MS_MAX;
}

bool node_standby_is_lagging(const struct shard *s)
{
    struct standby_view view;
    look(s, &view);
    return view.is_lagging;
}

static void put_following(struct json *j, const struct standby_view *view)
{
    static const char *const names[SCHEDULE_TEXTS] = {"place", "s3_endpoint", "s3_region", "key_file"};
    const struct standby_record *record = &view->record;
    for (size_t i = 0; i < SCHEDULE_TEXTS; i++)
        json_put_text(j, names[i], record->texts[i][0] != 0 ? record->texts[i] : NULL);
    if (view->role == CLUSTER_STANDBY) {
        json_put_u64(j, "applied_ms", record->applied.ms);
        json_put_u64(j, "lag_ms", view->lag_ms);
        json_put_u64(j, "node", record->applied.node);
    }
    json_put_bool(j, "lagging", view->is_lagging);
    json_put_text(j, "stale_tables", record->stale_tables[0] != 0 ? record->stale_tables : NULL);
    json_put_text(j, "problem", record->problem_since_ms != 0 ? record->problem : NULL);
}

void node_put_standby(struct json *j, const struct shard *s)
{
    struct standby_view view;
    struct owed_mark owed;
    look(s, &view);
    json_put_text(j, "cluster_role", cluster_role_name(view.role));
    if (catalog_owed_mark(s->catalog, &owed)) json_put_text(j, "unwritten_mark", owed.problem);
    if (view.role == CLUSTER_PRIMARY) return;
    json_begin_object(j, "standby");
    if (view.role == CLUSTER_DEMOTED) json_put_bool(j, "superseded", catalog_is_superseded(s->catalog));
    if (view.role != CLUSTER_DEMOTED) put_following(j, &view);
    uint64_t final_second = view.role == CLUSTER_DEMOTED ? catalog_final_second(s->catalog)
                                                         : view.record.applied.final_second;
    if (final_second != 0) json_put_u64(j, "last_write_ms", final_second * 1000);
    json_end_object(j);
}

void node_put_standby_metrics(const struct shard *s, struct buf *out)
{
    struct standby_view view;
    look(s, &view);
    buf_printf(out, "# HELP cairn_read_only 1 if the cluster is a standby, or was demoted\n");
    buf_printf(out, "# TYPE cairn_read_only gauge\ncairn_read_only %d\n", view.role != CLUSTER_PRIMARY);
    buf_printf(out, "# HELP cairn_standby_lag_seconds since the moment of the primary that the standby has\n");
    buf_printf(out, "# TYPE cairn_standby_lag_seconds gauge\n");
    if (view.role == CLUSTER_STANDBY)
        buf_printf(out, "cairn_standby_lag_seconds %" PRIu64 ".%03u\n", view.lag_ms / 1000,
                   (unsigned)(view.lag_ms % 1000));
}
