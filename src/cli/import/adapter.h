/* adapter.h - what `cairn import` needs from each kind of source, and what it offers in return.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   flow.c calls an adapter's steps in these orders, each between `open` and `close`:
 *              --check     check
 *              no option   check (unless an import is under way), copy, catch_up, follow
 *              --cutover   settle, compare, cut_over, end
 *              --abandon   end
 * Resuming:  the command keeps no state. An adapter stores its position in Cairn, together with the changes up to there.
 * Cairn:     is at options->address, with the login and TLS of cli/connection.h. The login names the project.
 * Threading: the main thread; calls block.
 * Errors:    a step returns false after import_fail or import_retry. The latter begins a new attempt, with `open`. */
#ifndef CAIRN_CLI_IMPORT_ADAPTER_H
#define CAIRN_CLI_IMPORT_ADAPTER_H

#include "base/arena.h"
#include "cli/cli.h"

struct import_options {
    const char *source; /* as it was given. It may hold a password, so no message quotes it */
    const char *address, *database, *pg_dump, *source_tls;
    bool check, cutover, abandon, skip_refused, with_grants, recopy, accept_schema, no_follow, scan;
};

enum import_stage {
    IMPORT_ABSENT,
    IMPORT_UNDER_WAY,
    IMPORT_CUT_OVER, /* only `end` remains to be done */
};

/* One attempt. */
struct import_run {
    const struct import_options *options;
    struct arena arena; /* freed after `close` */
    void *state;        /* the adapter's: state_bytes of zeros at first */

    /* The adapter sets these. */
    const char *subject;     /* by `open`: what is imported into, in the singular, such as `database "shop"` */
    enum import_stage stage; /* by `open` */
    bool has_reached_both;   /* both servers have accepted the login. Until then, no error is retried */
    bool has_worked;         /* it has made progress, so the count of failed attempts begins again */
    bool cannot_follow;      /* by `copy`: later writes do not arrive, so catch_up and follow are left out */

    size_t refused, different;
    uint64_t reported_ns;
    bool error_passes;
    char error[1024];
};

struct import_adapter {
    const char *name;    /* for people */
    const char *options; /* those that it takes beside the common ones, such as "--database --no-follow" */
    size_t state_bytes;
    bool (*claims)(const char *source);
    /* Reads the source's address, once, and may fill in defaults. False is a usage error, printed by cli_error. */
    bool (*prepare)(struct import_options *options, struct arena *arena);

    bool (*open)(struct import_run *run);
    void (*close)(struct import_run *run); /* also after `open` has failed */
    /* Calls import_refuse for all that Cairn would refuse; the flow then stops, unless --skip-refused was given. With --check
     * it leaves nothing behind. */
    bool (*check)(struct import_run *run);
    bool (*copy)(struct import_run *run);     /* begins or resumes the copy; does nothing if that is complete */
    bool (*catch_up)(struct import_run *run); /* until Cairn has all that the source had at the call */
    /* Applies changes until another run takes the import over or ends it. NULL if the cluster follows by itself. */
    bool (*follow)(struct import_run *run);
    bool (*settle)(struct import_run *run);  /* fails if the source has writers; else brings Cairn up to date */
    bool (*compare)(struct import_run *run); /* calls import_compared; the flow stops if anything differs */
    bool (*cut_over)(
        struct import_run *run);         /* fails if the source was written since `settle`; adds what was held back */
    bool (*end)(struct import_run *run); /* removes the import's own state from both sides */
};

extern const struct import_adapter mongo_adapter;
extern const struct import_adapter postgres_adapter;
extern const struct import_adapter redis_adapter;

bool import_flow(const struct import_adapter *adapter, const struct import_options *options); /* prints its error */

/* ---- report.c ---- */

#define IMPORT_PRINTF(at) __attribute__((format(printf, at, (at) + 1)))

bool import_fail(struct import_run *run, const char *format, ...) IMPORT_PRINTF(2);  /* returns false */
bool import_retry(struct import_run *run, const char *format, ...) IMPORT_PRINTF(2); /* the same, if it may pass */
void say(const char *format, ...) IMPORT_PRINTF(1);                                  /* one line, escaped */
void import_refuse(struct import_run *run, const char *format, ...) IMPORT_PRINTF(2);
bool import_accepts_refusals(struct import_run *run); /* fails if there were any, unless --skip-refused was given */
void import_compared(struct import_run *run, bool is_equal, const char *format, ...) IMPORT_PRINTF(3);
bool import_progress_is_due(struct import_run *run); /* true every two seconds: say "copying: …" or the like */
uint64_t import_now_ns(void);                        /* monotonic */

#endif
