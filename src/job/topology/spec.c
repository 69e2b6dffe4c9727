/* spec.c - reads and checks the description of a topology.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/topology/spec.h"

#include <inttypes.h>
#include <stdio.h>

#include "job/job.h"
#include "scalar/value/datetime.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/numeric.h"
#include "topic/topic.h"

enum { NAME_MAX_BYTES = 48, KEY_MAX_BYTES = 512, COLUMNS_MAX = 200, ATTEMPTS_MAX = 100 };

/* One JSON object that is being read. */
struct object_reader {
    struct bytes object;
    struct arena *arena;
    struct sql_error *err;
    const char *owner; /* for errors: "stage 'split'" */
};

#define INVALID(r, format, ...) sql_fail((r)->err, "22023", "%s: " format, (r)->owner, ##__VA_ARGS__)

static bool find(const struct object_reader *r, const char *name, struct bytes *out)
{
    return jsonb_find(r->object, bytes_str(name), out);
}

static bool has(const struct object_reader *r, const char *name) { return find(r, name, &(struct bytes){0}); }

/* `allowed` has each name between two blanks. */
static bool check_members(const struct object_reader *r, const char *allowed)
{
    for (size_t i = 0; i < jsonb_count(r->object); i++) {
        const char *name = arena_string(r->arena, jsonb_key_at(r->object, i));
        if (strchr(name, ' ') != NULL || strstr(allowed, arena_printf(r->arena, " %s ", name)) == NULL)
            return INVALID(r, "'%.60s' has no meaning here; these have:%s", name, allowed);
    }
    return true;
}

/* These two leave *out as it is if the member is absent. */
static bool take_text(const struct object_reader *r, const char *name, size_t bytes_max, const char **out)
{
    struct bytes node;
    if (!find(r, name, &node)) return *out != NULL || INVALID(r, "'%s' is missing", name);
    if (jsonb_kind(node) != JSON_KIND_STRING || jsonb_string(node).n == 0 || jsonb_string(node).n > bytes_max)
        return INVALID(r, "'%s' must be a text of 1 to %zu bytes", name, bytes_max);
    *out = arena_string(r->arena, jsonb_string(node));
    return true;
}

static bool take_number(const struct object_reader *r, const char *name, uint64_t max, uint64_t *out)
{
    struct bytes node;
    int64_t number = 0;
    if (!find(r, name, &node)) return true;
    if (jsonb_kind(node) != JSON_KIND_NUMBER || !numeric_as_int64(jsonb_number(node), &number) || number < 1 ||
        (uint64_t)number > max)
        return INVALID(r, "'%s' must be a whole number from 1 to %" PRIu64, name, max);
    *out = (uint64_t)number;
    return true;
}

static bool take_name(const struct object_reader *r, const char **out)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    return take_text(r, "name", NAME_MAX_BYTES, out) &&
           ((*out)[strspn(*out, letters)] == 0 || INVALID(r, "a name has only letters, digits, '_' and '-'"));
}

/* A text, or a list of texts that is not empty. */
static bool take_texts(const struct object_reader *r, const char *name, struct bytes **out, size_t *out_count)
{
    struct bytes node;
    if (!find(r, name, &node)) return INVALID(r, "'%s' is missing", name);
    bool is_list = jsonb_kind(node) == JSON_KIND_ARRAY;
    *out_count = is_list ? jsonb_count(node) : 1;
    *out = ARENA_ARRAY(r->arena, struct bytes, *out_count);
    for (size_t i = 0; i < *out_count; i++) {
        struct bytes item = is_list ? jsonb_at(node, i) : node;
        if (jsonb_kind(item) != JSON_KIND_STRING) return INVALID(r, "'%s' must be a name, or a list of names", name);
        (*out)[i] = jsonb_string(item);
    }
    return *out_count != 0 || INVALID(r, "'%s' is an empty list", name);
}

static bool take_inputs(const struct object_reader *r, const struct topology_spec *topology, struct stage_spec *stage)
{
    struct bytes *names;
    size_t count;
    if (!take_texts(r, "input", &names, &count)) return false;
    for (size_t i = 0; i < count; i++) {
        size_t at = 0;
        while (at < topology->stage_count && !bytes_equal(names[i], bytes_str(topology->stages[at].name))) at++;
        if (at == topology->stage_count)
            return INVALID(r, "its input '%.60s' is no stage before it", arena_string(r->arena, names[i]));
        if (topology->stages[at].role >= WRITES_STREAM)
            return INVALID(r, "its input '%s' writes a %s, and gives no records", topology->stages[at].name,
                           topology->stages[at].role == WRITES_STREAM ? "stream" : "topic");
        stage->inputs |= UINT64_C(1) << at;
    }
    return true;
}

static bool take_stream(const struct object_reader *r, const char *member, const char *key, struct stream_name *out)
{
    const char *table = STREAM_DEFAULT_TABLE;
    if (!take_text(r, member, KEY_MAX_BYTES, &key) || !take_text(r, "in_table", NAME_BYTES_MAX, &table)) return false;
    *out = (struct stream_name){bytes_str(table), bytes_str(key)};
    return true;
}

static bool as_whole_number(struct bytes node, int64_t *out)
{
    return jsonb_kind(node) == JSON_KIND_NUMBER && numeric_as_int64(jsonb_number(node), out) && *out >= 0;
}

/* Words such as "now" are refused, as they would mean another time whenever the description is read again. */
static bool take_time(const struct object_reader *r, struct bytes node, int64_t *out_ms)
{
    struct time_zone utc = {0};
    struct sql_context context = {.arena = r->arena, .error = r->err, .time_zone = &utc};
    struct value time;
    if (as_whole_number(node, out_ms)) return true;
    if (jsonb_kind(node) != JSON_KIND_STRING || jsonb_string(node).n < strlen("2000-01-01") ||
        jsonb_string(node).n > KEY_MAX_BYTES || !bytes_to_u64(bytes_of(jsonb_string(node).p, 4), &(uint64_t){0}) ||
        !datetime_parse(&context, TYPE_TIMESTAMPTZ, jsonb_string(node), &time) || !timestamp_is_finite(time.i))
        return INVALID(r, "'time' must be a time such as 2030-01-31T12:00:00Z, or the milliseconds since 1970");
    *out_ms = MAX(time.i / 1000 + SQL_EPOCH_UNIX_US / 1000, 0);
    return true;
}

static bool take_partition_offsets(const struct object_reader *r, struct bytes object, struct topic_start *out)
{
    out->offset_count = jsonb_count(object);
    out->offsets = ARENA_ARRAY(r->arena, struct partition_offset, out->offset_count);
    for (size_t i = 0; i < out->offset_count; i++)
        if (!bytes_to_u64(jsonb_key_at(object, i), &out->offsets[i].partition) ||
            !as_whole_number(jsonb_at(object, i), &out->offsets[i].offset))
            return false;
    return true;
}

static bool is_text(struct bytes node, const char *text)
{
    return jsonb_kind(node) == JSON_KIND_STRING && bytes_equal(jsonb_string(node), bytes_str(text));
}

static bool take_topic_start(const struct object_reader *r, struct stage_spec *stage)
{
    struct topic_start *start = &stage->start;
    if (find(r, "time", &stage->start_json)) {
        start->kind = START_AT_TIME;
        return has(r, "offset") ? INVALID(r, "give 'offset' or 'time', not both")
                                : take_time(r, stage->start_json, &start->number);
    }
    if (!find(r, "offset", &stage->start_json) || is_text(stage->start_json, "earliest")) return true;
    if (is_text(stage->start_json, "latest")) start->kind = START_LATEST;
    else if (as_whole_number(stage->start_json, &start->number)) start->kind = START_AT_OFFSET;
    else if (jsonb_kind(stage->start_json) != JSON_KIND_OBJECT || !take_partition_offsets(r, stage->start_json, start))
        return INVALID(
            r, "'offset' must be \"earliest\", \"latest\", a number, or an object of partitions and their offsets");
    return true;
}

static bool take_topic(const struct object_reader *r, const struct topology_spec *topology, struct stage_spec *stage)
{
    const char *format = "json";
    stage->role = has(r, "input") ? WRITES_TOPIC : READS_TOPIC;
    if (!take_text(r, "topic", KEY_MAX_BYTES, &stage->topic)) return false;
    if (!topic_is_name(bytes_str(stage->topic)))
        return INVALID(r, "'%.60s' can't be the name of a topic", stage->topic);
    if (stage->role == WRITES_TOPIC)
        return check_members(r, " name input topic key ") && take_inputs(r, topology, stage) &&
               (!has(r, "key") || take_text(r, "key", KEY_MAX_BYTES, &stage->key_member));
    if (!check_members(r, " name topic format offset time ") || !take_text(r, "format", NAME_MAX_BYTES, &format))
        return false;
    stage->takes_text = strcmp(format, "text") == 0;
    return (stage->takes_text || strcmp(format, "json") == 0 || INVALID(r, "'format' must be json or text")) &&
           take_topic_start(r, stage);
}

static bool take_stream_start(const struct object_reader *r, struct stage_spec *stage)
{
    struct position *out = &stage->after;
    const char *id = "0-0";
    int64_t time_ms = 0;
    if (find(r, "time", &stage->start_json)) {
        if (has(r, "after")) return INVALID(r, "give 'after' or 'time', not both");
        if (!take_time(r, stage->start_json, &time_ms)) return false;
        if (time_ms != 0) *out = (struct position){(uint64_t)time_ms - 1, UINT64_MAX};
        return true;
    }
    (void)find(r, "after", &stage->start_json);
    if (!take_text(r, "after", KEY_MAX_BYTES, &id)) return false;
    const char *dash = strchr(id, '-');
    return (dash != NULL && bytes_to_u64(bytes_of(id, (size_t)(dash - id)), &out->major) &&
            bytes_to_u64(bytes_str(dash + 1), &out->minor)) ||
           INVALID(r, "'after' must be the id of an entry, such as 1700000000000-0");
}

static bool take_columns(const struct object_reader *r, struct stage_spec *stage)
{
    struct object_reader columns = *r;
    if (!find(r, "columns", &columns.object)) return true;
    if (jsonb_kind(columns.object) != JSON_KIND_OBJECT || jsonb_count(columns.object) > COLUMNS_MAX)
        return INVALID(r, "'columns' must be an object of up to %d names and their SQL types", COLUMNS_MAX);
    stage->column_count = jsonb_count(columns.object);
    stage->columns = ARENA_ARRAY(r->arena, struct record_column, stage->column_count);
    for (size_t i = 0; i < stage->column_count; i++) {
        struct record_column *column = &stage->columns[i];
        column->name = arena_string(r->arena, jsonb_key_at(columns.object, i));
        if (!take_text(&columns, column->name, KEY_MAX_BYTES, &column->type)) return false;
    }
    return true;
}

static bool take_program(const struct object_reader *r, struct stage_spec *stage)
{
    static const char *const groupings[] = {
        [GROUP_SHUFFLE] = "shuffle", [GROUP_FIELDS] = "fields", [GROUP_BROADCAST] = "broadcast"};
    const char *grouping = groupings[GROUP_SHUFFLE];
    size_t found = 0;
    stage->parallelism = 1;
    stage->attempts = 3;
    stage->timeout_ms = 30000;
    stage->memory_bytes = UINT64_C(1) << 30;
    if (!take_text(r, "program", JOB_COMMAND_BYTES - 1, &stage->program) ||
        !take_text(r, "grouping", NAME_MAX_BYTES, &grouping) ||
        !take_number(r, "parallelism", TOPOLOGY_PARALLELISM_MAX, &stage->parallelism) ||
        !take_number(r, "attempts", ATTEMPTS_MAX, &stage->attempts) ||
        !take_number(r, "timeout_ms", 3600000, &stage->timeout_ms) ||
        !take_number(r, "memory_bytes", UINT64_C(1) << 50, &stage->memory_bytes))
        return false;
    while (found < ARRAY_COUNT(groupings) && strcmp(grouping, groupings[found]) != 0) found++;
    if (found == ARRAY_COUNT(groupings)) return INVALID(r, "'grouping' must be shuffle, fields or broadcast");
    stage->grouping = (enum grouping)found;
    if (stage->grouping == GROUP_FIELDS) return take_texts(r, "fields", &stage->fields, &stage->field_count);
    return !has(r, "fields") || INVALID(r, "'fields' is for the grouping 'fields'");
}

static bool take_role(const struct object_reader *r, const struct topology_spec *topology, struct stage_spec *stage)
{
    if (has(r, "program")) {
        stage->role = RUNS_PROGRAM;
        return check_members(r, " name input program parallelism grouping fields attempts timeout_ms memory_bytes ") &&
               take_inputs(r, topology, stage) && take_program(r, stage);
    }
    if (has(r, "sql")) {
        stage->role = RUNS_SQL;
        return check_members(r, " name input sql columns ") && take_inputs(r, topology, stage) &&
               take_text(r, "sql", TOPOLOGY_BYTES_MAX, &stage->sql) && take_columns(r, stage);
    }
    if (has(r, "table")) {
        stage->role = READS_TABLE;
        if (has(r, "input")) return INVALID(r, "to write to a table, use a stage with 'sql' and an INSERT");
        return check_members(r, " name table ") && take_text(r, "table", KEY_MAX_BYTES, &stage->table);
    }
    if (has(r, "topic")) return take_topic(r, topology, stage);
    if (!has(r, "stream")) return INVALID(r, "it needs one of 'stream', 'topic', 'table', 'sql' and 'program'");
    stage->role = has(r, "input") ? WRITES_STREAM : READS_STREAM;
    if (!take_stream(r, "stream", NULL, &stage->stream)) return false;
    if (stage->role == READS_STREAM)
        return check_members(r, " name stream in_table after time ") && take_stream_start(r, stage);
    return check_members(r, " name input stream in_table ") && take_inputs(r, topology, stage);
}

static bool take_stage(struct object_reader r, struct topology_spec *topology)
{
    struct stage_spec *stage = &topology->stages[topology->stage_count];
    r.owner = arena_printf(r.arena, "stage %zu", topology->stage_count + 1);
    if (jsonb_kind(r.object) != JSON_KIND_OBJECT) return INVALID(&r, "it must be a JSON object");
    if (!take_name(&r, &stage->name)) return false;
    r.owner = arena_printf(r.arena, "stage '%s'", stage->name);
    for (size_t i = 0; i < topology->stage_count; i++)
        if (strcmp(topology->stages[i].name, stage->name) == 0) return INVALID(&r, "another stage has this name");
    if (!take_role(&r, topology, stage)) return false;
    topology->has_programs = topology->has_programs || stage->role == RUNS_PROGRAM;
    topology->stage_count++;
    return true;
}

static bool check_sources(const struct object_reader *r, const struct topology_spec *topology)
{
    uint64_t used = 0;
    for (size_t i = topology->stage_count; i-- > 0;) {
        const struct stage_spec *stage = &topology->stages[i];
        used |= stage->inputs;
        if (stage->inputs == 0 && (used >> i & 1) == 0) return INVALID(r, "no stage reads from '%s'", stage->name);
        if (stage->role == READS_STREAM && bytes_equal(stage->stream.key, topology->dead_letters.key) &&
            bytes_equal(stage->stream.table, topology->dead_letters.table))
            return INVALID(r, "'%s' reads the topology's own dead letters", stage->name);
    }
    return true;
}

static bool take_on_lost_input(const struct object_reader *r, struct topology_spec *topology)
{
    const char *word = "fail";
    if (!take_text(r, "on_lost_input", NAME_BYTES_MAX, &word)) return false;
    topology->has_on_lost_input = has(r, "on_lost_input");
    topology->accepts_loss = strcmp(word, "warn") == 0;
    return topology->accepts_loss || strcmp(word, "fail") == 0 || INVALID(r, "'on_lost_input' must be fail or warn");
}

const char *stage_object_name(const struct stage_spec *stage, struct arena *arena)
{
    if (stage->stream.key.n != 0) return arena_string(arena, stage->stream.key);
    return stage->table != NULL ? stage->table : stage->topic;
}

bool topology_parse(struct bytes text, struct arena *arena, struct topology_spec *out, struct sql_error *err)
{
    struct object_reader r = {.arena = arena, .err = err, .owner = "the topology"};
    struct value parsed;
    struct bytes stages;
    *out = (struct topology_spec){.database = SQL_DEFAULT_DATABASE};
    if (text.n > TOPOLOGY_BYTES_MAX) return INVALID(&r, "it is larger than %d MiB", TOPOLOGY_BYTES_MAX >> 20);
    if (!value_from_text(&(struct sql_context){.arena = arena, .error = err}, TYPE_JSONB, -1, text, &parsed))
        return false;
    r.object = value_view(parsed);
    if (jsonb_kind(r.object) != JSON_KIND_OBJECT) return INVALID(&r, "it must be a JSON object");
    if (!check_members(&r, " name database dead_letters in_table on_lost_input stages ") ||
        !take_name(&r, &out->name) || !take_text(&r, "database", NAME_BYTES_MAX, &out->database) ||
        !take_stream(&r, "dead_letters", arena_printf(arena, "%s:dead", out->name), &out->dead_letters))
        return false;
    if (!take_on_lost_input(&r, out)) return false;
    if (!find(&r, "stages", &stages) || jsonb_kind(stages) != JSON_KIND_ARRAY || jsonb_count(stages) < 2 ||
        jsonb_count(stages) > TOPOLOGY_STAGES_MAX)
        return INVALID(&r, "'stages' must be a list of 2 to %d stages", TOPOLOGY_STAGES_MAX);
    out->stages = ARENA_ARRAY(arena, struct stage_spec, jsonb_count(stages));
    for (size_t i = 0; i < jsonb_count(stages); i++)
        if (!take_stage((struct object_reader){jsonb_at(stages, i), arena, err}, out)) return false;
    return check_sources(&r, out);
}
