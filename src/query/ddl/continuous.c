/* continuous.c - the options of a continuous view, and the start of its job.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/continuous/view.h"
#include "query/ddl/ddl_internal.h"
#include "query/ddl/owners.h"
#include "query/value/datetime.h"

#define INTERVAL_DEFAULT_US (SECOND_US / 2)
#define INTERVAL_MIN_US     (SECOND_US / 100)
#define WATERMARK_MAX_US    (3650 * DAY_US)

static bool read_duration(struct ddl *ddl, const PgQuery__DefElem *option, int64_t min_us, int64_t max_us,
                          const char *range, int64_t *out_us)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    const char *text = option_text(option, ddl->arena);
    struct value value;
    bool is_interval = text != NULL && value_from_text(&context, TYPE_INTERVAL, -1, bytes_str(text), &value);
    __int128 span = is_interval ? interval_span(interval_of(value)) : -1;
    if (span < min_us || span > max_us)
        return sql_fail(ddl->err, "22023", "%s must be an interval from %s, such as '5 seconds'", option->defname,
                        range);
    *out_us = (int64_t)span;
    return true;
}

bool continuous_read_options(struct ddl *ddl, PgQuery__Node *const *options, size_t count, bool *out_continuous,
                             struct continuous_options *out)
{
    const char *needs_it = NULL;
    *out_continuous = false;
    *out = (struct continuous_options){.interval_us = INTERVAL_DEFAULT_US, .watermark_us = -1};
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *option = options[i]->def_elem;
        bool ok;
        if (strcmp(option->defname, "continuous") == 0) {
            ok = option_bool(option, ddl->arena, out_continuous, ddl->err);
        } else if (strcmp(option->defname, "checkpoint_interval") == 0) {
            ok = read_duration(ddl, option, INTERVAL_MIN_US, HOUR_US, "10 ms to 1 hour", &out->interval_us);
            needs_it = option->defname;
        } else if (strcmp(option->defname, "watermark") == 0) {
            ok = read_duration(ddl, option, 0, WATERMARK_MAX_US, "0 to 3650 days", &out->watermark_us);
            needs_it = option->defname;
        } else {
            ok = ddl_check_storage_options(ddl, &options[i], 1);
        }
        if (!ok) return false;
    }
    return *out_continuous || needs_it == NULL ||
           sql_fail(ddl->err, "22023", "the option %s is for a view WITH (continuous)", needs_it);
}

bool continuous_start(struct ddl *ddl, struct relation *view, bool fill)
{
    struct sql_txn *txn = ddl->txn;
    struct continuous_options *options = &view->continuous;
    const struct time_zone *zone = &txn->settings->time_zone;
    if (!ddl_check_administrator(ddl)) return false; /* its job reads with the rights of the node */
    if (options->state_id == 0) {
        options->created_us = txn->context.transaction_time_us;
        options->zone_name = zone->rules.n != 0 ? object_text(view, zone->name) : NULL;
        options->zone_offset_s = zone->offset_s;
    }
    if (!catalog_new_oid(txn, &options->state_id, ddl->err)) return false;
    const char *name = ddl_qualified(ddl, schema_namespace_name(&txn->names, view->namespace_oid), view->name);
    enum status st = txn->engine->options.start_view(txn->data, txn->names.database_name, view->oid, name,
                                                     &options->job, &txn->data_error);
    view->unpopulated = false;
    return sql_txn_ok(txn, st, ddl->err) && ddl_store(ddl, view) &&
           continuous_view_begin(txn, view->oid, fill, ddl->err);
}
