/* resp_dealt.h - the commands of Redis on tables whose keys have a part in each place: round-robin, salted counters and sets.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:     XADD goes to a place of the next partition in turn; its id names the place, so that XDEL, XACK and XCLAIM find it. What else is
 *              about a stream is asked of all its parts, and put together here: numbers are added up, entries merged by their ids.
 *              Additions to salted counters go the same way, members of salted sets to the place of their hash.
 * Reading:     an answer of a part says up to which id there will be no further one (XPART: its read's timestamp). A reader is given
 *              what is at or below the least of these, so who goes on behind the last id that it got misses nothing. That is the closed
 *              timestamp; it costs nothing while nobody reads. A read that knows of an entry brings its timestamp along, so
 *              that places whose clocks are behind close as far as that. A connection's own entries are always among those given.
 * Consistency: parts are asked one by one; there is no moment that an answer is of, but for the order of ids.
 * Threading:   the door's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_DEALT_H
#define CAIRN_WIRE_RESP_RESP_DEALT_H

#include "model/kv/stream/kv_build_stream.h"
#include "wire/resp/resp_block.h"
#include "wire/resp/resp_job.h"

/* Is the command one op as any, and in which place? Most XADDs, INCR and its kin; SADD, SREM and SISMEMBER of one member. */
bool resp_dealt_one(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                    struct point *out);
/* The result of a command of this connection: if it is an id, reads go as far as that. */
void resp_dealt_added(struct resp_conn *c, struct reader result);

/* Of a request that was refused, for its table has become round-robin or has ceased to be. True: it is an XADD, and now one for the table
 * as it is. */
bool resp_dealt_redirect(struct resp_conn *c, struct request *r);

/* All others; nothing is pending on the connection. */
void resp_dealt(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc);

/* SCAN, KEYS, DBSIZE, given as the op that they would be on another table; cmd is a barrier. False: it is none of these. */
bool resp_dealt_list(struct resp_cmd *cmd, uint16_t opcode, struct bytes body);

/* ---- between the files of this module ---- */

/* XRANGE, XREVRANGE, XREAD; XREADGROUP. unordered: a place that can't be reached holds nothing back. */
void resp_dealt_read(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                     bool unordered);
void resp_dealt_group(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                      bool unordered);

/* SPOP, SRANDMEMBER, SSCAN: they go from place to place. */
void resp_dealt_members(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc);

/* XADD with NOMKSTREAM, or one that trims the whole stream. */
void resp_dealt_add(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc);
/* The place whose turn it is. */
struct point dealt_next(struct resp_conn *c, struct bytes key);
bool dealt_is_led(const struct resp_conn *c, uint32_t place); /* as far as is known */

/* Does any place have a part of the key? A phase of a job; zeroed to begin. Once one is found, missed answers don't matter. */
struct dealt_look {
    uint32_t next;
    bool found;
};
bool dealt_look_part(struct dealt_look *l, struct partitioner by, struct bytes key,
                     struct request *r); /* false: no more */
void dealt_look_result(struct dealt_look *l, struct bytes encoded);

/* A request for what a place has. */
void dealt_ask(struct request *r, struct partitioner by, uint32_t place, uint16_t opcode, uint8_t flags);
#define DEALT_UNREACHED_NS (500 * NS_PER_MS) /* with `unordered`, so long is waited for a place */

/* Entries, or whatever else is or begins with an id, gathered and then put in order. */
struct dealt_list {
    struct buf bytes;
    struct dealt_item {
        struct kv_id id;
        size_t at, n;
    } * items;
    size_t count, cap;
};
bool dealt_take(struct reader *r, struct kv_id *out_id, struct bytes *out_whole); /* one off the reader */
void dealt_add(struct dealt_list *l, struct kv_id id, struct bytes encoded);
bool dealt_add_all(struct dealt_list *l, struct reader *r, uint64_t count); /* false: malformed */
void dealt_sort(struct dealt_list *l);
void dealt_put(const struct dealt_list *l, size_t most, struct buf *out); /* an array of the first */
void dealt_list_deinit(struct dealt_list *l);

/* MAXLEN: deletes the oldest entries of the whole stream, `most` at most, and none of the newest `keep`. A phase of a job. */
struct dealt_trim {
    struct partitioner by;
    struct bytes key; /* the caller's */
    uint64_t keep, most;
    bool lenient; /* the caller's to set: places that are down are not waited for */
    enum { TRIM_COUNT, TRIM_CUT } phase;
    uint32_t next;            /* place */
    uint64_t listed;          /* ids that each place is asked for */
    uint64_t length;          /* of the parts that have answered */
    struct dealt_list oldest; /* the ids that they have listed … */
    struct kv_id complete;    /* … which are all that they have up to this one */
    struct kv_id *cuts;       /* by place: what is below goes; zero: nothing */
    int64_t deleted;
};
void dealt_trim_init(struct dealt_trim *t, struct partitioner by, struct bytes key, uint64_t keep, uint64_t most);
bool dealt_trim_part(struct dealt_trim *t, struct resp_job *j, struct request *r); /* as resp_job.part */
void dealt_trim_result(struct dealt_trim *t, struct bytes encoded);
void dealt_trim_deinit(struct dealt_trim *t); /* all zero is fine */
/* XTRIM with MAXLEN. */
void resp_dealt_trim(struct resp_conn *c, const struct command *command, struct bytes key, const struct kv_trim *how);
/* A trim asks every place, so XADDs with MAXLEN share one: on average so many for each place. */
#define DEALT_TRIM_ADDS 8u

/* A job that waits: for a while, or until a place has something. It is its connection's resp_block. */
struct dealt_wait {
    struct resp_block is;
    struct resp_job *job;
    bool over;         /* at its time-out, or by CLIENT UNBLOCK: what is found now is the answer */
    const char *error; /* … or this is */
    uint64_t since_ns, pause_ns;
    struct env_timer again, timeout;
    struct dealt_await {
        struct request request;
        struct dealt_wait *wait;
        bool running;
    } * awaits;
    size_t count;
    size_t woken_by; /* which of the last awaits was answered first; SIZE_MAX: none */
};
void dealt_wait_begin(struct dealt_wait *w, struct resp_job *j, struct resp_cmd *cmd, const struct command_wait *asked);
/* For resp_job.again: the job waits a moment, longer each time, or until one of these reads (`count`, filled by `fill`) says that
 * there is something. */
void dealt_wait_moment(struct dealt_wait *w);
void dealt_wait_for(struct dealt_wait *w, size_t count, void (*fill)(struct resp_job *j, size_t at, struct request *r));
void dealt_wait_end(struct dealt_wait *w); /* with the job */

#endif
