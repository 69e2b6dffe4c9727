/* context.h - what a computation on values may use: memory, an error, the session's settings, and the schema's names.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the session fills a struct sql_context for each statement. It is small: copy it to use another arena.
 * Threading: one thread at a time. Only casts and functions that are not immutable call the hooks. */
#ifndef CAIRN_SCALAR_VALUE_CONTEXT_H
#define CAIRN_SCALAR_VALUE_CONTEXT_H

#include "base/arena.h"
#include "base/bytes.h"
#include "scalar/value/error.h"

#define SQL_EPOCH_UNIX_US INT64_C(946684800000000) /* 2000-01-01, from which timestamps count, in Unix time */

/* A plain value that owns nothing; zero-initialised is UTC. */
struct time_zone {
    struct bytes rules; /* a TZif file compiled into the program; empty for a fixed offset */
    int32_t offset_s;   /* east of Greenwich, if there are no rules */
    char name[48];      /* as SHOW TimeZone prints it */
};

/* Accepts what SET TIME ZONE does: "Europe/Paris" in any case, "UTC", hours ("-7"), or POSIX style ("UTC+3"). */
bool time_zone_find(struct bytes name, struct time_zone *out);

enum date_style { DATES_ISO, DATES_SQL, DATES_POSTGRES, DATES_GERMAN };
enum date_order { ORDER_MDY, ORDER_DMY, ORDER_YMD };
enum interval_style { INTERVALS_POSTGRES, INTERVALS_VERBOSE, INTERVALS_SQL_STANDARD, INTERVALS_ISO_8601 };

/* The settings DateStyle, IntervalStyle and bytea_output. Zero-initialised is PostgreSQL's default. */
struct text_style {
    uint8_t dates, date_order, intervals; /* of the three enums above */
    bool escapes_bytea;
    bool xml_is_document; /* xmloption */
};

struct enum_label {
    const char *name;
    double order; /* the stored value: it never changes; ADD VALUE BEFORE takes a number between its neighbours' */
};

struct enum_type {
    const char *name; /* as format_type prints it: quoted if need be, with its schema if that is not in the path */
    const struct enum_label *labels; /* ascending by order */
    size_t label_count;
};

struct row_field {
    const char *name;
    uint32_t type;
    int32_t modifier;
};

/* A composite type, or the type of a relation's rows. */
struct row_type {
    const struct row_field *fields;
    size_t count;
};

/* Each edition corrects the results of some immutable functions. Those functions can still compute as every earlier edition did,
 * because stored data depends on it (src/sql/catalog/README.md). These numbers are stored. */
enum edition {
    EDITION_FIRST,
    EDITION_UNICODE_CLASSES, /* the classes of regular expressions are those of PostgreSQL in every script */
    EDITION_2,               /* several corrections, which sql/catalog/indexes/editions.c lists */
    EDITION_NEWEST = EDITION_2,
};

struct value;
struct heavy_pool;
struct sql_context;
struct sql_txn;

/* Any hook may be NULL; what needs it then fails with 0A000. */
struct token_mapping;

struct sql_hooks {
    /* Called in long computations. Returns false, with the error filled, if the statement is cancelled or out of time. */
    bool (*keep_going)(struct sql_context *context);
    void (*random)(struct sql_context *context, void *out, size_t size);
    int64_t (*clock_us)(struct sql_context *context); /* now, as a timestamp */
    /* Returns false if there is no such enum. What `out` points at stays valid until the statement ends. */
    bool (*find_enum)(struct sql_context *context, uint32_t type, struct enum_type *out);
    /* Text input and output of regclass, regtype and their kin, which `type` names. system.h implements both. */
    bool (*object_oid)(struct sql_context *context, uint32_t type, struct bytes name, uint32_t *out);
    const char *(*object_name)(struct sql_context *context, uint32_t type, uint32_t oid); /* NULL if there is none */
    /* As format_type prints a user's type, a domain or an extension's type, but no array. NULL if there is none. */
    const char *(*type_name)(struct sql_context *context, uint32_t type);
    bool (*find_row_type)(struct sql_context *context, uint32_t type, struct row_type *out); /* as find_enum */
    /* Makes a value of the base type, which may be NULL, one of the domain, or fails if a constraint forbids it. */
    bool (*to_domain)(struct sql_context *context, uint32_t domain, bool is_explicit, struct value *value);
    bool (*has_extension)(struct sql_context *context, const char *name);
    /* Of a user's text search configuration, or NULL; as find_enum. */
    const struct token_mapping *(*find_mapping)(struct sql_context *context, uint32_t oid);
};

struct sql_context {
    struct arena *arena; /* results are allocated here */
    struct sql_error *error;
    const struct time_zone *time_zone; /* NULL is UTC */
    int64_t transaction_time_us;       /* now(), as a timestamp */
    int64_t statement_time_us;
    int extra_float_digits;        /* above 0: the shortest text that reads back exactly. The session's default is 1 */
    const struct sql_hooks *hooks; /* may be NULL */
    struct sql_txn *txn;           /* for the hooks, and for the functions of the session and the system catalogs */
    void *owner;                   /* for the hooks of a context without a transaction */
    struct heavy_pool *heavy;      /* the threads for large values (expr/heavy.h); NULL: all is computed in place */
    /* Not NULL: the computation is being tried on the event loop. value_check_size sets this flag and fails if a value
     * gets large, and the computation then starts again on a worker. */
    bool *too_heavy;
    size_t work; /* since sql_work last polled */
    struct text_style style;
    uint8_t
        client_charset; /* of the text inside binary formats (charset.h). Only what reads or writes a client's bytes sets it */
    enum edition edition;
};

static inline bool sql_keep_going(struct sql_context *context)
{
    return context->hooks == NULL || context->hooks->keep_going == NULL || context->hooks->keep_going(context);
}

/* Counts work, in steps of about a nanosecond, such as a byte that is searched. Calls sql_keep_going now and then. */
static inline bool sql_work(struct sql_context *context, size_t steps)
{
    enum { STEPS_PER_POLL = 1 << 17 };
    context->work += steps;
    if (context->work < STEPS_PER_POLL) return true;
    context->work = 0;
    return sql_keep_going(context);
}

#endif
