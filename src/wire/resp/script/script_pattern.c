/* script_pattern.c - string.find, match, gmatch and gsub, as the Lua 5.1 manual defines them (section 5.4.1).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Lua's own matcher can't be interrupted and recurses without a limit, so one bad pattern would stall or crash the node. This one
 * backtracks in the same order, looks at the script's budgets, and bounds its depth. */
#include <ctype.h>

#include "wire/resp/script/script_internal.h"

#define CAPTURES_MAX 32
#define DEPTH_MAX    200
#define TICK_STEPS   4096u
#define STACK_NEEDED (192u << 10) /* by gsub and whatever its function does before it comes here again */
#define NO_MATCH     SIZE_MAX
#define OPEN         SIZE_MAX       /* the length of a capture whose ')' has not been reached */
#define POSITION     (SIZE_MAX - 1) /* … and of "()" */

struct matcher {
    lua_State *lua;
    struct bytes text, pattern;
    size_t steps;
    unsigned depth, capture_count;
    struct {
        size_t at, length;
    } captures[CAPTURES_MAX];
};

static void spend(struct matcher *m, size_t steps)
{
    m->steps += steps;
    if (m->steps < TICK_STEPS) return;
    m->steps = 0;
    script_tick(m->lua);
}

/* Is the character in the class that %letter names? Any other character after % stands for itself. */
static bool in_class(uint8_t ch, uint8_t letter)
{
    bool in;
    switch (tolower(letter)) {
    case 'a': in = isalpha(ch); break;
    case 'c': in = iscntrl(ch); break;
    case 'd': in = isdigit(ch); break;
    case 'l': in = islower(ch); break;
    case 'p': in = ispunct(ch); break;
    case 's': in = isspace(ch); break;
    case 'u': in = isupper(ch); break;
    case 'w': in = isalnum(ch); break;
    case 'x': in = isxdigit(ch); break;
    case 'z': in = ch == 0; break;
    default: return ch == letter;
    }
    return isupper(letter) ? !in : in;
}

/* The single-character item that begins at this place in the pattern. */
static struct bytes item_at(struct matcher *m, size_t at)
{
    const uint8_t *p = m->pattern.p;
    size_t end = at + 1, n = m->pattern.n;
    if (p[at] == '%' && end++ == n) luaL_error(m->lua, "malformed pattern (ends with '%%')");
    if (p[at] == '[') {
        if (end < n && p[end] == '^') end++;
        for (size_t first = end; end < n && (p[end] != ']' || end == first);) end += p[end] == '%' ? 2 : 1;
        if (end++ >= n) luaL_error(m->lua, "malformed pattern (missing ']')");
    }
    return bytes_of(p + at, end - at);
}

static bool in_set(uint8_t ch, struct bytes set)
{
    bool negated = set.p[1] == '^';
    for (size_t i = 1u + negated, last = set.n - 1; i < last; i++) {
        bool in = set.p[i] == ch;
        if (set.p[i] == '%') {
            in = in_class(ch, set.p[++i]);
        } else if (i + 2 < last && set.p[i + 1] == '-') {
            in = set.p[i] <= ch && ch <= set.p[i + 2];
            i += 2;
        }
        if (in) return !negated;
    }
    return negated;
}

static bool item_matches(struct matcher *m, struct bytes item, size_t at)
{
    spend(m, item.n);
    if (at >= m->text.n) return false;
    uint8_t ch = m->text.p[at];
    if (item.p[0] == '%') return in_class(ch, item.p[1]);
    return item.p[0] == '[' ? in_set(ch, item) : item.p[0] == '.' || item.p[0] == ch;
}

static size_t match(struct matcher *m, size_t at, size_t next);

/* An item with *, +, - or ? behind it, and then the pattern from `next` on. */
static size_t match_repeated(struct matcher *m, size_t at, struct bytes item, uint8_t how, size_t next)
{
    size_t count = 0, end;
    if (how == '-') {
        while ((end = match(m, at, next)) == NO_MATCH && item_matches(m, item, at)) at++;
        return end;
    }
    while ((how != '?' || count == 0) && item_matches(m, item, at + count)) count++;
    for (size_t least = how == '+', tries = count + 1; tries > least; tries--)
        if ((end = match(m, at + tries - 1, next)) != NO_MATCH) return end;
    return NO_MATCH;
}

static size_t match_opening(struct matcher *m, size_t at, size_t next)
{
    bool position = next < m->pattern.n && m->pattern.p[next] == ')';
    if (m->capture_count == CAPTURES_MAX) luaL_error(m->lua, "too many captures");
    m->captures[m->capture_count].at = at;
    m->captures[m->capture_count++].length = position ? POSITION : OPEN;
    size_t end = match(m, at, next + position);
    if (end == NO_MATCH) m->capture_count--;
    return end;
}

static size_t match_closing(struct matcher *m, size_t at, size_t next)
{
    unsigned i = m->capture_count;
    while (i > 0 && m->captures[i - 1].length != OPEN) i--;
    if (i == 0) return (size_t)luaL_error(m->lua, "invalid pattern capture");
    m->captures[i - 1].length = at - m->captures[i - 1].at;
    size_t end = match(m, at, next);
    if (end == NO_MATCH) m->captures[i - 1].length = OPEN;
    return end;
}

static size_t skip_balanced(struct matcher *m, size_t at, uint8_t opening, uint8_t closing)
{
    if (at == m->text.n || m->text.p[at] != opening) return NO_MATCH;
    for (size_t open = 1; ++at < m->text.n; spend(m, 1)) {
        if (m->text.p[at] == closing && --open == 0) return at + 1;
        if (m->text.p[at] != closing && m->text.p[at] == opening) open++;
    }
    return NO_MATCH;
}

/* %b, %f or a back reference at *next, which moves behind it. Returns where the text goes on. */
static size_t skip_special(struct matcher *m, size_t at, size_t *next)
{
    const uint8_t *p = m->pattern.p + *next;
    size_t left = m->pattern.n - *next;
    *next += 2;
    if (p[1] == 'b') {
        if (left < 4) luaL_error(m->lua, "unbalanced pattern");
        *next += 2;
        return skip_balanced(m, at, p[2], p[3]);
    }
    if (p[1] == 'f') {
        if (left < 3 || p[2] != '[') luaL_error(m->lua, "missing '[' after '%%f' in pattern");
        struct bytes set = item_at(m, *next);
        *next += set.n;
        spend(m, set.n);
        return !in_set(at != 0 ? m->text.p[at - 1] : 0, set) && in_set(at < m->text.n ? m->text.p[at] : 0, set)
                   ? at
                   : NO_MATCH;
    }
    unsigned i = (unsigned)(p[1] - '1');
    if (i >= m->capture_count || m->captures[i].length == OPEN)
        return (size_t)luaL_error(m->lua, "invalid capture index");
    size_t length = m->captures[i].length;
    if (length > m->text.n - at) return NO_MATCH;
    spend(m, length / 16);
    return memcmp(m->text.p + at, m->text.p + m->captures[i].at, length) == 0 ? at + length : NO_MATCH;
}

static size_t match_items(struct matcher *m, size_t at, size_t next)
{
    const uint8_t *p = m->pattern.p;
    for (size_t n = m->pattern.n; next < n && at != NO_MATCH;) {
        if (p[next] == '(') return match_opening(m, at, next + 1);
        if (p[next] == ')') return match_closing(m, at, next + 1);
        if (p[next] == '$' && next + 1 == n) return at == m->text.n ? at : NO_MATCH;
        if (p[next] == '%' && next + 1 < n && (p[next + 1] == 'b' || p[next + 1] == 'f' || isdigit(p[next + 1]))) {
            at = skip_special(m, at, &next);
            continue;
        }
        struct bytes item = item_at(m, next);
        next += item.n;
        if (next < n && strchr("*+-?", p[next]) != NULL) return match_repeated(m, at, item, p[next], next + 1);
        at = item_matches(m, item, at) ? at + 1 : NO_MATCH;
    }
    return at;
}

/* Matches the text from `at` against the pattern from `next`, and returns where the match ends. */
static size_t match(struct matcher *m, size_t at, size_t next)
{
    if (++m->depth > DEPTH_MAX) luaL_error(m->lua, "pattern too complex");
    spend(m, 1);
    size_t end = match_items(m, at, next);
    m->depth--;
    return end;
}

/* As in Lua 5.1, a zero byte ends the pattern. */
static void matcher_init(struct matcher *m, lua_State *lua, int text_index, int pattern_index)
{
    m->lua = lua;
    m->text = script_check_bytes(lua, text_index);
    m->pattern = bytes_str(luaL_checkstring(lua, pattern_index));
    m->steps = m->depth = m->capture_count = 0;
}

/* Finds the first match that begins at *start or later. */
static size_t search(struct matcher *m, size_t *start, bool anchored)
{
    for (; *start <= m->text.n; ++*start) {
        m->capture_count = 0;
        size_t end = match(m, *start, anchored);
        if (end != NO_MATCH || anchored) return end;
    }
    return NO_MATCH;
}

/* Capture 0 of a pattern without captures is the whole match. */
static void push_capture(struct matcher *m, unsigned i, size_t start, size_t end)
{
    if (i >= m->capture_count && i != 0) luaL_error(m->lua, "invalid capture index");
    else if (i >= m->capture_count) script_push_bytes(m->lua, bytes_of(m->text.p + start, end - start));
    else if (m->captures[i].length == OPEN) luaL_error(m->lua, "unfinished capture");
    else if (m->captures[i].length == POSITION) lua_pushinteger(m->lua, (lua_Integer)m->captures[i].at + 1);
    else script_push_bytes(m->lua, bytes_of(m->text.p + m->captures[i].at, m->captures[i].length));
}

static int push_captures(struct matcher *m, unsigned least, size_t start, size_t end)
{
    unsigned count = MAX(m->capture_count, least);
    luaL_checkstack(m->lua, (int)count, "too many captures");
    for (unsigned i = 0; i < count; i++) push_capture(m, i, start, end);
    return (int)count;
}

static int find_or_match(lua_State *lua, bool find)
{
    struct matcher m;
    matcher_init(&m, lua, 1, 2);
    lua_Integer given = luaL_optinteger(lua, 3, 1), length = (lua_Integer)m.text.n;
    size_t start = (size_t)MIN(MAX(given < 0 ? length + given + 1 : given, 1) - 1, length), end;
    if (find && (lua_toboolean(lua, 4) || strpbrk((const char *)m.pattern.p, "^$*+?.([%-") == NULL)) {
        struct bytes wanted = script_check_bytes(lua, 2);
        const uint8_t *found = memmem(m.text.p + start, m.text.n - start, wanted.p, wanted.n);
        spend(&m, m.text.n / 16);
        start = found != NULL ? (size_t)(found - m.text.p) : 0;
        end = found != NULL ? start + wanted.n : NO_MATCH;
    } else {
        end = search(&m, &start, m.pattern.p[0] == '^');
    }
    if (end == NO_MATCH) {
        lua_pushnil(lua);
        return 1;
    }
    if (!find) return push_captures(&m, 1, start, end);
    lua_pushinteger(lua, (lua_Integer)start + 1);
    lua_pushinteger(lua, (lua_Integer)end);
    return 2 + push_captures(&m, 0, start, end);
}

static int string_find(lua_State *lua) { return find_or_match(lua, true); }
static int string_match(lua_State *lua) { return find_or_match(lua, false); }

/* Upvalues: the text, the pattern, and where to go on. */
static int next_match(lua_State *lua)
{
    struct matcher m;
    matcher_init(&m, lua, lua_upvalueindex(1), lua_upvalueindex(2));
    size_t start = (size_t)lua_tointeger(lua, lua_upvalueindex(3)), end = search(&m, &start, false);
    if (end == NO_MATCH) return 0;
    lua_pushinteger(lua, (lua_Integer)(end + (end == start)));
    lua_replace(lua, lua_upvalueindex(3));
    return push_captures(&m, 1, start, end);
}

static int string_gmatch(lua_State *lua)
{
    luaL_checkstring(lua, 1);
    luaL_checkstring(lua, 2);
    lua_settop(lua, 2);
    lua_pushinteger(lua, 0);
    lua_pushcclosure(lua, next_match, 3);
    return 1;
}

static void add_template(struct matcher *m, luaL_Buffer *out, size_t start, size_t end)
{
    struct bytes template = script_check_bytes(m->lua, 3);
    for (size_t i = 0; i < template.n; i++, spend(m, 1)) {
        bool escaped = template.p[i] == '%';
        uint8_t ch = template.p[escaped ? ++i : i]; /* a Lua string ends with a zero byte */
        if (!escaped || !isdigit(ch)) {
            luaL_addchar(out, ch);
            continue;
        }
        if (ch == '0') script_push_bytes(m->lua, bytes_of(m->text.p + start, end - start));
        else push_capture(m, (unsigned)(ch - '1'), start, end);
        luaL_addvalue(out);
    }
}

static void add_replacement(struct matcher *m, luaL_Buffer *out, size_t start, size_t end)
{
    lua_State *lua = m->lua;
    if (lua_isstring(lua, 3)) {
        add_template(m, out, start, end);
        return;
    }
    if (lua_istable(lua, 3)) {
        push_capture(m, 0, start, end);
        lua_gettable(lua, 3);
    } else {
        lua_pushvalue(lua, 3);
        lua_call(lua, push_captures(m, 1, start, end), 1);
    }
    if (!lua_toboolean(lua, -1)) {
        lua_pop(lua, 1);
        script_push_bytes(lua, bytes_of(m->text.p + start, end - start));
    }
    if (!lua_isstring(lua, -1)) luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
    luaL_addvalue(out);
}

static int string_gsub(lua_State *lua)
{
    struct matcher m;
    luaL_Buffer out;
    if (fiber_stack_left() < STACK_NEEDED) return luaL_error(lua, "C stack overflow");
    matcher_init(&m, lua, 1, 2);
    luaL_argcheck(lua, lua_isstring(lua, 3) || lua_istable(lua, 3) || lua_isfunction(lua, 3), 3,
                  "string/function/table expected");
    lua_Integer count = 0, count_max = luaL_optinteger(lua, 4, (lua_Integer)m.text.n + 1);
    bool anchored = m.pattern.p[0] == '^';
    size_t copied = 0;
    luaL_buffinit(lua, &out);
    for (size_t start = 0, end; count < count_max && (end = search(&m, &start, anchored)) != NO_MATCH;) {
        luaL_addlstring(&out, (const char *)m.text.p + copied, start - copied);
        add_replacement(&m, &out, start, end);
        count++;
        copied = end;
        start = end + (end == start);
        if (anchored) break;
    }
    luaL_addlstring(&out, (const char *)m.text.p + copied, m.text.n - copied);
    luaL_pushresult(&out);
    lua_pushinteger(lua, count);
    return 2;
}

void script_open_patterns(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"find", string_find},    {"match", string_match}, {"gmatch", string_gmatch},
                                         {"gfind", string_gmatch}, {"gsub", string_gsub},   {NULL, NULL}};
    luaL_register(lua, NULL, functions);
}
