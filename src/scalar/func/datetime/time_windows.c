/* time_windows.c - tumble, hop and session_start: the windows of time that contain a timestamp.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Windows begin at multiples of their slide from 1970-01-01 00:00, in UTC for a timestamp with time zone. */
#include "scalar/func/datetime/time_windows.h"

#include "scalar/func/func_internal.h"
#include "scalar/value/datetime.h"

enum { OVERLAP_MAX = 10000 };
#define LENGTH_MAX_US (36500 * DAY_US)

bool time_window_length(struct value interval, int64_t *out_us, struct sql_error *err)
{
    struct interval parts = interval_of(interval);
    __int128 span = interval_span(parts);
    if (parts.months != 0 || span <= 0 || span > LENGTH_MAX_US)
        return sql_fail(
            err, "22023",
            "the size, slide or gap of a window must be above zero, at most 36500 days, and without months or years");
    *out_us = (int64_t)span;
    return true;
}

/* Gives the latest window first. */
static bool next_window(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct sql_context *context = call->context;
    int64_t time = args[0].i, size, slide;
    if (call->argument_count == 2 && state->position != 0) return end_of_set(state);
    if (!time_window_length(args[1], &size, context->error) ||
        !time_window_length(args[call->argument_count - 1], &slide, context->error))
        return false;
    if (size != slide && size / slide > OVERLAP_MAX)
        return sql_fail(context->error, "54000", "the size of a window can be at most %d times its slide", OVERLAP_MAX);
    if (!timestamp_is_finite(time)) return end_of_set(state);
    int64_t past = floor_modulo(time % slide + SQL_EPOCH_UNIX_US, slide) + state->position++ * slide;
    if (past >= size) return end_of_set(state);
    return timestamp_result(context, (__int128)time - past, &row[TIME_WINDOW_START]) &&
           timestamp_result(context, (__int128)time - past + size, &row[TIME_WINDOW_END]);
}

bool function_is_time_window(const struct function *function) { return function->next == next_window; }

/* ---- sessions: an aggregate over times in rising order, whose result is the start of the last one's session ---- */

enum { SESSION_START, SESSION_LAST, SESSION_HAS_BEGUN, SESSION_HAS_RESULT, SESSION_STATE_COUNT };

static bool step_session(struct call *call, struct value *state, const struct value *args)
{
    int64_t time = args[0].i, gap;
    bool has_begun = state[SESSION_HAS_BEGUN].i != 0;
    state[SESSION_HAS_RESULT].i = !args[0].null && !args[1].null;
    if (state[SESSION_HAS_RESULT].i == 0) return true;
    if (!time_window_length(args[1], &gap, call->context->error)) return false;
    if (has_begun && time < state[SESSION_LAST].i)
        return sql_fail(call->context->error, "22023", "session_start needs ORDER BY its time");
    if (!has_begun || (__int128)time - state[SESSION_LAST].i > gap) state[SESSION_START].i = time;
    state[SESSION_LAST].i = time;
    state[SESSION_HAS_BEGUN].i = 1;
    return true;
}

static bool finish_session(struct call *call, const struct value *state, struct value *out)
{
    *out = state[SESSION_HAS_RESULT].i != 0 ? state[SESSION_START] : value_null();
    return true;
}

static const struct aggregate session = {
    .state_count = SESSION_STATE_COUNT, .step = step_session, .finish = finish_session};

bool function_is_session(const struct function *function) { return function->aggregate == &session; }

static const struct function_column local_columns[] = {
    {"window_start", TYPE_TIMESTAMP}, {"window_end", TYPE_TIMESTAMP}, {0}};
static const struct function_column zoned_columns[] = {
    {"window_start", TYPE_TIMESTAMPTZ}, {"window_end", TYPE_TIMESTAMPTZ}, {0}};

const struct function time_window_functions[] = {
    SQL_SET("tumble", next_window, TYPE_RECORD, (TYPE_TIMESTAMP, TYPE_INTERVAL), .columns = local_columns),
    SQL_SET("tumble", next_window, TYPE_RECORD, (TYPE_TIMESTAMPTZ, TYPE_INTERVAL), .columns = zoned_columns),
    SQL_SET("hop", next_window, TYPE_RECORD, (TYPE_TIMESTAMP, TYPE_INTERVAL, TYPE_INTERVAL), .columns = local_columns),
    SQL_SET("hop", next_window, TYPE_RECORD, (TYPE_TIMESTAMPTZ, TYPE_INTERVAL, TYPE_INTERVAL),
            .columns = zoned_columns),
    SQL_AGGREGATE("session_start", session, TYPE_TIMESTAMP, (TYPE_TIMESTAMP, TYPE_INTERVAL),
                  .flags = FUNCTION_TAKES_NULL),
    SQL_AGGREGATE("session_start", session, TYPE_TIMESTAMPTZ, (TYPE_TIMESTAMPTZ, TYPE_INTERVAL),
                  .flags = FUNCTION_TAKES_NULL),
    {0},
};
