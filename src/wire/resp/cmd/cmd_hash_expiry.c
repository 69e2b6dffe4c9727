/* cmd_hash_expiry.c - how the commands on the expiry of a hash's fields become ops. Their error texts are Valkey's.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/cmd/cmd_hash_expiry.h"

#include "model/kv/kv_build_types.h"

#define ERROR_FIELD_COUNT "ERR numfields should be greater than 0 and match the provided number of fields"

/* Where the word FIELDS stands, from `at` on; argc if nowhere. */
static size_t find_fields(const struct bytes *argv, size_t argc, size_t at)
{
    while (at < argc && !command_word(argv[at], "fields")) at++;
    return at;
}

/* Checks FIELDS count field …, from argv[at] to the end. Each field takes `width` arguments. */
static enum status check_fields(const struct bytes *argv, size_t argc, size_t at, size_t width, const char *error,
                                struct command_op *out)
{
    int64_t count;
    if (at + 2 > argc || !command_word(argv[at], "fields")) return command_fail(out, "%s", error);
    if (command_i64(out, argv[at + 1], &count) != ST_OK) return ST_INVALID;
    bool fits = count > 0 && (uint64_t)count <= argc && (size_t)count * width == argc - at - 2;
    return fits ? ST_OK : command_fail(out, "%s", error);
}

/* Unlike SET, these commands take the time 0. */
static enum status parse_time(struct bytes text, uint8_t mode, int64_t unit_ms, const char *name,
                              struct command_op *out, struct kv_when *out_when)
{
    *out_when = (struct kv_when){mode, 0};
    return bytes_equal(text, BYTES_LIT("0")) ? ST_OK : command_expiry(out, text, mode, unit_ms, name, out_when);
}

/* ---- HEXPIRE and its kin ---- */

static enum status build_expire(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t mode,
                                int64_t unit_ms, const char *name)
{
    size_t at = find_fields(argv, argc, 3);
    uint8_t flags = 0;
    struct kv_when when;
    if (check_fields(argv, argc, at, 1, ERROR_FIELD_COUNT, out) != ST_OK ||
        command_expire_flags(argv, at, out, &flags) != ST_OK ||
        parse_time(argv[2], mode, unit_ms, name, out, &when) != ST_OK)
        return ST_INVALID;
    kv_build_hexpire(out->body, argv[1], flags, when, argv + at + 2, argc - at - 2);
    return command_is(out, KV_HEXPIRE, 0);
}

HASH_BUILD(hexpire) { return build_expire(argv, argc, out, KV_WHEN_RELATIVE, 1000, "hexpire"); }
HASH_BUILD(hpexpire) { return build_expire(argv, argc, out, KV_WHEN_RELATIVE, 1, "hpexpire"); }
HASH_BUILD(hexpireat) { return build_expire(argv, argc, out, KV_WHEN_ABSOLUTE, 1000, "hexpireat"); }
HASH_BUILD(hpexpireat) { return build_expire(argv, argc, out, KV_WHEN_ABSOLUTE, 1, "hpexpireat"); }

static enum status build_without_options(const struct bytes *argv, size_t argc, struct command_op *out, uint16_t opcode,
                                         uint8_t mode)
{
    if (check_fields(argv, argc, 2, 1, ERROR_FIELD_COUNT, out) != ST_OK) return ST_INVALID;
    kv_build_hexpire(out->body, argv[1], 0, (struct kv_when){mode, 0}, argv + 4, argc - 4);
    return command_is(out, opcode, 0);
}

HASH_BUILD(hpersist) { return build_without_options(argv, argc, out, KV_HEXPIRE, KV_WHEN_PERSIST); }
HASH_BUILD(hgetdel) { return build_without_options(argv, argc, out, KV_HGETDEL, KV_WHEN_ABSOLUTE); }

static enum status build_ttl(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t mode)
{
    if (check_fields(argv, argc, 2, 1, ERROR_SYNTAX, out) != ST_OK) return ST_INVALID;
    kv_build_key_u8(out->body, argv[1], mode);
    kv_build_keys(out->body, argv + 4, argc - 4);
    return command_is(out, KV_HTTL, OP_READ);
}

HASH_BUILD(httl) { return build_ttl(argv, argc, out, KV_TTL_S); }
HASH_BUILD(hpttl) { return build_ttl(argv, argc, out, KV_TTL_MS); }
HASH_BUILD(hexpiretime) { return build_ttl(argv, argc, out, KV_TTL_AT_S); }
HASH_BUILD(hpexpiretime) { return build_ttl(argv, argc, out, KV_TTL_AT_MS); }

/* ---- HGETEX, HSETEX ---- */

struct options {
    uint8_t flags; /* enum kv_hsetex_flags */
    struct kv_when when;
};

static uint8_t condition_named(struct bytes word)
{
    static const char *const words[] = {"nx", "xx", "fnx", "fxx"}; /* as enum kv_hsetex_flags */
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        if (command_word(word, words[i])) return (uint8_t)(1u << i);
    return 0;
}

/* Reads the options of HSETEX or HGETEX, which end before argv[end]. */
static enum status parse_options(const struct bytes *argv, size_t end, bool sets, struct command_op *out,
                                 struct options *options)
{
    *options = (struct options){0};
    for (size_t i = 2; i < end; i++) {
        bool seconds = command_word(argv[i], "ex") || command_word(argv[i], "exat");
        bool absolute = command_word(argv[i], "exat") || command_word(argv[i], "pxat");
        bool is_time = (seconds || absolute || command_word(argv[i], "px")) && i + 1 < end;
        if (sets && condition_named(argv[i]) != 0) {
            options->flags |= condition_named(argv[i]);
        } else if (options->when.mode != KV_WHEN_NONE ||
                   !(is_time || command_word(argv[i], sets ? "keepttl" : "persist"))) {
            return command_fail(out, ERROR_SYNTAX);
        } else if (!is_time) {
            options->when.mode = sets ? KV_WHEN_KEEP : KV_WHEN_PERSIST;
        } else if (parse_time(argv[++i], absolute ? KV_WHEN_ABSOLUTE : KV_WHEN_RELATIVE, seconds ? 1000 : 1,
                              sets ? "hsetex" : "hgetex", out, &options->when) != ST_OK) {
            return ST_INVALID;
        }
    }
    bool contradicts = (options->flags & KV_HSETEX_NX && options->flags & KV_HSETEX_XX) ||
                       (options->flags & KV_HSETEX_FNX && options->flags & KV_HSETEX_FXX);
    return contradicts ? command_fail(out, ERROR_SYNTAX) : ST_OK;
}

HASH_BUILD(hgetex)
{
    size_t at = find_fields(argv, argc, 2);
    struct options options;
    if (check_fields(argv, argc, at, 1, ERROR_FIELD_COUNT, out) != ST_OK ||
        parse_options(argv, at, false, out, &options) != ST_OK)
        return ST_INVALID;
    if (options.when.mode == KV_WHEN_NONE) {
        kv_build_fields(out->body, argv[1], argv + at + 2, argc - at - 2);
        return command_is(out, KV_HMGET, OP_READ);
    }
    kv_build_hexpire(out->body, argv[1], 0, options.when, argv + at + 2, argc - at - 2);
    return command_is(out, KV_HGETEX, 0);
}

HASH_BUILD(hsetex)
{
    size_t at = find_fields(argv, argc, 2);
    struct options options;
    if (check_fields(argv, argc, at, 2, ERROR_FIELD_COUNT, out) != ST_OK ||
        parse_options(argv, at, true, out, &options) != ST_OK)
        return ST_INVALID;
    kv_build_hsetex(out->body, argv[1], options.flags, options.when, argv + at + 2, (argc - at - 2) / 2);
    return command_is(out, out->orders_hashes ? KV_HSETEX_ORDERED : KV_HSETEX, 0);
}
