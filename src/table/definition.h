/* definition.h - what a table is: its options, read, checked and written down for every door.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   `cairn table`, /api/tables and Redis's TABLE all say "name value" pairs; this module alone knows which there are,
 *            what they may be, and which may be changed later. What is not built yet is refused by its name, with what there is.
 * Errors:    ST_INVALID: no such option, or no such value. ST_UNSUPPORTED: understood, but not offered. The text says what
 *            to do. A definition is then as it was.
 * Threading: pure. */
#ifndef CAIRN_TABLE_DEFINITION_H
#define CAIRN_TABLE_DEFINITION_H

#include "base/project_id.h"
#include "base/status.h"
#include "consensus/raft/raft.h"
#include "table/home.h"
#include "table/level.h"
#include "table/paxos_sizes.h"
#include "table/place.h"

#define TABLE_NAME_MAX         64u
#define TABLE_REPLICAS_MAX     7u
#define TABLE_ON_ALL_NODES     255u /* replicas: a copy on each node, new ones included */
#define TABLE_PARTITIONS_MAX   1024u
#define TABLE_PARTITIONS_USUAL 16u /* of a table that names no number, and can't be automatic */
#define TABLE_DATABASES        16u /* numbers for Redis's SELECT */
#define TABLE_NO_DATABASE      255u
#define TABLE_VALUE_MAX        (512ull << 20)
#define TABLE_BYTES_MAX_MIN    (1ull << 20) /* less is not measured: rows are on disk after a while */
#define TABLE_RETENTION_MAX_MS (400ull * 24 * 3600 * 1000)
#define TABLE_MULTI_NO_RETENTION \
    "a multi table keeps no history, for no log orders its writes: its retention has to be 0s"

/* What a multi table does with values that were written without knowing of one another. */
enum table_conflicts {
    CONFLICTS_LWW,      /* the newest is shown; the next write records the others */
    CONFLICTS_SIBLINGS, /* all stay until somebody resolves them */
    CONFLICTS_MERGE,    /* as lww, but a value is a register: it replaces no counter, set, map or flag */
    /* There are none, for replicas agree on each write before it is made. Whether they do is fixed when the table is made; not how: */
    CONFLICTS_PAXOS,         /* who wrote last writes in one round trip */
    CONFLICTS_PAXOS_FAST,    /* anybody does, if nobody else writes at once; it takes more replicas */
    CONFLICTS_PAXOS_CLASSIC, /* always two round trips */
    CONFLICTS_KINDS
};

/* Options that were added after cluster version 1. Each is a number whose default is 0, and is encoded only when it is not 0, so a
 * table that uses none of them keeps the encoding that older binaries read. The values are stored: append, never reorder. */
enum table_extra {
    TABLE_EXTRA_INTERNAL,  /* 1: the table belongs to Cairn itself */
    TABLE_EXTRA_NOTIFY,    /* enum notify_class */
    TABLE_EXTRA_EVICTION,  /* enum table_eviction */
    TABLE_EXTRA_BRANCH,    /* the id of the branch that it was made for */
    TABLE_EXTRA_HIDDEN,    /* 1: it is still being filled. It has its name, but clients do not find it */
    TABLE_EXTRA_COPIED_AT, /* it is a copy, so its history and its change feed do not reach back to this timestamp */
    TABLE_EXTRA_BESIDE,    /* only in the op that creates it: the table on whose stores its partitions begin */
    TABLE_EXTRA_FAMILY,    /* of a copy: with which tables it may share files (clone_family.h) */
    TABLE_EXTRA_PROJECT,   /* the project in which it has its name and its number */
    TABLE_EXTRA_AUTOMATIC, /* 1: `partitions auto`. It begins with one, and splits as a database does */
    TABLE_EXTRA_COUNT
};

/* Which keys a table gives up to stay within keys-max and bytes-max. The values are stored. */
enum table_eviction {
    EVICTION_NONE, /* it refuses writes instead */
    EVICTION_ALLKEYS_LRU,
    EVICTION_ALLKEYS_RANDOM,
    EVICTION_VOLATILE_LRU,
    EVICTION_VOLATILE_RANDOM,
    EVICTION_VOLATILE_TTL,
    EVICTION_KINDS
};
static inline bool eviction_needs_expiry(uint64_t policy) { return policy >= EVICTION_VOLATILE_LRU; }

struct table_definition {
    char name[TABLE_NAME_MAX + 1];
    /* For ever: */
    struct partitioner by; /* is_dealt: how many places there are is known when it is made */
    uint32_t partitions;   /* that it was made with; 0: as many as usual. See definition_lay_out */
    uint8_t database;      /* Redis's SELECT; TABLE_NO_DATABASE: none */
    char colocated[TABLE_NAME_MAX +
                   1]; /* its partitions are where this table has the same ones; "": they have places of their own */
    /* May be altered: */
    uint8_t replicas; /* wanted copies of each partition; 0: as the default table has */
    uint8_t acks;     /* enum raft_acks: which disks must have a write before it is answered … */
    uint8_t acks_least;
    uint64_t retention_ms;
    uint8_t conflicts;          /* enum table_conflicts */
    struct paxos_sizes quorums; /* of a table with conflicts paxos */
    struct level consistency;   /* of reads that ask for none */
    uint64_t value_max;         /* bytes of the largest value or argument of a command; 0: what the nodes allow */
    /* Once it has so much, nothing more is taken (plan_full.h); 0: no limit. */
    uint64_t keys_max;
    uint64_t bytes_max;                /* that one copy of its rows takes on disk */
    uint64_t extra[TABLE_EXTRA_COUNT]; /* by enum table_extra */
    struct home home;
};

/* The name of an internal table is this character and an ordinary name, so no user can say it. */
#define TABLE_INTERNAL_MARK '_'
static inline bool definition_is_internal(const struct table_definition *d)
{
    return d->extra[TABLE_EXTRA_INTERNAL] != 0;
}

static inline uint32_t definition_project(const struct table_definition *d)
{
    return (uint32_t)d->extra[TABLE_EXTRA_PROJECT];
}

/* Unique in the cluster: the name, and outside the default project PROJECT_MARK and the project's id. The catalog's ops name a
 * table so. No valid name has that mark. */
struct table_full_name {
    char text[TABLE_NAME_MAX + 12];
};
const char *definition_full_name(const struct table_definition *d, struct table_full_name *out);

static inline bool definition_is_shown(const struct table_definition *d)
{
    return !definition_is_internal(d) && d->extra[TABLE_EXTRA_HIDDEN] == 0;
}

/* A multi table, whose replicas merge what they have, or agree on each write first. */
static inline bool definition_merges(const struct table_definition *d)
{
    return d->by.kind == EVERYWHERE && d->conflicts < CONFLICTS_PAXOS;
}
static inline bool definition_agrees(const struct table_definition *d)
{
    return d->by.kind == EVERYWHERE && d->conflicts >= CONFLICTS_PAXOS;
}
/* How doors see its keys: which lie together. */
static inline struct partitioner definition_keys_by(const struct table_definition *d)
{
    return definition_agrees(d) ? (struct partitioner){.kind = HASH_TAG} : d->by;
}
static inline enum replication definition_replication(const struct table_definition *d)
{
    if (d->by.kind == EVERYWHERE) return definition_agrees(d) ? REPLICATION_PAXOS : REPLICATION_MULTI;
    return d->acks == RAFT_ACKS_MAJORITY ? REPLICATION_RAFT : REPLICATION_PRIMARY;
}

static inline bool definition_is_automatic(const struct table_definition *d)
{
    return d->extra[TABLE_EXTRA_AUTOMATIC] != 0;
}
static inline void definition_make_automatic(struct table_definition *d)
{
    d->partitions = 1;
    d->extra[TABLE_EXTRA_AUTOMATIC] = 1;
}
/* For a table that names no number of partitions. `from` may be NULL, or d itself. */
void definition_inherit_partitions(struct table_definition *d, const struct table_definition *from);

/* Where the partitions of a new ordered table begin, but the first. */
struct table_borders {
    struct point *at; /* rising */
    size_t count;
};
void borders_deinit(struct table_borders *b);
/* Of the keys of a list (lp): all of them (sample == 0), or, if they are a sample of what will come, so many that cut it evenly into
 * `sample` parts; or fewer, if its keys allow no more. ST_INVALID: too many, unsorted, twice the same, or of a table that is not
 * ordered. */
enum status borders_of(const struct table_definition *d, struct bytes keys, uint32_t sample, struct table_borders *out,
                       struct error *err);

/* Which options were given. */
enum table_option {
    TABLE_OPTION_MODEL,
    TABLE_OPTION_PARTITIONING,
    TABLE_OPTION_HASH_OF,
    TABLE_OPTION_TOGETHER,
    TABLE_OPTION_TENANT,
    TABLE_OPTION_PARTITIONS,
    TABLE_OPTION_DATABASE,
    TABLE_OPTION_COLOCATE_WITH,
    TABLE_OPTION_REPLICATION,
    TABLE_OPTION_REPLICAS,
    TABLE_OPTION_CONFLICTS,
    TABLE_OPTION_CONSISTENCY,
    TABLE_OPTION_RETENTION,
    TABLE_OPTION_VALUE_MAX,
    TABLE_OPTION_KEYS_MAX,
    TABLE_OPTION_BYTES_MAX,
    TABLE_OPTION_QUORUMS,
    TABLE_OPTION_EVICTION,
    TABLE_OPTION_NOTIFY,
    TABLE_OPTION_HOME, /* these three in the order of enum home_field */
    TABLE_OPTION_SURVIVE,
    TABLE_OPTION_READ_REPLICAS,
    TABLE_OPTION_COUNT
};
/* Beside the options' bits: `conflicts` was given as "none". A definition has the same number for that as for lww. */
#define TABLE_GIVEN_NO_CONFLICTS (1u << 31)
/* Likewise: the table is no longer hidden, and gets its TABLE_EXTRA_COPIED_AT. */
#define TABLE_GIVEN_SHOWN        (1u << 30)

void definition_init(struct table_definition *d);
/* Letters, digits, '-', '_', '.'; begins with a letter; not a word that TABLE's commands have. */
enum status definition_name(struct table_definition *d, struct bytes name, struct error *err);
/* The same, of an internal table, without the mark. */
enum status definition_internal_name(struct table_definition *d, struct bytes name, struct error *err);
/* Sets one option, and its bit in *given. Twice the same is an error. */
enum status definition_set(struct table_definition *d, struct bytes option, struct bytes value, uint32_t *given,
                           struct error *err);
/* Of a new table: what only the whole tells. */
enum status definition_check(struct table_definition *d, struct error *err);
/* Does `conflicts`, if it was given, fit d's replication? A multi table has a policy, and no other has. ST_INVALID. */
enum status definition_conflicts_fit(const struct table_definition *d, uint32_t given, struct error *err);
/* Can a table that is partitioned so enforce its limits? */
enum status definition_limits_fit(const struct table_definition *d, struct error *err);
/* Can a table that is replicated so have its home? */
enum status definition_home_fits(const struct table_definition *d, struct error *err);
/* Both checks, for a new table of which these options were given. */
enum status definition_may_create(struct table_definition *d, uint32_t given, struct error *err);
/* Fixes the replica sets of a multi table. From then on `partitions` counts the catalog's: one for each replica of each set. */
void definition_lay_out(struct table_definition *d, unsigned sets);
/* Of a new table whose keys have parts: it gets its places, unless they were said, and no more partitions than these. */
void definition_deal(struct table_definition *d);
/* Does its number of replicas fit its replication and its quorums? ST_INVALID; with replicas 0 that is not known yet. */
enum status definition_replicas_fit(const struct table_definition *d, struct error *err);
/* May these be changed in a table that is there? ST_UNSUPPORTED names the first that may not. */
enum status definition_may_alter(uint32_t given, struct error *err);
/* May a table that is there be partitioned as d says, of which these were given? ST_INVALID, ST_UNSUPPORTED. */
enum status definition_may_repartition(struct table_definition *d, uint32_t given, struct error *err);
/* Takes over from `from` what was given. */
void definition_alter(struct table_definition *d, const struct table_definition *from, uint32_t given);

/* The options' names, in order, and their values as definition_set reads them. */
const char *definition_option(enum table_option o);
void definition_show(const struct table_definition *d, enum table_option o, char *out, size_t max);
/* What an option takes, for help. */
const char *definition_help(enum table_option o);

/* name lp | by u8, u16 | partitions u32 | database u8 | colocated lp | replicas u8 | acks u8 | acks_least u8 | conflicts u8 | retention_ms u64 | value_max u64 | consistency:
 * level u8, within ns u64, entries u32 | keys_max u64 | bytes_max u64 | quorums: prepare u8, accept u8, fast u8
 * If bit 7 of `conflicts` is set, extra options follow: count varint | (enum table_extra varint, value varint), rising.
 * If bit 6 is set, its home follows. */
void definition_encode(const struct table_definition *d, struct buf *out);
/* false: the bytes are no valid definition. */
bool definition_decode(struct reader *r, struct table_definition *out);

#endif
