/* catalog.c - the catalog's copy in memory, and the encoding of its objects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A text is lp, without zero bytes. Each object holds the epoch at which it last changed. Its row is a head of table 0
 * in slot 0, with the kind in place of the hash48, and the id (u64 BE) or the name in place of the key.
 *
 *   kind                            object
 *   1 head                          cluster id 16, epoch u64, next node u64, next replica u64, next partition u64, next
 *                                   table u32, epoch of the last change of a table u64, epoch at which a majority of
 *                                   replicas was last given up u64, forgotten u64, count u8 (at most 32), count ×
 *                                   (epoch u64, table u32, rows u32): the tables dropped last, oldest first
 *                                   Key: id 0
 *   2 node                          id u64, epoch u64, state u8, stores u16, boot u64 and id u64 of its latest
 *                                   incarnation, uuid 16, address text, epoch u64 at which its state was changed last
 *                                   (0: never), site
 *                                   Key: its id
 *   3 table                         epoch u64, id u32, rows u32 (what the keys of its rows begin with, and what its
 *                                   partitions name as their table), successor of u32 (0: it is none), repartition u8
 *                                   (0 none, 1 filling, 2 given up, 3 done, 4 settled), run u64, limits reached u8 (1
 *                                   keys, 2 bytes), lp why its last repartitioning or salting could not be done,
 *                                   definition, count u8 (at most 16), count × table u32 with the parts of a salted
 *                                   key, the table u32 of whose key it has the parts (0: none, and nothing follows),
 *                                   state u8 (1 preparing, 2 spreading, 3 salted, 4 folding, 5 given up), repairs u8 (1
 *                                   refill the parts, 2 reseal the key), seal of the key u32, lp key
 *                                   Key: its id
 *   4 partition                     id u64, epoch u64, table u32, first point, end (point), preferred replica u64,
 *                                   varint count, count × (replica u64, store address u64, roles u8, initial u8, before
 *                                   u8, [epoch at which it came back into sync u64]), its end when it was made (point),
 *                                   partition that it was split off u64 (0: none), flags u8 (1 its members are held, 2
 *                                   a recovery follows, 4 a takeover grant follows, 8 its era follows, 16 a stranded
 *                                   replica follows), [recovery,] [grant: epoch u64, replica u64,] [era u64,]
 *                                   [stranded: replica u64, store address u64, initial u8,] epoch of the plan by which
 *                                   it last got points u64 (0: it has those that it was founded with), by hand u8 (1:
 *                                   an operator made the boundary at which it begins), merge, split
 *                                   Key: its id
 *   5 setting                       epoch u64, name text, value text
 *                                   Key: its name
 *   6 tenant, of a directory table  epoch u64, table u32, assigned u8 (0: not any more; such a row goes when
 *                                   `forgotten` has reached its epoch, and there are many), where its keys begin
 *                                   (point), lp place (empty: any)
 *                                   Key: table u32 BE, that point's unit
 *
 * The access record is kind 7, with the id 0: epoch u64, lp content (data/access/policy_format.c).
 *
 * From cluster version 2, bit 7 of the head's count of dropped tables is set, and the cluster version follows that
 * count as a u32.
 *
 * The settings include `moves-held` (`yes`: no replica moves), `move-rate` (bytes a second for copying in the whole
 * cluster; empty or 0: no bound) and `recovery-EPOCH` (20 digits; who gave up a majority, and when).
 *
 * A delta: format u8 (6), since u64, head object, then objects that changed after `since`, each with its kind u8 before
 * it. Since 0 is the whole catalog, in place of what the receiver had. Partitions that begin in the points of one that
 * has changed were merged into it, and go. The head's list says which tables to take away; a receiver that is older
 * than `forgotten` (the epoch of the last drop that is in the list no more) gets the whole. A delta that starts after
 * what the receiver has is refused. */
#include "model/catalog/catalog.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog_access.h"
#include "model/catalog/catalog_internal.h"
#include "table/place.h"

struct catalog *catalog_new(void)
{
    struct catalog *c = mem_zalloc(sizeof *c);
    c->refs = 1;
    c->cluster_version = CLUSTER_VERSION_1;
    c->next_node = c->next_replica = c->next_partition = c->next_table = 1;
    c->tenants = mem_zalloc(sizeof *c->tenants);
    c->tenants->refs = 1;
    return c;
}

struct catalog *catalog_ref(struct catalog *c)
{
    __atomic_add_fetch(&c->refs, 1, __ATOMIC_RELAXED);
    return c;
}

void catalog_unref(struct catalog *c)
{
    if (c == NULL || __atomic_sub_fetch(&c->refs, 1, __ATOMIC_ACQ_REL) != 0) return;
    mem_free(c->nodes);
    mem_free(c->tables);
    catalog_map_deinit(&c->map);
    mem_free(c->settings);
    catalog_tenants_unref(c);
    catalog_clear_access(c);
    catalog_clear_homes(c);
    mem_free(c);
}

/* Other shards may be counting references of c meanwhile: all but the count is copied. */
struct catalog *catalog_copy(const struct catalog *c)
{
    enum { SKIP = offsetof(struct catalog, cluster_id) };
    struct catalog *n = mem_alloc(sizeof *n);
    memcpy((uint8_t *)n + SKIP, (const uint8_t *)c + SKIP, sizeof *n - SKIP);
    n->refs = 1;
    n->nodes = mem_copy(c->nodes, c->node_count * sizeof *c->nodes);
    n->tables = mem_copy(c->tables, c->table_count * sizeof *c->tables);
    catalog_map_copy(&n->map, &c->map);
    n->settings = mem_copy(c->settings, c->setting_count * sizeof *c->settings);
    catalog_tenants_copy(n, c);
    catalog_share_access(c);
    catalog_share_homes(c);
    return n;
}

const struct catalog_node *catalog_node(const struct catalog *c, uint64_t id)
{
    size_t lo = 0, hi = c->node_count;
    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        if (c->nodes[mid].id < id) lo = mid + 1;
        else hi = mid;
    }
    return lo < c->node_count && c->nodes[lo].id == id ? &c->nodes[lo] : NULL;
}

static bool give(struct bytes encoded, struct catalog_partition *out)
{
    struct reader r = reader_of(encoded);
    if (encoded.p == NULL) return false;
    bool good = catalog_get_partition(&r, out);
    ASSERT(good);
    return true;
}

bool catalog_partition(const struct catalog *c, uint64_t id, struct catalog_partition *out)
{
    return give(catalog_map_get(&c->map, id), out);
}

bool catalog_partition_of(const struct catalog *c, uint32_t table, const struct point *at,
                          struct catalog_partition *out)
{
    uint64_t id, gained;
    return give(catalog_map_of(&c->map, table, at, &id, &gained), out);
}

bool catalog_next_partition(const struct catalog *c, const struct catalog_partition *p, struct catalog_partition *out)
{
    return catalog_partition_of(c, p->table, &p->hi, out);
}

bool catalog_each_since(const struct catalog *c, uint64_t since, struct catalog_at *at, struct catalog_partition *out)
{
    return give(catalog_map_each(&c->map, at, catalog_since(c, since) + 1), out);
}

bool catalog_each_split(const struct catalog *c, struct catalog_at *at, struct catalog_partition *out)
{
    return give(catalog_map_each_split(&c->map, at), out);
}

bool catalog_each(const struct catalog *c, struct catalog_at *at, struct catalog_partition *out)
{
    return give(catalog_map_each(&c->map, at, 0), out);
}

bool catalog_each_of(const struct catalog *c, uint32_t table, struct catalog_at *at, struct catalog_partition *out)
{
    if (!at->begun) *at = catalog_map_first(&c->map, table);
    return catalog_each(c, at, out) && out->table == table;
}

bool catalog_nth(const struct catalog *c, size_t i, struct catalog_partition *out)
{
    struct bytes p = {0};
    struct catalog_at at = {0};
    for (size_t k = 0; k <= i; k++) p = catalog_map_each(&c->map, &at, 0);
    return give(p, out);
}

size_t catalog_count_of(const struct catalog *c, uint32_t table) { return catalog_map_count(&c->map, table); }

const struct catalog_table *catalog_table(const struct catalog *c, uint32_t id)
{
    size_t lo = 0, hi = c->table_count;
    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        if (c->tables[mid].id < id) lo = mid + 1;
        else hi = mid;
    }
    return lo < c->table_count && c->tables[lo].id == id ? &c->tables[lo] : NULL;
}

const struct catalog_table *catalog_table_of_rows(const struct catalog *c, uint32_t rows)
{
    const struct catalog_table *t = catalog_table(c, rows);
    if (t != NULL && t->rows == rows) return t;
    for (size_t i = 0; i < c->table_count; i++)
        if (c->tables[i].rows == rows) return &c->tables[i];
    return NULL;
}

uint32_t catalog_rows_of(const struct catalog *c, uint32_t id)
{
    const struct catalog_table *t = catalog_table(c, id);
    return t != NULL ? t->rows : id;
}

const struct catalog_table *catalog_successor(const struct catalog *c, const struct catalog_table *t)
{
    for (size_t i = 0; i < c->table_count; i++)
        if (c->tables[i].successor_of == t->id) return &c->tables[i];
    return NULL;
}

const struct catalog_table *catalog_parts_of(const struct catalog *c, const struct catalog_table *t, struct bytes key)
{
    for (size_t i = 0; i < t->salted_count; i++) {
        const struct catalog_table *parts = catalog_table(c, t->salted[i]);
        if (parts != NULL && bytes_equal(salt_key(&parts->salt), key)) return parts;
    }
    return NULL;
}

void catalog_want_repairs(struct catalog *c, struct salt *salt, uint8_t repairs)
{
    salt->repairs |= repairs;
    if (repairs & SALT_RESEAL) salt->seal = c->next_table++;
}

size_t catalog_setting_place(const struct catalog *c, const char *name)
{
    size_t lo = 0, hi = c->setting_count;
    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        if (strcmp(c->settings[mid].name, name) < 0) lo = mid + 1;
        else hi = mid;
    }
    return lo;
}

const char *catalog_setting(const struct catalog *c, const char *name)
{
    size_t i = catalog_setting_place(c, name);
    return i < c->setting_count && strcmp(c->settings[i].name, name) == 0 ? c->settings[i].value : "";
}

static void name_filled(uint64_t partition_id, char out[40])
{
    snprintf(out, 40, CATALOG_FILLED "%020llu", (unsigned long long)partition_id);
}

bool catalog_joins(const struct catalog *c, const struct catalog_partition *p)
{
    char name[40];
    uint64_t filled = 0;
    if (p->recovered.epoch == 0 || p->recovered.replica_id != 0) return false;
    name_filled(p->id, name);
    (void)bytes_to_u64(bytes_str(catalog_setting(c, name)), &filled);
    return filled < p->recovered.epoch;
}

void catalog_op_filled(struct buf *out, uint64_t partition_id, uint64_t epoch)
{
    char name[40], value[24];
    name_filled(partition_id, name);
    snprintf(value, sizeof value, "%llu", (unsigned long long)epoch);
    catalog_op_setting(out, name, value);
}

const struct catalog_table *catalog_table_named(const struct catalog *c, uint32_t project, struct bytes name)
{
    for (size_t i = 0; i < c->table_count; i++)
        if (definition_project(&c->tables[i].is) == project && catalog_table_is_own(&c->tables[i]) &&
            bytes_equal(bytes_str(c->tables[i].is.name), name) && !catalog_table_is_dropped(&c->tables[i]))
            return &c->tables[i];
    return NULL;
}

const struct catalog_table *catalog_table_by_full_name(const struct catalog *c, struct bytes name)
{
    const uint8_t *mark = name.n != 0 ? memchr(name.p, PROJECT_MARK, name.n) : NULL;
    if (mark == NULL) return catalog_table_named(c, PROJECT_DEFAULT, name);
    size_t length = (size_t)(mark - name.p);
    uint64_t project;
    if (!bytes_to_u64(bytes_of(mark + 1, name.n - length - 1), &project) || project == 0 || project > UINT32_MAX)
        return NULL;
    return catalog_table_named(c, (uint32_t)project, bytes_of(name.p, length));
}

const struct catalog_table *catalog_base(const struct catalog *c, const struct catalog_table *t)
{
    return t->is.colocated[0] != 0 ? catalog_table_named(c, definition_project(&t->is), bytes_str(t->is.colocated))
                                   : NULL;
}

const struct catalog_table *catalog_colocated(const struct catalog *c, const struct catalog_table *base,
                                              const struct catalog_table *after)
{
    if (base == NULL || !catalog_table_is_own(base)) return NULL;
    for (const struct catalog_table *t = after != NULL ? after + 1 : c->tables; t < c->tables + c->table_count; t++)
        if (t->is.colocated[0] != 0 && strcmp(t->is.colocated, base->is.name) == 0 && catalog_same_project(t, base))
            return t;
    return NULL;
}

bool catalog_twin(const struct catalog *c, const struct catalog_table *t, const struct catalog_partition *p,
                  struct catalog_partition *out)
{
    return catalog_partition_of(c, t->rows, &p->lo, out) && point_equal(&out->lo, &p->lo) &&
           point_equal(&out->hi, &p->hi);
}

bool catalog_may_split(const struct catalog *c, const struct catalog_table *t)
{
    if (t == NULL || t->is.by.kind == SINGLE || t->is.by.kind == EVERYWHERE) return false;
    /* A repartitioning tells the partitions that there were when it began: a child would stay in its parent's step for good. */
    const struct catalog_table *next = catalog_successor(c, t);
    return t->successor_of == 0 && (next == NULL || next->repartition == REPARTITION_SETTLED);
}

static size_t size_in_use(const struct catalog_partition *p)
{
    return offsetof(struct catalog_partition, replicas) + p->count * sizeof *p->replicas;
}

void catalog_partition_copy(struct catalog_partition *out, const struct catalog_partition *p)
{
    memcpy(out, p, size_in_use(p));
}

struct catalog_partition *catalog_partition_keep(const struct catalog_partition *p)
{
    return mem_copy(p, size_in_use(p));
}

bool catalog_all_stay(const struct catalog_partition *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->replicas[i].roles == 0) return false;
    return p->count != 0;
}

bool catalog_table_gone(const struct catalog *c, uint32_t id)
{
    return id != TABLE_CATALOG && id < c->next_table && catalog_table(c, id) == NULL;
}

void catalog_wanted(const struct catalog_partition *p, struct raft_config *out)
{
    raft_config_init(out, p->epoch);
    out->count = p->count;
    for (size_t i = 0; i < p->count; i++) {
        const struct catalog_replica *m = &p->replicas[i];
        uint8_t behind = m->behind && m->roles == RAFT_VOTER ? RAFT_BEHIND : 0;
        out->members[i] = (struct raft_member){m->replica_id, m->store, m->roles | behind};
    }
}

bool catalog_split_child(const struct catalog_partition *p, struct catalog_partition *out)
{
    if (p->split.at.slot == 0) return false;
    catalog_partition_copy(out, p);
    out->id = p->split.child_id;
    out->epoch = p->split.epoch;
    out->lo = p->split.at;
    out->first_hi = p->hi;
    out->parent = p->id;
    out->gained = p->split.epoch;
    out->by_hand = p->split.by_hand;
    out->preferred = 0;
    out->split = (struct catalog_split){0};
    out->recovered = (struct catalog_recovery){0};
    out->takeover = (struct catalog_takeover){0};
    for (size_t i = 0; i < p->count; i++) {
        out->replicas[i].replica_id = p->split.first_replica_id + i;
        out->replicas[i].initial = 0; /* its group does not begin with an empty log */
        out->replicas[i].was = out->replicas[i].roles;
        if (p->preferred != 0 && p->preferred == p->replicas[i].replica_id)
            out->preferred = p->split.first_replica_id + i;
    }
    return true;
}

bool catalog_side_by_side(const struct catalog_partition *p, const struct catalog_partition *q)
{
    if (p->count != q->count || !catalog_all_stay(p) || !catalog_all_stay(q)) return false;
    for (size_t i = 0, k; i < p->count; i++) {
        for (k = 0; k < q->count && q->replicas[k].store != p->replicas[i].store; k++) continue;
        if (k == q->count) return false;
    }
    return true;
}

bool catalog_partition_gone(const struct catalog *c, uint64_t id)
{
    struct catalog_partition p;
    if (id >= c->next_partition || catalog_has(c, id)) return false;
    for (struct catalog_at at = {0}; catalog_each_split(c, &at, &p);)
        if (p.split.child_id == id) return false;
    return true;
}

bool catalog_may_have_replica(const struct catalog *c, uint64_t partition_id, uint64_t replica_id)
{
    struct catalog_partition p;
    bool found = replica_id >= c->next_replica;
    if (!found && catalog_partition(c, partition_id, &p))
        for (size_t k = 0; k < p.count; k++) found = found || p.replicas[k].replica_id == replica_id;
    /* Or a split is to make it. */
    for (struct catalog_at at = {0}; !found && catalog_each_split(c, &at, &p);)
        for (size_t k = 0; k < p.count; k++) found = found || p.split.first_replica_id + k == replica_id;
    return found;
}

/* Only while all of them are there: a late one that took those that are left for the first members could vote them into a majority
 * beside the one that there is. */
bool catalog_first_config(const struct catalog_partition *p, uint64_t replica_id, struct raft_config *out)
{
    bool found = false;
    unsigned first = 0;
    raft_config_init(out, 1);
    for (size_t i = 0; i < p->count; i++) {
        if (p->replicas[i].initial == 0) continue;
        first = p->replicas[i].initial;
        out->members[out->count++] = (struct raft_member){p->replicas[i].replica_id, p->replicas[i].store, RAFT_VOTER};
        found = found || p->replicas[i].replica_id == replica_id;
    }
    return found && out->count == first;
}

/* ---- encoding ---- */

static void put_text(struct buf *out, const char *s) { buf_put_lp(out, bytes_str(s)); }

static bool get_text(struct reader *r, char *out, size_t max)
{
    struct bytes b = reader_lp(r);
    if (r->failed || b.n >= max || memchr(b.p, 0, b.n) != NULL) return false;
    if (b.n != 0) memcpy(out, b.p, b.n);
    out[b.n] = 0;
    return true;
}

#define HEAD_HAS_VERSION 0x80u /* flag beside dropped_count: the cluster version follows, as a u32 */

void catalog_put_head(const struct catalog *c, struct buf *out)
{
    bool has_version = c->cluster_version > CLUSTER_VERSION_1;
    buf_put(out, c->cluster_id, 16);
    buf_put_u64(out, c->epoch);
    buf_put_u64(out, c->next_node);
    buf_put_u64(out, c->next_replica);
    buf_put_u64(out, c->next_partition);
    buf_put_u32(out, c->next_table);
    buf_put_u64(out, c->tables_epoch);
    buf_put_u64(out, c->lost_epoch);
    buf_put_u64(out, c->forgotten);
    buf_put_u8(out, c->dropped_count | (has_version ? HEAD_HAS_VERSION : 0));
    if (has_version) buf_put_u32(out, c->cluster_version);
    for (size_t i = 0; i < c->dropped_count; i++) {
        buf_put_u64(out, c->dropped[i].epoch);
        buf_put_u32(out, c->dropped[i].table);
        buf_put_u32(out, c->dropped[i].rows);
    }
}

static void catalog_take_head(struct catalog *c, const struct catalog *head)
{
    memcpy(c->cluster_id, head->cluster_id, 16);
    c->epoch = head->epoch;
    c->cluster_version = head->cluster_version;
    c->next_node = head->next_node;
    c->next_replica = head->next_replica;
    c->next_partition = head->next_partition;
    c->next_table = head->next_table;
    c->tables_epoch = head->tables_epoch;
    c->lost_epoch = head->lost_epoch;
    memcpy(c->dropped, head->dropped, sizeof c->dropped);
    c->dropped_count = head->dropped_count;
    c->forgotten = head->forgotten;
}

bool catalog_get_head(struct reader *r, struct catalog *c)
{
    struct bytes id = reader_bytes(r, 16);
    if (id.n == 16) memcpy(c->cluster_id, id.p, 16);
    c->epoch = reader_u64(r);
    c->next_node = reader_u64(r);
    c->next_replica = reader_u64(r);
    c->next_partition = reader_u64(r);
    c->next_table = reader_u32(r);
    c->tables_epoch = reader_u64(r);
    c->lost_epoch = reader_u64(r);
    c->forgotten = reader_u64(r);
    uint8_t count_and_flag = reader_u8(r);
    c->dropped_count = count_and_flag & (uint8_t)~HEAD_HAS_VERSION;
    c->cluster_version = count_and_flag & HEAD_HAS_VERSION ? reader_u32(r) : CLUSTER_VERSION_1;
    if (c->dropped_count > CATALOG_DROPPED_MAX || c->cluster_version == 0) return false;
    for (size_t i = 0; i < c->dropped_count; i++) {
        c->dropped[i].epoch = reader_u64(r);
        c->dropped[i].table = reader_u32(r);
        c->dropped[i].rows = reader_u32(r);
    }
    return !r->failed;
}

/* The site of a node: zone text, region text (each at most 31 bytes; empty: none), capacity u32 (1 to 1,000,000). */
void catalog_put_site(const struct catalog_site *s, struct buf *out)
{
    put_text(out, s->zone);
    put_text(out, s->region);
    buf_put_u32(out, s->capacity);
}

bool catalog_get_site(struct reader *r, struct catalog_site *out)
{
    *out = (struct catalog_site){0};
    bool text = get_text(r, out->zone, sizeof out->zone) && get_text(r, out->region, sizeof out->region);
    out->capacity = reader_u32(r);
    return text && !r->failed && out->capacity > 0 && out->capacity <= CATALOG_CAPACITY_MAX;
}

bool catalog_same_site(const struct catalog_site *a, const struct catalog_site *b)
{
    return strcmp(a->zone, b->zone) == 0 && strcmp(a->region, b->region) == 0 && a->capacity == b->capacity;
}

void catalog_put_node(const struct catalog_node *n, struct buf *out)
{
    buf_put_u64(out, n->id);
    buf_put_u64(out, n->epoch);
    buf_put_u8(out, n->state);
    buf_put_u16(out, n->stores);
    buf_put_u64(out, n->incarnation.boot);
    buf_put_u64(out, n->incarnation.id);
    buf_put(out, n->uuid, 16);
    put_text(out, n->address);
    buf_put_u64(out, n->state_epoch);
    catalog_put_site(&n->site, out);
}

bool catalog_get_node(struct reader *r, struct catalog_node *n)
{
    *n = (struct catalog_node){
        .id = reader_u64(r), .epoch = reader_u64(r), .state = reader_u8(r), .stores = reader_u16(r)};
    n->incarnation.boot = reader_u64(r);
    n->incarnation.id = reader_u64(r);
    struct bytes uuid = reader_bytes(r, 16);
    if (uuid.n == 16) memcpy(n->uuid, uuid.p, 16);
    bool text = get_text(r, n->address, sizeof n->address);
    n->state_epoch = reader_u64(r);
    return text && catalog_get_site(r, &n->site) && n->id != 0 && n->id < UINT64_C(1) << 48 && n->stores > 0 &&
           n->stores <= CATALOG_STORES_MAX && n->state >= NODE_UP && n->state <= NODE_DRAINING;
}

#define TABLE_WAS_DROPPED 0x80u /* flag beside `full` */

/* From cluster version 5, a dropped table that is kept has these after its definition: the time of the drop u64, the backup u64, the
 * next table's id u32, and its former definition. */
static void put_drop(const struct catalog_drop *drop, struct buf *out)
{
    buf_put_u64(out, drop->at);
    buf_put_u64(out, drop->backup);
    buf_put_u32(out, drop->next_table);
    definition_encode(&drop->was, out);
}

static bool get_drop(struct reader *r, struct catalog_drop *drop)
{
    drop->at = reader_u64(r);
    drop->backup = reader_u64(r);
    drop->next_table = reader_u32(r);
    return definition_decode(r, &drop->was) && drop->at != 0;
}

/* A definition of a table: name text, partitioner kind u8 and argument u16 (place.c), partitions u32 that it was made
 * with, database u8 (Redis's SELECT; 255: none), name text of the table it is colocated with or empty, copies u8 (255:
 * on all nodes), acks u8 and least u8 (as in a configuration; 0, 0: a majority's), conflicts u8 (of a multi table: 0
 * lww, 1 siblings, 2 merge, 3 paxos, 4 paxos:fast, 5 paxos:classic), retention ms u64 (at most 400 days), value-max u64
 * (bytes, at most 512 MiB; 0: none), consistency (u8: 0 strong, 1 strong:near, 2 available, 3 bounded, 4 session, 5
 * monotonic, 6 eventual, 7 weak, 8 a quorum; ns u64 and entries u32 of a bound, else 0; of a quorum entries is kind ×
 * 256 + number: 0 so many, 1 a majority, 2 of this region, 3 of each region, 4 all), keys-max u64 and bytes-max u64 (0:
 * none), Paxos quorums (prepare u8, accept u8, fast u8; all 0: majority; fast 0: the smallest safe one).
 *
 * From cluster version 2, bit 7 of `conflicts` says that extra options follow: varint count, count × (varint enum
 * table_extra, varint value), rising. Options with the value 0 are left out. */
void catalog_put_table(const struct catalog_table *t, struct buf *out)
{
    buf_put_u64(out, t->epoch);
    buf_put_u32(out, t->id);
    buf_put_u32(out, t->rows);
    buf_put_u32(out, t->successor_of);
    buf_put_u8(out, t->repartition);
    buf_put_u64(out, t->run);
    buf_put_u8(out, t->full | (catalog_table_is_dropped(t) ? TABLE_WAS_DROPPED : 0));
    buf_put_lp(out, bytes_str(t->refused));
    definition_encode(&t->is, out);
    if (catalog_table_is_dropped(t)) put_drop(&t->dropped, out);
    buf_put_u8(out, t->salted_count);
    for (size_t i = 0; i < t->salted_count; i++) buf_put_u32(out, t->salted[i]);
    buf_put_u32(out, t->salt.of);
    if (t->salt.of == 0) return;
    buf_put_u8(out, t->salt.state);
    buf_put_u8(out, t->salt.repairs);
    buf_put_u32(out, t->salt.seal);
    buf_put_lp(out, salt_key(&t->salt));
}

static bool get_salt(struct reader *r, struct catalog_table *t)
{
    t->salted_count = reader_u8(r);
    if (t->salted_count > SALTED_KEYS_MAX) return false;
    for (size_t i = 0; i < t->salted_count; i++) t->salted[i] = reader_u32(r);
    t->salt.of = reader_u32(r);
    if (t->salt.of == 0) return !r->failed;
    t->salt.state = reader_u8(r);
    t->salt.repairs = reader_u8(r);
    t->salt.seal = reader_u32(r);
    struct bytes key = reader_lp(r);
    if (r->failed || salt_check(key, t->is.by.argument, NULL) != ST_OK) return false;
    t->salt.key_n = (uint8_t)key.n;
    memcpy(t->salt.key, key.p, key.n);
    return keys_have_parts(t->is.by) && t->salt.state >= SALT_PREPARING && t->salt.state <= SALT_GIVEN_UP &&
           t->salt.repairs <= (SALT_REFILL | SALT_RESEAL) && t->salt.seal != 0;
}

bool catalog_get_table(struct reader *r, struct catalog_table *t)
{
    *t = (struct catalog_table){.epoch = reader_u64(r), .id = reader_u32(r), .rows = reader_u32(r)};
    t->successor_of = reader_u32(r);
    t->repartition = reader_u8(r);
    t->run = reader_u64(r);
    uint8_t full_and_flag = reader_u8(r);
    t->full = full_and_flag & (uint8_t)~TABLE_WAS_DROPPED;
    if (!get_text(r, t->refused, sizeof t->refused) || !definition_decode(r, &t->is)) return false;
    if (full_and_flag & TABLE_WAS_DROPPED && !get_drop(r, &t->dropped)) return false;
    return get_salt(r, t) && t->full <= (FULL_KEYS | FULL_BYTES) && t->repartition <= REPARTITION_SETTLED &&
           t->rows != TABLE_CATALOG && t->id != TABLE_CATALOG && t->id < TABLE_SYSTEM && t->is.replicas != 0;
}

#define REPLICA_LEFT        128 /* flags beside `was` */
#define REPLICA_BEHIND      64
#define REPLICA_BACK        32
#define PARTITION_HELD      1
#define PARTITION_RECOVERED 2
#define PARTITION_TAKEOVER  4
#define PARTITION_ERA       8
#define PARTITION_STRANDED  16

/* A partition's last recovery: epoch u64, floor u64 (ids of replicas given before are below it), replica u64 that went
 * on alone (0: none was left), index u64 and milliseconds u64 of its last entry. A node given up has the incarnation
 * 2^64-1, 0: no start comes after it. */
static void put_recovery(const struct catalog_recovery *x, struct buf *out)
{
    buf_put_u64(out, x->epoch);
    buf_put_u64(out, x->floor);
    buf_put_u64(out, x->replica_id);
    buf_put_u64(out, x->index);
    buf_put_u64(out, x->at_ms);
}

static struct catalog_recovery get_recovery(struct reader *r)
{
    struct catalog_recovery x = {.epoch = reader_u64(r)};
    x.floor = reader_u64(r);
    x.replica_id = reader_u64(r);
    x.index = reader_u64(r);
    x.at_ms = reader_u64(r);
    return x;
}

/* A replica's roles are 1 voter, 4 learner, or 0 if it is to be removed. `initial` is 0 or, for one of the partition's
 * first members, their number. `before` has its roles before the members last changed, and the bits 128 (it is no
 * member any more, and its node frees it), 64 (it is not in sync) and 32 (an epoch follows). A partition with the count
 * 0 has not been placed yet.
 *
 * A merge that is wanted: the neighbour u64 (0: none is wanted, and nothing follows), takes u8 (1: this is the left
 * one, which takes over the other), epoch of the plan u64 (0: their copies do not stand side by side yet), epoch of its
 * withdrawal u64 (0: it was not).
 *
 * A split that is wanted: where the child begins (point; none: none is wanted, and nothing follows), by hand u8, epoch
 * of the plan u64, withdrawn u8, child's partition u64, count × replica u64 (the child's, in the order of the
 * partition's replicas, on the same stores). */
void catalog_put_partition(const struct catalog_partition *p, struct buf *out)
{
    buf_put_u64(out, p->id);
    buf_put_u64(out, p->epoch);
    buf_put_u32(out, p->table);
    point_put(&p->lo, out);
    point_put(&p->hi, out);
    buf_put_u64(out, p->preferred);
    buf_put_varint(out, p->count);
    for (size_t i = 0; i < p->count; i++) {
        buf_put_u64(out, p->replicas[i].replica_id);
        buf_put_u64(out, p->replicas[i].store);
        buf_put_u8(out, p->replicas[i].roles);
        buf_put_u8(out, p->replicas[i].initial);
        buf_put_u8(out, (uint8_t)(p->replicas[i].was | (p->replicas[i].left ? REPLICA_LEFT : 0) |
                                  (p->replicas[i].behind ? REPLICA_BEHIND : 0) |
                                  (p->replicas[i].back_epoch != 0 ? REPLICA_BACK : 0)));
        if (p->replicas[i].back_epoch != 0) buf_put_u64(out, p->replicas[i].back_epoch);
    }
    point_put(&p->first_hi, out);
    buf_put_u64(out, p->parent);
    buf_put_u8(out, (uint8_t)((p->held ? PARTITION_HELD : 0) | (p->recovered.epoch != 0 ? PARTITION_RECOVERED : 0) |
                              (p->takeover.epoch != 0 ? PARTITION_TAKEOVER : 0) |
                              (p->takeover.era != 0 ? PARTITION_ERA : 0) |
                              (p->stranded.replica_id != 0 ? PARTITION_STRANDED : 0)));
    if (p->recovered.epoch != 0) put_recovery(&p->recovered, out);
    if (p->takeover.epoch != 0) {
        buf_put_u64(out, p->takeover.epoch);
        buf_put_u64(out, p->takeover.replica_id);
    }
    if (p->takeover.era != 0) buf_put_u64(out, p->takeover.era);
    if (p->stranded.replica_id != 0) {
        buf_put_u64(out, p->stranded.replica_id);
        buf_put_u64(out, p->stranded.store);
        buf_put_u8(out, p->stranded.initial);
    }
    buf_put_u64(out, p->gained);
    buf_put_u8(out, p->by_hand);
    buf_put_u64(out, p->merge.with);
    if (p->merge.with != 0) {
        buf_put_u8(out, p->merge.takes);
        buf_put_u64(out, p->merge.epoch);
        buf_put_u64(out, p->merge.withdrawn);
    }
    point_put(&p->split.at, out);
    if (p->split.at.slot == 0) return;
    buf_put_u8(out, p->split.by_hand);
    buf_put_u64(out, p->split.epoch);
    buf_put_u8(out, p->split.withdrawn);
    buf_put_u64(out, p->split.child_id);
    for (size_t i = 0; i < p->count; i++) buf_put_u64(out, p->split.first_replica_id + i);
}

static bool get_split(struct reader *r, const struct catalog_partition *p, struct catalog_split *s)
{
    s->at = point_get(r);
    if (s->at.slot == 0) return !r->failed;
    s->by_hand = reader_u8(r) != 0;
    s->epoch = reader_u64(r);
    s->withdrawn = reader_u8(r) != 0;
    s->child_id = reader_u64(r);
    s->first_replica_id = p->count != 0 ? reader_u64(r) : 0;
    for (size_t i = 1; i < p->count; i++)
        if (reader_u64(r) != s->first_replica_id + i) return false;
    return !r->failed && point_compare(&s->at, &p->lo) > 0 && point_compare(&s->at, &p->hi) < 0;
}

static bool roles_valid(uint8_t roles) { return roles == 0 || roles == RAFT_VOTER || roles == RAFT_LEARNER; }

static bool get_replicas(struct reader *r, struct catalog_partition *p)
{
    uint64_t count = reader_varint(r), voters = 0;
    if (r->failed || count > RAFT_MEMBERS_MAX) return false;
    p->count = (uint16_t)count;
    for (size_t i = 0; i < p->count; i++) {
        struct catalog_replica *m = &p->replicas[i];
        *m = (struct catalog_replica){.replica_id = reader_u64(r)};
        m->store = reader_u64(r);
        m->roles = reader_u8(r);
        m->initial = reader_u8(r);
        uint8_t was = reader_u8(r);
        m->was = was & (uint8_t) ~(REPLICA_LEFT | REPLICA_BEHIND | REPLICA_BACK);
        if (was & REPLICA_BACK) m->back_epoch = reader_u64(r);
        m->behind = (was & REPLICA_BEHIND) != 0;
        m->left = (was & REPLICA_LEFT) != 0;
        if (!roles_valid(m->roles) || !roles_valid(m->was) || (m->left && m->roles != 0)) return false;
        if (i > 0 && m->replica_id != 0 && m->replica_id <= p->replicas[i - 1].replica_id) return false;
        voters += m->roles == RAFT_VOTER;
    }
    return voters <= RAFT_VOTERS_MAX;
}

bool catalog_get_partition(struct reader *r, struct catalog_partition *p)
{
    memset(p, 0, offsetof(struct catalog_partition, replicas));
    p->id = reader_u64(r);
    p->epoch = reader_u64(r);
    p->table = reader_u32(r);
    p->lo = point_get(r);
    p->hi = point_get(r);
    p->preferred = reader_u64(r);
    if (!get_replicas(r, p) || !point_interval(&p->lo, &p->hi) || p->id == 0) return false;
    p->first_hi = point_get(r);
    p->parent = reader_u64(r);
    uint8_t flags = reader_u8(r);
    p->held = (flags & PARTITION_HELD) != 0;
    if (flags & PARTITION_RECOVERED) p->recovered = get_recovery(r);
    if (flags & PARTITION_TAKEOVER) {
        p->takeover.epoch = reader_u64(r);
        p->takeover.replica_id = reader_u64(r);
    }
    if (flags & PARTITION_ERA) p->takeover.era = reader_u64(r);
    if (flags & PARTITION_STRANDED) {
        p->stranded.replica_id = reader_u64(r);
        p->stranded.store = reader_u64(r);
        p->stranded.initial = reader_u8(r);
    }
    if (flags > (PARTITION_STRANDED | PARTITION_HELD | PARTITION_RECOVERED | PARTITION_TAKEOVER | PARTITION_ERA))
        return false;
    p->gained = reader_u64(r);
    p->by_hand = reader_u8(r) != 0;
    p->merge.with = reader_u64(r);
    if (p->merge.with != 0) {
        p->merge.takes = reader_u8(r) != 0;
        p->merge.epoch = reader_u64(r);
        p->merge.withdrawn = reader_u64(r);
    }
    return get_split(r, p, &p->split) && point_compare(&p->first_hi, &p->hi) >= 0 &&
           point_interval(&p->lo, &p->first_hi);
}

void catalog_put_setting(const struct catalog_setting *s, struct buf *out)
{
    buf_put_u64(out, s->epoch);
    put_text(out, s->name);
    put_text(out, s->value);
}

bool catalog_get_setting(struct reader *r, struct catalog_setting *s)
{
    *s = (struct catalog_setting){.epoch = reader_u64(r)};
    return get_text(r, s->name, sizeof s->name) && get_text(r, s->value, sizeof s->value) && s->name[0] != 0;
}

/* ---- putting objects in place ---- */

/* Makes room at `at` in an array of `count` elements and returns the place. */
static void *insert_at(void **array, size_t *count, size_t size, size_t at)
{
    *array = mem_realloc(*array, (*count + 1) * size);
    char *p = (char *)*array + at * size;
    memmove(p + size, p, (*count - at) * size);
    (*count)++;
    return p;
}

void catalog_set_node(struct catalog *c, const struct catalog_node *n)
{
    size_t i = 0;
    while (i < c->node_count && c->nodes[i].id < n->id) i++;
    if (i == c->node_count || c->nodes[i].id != n->id)
        insert_at((void **)&c->nodes, &c->node_count, sizeof *c->nodes, i);
    c->nodes[i] = *n;
}

void catalog_set_table(struct catalog *c, const struct catalog_table *t)
{
    size_t i = 0;
    while (i < c->table_count && c->tables[i].id < t->id) i++;
    if (i == c->table_count || c->tables[i].id != t->id)
        insert_at((void **)&c->tables, &c->table_count, sizeof *c->tables, i);
    c->tables[i] = *t;
}

static void remove_table(struct catalog *c, uint32_t id)
{
    size_t i = 0;
    catalog_remove_tenants(c, id);
    while (i < c->table_count && c->tables[i].id != id) i++;
    if (i < c->table_count) {
        memmove(&c->tables[i], &c->tables[i + 1], (c->table_count - i - 1) * sizeof *c->tables);
        c->table_count--;
    }
}

static void remove_partitions(struct catalog *c, uint32_t rows)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each_of(c, rows, &at, &p); at = (struct catalog_at){0})
        catalog_map_remove(&c->map, p.id);
}

static void put_partition(struct catalog *c, const struct catalog_partition *p, struct bytes encoded)
{
    struct catalog_entry e = {.id = p->id,
                              .epoch = p->epoch,
                              .table = p->table,
                              .lo = p->lo,
                              .hi = p->hi,
                              .gained = p->gained,
                              .unplaced = p->count == 0,
                              .split = p->split.at.slot != 0,
                              .merged = p->merge.with != 0};
    catalog_map_put(&c->map, &e, encoded);
    catalog_tenants_follow(c, p);
}

void catalog_set_partition(struct catalog *c, const struct catalog_partition *p)
{
    struct buf encoded = {0};
    catalog_put_partition(p, &encoded);
    put_partition(c, p, buf_view(&encoded));
    buf_deinit(&encoded);
}

void catalog_set_setting(struct catalog *c, const struct catalog_setting *s)
{
    size_t i = catalog_setting_place(c, s->name);
    if (i == c->setting_count || strcmp(c->settings[i].name, s->name) != 0)
        insert_at((void **)&c->settings, &c->setting_count, sizeof *c->settings, i);
    c->settings[i] = *s;
}

static enum status drop_setting(struct catalog *c, struct bytes id)
{
    char name[sizeof c->settings->name] = "";
    if (id.n == 0 || id.n >= sizeof name) return ST_CORRUPT;
    memcpy(name, id.p, id.n);
    size_t i = catalog_setting_place(c, name);
    if (i == c->setting_count || strcmp(c->settings[i].name, name) != 0) return ST_OK;
    c->setting_count--;
    memmove(&c->settings[i], &c->settings[i + 1], (c->setting_count - i) * sizeof *c->settings);
    return ST_OK;
}

/* ---- copies ---- */

#define DELTA_FORMAT 6

void catalog_encode(const struct catalog *c, uint64_t since, struct buf *out)
{
    since = catalog_since(c, since);
    buf_put_u8(out, DELTA_FORMAT);
    buf_put_u64(out, since);
    catalog_put_head(c, out);
    for (size_t i = 0; i < c->node_count; i++)
        if (c->nodes[i].epoch > since) {
            buf_put_u8(out, CATALOG_KIND_NODE);
            catalog_put_node(&c->nodes[i], out);
        }
    for (size_t i = 0; i < c->table_count; i++)
        if (c->tables[i].epoch > since) {
            buf_put_u8(out, CATALOG_KIND_TABLE);
            catalog_put_table(&c->tables[i], out);
        }
    struct bytes p;
    for (struct catalog_at at = {0}; (p = catalog_map_each(&c->map, &at, since + 1)).p != NULL;) {
        buf_put_u8(out, CATALOG_KIND_PARTITION);
        buf_put_bytes(out, p);
    }
    for (size_t i = 0; i < c->setting_count; i++)
        if (c->settings[i].epoch > since) {
            buf_put_u8(out, CATALOG_KIND_SETTING);
            catalog_put_setting(&c->settings[i], out);
        }
    for (size_t i = 0; i < c->tenants->count; i++)
        if (c->tenants->items[i].epoch > since && (c->tenants->items[i].assigned || !MUTATION("unassigned_unheard"))) {
            buf_put_u8(out, CATALOG_KIND_TENANT);
            catalog_put_tenant(&c->tenants->items[i], out);
        }
    if (catalog_access_epoch(c) > since) {
        buf_put_u8(out, CATALOG_KIND_ACCESS);
        catalog_put_access(c, out);
    }
    if (catalog_homes_epoch(c) > since) {
        buf_put_u8(out, CATALOG_KIND_HOMES);
        catalog_put_homes(c, out);
    }
}

static bool get_object(struct catalog *c, struct reader *r, uint8_t kind)
{
    struct catalog_node node;
    struct catalog_table table;
    struct catalog_partition partition;
    struct catalog_setting setting;
    struct catalog_tenant tenant;
    const uint8_t *from = r->p;
    switch (kind) {
    case CATALOG_KIND_NODE:
        if (!catalog_get_node(r, &node) || c->node_count >= CATALOG_NODES_MAX) return false;
        catalog_set_node(c, &node);
        return true;
    case CATALOG_KIND_TABLE:
        if (!catalog_get_table(r, &table)) return false;
        catalog_set_table(c, &table);
        return true;
    case CATALOG_KIND_PARTITION:
        if (!catalog_get_partition(r, &partition)) return false;
        put_partition(c, &partition, bytes_of(from, (size_t)(r->p - from)));
        return true;
    case CATALOG_KIND_SETTING:
        if (!catalog_get_setting(r, &setting)) return false;
        catalog_set_setting(c, &setting);
        return true;
    case CATALOG_KIND_ACCESS: return catalog_get_access(r, c);
    case CATALOG_KIND_HOMES: return catalog_get_homes(r, c);
    case CATALOG_KIND_TENANT:
        if (!catalog_get_tenant(r, &tenant)) return false;
        if (tenant.assigned || tenant.epoch > c->forgotten) catalog_set_tenant(c, &tenant);
        return true;
    default: return false;
    }
}

enum status catalog_merge(struct catalog *c, struct bytes delta)
{
    struct reader r = reader_of(delta);
    uint8_t format = reader_u8(&r);
    uint64_t since = reader_u64(&r);
    if (r.failed) return ST_CORRUPT;
    if (format != DELTA_FORMAT) return ST_VERSION;
    if (since > c->epoch) return ST_STALE;
    struct catalog head = {0};
    if (!catalog_get_head(&r, &head)) return ST_CORRUPT;
    if (head.epoch <= c->epoch) return ST_OK;
    uint64_t gone = catalog_gone(c);
    if (since == 0) {
        c->node_count = c->table_count = c->setting_count = 0;
        catalog_map_deinit(&c->map);
        catalog_clear_tenants(c);
        catalog_clear_access(c);
        catalog_clear_homes(c);
    }
    for (size_t i = 0; i < head.dropped_count; i++)
        if (head.dropped[i].epoch > c->epoch) {
            remove_table(c, head.dropped[i].table);
            remove_partitions(c, head.dropped[i].rows);
        }
    while (reader_left(&r) > 0)
        if (!get_object(c, &r, reader_u8(&r))) return ST_CORRUPT;
    if (!reader_done(&r)) return ST_CORRUPT;
    catalog_take_head(c, &head);
    catalog_forget_tenants(c);
    if (catalog_gone(c) != gone) catalog_forget_terms(c);
    return ST_OK;
}

/* ---- rows ---- */

void catalog_row(struct buf *out, enum catalog_kind kind, struct bytes id)
{
    row_head_at(out, TABLE_CATALOG, 0, kind, id);
}

struct rows_out {
    struct buf key, value;
    void (*each)(void *ctx, struct bytes row, struct bytes value);
    void *ctx;
};

static struct buf *rows_next(struct rows_out *o, enum catalog_kind kind, struct bytes id)
{
    buf_clear(&o->key);
    buf_clear(&o->value);
    catalog_row(&o->key, kind, id);
    return &o->value;
}

static struct buf *rows_next_number(struct rows_out *o, enum catalog_kind kind, uint64_t id)
{
    uint8_t be[8];
    for (int i = 0; i < 8; i++) be[i] = (uint8_t)(id >> (56 - 8 * i));
    return rows_next(o, kind, bytes_of(be, 8));
}

static void rows_give(struct rows_out *o) { o->each(o->ctx, buf_view(&o->key), buf_view(&o->value)); }

void catalog_rows(const struct catalog *c, void (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx)
{
    struct rows_out o = {.each = each, .ctx = ctx};
    catalog_put_head(c, rows_next_number(&o, CATALOG_KIND_HEAD, 0));
    rows_give(&o);
    for (size_t i = 0; i < c->node_count; i++) {
        catalog_put_node(&c->nodes[i], rows_next_number(&o, CATALOG_KIND_NODE, c->nodes[i].id));
        rows_give(&o);
    }
    for (size_t i = 0; i < c->table_count; i++) {
        catalog_put_table(&c->tables[i], rows_next_number(&o, CATALOG_KIND_TABLE, c->tables[i].id));
        rows_give(&o);
    }
    struct bytes p;
    for (struct catalog_at at = {0}; (p = catalog_map_each(&c->map, &at, 0)).p != NULL;) {
        buf_put_bytes(rows_next_number(&o, CATALOG_KIND_PARTITION, get_u64(p.p)), p);
        rows_give(&o);
    }
    for (size_t i = 0; i < c->setting_count; i++) {
        catalog_put_setting(&c->settings[i], rows_next(&o, CATALOG_KIND_SETTING, bytes_str(c->settings[i].name)));
        rows_give(&o);
    }
    for (size_t i = 0; i < c->tenants->count; i++) {
        buf_clear(&o.key);
        buf_clear(&o.value);
        catalog_tenant_row(&o.key, c->tenants->items[i].table, &c->tenants->items[i].lo);
        catalog_put_tenant(&c->tenants->items[i], &o.value);
        rows_give(&o);
    }
    if (c->access != NULL) {
        catalog_put_access(c, rows_next_number(&o, CATALOG_KIND_ACCESS, 0));
        rows_give(&o);
    }
    if (c->homes != NULL) {
        catalog_put_homes(c, rows_next_number(&o, CATALOG_KIND_HOMES, 0));
        rows_give(&o);
    }
    buf_deinit(&o.key);
    buf_deinit(&o.value);
}

void catalog_row_range(struct buf *lo, struct buf *hi)
{
    buf_put_be32(lo, TABLE_CATALOG);
    buf_put_be32(hi, TABLE_CATALOG + 1);
}

enum status catalog_load_row(struct catalog *c, struct bytes row_key, struct bytes value)
{
    struct row_parts p;
    struct reader r = reader_of(value);
    if (!row_parse(row_key, &p) || p.table != TABLE_CATALOG || p.space != SPACE_HEAD) return ST_CORRUPT;
    if (p.hash48 == CATALOG_KIND_HEAD) return catalog_get_head(&r, c) && reader_done(&r) ? ST_OK : ST_CORRUPT;
    return get_object(c, &r, (uint8_t)p.hash48) && reader_done(&r) ? ST_OK : ST_CORRUPT;
}

enum status catalog_drop_row(struct catalog *c, struct bytes row_key)
{
    struct row_parts p;
    if (!row_parse(row_key, &p) || p.table != TABLE_CATALOG || p.space != SPACE_HEAD) return ST_CORRUPT;
    if (p.hash48 == CATALOG_KIND_TENANT) return catalog_drop_tenant(c, p.rest);
    if (p.hash48 == CATALOG_KIND_SETTING) return drop_setting(c, p.rest);
    if (p.rest.n != 8) return ST_CORRUPT;
    if (p.hash48 == CATALOG_KIND_PARTITION) catalog_map_remove(&c->map, get_be64(p.rest.p));
    else if (p.hash48 == CATALOG_KIND_TABLE) remove_table(c, (uint32_t)get_be64(p.rest.p));
    else return ST_CORRUPT;
    return ST_OK;
}
