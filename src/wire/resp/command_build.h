/* command_build.h - what the data commands' builders share: parsing of arguments, and Redis's error texts.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A builder returns ST_OK, or what command_fail returned. Threading: pure. */
#ifndef CAIRN_WIRE_RESP_COMMAND_BUILD_H
#define CAIRN_WIRE_RESP_COMMAND_BUILD_H

#include "model/kv/kv_build.h"
#include "wire/resp/command.h"

#define BUILD(name)      static enum status name(const struct bytes *argv, size_t argc, struct command_op *out)

#define ERROR_SYNTAX     "ERR syntax error"
#define ERROR_INTEGER    "ERR value is not an integer or out of range"
#define ERROR_FLOAT      "ERR value is not a valid float"
#define ERROR_BIT_OFFSET "ERR bit offset is not an integer or out of range"

/* Keys that have to lie together do not: Redis's words, and for ordered tables what holds there. */
static inline const char *command_cross_slot(struct partitioner by)
{
    if (!place_ordered(by)) return "CROSSSLOT Keys in request don't hash to the same slot";
    return "CROSSSLOT Keys in request don't lie together: in this table only those do that agree in what `together` says";
}

enum status command_build_once(const struct bytes *argv, size_t argc, struct command_op *out); /* ONCE */

/* Writes the error and returns ST_INVALID. */
enum status command_fail(struct command_op *out, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
enum status command_fail_arity(struct command_op *out, const char *name);

/* Sets opcode and flags, and returns ST_OK: the last line of a builder. */
static inline enum status command_is(struct command_op *out, uint16_t opcode, uint8_t flags)
{
    out->opcode = opcode;
    out->flags = flags;
    return ST_OK;
}

/* To be called after command_fail, where Redis looks at the keys before it finds that fault: the error becomes an op (KV_REFUSE),
 * which answers it only if the keys are of this type, and the first one exists or `absent` is KV_ABSENT_ERROR. */
enum status command_refuse(struct command_op *out, const struct bytes *keys, size_t n, uint8_t type, uint8_t absent,
                           const char *wrong);
static inline uint64_t command_value_max(const struct command_op *out)
{
    return out->value_max != 0 ? MIN(out->value_max, KV_STRING_MAX) : KV_STRING_MAX;
}

/* 'ms' or 'ms-seq'. */
bool command_stream_id(struct bytes text, struct kv_id *out);

/* A 64-bit number, as Redis's getLongLongFromObjectOrReply. */
enum status command_i64(struct command_op *out, struct bytes arg, int64_t *value);
static inline bool command_word(struct bytes arg, const char *lower) { return bytes_equal_nocase(arg, lower); }

/* ONCE: for how long its outcome is kept, and whether the op that was built may have that id. */
enum status command_once_time(struct command_op *out, struct bytes text, uint64_t *out_ms);
enum status command_once_fits(struct command_op *built, struct bytes id, struct bytes body);

/* Is it a number for INCRBYFLOAT? */
bool command_float_valid(struct bytes arg, bool *out_infinite);

/* The time of SET, SETEX, GETEX, …: above 0, in range. `unit_ms`: 1 or 1000. */
enum status command_expiry(struct command_op *out, struct bytes arg, uint8_t mode, int64_t unit_ms, const char *name,
                           struct kv_when *when);
/* The latest relative time that can be added to any timestamp. */
#define RELATIVE_MS_MAX (INT64_MAX - ((int64_t)1 << 46))

/* NX, XX, GT and LT (enum kv_expire_flags), from argv[3] on. */
enum status command_expire_flags(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t *flags);

/* [MATCH pattern] [COUNT count] [TYPE type] [NOVALUES] from argv[at] on. type or no_values NULL: the option is not allowed. */
enum status command_scan_options(const struct bytes *argv, size_t argc, size_t at, struct command_op *out,
                                 struct bytes *pattern, uint64_t *count, uint8_t *type, bool *no_values);
enum status command_cursor(struct command_op *out, struct bytes arg, uint64_t *cursor);

/* Do all keys of the op lie in one place? Its body must be all that `built->body` holds. */
bool command_keys_together(const struct command_op *built);
/* Builds a command that stands inside another one (ONCE, IF), as one op. */
enum status command_build_inner(const struct command *command, const struct bytes *argv, size_t argc,
                                struct command_op *out);

#define SORT_GETS_MAX 256u
struct sort_options {
    uint8_t how;                    /* enum kv_sort */
    int64_t first, count;           /* a negative count: all */
    const struct bytes *by, *store; /* NULL: none; by: one with a star */
    struct bytes gets[SORT_GETS_MAX];
    size_t get_count;
};
enum status command_sort_options(const struct bytes *argv, size_t argc, struct command_op *out, bool read_only,
                                 struct sort_options *options);
enum status command_sort_program(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out);

enum status command_xreadgroup_program(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out);

/* What the deletion of a stream's entry does about the groups that still refer to it (cmd_stream_delete.c). */
enum stream_references { REFERENCES_KEEP, REFERENCES_DELETE, REFERENCES_PROTECT };
bool command_stream_references(struct bytes word, enum stream_references *out); /* KEEPREF, DELREF or ACKED */
struct kv_trim;
enum status command_trim_referenced(struct resp_program *p, struct bytes key, const struct kv_trim *trim,
                                    enum stream_references references, int64_t *out_deleted);
enum status command_build_xdelex(const struct bytes *argv, size_t argc, struct command_op *out);
enum status command_build_xackdel(const struct bytes *argv, size_t argc, struct command_op *out);

/* SET with IFNE, IFDEQ or IFDNE, which stands at argv[at] (cmd_conditional.c). */
bool command_is_string_test(struct bytes word);
enum status command_set_if(struct resp_program *p, const struct bytes *argv, size_t argc, size_t at, bool gets,
                           struct buf *out);

/* The options that SET, GETEX and their kin share; each may be said again, but at most one of its kind. */
struct time_options {
    struct kv_when when;
    bool time_given;
    struct bytes time;
    int64_t unit_ms;
};
/* EX, PX, EXAT or PXAT at argv[*i], with its number. */
bool command_take_time(const struct bytes *argv, size_t argc, size_t *i, struct time_options *o);
bool command_take_mode(uint8_t mode, struct time_options *o);
enum status command_check_time(struct command_op *out, const char *name, struct time_options *o); /* and sets when.ms */

/* A double that is not NaN. */
bool command_double(struct bytes arg, double *out);
/* The last line of a builder whose command is a program. `name` is for the error where programs can't be used. */
enum status command_program(struct command_op *out, const char *name, command_program_run run, bool writes);

/* Makes the op wait, up to that many seconds, until one of its first `keys` keys has a value of that type. */
enum status command_pop_wait(struct command_op *out, struct bytes seconds, uint8_t type, size_t keys);
/* The last line of a builder of KV_LPOP or KV_ZPOP. */
enum status command_pop(struct command_op *out, uint16_t opcode, const struct bytes *keys, size_t n, uint8_t end,
                        uint8_t form, int64_t count);
/* Builds LMPOP, ZMPOP, BLMPOP or BZMPOP. */
enum status command_multi_pop(const struct bytes *argv, size_t argc, struct command_op *out, uint8_t type, bool blocks);

#endif
