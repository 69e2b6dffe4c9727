/* account.h - what each project uses on a node, and the limits on its connections and temporary files.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a node has one account for each project that it serves, the default one included. Front ends count connections in it,
 *             and spill_file.c counts temporary files. job/sizes.h notes the sizes that it has measured.
 *             docs/internals/projects.md explains the rules.
 * Ownership:  each struct data refers to its project's account, and the last one frees it.
 * Threading:  a shard's loop; nothing blocks. All shards share the accounts. `d` may be NULL where it counts connections.
 * Errors:     ST_OVERLOADED: too many connections. ST_QUOTA: too many bytes in temporary files. */
#ifndef CAIRN_DATA_ACCOUNT_H
#define CAIRN_DATA_ACCOUNT_H

#include "data/access/project.h"
#include "data/data.h"

struct record_question;
struct load_visitor;
struct stored_objects;

struct account {
    _Atomic uint64_t connections, spill_bytes; /* on this node */
    _Atomic uint64_t live_bytes, held_bytes;   /* in the cluster, as this node has last measured them */
    /* Of a branch without a share: the live bytes that count toward its share_branch_limit, and see share_take_measuring. */
    _Atomic uint64_t limited_bytes;
    _Atomic unsigned measurings_due;
};

/* What only higher layers can do. Each gets the default project's `ctx` of the calling shard. */
struct account_host {
    void (*measure_disks)(void *ctx);    /* on shard 0: begins what ends with disk_use_note */
    void (*measure_projects)(void *ctx); /* on any shard: has shard 0 run sizes_measure_projects */
    /* sizes_list */
    enum status (*list_sizes)(struct data *d, struct data_session *asker, struct stored_objects *out,
                              struct error *err);
    /* Answers a question of sql/session/commands/compaction.h for this shard's stores. */
    void (*compact)(void *ctx, struct bytes question, struct buf *answer);
    /* recorder_answer */
    enum status (*read_record)(void *ctx, const struct record_question *question, struct buf *out, bool *out_is_cut,
                               struct error *err);
    /* Tells what this shard's stores are asked for. See data/load_report.h. */
    void (*report_load)(void *ctx, const struct load_visitor *visitor);
    void *ctx;
};

/* For each shard's default project, before it serves. `first` is that of the node's first shard, or NULL for that one. */
void accounts_open(struct data *d, struct data *first, struct account_host host);
const struct account_host *accounts_host(const struct data *d);

struct account *data_account(const struct data *d);
/* `each` must not block, nor open a project. */
void accounts_each(const struct data *d, void (*each)(void *ctx, uint32_t project, const struct account *account),
                   void *ctx);
/* A branch without a share has the limits of the project that it descends from, but an account of its own. */
struct project_limits project_limits_of(const struct policy *policy, uint32_t project);

/* ---- connections ---- */

/* A shard has separate places for these. */
enum place_kind { PLACE_CLIENT, PLACE_HTTP, PLACE_KINDS };

void accounts_set_places(struct data *d, size_t clients, size_t http); /* of this shard */
/* How many clients the shard takes beyond its places. Only the cluster's administrators can log in there. */
size_t accounts_reserve(const struct data *d);
bool accounts_reserve_is_full(const struct data *d); /* with one more connection */

/* A connection begins in the default project, and ends in the one that it was last moved to. */
void account_connect(struct data *d, enum place_kind kind);
void account_disconnect(struct data *d, enum place_kind kind);
/* Moves a connection, unless the project has no place for it. A move to the default project never fails. */
enum status account_move_connection(struct data *from, struct data *to, enum place_kind kind, struct error *err);
/* Whether a client that has just logged in to the default project may stay. */
enum status account_check_login(struct data *d, struct principal principal, struct error *err);

/* ---- temporary files ---- */

/* Counts the bytes also if it fails. With `is_exempt` it does not fail. */
enum status account_add_spill(struct data *d, uint64_t bytes, bool is_exempt, struct error *err);

/* ---- for data.c ---- */

void account_open(struct data *d); /* of a project other than the default one */
void account_close(struct data *d);

#endif
