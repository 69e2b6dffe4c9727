/* redis_internal.h - one attempt to import from Redis.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the main thread; calls block.
 * Errors:    false, with the error in the run. The attempt then ends. */
#ifndef CAIRN_CLI_IMPORT_REDIS_REDIS_INTERNAL_H
#define CAIRN_CLI_IMPORT_REDIS_REDIS_INTERNAL_H

#include <inttypes.h>

#include "cli/import/redis/link.h"
#include "table/definition.h"
#include "wire/resp/dump/rdb_file.h"

#define RECORD_KEY    "cairn:import"
#define PERMIT_PREFIX RECORD_KEY ":permit:"
enum { ORIGIN_BYTES = 40 };

/* Records hold these numbers. */
enum redis_phase { REDIS_COPYING, REDIS_COPIED, REDIS_FOLLOWING, REDIS_CUT_OVER, REDIS_ABANDONED };
enum redis_holds { HOLDS_KEYS = 1, HOLDS_FIELDS = 2 };

/* What RECORD_KEY says. Each database has one, and the one with the highest sequence speaks for the import. */
struct redis_record {
    uint64_t owner;    /* the run that may write; later runs have higher numbers. 0: there is no record */
    uint64_t sequence; /* of the transaction that wrote it */
    uint64_t phase;
    uint64_t databases; /* a bit for each that may have a record */
    uint64_t holds;     /* the kinds of deadlines that may be held back */
    uint64_t offset,
        database; /* where to go on, in the replication stream or in the file, and the database selected there */
    uint64_t
        applied; /* the record's own database has the stream up to here, which may be beyond `offset`. N bytes into a command stand for N of its pieces */
    char origin[ORIGIN_BYTES + 1]; /* the replication id, or a digest of the file or of the address */
};

struct redis_batch {
    struct buf commands;
    size_t count;
    struct redis_record stored;
};

/* A master of a Redis Cluster. */
struct redis_master {
    struct redis_server server;
    struct redis_link link;
    uint64_t id_hash;
};

struct redis_import {
    struct import_run *run;
    const char *path; /* NULL: the source is a server */
    struct redis_server source_server, target_server;
    struct env *env;
    struct env_loop *loop;
    struct redis_link source, replica, target;
    struct redis_master *masters; /* NULL: the source is no cluster */
    size_t master_count;
    uint16_t *slot_masters; /* for each slot, an index into `masters` */
    struct env_timer acknowledger;
    uint64_t value_max; /* of Cairn */
    uint64_t writes;    /* the source's count of them when the cutover began */

    struct redis_record now; /* as it will be once the batches are committed */
    struct redis_record committed;
    struct redis_batch batches[TABLE_DATABASES];
    size_t batched_words, batched_bytes;
    uint64_t queued_pieces; /* of the command at now.offset, if it is replayed in pieces */
    uint64_t selected;      /* in Cairn */
    size_t passed_over;
    bool is_owner, is_superseded, has_gap;
    bool is_asked_for_offset; /* by the source, since the stream was last idle */
    struct buf command;       /* the one that is being put together */

    FILE *spool;
    struct rdb_file snapshot;
    struct redis_record start; /* the origin and offset that the snapshot has */
    bool may_repeat_keys;
    uint64_t key_count; /* by the check */

    struct rdb_place copied;   /* the keys before it are in Cairn, or in `batches` */
    struct redis_lanes *lanes; /* NULL: the copy goes through `batches` */
    bool have_lanes_failed;    /* that error does not end the attempt */
};

static inline bool redis_uses(const struct redis_import *im, uint64_t database)
{
    return database < TABLE_DATABASES && (im->now.databases >> database & 1);
}

static inline void redis_copied_to(struct redis_import *im, struct rdb_place place)
{
    im->copied = place;
    im->now.offset = place.offset;
}

/* ---- target.c ---- */

bool redis_open_target(struct redis_import *im); /* and reads the record of database 0 */
bool redis_select(struct redis_import *im, uint64_t database);
bool redis_take_over(struct redis_import *im); /* or begins the import */
bool redis_check_owner(struct redis_import *im);
bool redis_peek_offset(struct redis_import *im, uint64_t *out); /* that another run has reached */
bool redis_claim(struct redis_import *im, uint64_t database);
bool redis_not_empty(struct redis_import *im, uint64_t database); /* fails */
/* These may first commit the earlier commands, so `now` must not yet count this one. */
bool redis_queue_command(struct redis_import *im, uint64_t database); /* takes im->command */
bool redis_queue(struct redis_import *im, uint64_t database, const char *format, ...);
void redis_pass_over(struct redis_import *im, struct bytes command, struct bytes why); /* the next commit then fails */
bool redis_commit(struct redis_import *im);
bool redis_enter(struct redis_import *im, enum redis_phase phase);
bool redis_clear(struct redis_import *im, uint64_t databases); /* a bit for each */
bool redis_remove_records(struct redis_import *im);

/* ---- source.c ---- */

/* The text of INFO, in the run's arena; the number after "name:" in it, or 0; and the databases that it lists, one by one. */
bool redis_info(struct redis_link *link, const char *section, const char **out);
uint64_t redis_info_number(const char *info, const char *name);
bool redis_info_next_database(const char **info, uint64_t *out);
bool redis_open_source(struct redis_import *im);
bool redis_check_commands(struct redis_import *im); /* refuses the writes in use that Cairn lacks */
bool redis_count_writes(struct redis_import *im, uint64_t *out);
bool redis_has_lost_master(const char *info);
bool redis_await_master(struct redis_import *im); /* fails for a replica that does not hear from its master */

/* ---- cluster.c ---- */

bool redis_open_masters(struct redis_import *im); /* of the cluster that im->source belongs to */
void redis_close_masters(struct redis_import *im);
/* The servers that have the source's keys: the masters of a cluster, or else the source itself. */
static inline size_t redis_shard_count(const struct redis_import *im)
{
    return im->masters != NULL ? im->master_count : 1;
}
static inline struct redis_link *redis_shard(struct redis_import *im, size_t index)
{
    return im->masters != NULL ? &im->masters[index].link : &im->source;
}
bool redis_find_keys(struct redis_import *im, uint64_t database,
                     struct redis_page *page); /* sets `numbers` as EXISTS does */

/* ---- snapshot.c ---- */

/* A server is asked as by a replica, if that is wanted and allowed; im->replica is then open. */
bool redis_take_snapshot(struct redis_import *im, bool as_replica);
void redis_drop_snapshot(struct redis_import *im);
bool redis_next_entry(struct redis_import *im);
void redis_name_origin(struct redis_import *im); /* sets start.origin of a file's snapshot, or of a scan */

/* ---- check.c ---- */

bool redis_check_snapshot(struct redis_import *im);
bool redis_takes_entry(struct redis_import *im); /* a key */
bool redis_takes_library(const struct redis_import *im);

/* ---- copy.c ---- */

struct redis_item {
    struct bytes name, value; /* of a stream's entry, `value` has `count` strings, each lp */
    uint64_t deadline_ms, count;
    double score;
    struct kv_id id;
};
struct redis_item redis_take_item(struct reader *items, uint8_t type);
void redis_stream_payload(const struct rdb_value *last_piece, struct buf *out);
bool redis_copy_entry(struct redis_import *im, bool replaces);
bool redis_copy_snapshot(struct redis_import *im);

/* ---- functions.c ---- */

struct bytes redis_library_title(struct bytes code); /* its first line */
struct bytes redis_library_name(struct bytes code);
bool redis_load_library(struct redis_import *im, struct bytes code);
bool redis_replay_function(struct redis_import *im, const struct bytes *argv, size_t argc);
bool redis_has_library(struct redis_import *im, const struct bytes *code, bool *out); /* in Cairn; NULL: any */

/* ---- lanes.c ---- */

bool redis_open_lanes(struct redis_import *im, uint64_t database);
bool redis_queue_in_lane(struct redis_import *im, struct bytes key); /* takes im->command */
bool redis_drain_lanes(struct redis_import *im); /* the keys before the snapshot's entry are then copied */
void redis_close_lanes(struct redis_import *im);
bool redis_revoke_permits(struct redis_import *im,
                          uint64_t databases); /* a bit for each; no lane writes there any more */

/* ---- replica.c ---- */

/* Sends PSYNC, and gives the line that answers it. `from` is NULL for a new snapshot. */
bool redis_ask_to_follow(struct redis_import *im, const struct redis_record *from, struct bytes *out);
void redis_start_acknowledging(struct redis_import *im);
void redis_stop_following(struct redis_import *im);
bool redis_follow_to(struct redis_import *im, uint64_t offset);
bool redis_catch_up(struct redis_import *im);

/* ---- replay.c ---- */

bool redis_replay(struct redis_import *im, struct bytes command); /* and moves `now` past it */

/* ---- deadlines.c ---- */

uint64_t redis_hold(struct redis_import *im, enum redis_holds kind, uint64_t deadline_ms);
uint64_t redis_released(uint64_t deadline_ms);
bool redis_release_deadlines(struct redis_import *im);

/* ---- compare.c ---- */

bool redis_compare(struct redis_import *im);

#endif
