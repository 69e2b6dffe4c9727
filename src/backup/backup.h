/* backup.h - makes, checks, removes and restores backups, as a client of a cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    what `cairn backup` does. docs/internals/backup.md explains the design.
 * Errors:     a call that fails leaves its text in run->err. Requests that a node could not serve are repeated, on other nodes
 *             too, until none has succeeded for options.patience_ns.
 * Threading:  one fiber calls; a call starts others and waits for them. */
#ifndef CAIRN_BACKUP_BACKUP_H
#define CAIRN_BACKUP_BACKUP_H

#include "backup/repository/cipher.h"
#include "backup/repository/manifest.h"
#include "backup/storage/storage.h"
#include "env/fiber.h"

/* The simulator shrinks all of these. */
struct backup_limits {
    uint32_t block_bytes;     /* on average; a page of an export has four times as many */
    uint32_t task_bytes;      /* a task ends once it has moved so many */
    uint32_t index_entries;   /* in a node of an index, on average */
    uint32_t batch_chunks;    /* that the client has in memory at once */
    uint32_t prune_blocks;    /* likewise, while it removes old backups */
    uint32_t segment_seconds; /* of the archive, at most */
    uint64_t replay_bytes;    /* of memory for the changes that a restore takes from the archive */
    uint32_t layers;          /* over one range, at most */
};
#define BACKUP_LIMITS ((struct backup_limits){256u << 10, 32u << 20, 256, 4096, 1u << 20, 300, 64u << 20, 16})

/* The storage as nodes are told of it. All borrowed. */
struct backup_place {
    const char *location;      /* an absolute path, or s3://… */
    struct s3_account account; /* its endpoint is NULL for a directory */
    /* Nodes get its current keys with each task. NULL: they get the account's. A node that gets none uses its own. */
    struct aws_keychain *lent_keys;
};

/* Who moves the data. */
enum backup_via {
    VIA_CLIENT,
    VIA_NODES, /* those that can use the place; it is an error if none can */
    VIA_ANY,   /* the nodes if they can, and otherwise the client */
};

struct backup_options {
    struct env_loop *loop;
    struct fiber_pool *fibers;
    struct env_worker *worker; /* hashes and compresses */
    struct storage *storage;
    const char *address;  /* of a node; NULL for calls that need no cluster */
    unsigned parallel;    /* tasks under way in the client, or on each node */
    uint64_t bytes_per_s; /* 0: no limit */
    uint64_t patience_ns;
    struct backup_limits limits;
    enum backup_via via;
    struct backup_place place;      /* unless VIA_CLIENT */
    void (*note)(const char *text); /* tells the user of something that is no error; may be NULL */
    const struct backup_key *key;   /* NULL: the place is not encrypted */
};

struct backup_progress {
    const char *stage;     /* NULL: none */
    uint64_t done, total;  /* steps of the stage */
    uint64_t keys, bytes;  /* copied or checked; bytes before compression */
    uint64_t stored_bytes; /* that a backup has added to the storage */
    uint64_t unread_bytes; /* of `bytes`: those that a backup has taken from an earlier one without reading them */
    unsigned nodes;        /* that run the tasks; 0: the client does */
    uint64_t repeated_tasks;
    bool has_used_other_key;     /* a manifest, segment or mark that was read is not sealed with the first key */
    hlc_t chain_began, archived; /* the archiver has all changes between these times */
};

/* Set `options` and zero the rest. */
struct backup_run {
    struct backup_options options;
    struct backup_progress progress;
    struct error err;

    /* Internal. */
    struct inventory cluster;
    size_t node; /* which is asked: 0 is options.address, and the cluster's addresses follow */
    uint64_t throttled_until_ns;
    bool failed;                  /* the other fibers should stop */
    struct buf listed_blocks;     /* their hashes, sorted (listed_blocks.h) */
    struct run_host *host;        /* NULL in the client */
    struct task_node *task_nodes; /* dispatch.c */
    size_t task_node_count, task_turn;
    const char *witness_folder;
    char witness[BACKUP_NAME_BYTES];
    bool owns_witness;
};
void backup_run_deinit(struct backup_run *run);

struct create_options {
    bool full;     /* rely on no block that the storage has */
    uint64_t keep; /* remove all but so many afterwards, and the schedule's verified one; 0: none is removed */
    /* For a schedule, in place of `keep`: see schedule_choose_kept. With a retain_ms of 0 none is removed. */
    uint64_t retain_ms, verified_ms;
    struct error *out_retention_error; /* why old backups were not removed, or the store expires them; may be NULL */
};
enum status backup_create(struct backup_run *run, struct create_options options, char out_name[BACKUP_NAME_BYTES]);
/* After a backup. Fails if the store expires objects of the place, or if it has a backup that is known to be lost or damaged. */
enum status backup_check_place(struct backup_run *run, const char *just_made);
enum status backup_check_expiry(struct backup_run *run, struct error *err); /* only the former */
/* Removes a backup that can't be restored, so that checks no longer fail for it. ST_INVALID: it is whole. */
enum status backup_forget(struct backup_run *run, const char *name);
/* Has the cluster raise an alert when its last good backup is older than this. 0: never. */
enum status backup_expect(struct backup_run *run, uint64_t max_age_ms);

/* Has the cluster run a schedule, in place of any that it had. Notes each node that can't run it. */
struct backup_schedule;
enum status backup_set_schedule(struct backup_run *run, const struct backup_schedule *schedule);
enum status backup_remove_schedule(struct backup_run *run, bool *out_existed);

/* Archives all changes of the cluster, and makes a backup whenever the archive has none to begin with. Once it has begun, it returns
 * only if another archiver takes over or archiving is ended. The cluster keeps its changes for the next archiver until then. */
enum status backup_archive(struct backup_run *run);
enum status backup_end_archive(struct backup_run *run);
bool backup_can_archive(const struct table_definition *table); /* unless it has a salted key */

/* Seconds are counted from 1970. */
struct archived_span {
    uint64_t first_second, last_second;
};
/* Appends the spans of time that can be restored, newest first. */
enum status backup_archived_spans(struct backup_run *run, struct buf *out_spans);
const char *backup_time_text(uint64_t second, char out[BACKUP_NAME_BYTES]); /* as in "2026-12-26T19:30:00Z" */
bool backup_time_parse(const char *text, uint64_t *out_second); /* also with another zone; "latest" gives 0 */
/* Reads all segments and blocks of the archive, and checks them against their hashes. */
enum status backup_verify_archive(struct backup_run *run);

/* Appends the names of the backups, oldest first, each in BACKUP_NAME_BYTES. */
enum status backup_list(struct backup_run *run, struct buf *out_names);
/* `name` NULL: the newest. */
enum status backup_open(struct backup_run *run, const char *name, struct backup_manifest *out);
/* Reads every block, and checks it against its hash. ST_CORRUPT: some are damaged. It has then tried to record them in the
 * storage, so that the next backup writes them again. */
enum status backup_verify(struct backup_run *run, const struct backup_manifest *manifest);
/* Verifies the named backup, or with NULL the newest, the older ones (check_older.c) and the archive.
 * It calls `on_whole`, unless that is NULL, with the backup's name
 * and then with NULL for the archive. It tells the cluster what it has found, if options.address is a node of the backup's cluster.
 * *out_is_recorded says whether that has happened; the pointer may be NULL. */
enum status backup_verify_place(struct backup_run *run, const char *name,
                                void (*on_whole)(const struct backup_run *run, const char *name),
                                bool *out_is_recorded);

enum restore_scope {
    RESTORE_ALL,
    RESTORE_TABLE,
    RESTORE_DATABASE,
    RESTORE_BUCKET,
    RESTORE_COLLECTION,
    RESTORE_SQL_TABLE,
    RESTORE_PROJECT
};
/* What a role could do with a restored SQL table, or with one of its partitions or sequences. */
struct restored_grant {
    uint32_t oid;
    int16_t column;      /* its number; 0: the whole object */
    const char *role;    /* "": PUBLIC */
    unsigned privileges; /* as in sql/catalog/roles/privileges.h. MAY_OWN: the role was the owner */
};

struct restore_options {
    enum restore_scope scope;
    const char *name, *new_name; /* unless RESTORE_ALL */
    const char *except;          /* RESTORE_ALL: tables to leave out, separated by commas; may be NULL */
    bool resume;                 /* finish the same restore, which was interrupted */
    const char *schema,
        *table; /* RESTORE_SQL_TABLE: the names above are of databases, and only this table has its rows in the new one */
    void (*take_grant)(void *ctx,
                       const struct restored_grant *grant); /* RESTORE_SQL_TABLE: for the caller to give again */
    void *ctx;
    const char *
        project; /* RESTORE_TABLE, RESTORE_SQL_TABLE: the table's, which must be open in the cluster; NULL: the default one */
    struct buf *out_login; /* RESTORE_PROJECT under another name: gets its new credentials, in JSON */
};
/* Writes nothing unless all that it needs is undamaged, and all that it would fill is empty. */
enum status backup_restore(struct backup_run *run, const struct backup_manifest *manifest,
                           const struct restore_options *options);

/* Opens what an unfinished restore has closed, as incomplete as it is. That restore can't be resumed afterwards. */
enum status backup_abandon_restore(struct backup_run *run, bool *out_existed);
/* The status no longer names what a restore has not brought back (unrestored.h). */
enum status backup_dismiss_reminders(struct backup_run *run);

struct restore_time {
    uint64_t second;         /* 0: the newest moment, be it of the archive or of a backup */
    const char *backup;      /* to begin with; NULL: the newest before that time */
    struct storage *scratch; /* an empty one, for the blocks that have changed; it is left empty */
    bool takes_unarchived;   /* a table that the archive has left out since that backup comes from the backup */
    char restored[BACKUP_NAME_BYTES]; /* result: the second as text, or the backup's name */
};
/* Likewise for what the cluster held at the beginning of a second. What comes from the archive passes through the client. */
enum status backup_restore_at(struct backup_run *run, struct restore_time *time, const struct restore_options *options);
/* Tells the user if the storage can restore a later moment than this one. */
void backup_note_newer(struct backup_run *run, hlc_t moment);

/* ---- the cold store ---- */

/* Of the place's account, the endpoint and the region count. `region` is the cluster's, and may be NULL. */
enum status backup_set_cold(struct backup_run *run, const struct backup_place *place, const char *region);
enum status backup_remove_cold(struct backup_run *run, bool *out_existed);
/* Gives each node's answer to cold-check, or why there is none. */
enum status backup_check_cold(struct backup_run *run,
                              void (*each)(void *ctx, const char *address, struct bytes answer,
                                           const struct error *failure),
                              void *ctx);

#endif
