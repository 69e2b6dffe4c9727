/* views.c - computes the materialized and continuous views of one database from the masked data.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A view may read another through a function, which no dependency shows. So all are emptied first: whatever the order, none then reads a row
 * from before the mask. REFRESH gives a continuous view new storage for its rows and for its state. */
#include <jansson.h>

#include "base/map.h"
#include "job/standing/standing.h"
#include "node/project/branch/mask/mask_internal.h"
#include "sql/continuous/state/view_defaults.h"

enum { DEPTH_MAX = 100 }; /* beyond it, the repeated passes find the order */

struct stored_view {
    const char *name;
    bool needs_rows;
    const char *restoring; /* sets on_lost_input back, as a mask loses input on purpose; NULL: it need not change */
    bool has_lost_offsets; /* its start_at stands for offsets in a topic that was created anew */
};

struct view_order {
    struct buf views; /* struct stored_view, each after those that it reads */
    struct map seen;
    unsigned depth;
};

static bool starts_in_new_topic(const struct masking *m, const struct view_reading *reading)
{
    const char *start = reading->start_ends != NULL ? reading->start_ends : reading->start_at;
    json_t *positions = start != NULL ? json_loads(start, 0, NULL) : NULL;
    bool found = false;
    for (size_t i = 0; !found && i < BUF_COUNT(m->new_topics, const char *); i++)
        found = json_is_array(json_object_get(positions, BUF_ITEMS(m->new_topics, const char *)[i]));
    json_decref(positions);
    return found;
}

static bool add_view(struct masking *m, const struct relation *view, void *ctx)
{
    struct view_order *order = ctx;
    if (view == NULL || view->view_sql == NULL || order->depth == DEPTH_MAX ||
        map_set(&order->seen, view->oid, order) != NULL)
        return true;
    order->depth++;
    for (size_t i = 0; i < view->depends_on_count; i++)
        add_view(m, schema_object(mask_names(m), view->depends_on[i]), order);
    order->depth--;
    if (view->kind != OBJECT_TABLE) return true;
    const struct view_reading *reading = &view->continuous.reading;
    struct stored_view stored = {mask_relation_name(m, view), !view->unpopulated, NULL,
                                 starts_in_new_topic(m, reading)};
    if (view->continuous.state_id != 0 && !view_warns_of_loss(view))
        stored.restoring = reading->refuses_loss ? "SET (on_lost_input = 'fail')" : "RESET (on_lost_input)";
    buf_put(&order->views, &stored, sizeof stored);
    return true;
}

static bool run_on_view(struct masking *m, const char *verb, const struct stored_view *view, const char *rest)
{
    m->subject = arena_printf(&m->arena, "materialized view %s of database %s", view->name, m->database);
    return mask_query(m, arena_printf(&m->arena, "%s MATERIALIZED VIEW %s %s", verb, view->name, rest));
}

static bool empty_view(struct masking *m, const struct stored_view *view)
{
    bool ok = (view->restoring == NULL || run_on_view(m, "ALTER", view, "SET (on_lost_input = 'warn')")) &&
              (!view->has_lost_offsets || run_on_view(m, "ALTER", view, "RESET (start_at)")) &&
              run_on_view(m, "REFRESH", view, "WITH NO DATA") &&
              (view->restoring == NULL || run_on_view(m, "ALTER", view, view->restoring));
    if (ok && view->has_lost_offsets)
        mask_notice(m, "%s loses its option start_at, because a topic that it reads has new offsets", m->subject);
    return ok;
}

/* A view that fails may read one that is still empty, so it is tried again until a pass fills none. Then it stays empty. */
static bool fill_views(struct masking *m, struct stored_view *views, size_t count)
{
    for (bool is_last_pass = false;;) {
        size_t filled = 0, failed = 0;
        for (struct stored_view *view = views; view < views + count; view++) {
            if (!view->needs_rows) continue;
            view->needs_rows = !run_on_view(m, "REFRESH", view, "");
            *(view->needs_rows ? &failed : &filled) += 1;
            if (!view->needs_rows) continue;
            if (standing_error_comes_of_the_cluster(&m->err) || strncmp(m->err.sqlstate, "53", 2) == 0) return false;
            if (is_last_pass)
                mask_notice(m, "%s is left empty, because it can't be computed from the masked data: %s", m->subject,
                            m->err.message);
            m->err = (struct sql_error){0};
        }
        if (failed == 0 || is_last_pass) return true;
        is_last_pass = filled == 0;
    }
}

bool mask_rebuild_views(struct masking *m)
{
    struct view_order order = {0};
    /* REFRESH would warn of the input that the mask has dropped. */
    bool ok = mask_query(m, "SET client_min_messages = error") && mask_each_object(m, add_view, &order);
    struct stored_view *views = BUF_ITEMS(order.views, struct stored_view);
    size_t count = BUF_COUNT(order.views, struct stored_view);
    for (size_t i = 0; ok && i < count; i++) ok = empty_view(m, &views[i]);
    ok = ok && (count == 0 || fill_views(m, views, count));
    buf_deinit(&order.views);
    map_deinit(&order.seen);
    return ok;
}
