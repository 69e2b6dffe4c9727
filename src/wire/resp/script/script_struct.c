/* script_struct.c - the `struct` library of scripts: Lua values as binary records, and back.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A format has:  < > byte order    ![n] alignment    x a zero byte    b B h H l L T i[n] I[n] integers, signed in lower case
 *                f d floats        s a string that a zero ends        c[n] n bytes; c0: all, or as many as the value before says */
#include <ctype.h>

#include "wire/resp/script/script_internal.h"

#define INTEGER_BYTES_MAX 32u

struct format {
    lua_State *lua;
    const char *at;
    bool big_endian;
    size_t alignment;
};

struct field {
    char kind;
    size_t size;
    size_t padding; /* before it */
};

static size_t take_count(struct format *f, size_t otherwise)
{
    size_t count = 0;
    if (!isdigit((unsigned char)*f->at)) return otherwise;
    for (; isdigit((unsigned char)*f->at); f->at++) {
        count = 10 * count + (size_t)(*f->at - '0');
        if (count > INT32_MAX) luaL_error(f->lua, "integral size overflow");
    }
    return count;
}

static size_t size_of(struct format *f, char kind)
{
    if (strchr("xbB", kind) != NULL) return 1;
    if (strchr("hH", kind) != NULL) return 2;
    if (strchr("lLTd", kind) != NULL) return 8;
    if (kind == 'f') return 4;
    if (kind == 's' || kind == 'c') return kind == 'c' ? take_count(f, 1) : 0;
    if (kind != 'i' && kind != 'I') luaL_error(f->lua, "invalid format option '%c'", kind);
    size_t size = take_count(f, 4);
    if (size == 0 || size > INTEGER_BYTES_MAX)
        luaL_error(f->lua, "integral size %d is larger than limit of 32", (int)size);
    return size;
}

/* The next field, which would begin at that offset. False at the end. */
static bool next_field(struct format *f, size_t offset, struct field *out)
{
    while (*f->at != 0 && strchr(" <>!", *f->at) != NULL) {
        char option = *f->at++;
        if (option == '<' || option == '>') f->big_endian = option == '>';
        if (option == '!') f->alignment = take_count(f, 8);
        if (__builtin_popcountll(f->alignment) != 1)
            luaL_error(f->lua, "alignment %d is not a power of 2", (int)f->alignment);
    }
    if (*f->at == 0) return false;
    out->kind = *f->at++;
    out->size = size_of(f, out->kind);
    size_t unit = out->size == 0 || out->kind == 'c' ? 1 : MIN(out->size, f->alignment);
    out->padding = (unit - offset % unit) % unit;
    return true;
}

static void pack_number(struct format *f, const struct field *field, double number, struct buf *out)
{
    uint64_t bits = number >= 0x1p63 && number < 0x1p64 ? (uint64_t)number : (uint64_t)script_integer(number);
    if (field->kind == 'f') bits = get_u32((const uint8_t *)&(float){(float)number});
    if (field->kind == 'd') bits = get_u64((const uint8_t *)&number);
    uint8_t *p = buf_extend(out, field->size);
    for (size_t i = 0; i < field->size; i++, bits >>= 8) p[f->big_endian ? field->size - 1 - i : i] = (uint8_t)bits;
}

static int struct_pack(lua_State *lua)
{
    struct format f = {.lua = lua, .at = luaL_checkstring(lua, 1), .alignment = 1};
    struct buf *out = &script_of(lua)->scratch;
    struct field field;
    buf_clear(out);
    for (int argument = 2; next_field(&f, out->n, &field); script_check_size(lua, out->n)) {
        memset(buf_extend(out, field.padding), 0, field.padding);
        if (field.kind == 'c' || field.kind == 's') {
            struct bytes text = script_check_bytes(lua, argument);
            luaL_argcheck(lua, text.n >= field.size, argument, "string too short");
            buf_put(out, text.p, field.size != 0 ? field.size : text.n);
        } else if (field.kind != 'x') {
            pack_number(&f, &field, luaL_checknumber(lua, argument), out);
        }
        if (field.kind == 'x' || field.kind == 's') buf_put_u8(out, 0);
        argument += field.kind != 'x';
    }
    script_push_bytes(lua, buf_view(out));
    return 1;
}

static double unpack_number(const struct format *f, const struct field *field, const uint8_t *p)
{
    uint64_t bits = 0;
    float narrow;
    double wide;
    for (size_t i = 0; i < field->size; i++) bits = bits << 8 | p[f->big_endian ? i : field->size - 1 - i];
    memcpy(&narrow, &bits, sizeof narrow);
    memcpy(&wide, &bits, sizeof wide);
    if (field->kind == 'f' || field->kind == 'd') return field->kind == 'f' ? narrow : wide;
    unsigned unused_bits = field->size < 8 ? 64 - 8 * (unsigned)field->size : 0;
    return islower(field->kind) ? (double)((int64_t)(bits << (unused_bits & 63)) >> (unused_bits & 63)) : (double)bits;
}

/* The size of a string whose format does not say it. */
static size_t string_size(lua_State *lua, char kind, struct reader r)
{
    if (kind == 's') {
        const uint8_t *end = memchr(r.p, 0, reader_left(&r));
        return end != NULL ? (size_t)(end - r.p) + 1 : (size_t)luaL_error(lua, "unfinished string in data");
    }
    if (lua_gettop(lua) == 2 || !lua_isnumber(lua, -1)) luaL_error(lua, "format 'c0' needs a previous size");
    size_t size = (size_t)script_integer(lua_tonumber(lua, -1));
    lua_pop(lua, 1);
    return size;
}

static int struct_unpack(lua_State *lua)
{
    struct format f = {.lua = lua, .at = luaL_checkstring(lua, 1), .alignment = 1};
    struct bytes data = script_check_bytes(lua, 2);
    lua_Integer first = luaL_optinteger(lua, 3, 1);
    luaL_argcheck(lua, first >= 1, 3, "offset must be 1 or greater");
    struct reader r = reader_of(data);
    struct field field;
    lua_settop(lua, 2);
    reader_bytes(&r, (size_t)first - 1);
    while (next_field(&f, (size_t)(r.p - data.p), &field)) {
        reader_bytes(&r, field.padding);
        if (field.size == 0) field.size = string_size(lua, field.kind, r);
        struct bytes taken = reader_bytes(&r, field.size);
        if (r.failed) return luaL_argerror(lua, 2, "data string too short");
        luaL_checkstack(lua, 2, "too many results");
        if (field.kind == 'c' || field.kind == 's')
            script_push_bytes(lua, bytes_of(taken.p, taken.n - (field.kind == 's')));
        else if (field.kind != 'x') lua_pushnumber(lua, unpack_number(&f, &field, taken.p));
    }
    lua_pushinteger(lua, r.p - data.p + 1);
    return lua_gettop(lua) - 2;
}

static int struct_size(lua_State *lua)
{
    struct format f = {.lua = lua, .at = luaL_checkstring(lua, 1), .alignment = 1};
    size_t size = 0;
    for (struct field field; next_field(&f, size, &field); size += field.padding + field.size)
        luaL_argcheck(lua, field.size != 0, 1, "options 'c0' - 's' have undefined sizes");
    lua_pushinteger(lua, (lua_Integer)size);
    return 1;
}

void script_open_struct(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"pack", struct_pack}, {"unpack", struct_unpack}, {"size", struct_size}, {NULL, NULL}};
    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
}
