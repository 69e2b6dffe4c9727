/* program_stage.c - a stage whose instances are long-running programs that answer each line with a line.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A batch is worked off in rounds. Each round sends every instance the records that it has yet to answer. If an instance
 * crashes, hangs or writes nonsense, the first record without a good answer is blamed, and the instance is started anew. */
#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/pairs.h"
#include "env/program.h"
#include "job/topology/topology_internal.h"
#include "scalar/value/jsonb.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/team.h"

#define RETRY_PAUSE_NS (20 * NS_PER_MS) /* times the number of a record's failures */

enum { ROUND_OUTPUT_BYTES = 64 << 20, FILE_BYTES = 1 << 30 };

struct waiting_record {
    struct bytes record;
    uint64_t failures;
};

struct instance {
    struct program program;
    struct buf environment;
    struct sandbox *box;
    struct coprocess *process; /* NULL: it is to be started */
    bool restarts;             /* the process is to be ended first */
    struct buf error_output;   /* its end */
    struct buf waiting;        /* struct waiting_record */
    struct buf input;
};

struct program_stage {
    struct topology *topology;
    size_t index;
    const struct stage_spec *spec;
    struct instance *instances;
    struct exchange *exchanges; /* for each instance: see exchange_of */
    size_t places, place;       /* the nodes that have its instances, and which of them this one is */
    uint64_t shuffled;          /* records, for the shuffle grouping */
    uint64_t answering_places;  /* a bit for each one at which a program has answered */
    enum status status;         /* of the worker's last call */
    struct error failure;
};

/* Instance i runs at place i modulo `places`. The exchanges of each place lie together. */
static size_t instances_at(const struct program_stage *stage, size_t place)
{
    return (stage->spec->parallelism + stage->places - 1 - place) / stage->places;
}

static struct exchange *exchange_of(const struct program_stage *stage, size_t instance)
{
    return &stage->exchanges[instance % stage->places * instances_at(stage, 0) + instance / stage->places];
}

/* ---- on the worker ---- */

static void keep_error_output(void *ctx, struct bytes piece)
{
    struct buf *kept = &((struct instance *)ctx)->error_output;
    for (size_t i = piece.n - MIN(piece.n, (size_t)JOB_STDERR_BYTES); i < piece.n; i++)
        buf_put_u8(kept, piece.p[i] != 0 ? piece.p[i] : ' ');
    if (kept->n > JOB_STDERR_BYTES) buf_consume(kept, kept->n - JOB_STDERR_BYTES);
}

static enum status start_instance(struct program_stage *stage, struct instance *instance)
{
    enum status st = ST_OK;
    if (instance->box == NULL) {
        st = sandbox_open(stage->topology->dir, &instance->box, &stage->failure);
        for (struct reader files = reader_of(stage->topology->files); st == ST_OK && reader_left(&files) != 0;) {
            char name[256];
            struct bytes stored = reader_lp(&files);
            snprintf(name, sizeof name, "%.*s", (int)stored.n, (const char *)stored.p);
            st = sandbox_add_file(instance->box, name, reader_lp(&files), &stage->failure);
        }
    }
    buf_clear(&instance->error_output);
    return st == ST_OK ? coprocess_start(instance->box, &instance->program, &instance->process, &stage->failure) : st;
}

static void run_round(void *ctx)
{
    struct program_stage *stage = ctx;
    stage->status = ST_OK;
    for (size_t i = stage->place; i < stage->spec->parallelism && stage->status == ST_OK; i += stage->places) {
        struct instance *instance = &stage->instances[i];
        if (instance->restarts) {
            coprocess_end(instance->process);
            instance->process = NULL;
            instance->restarts = false;
        }
        if (instance->process == NULL) stage->status = start_instance(stage, instance);
        exchange_of(stage, i)->process = instance->process;
    }
    if (stage->status == ST_OK)
        coprocess_exchange(exchange_of(stage, stage->place), instances_at(stage, stage->place), ROUND_OUTPUT_BYTES);
}

/* A program that works ends well when its input is empty. */
static void run_without_input(void *ctx)
{
    struct program_stage *stage = ctx;
    struct instance *instance = &stage->instances[stage->place];
    struct program program = instance->program;
    program.output_bytes = ROUND_OUTPUT_BYTES;
    buf_clear(&instance->error_output);
    stage->status = sandbox_run(instance->box, &program, &stage->failure);
}

static void end_instances(void *ctx)
{
    struct program_stage *stage = ctx;
    for (size_t i = 0; i < stage->spec->parallelism; i++) {
        coprocess_end(stage->instances[i].process);
        sandbox_close(stage->instances[i].box);
    }
}

/* ---- in the fiber ---- */

static struct program_stage *stage_new(struct topology *topology, size_t index)
{
    struct program_stage *stage = ARENA_NEW(&topology->arena, struct program_stage);
    const struct stage_spec *spec = &topology->spec.stages[index];
    *stage = (struct program_stage){topology,
                                    index,
                                    spec,
                                    ARENA_ARRAY(&topology->arena, struct instance, spec->parallelism),
                                    ARENA_ARRAY(&topology->arena, struct exchange, 2 * spec->parallelism),
                                    MIN(topology_places(topology), spec->parallelism),
                                    topology->team != NULL ? team_rank(topology->team) : 0};
    for (size_t i = 0; i < spec->parallelism; i++) {
        struct instance *instance = &stage->instances[i];
        buf_printf(&instance->environment, "CAIRN_STAGE%c%s%cCAIRN_INSTANCE%c%zu%cCAIRN_INSTANCES%c%" PRIu64 "%c", 0,
                   spec->name, 0, 0, i, 0, 0, spec->parallelism, 0);
        instance->program = (struct program){.command = spec->program,
                                             .environment = buf_view(&instance->environment),
                                             .memory_bytes = spec->memory_bytes,
                                             .output_bytes = FILE_BYTES,
                                             .time_ms = spec->timeout_ms,
                                             .stop = topology->stop,
                                             .on_stderr = keep_error_output,
                                             .ctx = instance};
    }
    if (topology->worker == NULL) topology->worker = env_worker_new(topology->env, "topology", 1);
    return stage;
}

void program_stage_end(struct topology *topology, size_t index)
{
    struct program_stage *stage = topology->programs[index];
    if (stage == NULL) return;
    fiber_offload(topology->worker, end_instances, stage);
    for (size_t i = 0; i < stage->spec->parallelism; i++) {
        buf_deinit(&stage->instances[i].environment);
        buf_deinit(&stage->instances[i].error_output);
        buf_deinit(&stage->instances[i].waiting);
        buf_deinit(&stage->instances[i].input);
        buf_deinit(&exchange_of(stage, i)->output);
    }
    topology->programs[index] = NULL;
}

static void deal_record(struct program_stage *stage, struct bytes record)
{
    const struct stage_spec *spec = stage->spec;
    uint64_t choice = spec->grouping == GROUP_SHUFFLE ? stage->shuffled++ : 0;
    for (size_t f = 0; f < spec->field_count; f++) {
        struct bytes member;
        bool found = jsonb_find(record, spec->fields[f], &member);
        choice = value_hash(TYPE_JSONB, found ? value_bytes(member) : value_null(), choice);
    }
    for (size_t i = 0; i < spec->parallelism; i++)
        if (spec->grouping == GROUP_BROADCAST || i == choice % spec->parallelism)
            buf_put(&stage->instances[i].waiting, &(struct waiting_record){record}, sizeof(struct waiting_record));
}

static struct waiting_record *waiting_of(const struct instance *instance, size_t *out_count)
{
    *out_count = instance->waiting.n / sizeof(struct waiting_record);
    return (struct waiting_record *)(void *)instance->waiting.p;
}

static bool prepare_exchange(struct instance *instance, struct exchange *exchange, struct sql_context *context)
{
    const struct waiting_record *waiting = waiting_of(instance, &exchange->lines);
    buf_clear(&instance->input);
    for (size_t i = 0; i < exchange->lines; i++) {
        if (!jsonb_format(context, waiting[i].record, &instance->input)) return false;
        buf_put_u8(&instance->input, '\n');
    }
    exchange->input = buf_view(&instance->input);
    return true;
}

static bool fail_stage(struct program_stage *stage, const struct instance *instance, const char *what, const char *why)
{
    struct sql_error *err = stage->topology->err;
    sql_error_set(err, "38000", "%s %s", what, why);
    sql_error_hint(err, "%.*s", (int)MIN(instance->error_output.n, (size_t)250),
                   (const char *)instance->error_output.p + instance->error_output.n -
                       MIN(instance->error_output.n, (size_t)250));
    return topology_blame(stage->spec, err);
}

/* ---- rounds on other nodes ----
 *
 * A request is the stage's index (u8), and for each instance of the place: whether it restarts (u8), its number of lines (varint) and its
 * input (lp). An answer is the round's status (u8) and error (lp), and for each instance its own, its output and its error output (lp).
 * With WITHOUT_INPUT added to the index a request has no more, and its answer only a status, an error and an error output. */

enum { WITHOUT_INPUT = 0x80 };

static void put_outcome(enum status st, const struct error *err, struct buf *out)
{
    buf_put_u8(out, (uint8_t)st);
    buf_put_lp(out, bytes_str(st != ST_OK ? err->text : ""));
}

static enum status take_outcome(struct reader *in, struct error *err)
{
    enum status st = reader_u8(in);
    struct bytes text = reader_lp(in);
    return st == ST_OK ? ST_OK : error_set(err, st, "%.*s", (int)text.n, (const char *)text.p);
}

static void take_buffer(struct reader *in, struct buf *out)
{
    buf_clear(out);
    buf_put_bytes(out, reader_lp(in));
}

static void serve_round(struct program_stage *stage, struct reader *in, struct buf *answer)
{
    for (size_t i = stage->place; i < stage->spec->parallelism; i += stage->places) {
        stage->instances[i].restarts = reader_u8(in) != 0;
        exchange_of(stage, i)->lines = reader_varint(in);
        exchange_of(stage, i)->input = reader_lp(in);
    }
    fiber_offload(stage->topology->worker, run_round, stage);
    put_outcome(stage->status, &stage->failure, answer);
    for (size_t i = stage->place; i < stage->spec->parallelism; i += stage->places) {
        const struct exchange *exchange = exchange_of(stage, i);
        put_outcome(exchange->status, &exchange->err, answer);
        buf_put_lp(answer, buf_view(&exchange->output));
        buf_put_lp(answer, buf_view(&stage->instances[i].error_output));
    }
}

static void serve_without_input(struct program_stage *stage, struct buf *answer)
{
    fiber_offload(stage->topology->worker, run_without_input, stage);
    put_outcome(stage->status, &stage->failure, answer);
    buf_put_lp(answer, buf_view(&stage->instances[stage->place].error_output));
}

bool program_stage_serve(struct topology *topology, struct bytes request)
{
    struct reader in = reader_of(request);
    size_t first = reader_u8(&in), index = first % WITHOUT_INPUT;
    if (in.failed || index >= topology->spec.stage_count || topology->spec.stages[index].role != RUNS_PROGRAM ||
        team_rank(topology->team) >= topology->spec.stages[index].parallelism)
        return sql_fail(topology->err, "XX000", "a request for a program can't be read");
    if (topology->programs[index] == NULL) topology->programs[index] = stage_new(topology, index);
    struct program_stage *stage = topology->programs[index];
    struct buf answer = {0};
    if (first == index) serve_round(stage, &in, &answer);
    else serve_without_input(stage, &answer);
    bool ok = team_send(topology->team, ROUND_CHANNEL, 0, buf_view(&answer), topology->err);
    buf_deinit(&answer);
    return ok;
}

static bool ask_for_round(struct program_stage *stage, size_t place)
{
    struct buf request = {0};
    buf_put_u8(&request, (uint8_t)stage->index);
    for (size_t i = place; i < stage->spec->parallelism; i += stage->places) {
        buf_put_u8(&request, stage->instances[i].restarts);
        buf_put_varint(&request, exchange_of(stage, i)->lines);
        buf_put_lp(&request, exchange_of(stage, i)->input);
        stage->instances[i].restarts = false;
    }
    bool ok = team_send(stage->topology->team, ROUND_CHANNEL, place, buf_view(&request), stage->topology->err);
    buf_deinit(&request);
    return ok;
}

static bool await_round(struct program_stage *stage, size_t place)
{
    struct bytes answer;
    if (!team_receive(stage->topology->team, ROUND_CHANNEL, place, &answer, stage->topology->err)) return false;
    struct reader in = reader_of(answer);
    stage->status = take_outcome(&in, &stage->failure);
    for (size_t i = place; i < stage->spec->parallelism; i += stage->places) {
        struct exchange *exchange = exchange_of(stage, i);
        exchange->status = take_outcome(&in, &exchange->err);
        take_buffer(&in, &exchange->output);
        take_buffer(&in, &stage->instances[i].error_output);
    }
    return reader_done(&in) || sql_fail(stage->topology->err, "XX000", "the answer of a program's node can't be read");
}

/* Leaves the outcome in stage->status, and the error output in the place's first instance. */
static bool try_without_input(struct program_stage *stage, size_t place)
{
    struct topology *topology = stage->topology;
    uint8_t request = (uint8_t)(stage->index + WITHOUT_INPUT);
    struct bytes answer;
    if (place == 0) {
        fiber_offload(topology->worker, run_without_input, stage);
        return true;
    }
    if (!team_send(topology->team, ROUND_CHANNEL, place, bytes_of(&request, 1), topology->err) ||
        !team_receive(topology->team, ROUND_CHANNEL, place, &answer, topology->err))
        return false;
    struct reader in = reader_of(answer);
    stage->status = take_outcome(&in, &stage->failure);
    take_buffer(&in, &stage->instances[place].error_output);
    return true;
}

/* Leaves the first failure of a node in stage->status. */
static bool run_round_everywhere(struct program_stage *stage)
{
    for (size_t place = 1; place < stage->places; place++)
        if (!ask_for_round(stage, place)) return false;
    fiber_offload(stage->topology->worker, run_round, stage);
    for (size_t place = 1; place < stage->places && stage->status == ST_OK; place++)
        if (!await_round(stage, place)) return false;
    return true;
}

enum answer { ANSWER_RECORDS, ANSWER_ERROR, ANSWER_NONSENSE };

static enum answer read_answer(struct bytes line, struct sql_context *context, struct records *out,
                               const char **out_why)
{
    struct value parsed;
    struct bytes error;
    *out_why = "the program wrote a line that is neither a JSON list of objects nor {\"error\": TEXT}";
    if (!value_from_text(context, TYPE_JSONB, -1, line, &parsed)) return ANSWER_NONSENSE;
    struct bytes node = value_view(parsed);
    if (jsonb_kind(node) == JSON_KIND_OBJECT && jsonb_find(node, BYTES_LIT("error"), &error) &&
        jsonb_kind(error) == JSON_KIND_STRING) {
        *out_why = arena_string(context->arena, jsonb_string(error));
        return ANSWER_ERROR;
    }
    if (jsonb_kind(node) != JSON_KIND_ARRAY) return ANSWER_NONSENSE;
    for (size_t i = 0; i < jsonb_count(node); i++)
        if (jsonb_kind(jsonb_at(node, i)) != JSON_KIND_OBJECT) return ANSWER_NONSENSE;
    for (size_t i = 0; i < jsonb_count(node); i++) records_add(out, context->arena, jsonb_at(node, i));
    return ANSWER_RECORDS;
}

/* A program that can't even start, on any one node, must not turn all records into dead letters. */
static bool check_program_starts(struct program_stage *stage, const struct instance *instance)
{
    size_t place = (size_t)(instance - stage->instances) % stage->places;
    if ((stage->answering_places >> place & 1) != 0) return true;
    return try_without_input(stage, place) &&
           (stage->status == ST_OK ||
            fail_stage(stage, &stage->instances[place], "even without input, the program", stage->failure.text));
}

/* A check after the last attempt alone would pass a program that was mended just then, and had never seen the record.
 * There is none before a first attempt, because only a round prepares the program's sandbox. */
static bool check_before_last_attempt(struct program_stage *stage, struct instance *instance)
{
    size_t count;
    const struct waiting_record *waiting = waiting_of(instance, &count);
    bool is_last = count != 0 && waiting[0].failures != 0 && waiting[0].failures + 1 >= stage->spec->attempts;
    return !is_last || check_program_starts(stage, instance);
}

static bool give_up(struct program_stage *stage, const struct instance *instance, struct bytes record, const char *why,
                    struct arena *arena)
{
    const char *error_output = arena_string(arena, buf_view(&instance->error_output));
    return check_program_starts(stage, instance) &&
           topology_give_up(stage->topology, stage->index, record, why, error_output);
}

/* Leaves the records that are to be sent again in instance->waiting. */
static bool take_answers(struct program_stage *stage, size_t number, struct sql_context *context, struct records *out,
                         uint64_t *most_failures)
{
    struct instance *instance = &stage->instances[number];
    const struct exchange *exchange = exchange_of(stage, number);
    struct reader output = reader_of(buf_view(&exchange->output));
    size_t count, kept = 0;
    struct waiting_record *waiting = waiting_of(instance, &count);
    if (exchange->status != ST_OK && exchange->status != ST_INVALID)
        return fail_stage(stage, instance, "the program", exchange->err.text);
    for (size_t i = 0; i < count; i++) {
        const uint8_t *end = reader_left(&output) != 0 ? memchr(output.p, '\n', reader_left(&output)) : NULL;
        const char *why = NULL;
        if (!instance->restarts) {
            enum answer answer = ANSWER_NONSENSE;
            if (end != NULL)
                answer = read_answer(reader_bytes(&output, (size_t)(end + 1 - output.p)), context, out, &why);
            else why = arena_printf(context->arena, "the program %s", exchange->err.text);
            instance->restarts = answer == ANSWER_NONSENSE;
            stage->answering_places |= (uint64_t)(answer != ANSWER_NONSENSE) << number % stage->places;
            if (answer == ANSWER_RECORDS) continue;
            waiting[i].failures++;
        }
        if (waiting[i].failures < stage->spec->attempts) {
            *most_failures = MAX(*most_failures, waiting[i].failures);
            waiting[kept++] = waiting[i];
        } else if (!give_up(stage, instance, waiting[i].record, why, context->arena)) {
            return false;
        }
    }
    instance->waiting.n = kept * sizeof *waiting;
    if (!instance->restarts && reader_left(&output) != 0)
        return fail_stage(stage, instance, "the program", "wrote more lines than it was given records");
    instance->restarts = instance->restarts || exchange->status != ST_OK;
    return sql_txn_poll(sql_session_txn(stage->topology->session), context->error);
}

bool program_stage_run(struct topology *topology, size_t index, struct records input, struct arena *arena,
                       struct records *out)
{
    if (topology->programs[index] == NULL) topology->programs[index] = stage_new(topology, index);
    struct program_stage *stage = topology->programs[index];
    struct sql_context context = job_session_context(topology->session, arena, topology->err);
    for (size_t i = 0; i < input.count; i++) deal_record(stage, input.items[i]);
    for (bool some_wait = true; some_wait;) {
        uint64_t most_failures = 0;
        for (size_t i = 0; i < stage->spec->parallelism; i++)
            if (!check_before_last_attempt(stage, &stage->instances[i])) return false;
        for (size_t i = 0; i < stage->spec->parallelism; i++)
            if (!prepare_exchange(&stage->instances[i], exchange_of(stage, i), &context)) return false;
        if (!run_round_everywhere(stage)) return false;
        if (stage->status != ST_OK) return fail_stage(stage, &stage->instances[0], "the node", stage->failure.text);
        some_wait = false;
        for (size_t i = 0; i < stage->spec->parallelism; i++) {
            if (!take_answers(stage, i, &context, out, &most_failures)) return false;
            some_wait = some_wait || stage->instances[i].waiting.n != 0;
        }
        if (most_failures != 0) fiber_sleep(most_failures * RETRY_PAUSE_NS);
    }
    return true;
}
