/* cluster_version.h - which formats the nodes of a cluster may write to disk and send to one another.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the catalog holds the cluster version. It rises once every node runs a binary that knows the next one, and it
 *             never falls. Nothing that belongs to a version is logged, stored or sent before the cluster has reached it.
 *             Only versions 6 and 7 run: node/migrate raises an older cluster to 6 before any other work starts.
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
    /* Only for applying the catalog's log, whose old entries must have the effect that they had. */
    FEATURE_KEPT_DROPS = CLUSTER_VERSION_5,   /* a dropped table stays while a backup or the archive needs it */
    FEATURE_REDIS_GROUPS = CLUSTER_VERSION_5, /* Redis's tables start as one group */

    FEATURE_EDITION_2 = CLUSTER_VERSION_7,        /* transactions compute in edition 2 of the functions */
    FEATURE_PROMOTION_MARK = CLUSTER_VERSION_7,   /* a promotion makes the old primary read-only */
    FEATURE_BACKED_UP_TABLES = CLUSTER_VERSION_7, /* the catalog knows which tables the newest backup has */
    FEATURE_DATABASE_GRANTS = CLUSTER_VERSION_7,  /* owners that are no administrators; grants on collections alone */
    FEATURE_KEPT_POSITIONS = CLUSTER_VERSION_7,   /* a cancelled topology keeps its position; its on_lost_input */
    FEATURE_CLOSED_RESTORES = CLUSTER_VERSION_7,  /* a restore closes what it fills, and finishes a single database */
    FEATURE_QUERY_SETTINGS = CLUSTER_VERSION_7,   /* a database stores settings for a query id */
    FEATURE_ADVICE = CLUSTER_VERSION_7,       /* shards tell of their reads, their load and their replication streams */
    FEATURE_KNOWN_NAMES = CLUSTER_VERSION_7,  /* a branch records the columns that its mask script was written for */
    FEATURE_READERS_WAIT = CLUSTER_VERSION_7, /* shards are told when a LOCK closes a relation to readers */
    FEATURE_ROLE_REFERENCES = CLUSTER_VERSION_7,     /* definitions record the ids of the roles that they name */
    FEATURE_NAMED_ENCODINGS = CLUSTER_VERSION_7,     /* a scan of files can have any encoding that ICU knows */
    FEATURE_NUMBERED_MESSAGES = CLUSTER_VERSION_7,   /* PEERS_NUMBERED and PEERS_CONFIRMED */
    FEATURE_RESTORED_RETENTIONS = CLUSTER_VERSION_7, /* backups name the retentions of single databases */
    FEATURE_DEFAULT_BRANCHES =
        CLUSTER_VERSION_7, /* the default project is branched whole, and its holds cover as any other's */
    FEATURE_CLOSED_DATABASES = CLUSTER_VERSION_7, /* a revoked CONNECT stays revoked (CONNECT_ONLY_BY_GRANT) */
    FEATURE_TOTAL_ROWS = CLUSTER_VERSION_7,       /* a scan of CSV can refuse, skip or keep rows of totals */
    FEATURE_JOURNALED_DROPS = CLUSTER_VERSION_7,  /* a journal has the definition of a dropped table */
    FEATURE_SHARED_COMMITS = CLUSTER_VERSION_7,   /* small commits across partitions share their ops */
    FEATURE_PROMISED_LOCKS = CLUSTER_VERSION_7,   /* a partition that a commit only checks logs nothing */
    FEATURE_INDEXED_RECORDS = CLUSTER_VERSION_7,  /* records lie in buckets, and intents in a tree */
    FEATURE_CARRIED_FORGETS = CLUSTER_VERSION_7,  /* a COMMIT drops the decisions of earlier ones */
    FEATURE_STORE_REQUESTS = CLUSTER_VERSION_7,   /* one request asks all partitions that a store leads */
    FEATURE_DEMAND_REPORTS = CLUSTER_VERSION_7,   /* leaders report what keeps a saturated partition whole */
    FEATURE_PUSHED_COMMITS = CLUSTER_VERSION_7,   /* a reader pushes an undecided commit above its snapshot */
    FEATURE_KEPT_LOGS = CLUSTER_VERSION_7,        /* replicas keep the log that an absent member needs */
    FEATURE_AGEING = CLUSTER_VERSION_7,           /* a table ages by its options, and hands a placement down */
    FEATURE_RANGE_COPIES = CLUSTER_VERSION_7,     /* a replica is copied in compressed ranges of keys */
    FEATURE_RANGE_STAMPS = CLUSTER_VERSION_7,     /* a backup asks which ranges of keys have changed */
    FEATURE_LONG_VALUES = CLUSTER_VERSION_7,      /* a scan reads only the long values that it needs */
    FEATURE_RECLAIMED_SPACE = CLUSTER_VERSION_7,  /* a table's replicas compact on request */
    FEATURE_PIECE_PARTS = CLUSTER_VERSION_7,      /* a large prepared piece is stored in parts */
    FEATURE_COLD_DATA = CLUSTER_VERSION_7,        /* chunks and packed batches lie in an S3 store */
    FEATURE_RECORD = CLUSTER_VERSION_7,           /* nodes are asked for their parts of the record */
    FEATURE_STANDBY_CLONES = CLUSTER_VERSION_7,   /* a standby clones a branch's rows from their relatives */
    FEATURE_TERM_COUNTS = CLUSTER_VERSION_7,      /* the statistics of a column have its common terms */
    FEATURE_BUCKET_POPS = CLUSTER_VERSION_7,      /* SPOP is logged as KV_SPOP_BUCKETS */
    FEATURE_OLD_ROWS = CLUSTER_VERSION_7,         /* an entry carries rows that its leader has read */
    FEATURE_RETURN_LINKS = CLUSTER_VERSION_7,     /* messages go back on their receiver's connection */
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
