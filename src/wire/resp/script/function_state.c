/* function_state.c - refuses a call that has changed its library's variables.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Redis runs a library's code once, and its local variables carry values from call to call. Here each of many interpreters would have
 * values of its own, which outlived transactions that were undone (script invariant 1). So the code runs before every call.
 *
 * No client can tell the difference as long as each call finds what the code has left. The code always leaves the same, because it sees
 * nothing that varies (script_show_globals). And a call leaves that unchanged, or is undone by the check in this file. Globals are
 * read-only, so all that a call can change is reachable from its function's upvalues. */
#include <stdio.h>

#include "wire/resp/script/script_internal.h"

#define SAVED       "saved" /* in the registry: the list below, while a call runs */
#define TICK_VALUES 1024u

/* The list has these three items for each reachable function and table. The name is that of the variable which led to it. */
enum { ITEM_OBJECT = 1, ITEM_NAME, ITEM_COPY, ITEMS = ITEM_COPY };
enum { AT_LIST = 1, AT_OBJECT, AT_NAME, AT_COPY, AT_SEEN }; /* on the stack */

struct walk {
    lua_State *lua;
    int length; /* of the list */
    unsigned values;
};

static void count_value(struct walk *w)
{
    if (++w->values % TICK_VALUES == 0) script_tick(w->lua);
}

/* Replaces what lies at AT_OBJECT, AT_NAME and AT_COPY by the items behind `offset`. */
static void take_items(struct walk *w, int offset)
{
    for (int item = ITEM_OBJECT; item <= ITEMS; item++) {
        lua_rawgeti(w->lua, AT_LIST, offset + item);
        lua_replace(w->lua, AT_LIST + item);
    }
    count_value(w);
}

/* Lists the value at `index` if it is a function or table that is new. A name of NULL is that of the current object. */
static void reach(struct walk *w, int index, const char *name)
{
    lua_State *lua = w->lua;
    count_value(w);
    if (!lua_istable(lua, index) && !lua_isfunction(lua, index)) return;
    lua_pushvalue(lua, index);
    lua_pushvalue(lua, -1);
    lua_rawget(lua, AT_SEEN);
    if (lua_isnil(lua, -1)) {
        lua_pushvalue(lua, -2);
        lua_pushboolean(lua, 1);
        lua_rawset(lua, AT_SEEN);
        lua_pushvalue(lua, -2);
        lua_rawseti(lua, AT_LIST, w->length + ITEM_OBJECT);
        if (name != NULL) lua_pushstring(lua, name);
        else lua_pushvalue(lua, AT_NAME);
        lua_rawseti(lua, AT_LIST, w->length + ITEM_NAME);
        lua_newtable(lua);
        lua_rawseti(lua, AT_LIST, w->length + ITEM_COPY);
        w->length += ITEMS;
    }
    lua_pop(lua, 2);
}

static void copy_upvalues(struct walk *w)
{
    const char *name;
    for (int i = 1; (name = lua_getupvalue(w->lua, AT_OBJECT, i)) != NULL; i++) {
        reach(w, -1, name[0] != 0 ? name : NULL); /* those of a C function, such as gmatch's, have no names */
        lua_rawseti(w->lua, AT_COPY, i);
    }
}

static void copy_table(struct walk *w)
{
    lua_State *lua = w->lua;
    if (lua_getmetatable(lua, AT_OBJECT)) lua_setmetatable(lua, AT_COPY);
    for (lua_pushnil(lua); lua_next(lua, AT_OBJECT) != 0;) {
        reach(w, -2, NULL);
        reach(w, -1, NULL);
        lua_pushvalue(lua, -2);
        lua_insert(lua, -2);
        lua_rawset(lua, AT_COPY);
    }
}

int function_save_state(lua_State *lua)
{
    struct walk w = {.lua = lua};
    lua_newtable(lua);
    lua_insert(lua, AT_LIST);
    lua_settop(lua, AT_COPY);
    lua_newtable(lua);
    reach(&w, AT_OBJECT, "?");
    for (int offset = 0; offset < w.length; offset += ITEMS) {
        take_items(&w, offset);
        if (lua_istable(lua, AT_OBJECT)) copy_table(&w);
        else copy_upvalues(&w);
    }
    lua_settop(lua, AT_LIST);
    lua_setfield(lua, LUA_REGISTRYINDEX, SAVED);
    return 0;
}

static bool is_nan(lua_State *lua, int index) { return !lua_rawequal(lua, index, index); }

/* Pops two values. */
static bool pop_same(struct walk *w)
{
    bool is_same = lua_rawequal(w->lua, -1, -2) || (is_nan(w->lua, -1) && is_nan(w->lua, -2));
    lua_pop(w->lua, 2);
    count_value(w);
    return is_same;
}

/* The name of an upvalue that has changed, or NULL. */
static const char *changed_upvalue(struct walk *w)
{
    const char *name;
    for (int i = 1; (name = lua_getupvalue(w->lua, AT_OBJECT, i)) != NULL; i++) {
        lua_rawgeti(w->lua, AT_COPY, i);
        if (!pop_same(w)) return name[0] != 0 ? name : lua_tostring(w->lua, AT_NAME);
    }
    return NULL;
}

static bool contains_entries(struct walk *w, int table, int of)
{
    for (lua_pushnil(w->lua); lua_next(w->lua, of) != 0;) {
        lua_pushvalue(w->lua, -2);
        lua_rawget(w->lua, table);
        if (!pop_same(w)) return false;
    }
    return true;
}

/* The name of the table if it has changed, or NULL. */
static const char *changed_table(struct walk *w)
{
    if (!lua_getmetatable(w->lua, AT_OBJECT)) lua_pushnil(w->lua);
    if (!lua_getmetatable(w->lua, AT_COPY)) lua_pushnil(w->lua);
    bool is_same = pop_same(w) && contains_entries(w, AT_COPY, AT_OBJECT) && contains_entries(w, AT_OBJECT, AT_COPY);
    return is_same ? NULL : lua_tostring(w->lua, AT_NAME);
}

int function_check_state(lua_State *lua)
{
    struct script *s = script_of(lua);
    lua_getfield(lua, LUA_REGISTRYINDEX, SAVED);
    if (lua_isnil(lua, AT_LIST)) return 0; /* the library's code has failed */
    lua_pushnil(lua);
    lua_setfield(lua, LUA_REGISTRYINDEX, SAVED);
    lua_settop(lua, AT_COPY);
    struct walk w = {lua, (int)lua_objlen(lua, AT_LIST)};
    for (int offset = 0; offset < w.length; offset += ITEMS) {
        take_items(&w, offset);
        const char *name = lua_istable(lua, AT_OBJECT) ? changed_table(&w) : changed_upvalue(&w);
        if (name == NULL) continue;
        snprintf(s->refusal, sizeof s->refusal,
                 "the function has changed its library's variable '%.64s', which is not supported: keep such values in "
                 "keys, or declare the variable inside the function",
                 name);
        return script_end(lua, s->refusal);
    }
    return 0;
}
