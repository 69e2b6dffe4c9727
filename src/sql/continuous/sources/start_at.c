/* start_at.c - see start_at.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/sources/start_at.h"

#include "scalar/value/datetime.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/scalar.h"
#include "sql/continuous/operators/dataflow_internal.h"

#define LATEST "latest"

enum { OPTION_BYTES_MAX = 64 << 10 };

/* ---- the option's text ---- */

/* A JSON string with milliseconds, and perhaps a dash and a sequence number. */
static bool parse_id(struct bytes json, struct position *out)
{
    if (json_text_kind(json) != JSON_KIND_STRING) return false;
    struct bytes id = bytes_of(json.p + 1, json.n - 2);
    const uint8_t *dash = memchr(id.p, '-', id.n);
    size_t length = dash != NULL ? (size_t)(dash - id.p) : id.n;
    out->minor = 0;
    return bytes_to_u64(bytes_of(id.p, length), &out->major) &&
           (dash == NULL || bytes_to_u64(bytes_of(dash + 1, id.n - length - 1), &out->minor));
}

static bool is_offset_list(struct bytes json)
{
    struct bytes key, item;
    int64_t offset;
    if (json_text_kind(json) != JSON_KIND_ARRAY) return false;
    for (size_t at = 0; json_text_next(json, &at, &key, &item);)
        if (!bytes_to_i64(item, &offset) || offset < 0) return false;
    return true;
}

bool start_at_next_offset(struct bytes offsets, size_t *at, int64_t *out)
{
    struct bytes key, item;
    return offsets.n != 0 && json_text_next(offsets, at, &key, &item) && bytes_to_i64(item, out);
}

static bool check_positions(struct sql_context *context, struct bytes object)
{
    struct bytes key, json;
    if (!json_validate(context, object)) return false;
    for (size_t at = 0; json_text_next(object, &at, &key, &json);)
        if (!is_offset_list(json) && !parse_id(json, &(struct position){0})) return false;
    return true;
}

static bool parse_time(const struct sql_context *context, struct bytes text, const char **out)
{
    struct sql_context iso = *context;
    struct buf shown = {0};
    struct value time;
    bool ok = value_from_text(&iso, TYPE_TIMESTAMPTZ, -1, text, &time) && time.i >= -SQL_EPOCH_UNIX_US &&
              time.i <= sql_txn_clock_us(context->txn);
    iso.style = (struct text_style){0};
    ok = ok && value_to_text(&iso, TYPE_TIMESTAMPTZ, time, &shown);
    *out = arena_string(context->arena, buf_view(&shown));
    buf_deinit(&shown);
    return ok;
}

bool start_at_parse(struct sql_context *context, const char *given, const char **out)
{
    struct bytes text = text_trim(bytes_str(given));
    if (text.n > OPTION_BYTES_MAX)
        return sql_fail(context->error, "54000", "start_at has more than %d bytes", OPTION_BYTES_MAX);
    *out = bytes_equal(text, BYTES_LIT("earliest")) ? NULL : arena_string(context->arena, text);
    if (*out == NULL || strcmp(*out, LATEST) == 0) return true;
    if (**out == '{' ? check_positions(context, text) : parse_time(context, text, out)) return true;
    sql_error_set(context->error, "22023",
                  "start_at must be earliest, latest, a time between 1970 and now, or the positions of sources");
    return sql_hint(context->error, "Positions are JSON, such as {\"a topic\": [15, 20], \"a stream\": \"1700-0\"}.");
}

/* ---- the start of each source ---- */

/* A topic and a stream may have the same name. */
static bool is_member_for(const struct flow_operator *source, struct bytes key, struct bytes json)
{
    struct sql_error ignored;
    struct sql_context context = flow_context(source->flow, &source->flow->arena);
    context.error = &ignored;
    return source->log != NULL && source->log->is_topic == (json_text_kind(json) == JSON_KIND_ARRAY) &&
           json_text_unquote(&context, key, &key) && bytes_equal(key, bytes_str(source->source_name));
}

/* Empty if the object has none. */
static struct bytes find_member(const struct flow_operator *source, struct bytes object)
{
    struct bytes key, json;
    for (size_t at = 0; object.n != 0 && json_text_next(object, &at, &key, &json);)
        if (is_member_for(source, key, json)) return json;
    return (struct bytes){0};
}

bool start_at_of(const struct flow_operator *source, struct source_start *out)
{
    const struct view_reading *reading = &source->flow->view->continuous.reading;
    const char *text = reading->start_ends != NULL ? reading->start_ends : reading->start_at;
    *out = (struct source_start){.was_end = reading->start_ends != NULL};
    if (text == NULL) return true;
    if (*text == '{') {
        struct bytes json = find_member(source, bytes_str(text));
        if (source->log->is_topic) out->offsets = json;
        return source->log->is_topic || json.n == 0 || parse_id(json, &out->id) || state_corrupt(&source->flow->state);
    }
    struct sql_context context = flow_context(source->flow, &source->flow->arena);
    struct value time;
    if (!value_from_text(&context, TYPE_TIMESTAMPTZ, -1, bytes_str(text), &time)) return false;
    out->time_ms = (time.i + SQL_EPOCH_UNIX_US + 999) / 1000;
    out->id.major = (uint64_t)out->time_ms;
    return true;
}

static bool check_names(const struct dataflow *flow, struct bytes object)
{
    struct bytes key, json;
    for (size_t at = 0; json_text_next(object, &at, &key, &json);) {
        size_t i = 0;
        while (i < flow->operator_count && !is_member_for(flow->operators[i], key, json)) i++;
        struct bytes shown = utf8_clip(key, 100);
        if (i == flow->operator_count)
            return sql_fail(flow->state.err, "22023", "start_at names the %s %.*s, which the view does not read",
                            json_text_kind(json) == JSON_KIND_ARRAY ? "topic" : "stream", (int)shown.n,
                            (const char *)shown.p);
    }
    return true;
}

/* `ends` is a whole object before and after. */
static bool add_end(struct flow_operator *source, struct buf *ends)
{
    if (source->log == NULL || find_member(source, buf_view(ends)).n != 0) return true;
    if (--ends->n > 1) buf_put_u8(ends, ',');
    json_quote(bytes_str(source->source_name), ends);
    buf_put_u8(ends, ':');
    if (!source->log->put_end(source, ends)) return false;
    buf_put_u8(ends, '}');
    return true;
}

bool start_at_resolve(struct dataflow *flow, struct arena *arena, const char **out_ends)
{
    const struct view_reading *reading = &flow->view->continuous.reading;
    bool ok = false;
    *out_ends = NULL;
    if (reading->start_at == NULL) return true;
    for (size_t i = 0; i < flow->operator_count; i++) ok = ok || flow->operators[i]->log != NULL;
    if (!ok) return sql_fail(flow->state.err, "22023", "start_at is for a view that reads a stream or a topic");
    if (strcmp(reading->start_at, LATEST) != 0)
        return *reading->start_at != '{' || check_names(flow, bytes_str(reading->start_at));
    struct buf ends = {0};
    buf_put_text(&ends, reading->start_ends != NULL ? reading->start_ends : "{}");
    for (size_t i = 0; ok && i < flow->operator_count; i++) ok = add_end(flow->operators[i], &ends);
    if (ok) *out_ends = arena_string(arena, buf_view(&ends));
    buf_deinit(&ends);
    return ok;
}

/* ---- what was lost before the start ---- */

static struct bytes key_of_losses(const struct flow_operator *source, const struct state *state)
{
    struct buf key = {0};
    state_key_begin(state, SPACE_EARLIER_LOSSES, &key);
    buf_put_u8(&key, source->log->is_topic);
    size_t start = key.n;
    buf_put_text(&key, source->source_name);
    state_key_shorten(&key, start);
    struct bytes copy = bytes_in_arena(&source->flow->arena, buf_view(&key));
    buf_deinit(&key);
    return copy;
}

bool start_at_store_losses(const struct flow_operator *source, struct bytes losses)
{
    const struct state *state = &source->flow->state;
    return state_put(state, key_of_losses(source, state), losses);
}

bool start_at_load_losses(const struct flow_operator *source, const struct state *state, struct bytes *out)
{
    struct bytes *stored;
    if (!state_get(state, (struct bytes[]){key_of_losses(source, state)}, 1, &source->flow->arena, &stored))
        return false;
    *out = stored[0];
    return true;
}
