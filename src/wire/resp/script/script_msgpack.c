/* script_msgpack.c - the `cmsgpack` library of scripts: Lua values as MessagePack (msgpack.org), and back.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "wire/resp/script/script_internal.h"

#define PACK_DEPTH_MAX 16 /* deeper tables are packed as nil, which ends cycles */

enum {
    FIX_MAP = 0x80,
    FIX_ARRAY = 0x90,
    FIX_STRING = 0xa0,
    NIL = 0xc0,
    FALSE_VALUE = 0xc2,
    TRUE_VALUE = 0xc3,
    BINARY_8 = 0xc4,
    FLOAT_32 = 0xca,
    FLOAT_64 = 0xcb,
    UNSIGNED_8 = 0xcc,
    SIGNED_8 = 0xd0,
    STRING_8 = 0xd9,
    ARRAY_16 = 0xdc,
    MAP_16 = 0xde,
    FIX_NEGATIVE = 0xe0,
};

/* ---- packing ---- */

static void put_tagged(struct buf *out, unsigned tag, uint64_t value, unsigned bytes)
{
    buf_put_u8(out, (uint8_t)tag);
    while (bytes-- > 0) buf_put_u8(out, (uint8_t)(value >> 8 * bytes));
}

/* Four tags in a row stand for 1, 2, 4 and 8 bytes. */
static unsigned width_for(uint64_t magnitude)
{
    return (magnitude > 0xff) + (magnitude > 0xffff) + (magnitude > 0xffffffffu);
}

static void pack_number(struct buf *out, double number)
{
    int64_t integer = script_integer(number);
    if ((double)integer == number && integer >= -32 && integer < 128) {
        buf_put_u8(out, (uint8_t)integer);
    } else if ((double)integer == number) {
        unsigned width = width_for(integer >= 0 ? (uint64_t)integer : 2 * ~(uint64_t)integer);
        put_tagged(out, (integer >= 0 ? UNSIGNED_8 : SIGNED_8) + width, (uint64_t)integer, 1u << width);
    } else if ((double)(float)number == number) {
        put_tagged(out, FLOAT_32, get_u32((const uint8_t *)&(float){(float)number}), 4);
    } else {
        put_tagged(out, FLOAT_64, get_u64((const uint8_t *)&number), 8);
    }
}

static void pack_string(struct buf *out, struct bytes text)
{
    if (text.n < 32) buf_put_u8(out, (uint8_t)(FIX_STRING | text.n));
    else put_tagged(out, STRING_8 + width_for(text.n), text.n, 1u << width_for(text.n));
    buf_put_bytes(out, text);
}

static void pack_value(lua_State *lua, struct buf *out, int depth);

/* A table whose keys are 1 to n is an array. */
static void pack_table(lua_State *lua, struct buf *out, int depth)
{
    size_t count = 0;
    double highest = 0;
    luaL_checkstack(lua, 4, "too many nested tables");
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1), count++) {
        double key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
        highest = key >= 1 && key == floor(key) ? MAX(highest, key) : INFINITY;
    }
    bool array = highest == (double)count;
    if (count < 16) buf_put_u8(out, (uint8_t)((array ? FIX_ARRAY : FIX_MAP) | count));
    else put_tagged(out, (array ? ARRAY_16 : MAP_16) + (count > 0xffff), count, count > 0xffff ? 4 : 2);
    for (size_t i = 1; array && i <= count; i++) {
        lua_rawgeti(lua, -1, (int)i);
        pack_value(lua, out, depth + 1);
    }
    if (array) return;
    for (lua_pushnil(lua); lua_next(lua, -2) != 0;) {
        lua_pushvalue(lua, -2);
        pack_value(lua, out, depth + 1);
        pack_value(lua, out, depth + 1);
    }
}

/* Packs the value on top of the stack, and pops it. */
static void pack_value(lua_State *lua, struct buf *out, int depth)
{
    int type = lua_type(lua, -1);
    size_t before = out->n;
    if (type == LUA_TNUMBER) pack_number(out, lua_tonumber(lua, -1));
    else if (type == LUA_TSTRING) pack_string(out, script_check_bytes(lua, -1));
    else if (type == LUA_TBOOLEAN) buf_put_u8(out, lua_toboolean(lua, -1) ? TRUE_VALUE : FALSE_VALUE);
    else if (type == LUA_TTABLE && depth < PACK_DEPTH_MAX) pack_table(lua, out, depth);
    else buf_put_u8(out, NIL);
    lua_pop(lua, 1);
    script_check_size(lua, out->n);
    if (before / 4096 != out->n / 4096) script_tick(lua);
}

static int msgpack_pack(lua_State *lua)
{
    struct buf *out = &script_of(lua)->scratch;
    if (lua_gettop(lua) == 0) return luaL_argerror(lua, 0, "MessagePack pack needs input.");
    buf_clear(out);
    for (int i = 1; i <= lua_gettop(lua); i++) {
        lua_pushvalue(lua, i);
        pack_value(lua, out, 0);
    }
    script_push_bytes(lua, buf_view(out));
    return 1;
}

/* ---- unpacking ---- */

static struct bytes take_bytes(lua_State *lua, struct reader *r, uint64_t n)
{
    struct bytes taken = reader_bytes(r, n);
    if (r->failed) luaL_error(lua, "Missing bytes in input.");
    return taken;
}

static uint64_t take_number(lua_State *lua, struct reader *r, unsigned bytes)
{
    struct bytes taken = take_bytes(lua, r, bytes);
    uint64_t value = 0;
    for (size_t i = 0; i < taken.n; i++) value = value << 8 | taken.p[i];
    return value;
}

static void unpack_value(lua_State *lua, struct reader *r, int depth);

static void unpack_table(lua_State *lua, struct reader *r, bool array, uint64_t count, int depth)
{
    if (depth == SCRIPT_DEPTH_MAX) luaL_error(lua, "Too many nested tables in input.");
    lua_newtable(lua);
    for (uint64_t i = 1; i <= count; i++) {
        if (array) lua_pushnumber(lua, (lua_Number)i);
        else unpack_value(lua, r, depth + 1);
        unpack_value(lua, r, depth + 1);
        lua_rawset(lua, -3);
        if (i % 4096 == 0) script_tick(lua);
    }
}

static void unpack_number(lua_State *lua, struct reader *r, unsigned tag)
{
    unsigned bytes = tag >= UNSIGNED_8 ? 1u << (tag & 3) : tag == FLOAT_32 ? 4 : 8, unused_bits = 64 - 8 * bytes;
    uint64_t bits = take_number(lua, r, bytes);
    float narrow;
    double wide;
    memcpy(&narrow, &bits, sizeof narrow);
    memcpy(&wide, &bits, sizeof wide);
    if (tag >= SIGNED_8) lua_pushnumber(lua, (lua_Number)((int64_t)(bits << unused_bits) >> unused_bits));
    else if (tag >= UNSIGNED_8) lua_pushnumber(lua, (lua_Number)bits);
    else lua_pushnumber(lua, tag == FLOAT_32 ? narrow : wide);
}

static void unpack_value(lua_State *lua, struct reader *r, int depth)
{
    unsigned tag = (unsigned)take_number(lua, r, 1);
    luaL_checkstack(lua, 3, "too many return values at once; use unpack_one or unpack_limit instead.");
    if (tag < FIX_MAP || tag >= FIX_NEGATIVE) lua_pushnumber(lua, (int8_t)tag);
    else if (tag < FIX_STRING) unpack_table(lua, r, tag >= FIX_ARRAY, tag & 15, depth);
    else if (tag < NIL) script_push_bytes(lua, take_bytes(lua, r, tag & 31));
    else if (tag == NIL) lua_pushnil(lua);
    else if (tag == FALSE_VALUE || tag == TRUE_VALUE) lua_pushboolean(lua, tag == TRUE_VALUE);
    else if (tag >= FLOAT_32 && tag <= SIGNED_8 + 3) unpack_number(lua, r, tag);
    else if (tag >= ARRAY_16) unpack_table(lua, r, tag < MAP_16, take_number(lua, r, 2u << (tag & 1)), depth);
    else if (tag >= STRING_8) script_push_bytes(lua, take_bytes(lua, r, take_number(lua, r, 1u << (tag - STRING_8))));
    else if (tag >= BINARY_8 && tag <= BINARY_8 + 2)
        script_push_bytes(lua, take_bytes(lua, r, take_number(lua, r, 1u << (tag - BINARY_8))));
    else luaL_error(lua, "Bad data format in input.");
}

/* Returns the offset behind the values (-1 at the end), then at most `limit` values. */
static int unpack_from(lua_State *lua, lua_Integer limit, lua_Integer offset)
{
    struct bytes input = script_check_bytes(lua, 1);
    if (offset < 0 || limit < 0)
        return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.", (int)offset, (int)limit);
    if ((size_t)offset > input.n)
        return luaL_error(lua, "Start offset %d greater than input length %d.", (int)offset, (int)input.n);
    struct reader r = reader_of(bytes_of(input.p + offset, input.n - (size_t)offset));
    lua_settop(lua, 1);
    for (; limit > 0 && reader_left(&r) != 0; limit--) unpack_value(lua, &r, 0);
    lua_pushnumber(lua, reader_left(&r) != 0 ? (lua_Number)(r.p - input.p) : -1);
    lua_insert(lua, 2);
    return lua_gettop(lua) - 1;
}

static int msgpack_unpack(lua_State *lua) { return unpack_from(lua, INT32_MAX, 0) - 1; }
static int msgpack_unpack_one(lua_State *lua) { return unpack_from(lua, 1, luaL_optinteger(lua, 2, 0)); }
static int msgpack_unpack_limit(lua_State *lua)
{
    return unpack_from(lua, luaL_checkinteger(lua, 2), luaL_optinteger(lua, 3, 0));
}

void script_open_msgpack(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"pack", msgpack_pack},
                                         {"unpack", msgpack_unpack},
                                         {"unpack_one", msgpack_unpack_one},
                                         {"unpack_limit", msgpack_unpack_limit},
                                         {NULL, NULL}};
    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
}
