/* function_library.c - runs the code of a library, which registers its functions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The code runs before every call; function_state.c says why, and why no client can tell. */
#include <ctype.h>

#include "wire/resp/script/function_store.h"
#include "wire/resp/script/script_internal.h"

#define REGISTERED "registered" /* in the registry: the callbacks by name */
#define NAME_RULE  "names can only contain letters, numbers, or underscores(_) and must be at least one character long"

static bool is_name(struct bytes name)
{
    for (size_t i = 0; i < name.n; i++)
        if (!isalnum(name.p[i]) && name.p[i] != '_') return false;
    return name.n != 0;
}

static bool refuse(struct buf *out, const char *before, struct bytes word, const char *after)
{
    resp_put_errorf(out, "ERR %s%.*s%s", before, (int)MIN(word.n, 128), word.n != 0 ? (const char *)word.p : "", after);
    return false;
}

bool function_take_shebang(struct bytes *code, struct bytes *out_name, struct buf *out)
{
    const struct bytes none = {0};
    if (code->n < 2 || memcmp(code->p, "#!", 2) != 0) return refuse(out, "Missing library metadata", none, "");
    struct bytes rest = *code, line = script_next_word(&rest, '\n'), name = {0};
    if (line.n == code->n) return refuse(out, "Invalid library metadata", none, "");
    *code = bytes_of(code->p + line.n, code->n - line.n);
    line = bytes_of(line.p + 2, line.n - 2 - (line.p[line.n - 1] == '\r'));
    struct bytes engine = script_next_word(&line, ' ');
    while (line.n != 0) {
        struct bytes option = script_next_word(&line, ' '), value = option;
        if (option.n == 0) continue;
        if (!bytes_equal_nocase(script_next_word(&value, '='), "name"))
            return refuse(out, "Invalid metadata value given: ", option, "");
        if (name.p != NULL)
            return refuse(out, "Invalid metadata value, name argument was given multiple times", none, "");
        name = value;
    }
    if (name.p == NULL) return refuse(out, "Library name was not given", none, "");
    if (name.n >= 2 && (name.p[0] == '"' || name.p[0] == '\'') && name.p[name.n - 1] == name.p[0])
        name = bytes_of(name.p + 1, name.n - 2);
    if (!is_name(name)) return refuse(out, "Library " NAME_RULE, none, "");
    if (!bytes_equal_nocase(engine, "lua")) return refuse(out, "Engine '", engine, "' not found");
    *out_name = name;
    return true;
}

static int fail(lua_State *lua, const char *text)
{
    lua_pushfstring(lua, "ERR %s", text);
    script_push_error(lua, script_check_bytes(lua, -1));
    return lua_error(lua);
}

enum { AT_NAME = 1, AT_CALLBACK, AT_DESCRIPTION, AT_FLAGS }; /* on the stack */

/* Replaces the table of named arguments by its members. */
static void spread_arguments(lua_State *lua)
{
    static const char *const names[] = {"function_name", "callback", "description", "flags"};
    if (!lua_istable(lua, 1))
        fail(lua, "calling redis.register_function with a single argument is only applicable to Lua table "
                  "(representing named arguments).");
    lua_settop(lua, 1 + AT_FLAGS);
    for (lua_pushnil(lua); lua_next(lua, 1) != 0;) {
        int i = 0;
        if (lua_type(lua, -2) != LUA_TSTRING) fail(lua, "unknown argument given to redis.register_function");
        while (i < AT_FLAGS && !bytes_equal_nocase(script_check_bytes(lua, -2), names[i])) i++;
        if (i == AT_FLAGS) fail(lua, "unknown argument given to redis.register_function");
        lua_replace(lua, 2 + i);
    }
    lua_remove(lua, 1);
    if (lua_isnil(lua, AT_NAME)) fail(lua, "redis.register_function must get a function name argument");
    if (!lua_isstring(lua, AT_NAME))
        fail(lua, "function_name argument given to redis.register_function must be a string");
    if (lua_isnil(lua, AT_CALLBACK)) fail(lua, "redis.register_function must get a callback argument");
    if (!lua_isfunction(lua, AT_CALLBACK))
        fail(lua, "callback argument given to redis.register_function must be a function");
}

static uint8_t take_flags(lua_State *lua)
{
    unsigned flags = 0;
    if (lua_isnil(lua, AT_FLAGS)) return 0;
    if (!lua_istable(lua, AT_FLAGS))
        fail(lua, "flags argument to redis.register_function must be a table representing function flags");
    for (int i = 1; lua_rawgeti(lua, AT_FLAGS, i), !lua_isnil(lua, -1); i++) {
        unsigned flag = lua_isstring(lua, -1) ? script_flag_named(script_check_bytes(lua, -1)) : 0;
        if (flag == 0) fail(lua, "unknown flag given");
        flags |= flag;
        lua_pop(lua, 1);
        script_tick(lua);
    }
    return (uint8_t)flags;
}

int function_register(lua_State *lua)
{
    const struct script_call *call = script_of(lua)->registering;
    if (call == NULL) return fail(lua, "redis.register_function can only be called on FUNCTION LOAD command");
    if (lua_gettop(lua) < 1 || lua_gettop(lua) > 2)
        return fail(lua, "wrong number of arguments to redis.register_function");
    if (lua_gettop(lua) == 1) spread_arguments(lua);
    lua_settop(lua, AT_FLAGS);
    if (!lua_isstring(lua, AT_NAME)) return fail(lua, "first argument to redis.register_function must be a string");
    if (!lua_isfunction(lua, AT_CALLBACK))
        return fail(lua, "second argument to redis.register_function must be a function");
    struct function_entry entry = {script_check_bytes(lua, AT_NAME), take_flags(lua), !lua_isnil(lua, AT_DESCRIPTION)};
    if (entry.has_description && !lua_isstring(lua, AT_DESCRIPTION))
        return fail(lua, "description argument given to redis.register_function must be a string");
    if (entry.has_description) entry.description = script_check_bytes(lua, AT_DESCRIPTION);
    size_t listed = call->out_entries != NULL ? call->out_entries->n : 0;
    if (listed + entry.name.n + entry.description.n > FUNCTION_LIST_BYTES_MAX) return fail(lua, FUNCTION_LIST_FULL);
    if (!is_name(entry.name)) return fail(lua, "Library " NAME_RULE);
    lua_getfield(lua, LUA_REGISTRYINDEX, REGISTERED);
    lua_pushvalue(lua, AT_NAME);
    lua_rawget(lua, -2);
    if (!lua_isnil(lua, -1)) return fail(lua, "Function already exists in the library");
    lua_pushvalue(lua, AT_NAME);
    lua_pushvalue(lua, AT_CALLBACK);
    lua_rawset(lua, -4);
    if (call->out_entries != NULL) function_put_entry(call->out_entries, &entry);
    return 0;
}

void function_end_registering(lua_State *lua)
{
    script_of(lua)->registering = NULL;
    script_show_globals(lua, GLOBALS_OF_SCRIPTS);
}

void function_open_library(lua_State *lua, const struct script_call *call)
{
    lua_pushnil(lua);
    script_set_global(lua, "KEYS");
    lua_pushnil(lua);
    script_set_global(lua, "ARGV");
    lua_newtable(lua);
    lua_setfield(lua, LUA_REGISTRYINDEX, REGISTERED);
    script_of(lua)->registering = call;
    script_show_globals(lua, GLOBALS_OF_LIBRARIES);
    lua_call(lua, 0, 0);
    function_end_registering(lua);
    lua_getfield(lua, LUA_REGISTRYINDEX, REGISTERED);
    script_push_bytes(lua, call->function);
    lua_rawget(lua, -2);
    lua_remove(lua, -2);
    if (call->out_entries != NULL) return;
    if (lua_isnil(lua, -1)) fail(lua, "the library must register the same functions each time that its code runs");
    lua_pushcfunction(lua, function_save_state);
    lua_pushvalue(lua, -2);
    lua_call(lua, 1, 0);
}
