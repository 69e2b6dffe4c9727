/* function_command.c - FUNCTION: loads, lists and deletes libraries. Each sub-command is one transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/command_build.h"
#include "wire/resp/dump/rdb_file.h"
#include "wire/resp/script/function_store.h"
#include "wire/resp/script/script_internal.h"

enum { DUMP_VERSION = 10 }; /* that of Redis 7.0 */

struct function_request;
/* Appends the reply. After an error, nothing is stored. */
typedef enum status (*function_step)(struct function_request *r, struct function_store *store, struct buf *out);

struct function_request {
    struct resp_cmd *cmd;
    function_step step;
    enum function_use use;
    struct buf argument;
    bool has_argument, replaces, flushes, with_code, is_in_branch;
    struct buf codes; /* of the added libraries, lp each */
};

static bool has_failed(const struct buf *reply) { return reply->n != 0 && reply->p[0] == '-'; }

static enum status attempt(struct resp_program *p, void *ctx, struct buf *out)
{
    struct function_request *r = ctx;
    struct function_store store;
    struct buf before = {0};
    buf_clear(&r->codes);
    enum status st = function_store_open(&store, p, r->use);
    if (store.list.n != 0) buf_put_bytes(&before, buf_view(&store.list));
    if (st == ST_OK) st = r->step(r, &store, out);
    if (st == ST_OK && !has_failed(out) && r->is_in_branch && !bytes_equal(buf_view(&before), buf_view(&store.list))) {
        buf_clear(out);
        resp_put_errorf(out, "ERR not executed: a branch shares its functions with its parent: change them there");
    }
    if (st == ST_OK && !has_failed(out)) st = function_store_write(&store, buf_view(&before), buf_view(&r->codes));
    buf_deinit(&before);
    function_store_close(&store);
    return st;
}

static void answer(void *ctx, const struct buf *out)
{
    struct function_request *r = ctx;
    if (out != NULL) buf_put_bytes(&r->cmd->reply, buf_view(out));
    resp_cmd_done(r->cmd);
    buf_deinit(&r->argument);
    buf_deinit(&r->codes);
    mem_free(r);
}

static void start(struct resp_conn *c, struct function_request r, const struct bytes *argument)
{
    r.cmd = resp_conn_barrier(c, c->last_command, r.use != FUNCTIONS_READ);
    if (r.cmd == NULL) return;
    r.is_in_branch = c->branch != 0;
    r.has_argument = argument != NULL;
    if (argument != NULL && argument->n != 0) buf_put_bytes(&r.argument, *argument);
    resp_program_spawn(r.cmd, attempt, answer, mem_copy(&r, sizeof r));
}

static void refuse_extra_arguments(struct resp_conn *c, struct bytes name)
{
    resp_put_errorf(resp_conn_out(c),
                    "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try FUNCTION HELP.", (int)name.n,
                    (const char *)name.p);
}

/* ---- changes ---- */

/* Appends nothing but an error. */
static enum status add_library(struct function_request *r, struct function_store *store, struct bytes code,
                               struct bytes *out_name, struct buf *out)
{
    struct function_library library = {.code_bytes = code.n}, old;
    struct bytes body = code;
    struct buf entries = {0};
    char sha[SCRIPT_SHA_TEXT + 1] = "";
    if (!function_take_shebang(&body, &library.name, out)) return ST_OK;
    *out_name = library.name;
    if (!r->replaces && function_find_library(store, library.name, &old)) {
        const char *quote = r->cmd->command->run == cmd_function_load ? "'" : ""; /* as in Redis */
        resp_put_errorf(out, "ERR Library %s%.*s%s already exists", quote, (int)MIN(old.name.n, 128),
                        (const char *)old.name.p, quote);
        return ST_OK;
    }
    if (code.n <= SCRIPT_TEXT_MAX) script_sha(code, sha);
    library.sha = bytes_str(sha);
    enum status st = script_execute(
        store->program, &(struct script_call){library.sha, code, .is_library = true, .out_entries = &entries}, out);
    library.entries = buf_view(&entries);
    if (st == ST_OK && !has_failed(out) && entries.n == 0) resp_put_errorf(out, "ERR No functions registered");
    if (st == ST_OK && !has_failed(out)) {
        function_remove_library(store, library.name);
        if (function_add_library(store, &library, out)) buf_put_lp(&r->codes, code);
    }
    buf_deinit(&entries);
    return st;
}

static enum status load(struct function_request *r, struct function_store *store, struct buf *out)
{
    struct bytes name = {0};
    enum status st = add_library(r, store, buf_view(&r->argument), &name, out);
    if (st == ST_OK && !has_failed(out)) resp_put_bulk(out, name);
    return st;
}

void cmd_function_load(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    for (size_t i = 2; i + 1 < argc; i++) {
        if (command_word(argv[i], "replace")) continue;
        resp_put_errorf(resp_conn_out(c), "ERR Unknown option given: %.*s", (int)MIN(argv[i].n, 128),
                        (const char *)argv[i].p);
        return;
    }
    start(c, (struct function_request){.step = load, FUNCTIONS_ADD, .replaces = argc > 3}, &argv[argc - 1]);
}

static enum status restore(struct function_request *r, struct function_store *store, struct buf *out)
{
    struct bytes payload = buf_view(&r->argument), code, name;
    struct buf room = {0};
    uint16_t version;
    enum status st = ST_OK;
    if (payload.n > 2 * (size_t)FUNCTION_CODE_BYTES_MAX || !rdb_take_footer(&payload, &version))
        resp_put_errorf(out, "ERR DUMP payload version or checksum are wrong");
    if (r->flushes) buf_clear(&store->list);
    for (struct reader in = reader_of(payload); st == ST_OK && !has_failed(out) && reader_left(&in) != 0;) {
        if (r->codes.n > FUNCTION_CODE_BYTES_MAX || !rdb_file_take_library(&in, SCRIPT_TEXT_MAX, &room, &code))
            resp_put_errorf(out, "ERR the payload has something that is not a library, or is too large");
        else st = add_library(r, store, code, &name, out);
        if (st == ST_OK) st = data_yield(store->program->session, &store->program->err);
    }
    if (!has_failed(out)) resp_put_ok(out);
    buf_deinit(&room);
    return st;
}

void cmd_function_restore(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct function_request r = {.step = restore, FUNCTIONS_ADD};
    r.replaces = argc == 4 && command_word(argv[3], "replace");
    r.flushes = argc == 4 && command_word(argv[3], "flush");
    if (argc == 3 || r.replaces || r.flushes || (argc == 4 && command_word(argv[3], "append"))) start(c, r, &argv[2]);
    else if (argc > 4) refuse_extra_arguments(c, argv[1]);
    else
        resp_put_errorf(resp_conn_out(c),
                        "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
}

static enum status delete_library(struct function_request *r, struct function_store *store, struct buf *out)
{
    size_t before = store->list.n;
    function_remove_library(store, buf_view(&r->argument));
    if (store->list.n != before) resp_put_ok(out);
    else resp_put_errorf(out, "ERR Library not found");
    return ST_OK;
}

void cmd_function_delete(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    start(c, (struct function_request){.step = delete_library, FUNCTIONS_REMOVE}, &argv[2]);
}

static enum status flush(struct function_request *r, struct function_store *store, struct buf *out)
{
    buf_clear(&store->list);
    resp_put_ok(out);
    return ST_OK;
}

void cmd_function_flush(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (argc > 3) refuse_extra_arguments(c, argv[1]);
    else if (!script_flush_options_valid(argv, argc))
        resp_put_errorf(resp_conn_out(c), "ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
    else if (c->door->config.data == NULL) resp_put_ok(resp_conn_out(c));
    else start(c, (struct function_request){.step = flush, FUNCTIONS_REMOVE}, NULL);
}

/* ---- reads ---- */

static void put_functions(struct bytes entries, int proto, struct buf *out)
{
    struct function_entry entry;
    size_t count = 0;
    for (struct reader in = reader_of(entries); function_take_entry(&in, &entry);) count++;
    resp_put_array(out, count);
    for (struct reader in = reader_of(entries); function_take_entry(&in, &entry);) {
        unsigned flags = entry.flags & (2 * SCRIPT_ALLOW_CROSS_SLOT - 1);
        resp_put_map(out, proto, 3);
        resp_put_bulk_str(out, "name");
        resp_put_bulk(out, entry.name);
        resp_put_bulk_str(out, "description");
        if (entry.has_description) resp_put_bulk(out, entry.description);
        else resp_put_nil(out, proto);
        resp_put_bulk_str(out, "flags");
        resp_put_set(out, proto, (uint64_t)__builtin_popcount(flags));
        for (; flags != 0; flags &= flags - 1) resp_put_simple(out, script_flag_name(flags));
    }
}

static enum status list_libraries(struct function_request *r, struct function_store *store, struct buf *out)
{
    const int proto = store->program->proto;
    struct function_library library;
    struct buf listed = {0};
    size_t count = 0;
    enum status st = ST_OK;
    for (struct reader in = reader_of(buf_view(&store->list)); function_take_library(&in, &library); fiber_yield()) {
        struct bytes code = {0};
        if (r->has_argument && !resp_glob(buf_view(&r->argument), library.name)) continue;
        if (r->with_code && (st = function_read_code(store, &library, &code)) != ST_OK) break;
        count++;
        resp_put_map(&listed, proto, r->with_code ? 4 : 3);
        resp_put_bulk_str(&listed, "library_name");
        resp_put_bulk(&listed, library.name);
        resp_put_bulk_str(&listed, "engine");
        resp_put_bulk_str(&listed, "LUA");
        resp_put_bulk_str(&listed, "functions");
        put_functions(library.entries, proto, &listed);
        if (!r->with_code) continue;
        resp_put_bulk_str(&listed, "library_code");
        resp_put_bulk(&listed, code);
    }
    resp_put_array(out, count);
    if (count != 0) buf_put_bytes(out, buf_view(&listed));
    buf_deinit(&listed);
    return st;
}

void cmd_function_list(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    enum { PATTERN_BYTES_MAX = 256 };
    struct function_request r = {.step = list_libraries};
    const struct bytes *pattern = NULL;
    for (size_t i = 2; i < argc; i++) {
        if (!r.with_code && command_word(argv[i], "withcode")) {
            r.with_code = true;
        } else if (pattern != NULL || !command_word(argv[i], "libraryname")) {
            resp_put_errorf(resp_conn_out(c), "ERR Unknown argument %.*s", (int)MIN(argv[i].n, 128),
                            (const char *)argv[i].p);
            return;
        } else if (++i == argc || argv[i].n > PATTERN_BYTES_MAX) {
            resp_put_errorf(resp_conn_out(c), "ERR library name argument %s",
                            i == argc ? "was not given" : "is too long");
            return;
        } else {
            pattern = &argv[i];
        }
    }
    start(c, r, pattern);
}

/* Redis names the function that keeps all other clients waiting. None does so here. */
static enum status put_stats(struct function_request *r, struct function_store *store, struct buf *out)
{
    const int proto = store->program->proto;
    struct function_library library;
    struct function_entry entry;
    int64_t libraries = 0, functions = 0;
    for (struct reader list = reader_of(buf_view(&store->list)); function_take_library(&list, &library); libraries++)
        for (struct reader in = reader_of(library.entries); function_take_entry(&in, &entry);) functions++;
    resp_put_map(out, proto, 2);
    resp_put_bulk_str(out, "running_script");
    resp_put_nil(out, proto);
    resp_put_bulk_str(out, "engines");
    resp_put_map(out, proto, 1);
    resp_put_bulk_str(out, "LUA");
    resp_put_map(out, proto, 2);
    resp_put_bulk_str(out, "libraries_count");
    resp_put_int(out, libraries);
    resp_put_bulk_str(out, "functions_count");
    resp_put_int(out, functions);
    return ST_OK;
}

void cmd_function_stats(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    start(c, (struct function_request){.step = put_stats}, NULL);
}

static enum status dump(struct function_request *r, struct function_store *store, struct buf *out)
{
    struct buf payload = {0};
    enum status st = function_put_libraries(store, &payload);
    rdb_put_footer(&payload, 0, DUMP_VERSION);
    resp_put_bulk(out, buf_view(&payload));
    buf_deinit(&payload);
    return st;
}

void cmd_function_dump(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    start(c, (struct function_request){.step = dump}, NULL);
}
