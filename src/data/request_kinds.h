/* request_kinds.h - how often and how long each kind of request has run: a shard's share of pg_stat_statements.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a kind is a request's text without its values, for one user and one database. The caller makes up its key.
 * Ownership: the table keeps the REQUEST_KINDS_MAX kinds last used. A reference keeps one readable after it has left the table.
 * Threading: the shard's loop. Nothing blocks. */
#ifndef CAIRN_DATA_REQUEST_KINDS_H
#define CAIRN_DATA_REQUEST_KINDS_H

#include "base/bytes.h"
#include "base/latency.h"
#include "base/list.h"
#include "base/map.h"
#include "data/request_work.h"

enum { REQUEST_KINDS_MAX = 2000 };

struct recent_runs;

struct counted_kind {
    struct link in_by_use;
    size_t references;
    uint64_t key, query_id;
    enum protocol protocol;
    uint32_t database; /* 0: it is not SQL */
    char user[64];     /* empty: none */
    uint64_t calls, rows, total_ns, min_ns, max_ns;
    double squares_ms; /* the sum of the squares of the times */
    struct request_work work;

    /* For the record. */
    struct recent_runs *recent;
    struct sampled_plan {
        uint64_t id, again_ns;
    } plans[4];
    uint64_t next_timing_ns;
    bool wants_timing; /* a run was slow, so the next is timed */

    char text[];
};

struct request_kinds {
    struct map by_key;
    struct list by_use; /* the least recently used first */
    struct list recent; /* struct recent_runs */
    size_t recent_count, recent_plan_bytes;
    uint64_t evictions; /* of kinds that had calls */
};

void request_kinds_init(struct request_kinds *kinds);
void request_kinds_deinit(struct request_kinds *kinds);
/* Sets the figures of the kinds that match to 0. An empty or zero member matches all. */
struct kind_filter {
    struct bytes user;
    uint32_t database;
    uint64_t query_id;
};
void request_kinds_reset(struct request_kinds *kinds, struct kind_filter filter);

struct counted_kind *request_kinds_use(struct request_kinds *kinds, uint64_t key); /* NULL: it has to be added */
/* The caller sets query_id, protocol and database. `user` may be NULL. */
struct counted_kind *request_kinds_add(struct request_kinds *kinds, uint64_t key, const char *user, struct bytes text);

/* Makes *holder refer to `kind` instead of its former one. Either may be NULL. */
void counted_kind_hold(struct counted_kind **holder, struct counted_kind *kind);
/* A statement that is fetched from runs in several parts, of which only the first is a call. */
void counted_kind_count(struct counted_kind *kind, bool is_call, uint64_t took_ns);

/* Appends ` name="text"` for the slow log: on one line, and with nothing that a terminal would obey. */
void request_log_field(struct buf *out, const char *name, const char *text, size_t bytes_max);
enum { LOGGED_NAME_BYTES_MAX = 100, LOGGED_KIND_BYTES_MAX = 550 }; /* these keep an event within its line */

/* The text of a kind while it is made. What does not fit is left out. */
struct kind_text {
    size_t n;
    char p[1028];
};
void kind_text_begin(struct kind_text *text, const char *first);
void kind_text_put(struct kind_text *text, struct bytes more);
static inline void kind_text_add(struct kind_text *text, const char *more) { kind_text_put(text, bytes_str(more)); }
static inline bool kind_text_is_full(const struct kind_text *text) { return text->n == sizeof text->p; }
static inline struct bytes kind_text_view(const struct kind_text *text) { return bytes_of(text->p, text->n); }

#endif
