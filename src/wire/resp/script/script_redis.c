/* script_redis.c - the `redis` library of scripts.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/diag.h"
#include "model/kv/kv.h"
#include "model/kv/kv_build_types.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/command_build.h"
#include "wire/resp/resp_branch.h"
#include "wire/resp/resp_cursor.h"
#include "wire/resp/resp_peers.h"
#include "wire/resp/resp_stats.h"
#include "wire/resp/script/script_internal.h"

#define CALL_NS_MAX \
    (5 * NS_PER_MS) /* a call counts for at most this much of a script's time: the rest is waiting for others */
#define LOG_BYTES_MAX 400

/* ---- commands that are no ops on keys ---- */

void script_call_publish(struct script *s, const struct command *command, const struct bytes *argv, size_t argc)
{
    enum topic_kind kind = command->name[0] == 's' ? TOPIC_SHARD_CHANNEL : TOPIC_CHANNEL;
    struct buf body = {0}, answers = {0};
    if (!resp_access_allows(s->program->door, s->program->principal, (struct access_object){ON_CHANNELS}, MAY_WRITE,
                            &s->reply))
        return;
    const struct catalog_table *table = gate_table(s->program->door->gate, s->program->table);
    if (table != NULL && !resp_table_is_in_branch(table, 0)) {
        resp_put_errorf(&s->reply, RESP_BRANCH_CANT_PUBLISH);
        return;
    }
    if (!resp_program_publish(s->program, kind, argv[1], argv[2])) {
        resp_put_errorf(&s->reply, "ERR a transaction may publish at most 32 MiB");
        return;
    }
    resp_pubsub_message(&body, kind, argv[1], BYTES_LIT(""));
    resp_peers_ask_waiting(s->program->door, PEERS_RECEIVERS, buf_view(&body), &answers);
    resp_put_int(&s->reply, (int64_t)peers_sum(buf_view(&answers)));
    buf_deinit(&body);
    buf_deinit(&answers);
}

void script_call_select(struct script *s, const struct command *command, const struct bytes *argv, size_t argc)
{
    struct resp_program *p = s->program;
    const struct catalog_table *t;
    int64_t database = -1;
    if (!bytes_to_i64(argv[1], &database) || database < 0 || database >= (int64_t)TABLE_DATABASES) {
        resp_put_errorf(&s->reply, "ERR DB index is out of range");
        return;
    }
    uint32_t made;
    struct error err;
    if (database == 0 && !resp_door_find_table(p->door) &&
        data_table(p->session, BYTES_LIT("default"), &made, &err) != ST_OK) {
        resp_put_status(&s->reply, true, ST_UNAVAILABLE, err.text);
        return;
    }
    for (size_t at = 0;
         (t = gate_each_table(p->door->gate, p->door->project, &at)) != NULL && t->is.database != database;)
        continue;
    if (t == NULL) {
        resp_put_errorf(&s->reply, "ERR a script can only select a database that a client has selected before");
        return;
    }
    unsigned privileges = s->flags & SCRIPT_READ_ONLY ? MAY_READ : MAY_WRITE;
    if (!resp_access_allows(p->door, p->principal, (struct access_object){ON_TABLE, t->is.name}, privileges, &s->reply))
        return;
    p->table = t->id;
    p->context.by = definition_keys_by(&t->is);
    p->context.database = t->is.database;
    resp_put_ok(&s->reply);
}

/* The clock is the node's, and stands still at the script's beginning, as the time of its ops does. */
void script_call_time(struct script *s, const struct command *command, const struct bytes *argv, size_t argc)
{
    struct env *env = s->program->door->env;
    if (s->began_wall_us == 0) s->began_wall_us = env_wall_us(env) - (env_now_ns(env) - s->began_ns) / NS_PER_US;
    uint64_t us = s->began_wall_us;
    char text[24];
    resp_put_array(&s->reply, 2);
    resp_put_bulk(&s->reply, bytes_of(text, u64_to_text(us / 1000000, text)));
    resp_put_bulk(&s->reply, bytes_of(text, u64_to_text(us % 1000000, text)));
}

/* PING and ECHO. */
void script_call_echo(struct script *s, const struct command *command, const struct bytes *argv, size_t argc)
{
    if (argc == 1) resp_put_simple(&s->reply, "PONG");
    else resp_put_bulk(&s->reply, argv[1]);
}

/* ---- KEYS, SCAN and DBSIZE: what is committed, corrected by the transaction's own writes ---- */

/* The answer to one of the three commands, while it is gathered. The keys are in script.scratch. */
struct listing {
    struct script *script;
    uint16_t opcode;
    struct bytes pattern;
    uint8_t type;      /* KV_NONE: any */
    uint64_t from, to; /* of SCAN: the positions that its page covers; `to` is 0 at the end */
    int64_t count;
};

/* Adds the committed keys that a partition has listed, but for those that the transaction has written. */
static void list_committed(struct listing *l, struct reader *r, uint64_t count)
{
    struct resp_program *p = l->script->program;
    const struct row_tree *written = resp_program_written(p);
    struct buf name = {0};
    for (struct result key; count > 0 && result_next(r, &key); count--) {
        buf_clear(&name);
        buf_put_u32(&name, p->table);
        buf_put_bytes(&name, key.bytes);
        if (row_tree_find(written, buf_view(&name)) != NULL) continue;
        resp_put_bulk(&l->script->scratch, key.bytes);
        l->count++;
    }
    buf_deinit(&name);
}

static bool is_on_page(const struct listing *l, struct bytes key)
{
    const struct resp_program *p = l->script->program;
    struct buf row = {0};
    struct row_parts parts;
    row_head(&row, p->table, p->context.by, key);
    uint64_t position = row_parse(buf_view(&row), &parts) ? (uint64_t)parts.at.slot << 48 | parts.hash48 : 0;
    buf_deinit(&row);
    return position >= l->from && (l->to == 0 || position < l->to);
}

/* Whether the result of a TYPE, in p->result, is that of a key which the listing wants. */
static bool has_wanted_type(const struct listing *l)
{
    struct reader r = reader_of(buf_view(&l->script->program->result));
    struct result type;
    if (!result_next(&r, &type) || type.tag == 'e' || bytes_equal(type.bytes, BYTES_LIT("none"))) return false;
    return l->type == KV_NONE || kv_type_named(type.bytes) == l->type;
}

/* Adds a key that the transaction has written, if it exists there. DBSIZE has counted it if it exists outside. The
 * transaction holds its lock, so that has not changed since. */
static enum status list_written_key(struct listing *l, struct bytes key)
{
    struct resp_program *p = l->script->program;
    struct reader unused;
    if (l->opcode == KV_DBSIZE) {
        struct buf body = {0};
        struct point at;
        kv_build_key(&body, key);
        place_of(p->context.by, key, &at);
        enum status st = resp_program_read_partition(p, &(struct command_op){.opcode = KV_TYPE, .body = &body}, &at);
        buf_deinit(&body);
        if (st != ST_OK) return st;
        l->count -= has_wanted_type(l);
    } else if (!kv_glob(l->pattern, key) || (l->opcode == KV_SCAN && !is_on_page(l, key))) {
        return ST_OK;
    }
    enum status st = resp_program_op(p, KV_TYPE, OP_READ, key, &unused);
    if (st != ST_OK || !has_wanted_type(l)) return st;
    l->count++;
    if (l->opcode != KV_DBSIZE) resp_put_bulk(&l->script->scratch, key);
    return ST_OK;
}

static enum status list_written(struct listing *l)
{
    struct resp_program *p = l->script->program;
    enum status st = ST_OK;
    for (struct row_node *n = row_tree_first(resp_program_written(p)); n != NULL && st == ST_OK; n = row_tree_next(n)) {
        if (get_u32(n->key.p) == p->table) st = list_written_key(l, bytes_of(n->key.p + 4, n->key.n - 4));
        if (st == ST_OK) st = data_yield(p->session, &p->err);
    }
    return st;
}

static enum status read_all_partitions(struct script *s, const struct command_op *op)
{
    struct resp_program *p = s->program;
    struct listing l = {.script = s, .opcode = op->opcode, .pattern = buf_view(op->body)};
    struct point at, end;
    buf_clear(&s->scratch);
    for (place_all(p->context.by, &at, &end); point_compare(&at, &end) < 0;) {
        enum status st = resp_program_read_partition(p, op, &at);
        struct reader r = reader_of(buf_view(&p->result));
        struct result part;
        if (st != ST_OK || resp_program_failed(r, &s->reply)) return st;
        result_next(&r, &part);
        if (part.tag == 'i') l.count += part.number;
        else list_committed(&l, &r, part.count);
        if (s->scratch.n <= p->door->config.keys_reply_max) continue;
        resp_put_errorf(&s->reply, "ERR too many keys: use SCAN");
        return ST_OK;
    }
    enum status st = list_written(&l);
    if (op->opcode == KV_DBSIZE) resp_put_int(&s->reply, l.count);
    else resp_put_array(&s->reply, (uint64_t)l.count);
    buf_put_bytes(&s->reply, buf_view(&s->scratch));
    return st;
}

static enum status put_scan_page(struct script *s, const struct command_op *op)
{
    struct reader body = reader_of(buf_view(op->body)), r = reader_of(buf_view(&s->program->result));
    struct listing l = {.script = s, .opcode = KV_SCAN, .from = reader_u64(&body)};
    reader_u64(&body); /* the count */
    l.type = reader_u8(&body);
    l.pattern = reader_bytes(&body, reader_left(&body));
    struct result part;
    char text[24];
    if (resp_program_failed(r, &s->reply)) return ST_OK;
    result_next(&r, &part); /* the array's head */
    result_next(&r, &part);
    bytes_to_u64(part.bytes, &l.to);
    result_next(&r, &part);
    buf_clear(&s->scratch);
    list_committed(&l, &r, part.count);
    enum status st = list_written(&l);
    resp_put_array(&s->reply, 2);
    resp_put_bulk(&s->reply, bytes_of(text, u64_to_text(cursor_of(l.from, l.to), text)));
    resp_put_array(&s->reply, (uint64_t)l.count);
    buf_put_bytes(&s->reply, buf_view(&s->scratch));
    return st;
}

static enum status call_on_all_keys(struct script *s, const struct command *command, const struct bytes *argv,
                                    size_t argc)
{
    struct resp_program *p = s->program;
    struct buf body = {0}, error = {0};
    struct command_op op = p->context;
    enum status st = ST_OK;
    op.body = &body;
    op.error = &error;
    if (command->build(argv, argc, &op) != ST_OK) {
        resp_put_error(&s->reply, buf_view(&error));
    } else if (op.opcode == KV_KEYS || op.opcode == KV_DBSIZE) {
        st = read_all_partitions(s, &op);
    } else if (op.opcode == KV_SCAN && !place_ordered(op.by)) {
        struct point at = point_of_slot((uint32_t)(get_u64(body.p) >> 48) % SLOTS);
        st = resp_program_read_partition(p, &op, &at);
        if (st == ST_OK) st = put_scan_page(s, &op);
    } else {
        resp_put_errorf(&s->reply, "ERR This Redis command is not allowed from script");
    }
    buf_deinit(&body);
    buf_deinit(&error);
    return st;
}

/* ---- redis.call ---- */

static bool would_block(const struct command *command, const struct bytes *argv, size_t argc)
{
    if (!(command->flags & COMMAND_STREAM_KEYS)) return command->flags & COMMAND_BLOCKING && command->key_first != 0;
    for (size_t i = 1; i < argc && !command_word(argv[i], "streams"); i++) {
        if (command_word(argv[i], "block")) return true;
        if (command_word(argv[i], "group")) i += 2;
    }
    return false;
}

static enum status run_command(struct script *s, const struct command *command, const struct bytes *argv, size_t argc)
{
    if (resp_command_has_effects(command) && s->flags & SCRIPT_READ_ONLY) {
        resp_put_errorf(&s->reply, "ERR Write commands are not allowed from read-only scripts.");
    } else if (would_block(command, argv, argc)) {
        if (command->flags & COMMAND_STREAM_KEYS)
            resp_put_errorf(&s->reply, "ERR %s command is not allowed with BLOCK option from scripts", command->name);
        else resp_put_errorf(&s->reply, "ERR This Redis command is not allowed from script");
    } else if (s->program->follows_writes && (command->scope == SCOPE_ALL || command->run == cmd_select)) {
        /* KEYS is cheaper without those writes, and another table may keep history. The batch commits them, and runs this script again. */
        return error_set(&s->program->err, ST_BUSY, "the script has to begin a transaction");
    } else if (command->scope == SCOPE_ALL) {
        return call_on_all_keys(s, command, argv, argc);
    } else if (command->scope != SCOPE_DOOR &&
               !(command->flags & (COMMAND_NO_SCRIPT | COMMAND_NO_KEY | COMMAND_NO_MULTI))) {
        return resp_program_command(s->program, command, argv, argc, &s->reply);
    } else if (command->in_script != NULL) {
        command->in_script(s, command, argv, argc);
    } else {
        resp_put_errorf(&s->reply, "ERR This Redis command is not allowed from script");
    }
    return ST_OK;
}

/* Leaves the reply in s->reply. */
static void execute(lua_State *lua, const struct bytes *argv, size_t argc)
{
    struct script *s = script_of(lua);
    struct resp_program *p = s->program;
    const struct command *command = resp_command_lookup(argv, argc, &s->reply);
    if (command == NULL) {
        bool known = memcmp(s->reply.p, "-ERR unknown", 12) != 0;
        buf_clear(&s->reply);
        resp_put_errorf(&s->reply, known ? "ERR Wrong number of args calling Redis command from script"
                                         : "ERR Unknown Redis command called from script");
        return;
    }
    uint8_t client_proto = p->proto;
    uint64_t began_ns = env_now_ns(p->door->env);
    p->proto = s->proto;
    s->has_read = s->has_read || command->flags & COMMAND_READONLY;
    s->failure = run_command(s, command, argv, argc);
    p->proto = client_proto;
    uint64_t took_ns = env_now_ns(p->door->env) - began_ns;
    s->waited_ns += took_ns - MIN(took_ns, CALL_NS_MAX);
    if (s->failure != ST_OK) script_end(lua, "");
    resp_stats_scripted(p->door, p->context.database, command, argv, argc, buf_view(&s->reply));
}

/* Returns the error, or NULL. */
static const char *gather_arguments(lua_State *lua, struct buf *arguments)
{
    buf_clear(arguments);
    for (int i = 1; i <= lua_gettop(lua); i++) {
        char text[KV_SCORE_TEXT_MAX];
        if (lua_type(lua, i) == LUA_TNUMBER) { /* Lua's own text has only 14 digits */
            script_push_bytes(lua, kv_score_text(lua_tonumber(lua, i), text));
            lua_replace(lua, i);
        }
        if (lua_type(lua, i) != LUA_TSTRING) return "ERR Lua redis lib command arguments must be strings or integers";
        struct bytes argument = script_check_bytes(lua, i);
        buf_put(arguments, &argument, sizeof argument);
    }
    return arguments->n == 0 ? "ERR Please specify at least one argument for this redis lib call" : NULL;
}

static int redis_pcall(lua_State *lua)
{
    struct script *s = script_of(lua);
    script_tick(lua);
    ASSERT(s->registering == NULL);
    const char *error = gather_arguments(lua, &s->arguments);
    const struct bytes *argv = (const void *)s->arguments.p;
    size_t argc = s->arguments.n / sizeof *argv, bytes = 0;
    for (size_t i = 0; i < argc; i++) bytes += argv[i].n; /* one string may be given many times */
    script_check_size(lua, bytes);
    buf_clear(&s->reply);
    if (error != NULL) resp_put_errorf(&s->reply, "%s", error);
    else execute(lua, argv, argc);
    struct reader reply = reader_of(buf_view(&s->reply));
    lua_settop(lua, 0); /* the arguments may have filled the stack */
    script_push_reply(lua, &reply);
    return 1;
}

static int redis_call(lua_State *lua)
{
    redis_pcall(lua);
    return script_of(lua)->reply.p[0] == '-' ? lua_error(lua) : 1;
}

/* ---- the rest ---- */

static int fail(lua_State *lua, const char *text)
{
    script_push_error(lua, bytes_str(text));
    return lua_error(lua);
}

static int redis_error_reply(lua_State *lua)
{
    if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING) {
        script_push_error(lua, BYTES_LIT("ERR wrong number or type of arguments"));
        return 1;
    }
    const char *text = lua_tostring(lua, 1);
    text += text[0] == '-';
    lua_pushfstring(lua, "%s%s", strchr(text, ' ') == NULL ? "ERR " : "", text); /* the first word is the code */
    script_push_error(lua, script_check_bytes(lua, -1));
    return 1;
}

static int redis_status_reply(lua_State *lua)
{
    if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING) return redis_error_reply(lua);
    lua_createtable(lua, 0, 1);
    lua_pushvalue(lua, 1);
    lua_setfield(lua, -2, "ok");
    return 1;
}

static int redis_sha1hex(lua_State *lua)
{
    char sha[SCRIPT_SHA_TEXT + 1];
    if (lua_gettop(lua) != 1) return fail(lua, "ERR wrong number of arguments");
    script_tick(lua);
    script_sha(script_check_bytes(lua, 1), sha);
    lua_pushstring(lua, sha);
    return 1;
}

static int redis_log(lua_State *lua)
{
    static const enum diag_level levels[] = {DIAG_DEBUG, DIAG_DEBUG, DIAG_INFO, DIAG_WARN};
    struct buf *text = &script_of(lua)->scratch;
    char quoted[KEY_TEXT_MAX(LOG_BYTES_MAX)];
    if (lua_gettop(lua) < 2) return fail(lua, "ERR redis.log() requires two arguments or more.");
    if (!lua_isnumber(lua, 1)) return fail(lua, "ERR First argument must be a number (log level).");
    int64_t level = script_integer(lua_tonumber(lua, 1));
    if (level < 0 || level >= (int64_t)ARRAY_COUNT(levels)) return fail(lua, "ERR Invalid debug level.");
    const struct script_call *library = script_of(lua)->registering;
    if (library != NULL && library->out_entries == NULL) return 0; /* FUNCTION LOAD has logged this */
    buf_clear(text);
    for (int i = 2; i <= lua_gettop(lua) && text->n < LOG_BYTES_MAX; i++)
        if (lua_isstring(lua, i)) buf_printf(text, "%s%.*s", i != 2 ? " " : "", LOG_BYTES_MAX, lua_tostring(lua, i));
    key_show(bytes_of(text->p, MIN(text->n, LOG_BYTES_MAX)), quoted);
    diag(levels[level], "script.log text=%s", quoted);
    return 0;
}

static int redis_setresp(lua_State *lua)
{
    if (lua_gettop(lua) != 1) return fail(lua, "ERR redis.setresp() requires one argument.");
    lua_Number version = lua_tonumber(lua, 1);
    if (version != 2 && version != 3) return fail(lua, "ERR RESP version must be 2 or 3.");
    script_of(lua)->proto = (uint8_t)version;
    return 0;
}

/* Effects are what is replicated in any case. */
static int redis_replicate_commands(lua_State *lua)
{
    lua_pushboolean(lua, 1);
    return 1;
}

enum { REPL_NONE, REPL_AOF, REPL_REPLICA, REPL_ALL };

static int redis_set_repl(lua_State *lua)
{
    if (lua_tonumber(lua, 1) == REPL_ALL) return 0;
    return fail(
        lua, "ERR Invalid replication flags: every write is logged and replicated, so only redis.REPL_ALL is possible");
}

void script_open_redis(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"call", redis_call},
                                         {"pcall", redis_pcall},
                                         {"error_reply", redis_error_reply},
                                         {"status_reply", redis_status_reply},
                                         {"sha1hex", redis_sha1hex},
                                         {"log", redis_log},
                                         {"setresp", redis_setresp},
                                         {"replicate_commands", redis_replicate_commands},
                                         {"set_repl", redis_set_repl},
                                         {NULL, NULL}};
    static const struct {
        const char *name;
        int value;
    } numbers[] = {{"LOG_DEBUG", 0},
                   {"LOG_VERBOSE", 1},
                   {"LOG_NOTICE", 2},
                   {"LOG_WARNING", 3},
                   {"REPL_NONE", REPL_NONE},
                   {"REPL_AOF", REPL_AOF},
                   {"REPL_ALL", REPL_ALL},
                   {"REPL_SLAVE", REPL_REPLICA},
                   {"REPL_REPLICA", REPL_REPLICA},
                   {"REDIS_VERSION_NUM", 0x07000f}};
    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        lua_pushinteger(lua, numbers[i].value);
        lua_setfield(lua, -2, numbers[i].name);
    }
    lua_pushliteral(lua, RESP_VERSION);
    lua_setfield(lua, -2, "REDIS_VERSION");
}
