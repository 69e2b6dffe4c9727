/* continuous.c - the options of a continuous view, and the start of its job.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stddef.h>

#include "scalar/value/datetime.h"
#include "sql/continuous/sinks/sink.h"
#include "sql/continuous/sources/start_at.h"
#include "sql/continuous/view.h"
#include "sql/continuous/view_change.h"
#include "sql/ddl/ddl_internal.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/views/view_rules_ddl.h"

#define INTERVAL_DEFAULT_US (SECOND_US / 2)
#define INTERVAL_MIN_US     (SECOND_US / 100)
#define FILES_DEFAULT_US    (60 * SECOND_US)
#define WATERMARK_MAX_US    (3650 * DAY_US)

static const struct continuous_options default_options = {.interval_us = INTERVAL_DEFAULT_US, .watermark_us = -1};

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
    return *out != NULL || sql_fail(ddl->err, "42601", "%s requires a value", option->defname);
}

/* Sets *out if the value is the second of the two words. */
static bool read_choice(struct ddl *ddl, const PgQuery__DefElem *option, const char *usual, const char *other,
                        bool *out)
{
    const char *text;
    if (!read_text(ddl, option, &text)) return false;
    *out = strcmp(text, other) == 0;
    return *out || strcmp(text, usual) == 0 ||
           sql_fail(ddl->err, "22023", "%s must be %s or %s", option->defname, usual, other);
}

static bool read_start_at(struct ddl *ddl, const PgQuery__DefElem *option, struct view_reading *reading)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    const char *text;
    reading->start_ends = NULL;
    return read_text(ddl, option, &text) && start_at_parse(&context, text, &reading->start_at);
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
    sinks->are_off = !are_on;
    return sinks->topic != NULL || sinks->files != NULL ||
           sql_fail(ddl->err, "22023", "the option sinks needs the option topic or files");
}

bool continuous_read_options(struct ddl *ddl, PgQuery__Node *const *options, size_t count, struct view_request *out)
{
    struct view_sinks *sinks = &out->options.sinks;
    const char *needs_it = NULL;
    const PgQuery__DefElem *on_sink_error = NULL, *sinks_switch = NULL;
    struct view_reading *reading = &out->options.reading;
    if (!out->is_change) out->options = default_options;
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *option = options[i]->def_elem;
        const char *name = option->defname;
        bool ok, is_own = true;
        if (strcmp(name, "continuous") == 0) {
            ok = option_bool(option, ddl->arena, &out->is_continuous, ddl->err);
            is_own = false;
        } else if (strcmp(name, "paused") == 0) {
            ok = option_bool(option, ddl->arena, &reading->is_paused, ddl->err);
        } else if (strcmp(name, "on_error") == 0) {
            ok = read_choice(ddl, option, "fail", "skip", &reading->skips_errors);
            reading->has_skipped_errors = reading->has_skipped_errors || reading->skips_errors;
        } else if (strcmp(name, "on_lost_input") == 0) {
            ok = read_choice(ddl, option, "warn", "fail", &reading->refuses_loss);
        } else if (strcmp(name, "start_at") == 0) {
            ok = read_start_at(ddl, option, reading);
        } else if (strcmp(name, "idle_timeout") == 0) {
            ok = read_duration(ddl, option, INTERVAL_MIN_US, WATERMARK_MAX_US, "10 ms to 3650 days",
                               &reading->idle_timeout_us);
        } else if (strcmp(name, "checkpoint_interval") == 0) {
            ok = read_duration(ddl, option, INTERVAL_MIN_US, HOUR_US, "10 ms to 1 hour", &out->options.interval_us);
        } else if (strcmp(name, "watermark") == 0) {
            ok = read_duration(ddl, option, 0, WATERMARK_MAX_US, "0 to 3650 days", &out->options.watermark_us);
        } else if (strcmp(name, "spread_rows") == 0) {
            ok = read_spread_rows(ddl, option, &out->options.spread_rows);
        } else if (strcmp(name, "when_stopped") == 0) {
            ok = read_choice(ddl, option, "warn", "fail", &out->options.stop_fails_readers);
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
    if (reading->idle_timeout_us != 0 && out->options.watermark_us < 0)
        return sql_fail(ddl->err, "22023", "the option idle_timeout needs the option watermark");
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

bool continuous_check_query(struct ddl *ddl, struct relation *view)
{
    struct view_reading *reading = &view->continuous.reading;
    const char *start_ends = NULL;
    if ((reading->start_at != NULL || view->continuous.watermark_us >= 0) &&
        !view_change_check(ddl->txn, view, ddl->arena, &start_ends, ddl->err))
        return false;
    reading->start_at = object_text(view, reading->start_at);
    reading->start_ends = object_text(view, start_ends);
    return true;
}

/* ---- ALTER with SET or RESET ---- */

#define FIELD(member) offsetof(struct continuous_options, member), sizeof default_options.member

/* The options that the stored state does not depend on. */
static const struct changeable_option {
    const char *name;
    size_t offset, size;
    bool concerns_query; /* its new value is checked against the query */
} changeable_options[] = {
    {"paused", FIELD(reading.is_paused)},
    {"on_error", FIELD(reading.skips_errors)},
    {"on_lost_input", FIELD(reading.refuses_loss)},
    {"start_at", FIELD(reading.start_at), true},
    {"idle_timeout", FIELD(reading.idle_timeout_us), true},
    {"watermark", FIELD(watermark_us)},
    {"retention", FIELD(rules.retention_us)},
    {"checkpoint_interval", FIELD(interval_us)},
    {"spread_rows", FIELD(spread_rows)},
    {"when_stopped", FIELD(stop_fails_readers)},
    {"files_interval", FIELD(sinks.files_interval_us)},
    {"on_sink_error", FIELD(sinks.skips_rejected)},
    {"sinks", FIELD(sinks.are_off)},
};

static const struct changeable_option *find_changeable(const PgQuery__DefElem *option)
{
    for (size_t i = 0; i < ARRAY_COUNT(changeable_options); i++)
        if (strcmp(option->defname, changeable_options[i].name) == 0) return &changeable_options[i];
    return NULL;
}

static bool refuse_change(struct ddl *ddl, const char *what)
{
    sql_error_set(ddl->err, "0A000", "%s of a continuous view is not supported", what);
    return sql_hint(ddl->err, "Create another view. Its option start_at says where it begins.");
}

/* Gives a view that is being edited the options that it has, with these changes. */
static bool change_options(struct ddl *ddl, struct relation *view, const PgQuery__List *own, bool resets)
{
    struct view_request request = {.is_continuous = true, .is_change = true, .options = view->continuous};
    struct continuous_options *options = &request.options;
    bool concerns_query = false;
    if (options->sinks.files == NULL) options->sinks.files_interval_us = 0;
    for (size_t i = 0; i < own->n_items; i++) {
        const PgQuery__DefElem *option = own->items[i]->def_elem;
        const struct changeable_option *found = find_changeable(option);
        if (strcmp(found->name, "watermark") == 0 && (resets || options->watermark_us < 0))
            return refuse_change(ddl, "adding or removing the option watermark");
        if (strcmp(found->name, "retention") == 0 && (resets || options->rules.retention_us == 0))
            return refuse_change(ddl, "adding or removing the option retention");
        if (resets)
            memcpy((char *)options + found->offset, (const char *)&default_options + found->offset, found->size);
        concerns_query = concerns_query || (found->concerns_query && !resets);
    }
    if (!continuous_read_options(ddl, own->items, resets ? 0 : own->n_items, &request)) return false;
    if (options->reading.start_at == NULL) options->reading.start_ends = NULL;
    view->continuous = *options;
    view_rules_note_warnings(view, own->items, own->n_items, resets, ddl->arena);
    return !concerns_query || continuous_check_query(ddl, view);
}

bool continuous_alter_options(struct ddl *ddl, uint32_t oid, const PgQuery__List *options, bool resets,
                              PgQuery__List *out_others)
{
    PgQuery__List own = {.items = arena_alloc(ddl->arena, options->n_items * sizeof(void *))};
    bool changes_start = false;
    *out_others = (PgQuery__List){.items = arena_alloc(ddl->arena, options->n_items * sizeof(void *))};
    for (size_t i = 0; i < options->n_items; i++) {
        const PgQuery__DefElem *option = options->items[i]->def_elem;
        PgQuery__List *list = find_changeable(option) != NULL ? &own : out_others;
        if (list != &own && !ddl_check_table_options(ddl, &options->items[i], 1))
            return refuse_change(ddl, arena_printf(ddl->arena, "changing the option \"%s\"", option->defname));
        list->items[list->n_items++] = options->items[i];
        changes_start = changes_start || strcmp(option->defname, "start_at") == 0;
    }
    if (own.n_items == 0) return true;
    struct relation *view = ddl_edit(ddl, oid);
    if (view == NULL) return false;
    const struct continuous_options before = view->continuous;
    if (!change_options(ddl, view, &own, resets)) return false;
    /* A job that waits for its next checkpoint would not notice until then. */
    bool needs_new_job = before.interval_us > SECOND_US && view->continuous.interval_us < before.interval_us;
    if ((needs_new_job && !continuous_renew_job(ddl, view)) || !ddl_store(ddl, view) ||
        (before.sinks.are_off && !prepare_sinks(ddl, view)))
        return false;
    if (changes_start)
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "start_at takes effect when view \"%s\" is next refreshed",
                       view->name);
    return true;
}

/* ---- a new view, or a new state ---- */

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

bool continuous_renew_state(struct ddl *ddl, struct relation *view)
{
    struct continuous_options *options = &view->continuous;
    options->edition = (uint8_t)ddl->txn->context.edition;
    options->reading.has_skipped_errors = options->reading.skips_errors;
    return catalog_new_oid(ddl->txn, &options->state_id, ddl->err);
}

bool continuous_renew_job(struct ddl *ddl, struct relation *view)
{
    struct sql_txn *txn = ddl->txn;
    const char *name = ddl_qualified(ddl, schema_namespace_name(&txn->names, view->namespace_oid), view->name);
    enum status st = txn->engine->options.start_view(txn->data, txn->names.database_name, view->oid, name,
                                                     &view->continuous.job, &txn->data_error);
    return sql_txn_ok(txn, st, ddl->err);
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
    if (is_new && !continuous_check_query(ddl, view)) return false;
    if (is_new && fill && txn->run->alone && !continuous_view_follow_early(txn, view, ddl->err)) return false;
    view->unpopulated = false;
    return continuous_renew_state(ddl, view) && continuous_renew_job(ddl, view) && ddl_store(ddl, view) &&
           continuous_view_begin(txn, view->oid, fill, ddl->err) && prepare_sinks(ddl, view);
}
