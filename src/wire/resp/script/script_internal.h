/* script_internal.h - what the files of this folder share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_RESP_SCRIPT_INTERNAL_H
#define CAIRN_WIRE_RESP_SCRIPT_INTERNAL_H

#include <lauxlib.h>
#include <lua.h>

#include "base/hash.h"
#include "model/view/row_tree.h"
#include "wire/resp/resp_program.h"

#define SCRIPT_SHA_TEXT         40u
#define SCRIPT_TEXT_MAX         (1u << 20)
#define SCRIPT_SHORT_TEXT_MAX   4096u        /* compiles in about a millisecond, whatever it holds */
#define SCRIPT_MEMORY_MAX       (128u << 20) /* of one script, garbage included */
#define SCRIPT_SHARD_MEMORY_MAX (512u << 20) /* of all interpreters of a shard */
#define SCRIPT_DEPTH_MAX        1000         /* of tables within tables, where they are converted */

/* The scripts of one shard. */
struct resp_scripts {
    struct row_tree texts; /* by SHA-1 in hexadecimal; `number` says when each was last used */
    size_t text_bytes;
    uint64_t uses;
    struct list idle, running; /* struct script */
    size_t idle_count;
    size_t memory;      /* of all interpreters */
    struct list fresh;  /* the batches that no fiber has taken yet (script_batch.c) */
    uint64_t quick[64]; /* by their hashes: those of scripts whose last run was quick */
};

enum script_flags {
    SCRIPT_READ_ONLY = 1,
    SCRIPT_NO_CLUSTER = 2,
    SCRIPT_ALLOW_OOM = 4, /* these three change nothing here. A function's flags are stored */
    SCRIPT_ALLOW_STALE = 8,
    SCRIPT_ALLOW_CROSS_SLOT = 16,
};
unsigned script_flag_named(struct bytes name); /* 0: there is none */
const char *script_flag_name(unsigned flag);

/* An interpreter, and the run that it is doing. */
struct script {
    struct link link;
    struct resp_scripts *all;
    lua_State *lua;
    size_t memory;
    size_t allocated; /* since the last look at the budgets */
    /* A library runs that frees its own buffers only if no allocation fails (script_call_library). */
    bool in_library;
    struct bytes library_input;
    size_t library_memory_max;
    bool limited; /* a script is running, and allocations may fail */
    bool closing; /* no list holds it any more, so freeing it may yield */
    size_t frees;

    struct resp_program *program; /* NULL: it only compiles */
    unsigned flags;
    const struct script_call *registering; /* not NULL: a library's code is running, which registers its functions */
    uint8_t proto;                         /* redis.setresp */
    bool has_read;                         /* it has called a command that only reads */
    struct rng rng;
    uint64_t began_ns, waited_ns; /* waited: what does not count against its time */
    uint64_t used_ns;             /* what did count, at the last tick */
    uint64_t began_wall_us;       /* what TIME has given; 0 before its first call */
    uint64_t ticks;
    uint64_t comparisons; /* by table.sort */
    const char *ended_by; /* not NULL: why the script is being stopped */
    char refusal[224];    /* room for such a reason */
    enum status failure;  /* not ST_OK: of its transaction */
    int error_line;
    struct buf arguments, reply, scratch;
};

static inline struct script *script_of(lua_State *lua)
{
    void *s;
    lua_getallocf(lua, &s);
    return s;
}

static inline struct bytes script_check_bytes(lua_State *lua, int index)
{
    size_t n;
    const char *p = luaL_checklstring(lua, index, &n);
    return bytes_of(p, n);
}

static inline void script_push_bytes(lua_State *lua, struct bytes text)
{
    lua_pushlstring(lua, text.n != 0 ? (const char *)text.p : "", text.n);
}

/* As a C cast, but defined for every number. */
static inline int64_t script_integer(lua_Number n) { return n >= -0x1p63 && n < 0x1p63 ? (int64_t)n : INT64_MIN; }

/* script_command.c */
struct resp_scripts *script_all(struct resp_door *d);
void script_sha(struct bytes text, char out[SCRIPT_SHA_TEXT + 1]);
struct row_node *script_find_text(struct resp_door *d, struct bytes sha); /* valid until the fiber waits */
void script_keep_text(struct resp_door *d, struct bytes sha, struct bytes text);
bool script_flush_options_valid(const struct bytes *argv, size_t argc);

/* script_run.c */
struct script_call {
    struct bytes sha, text;
    const struct bytes *keys; /* the other arguments follow them */
    size_t key_count, argument_count;
    unsigned flags; /* enum script_flags, beside those of a script's first line */
    bool is_library;
    struct bytes function;   /* of a library: the one to call, … */
    struct buf *out_entries; /* … or none, and this gets an entry for each that it registers (function_put_entry) */
};
struct bytes script_next_word(struct bytes *text, uint8_t separator);
/* Appends the reply. Returns the status of the transaction. */
enum status script_execute(struct resp_program *p, const struct script_call *call, struct buf *out);
/* Returns false, and appends the error as a reply, if the text is no script. */
bool script_compiles(struct resp_door *d, struct bytes sha, struct bytes text, struct buf *out);
void script_free(struct script *s);
/* As luaL_loadbuffer, but it yields, and fails if it takes longer than a script may run. */
int script_load(struct script *s, struct resp_door *d, struct bytes text, const char *name);
/* Calls the function at index 1, which must run no Lua code, with the rest of the stack. `input` is a Lua string that it
 * parses, or empty; `bytes` is about how much it reads or writes. Returns the number of results. */
int script_call_library(lua_State *lua, struct bytes input, size_t bytes);
/* Gives the loop its turn, and raises an error if the script has to end. */
void script_tick(lua_State *lua);
/* Ends the script and its transaction, for that reason. Does not return. */
int script_end(lua_State *lua, const char *why);
/* Ends the script if a buffer of its own has grown beyond its memory. */
void script_check_size(lua_State *lua, size_t bytes);

/* function_library.c: what a library's code does. */
/* Takes the first line, such as "#!lua name=mine", off the code, all but its newline. False: the error is in out. */
bool function_take_shebang(struct bytes *code, struct bytes *out_name, struct buf *out);
int function_register(lua_State *lua); /* redis.register_function */
/* Runs the library on top of the stack, and leaves the call's function in its place. */
void function_open_library(lua_State *lua, const struct script_call *call);
void function_end_registering(lua_State *lua); /* after that has raised an error */

/* function_state.c, for lua_call. The first takes the function that is about to be called. The second ends the script if that has changed
 * anything that its library has made. */
int function_save_state(lua_State *lua);
int function_check_state(lua_State *lua);

/* script_sandbox.c: makes the globals. script_set_global changes one from outside, to the value on top of the stack. */
int script_open_sandbox(lua_State *lua);
void script_set_global(lua_State *lua, const char *name);
/* As in Redis, a library's code sees only the part of `redis` that registers and logs. */
enum script_globals { GLOBALS_OF_SCRIPTS, GLOBALS_OF_LIBRARIES };
void script_show_globals(lua_State *lua, enum script_globals which);

/* Each of these leaves its library's table on the stack. */
void script_open_redis(lua_State *lua);
void script_open_msgpack(lua_State *lua);
void script_open_struct(lua_State *lua);
/* Replaces find, match, gmatch and gsub in the table on top of the stack. */
void script_open_patterns(lua_State *lua);

/* script_reply.c */
void script_push_reply(lua_State *lua, struct reader *resp);
void script_push_error(lua_State *lua, struct bytes text); /* {err = text} */
/* Appends the value on top of the stack, and pops it. */
void script_put_value(lua_State *lua, int proto, struct buf *out);

#endif
