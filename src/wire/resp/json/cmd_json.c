/* cmd_json.c - the JSON commands, as programs: each reads a document's text, has json_apply.c work on it, and writes it back.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/memory_pressure.h"
#include "model/kv/types/kv_json.h"
#include "wire/resp/command_build.h"
#include "wire/resp/command_row.h"
#include "wire/resp/json/json_apply.h"
#include "wire/resp/resp_notify.h"

#define PREFIX "json."

enum { LARGE_DOCUMENT_BYTES = 64 << 10 };

static bool is_error(const struct buf *reply) { return reply->n != 0 && reply->p[0] == '-'; }

/* A read that is all of its transaction needs no lock, and so only one round trip. */
static enum status read_alone(struct resp_program *p, struct bytes key, struct reader *out)
{
    struct data_session *session = data_session_fork(p->session);
    buf_clear(&p->result);
    data_see(session, data_token(p->session));
    enum status st = data_run(session, p->table, KV_JSON_READ, OP_READ, key, &p->result, &p->err);
    data_see(p->session, data_token(session));
    data_session_close(session);
    *out = reader_of(buf_view(&p->result));
    return st;
}

/* An empty text deletes the key. */
static enum status store(struct resp_program *p, const struct command *command, struct bytes key, struct bytes text,
                         bool existed)
{
    struct buf body = {0};
    struct reader unused;
    if (!existed) resp_notify(p, NOTIFY_NEW, "new", key);
    if (text.n == 0) kv_build_keys(&body, &key, 1);
    else kv_build_key_rest(&body, key, text);
    enum status st = resp_program_op(p, text.n == 0 ? KV_DEL : KV_JSON_WRITE, 0, buf_view(&body), &unused);
    resp_notify(p, NOTIFY_MODULE, command->event.name, key);
    buf_deinit(&body);
    return st;
}

/* `document` is empty if the key is absent. A command holds it while it waits for a worker, and any number of commands may wait. */
static enum status apply(struct resp_program *p, const struct command *command, struct bytes document,
                         const struct bytes *argv, size_t argc, struct json_call *out)
{
    *out = (struct json_call){command->name + strlen(PREFIX),
                              argv,
                              argc,
                              document,
                              p->proto,
                              MIN(command_value_max(&p->context), KV_JSON_BYTES_MAX)};
    enum status st = document.n > LARGE_DOCUMENT_BYTES ? session_check_memory(p->session, &p->err) : ST_OK;
    return st == ST_OK ? resp_program_compute(p, json_call_items(out), json_apply, out) : st;
}

/* The caller deinits the call. Its document is valid until the next op. */
static enum status apply_to_key(struct resp_program *p, const struct command *command, struct bytes key,
                                const struct bytes *argv, size_t argc, struct json_call *out)
{
    struct reader in;
    struct result stored = {0};
    bool is_alone = p->is_one_command && command->flags & COMMAND_READONLY && command->key_last == 1;
    *out = (struct json_call){0};
    enum status st = is_alone ? read_alone(p, key, &in) : resp_program_op(p, KV_JSON_READ, OP_READ, key, &in);
    if (st != ST_OK || resp_program_failed(in, &out->reply)) return st;
    result_next(&in, &stored);
    return apply(p, command, stored.tag == 'b' ? stored.bytes : (struct bytes){0}, argv, argc, out);
}

static void call_deinit(struct json_call *call)
{
    buf_deinit(&call->reply);
    buf_deinit(&call->text);
}

static enum status run_on_key(struct resp_program *p, const struct command *command, const struct bytes *argv,
                              size_t argc, struct buf *out)
{
    struct json_call call;
    enum status st = apply_to_key(p, command, argv[1], argv + 2, argc - 2, &call);
    if (st == ST_OK && call.change != JSON_UNCHANGED)
        st = store(p, command, argv[1], buf_view(&call.text), call.document.n != 0);
    if (st == ST_OK) buf_put_bytes(out, buf_view(&call.reply));
    call_deinit(&call);
    return st;
}

/* A key of another type answers nil. */
static enum status run_mget(struct resp_program *p, const struct command *command, const struct bytes *argv,
                            size_t argc, struct buf *out)
{
    size_t before = out->n;
    bool has_failed = false;
    enum status st = data_run_lock(p->session, p->table, argv + 1, argc - 2, &p->err);
    resp_put_array(out, argc - 2);
    for (size_t i = 1; st == ST_OK && !has_failed && i < argc - 1; i++) {
        struct json_call call;
        st = apply_to_key(p, command, argv[i], argv + argc - 1, 1, &call);
        has_failed = is_error(&call.reply) && call.name != NULL;
        if (has_failed) out->n = before;
        if (call.name == NULL) resp_put_nil(out, p->proto);
        else if (st == ST_OK) buf_put_bytes(out, buf_view(&call.reply));
        call_deinit(&call);
        if (st == ST_OK && out->n - before > KV_ANSWER_MAX)
            st = error_set(&p->err, ST_TOO_LARGE, "the reply is too large");
        if (st == ST_OK) st = data_yield(p->session, &p->err);
    }
    return st;
}

/* Nothing is written before all has succeeded, because an error reply does not undo writes. `changed` has the new texts by key, and
 * as their `number` whether the key existed. */
static enum status run_mset(struct resp_program *p, const struct command *command, const struct bytes *argv,
                            size_t argc, struct buf *out)
{
    struct row_tree changed = {0};
    size_t before = out->n, bytes = 0;
    enum status st = ST_OK;
    for (size_t i = 1; st == ST_OK && out->n == before && i < argc; i += 3) {
        struct json_call call;
        const struct row_node *earlier = row_tree_find(&changed, argv[i]);
        st = earlier != NULL ? apply(p, command, earlier->value, argv + i + 1, 2, &call)
                             : apply_to_key(p, command, argv[i], argv + i + 1, 2, &call);
        uint64_t existed = earlier != NULL ? earlier->number : call.document.n != 0;
        if (is_error(&call.reply)) {
            buf_put_bytes(out, buf_view(&call.reply));
        } else if (call.change != JSON_UNCHANGED) {
            bytes = bytes - (earlier != NULL ? earlier->value.n : 0) + call.text.n;
            row_tree_put(&changed, argv[i], buf_view(&call.text))->number = existed;
        }
        call_deinit(&call);
        if (st == ST_OK && bytes > 2 * (size_t)KV_JSON_BYTES_MAX)
            st = error_set(&p->err, ST_TOO_LARGE, "the documents of one JSON.MSET may take 128 MiB");
        if (st == ST_OK) st = data_yield(p->session, &p->err);
    }
    for (struct row_node *n = row_tree_first(&changed); st == ST_OK && out->n == before && n != NULL;
         n = row_tree_next(n)) {
        st = store(p, command, n->key, n->value, n->number != 0);
        if (st == ST_OK) st = data_yield(p->session, &p->err);
    }
    if (out->n == before) resp_put_ok(out);
    row_tree_deinit(&changed);
    return st;
}

static enum status run_json(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    const struct command *command = command_find(argv[0]);
    return (command->key_last == 1           ? run_on_key
            : command->flags & COMMAND_WRITE ? run_mset
                                             : run_mget)(p, command, argv, argc, out);
}

BUILD(build_json)
{
    const struct command *command = command_find(argv[0]);
    if (command->key_step == 3 && argc % 3 != 1) return command_fail_arity(out, command->name);
    return command_program(out, "a JSON command", run_json, command->flags & COMMAND_WRITE);
}

#define READ      (COMMAND_READONLY | COMMAND_WHOLE_KEYS)
#define WRITE     (COMMAND_WRITE | COMMAND_WHOLE_KEYS)
#define GROWS     (WRITE | COMMAND_GROWS)
#define ROW_GROUP GROUP_JSON
#define READ_ROW(name, arity) \
    DATA_ROW(PREFIX name, arity, ONE_SLOT, READ, KEYS(1, 1, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_json)
#define WRITE_ROW(name, arity, flags)                                                                               \
    DATA_ROW(PREFIX name, arity, ONE_SLOT, flags, KEYS(1, 1, 1, RW | UPDATE), EVENT(MODULE, PREFIX name), NO_PARTS, \
             build_json)

const struct command commands_json[] = {
    READ_ROW("arrindex", -4),
    READ_ROW("arrlen", -2),
    READ_ROW("get", -2),
    READ_ROW("objkeys", -2),
    READ_ROW("objlen", -2),
    READ_ROW("resp", -2),
    READ_ROW("strlen", -2),
    READ_ROW("type", -2),
    WRITE_ROW("arrappend", -4, GROWS),
    WRITE_ROW("arrinsert", -5, GROWS),
    WRITE_ROW("arrpop", -2, WRITE),
    WRITE_ROW("arrtrim", 5, WRITE),
    WRITE_ROW("clear", -2, WRITE),
    WRITE_ROW("del", -2, WRITE),
    WRITE_ROW("merge", 4, GROWS),
    WRITE_ROW("numincrby", 4, GROWS),
    WRITE_ROW("nummultby", 4, GROWS),
    WRITE_ROW("set", -4, GROWS),
    WRITE_ROW("strappend", -3, GROWS),
    WRITE_ROW("toggle", -2, GROWS),
    DATA_ROW("json.forget", -2, ONE_SLOT, WRITE, KEYS(1, 1, 1, RW | UPDATE), EVENT(MODULE, "json.del"), NO_PARTS,
             build_json),
    DATA_ROW("json.mget", -3, ONE_SLOT, READ, KEYS(1, -2, 1, RO | ACCESS), NO_EVENT, NO_PARTS, build_json),
    DATA_ROW("json.mset", -4, ONE_SLOT, GROWS, KEYS(1, -1, 3, RW | UPDATE), EVENT(MODULE, "json.mset"), NO_PARTS,
             build_json),
    {.name = NULL},
};
