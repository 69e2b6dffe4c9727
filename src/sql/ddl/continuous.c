/* continuous.c - the options of a continuous view, and the start of its job.
 * SPDX-License-Identifier: Apache-2.0 */
#include "router/gate/gate.h"
#include "scalar/value/datetime.h"
#include "sql/continuous/sink.h"
#include "sql/continuous/view.h"
#include "sql/ddl/ddl_internal.h"
#include "sql/ddl/owners.h"
#include "sql/ddl/view_rules_ddl.h"

#define INTERVAL_DEFAULT_US (SECOND_US / 2)
#define INTERVAL_MIN_US     (SECOND_US / 100)
#define FILES_DEFAULT_US    (60 * SECOND_US)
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

static bool read_text(struct ddl *ddl, const PgQuery__DefElem *option, const char **out)
{
    *out = option->arg != NULL ? option_text(option, ddl->arena) : NULL;
    return (*out != NULL || sql_fail(ddl->err, "42601", "%s requires a value", option->defname)) &&
           ddl_require_version_3(ddl, arena_printf(ddl->arena, "the option %s", option->defname));
}

static bool read_when_stopped(struct ddl *ddl, const PgQuery__DefElem *option, bool *out_fails)
{
    const char *text;
    if (!read_text(ddl, option, &text)) return false;
    *out_fails = strcmp(text, "fail") == 0;
    return *out_fails || strcmp(text, "warn") == 0 || sql_fail(ddl->err, "22023", "when_stopped must be warn or fail");
}

static bool read_spread_rows(struct ddl *ddl, const PgQuery__DefElem *option, uint64_t *out)
{
    const char *text;
    return read_text(ddl, option, &text) && ((bytes_to_u64(bytes_str(text), out) && *out >= 1 && *out <= INT64_MAX) ||
                                             sql_fail(ddl->err, "22023", "spread_rows must be a positive integer"));
}

static bool read_on_sink_error(struct ddl *ddl, const PgQuery__DefElem *option, struct view_sinks *sinks)
{
    const char *text;
    if (!read_text(ddl, option, &text)) return false;
    if (!gate_has_feature(data_gate(data_of(ddl->txn->data)), FEATURE_WIDER_VIEWS))
        return sql_fail(ddl->err, "0A000", "the option on_sink_error: not until all nodes are upgraded");
    if (sinks->topic == NULL && sinks->files == NULL)
        return sql_fail(ddl->err, "22023", "the option on_sink_error needs the option topic or files");
    sinks->skips_rejected = strcmp(text, "skip") == 0;
    return sinks->skips_rejected || strcmp(text, "fail") == 0 ||
           sql_fail(ddl->err, "22023", "on_sink_error must be fail or skip");
}

static bool read_sinks_switch(struct ddl *ddl, const PgQuery__DefElem *option, struct view_sinks *sinks)
{
    bool are_on;
    if (!option_bool(option, ddl->arena, &are_on, ddl->err)) return false;
    if (!gate_has_feature(data_gate(data_of(ddl->txn->data)), FEATURE_BRANCHES))
        return sql_fail(ddl->err, "0A000", "the option sinks: not until all nodes are upgraded");
    sinks->are_off = !are_on;
    return sinks->topic != NULL || sinks->files != NULL ||
           sql_fail(ddl->err, "22023", "the option sinks needs the option topic or files");
}

bool continuous_read_options(struct ddl *ddl, PgQuery__Node *const *options, size_t count, struct view_request *out)
{
    struct view_sinks *sinks = &out->options.sinks;
    const char *needs_it = NULL;
    const PgQuery__DefElem *on_sink_error = NULL, *sinks_switch = NULL;
    *out = (struct view_request){.options = {.interval_us = INTERVAL_DEFAULT_US, .watermark_us = -1}};
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *option = options[i]->def_elem;
        const char *name = option->defname;
        bool ok, is_own = true;
        if (strcmp(name, "continuous") == 0) {
            ok = option_bool(option, ddl->arena, &out->is_continuous, ddl->err);
            is_own = false;
        } else if (strcmp(name, "checkpoint_interval") == 0) {
            ok = read_duration(ddl, option, INTERVAL_MIN_US, HOUR_US, "10 ms to 1 hour", &out->options.interval_us);
        } else if (strcmp(name, "watermark") == 0) {
            ok = read_duration(ddl, option, 0, WATERMARK_MAX_US, "0 to 3650 days", &out->options.watermark_us);
        } else if (strcmp(name, "spread_rows") == 0) {
            ok = read_spread_rows(ddl, option, &out->options.spread_rows);
        } else if (strcmp(name, "when_stopped") == 0) {
            ok = read_when_stopped(ddl, option, &out->options.stop_fails_readers);
        } else if (strcmp(name, "topic") == 0) {
            ok = read_text(ddl, option, &sinks->topic);
        } else if (strcmp(name, "topic_key") == 0) {
            ok = read_text(ddl, option, &out->key_column);
        } else if (strcmp(name, "files") == 0) {
            ok = read_text(ddl, option, &sinks->files);
        } else if (strcmp(name, "on_sink_error") == 0) {
            on_sink_error = option;
            ok = true;
        } else if (strcmp(name, "sinks") == 0) {
            sinks_switch = option;
            ok = true;
        } else if (strcmp(name, "files_interval") == 0) {
            ok = read_duration(ddl, option, INTERVAL_MIN_US, DAY_US, "10 ms to 1 day", &sinks->files_interval_us);
        } else if (strcmp(name, "retention") == 0) {
            ok = read_duration(ddl, option, SECOND_US, WATERMARK_MAX_US, "1 second to 3650 days",
                               &out->options.rules.retention_us);
        } else if (view_rules_has_option(name)) {
            ok = view_rules_read_option(ddl, option, out);
        } else {
            ok = ddl_check_storage_options(ddl, &options[i], 1);
            is_own = false;
        }
        if (!ok) return false;
        if (is_own) needs_it = name;
    }
    if (!out->is_continuous && needs_it != NULL)
        return sql_fail(ddl->err, "22023", "the option %s is for a view WITH (continuous)", needs_it);
    if (out->key_column != NULL && sinks->topic == NULL)
        return sql_fail(ddl->err, "22023", "the option topic_key needs the option topic");
    if (sinks->files_interval_us != 0 && sinks->files == NULL)
        return sql_fail(ddl->err, "22023", "the option files_interval needs the option files");
    if (!view_rules_check(ddl, out)) return false;
    if (sinks->files_interval_us == 0) sinks->files_interval_us = FILES_DEFAULT_US;
    return (on_sink_error == NULL || read_on_sink_error(ddl, on_sink_error, sinks)) &&
           (sinks_switch == NULL || read_sinks_switch(ddl, sinks_switch, sinks));
}

/* The job writes with the rights of the node, so whoever turns the sinks on needs the grants on what they write. */
static bool prepare_sinks(struct ddl *ddl, const struct relation *view)
{
    const struct view_sinks *sinks = &view->continuous.sinks;
    return sinks->state_id == 0 || sinks->are_off || sinks_prepare(ddl->txn, view, ddl->err);
}

static bool switch_sinks(struct ddl *ddl, uint32_t oid, const PgQuery__DefElem *option, bool resets)
{
    struct relation *view = ddl_edit(ddl, oid);
    if (view == NULL) return false;
    bool were_off = view->continuous.sinks.are_off;
    view->continuous.sinks.are_off = false;
    return (resets || read_sinks_switch(ddl, option, &view->continuous.sinks)) && ddl_store(ddl, view) &&
           (!were_off || prepare_sinks(ddl, view));
}

bool continuous_alter_options(struct ddl *ddl, uint32_t oid, const PgQuery__List *options, bool resets,
                              PgQuery__List *out_others)
{
    *out_others = (PgQuery__List){.items = arena_alloc(ddl->arena, options->n_items * sizeof(void *))};
    for (size_t i = 0; i < options->n_items; i++) {
        const PgQuery__DefElem *option = options->items[i]->def_elem;
        if (strcmp(option->defname, "sinks") == 0) {
            if (!switch_sinks(ddl, oid, option, resets)) return false;
            continue;
        }
        if (strcmp(option->defname, "on_sink_error") != 0) {
            out_others->items[out_others->n_items++] = options->items[i];
            continue;
        }
        struct relation *view = ddl_edit(ddl, oid);
        if (view == NULL) return false;
        view->continuous.sinks.skips_rejected = false;
        if ((!resets && !read_on_sink_error(ddl, option, &view->continuous.sinks)) || !ddl_store(ddl, view))
            return false;
    }
    return true;
}

bool continuous_create(struct ddl *ddl, struct relation *view, const struct view_request *request, bool fill)
{
    struct view_sinks *sinks = &view->continuous.sinks;
    view->continuous = request->options;
    if (sinks->topic == NULL && sinks->files == NULL) return continuous_start(ddl, view, fill);
    if (request->has_upserts) {
        if (!view_rules_set_upsert_keys(ddl, view, request->key_column)) return false;
    } else if (request->key_column != NULL) {
        int position = relation_find_column(view, request->key_column);
        if (position < 0) return sql_fail(ddl->err, "42703", "column \"%s\" does not exist", request->key_column);
        sinks->key_number = view->columns[position].number;
    }
    sinks->topic = object_text(view, sinks->topic);
    sinks->files = object_text(view, sinks->files);
    view->followed = !view->continuous.rules.discards_rows;
    return catalog_new_oid(ddl->txn, &sinks->state_id, ddl->err) && continuous_start(ddl, view, fill);
}

bool continuous_start(struct ddl *ddl, struct relation *view, bool fill)
{
    struct sql_txn *txn = ddl->txn;
    struct continuous_options *options = &view->continuous;
    const struct time_zone *zone = &txn->settings->time_zone;
    if (!ddl_check_administrator(ddl)) return false; /* its job reads with the rights of the node */
    bool is_new = options->state_id == 0;
    if (is_new) {
        options->created_us = txn->context.transaction_time_us;
        options->zone_name = zone->rules.n != 0 ? object_text(view, zone->name) : NULL;
        options->zone_offset_s = zone->offset_s;
    }
    options->edition = (uint8_t)txn->context.edition;
    if (is_new && fill && txn->run->alone && !continuous_view_follow_early(txn, view, ddl->err)) return false;
    if (!catalog_new_oid(txn, &options->state_id, ddl->err)) return false;
    const char *name = ddl_qualified(ddl, schema_namespace_name(&txn->names, view->namespace_oid), view->name);
    enum status st = txn->engine->options.start_view(txn->data, txn->names.database_name, view->oid, name,
                                                     &options->job, &txn->data_error);
    view->unpopulated = false;
    return sql_txn_ok(txn, st, ddl->err) && ddl_store(ddl, view) &&
           continuous_view_begin(txn, view->oid, fill, ddl->err) && prepare_sinks(ddl, view);
}
