/* mover_internal.h - one attempt to import from MongoDB.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: values lie in the arena of `context`. Each loop over batches or collections releases what it has allocated.
 * Threading: the main thread; calls block.
 * Errors:    false, after import_fail or import_retry. */
#ifndef CAIRN_CLI_IMPORT_MONGO_MOVER_INTERNAL_H
#define CAIRN_CLI_IMPORT_MONGO_MOVER_INTERNAL_H

#include "cli/import/adapter.h"
#include "cli/import/mongo/driver.h"
#include "document/dry_run.h"

#define STATE_DATABASE "cairn_import"

enum { WRITERS = 4, IDS_MAX = 500 /* in one query; the largest ones fill half a command */ };

enum side { AT_SOURCE, IN_CAIRN };

/* What bringing a collection up to date does about its indexes. */
enum indexing {
    INDEXES_LATER,
    INDEXES_IF_POSSIBLE, /* without their expiry. Documents of different moments may violate one, which then waits */
    INDEXES_FINAL,
};

struct mover {
    struct import_run *run;
    struct doc_context context;
    struct driver_address source;
    struct driver_connection *connections[2]; /* by enum side */
    struct driver_connection *writers[WRITERS];
    enum doc_code code; /* of the last reply; 0 if it had no error, or did not come */
    int64_t transaction_number;
    enum { TRANSACTION_NONE, TRANSACTION_STARTS, TRANSACTION_OPEN } transaction;

    bool has_stream, has_schema_events;
    uint64_t time;         /* a cluster time of the source. Reads there see at least this one */
    int64_t source_now_ms; /* its clock at the last mover_ask_time */

    uint64_t start_time; /* of the stream, until it has given a token */
    struct buf token;
    bool skips_refused;
    enum indexing indexing;
    bool expects_no_writes;
    size_t checked; /* collections */
};

/* A collection or a view. */
struct moved {
    const char *full_name;    /* DATABASE.NAME at the source */
    const char *databases[2]; /* by enum side */
    const char *name;
};

/* ---- commands.c ---- */

struct named_value {
    const char *name;
    struct bson value; /* a missing one is left out */
};
struct bson mover_build(struct mover *m, enum bson_type type, const struct named_value *fields);
#define DOC(m, ...)        mover_build(m, BSON_DOCUMENT, (const struct named_value[]){__VA_ARGS__, {0}})
#define ARRAY_OF(m, value) mover_build(m, BSON_ARRAY, (const struct named_value[]){{"", value}, {0}})
#define TEXT(m, text)      doc_string(&(m)->context, bytes_str(text))
#define NUMBER(m, number)  doc_integer(&(m)->context, number)
struct bson mover_merge(struct mover *m, struct bson first, struct bson second); /* the fields of both */
struct bson mover_id_filter(struct mover *m, struct doc_list documents);
const char *mover_show_id(struct mover *m, struct bson document);

bool mover_connect(struct mover *m, enum side side, struct driver_connection **out);
/* A write error fails too. `out` may be NULL. In Cairn, the command is part of the open transaction. */
bool mover_ask(struct mover *m, enum side side, const char *database, struct bson command, struct bson *out);
bool mover_check_reply(struct mover *m, enum side side, struct bson reply, enum doc_code tolerated_write_error);
bool mover_was_refused(const struct mover *m); /* the last error lies in the definition or the documents themselves */
bool mover_blame(struct mover *m, const char *subject); /* puts it before the error, and returns false */
void mover_begin(struct mover *m);
bool mover_end(struct mover *m, bool commits); /* returns whether it has committed */
bool mover_ask_time(struct mover *m);

/* for (struct batches b = mover_batches(…); mover_next(&b);) …, and then b.is_complete is false after an error or a break. */
struct batches {
    struct mover *mover;
    enum side side;
    const char *database;
    struct bson command, options_of_more;
    struct arena_mark mark; /* each step releases all that was allocated since the first */
    struct bson cursor;     /* of the last reply */
    struct doc_list documents;
    bool is_complete;
};
struct batches mover_batches(struct mover *m, enum side side, const char *database, struct bson command);
struct batches mover_find(struct mover *m, enum side side, const struct moved *collection, struct bson options);
bool mover_next(struct batches *batches);
void mover_stop(struct batches *batches); /* closes a cursor that has more */
bool mover_list(struct mover *m, enum side side, const char *database, struct bson command, struct doc_list *out);

/* ---- state.c ---- */

enum copy_stage { COPY_ABSENT, COPY_STALE /* what Cairn has must be dropped */, COPY_BEGUN, COPY_DONE, COPY_SKIPPED };

struct copy_record {
    enum copy_stage stage;     /* the numbers are stored */
    struct bson uuid, options; /* at the source */
    struct bson last_id;       /* with COPY_BEGUN: all up to this one are copied; may be missing */
};

bool mover_read_state(struct mover *m);
bool mover_take_over(struct mover *m); /* or begins the import */
bool mover_was_displaced(struct mover *m);
bool mover_set_state(struct mover *m, struct bson fields); /* fails if another run has taken over */
bool mover_drop_state(struct mover *m);
bool mover_read_record(struct mover *m, const struct moved *collection, struct copy_record *out);
bool mover_write_record(struct mover *m, const struct moved *collection, const struct copy_record *record);
bool mover_list_recorded(struct mover *m, struct doc_list *out); /* documents whose _id is a full name */

/* ---- collections.c ---- */

struct moved mover_collection(struct mover *m, const char *full_name);
bool mover_covers(const struct mover *m, const struct moved *collection);
/* Those of the source, and those that have a record. */
bool mover_each_collection(struct mover *m, bool (*visit)(struct mover *m, const struct moved *collection));
bool mover_describe(struct mover *m, enum side side, const struct moved *collection,
                    struct bson *out); /* may be missing */
bool mover_create(struct mover *m, const struct moved *collection, struct bson options);
bool mover_require_free_name(struct mover *m, const struct moved *collection);
bool mover_mark_stale(struct mover *m, const struct moved *collection);
/* Creates, copies, changes or drops it, so that it is as the source has it now. */
bool mover_update_collection(struct mover *m, const struct moved *collection);
static inline bool is_of_view(struct bson options) { return bson_get(options, "viewOn").type != BSON_MISSING; }
static inline bool is_of_capped(struct bson options) { return bson_is_true(bson_get(options, "capped")); }

/* ---- indexes.c ---- */

bool mover_list_indexes(struct mover *m, enum side side, const struct moved *collection,
                        struct doc_list *out); /* but that on _id */
bool mover_create_index(struct mover *m, const struct moved *collection, struct bson definition);
bool mover_update_indexes(struct mover *m, const struct moved *collection);
/* After a refused write: drops the indexes that may be the cause. Returns false, and keeps the error, if there are none. */
bool mover_postpone_indexes(struct mover *m, const struct moved *collection);

/* ---- check.c, copy.c, follow.c, compare.c ---- */

bool mover_check(struct mover *m);
bool mover_require_storable(struct mover *m, struct doc_list documents); /* for those written since the check */
struct doc_list mover_without_skipped(struct mover *m, struct doc_list documents); /* in place */
struct bson mover_insertion(struct mover *m, const struct moved *collection, struct doc_list documents);
bool mover_copy(struct mover *m, const struct moved *collection, struct copy_record record);
bool mover_require_quiet(struct mover *m); /* watches the source for a moment, and fails if it has writers */
bool mover_try_stream(struct mover *m);    /* whether the login may read it */
bool mover_follow(struct mover *m, uint64_t until_time);
bool mover_catch_up(struct mover *m);
bool mover_compare(struct mover *m, const struct moved *collection);

#endif
