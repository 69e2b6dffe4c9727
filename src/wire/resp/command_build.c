/* command_build.c - what the data commands' builders share.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/command_build.h"

#include <ctype.h>
#include <errno.h>
#include <fenv.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/extended.h"
#include "model/kv/kv_build_types.h"

enum status command_fail(struct command_op *out, const char *fmt, ...)
{
    char text[256];
    va_list args;
    va_start(args, fmt);
    int n = vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    ASSERT(n >= 0);
    buf_put(out->error, text, MIN((size_t)n, sizeof text - 1));
    return ST_INVALID;
}

enum status command_fail_arity(struct command_op *out, const char *name)
{
    return command_fail(out, "ERR wrong number of arguments for '%s' command", name);
}

enum status command_refuse(struct command_op *out, const struct bytes *keys, size_t n, uint8_t type, uint8_t absent,
                           const char *wrong)
{
    struct kv_refusal r = {.type = type, .absent = absent, .wrong = bytes_str(wrong), .error = buf_view(out->error)};
    kv_build_refuse(out->body, keys, n, &r);
    buf_clear(out->error);
    return command_is(out, KV_REFUSE, OP_READ);
}

enum status command_i64(struct command_op *out, struct bytes arg, int64_t *value)
{
    return bytes_to_i64(arg, value) ? ST_OK : command_fail(out, ERROR_INTEGER);
}

bool command_float_valid(struct bytes arg, bool *out_infinite)
{
    char copy[5120];
    if (arg.n == 0 || arg.n >= sizeof copy || isspace(arg.p[0])) return false;
    memcpy(copy, arg.p, arg.n);
    copy[arg.n] = 0;
    char *end;
    errno = 0;
    long double v = extended_parse(copy, &end, FE_TONEAREST);
    *out_infinite = isinf(v) != 0;
    return (size_t)(end - copy) == arg.n && !isnan(v) && !(errno == ERANGE && (isinf(v) || fpclassify(v) == FP_ZERO));
}

enum status command_expiry(struct command_op *out, struct bytes arg, uint8_t mode, int64_t unit_ms, const char *name,
                           struct kv_when *when)
{
    int64_t v;
    if (command_i64(out, arg, &v) != ST_OK) return ST_INVALID;
    bool bad = v <= 0 || v > INT64_MAX / unit_ms;
    if (!bad && mode == KV_WHEN_RELATIVE && v * unit_ms > RELATIVE_MS_MAX) bad = true;
    if (bad) return command_fail(out, "ERR invalid expire time in '%s' command", name);
    *when = (struct kv_when){mode, v * unit_ms};
    return ST_OK;
}

enum status command_expire_flags(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t *flags)
{
    static const char *const names[] = {"nx", "xx", "gt", "lt"};
    for (size_t i = 3; i < argc; i++) {
        size_t f = 0;
        while (f < ARRAY_COUNT(names) && !command_word(argv[i], names[f])) f++;
        if (f == ARRAY_COUNT(names))
            return command_fail(out, "ERR Unsupported option %.*s", (int)MIN(argv[i].n, 128), (const char *)argv[i].p);
        *flags |= (uint8_t)(1u << f);
    }
    bool nx = *flags & KV_EXPIRE_NX, xx = *flags & KV_EXPIRE_XX, gt = *flags & KV_EXPIRE_GT, lt = *flags & KV_EXPIRE_LT;
    if (nx && (xx || gt || lt))
        return command_fail(out, "ERR NX and XX, GT or LT options at the same time are not compatible");
    if (gt && lt) return command_fail(out, "ERR GT and LT options at the same time are not compatible");
    return ST_OK;
}

enum status command_scan_options(const struct bytes *argv, size_t argc, size_t at, struct command_op *out,
                                 struct bytes *pattern, uint64_t *count, uint8_t *type, bool *no_values)
{
    *pattern = BYTES_LIT("*");
    *count = 10;
    for (size_t i = at; i < argc; i++) {
        struct bytes option = argv[i];
        if (no_values != NULL && command_word(option, "novalues")) {
            *no_values = true;
            continue;
        }
        if (++i == argc) return command_fail(out, ERROR_SYNTAX);
        struct bytes value = argv[i];
        if (command_word(option, "count")) {
            int64_t n;
            if (command_i64(out, value, &n) != ST_OK) return ST_INVALID;
            if (n < 1) return command_fail(out, ERROR_SYNTAX);
            *count = (uint64_t)n;
        } else if (command_word(option, "match")) {
            *pattern = value;
        } else if (type != NULL && command_word(option, "type")) {
            *type = kv_type_named(value);
        } else {
            return command_fail(out, ERROR_SYNTAX);
        }
    }
    return ST_OK;
}

enum status command_cursor(struct command_op *out, struct bytes arg, uint64_t *cursor)
{
    while (arg.n > 1 && arg.p[0] == '0') arg = bytes_of(arg.p + 1, arg.n - 1);
    if (arg.n == 0) arg = BYTES_LIT("0"); /* as Redis reads it */
    return bytes_to_u64(arg, cursor) ? ST_OK : command_fail(out, "ERR invalid cursor");
}

bool command_double(struct bytes arg, double *out)
{
    char copy[512], *end;
    if (arg.n == 0 || arg.n >= sizeof copy || isspace(arg.p[0])) return false;
    memcpy(copy, arg.p, arg.n);
    copy[arg.n] = 0;
    errno = 0;
    *out = strtod(copy, &end);
    return (size_t)(end - copy) == arg.n && !isnan(*out) && !(errno == ERANGE && (isinf(*out) || *out == 0));
}

enum status command_program(struct command_op *out, const char *name, command_program_run run, bool writes)
{
    if (!out->takes_program) return command_fail(out, "ERR not executed: %s can't be used inside this command", name);
    out->program = run;
    return command_is(out, 0, writes ? 0 : OP_READ);
}

enum status command_pop_wait(struct command_op *out, struct bytes seconds, uint8_t type, size_t keys)
{
    double timeout;
    if (!command_double(seconds, &timeout)) return command_fail(out, "ERR timeout is not a float or out of range");
    if (timeout * 1000 > (double)RELATIVE_MS_MAX) return command_fail(out, "ERR timeout is out of range");
    if (timeout < 0) return command_fail(out, "ERR timeout is negative");
    out->wait = (struct command_wait){
        .asked = true, .ms = (int64_t)ceil(timeout * 1000), .pop_type = type, .pop_keys = keys};
    return ST_OK;
}

enum status command_pop(struct command_op *out, uint16_t opcode, const struct bytes *keys, size_t n, uint8_t end,
                        uint8_t form, int64_t count)
{
    kv_build_keys(out->body, keys, n);
    buf_put_u8(out->body, end);
    buf_put_u8(out->body, form);
    buf_put_u64(out->body, (uint64_t)count);
    return command_is(out, opcode, 0);
}

enum status command_multi_pop(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t type, bool blocks)
{
    bool list = type == KV_TYPE_LIST;
    size_t first = blocks ? 3 : 2;
    int64_t keys, count = 0;
    if (!bytes_to_i64(argv[first - 1], &keys) || keys < 1)
        return command_fail(out, "ERR numkeys should be greater than 0");
    if ((uint64_t)keys >= argc - first) return command_fail(out, ERROR_SYNTAX);
    size_t where = first + (size_t)keys;
    bool last = command_word(argv[where], list ? "right" : "max");
    if (!last && !command_word(argv[where], list ? "left" : "min")) return command_fail(out, ERROR_SYNTAX);
    for (size_t i = where + 1; i < argc; i += 2) {
        if (count != 0 || !command_word(argv[i], "count") || i + 1 == argc) return command_fail(out, ERROR_SYNTAX);
        if (!bytes_to_i64(argv[i + 1], &count) || count < 1)
            return command_fail(out, "ERR count should be greater than 0");
    }
    if (blocks && command_pop_wait(out, argv[1], type, (size_t)keys) != ST_OK) return ST_INVALID;
    return command_pop(out, list ? KV_LPOP : KV_ZPOP, argv + first, (size_t)keys, last, KV_POP_KEYED_MANY,
                       MAX(count, 1));
}

struct together {
    struct partitioner by;
    struct point at;
    size_t keys;
    bool apart;
};

static bool note_place(void *ctx, struct bytes key, bool read)
{
    struct together *t = ctx;
    struct point at;
    place_of(t->by, key, &at);
    if (t->keys++ == 0) t->at = at;
    t->apart = !point_equal(&at, &t->at);
    return !t->apart;
}

bool command_keys_together(const struct command_op *built)
{
    struct together t = {.by = built->by};
    op_keys(&(struct op){.semantics = OP_SEMANTICS, .opcode = built->opcode, .body = buf_view(built->body)}, note_place,
            &t);
    return !t.apart;
}

enum status command_build_inner(const struct command *command, const struct bytes *argv, size_t argc,
                                struct command_op *out)
{
    if (command->flags & COMMAND_WHOLE_KEYS && out->multi_master)
        return command_fail(out, "ERR not executed: '%s' is not for multi-master tables", command->name);
    out->takes_program = false;
    enum status st = command->build(argv, argc, out);
    if (st == ST_OK && command->flags & COMMAND_WHOLE_KEYS && !out->any_slots && !command_keys_together(out))
        return command_fail(out, "%s", command_cross_slot(out->by));
    return st;
}
