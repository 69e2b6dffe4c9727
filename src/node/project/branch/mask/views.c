/* views.c - computes the materialized and continuous views of one database from the masked data.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A view may read another through a function, which no dependency shows. So all are emptied first: whatever the order, none then reads a row
 * from before the mask. REFRESH gives a continuous view new storage for its rows and for its state. */
#include "base/map.h"
#include "job/standing/standing.h"
#include "node/project/branch/mask/mask_internal.h"

enum { DEPTH_MAX = 100 }; /* beyond it, the repeated passes find the order */

struct stored_view {
    const char *name;
    bool needs_rows;
};

struct view_order {
    struct buf views; /* struct stored_view, each after those that it reads */
    struct map seen;
    unsigned depth;
};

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
    if (view->kind == OBJECT_TABLE)
        buf_put(&order->views, &(struct stored_view){mask_relation_name(m, view), !view->unpopulated},
                sizeof(struct stored_view));
    return true;
}

static bool refresh(struct masking *m, const struct stored_view *view, const char *option)
{
    m->subject = arena_printf(&m->arena, "materialized view %s of database %s", view->name, m->database);
    return mask_query(m, arena_printf(&m->arena, "REFRESH MATERIALIZED VIEW %s%s", view->name, option));
}

/* A view that fails may read one that is still empty, so it is tried again until a pass fills none. Then it stays empty. */
static bool fill_views(struct masking *m, struct stored_view *views, size_t count)
{
    for (bool is_last_pass = false;;) {
        size_t filled = 0, failed = 0;
        for (struct stored_view *view = views; view < views + count; view++) {
            if (!view->needs_rows) continue;
            view->needs_rows = !refresh(m, view, "");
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
    bool ok = mask_each_object(m, add_view, &order);
    struct stored_view *views = BUF_ITEMS(order.views, struct stored_view);
    size_t count = BUF_COUNT(order.views, struct stored_view);
    for (size_t i = 0; ok && i < count; i++) ok = refresh(m, &views[i], " WITH NO DATA");
    ok = ok && (count == 0 || fill_views(m, views, count));
    buf_deinit(&order.views);
    map_deinit(&order.seen);
    return ok;
}
