/* cluster_version.h - which formats the nodes of a cluster may write to disk and send to one another.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the catalog holds the cluster version. It rises once every node runs a binary that knows the next one, and it
 *             never falls. Nothing that belongs to a version is logged, stored or sent before the cluster has reached it.
 * Use:        the node that starts a new kind of work checks the version (gate_require_version). A node that receives the work
 *             does not check: its own copy of the catalog may lag, and its binary is known to understand the work.
 * Threading:  values only. */
#ifndef CAIRN_BASE_CLUSTER_VERSION_H
#define CAIRN_BASE_CLUSTER_VERSION_H

#include "base/status.h"

#define CLUSTER_VERSION_1      1u /* the first release, whose catalog stores no version */
#define CLUSTER_VERSION_2      2u
#define CLUSTER_VERSION_3      3u
#define CLUSTER_VERSION_4      4u
#define CLUSTER_VERSION_5      5u
#define CLUSTER_VERSION_6      6u
#define CLUSTER_VERSION_7      7u
#define CLUSTER_VERSION_NEWEST CLUSTER_VERSION_7 /* the newest that this binary knows; new clusters start at it */

/* What code asks for, with gate_has_feature or gate_require_version. A feature's value is the version that brings it. */
enum cluster_feature {
    FEATURE_COLLATED_KEYS = CLUSTER_VERSION_4,   /* indexes and constraints follow the collations inside a value */
    FEATURE_DATABASE_GROUPS = CLUSTER_VERSION_4, /* leaders report what keeps a database in one Raft group */
    FEATURE_FULL_DISKS = CLUSTER_VERSION_4,      /* commits say that they free space; heartbeats, that a disk is full */
    FEATURE_KEY_CHANGES = CLUSTER_VERSION_4,     /* a commit lists the primary keys that it has changed */
    FEATURE_RESUMED_COPIES = CLUSTER_VERSION_4,  /* a snapshot goes on after chunks were lost */
    FEATURE_EXPORTED_SNAPSHOTS = CLUSTER_VERSION_4, /* nodes tell which snapshots their sessions have exported */
    FEATURE_RESERVED_COUNTERS = CLUSTER_VERSION_4,  /* TXN_OP_DRAW */
    FEATURE_SHORTER_READS = CLUSTER_VERSION_4,      /* TXN_OP_LOCK_FREE, TXN_FLAG_TAKES_SNAPSHOT, TXN_FLAG_FOLLOWS */
    FEATURE_LARGE_CHANGES = CLUSTER_VERSION_4,      /* TXN_FLAG_STACKS, TXN_FLAG_SCANNED */
    FEATURE_REHEARSED_MERGES = CLUSTER_VERSION_4,   /* MERGE_FLUSHED */
    FEATURE_LOGGED_WATCHES = CLUSTER_VERSION_4,     /* ENTRY_WATCH */
    FEATURE_SHARES = CLUSTER_VERSION_4,             /* roles have weights and limits */
    FEATURE_TABLE_GROUPS = CLUSTER_VERSION_4,       /* SQL tables that share their partitions */
    FEATURE_ORDERED_EVENTS = CLUSTER_VERSION_4,     /* a commit keeps each of its writes, in order, for streams */
    FEATURE_ONE_COMMIT = CLUSTER_VERSION_4,         /* SQL writes topics, keys, documents and files */
    FEATURE_TOPIC_SEGMENTS = CLUSTER_VERSION_4,     /* compaction spares the newest records; more settings of topics */
    FEATURE_WIDER_VIEWS = CLUSTER_VERSION_4,        /* continuous views with routines, LATERAL and reordered joins */
    FEATURE_ARRAY_DEPTHS = CLUSTER_VERSION_4,       /* a document index records which of its fields have arrays */
    FEATURE_OUTSIDE_LOGINS = CLUSTER_VERSION_4,     /* users who log in by a certificate or a token */
    FEATURE_CATALOG_FUNCTIONS = CLUSTER_VERSION_4,  /* the rest of PostgreSQL's types, casts and functions */
    FEATURE_LARGE_OBJECTS = CLUSTER_VERSION_4,      /* PostgreSQL's large objects */
    FEATURE_SQL_EXTENSIONS = CLUSTER_VERSION_4,     /* extensions that are made of SQL files */
    FEATURE_FILE_TYPING = CLUSTER_VERSION_4,        /* more options and types of scans of files */
    FEATURE_CONSOLE_HISTORY = CLUSTER_VERSION_4,    /* statements' percentiles, and history that is kept on disk */
    FEATURE_BRANCHES = CLUSTER_VERSION_4,           /* branches, and blobs with several owners */

    FEATURE_TABLE_LOCKS = CLUSTER_VERSION_5,      /* a statement that has waited for a table's lock starts again */
    FEATURE_RELEASED_LOCKS = CLUSTER_VERSION_5,   /* ROLLBACK TO releases the locks that followed its savepoint */
    FEATURE_ONE_SNAPSHOT = CLUSTER_VERSION_5,     /* SQL reads topics and keys at its transaction's snapshot */
    FEATURE_CATALOG_GRANTS = CLUSTER_VERSION_5,   /* SQL's grants are rows of the transactional catalog */
    FEATURE_ORDERED_HASHES = CLUSTER_VERSION_5,   /* a small Redis hash keeps its fields' order of insertion */
    FEATURE_REBUILT_INDEXES = CLUSTER_VERSION_5,  /* an index is rebuilt when a function of it has been corrected */
    FEATURE_EARLIER_TYPING = CLUSTER_VERSION_5,   /* a scan of files may infer types as 0.2.0 did */
    FEATURE_BRANCH_FLUSH = CLUSTER_VERSION_5,     /* FLUSHALL names the branch whose address it came to */
    FEATURE_FOLLOWER_READS = CLUSTER_VERSION_5,   /* TXN_FLAG_PROOF: followers answer transactions' reads */
    FEATURE_STORE_MOVES = CLUSTER_VERSION_5,      /* replicas move between a node's stores */
    FEATURE_PATCHED_VALUES = CLUSTER_VERSION_5,   /* a commit may write a large value as a patch (ITEM_PATCH) */
    FEATURE_IDLE_SEGMENTS = CLUSTER_VERSION_5,    /* nodes answer ASK_IDLE */
    FEATURE_BACKUP_SCHEDULE = CLUSTER_VERSION_5,  /* the cluster runs a schedule of backups, and keeps their record */
    FEATURE_KEPT_DROPS = CLUSTER_VERSION_5,       /* a dropped table stays while a backup or the archive needs it */
    FEATURE_CLUSTER_SETTINGS = CLUSTER_VERSION_5, /* nodes obey the settings in the catalog, and backups hold them */
    FEATURE_PASSWORD_EXPIRY = CLUSTER_VERSION_5,  /* VALID UNTIL */
    FEATURE_SCRAM_SHA512 = CLUSTER_VERSION_5,     /* a password has keys for SCRAM-SHA-512 too */
    FEATURE_PROJECTS = CLUSTER_VERSION_5,         /* projects, and the tables and users that belong to one */
    FEATURE_PREFIX_GRANTS = CLUSTER_VERSION_5,    /* a grant may name all objects with a prefix */
    FEATURE_SWAPPED_RESETS = CLUSTER_VERSION_5,   /* the reset of a branch copies first, and then swaps */
    FEATURE_SHARED_REBUILDS = CLUSTER_VERSION_5,  /* a new replica of a branch shares its parent's bytes */
    FEATURE_KAFKA_COMMITS = CLUSTER_VERSION_5,    /* Kafka's transactions: markers, aborted ranges, producers' states */
    FEATURE_CLIENT_TRACKING = CLUSTER_VERSION_5,  /* nodes tell each other which cached Redis keys have changed */
    FEATURE_CLIENT_NETWORKS = CLUSTER_VERSION_5,  /* a node advertises an address to the clients of each network */
    FEATURE_REMOTE_CANCEL = CLUSTER_VERSION_5,    /* a node forwards a cancel request to the session's node */
    FEATURE_TEXT_LANGUAGES = CLUSTER_VERSION_5,   /* a document chooses its language under a text index */
    FEATURE_MIRRORED_TOPICS = CLUSTER_VERSION_5,  /* batches above 12 MiB, and more values of settings of topics */
    FEATURE_KNOWN_ENCRYPTION = CLUSTER_VERSION_5, /* nodes announce whether they encrypt their disks */
    FEATURE_REDIS_GROUPS = CLUSTER_VERSION_5,     /* Redis's tables start as one group, and pipelines go by partition */
    FEATURE_WOKEN_READERS = CLUSTER_VERSION_5,    /* readers of topics and streams wait at the leader */
    FEATURE_TOPIC_FILES = CLUSTER_VERSION_5,      /* a topic's row may name a batch that is stored beside it */
    FEATURE_VECTOR_INDEXES = CLUSTER_VERSION_5,   /* indexes of quantized vectors; halfvec and sparsevec */
    FEATURE_RANGE_INDEXES = CLUSTER_VERSION_5,    /* indexes of ranges, addresses and shapes that spare rows */
    FEATURE_TERM_LISTS = CLUSTER_VERSION_5,       /* the GIN entries of inserted rows are written unread */
    FEATURE_TRANSACTION_IDS = CLUSTER_VERSION_5,  /* transactions' ids agree with pg_current_snapshot() */
    FEATURE_EVENT_TRIGGERS = CLUSTER_VERSION_5,   /* CREATE EVENT TRIGGER */
    FEATURE_INHERITANCE = CLUSTER_VERSION_5,      /* INHERITS */
    FEATURE_MORE_SQL_OBJECTS = CLUSTER_VERSION_5, /* users' range types, statistics objects, cube, MAINTAIN */

    FEATURE_RECLAIMED_LOCKS = CLUSTER_VERSION_6, /* coordinators reclaim their locks after an election */
    FEATURE_SESSION_PROBES = CLUSTER_VERSION_6,  /* deadlock probes name sessions */
    FEATURE_RELATION_LOCKS = CLUSTER_VERSION_6,  /* each relation has a lock and an epoch */
    FEATURE_WIDE_ROWS = CLUSTER_VERSION_6,       /* TXN_FLAG_TUPLES: long columns are stored and read apart */
    FEATURE_ROW_STAMPS = CLUSTER_VERSION_6,      /* a SQL row carries its xmin */
    FEATURE_ROLE_DRAFTS = CLUSTER_VERSION_6,     /* changes of roles commit with their transaction */
    FEATURE_CHECKED_COPIES = CLUSTER_VERSION_6,  /* a replica's damage does not spread by its snapshots */
    FEATURE_PROJECT_SPACE = CLUSTER_VERSION_6,   /* a full disk takes history from the project that has filled it */

    FEATURE_REORDERED_PARTITIONS = CLUSTER_VERSION_6, /* a SQL partition has its own order of columns */
    FEATURE_TEMPORARY_HEIRS = CLUSTER_VERSION_6,      /* a temporary SQL table inherits from a permanent one */

    FEATURE_OLDER_BACKUPS = CLUSTER_VERSION_6,         /* the catalog records damage in an older backup */
    FEATURE_UNRESTORED = CLUSTER_VERSION_6,            /* backups and the catalog name what a restore does not bring */
    FEATURE_LISTED_BLOCKS = CLUSTER_VERSION_6,         /* a task brings blocks that the place is known to have */
    FEATURE_SEVERAL_BACKUP_KEYS = CLUSTER_VERSION_6,   /* a task brings all keys of a key file */
    FEATURE_PROJECT_TABLE_RESTORE = CLUSTER_VERSION_6, /* one table is restored into a project */
    FEATURE_UNCHANGED_PARTITIONS = CLUSTER_VERSION_6,  /* a backup learns which partitions it need not read */
    FEATURE_DAMAGED_CLAIMS = CLUSTER_VERSION_6,        /* the catalog records damage in the archive */
    FEATURE_STANDBY = CLUSTER_VERSION_6,               /* a cluster follows an archive, or is read-only for a switch */

    FEATURE_VIEW_CHANGES = CLUSTER_VERSION_6,     /* continuous views are paused, altered and replaced */
    FEATURE_VIEW_WATERMARKS = CLUSTER_VERSION_6,  /* a watermark for each partition of each input */
    FEATURE_LOOKUP_JOINS = CLUSTER_VERSION_6,     /* an event meets a table's row once */
    FEATURE_BOUNDED_VIEWS = CLUSTER_VERSION_6,    /* views without rows, or with a retention; more kinds of sinks */
    FEATURE_TOPOLOGY_CHANGES = CLUSTER_VERSION_6, /* topologies are paused and replaced, and use Kafka's topics */
    FEATURE_SCHEDULES = CLUSTER_VERSION_6,        /* pg_cron */

    FEATURE_PROJECT_LIMITS = CLUSTER_VERSION_6,    /* limits of a branch, and of a project's connections and spill */
    FEATURE_MEASURED_SIZES = CLUSTER_VERSION_6,    /* leaders report the bytes of tables, indexes and history */
    FEATURE_PROJECT_OVERSIGHT = CLUSTER_VERSION_6, /* the cluster's administrator sees and enters projects */
    FEATURE_LISTED_MASKS = CLUSTER_VERSION_6,      /* a branch's mask lists what is kept */

    FEATURE_USER_OPERATORS = CLUSTER_VERSION_6,    /* users' casts, operators and text search configurations */
    FEATURE_DATABASE_RENAMES = CLUSTER_VERSION_6,  /* ALTER DATABASE … RENAME */
    FEATURE_CONSUMER_PROTOCOL = CLUSTER_VERSION_6, /* Kafka's groups in which the coordinator assigns partitions */
    FEATURE_BUCKET_EVENTS = CLUSTER_VERSION_6,     /* S3's notifications */
    FEATURE_STORAGE_CLASSES = CLUSTER_VERSION_6,   /* an object has a storage class, as a label */
    FEATURE_JSON_KEYS = CLUSTER_VERSION_6,         /* Redis's JSON commands */
    FEATURE_REDIS_FUNCTIONS = CLUSTER_VERSION_6,   /* FUNCTION and FCALL */

    FEATURE_NEWER_SQL = CLUSTER_VERSION_6,         /* the syntax and functions of PostgreSQL 16 and 17 */
    FEATURE_ANNOUNCED_VERSION = CLUSTER_VERSION_6, /* a setting says which version of PostgreSQL clients are told */
    FEATURE_MARKED_EXPIRY = CLUSTER_VERSION_6,     /* a DynamoDB stream says which deletions a time to live made */
    FEATURE_REQUIRED_KEYS = CLUSTER_VERSION_6,     /* an encrypted cluster admits no node without a key */

    FEATURE_EDITION_2 = CLUSTER_VERSION_7, /* transactions compute in edition 2 of the functions */

    FEATURE_PROMOTION_MARK = CLUSTER_VERSION_7,   /* a promotion makes the old primary read-only */
    FEATURE_BACKED_UP_TABLES = CLUSTER_VERSION_7, /* the catalog knows which tables the newest backup has */
    FEATURE_DATABASE_GRANTS = CLUSTER_VERSION_7,  /* owners that are no administrators; grants on collections alone */
    FEATURE_KEPT_POSITIONS = CLUSTER_VERSION_7,   /* a cancelled topology keeps its position; its on_lost_input */
    FEATURE_CLOSED_RESTORES = CLUSTER_VERSION_7,  /* a restore closes what it fills, and finishes a single database */
    FEATURE_KNOWN_NAMES = CLUSTER_VERSION_7,     /* a branch records the columns that its mask script was written for */
    FEATURE_READERS_WAIT = CLUSTER_VERSION_7,    /* shards are told when a LOCK closes a relation to readers */
    FEATURE_ROLE_REFERENCES = CLUSTER_VERSION_7, /* definitions record the ids of the roles that they name */
    FEATURE_NAMED_ENCODINGS = CLUSTER_VERSION_7, /* a scan of files can have any encoding that ICU knows */
    FEATURE_NUMBERED_MESSAGES = CLUSTER_VERSION_7, /* PEERS_NUMBERED and PEERS_CONFIRMED */
};

/* Returns ST_OK if `current` is at least `needed`, else ST_UNSUPPORTED with a text that names `feature`. */
static inline enum status cluster_version_require(uint32_t current, uint32_t needed, const char *feature,
                                                  struct error *err)
{
    if (current >= needed) return ST_OK;
    return error_set(err, ST_UNSUPPORTED,
                     "%s: not until all nodes are upgraded (this needs cluster version %u, and the cluster is at %u)",
                     feature, needed, current);
}

#endif
