/* script_sandbox.c - the globals that a script sees.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The global table and each library are empty tables that pass reads on to a hidden one, and refuse writes. Functions that would
 * write past that, load code, reach the operating system, or work for long without a look at the budgets are left out or wrapped. */
#include "wire/resp/script/script_internal.h"

#include <lua-bitop.h>
#include <lua-cjson.h>
#include <lualib.h>
#include <math.h>

#define GLOBALS          "globals"         /* in the registry: the hidden table */
#define LIBRARY_GLOBALS  "library globals" /* … and the one that a library's code sees */
#define READ_ONLY        "Attempt to modify a readonly table"
#define WALK_TICK_MIN    4096                     /* elements */
#define ARRAY_LENGTH_MAX (SCRIPT_MEMORY_MAX / 16) /* more elements would not fit the memory of a script */
#define TICK_COMPARISONS 64
#define JSON_BYTES_MAX   (64u << 20)

static int refuse_write(lua_State *lua) { return luaL_error(lua, READ_ONLY); }

static int refuse_read(lua_State *lua)
{
    return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'", luaL_checkstring(lua, 2));
}

/* Makes the table at `index` a read-only view of the one on top of the stack, which is popped. */
static void protect(lua_State *lua, int index)
{
    lua_newtable(lua);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, "__index");
    lua_pushcfunction(lua, refuse_write);
    lua_setfield(lua, -2, "__newindex");
    lua_pushvalue(lua, index); /* what getmetatable returns */
    lua_setfield(lua, -2, "__metatable");
    lua_setmetatable(lua, index);
}

/* Calls the wrapped function, the closure's upvalue, with the same arguments. */
static int call_wrapped(lua_State *lua)
{
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    lua_call(lua, lua_gettop(lua) - 1, LUA_MULTRET);
    return lua_gettop(lua);
}

/* Wraps a function of the table on top of the stack. */
static void wrap(lua_State *lua, const char *name, lua_CFunction wrapper)
{
    lua_getfield(lua, -1, name);
    lua_pushcclosure(lua, wrapper, 1);
    lua_setfield(lua, -2, name);
}

static void set_function(lua_State *lua, const char *name, lua_CFunction function)
{
    lua_pushcfunction(lua, function);
    lua_setfield(lua, -2, name);
}

/* ---- wrappers ---- */

/* rawset, setmetatable. */
static int write_unless_protected(lua_State *lua)
{
    if (lua_istable(lua, 1) && luaL_getmetafield(lua, 1, "__newindex")) {
        if (lua_tocfunction(lua, -1) == refuse_write) {
            lua_pushliteral(lua, READ_ONLY);
            return lua_error(lua);
        }
        lua_pop(lua, 1);
    }
    return call_wrapped(lua);
}

/* For functions that visit every index up to a table's length. A few keys far apart can make that length enormous. */
static int walk_array(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    size_t length = lua_objlen(lua, 1);
    luaL_argcheck(lua, length <= ARRAY_LENGTH_MAX, 1, "the array is too long");
    if (length >= WALK_TICK_MIN) script_tick(lua);
    return write_unless_protected(lua);
}

/* Lua moves every index between the position and the end, however few of them are in use. */
static int table_insert(lua_State *lua)
{
    if (lua_gettop(lua) != 3) return write_unless_protected(lua);
    luaL_argcheck(lua, luaL_checkint(lua, 2) >= -WALK_TICK_MIN, 2, "position out of bounds");
    return walk_array(lua);
}

/* The upvalue is the script's comparison, or nil. */
static int compare_and_tick(lua_State *lua)
{
    if (++script_of(lua)->comparisons % TICK_COMPARISONS == 0) script_tick(lua);
    if (!lua_isnil(lua, lua_upvalueindex(1))) return call_wrapped(lua);
    lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
    return 1;
}

/* Only a comparison written in Lua reaches the hook by itself. Even a short array takes long to sort if its strings are long. */
static int table_sort(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    lua_settop(lua, 2);
    if (lua_isnil(lua, 2) || lua_iscfunction(lua, 2)) lua_pushcclosure(lua, compare_and_tick, 1);
    return call_wrapped(lua);
}

/* Lua's own counts the results in an int, and writes beyond its stack when that overflows. */
static int unpack_range(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    int64_t first = luaL_optint(lua, 2, 1), last = luaL_optint(lua, 3, (lua_Integer)lua_objlen(lua, 1));
    if (first > last) return 0;
    if (last - first >= LUAI_MAXCSTACK || !lua_checkstack(lua, (int)(last - first + 1)))
        return luaL_error(lua, "too many results to unpack");
    for (int64_t i = first; i <= last; i++) lua_rawgeti(lua, 1, (int)i);
    return (int)(last - first + 1);
}

/* A script is stopped from within the hook, where Lua calls no further hooks: nothing could stop a handler that ran there. */
static int handle_unless_ended(lua_State *lua) { return script_of(lua)->ended_by != NULL ? 1 : call_wrapped(lua); }

static int call_with_handler(lua_State *lua)
{
    luaL_checkany(lua, 2);
    lua_settop(lua, 2);
    lua_pushcclosure(lua, handle_unless_ended, 1);
    return call_wrapped(lua);
}

static int string_rep(lua_State *lua)
{
    struct bytes text = script_check_bytes(lua, 1);
    double count = luaL_checknumber(lua, 2);
    if (text.n == 0 || !(count >= 1)) {
        lua_pushliteral(lua, "");
        return 1;
    }
    script_check_size(lua, (size_t)MIN((double)text.n * count, 2.0 * SCRIPT_MEMORY_MAX));
    size_t size = text.n * (size_t)count;
    char *all = memcpy(lua_newuserdata(lua, size), text.p, text.n);
    for (size_t have = text.n; have < size; have *= 2) memcpy(all + have, all, MIN(have, size - have));
    lua_pushlstring(lua, all, size);
    return 1;
}

static int load_string(lua_State *lua)
{
    struct bytes text = script_check_bytes(lua, 1);
    script_tick(lua);
    if (text.n <= SCRIPT_TEXT_MAX && text.p[0] != LUA_SIGNATURE[0]) {
        struct script *s = script_of(lua);
        if (text.n <= SCRIPT_SHORT_TEXT_MAX || !s->limited) return call_wrapped(lua);
        int failed = script_load(s, s->program->door, text, luaL_optstring(lua, 2, (const char *)text.p));
        script_tick(lua);
        if (failed == 0) return 1;
        lua_pushnil(lua);
        lua_insert(lua, -2);
        return 2;
    }
    lua_pushnil(lua);
    lua_pushstring(lua, text.n > SCRIPT_TEXT_MAX ? "the text is too long" : "bytecode is not allowed");
    return 2;
}

/* The collector's settings would outlast the script. */
static int collect_garbage(lua_State *lua)
{
    static const char *const allowed[] = {"collect", "count", "step", NULL};
    luaL_checkoption(lua, 1, "collect", allowed);
    script_tick(lua);
    return call_wrapped(lua);
}

/* As Lua's pcall, but the error of a failed redis.call is its text, not a table. */
static int protected_call(lua_State *lua)
{
    luaL_checkany(lua, 1);
    int failed = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0);
    if (failed != 0 && lua_istable(lua, -1)) {
        lua_getfield(lua, -1, "err");
        if (lua_isstring(lua, -1)) lua_replace(lua, -2);
        else lua_pop(lua, 1);
    }
    lua_pushboolean(lua, failed == 0);
    lua_insert(lua, 1);
    return lua_gettop(lua);
}

static int math_random(lua_State *lua)
{
    double fraction = (double)(rng_next(&script_of(lua)->rng) >> 11) * 0x1p-53;
    int count = lua_gettop(lua);
    if (count > 2) return luaL_error(lua, "wrong number of arguments");
    double low = count == 2 ? luaL_checkint(lua, 1) : 1, high = count != 0 ? luaL_checkint(lua, count) : 1;
    luaL_argcheck(lua, low <= high, count, "interval is empty");
    lua_pushnumber(lua, count != 0 ? floor(fraction * (high - low + 1)) + low : fraction);
    return 1;
}

static int math_randomseed(lua_State *lua)
{
    rng_init(&script_of(lua)->rng, (uint64_t)script_integer(luaL_checknumber(lua, 1)));
    return 0;
}

/* Adds about the length of the value on top of the stack as JSON, and pops it. Tables may share their parts, so the text can be
 * far larger than the value. */
static void measure_json(lua_State *lua, int depth, size_t *bytes)
{
    *bytes += lua_type(lua, -1) == LUA_TSTRING ? lua_objlen(lua, -1) + 3 : 8;
    if (*bytes > JSON_BYTES_MAX) script_check_size(lua, SIZE_MAX);
    if (lua_istable(lua, -1)) {
        double last_index = 0;
        size_t visited = 0;
        if (depth == SCRIPT_DEPTH_MAX) luaL_error(lua, "Cannot serialise, excessive nesting (%d)", depth + 1);
        luaL_checkstack(lua, 4, "too many nested tables");
        for (lua_pushnil(lua); lua_next(lua, -2) != 0;) {
            if (lua_type(lua, -2) == LUA_TNUMBER) last_index = MAX(last_index, lua_tonumber(lua, -2));
            else *bytes += lua_objlen(lua, -2);
            measure_json(lua, depth + 1, bytes);
            if (++visited % WALK_TICK_MIN == 0) script_tick(lua);
        }
        if (last_index > 16) script_tick(lua);
    }
    lua_pop(lua, 1);
}

/* cjson has buffers of its own, outside the interpreter's memory. */
static int json_encode(lua_State *lua)
{
    size_t bytes = 0;
    luaL_checkany(lua, 1);
    lua_pushvalue(lua, 1);
    measure_json(lua, 0, &bytes);
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    return script_call_library(lua, (struct bytes){0}, bytes);
}

static int json_decode(lua_State *lua)
{
    struct bytes text = {0};
    if (lua_type(lua, 1) == LUA_TSTRING) text = script_check_bytes(lua, 1);
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    return script_call_library(lua, text, text.n);
}

/* Without a ratio, one large index would be written as an array of that many nulls. */
static int json_sparse_array(lua_State *lua)
{
    for (int i = 2; i <= 3; i++) {
        int setting = luaL_optint(lua, i, 1);
        luaL_argcheck(lua, setting >= 1 && setting <= 16, i, "expected integer between 1 and 16");
    }
    return call_wrapped(lua);
}

/* Its buffer must not outlast the script. */
static int json_keep_buffer(lua_State *lua)
{
    lua_pushboolean(lua, 0);
    return 1;
}

/* Its parser recurses on the fiber's stack. */
static int json_decode_depth(lua_State *lua)
{
    luaL_argcheck(lua, luaL_optint(lua, 1, 1) <= SCRIPT_DEPTH_MAX, 1, "expected integer between 1 and 1000");
    return call_wrapped(lua);
}

/* LuaBitOp 1.0.2 overflows when it negates the lowest number of digits. */
static int bit_tohex(lua_State *lua)
{
    if (lua_isnumber(lua, 2)) {
        double digits = lua_tonumber(lua, 2);
        lua_pushnumber(lua, digits >= -8 ? MIN(digits, 8) : -8);
        lua_replace(lua, 2);
    }
    return call_wrapped(lua);
}

/* ---- putting it together ---- */

/* Leaves the library's table on the stack. */
static void open_library(lua_State *lua, lua_CFunction open, const char *name)
{
    lua_pushcfunction(lua, open);
    lua_pushstring(lua, name);
    lua_call(lua, 1, 1);
}

/* Pops a library, and makes a read-only view of it a global. The hidden table of globals is at index 1. */
static void add_library(lua_State *lua, const char *name)
{
    lua_newtable(lua);
    lua_insert(lua, -2);
    protect(lua, lua_gettop(lua) - 1);
    lua_setfield(lua, 1, name);
}

static void add_base(lua_State *lua)
{
    static const char *const kept[] = {"assert",     "collectgarbage", "error",        "getmetatable", "ipairs",
                                       "loadstring", "next",           "pairs",        "rawequal",     "rawget",
                                       "rawset",     "select",         "setmetatable", "tonumber",     "tostring",
                                       "type",       "xpcall",         "_G",           "_VERSION"};
    open_library(lua, luaopen_base, "");
    lua_settop(lua, 1);
    for (size_t i = 0; i < ARRAY_COUNT(kept); i++) {
        lua_getglobal(lua, kept[i]);
        lua_setfield(lua, 1, kept[i]);
    }
    wrap(lua, "rawset", write_unless_protected);
    wrap(lua, "setmetatable", write_unless_protected);
    wrap(lua, "loadstring", load_string);
    wrap(lua, "collectgarbage", collect_garbage);
    wrap(lua, "xpcall", call_with_handler);
    set_function(lua, "unpack", unpack_range);
    set_function(lua, "pcall", protected_call);
}

static void add_standard_libraries(lua_State *lua)
{
    open_library(lua, luaopen_table, "table");
    wrap(lua, "insert", table_insert);
    wrap(lua, "remove", walk_array);
    wrap(lua, "foreachi", walk_array);
    wrap(lua, "sort", table_sort);
    add_library(lua, "table");

    open_library(lua, luaopen_string, "string");
    set_function(lua, "rep", string_rep);
    script_open_patterns(lua);
    add_library(lua, "string");
    lua_pushliteral(lua, "");
    lua_getmetatable(lua, -1);
    lua_pushboolean(lua, 0);
    lua_setfield(lua, -2, "__metatable");
    lua_pop(lua, 2);

    open_library(lua, luaopen_math, "math");
    set_function(lua, "random", math_random);
    set_function(lua, "randomseed", math_randomseed);
    add_library(lua, "math");
}

static void add_redis_libraries(lua_State *lua)
{
    open_library(lua, luaopen_cjson, "cjson");
    lua_getfield(lua, -1, "encode_keep_buffer");
    lua_pushboolean(lua, 0);
    lua_call(lua, 1, 0);
    wrap(lua, "encode", json_encode);
    wrap(lua, "decode", json_decode);
    wrap(lua, "encode_sparse_array", json_sparse_array);
    wrap(lua, "decode_max_depth", json_decode_depth);
    set_function(lua, "encode_keep_buffer", json_keep_buffer);
    lua_pushnil(lua);
    lua_setfield(lua, -2, "new"); /* it would hand out the functions without their wrappers */
    add_library(lua, "cjson");

    open_library(lua, luaopen_bit, "bit");
    wrap(lua, "tohex", bit_tohex);
    add_library(lua, "bit");
    script_open_msgpack(lua);
    add_library(lua, "cmsgpack");
    script_open_struct(lua);
    add_library(lua, "struct");
    script_open_redis(lua);
    add_library(lua, "redis");
}

static void refuse_absent_names(lua_State *lua, int index)
{
    lua_newtable(lua);
    set_function(lua, "__index", refuse_read);
    lua_setmetatable(lua, index);
}

/* The stack is empty. */
static void add_library_globals(lua_State *lua)
{
    static const char *const kept[] = {"log",         "LOG_DEBUG",     "LOG_VERBOSE",      "LOG_NOTICE",
                                       "LOG_WARNING", "REDIS_VERSION", "REDIS_VERSION_NUM"};
    lua_newtable(lua);
    lua_newtable(lua);
    lua_getglobal(lua, "redis");
    for (size_t i = 0; i < ARRAY_COUNT(kept); i++) {
        lua_getfield(lua, 3, kept[i]);
        lua_setfield(lua, 2, kept[i]);
    }
    lua_pop(lua, 1);
    set_function(lua, "register_function", function_register);
    refuse_absent_names(lua, 2);
    add_library(lua, "redis");
    refuse_absent_names(lua, 1);
    lua_setfield(lua, LUA_REGISTRYINDEX, LIBRARY_GLOBALS);
}

int script_open_sandbox(lua_State *lua)
{
    lua_settop(lua, 0);
    lua_newtable(lua);
    add_base(lua);
    add_standard_libraries(lua);
    add_redis_libraries(lua);
    for (lua_pushnil(lua); lua_next(lua, LUA_GLOBALSINDEX) != 0;) { /* what the libraries have put there */
        lua_pop(lua, 1);
        lua_pushvalue(lua, -1);
        lua_pushnil(lua);
        lua_rawset(lua, LUA_GLOBALSINDEX);
    }
    refuse_absent_names(lua, 1);
    lua_pushvalue(lua, 1);
    lua_setfield(lua, LUA_REGISTRYINDEX, GLOBALS);
    protect(lua, LUA_GLOBALSINDEX);
    add_library_globals(lua);
    return 0;
}

void script_show_globals(lua_State *lua, enum script_globals which)
{
    lua_getmetatable(lua, LUA_GLOBALSINDEX);
    lua_getfield(lua, LUA_REGISTRYINDEX, which == GLOBALS_OF_LIBRARIES ? LIBRARY_GLOBALS : GLOBALS);
    lua_setfield(lua, -2, "__index");
    lua_pop(lua, 1);
}

void script_set_global(lua_State *lua, const char *name)
{
    lua_getfield(lua, LUA_REGISTRYINDEX, GLOBALS);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, name);
    lua_pop(lua, 1);
}
