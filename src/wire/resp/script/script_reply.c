/* script_reply.c - RESP replies as Lua values, and Lua values as RESP replies, by Redis's rules.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "model/kv/kv_build_types.h"
#include "wire/resp/script/script_internal.h"

/* Replaces the value on top of the stack by a table that has it as its one field. */
static void box(lua_State *lua, const char *field)
{
    lua_createtable(lua, 0, 1);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, field);
}

void script_push_error(lua_State *lua, struct bytes text)
{
    script_push_bytes(lua, text);
    box(lua, "err");
}

static void push_collection(lua_State *lua, struct reader *resp, uint8_t type, int64_t count)
{
    lua_createtable(lua, type == '*' ? (int)count : 0, 0);
    for (int64_t i = 1; i <= count; i++) {
        script_push_reply(lua, resp);
        if (type == '%') script_push_reply(lua, resp);
        if (type == '~') lua_pushboolean(lua, 1);
        if (type == '*') lua_rawseti(lua, -2, (int)i);
        else lua_rawset(lua, -3);
        if (i % 4096 == 0) script_tick(lua);
    }
    if (type != '*') box(lua, type == '%' ? "map" : "set");
}

/* The reply is this node's own, so it is well formed. */
void script_push_reply(lua_State *lua, struct reader *resp)
{
    uint8_t type = reader_u8(resp);
    const uint8_t *end = memchr(resp->p, '\r', reader_left(resp));
    ASSERT(end != NULL);
    struct bytes line = reader_bytes(resp, (size_t)(end - resp->p));
    ASSERT(line.p != NULL);
    int64_t number = 0;
    reader_bytes(resp, 2);
    luaL_checkstack(lua, 4, "the reply is nested too deeply");
    if (strchr(":$*%~", type) != NULL) bytes_to_i64(line, &number);
    if (type == ':') {
        lua_pushnumber(lua, (lua_Number)number);
    } else if (number < 0 || type == '#') {
        lua_pushboolean(lua, line.p[0] == 't');
    } else if (type == '$') {
        script_push_bytes(lua, reader_bytes(resp, (size_t)number));
        reader_bytes(resp, 2);
    } else if (type == '+' || type == '-') {
        script_push_bytes(lua, line);
        box(lua, type == '+' ? "ok" : "err");
    } else if (type == ',') {
        lua_pushnumber(lua, strtod((const char *)line.p, NULL));
        box(lua, "double");
    } else if (type == '_') {
        lua_pushnil(lua);
    } else {
        push_collection(lua, resp, type, number);
    }
}

/* ---- values as replies ---- */

struct writer {
    lua_State *lua;
    int proto;
    struct buf *out;
    size_t start;
    unsigned depth;
    uint64_t values;
};

static void put_value(struct writer *w);

/* Pushes the field of the table on top of the stack if it has that type. */
static bool push_field(lua_State *lua, const char *name, int type)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, -2);
    if (lua_type(lua, -1) == type) return true;
    lua_pop(lua, 1);
    return false;
}

/* A line of text behind a type byte; it can't hold line ends. */
static void put_line(struct buf *out, char type, struct bytes text)
{
    size_t at = out->n;
    resp_put_error(out, text);
    out->p[at] = (uint8_t)type;
}

static void put_entries(struct writer *w, bool is_map)
{
    lua_State *lua = w->lua;
    uint64_t count = 0;
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) count++;
    if (is_map) resp_put_map(w->out, w->proto, count);
    else resp_put_set(w->out, w->proto, count);
    for (lua_pushnil(lua); lua_next(lua, -2) != 0;) {
        lua_pushvalue(lua, -2);
        put_value(w);
        if (is_map) put_value(w);
        else lua_pop(lua, 1);
    }
}

/* An array ends before its first nil. */
static void put_array(struct writer *w)
{
    int count = 0;
    for (bool more = true; more; count += more) {
        lua_rawgeti(w->lua, -1, count + 1);
        more = !lua_isnil(w->lua, -1);
        lua_pop(w->lua, 1);
    }
    resp_put_array(w->out, (uint64_t)count);
    for (int i = 1; i <= count; i++) {
        lua_rawgeti(w->lua, -1, i);
        put_value(w);
    }
}

static void put_verbatim(struct writer *w)
{
    lua_State *lua = w->lua;
    char format[4] = "txt";
    if (push_field(lua, "format", LUA_TSTRING)) {
        if (lua_objlen(lua, -1) >= 3) memcpy(format, lua_tostring(lua, -1), 3);
        lua_pop(lua, 1);
    }
    struct bytes text = push_field(lua, "string", LUA_TSTRING) ? script_check_bytes(lua, -1) : BYTES_LIT("");
    resp_put_verbatim(w->out, w->proto, text);
    if (w->proto >= 3) memcpy(w->out->p + w->out->n - 2 - text.n - 4, format, 3);
}

/* May leave values on the stack. */
static void put_table(struct writer *w)
{
    lua_State *lua = w->lua;
    char text[KV_SCORE_TEXT_MAX];
    if (push_field(lua, "err", LUA_TSTRING)) {
        resp_put_error(w->out, script_check_bytes(lua, -1));
    } else if (push_field(lua, "ok", LUA_TSTRING)) {
        put_line(w->out, '+', script_check_bytes(lua, -1));
    } else if (push_field(lua, "double", LUA_TNUMBER)) {
        struct bytes number = kv_score_text(lua_tonumber(lua, -1), text);
        if (w->proto >= 3) put_line(w->out, ',', number);
        else resp_put_bulk(w->out, number);
    } else if (push_field(lua, "big_number", LUA_TSTRING)) {
        lua_pushstring(lua, luaL_gsub(lua, luaL_gsub(lua, lua_tostring(lua, -1), "\r", " "), "\n", " "));
        if (w->proto >= 3) put_line(w->out, '(', script_check_bytes(lua, -1));
        else resp_put_bulk(w->out, script_check_bytes(lua, -1));
    } else if (push_field(lua, "verbatim_string", LUA_TTABLE)) {
        put_verbatim(w);
    } else if (push_field(lua, "map", LUA_TTABLE)) {
        put_entries(w, true);
    } else if (push_field(lua, "set", LUA_TTABLE)) {
        put_entries(w, false);
    } else {
        put_array(w);
    }
}

static void put_value(struct writer *w)
{
    lua_State *lua = w->lua;
    int below = lua_gettop(lua) - 1, type = lua_type(lua, -1);
    script_check_size(lua, w->out->n - w->start);
    if (++w->values % 1024 == 0) script_tick(lua);
    if (type == LUA_TSTRING) {
        resp_put_bulk(w->out, script_check_bytes(lua, -1));
    } else if (type == LUA_TNUMBER) {
        resp_put_int(w->out, script_integer(lua_tonumber(lua, -1)));
    } else if (type == LUA_TBOOLEAN && script_of(lua)->proto >= 3 && w->proto >= 3) {
        put_line(w->out, '#', bytes_str(lua_toboolean(lua, -1) ? "t" : "f"));
    } else if (type == LUA_TBOOLEAN && (script_of(lua)->proto >= 3 || lua_toboolean(lua, -1))) {
        resp_put_int(w->out, lua_toboolean(lua, -1));
    } else if (type != LUA_TTABLE) {
        resp_put_nil(w->out, w->proto);
    } else if (w->depth == SCRIPT_DEPTH_MAX || !lua_checkstack(lua, 12)) {
        resp_put_errorf(w->out, "ERR reached lua stack limit");
    } else {
        w->depth++;
        put_table(w);
        w->depth--;
    }
    lua_settop(lua, below);
}

void script_put_value(lua_State *lua, int proto, struct buf *out)
{
    put_value(&(struct writer){.lua = lua, .proto = proto, .out = out, .start = out->n});
}
