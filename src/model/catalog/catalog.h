/* catalog.h - the catalog: nodes, tables, partitions, settings; as a model (ops of partition 1) and as a copy in memory.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the meta group orders changes to it; every node keeps a copy and routes by it. Each object remembers the epoch
 *             (a counter of catalog changes) at which it last changed, so a copy is brought up to date by what is newer.
 * Rows:       table 0, slot 0, SPACE_HEAD: kind as the 48-bit hash, then the object's id (u64 BE; for settings the name).
 * Ops:        bodies in docs/internals/formats.md, "Catalog ops". Results: an integer (an id or the new epoch) or an error.
 * Ownership:  struct catalog is immutable once published; it is shared between shards by counted references.
 * Threading:  building: one thread; reading: any; the count is atomic. */
#ifndef CAIRN_MODEL_CATALOG_H
#define CAIRN_MODEL_CATALOG_H

#include "base/bytes.h"
#include "base/cluster_version.h"
#include "base/lineage.h"
#include "consensus/raft/raft.h"
#include "model/catalog/catalog_map.h"
#include "model/op.h"
#include "table/definition.h"
#include "table/salt.h"
#include "table/tenant.h"

#define PARTITION_META         1u
#define CATALOG_NODES_MAX      1024u
#define CATALOG_NAME_MAX       255u
#define CATALOG_STORES_MAX     256u
#define CATALOG_SITE_MAX       31u  /* bytes of a zone's or a region's name */
#define CATALOG_CAPACITY       100u /* of a node that was told none */
#define CATALOG_CAPACITY_MAX   1000000u
#define CATALOG_TABLES_MAX     4096u
#define CATALOG_PARTITIONS_MAX 131072u
#define CATALOG_TENANTS_MAX    24576u /* assigned in all tables; each needs up to two partitions */
#define CATALOG_ASSIGN_MAX     1000u  /* in one change */
#define CATALOG_DROPPED_MAX    32u    /* tables dropped last, by which older copies are brought up to date */

enum catalog_opcode {
    CATALOG_INIT = OPCODE_CATALOG + 1,
    CATALOG_JOIN,
    CATALOG_NODE_STATE,
    CATALOG_PARTITION,
    CATALOG_SETTING,
    CATALOG_READ, /* the epoch at which a table was last made, altered or dropped; OP_READ */
    CATALOG_SPLIT,
    CATALOG_SPLIT_END,
    CATALOG_TABLE_CREATE,
    CATALOG_TABLE_ALTER,
    CATALOG_TABLE_DROP,
    CATALOG_MOVE,
    CATALOG_RECOVER,
    CATALOG_REPARTITION,
    CATALOG_REPARTITION_STEP,
    CATALOG_REPARTITION_CANCEL,
    CATALOG_MERGE,
    CATALOG_TABLE_FULL,
    CATALOG_ASSIGN,
    CATALOG_TAKEOVER,
    CATALOG_REPLACE, /* catalog_set.h */
    CATALOG_RELEASE,
    CATALOG_TERM, /* catalog_loss.h */
    CATALOG_TERM_END,
    CATALOG_SALT,
    CATALOG_UNSALT,
    CATALOG_SALT_STEP,
    CATALOG_FOUND, /* catalog_version.h */
    CATALOG_RAISE_VERSION,
    CATALOG_REJOIN, /* as CATALOG_JOIN, of a member: it may take the address of another, which has moved or is lost */
    CATALOG_ACCESS, /* catalog_access.h */
    CATALOG_HOLD,   /* catalog_hold.h */
    CATALOG_HOMES,  /* catalog_home.h */
    CATALOG_HOMED_CREATE,
    CATALOG_TABLE_PURGE, /* catalog_dropped.h */
};

/* What people may want of the moves of a partition's copies. */
enum catalog_move {
    MOVE_HOLD = 1, /* copying rests, and nothing new is planned */
    MOVE_RELEASE,
    MOVE_CANCEL, /* back to the members before; held from then on, or it would be planned anew */
};

enum node_state {
    NODE_UP = 1,
    NODE_REMOVED = 2,  /* for ever: its copies go elsewhere, then it ends */
    NODE_DRAINING = 3, /* its copies go elsewhere; it stays a member, and may be up again */
};

/* Where a node stands, and how much of what there is it should have, by its own settings. */
struct catalog_site {
    char zone[CATALOG_SITE_MAX + 1], region[CATALOG_SITE_MAX + 1]; /* "": it was told none */
    uint32_t capacity; /* beside that of the others: one with 200 gets twice as much as one with 100 */
};

struct catalog_node {
    uint64_t id, epoch;
    uint8_t state;
    uint64_t state_epoch; /* when its state was changed last; 0: never */
    struct catalog_site site;
    uint16_t stores;
    struct incarnation incarnation; /* its latest start that was told to the catalog */
    uint8_t uuid[16];
    char address[CATALOG_NAME_MAX + 1];
};
/* A table that is being repartitioned has a *successor*: a table without a name, with partitions as they shall be. When these have
 * all keys the two change places (docs/internals/partitions.md). */
enum repartition {
    REPARTITION_NONE,    /* a table of its own */
    REPARTITION_FILLING, /* a successor that takes over the keys */
    REPARTITION_GIVEN_UP,
    REPARTITION_DONE,    /* it has the former partitions; the new ones may not know yet that it is decided */
    REPARTITION_SETTLED, /* … all of them know. It stays until nobody asks the former ones any more */
};
#define CATALOG_REASON_MAX 250u
enum catalog_full { FULL_KEYS = 1, FULL_BYTES = 2 };
/* Of a table that was dropped, and whose partitions stay for a backup or the archive (catalog_dropped.h). */
struct catalog_drop {
    uint64_t at;         /* the timestamp of the drop; 0: the table has not been dropped */
    uint64_t backup;     /* the number of the backup that was running then; 0: none was */
    uint32_t next_table; /* tables from this id on were created after the drop */
    struct table_definition was;
};
struct catalog_table {
    uint64_t epoch;
    uint32_t id;   /* never given again */
    uint32_t rows; /* what its rows begin with, and what its partitions name as their table: the id it was made with, or
                              that of a successor */
    uint32_t successor_of; /* the table that it is the successor of; 0: of none */
    uint8_t repartition;   /* enum repartition, of a successor */
    uint64_t run;          /* of who drives it (router/admin/repartition.h): no other may end it */
    uint8_t full;          /* enum catalog_full: it has reached these limits, and takes nothing more */
    char refused[CATALOG_REASON_MAX +
                 1];  /* why its last repartitioning or salting was given up by itself; "": it was not */
    struct salt salt; /* it has the parts of one key of another table, whose name it bears */
    uint8_t salted_count;
    uint32_t salted[SALTED_KEYS_MAX]; /* the tables with the parts of its salted keys */
    struct catalog_drop dropped;
    struct table_definition is;
};
static inline bool catalog_table_is_dropped(const struct catalog_table *t) { return t->dropped.at != 0; }
/* Can clients name it? Successors and the parts of salted keys belong to another table. */
static inline bool catalog_table_is_own(const struct catalog_table *t)
{
    return t->successor_of == 0 && t->salt.of == 0;
}
struct catalog_replica {
    uint64_t replica_id;
    store_addr_t store;
    uint8_t roles;   /* RAFT_VOTER, RAFT_LEARNER; 0: to be removed */
    uint8_t initial; /* one of the partition's first members: how many they were; else 0 */
    uint8_t was;     /* its roles before the members were last changed: what a move that is cancelled goes back to */
    bool left;       /* roles 0: no member any more. Its node frees it, and says so; then it is gone from here, too */
    bool behind;     /* RAFT_BEHIND: not in sync. Of tables that wait for all that are */
    uint64_t back_epoch; /* at which it last became a voter in sync, having been something else; 0: never */
};
static inline bool catalog_in_sync(const struct catalog_replica *m) { return m->roles == RAFT_VOTER && !m->behind; }
/* A split that is wanted (docs/internals/partitions.md). Until it has ended the partition's members stay as they are. */
struct catalog_split {
    struct point at;   /* where the child begins; in slot 0: none is wanted */
    bool by_hand;      /* people want it */
    uint64_t epoch;    /* of the plan, or of its withdrawal */
    bool withdrawn;    /* it is to end without having happened, unless it has already */
    uint64_t child_id; /* the partition that will be */
    uint64_t
        first_replica_id; /* the child's ids count up from it: one beside each of the partition's replicas, in their order */
};
/* A merge that is wanted with a neighbour (docs/internals/partitions.md): both partitions say so. First the right one's copies are
 * brought beside the left one's; from when the merge has its epoch until it has ended the members of both stay as they are. */
struct catalog_merge {
    uint64_t with;  /* the neighbour; 0: none is wanted */
    bool takes;     /* this is the left one, which will have the places of both */
    uint64_t epoch; /* of the plan; 0: their copies do not stand side by side yet */
    uint64_t
        withdrawn; /* the epoch at which it was: it is to end without having happened, unless it has already; 0: it was not */
};
enum catalog_merge_step {
    MERGE_WANT = 1, /* of the partition with the one behind it */
    MERGE_BEGIN,    /* their copies stand side by side */
    MERGE_WITHDRAW,
    MERGE_HAPPENED, /* known to have, or never to happen any more */
    MERGE_NEVER,
};
/* A majority of the copies was given up, and one went on alone: the last time. */
struct catalog_recovery {
    uint64_t epoch;        /* of the catalog since then; 0: it never happened */
    uint64_t floor;        /* ids of replicas given before are below it */
    uint64_t replica_id;   /* 0: no copy was left, and it began anew, empty */
    uint64_t index, at_ms; /* of the last entry that the copy had */
};
/* The latest grant to a voter to go on without the others (src/replica/README.md). */
struct catalog_takeover {
    uint64_t
        epoch; /* at which it was given; 0: none ever was. It is void once the group's configuration has this epoch */
    uint64_t replica_id;
    uint64_t era; /* of that replica's term when it asked (RAFT_ERA_TERMS) */
};
struct catalog_partition {
    uint64_t id, epoch;
    uint32_t table;        /* catalog_table.rows of the table that it is of */
    struct point lo, hi;   /* it has the points [lo, hi) of the table's space (table/place.h) */
    struct point first_hi; /* hi when it was made: what its log begins with */
    uint64_t parent;       /* the partition that it was split off; 0: none */
    uint64_t gained; /* the epoch of the plan by which it last got places; 0: it has those that it was founded with */
    bool by_hand;    /* people drew the border at which it begins: only they take it away */
    uint64_t preferred; /* replica that should lead; 0: no matter */
    bool held;          /* its members stay as they are until people say otherwise */
    struct catalog_split split;
    struct catalog_merge merge;
    struct catalog_replica stranded; /* replaced, and kept for its writes (catalog_set.h); id 0: none */
    struct catalog_recovery recovered;
    struct catalog_takeover takeover;
    uint16_t count;                                    /* 0: of a new table, and not placed yet */
    struct catalog_replica replicas[RAFT_MEMBERS_MAX]; /* last: only `count` of them are initialized and copied */
};
_Static_assert(RAFT_MEMBERS_MAX >= CATALOG_NODES_MAX, "a broadcast table has a replica on every node");
/* As with raft_config, the whole struct is for the stack. */
void catalog_partition_copy(struct catalog_partition *out, const struct catalog_partition *p);
struct catalog_partition *catalog_partition_keep(const struct catalog_partition *p); /* it can't grow; mem_free it */
/* Of a directory table (table/tenant.h): it has partitions of its own. That is wanted; the planner splits until it is so. */
struct catalog_tenant {
    uint64_t epoch;
    uint32_t table;             /* catalog_table.id */
    bool assigned;              /* false: it was until that epoch; kept for a while, so that copies hear of it */
    struct point lo;            /* where its keys begin */
    char on[TENANT_ON_MAX + 1]; /* where its copies should be: zone:NAME, region:NAME or nodes:ID,ID; "": anywhere */
};
/* All of them. Copies of a catalog share it until one changes a tenant. */
struct catalog_tenants {
    uint32_t refs;
    size_t count, cap;
    struct catalog_tenant *items; /* by table, then lo */
    uint32_t *index;              /* a hash table: the number in items of each that is assigned, and 1; 0: a gap */
    size_t mask;                  /* its size - 1 */
};
/* The partition that has all keys of a tenant, as catalog_route gives it; id 0: there is none such. */
struct catalog_place {
    uint64_t id, gained;
};
struct catalog_setting {
    uint64_t epoch;
    char name[64];
    char value[CATALOG_NAME_MAX + 1];
};

struct catalog {
    uint32_t refs; /* atomic */
    uint8_t cluster_id[16];
    uint64_t epoch;           /* 0: empty */
    uint32_t cluster_version; /* base/cluster_version.h */
    uint64_t next_node, next_replica, next_partition;
    uint32_t next_table;
    uint64_t tables_epoch; /* when a table was last made, changed or dropped: no table's epoch is above it */
    uint64_t
        lost_epoch; /* … and when acknowledged writes may have been lost, as a majority of copies was given up; 0: never */
    /* The tables dropped last, oldest first; what was dropped up to `forgotten` is in the list no more, so a copy that is older
     * can't be brought up to date: it is replaced. */
    struct {
        uint64_t epoch;
        uint32_t table, rows;
    } dropped[CATALOG_DROPPED_MAX];
    uint8_t dropped_count;
    uint64_t forgotten;
    struct catalog_node *nodes; /* by id */
    size_t node_count;
    struct catalog_table *tables;
    size_t table_count;
    struct catalog_map map; /* the partitions */
    struct catalog_setting *settings;
    size_t setting_count;
    struct catalog_access *access;   /* catalog_access.h; NULL: there never were users */
    struct catalog_homes *homes;     /* catalog_home.h; NULL: no key range ever had one */
    struct catalog_tenants *tenants; /* never NULL */
    struct catalog_place *places;    /* of each tenant; NULL: there is no index */
};

struct catalog *catalog_new(void);
struct catalog *catalog_ref(struct catalog *c);
void catalog_unref(struct catalog *c);
struct catalog *catalog_copy(const struct catalog *c);
/* Before it is published: from then on the partition of an assigned tenant is found by one look into a hash table. */
void catalog_index(struct catalog *c);

const struct catalog_node *catalog_node(const struct catalog *c, uint64_t id);

/* Partitions are kept encoded, and shared by copies of a catalog: who looks at one gets a copy of it. False: there is none. */
bool catalog_partition(const struct catalog *c, uint64_t id, struct catalog_partition *out);
bool catalog_partition_of(const struct catalog *c, uint32_t table, const struct point *at,
                          struct catalog_partition *out);
/* The one that begins where this one ends. False: it is the last of its table. */
bool catalog_next_partition(const struct catalog *c, const struct catalog_partition *p, struct catalog_partition *out);
/* All, by table, then lo: for (struct catalog_at at = {0}; catalog_each(c, &at, &p);) … */
bool catalog_each(const struct catalog *c, struct catalog_at *at, struct catalog_partition *out);
/* Where a copy of that epoch is brought up to date from: there, or from the beginning (0), if too much has happened since. */
static inline uint64_t catalog_since(const struct catalog *c, uint64_t epoch)
{
    return epoch < c->forgotten ? 0 : epoch;
}
/* Those that may be otherwise in a copy of that epoch; those of one table. */
bool catalog_each_since(const struct catalog *c, uint64_t since, struct catalog_at *at, struct catalog_partition *out);
bool catalog_each_of(const struct catalog *c, uint32_t table, struct catalog_at *at, struct catalog_partition *out);
/* Those that are being split; the others are not decoded. */
bool catalog_each_split(const struct catalog *c, struct catalog_at *at, struct catalog_partition *out);
bool catalog_nth(const struct catalog *c, size_t i, struct catalog_partition *out); /* of all, from 0 */
size_t catalog_count_of(const struct catalog *c, uint32_t table);
static inline size_t catalog_count(const struct catalog *c) { return c->map.count; }
static inline bool catalog_has(const struct catalog *c, uint64_t id) { return catalog_map_get(&c->map, id).p != NULL; }
/* The same for a key of an assigned tenant, by the index. False: look for it in the map. */
bool catalog_tenant_route(const struct catalog *c, uint32_t table, const struct point *at, uint64_t *out_id,
                          uint64_t *out_gained);
/* What a request has to know of its partition. */
static inline bool catalog_route(const struct catalog *c, uint32_t table, const struct point *at, uint64_t *out_id,
                                 uint64_t *out_gained)
{
    return (c->places != NULL && catalog_tenant_route(c, table, at, out_id, out_gained)) ||
           catalog_map_of(&c->map, table, at, out_id, out_gained).p != NULL;
}
/* Adds or replaces. */
void catalog_set_partition(struct catalog *c, const struct catalog_partition *p);

const struct catalog_table *catalog_table(const struct catalog *c, uint32_t id);
/* Whose rows begin so: of a partition's `table`. */
const struct catalog_table *catalog_table_of_rows(const struct catalog *c, uint32_t rows);
/* What a table's partitions name as their table: id itself for the catalog's own. */
uint32_t catalog_rows_of(const struct catalog *c, uint32_t id);
const struct catalog_table *catalog_successor(const struct catalog *c, const struct catalog_table *t); /* NULL: none */
/* The table with the parts of that key of t, in whatever state; NULL: the key is not salted. */
const struct catalog_table *catalog_parts_of(const struct catalog *c, const struct catalog_table *t, struct bytes key);
/* Of a key that is SALTED or FOLDING, in a catalog that is not shared yet. */
void catalog_want_repairs(struct catalog *c, struct salt *salt, uint8_t repairs);
/* The value that was given to a setting of the cluster; "": none was. */
const char *catalog_setting(const struct catalog *c, const char *name);
const struct catalog_table *catalog_table_named(const struct catalog *c, uint32_t project, struct bytes name);
/* By definition_full_name. Never pass it a name that a client of a project has chosen. */
const struct catalog_table *catalog_table_by_full_name(const struct catalog *c, struct bytes name);
static inline bool catalog_same_project(const struct catalog_table *a, const struct catalog_table *b)
{
    return definition_project(&a->is) == definition_project(&b->is);
}
/* The table whose places this one's partitions share; NULL: they have their own. */
const struct catalog_table *catalog_base(const struct catalog *c, const struct catalog_table *t);
/* The tables whose base it is, one after the other: the first (after NULL), or the next. NULL: there is no more. */
const struct catalog_table *catalog_colocated(const struct catalog *c, const struct catalog_table *base,
                                              const struct catalog_table *after);
/* The partition of t that has the same interval as p, which is of another table. False: their borders differ. */
bool catalog_twin(const struct catalog *c, const struct catalog_table *t, const struct catalog_partition *p,
                  struct catalog_partition *out);
/* Can its partitions be split and merged? Not those of a single or a multi table, nor while it is repartitioned. */
bool catalog_may_split(const struct catalog *c, const struct catalog_table *t);
/* Has it copies, and is none of them being removed? Else it is not split either. */
bool catalog_all_stay(const struct catalog_partition *p);
/* A table that was there, and is no more: its id is never given again. */
bool catalog_table_gone(const struct catalog *c, uint32_t id);
/* Was the table changed or dropped after that epoch? */
static inline bool catalog_table_changed(const struct catalog *c, uint32_t id, uint64_t epoch)
{
    if (epoch >= c->tables_epoch) return false;
    const struct catalog_table *t = catalog_table(c, id);
    return t != NULL ? t->epoch > epoch : catalog_table_gone(c, id);
}
/* The members wanted of a partition, as a raft_config (roles 0 for those to be removed). */
void catalog_wanted(const struct catalog_partition *p, struct raft_config *out);
/* Its first configuration, if this replica is one of the first members; false if not. */
bool catalog_first_config(const struct catalog_partition *p, uint64_t replica_id, struct raft_config *out);

/* The partition that the wanted split makes, as it will be in the catalog. False: none is wanted. */
bool catalog_split_child(const struct catalog_partition *p, struct catalog_partition *out);
/* Has each a copy on every store where the other has one, and do all of them stay? */
bool catalog_side_by_side(const struct catalog_partition *p, const struct catalog_partition *q);
/* Must its members stay as they are? */
static inline bool catalog_members_stay(const struct catalog_partition *p)
{
    return p->split.at.slot != 0 || p->merge.epoch != 0;
}
/* So many partitions that there once were, or should have been, are no more: it only rises. */
static inline uint64_t catalog_gone(const struct catalog *c)
{
    return c->next_partition - 1 - c->map.count - c->map.split; /* of each wanted split one is still to come */
}
/* It was dropped, or merged into another: its id is never given again. Not one that a split is about to make. */
bool catalog_partition_gone(const struct catalog *c, uint64_t id);
/* May the partition have a replica of this id, as far as this catalog knows? A later one may name ids that this one has not given yet. */
bool catalog_may_have_replica(const struct catalog *c, uint64_t partition_id, uint64_t replica_id);

/* [first, end) of the table's tenants in c->tenants->items; some may be assigned no more. */
void catalog_tenants_of(const struct catalog *c, uint32_t table, size_t *out_first, size_t *out_end);
/* Do the keys of an assigned tenant begin or end there? Then the partitions on both sides stay apart. */
bool catalog_tenant_border(const struct catalog *c, const struct catalog_table *t, const struct point *at);
/* … or those of one that was unassigned, and of no assigned one? Then they are merged as soon as they are small enough. */
bool catalog_former_border(const struct catalog *c, const struct catalog_table *t, const struct point *at);
/* A border of an assigned tenant within the partition, of several one in the middle. False: there is none. */
bool catalog_tenant_within(const struct catalog *c, const struct catalog_table *t, const struct catalog_partition *p,
                           struct point *out);
/* Is the node one of those? */
bool catalog_is_on(const char *on, const struct catalog_node *n);
unsigned catalog_nodes_on(const struct catalog *c, const char *on); /* how many that are not leaving */
/* Where the partition should be, whose keys are all of one assigned tenant; "": anywhere. */
const char *catalog_tenant_on(const struct catalog *c, const struct catalog_table *t,
                              const struct catalog_partition *p);
/* How many partitions have the keys of the tenant, and no others; 0: it shares one still, or a merge is about to make it. */
size_t catalog_tenant_partitions(const struct catalog *c, const struct catalog_tenant *t);
/* How far an assignment has come. It follows from the map, so any node can tell, and nothing is lost with a leader. */
enum tenant_state {
    TENANT_SPLITTING,
    TENANT_MOVING,      /* a replica of its partitions is not yet where it should be … */
    TENANT_LACKS_NODES, /* … and can't go there: that place has fewer nodes than the table has replicas */
    TENANT_DONE,
    TENANT_MERGING, /* it was unassigned, and a border of it is still there */
};
const char *tenant_state_name(enum tenant_state s);
/* The tenants of a table that are assigned or merging, in their order: *at begins with 0. */
struct catalog_own {
    struct bytes name; /* in c */
    size_t partitions; /* catalog_tenant_partitions */
    const char *on;    /* borrowed, as catalog_tenant has it */
    enum tenant_state state;
};
bool catalog_each_tenant(const struct catalog *c, const struct catalog_table *t, size_t *at, struct catalog_own *out);

/* What changed after `since`, for a copy elsewhere or a file; all of it, if that is 0 or too long ago. */
void catalog_encode(const struct catalog *c, uint64_t since, struct buf *out);
/* Brings c up to date. ST_STALE: the delta starts after what c has; ST_CORRUPT. */
enum status catalog_merge(struct catalog *c, struct bytes delta);
/* One row of the model into c (for reading the applied rows). */
enum status catalog_load_row(struct catalog *c, struct bytes row_key, struct bytes value);
/* The row is gone. */
enum status catalog_drop_row(struct catalog *c, struct bytes row_key);
/* All rows of a catalog, in no order: what catalog_load_row reads. Borrowed for the call. */
void catalog_rows(const struct catalog *c, void (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx);
/* The range of the catalog's rows. */
void catalog_row_range(struct buf *lo, struct buf *hi);

/* lp zone | lp region | capacity u32. Reading returns false for what is none. */
void catalog_put_site(const struct catalog_site *s, struct buf *out);
bool catalog_get_site(struct reader *r, struct catalog_site *out);
bool catalog_same_site(const struct catalog_site *a, const struct catalog_site *b);

/* Bodies of ops. */
void catalog_op_init(struct buf *out, const uint8_t cluster_id[16], const uint8_t uuid[16], const char *address,
                     uint16_t stores, const struct lineage *lineage, const struct catalog_site *site,
                     uint32_t partitions, uint8_t replicas, uint64_t retention_ms);
void catalog_op_join(struct buf *out, const uint8_t uuid[16], const char *address, uint16_t stores,
                     const struct lineage *lineage, const struct catalog_site *site);
/* Refused if any node's state was changed after the epoch: whether this one may go was decided on what there was then. */
void catalog_op_node_state(struct buf *out, uint64_t epoch, uint64_t node_id, uint8_t state);
/* The partition as it should be; expected_epoch guards against plans made on an older catalog. Replicas with id 0 are new. */
void catalog_op_partition(struct buf *out, uint64_t expected_epoch, const struct catalog_partition *p);
/* Wants a split at the point; in slot 0: withdraws the one that is wanted. by_hand: people ask for it. */
void catalog_op_split(struct buf *out, uint64_t expected_epoch, uint64_t partition_id, const struct point *at,
                      bool by_hand);
/* The wanted split has happened, or is known never to happen any more. */
void catalog_op_split_end(struct buf *out, uint64_t expected_epoch, uint64_t partition_id, bool happened);
/* A step of the merge of a partition with the one behind it. */
void catalog_op_merge(struct buf *out, uint64_t expected_epoch, uint64_t partition_id, enum catalog_merge_step step);
void catalog_op_move(struct buf *out, uint64_t expected_epoch, uint64_t partition_id, enum catalog_move what);
/* May a replica get the grant, and its request for it. committed_epoch: of the last configuration that it knows to be committed. */
bool catalog_may_take_over(const struct catalog_partition *p, uint64_t replica_id, uint64_t committed_epoch);
void catalog_op_takeover(struct buf *out, uint64_t expected_epoch, uint64_t partition_id, uint64_t replica_id,
                         uint64_t committed_epoch, uint64_t era);
/* People give up nodes, and a majority of the copies of these partitions: of each one copy goes on alone. `note` says who did it;
 * it is kept as the setting CATALOG_RECOVERIES followed by the new epoch. */
struct catalog_choice {
    uint64_t partition_id, replica_id; /* 0: none is left: it begins anew, empty, or … */
    uint64_t index, at_ms;             /* of the last entry of the one chosen */
    uint64_t
        into; /* … the partition before it takes its keys back, whose copy had missed the split; 0: it does not. It is the choice
                    * before, or one that it takes back likewise */
};
#define CATALOG_RECOVERIES    "recovery-"
/* Epochs and ids go on so far ahead: what the lost majority may have given out meanwhile is never given again. */
#define CATALOG_RECOVERY_JUMP (UINT64_C(1) << 20)
void catalog_op_recover(struct buf *out, const char *note, const uint64_t *lost, size_t lost_count,
                        const struct catalog_choice *choices, size_t count);
void catalog_op_setting(struct buf *out, const char *name, const char *value);
/* A replica of a multi table (a partition with one copy) that was lost began anew, empty: it joins until it has what all others have. That is
 * told by the setting CATALOG_FILLED and the partition: an epoch since that recovery. */
#define CATALOG_FILLED "filled-"
bool catalog_joins(const struct catalog *c, const struct catalog_partition *p);
void catalog_op_filled(struct buf *out, uint64_t partition_id, uint64_t epoch); /* a body of CATALOG_SETTING */
/* epoch: of the table as the change was thought out; 0: whatever it is. Results: the new table's id; the catalog's epoch. */
/* borders: of an ordered table's first partitions, rising. */
void catalog_op_table_create(struct buf *out, const struct table_definition *d, const struct point *borders,
                             size_t border_count);
void catalog_op_table_alter(struct buf *out, struct bytes name, uint64_t epoch, uint32_t given,
                            const struct table_definition *d);
/* full: enum catalog_full, as it is from now on. */
void catalog_op_table_full(struct buf *out, uint32_t table, uint8_t full);
void catalog_op_table_drop(struct buf *out, struct bytes name, uint64_t epoch);
/* The tenants (a list of lp names) of a directory table get partitions of their own, or have none any more: all of them or none. on:
 * where, as catalog_tenant says; "any": anywhere; "": that is not said, and they have none yet. */
void catalog_op_assign(struct buf *out, struct bytes name, uint64_t epoch, bool assigned, const char *on,
                       uint32_t count, struct bytes tenants);
/* Gives the table a successor, partitioned as d says; the rest of d does not matter. only_count: it keeps its partitioner. */
/* CATALOG_REPARTITION_CANCEL, with the body of TABLE_DROP, gives it up. Result of all but DROP: the catalog's epoch. */
void catalog_op_repartition(struct buf *out, struct bytes name, uint64_t epoch, bool only_count,
                            const struct table_definition *d, const struct point *borders, size_t border_count);
/* FILLING: it goes on, and from here on `run` drives it. DONE: the successor has all keys, and the
 * two change places, if `run` drives it. SETTLED: after DONE, the new partitions have all been told.
 * NONE: the successor is dropped, after DONE or if it was given up. Saying it twice does no harm. */
void catalog_op_repartition_step(struct buf *out, uint32_t successor, enum repartition how, uint64_t run);
/* … GIVEN_UP: it can't be done, and the table says why. */
void catalog_op_repartition_refuse(struct buf *out, uint32_t successor, uint64_t run, struct bytes reason);
/* by: of the parts. Results: the catalog's epoch. A key that is not salted yet is given up by UNSALT. */
void catalog_op_salt(struct buf *out, struct bytes name, uint64_t epoch, struct bytes key, struct partitioner by);
void catalog_op_unsalt(struct buf *out, struct bytes name, uint64_t epoch, struct bytes key);
/* The next state of the key whose parts are that table; SALT_NONE drops them, and the state that it is in ends its repairs.
 * epoch: one at which the step was due; it is refused if there was a recovery since. reason: with SALT_GIVEN_UP alone. */
void catalog_op_salt_step(struct buf *out, uint32_t parts, uint64_t epoch, enum salt_state to, struct bytes reason);

#endif
