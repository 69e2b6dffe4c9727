/* program.h - runs users' shell commands, with limits, in a scratch directory.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a sandbox is a temporary directory with two files that only the node uses, the input and the output, and a
 *             working directory for the programs. If the node is root, programs run as the user "nobody".
 *             A program's process group is killed when the program ends, and also when the node dies.
 * Threading:  every call blocks, so make it on a worker. The simulator has sandbox_calls of its own. */
#ifndef CAIRN_ENV_PROGRAM_H
#define CAIRN_ENV_PROGRAM_H

#include <stdatomic.h>

#include "base/bytes.h"
#include "base/status.h"

struct sandbox;

/* `owner` is the node's data directory. It tells this node's sandboxes from those of other nodes on the machine. If
 * programs run as another user, the directory is closed to all but its owner. */
enum status sandbox_open(const char *owner, struct sandbox **out, struct error *err);
void sandbox_close(struct sandbox *box);      /* removes the directory; NULL is fine */
void sandbox_remove_stale(const char *owner); /* those that a crash has left; call it before the first sandbox_open */

/* Puts an executable file into the working directory. The name has no slash. */
enum status sandbox_add_file(struct sandbox *box, const char *name, struct bytes content, struct error *err);
/* Appends to the data, which is the standard input of the next program. */
enum status sandbox_write(struct sandbox *box, struct bytes data, struct error *err);
/* Appends up to `max` bytes of the data to `out`, going on from the previous call; nothing at the end. */
enum status sandbox_read(struct sandbox *box, size_t max, struct buf *out, struct error *err);

struct program {
    const char *command;      /* for /bin/sh */
    struct bytes environment; /* pairs (base/pairs.h); PATH, HOME and TMPDIR are added */
    uint64_t memory_bytes;    /* of each process */
    uint64_t output_bytes;    /* of standard output, and of each file that it writes */
    uint64_t time_ms;
    const atomic_bool *stop;                          /* another thread sets it to end the program */
    void (*on_stderr)(void *ctx, struct bytes piece); /* on the calling thread */
    void *ctx;
};

/* Runs the program, and replaces the data by its standard output. ST_INVALID: the program failed or broke a limit, and the
 * text goes on from its name ("exited with status 1"). ST_CANCELLED: it was stopped. ST_IO: the machine failed. */
enum status sandbox_run(struct sandbox *box, const struct program *program, struct error *err);

/* The functions above, for code that also runs in the simulator. */
struct sandbox_calls {
    enum status (*open)(const char *owner, struct sandbox **out, struct error *err);
    void (*close)(struct sandbox *box);
    void (*remove_stale)(const char *owner);
    enum status (*add_file)(struct sandbox *box, const char *name, struct bytes content, struct error *err);
    enum status (*write)(struct sandbox *box, struct bytes data, struct error *err);
    enum status (*read)(struct sandbox *box, size_t max, struct buf *out, struct error *err);
    enum status (*run)(struct sandbox *box, const struct program *program, struct error *err);
};
extern const struct sandbox_calls real_sandboxes;

/* ---- programs that go on running, and answer each line of their input with a line ---- */

struct coprocess;

/* `program` is borrowed until the end. Its time_ms is the longest wait for one line. */
enum status coprocess_start(struct sandbox *box, const struct program *program, struct coprocess **out,
                            struct error *err);
void coprocess_end(struct coprocess *process); /* kills it; NULL is fine */

struct exchange {
    struct coprocess *process;
    struct bytes input;
    size_t lines; /* to wait for */
    /* The results. The statuses are those of sandbox_run, and after any but ST_OK the process can only be ended. */
    struct buf output;
    enum status status;
    struct error err;
};

/* Talks to all the programs at once, until each has written its lines or has failed. */
void coprocess_exchange(struct exchange *exchanges, size_t count, size_t output_bytes_max);

#endif
