/* script_run.c - one run of a script: interpreters, their budgets, and errors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A script waits for its calls inside its interpreter, so a shard has as many interpreters as it has scripts under way. Idle ones are
 * kept with the functions that they have compiled. */
#include "base/mem.h"
#include "base/mutation.h"
#include "env/fiber_pages.h"
#include "wire/resp/script/script_internal.h"
#include "wire/resp/tracking/tracking.h"

#define IDLE_MAX          64u
#define IDLE_MEMORY_MAX   (4u << 20) /* an interpreter that holds more after a run is not kept */
#define TICK_INSTRUCTIONS 200
#define TICK_ALLOCATED    (1u << 20)
#define FREES_PER_YIELD   16384u
#define COMPILE_PIECE     128u         /* bytes of text between two looks at the clock */
#define LOOP_LIBRARY_MAX  (256u << 10) /* bytes; a library that handles more runs on a worker */
#define INSTRUCTION_NS    2 /* the least that one counts for: the simulator's clock stands still while code runs */

#define OUT_OF_TIME       "the script ran for longer than it may"
#define LOAD_OUT_OF_TIME  "FUNCTION LOAD timeout: the library's code ran for longer than a script may"
#define OUT_OF_MEMORY     "the script needs more memory than it may have"

/* ---- budgets ---- */

static void on_count(lua_State *lua, lua_Debug *unused) { script_tick(lua); }

static void tick_every(struct script *s, int instructions)
{
    lua_sethook(s->lua, on_count, LUA_MASKCOUNT, instructions);
}

int script_end(lua_State *lua, const char *why)
{
    struct script *s = script_of(lua);
    if (s->ended_by == NULL) s->ended_by = why;
    tick_every(s, 1); /* whatever catches this error raises it again */
    lua_pushnil(lua);
    return lua_error(lua);
}

void script_check_size(lua_State *lua, size_t bytes)
{
    if (bytes > SCRIPT_MEMORY_MAX) script_end(lua, OUT_OF_MEMORY);
}

/* Ticks come far more often than this, so the rest of a longer gap was a pause of the node. */
#define TICK_GAP_NS_MAX (500 * NS_PER_MS)

static uint64_t time_used_ns(struct script *s)
{
    uint64_t passed_ns = env_now_ns(s->program->door->env) - s->began_ns - s->waited_ns;
    s->used_ns = MIN(passed_ns, s->used_ns + TICK_GAP_NS_MAX);
    s->waited_ns += passed_ns - s->used_ns;
    return s->used_ns;
}

void script_tick(lua_State *lua)
{
    struct script *s = script_of(lua);
    struct resp_program *p = s->program;
    if (!s->limited) return;
    if (s->ended_by != NULL) script_end(lua, s->ended_by);
    if (s->allocated > TICK_ALLOCATED) tick_every(s, TICK_INSTRUCTIONS);
    s->allocated = 0;
    s->ticks++;
    uint64_t used_ns = MAX(time_used_ns(s), s->ticks * TICK_INSTRUCTIONS * INSTRUCTION_NS);
    if (used_ns > p->door->config.script_ns) script_end(lua, s->registering != NULL ? LOAD_OUT_OF_TIME : OUT_OF_TIME);
    s->failure = data_yield(p->session, &p->err);
    if (s->failure != ST_OK) script_end(lua, "");
}

/* cjson would leak its buffer if an allocation failed, but frees it when it finds a syntax error. So the allocation is
 * granted, and the rest of the input is erased. Nothing can see that: the script ends, and its interpreter is closed.
 * This may run on a worker, so it leaves the shard's count and ended_by to script_call_library. */
static void *allocate_for_library(struct script *s, void *block, size_t old_size, size_t size)
{
    s->memory += size - old_size;
    if (s->memory > s->library_memory_max && s->library_memory_max != 0) {
        s->library_memory_max = 0;
        if (s->library_input.n != 0) memset((void *)s->library_input.p, 0, s->library_input.n);
    }
    if (size != 0) return mem_realloc(block, size);
    mem_free(block);
    return NULL;
}

struct library_call {
    lua_State *lua;
    int failed;
};

static void run_library(void *ctx)
{
    struct library_call *call = ctx;
    call->failed = lua_pcall(call->lua, lua_gettop(call->lua) - 1, LUA_MULTRET, 0);
}

int script_call_library(lua_State *lua, struct bytes input, size_t bytes)
{
    struct script *s = script_of(lua);
    struct library_call call = {.lua = lua};
    if (!s->limited) {
        run_library(&call);
        return call.failed != 0 ? lua_error(lua) : lua_gettop(lua);
    }
    /* The shard's count includes all that the call may take, as other scripts run meanwhile. */
    size_t before = s->memory, shard_left = SCRIPT_SHARD_MEMORY_MAX - MIN(s->all->memory, SCRIPT_SHARD_MEMORY_MAX);
    size_t reserved = MIN(MIN(SCRIPT_MEMORY_MAX - MIN(before, SCRIPT_MEMORY_MAX), shard_left),
                          64 * bytes + before + (1u << 20));
    s->all->memory += reserved;
    s->library_memory_max = before + reserved;
    s->library_input = input;
    s->in_library = true;
    if (bytes <= LOOP_LIBRARY_MAX) run_library(&call);
    else s->failure = data_offload(s->program->session, run_library, &call, &s->program->err);
    s->in_library = false;
    s->all->memory += s->memory - before - reserved;
    if (s->library_memory_max == 0) return script_end(lua, OUT_OF_MEMORY);
    if (s->failure != ST_OK) return script_end(lua, "");
    if (bytes > SCRIPT_SHORT_TEXT_MAX) script_tick(lua);
    if (call.failed == 0) return lua_gettop(lua);
    luaL_where(lua, 1); /* the library has seen a C function as its caller */
    lua_insert(lua, -2);
    lua_concat(lua, 2);
    return lua_error(lua);
}

/* Lua fills a large block, and frees all its objects, without calling a hook. So the allocator yields, which is safe as no
 * other fiber uses this interpreter. */
static void *allocate(void *ctx, void *block, size_t old_size, size_t size)
{
    struct script *s = ctx;
    if (s->in_library) return allocate_for_library(s, block, old_size, size);
    if (size > old_size && s->limited) {
        size_t more = size - old_size;
        bool fits = more <= SCRIPT_MEMORY_MAX && s->memory + more <= SCRIPT_MEMORY_MAX &&
                    s->all->memory + more <= SCRIPT_SHARD_MEMORY_MAX;
        if (!fits && s->ended_by == NULL) s->ended_by = OUT_OF_MEMORY;
        s->allocated += more;
        if (!fits || s->allocated > TICK_ALLOCATED) tick_every(s, 1); /* few instructions can allocate much */
        if (!fits) return NULL;
    }
    s->memory += size - old_size;
    s->all->memory += size - old_size;
    if (size == 0) {
        mem_free(block);
        if (++s->frees % FREES_PER_YIELD == 0 && (s->limited || s->closing) && fiber_current() != NULL) fiber_yield();
        return NULL;
    }
    block = mem_realloc(block, size);
    if (size > old_size && s->limited) fiber_touch_pages((uint8_t *)block + old_size, size - old_size);
    return block;
}

/* ---- interpreters ---- */

void script_free(struct script *s)
{
    lua_close(s->lua);
    buf_deinit(&s->arguments);
    buf_deinit(&s->reply);
    buf_deinit(&s->scratch);
    mem_free(s);
}

static struct script *script_take(struct resp_door *d)
{
    struct resp_scripts *all = script_all(d);
    struct link *idle = list_pop_front(&all->idle);
    if (idle != NULL) {
        all->idle_count--;
        return CONTAINER_OF(idle, struct script, link);
    }
    struct script *s = mem_zalloc(sizeof *s);
    s->all = all;
    s->lua = lua_newstate(allocate, s);
    int failed = lua_cpcall(s->lua, script_open_sandbox, NULL);
    ASSERT(failed == 0);
    return s;
}

static void script_give(struct script *s)
{
    size_t held = s->memory + s->arguments.cap + s->reply.cap + s->scratch.cap;
    if (s->ended_by != NULL || held > IDLE_MEMORY_MAX || s->all->idle_count == IDLE_MAX) {
        s->closing = true;
        script_free(s);
        return;
    }
    lua_settop(s->lua, 0);
    list_push_front(&s->all->idle, &s->link);
    s->all->idle_count++;
}

/* ---- compiling ---- */

/* Lua's compiler takes quadratic time for a chain of `or`s, and has no hook. But it asks for its text piece by piece. */
struct compilation {
    struct resp_door *door;
    struct bytes rest;
    uint64_t deadline_ns;
    bool late;
};

static const char *next_piece(lua_State *lua, void *ctx, size_t *out_size)
{
    struct compilation *c = ctx;
    if (fiber_current() != NULL) fiber_yield();
    c->late = c->late || env_now_ns(c->door->env) > c->deadline_ns;
    const char *piece = (const char *)c->rest.p;
    *out_size = c->late ? 0 : MIN(c->rest.n, COMPILE_PIECE);
    c->rest = bytes_of(c->rest.p + *out_size, c->rest.n - *out_size);
    return piece;
}

int script_load(struct script *s, struct resp_door *d, struct bytes text, const char *name)
{
    if (text.n <= SCRIPT_SHORT_TEXT_MAX) return luaL_loadbuffer(s->lua, (const char *)text.p, text.n, name);
    struct compilation c = {.door = d, .rest = text, .deadline_ns = env_now_ns(d->env) + d->config.script_ns};
    int failed = lua_load(s->lua, next_piece, &c, name);
    if (!c.late) return failed;
    lua_pop(s->lua, 1); /* what came of the text's beginning */
    lua_pushliteral(s->lua, "it takes longer to compile than a script may run");
    return LUA_ERRSYNTAX;
}

struct bytes script_next_word(struct bytes *text, uint8_t separator)
{
    const uint8_t *end = text->n != 0 ? memchr(text->p, separator, text->n) : NULL;
    struct bytes word = bytes_of(text->p, end != NULL ? (size_t)(end - text->p) : text->n);
    *text = bytes_of(text->p + word.n + (end != NULL), text->n - word.n - (end != NULL));
    return word;
}

static const char *const flag_names[] = {"no-writes", "no-cluster", "allow-oom", "allow-stale",
                                         "allow-cross-slot-keys"};

unsigned script_flag_named(struct bytes name)
{
    for (size_t bit = 0; bit < ARRAY_COUNT(flag_names); bit++)
        if (bytes_equal(name, bytes_str(flag_names[bit]))) return 1u << bit;
    return 0;
}

const char *script_flag_name(unsigned flag) { return flag_names[__builtin_ctz(flag)]; }

static bool parse_flags(struct bytes list, unsigned *flags, struct buf *out)
{
    while (list.n != 0) {
        struct bytes flag = script_next_word(&list, ',');
        *flags |= script_flag_named(flag);
        if (script_flag_named(flag) == 0) {
            resp_put_errorf(out, "ERR Unexpected flag in script shebang: %.*s", (int)MIN(flag.n, 128),
                            (const char *)flag.p);
            return false;
        }
    }
    return true;
}

/* Takes a first line such as "#!lua flags=no-writes" off the text, all but its newline. False: the error is in out. */
static bool parse_shebang(struct bytes *text, unsigned *flags, struct buf *out)
{
    if (text->n < 2 || memcmp(text->p, "#!", 2) != 0) return true;
    struct bytes rest = *text, line = script_next_word(&rest, '\n');
    if (line.n == text->n) {
        resp_put_errorf(out, "ERR Invalid script shebang");
        return false;
    }
    *text = bytes_of(text->p + line.n, text->n - line.n);
    struct bytes engine = script_next_word(&line, ' ');
    if (!bytes_equal(engine, BYTES_LIT("#!lua"))) {
        resp_put_errorf(out, "ERR Unexpected engine in script shebang: %.*s", (int)MIN(engine.n, 128),
                        (const char *)engine.p);
        return false;
    }
    while (line.n != 0) {
        struct bytes option = script_next_word(&line, ' '), value = option;
        if (option.n == 0) continue;
        if (!bytes_equal(script_next_word(&value, '='), BYTES_LIT("flags"))) {
            resp_put_errorf(out, "ERR Unknown lua shebang option: %.*s", (int)MIN(option.n, 128),
                            (const char *)option.p);
            return false;
        }
        if (!parse_flags(value, flags, out)) return false;
    }
    return true;
}

static const char *chunk_name(const struct script_call *call)
{
    return call->is_library ? "@user_function" : "@user_script";
}

/* Leaves the script's function on the stack, and sets s->flags. False: the error is in out. */
static bool push_function(struct script *s, struct resp_door *d, const struct script_call *call, struct buf *out)
{
    lua_State *lua = s->lua;
    struct bytes sha = call->sha, text = call->text, name;
    s->flags = call->flags;
    if (text.n > SCRIPT_TEXT_MAX) {
        resp_put_errorf(out, "ERR a script may have at most %u bytes", SCRIPT_TEXT_MAX);
        return false;
    }
    if (!(call->is_library ? function_take_shebang(&text, &name, out) : parse_shebang(&text, &s->flags, out)))
        return false;
    script_push_bytes(lua, sha);
    lua_rawget(lua, LUA_REGISTRYINDEX);
    if (lua_isfunction(lua, -1)) return true;
    lua_pop(lua, 1);
    bool bytecode = text.n != 0 && text.p[0] == LUA_SIGNATURE[0];
    if (bytecode || script_load(s, d, text, chunk_name(call)) != 0) {
        resp_put_errorf(out, "ERR Error compiling %s: %s", call->is_library ? "function" : "script (new function)",
                        bytecode ? "bytecode is not allowed" : lua_tostring(lua, -1));
        return false;
    }
    script_push_bytes(lua, sha);
    lua_pushvalue(lua, -2);
    lua_rawset(lua, LUA_REGISTRYINDEX);
    return true;
}

bool script_compiles(struct resp_door *d, struct bytes sha, struct bytes text, struct buf *out)
{
    struct script *s = script_take(d);
    bool compiles = push_function(s, d, &(struct script_call){sha, text}, out);
    script_give(s);
    return compiles;
}

/* ---- running ---- */

static void push_array(lua_State *lua, const struct bytes *values, size_t count)
{
    lua_createtable(lua, (int)count, 0);
    for (size_t i = 0; i < count; i++) {
        script_push_bytes(lua, values[i]);
        lua_rawseti(lua, -2, (int)i + 1);
    }
}

/* Runs where an error was raised: notes the script's line. */
static int note_error(lua_State *lua)
{
    lua_Debug frame;
    for (int level = 1; level < 4 && lua_getstack(lua, level, &frame) && lua_getinfo(lua, "l", &frame); level++) {
        script_of(lua)->error_line = frame.currentline;
        if (frame.currentline > 0) break;
    }
    return 1;
}

/* Arguments: the script's function, the call, where the reply goes. */
static int run_protected(lua_State *lua)
{
    const struct script_call *call = lua_touserdata(lua, 2);
    struct buf *out = lua_touserdata(lua, 3);
    lua_settop(lua, 1);
    if (call->is_library) function_open_library(lua, call);
    if (call->out_entries != NULL) return 0;
    push_array(lua, call->keys, call->key_count);
    push_array(lua, call->keys + call->key_count, call->argument_count);
    if (!call->is_library) {
        script_set_global(lua, "ARGV");
        script_set_global(lua, "KEYS");
    }
    lua_call(lua, lua_gettop(lua) - 1, 1);
    script_put_value(lua, script_of(lua)->program->proto, out);
    return 0;
}

/* The error is on top of the stack. */
static void put_error(struct script *s, const struct script_call *call, struct buf *out)
{
    struct bytes name = call->is_library ? call->function : call->sha;
    lua_State *lua = s->lua;
    bool table = lua_istable(lua, -1);
    if (table) {
        lua_pushliteral(lua, "err");
        lua_rawget(lua, -2);
    }
    const char *text = lua_tostring(lua, -1);
    if (!table && text != NULL && strstr(text, "stack overflow") != NULL) {
        s->ended_by = "stack overflow: the script's calls are nested too deeply";
        return;
    }
    buf_clear(&s->scratch);
    if (call->out_entries != NULL) buf_printf(&s->scratch, "ERR Error registering functions: ");
    buf_printf(&s->scratch, "%s%s", table && text != NULL ? "" : "ERR ", text != NULL ? text : "unknown error");
    if (call->out_entries == NULL)
        buf_printf(&s->scratch, " script: %.*s, on %s:%d.", (int)name.n, (const char *)name.p, chunk_name(call),
                   s->error_line);
    resp_put_error(out, buf_view(&s->scratch));
}

static void begin(struct script *s, struct resp_program *p)
{
    s->program = p;
    s->proto = 2;
    s->began_ns = env_now_ns(p->door->env);
    s->began_wall_us = s->used_ns = 0;
    s->waited_ns = s->ticks = s->allocated = 0;
    s->error_line = 0;
    s->has_read = false;
    rng_init(&s->rng, env_random_u64(p->door->env));
    list_push_back(&s->all->running, &s->link);
    tick_every(s, TICK_INSTRUCTIONS);
}

/* Also after an error, as the writes before that stay. Returns what lua_pcall does. */
static int check_library(struct script *s)
{
    lua_pushcfunction(s->lua, function_check_state); /* it allocates, which must not fail outside lua_pcall */
    s->limited = true;
    int failed = lua_pcall(s->lua, 0, 0, 0);
    s->limited = false;
    return failed;
}

/* The function is on the stack. As in Redis, what a script wrote before it raised an error stays. One that is stopped ends its
 * transaction. */
static enum status execute(struct script *s, struct resp_program *p, const struct script_call *call, struct buf *out)
{
    lua_State *lua = s->lua;
    const struct resp_program before = *p;
    size_t reply_at = out->n;
    begin(s, p);
    lua_pushcfunction(lua, note_error);
    lua_pushcfunction(lua, run_protected);
    lua_pushvalue(lua, 1);
    lua_pushlightuserdata(lua, (void *)call);
    lua_pushlightuserdata(lua, out);
    s->limited = true;
    int failed = lua_pcall(lua, 3, 0, 2);
    s->limited = false;
    if (call->is_library && s->ended_by == NULL && check_library(s) != 0) failed = LUA_ERRRUN;
    if (s->registering != NULL) function_end_registering(lua);
    link_remove(&s->link);
    p->table = before.table; /* SELECT holds for the script alone */
    p->context = before.context;
    if (s->has_read) tracking_note_declared(p, call->keys, call->key_count);
    if (failed != 0) out->n = reply_at;
    if (failed != 0 && s->ended_by == NULL) put_error(s, call, out);
    if (s->ended_by == NULL || s->failure != ST_OK) return s->failure;
    if (!MUTATION("stopped_script_has_effects")) return error_set(&p->err, ST_DENIED, "%s", s->ended_by);
    resp_put_status(out, true, ST_DENIED, s->ended_by);
    return ST_OK;
}

enum status script_execute(struct resp_program *p, const struct script_call *call, struct buf *out)
{
    /* Scripts on a hot key queue up here, before they hold an interpreter. */
    enum status st = call->key_count != 0 ? data_run_lock(p->session, p->table, call->keys, call->key_count, &p->err)
                                          : ST_OK;
    if (st != ST_OK) return st;
    struct script *s = script_take(p->door);
    if (push_function(s, p->door, call, out)) {
        if (s->flags & SCRIPT_NO_CLUSTER && p->context.cluster)
            resp_put_errorf(out, "ERR Can not run script on cluster, 'no-cluster' flag is set.");
        else st = execute(s, p, call, out);
    }
    script_give(s);
    return st;
}
