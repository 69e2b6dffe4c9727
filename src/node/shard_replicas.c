/* shard_replicas.c - opens and drops a shard's replicas, as the saved catalog says.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog_set.h"
#include "node/node_internal.h"
#include "node/recover/salvage.h"
#include "replica/repair/takeover.h"
#include "table/replica_sets.h"

static struct host *host_of(struct shard *s, store_addr_t store)
{
    struct node *n = s->node;
    uint16_t number = store_addr_store(store);
    if (store_addr_node(store) != s->node_id || number % n->shard_count != s->index) return NULL;
    size_t at = number / n->shard_count;
    return at < s->host_count ? s->hosts[at] : NULL;
}

/* The replicas that a catalog may name: as catalog_may_have_replica, for many. Nobody may ask. */
struct known {
    const struct catalog *catalog;
    struct map ids;
};

static void know_replicas(struct known *k)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each(k->catalog, &at, &p);) {
        if (p.stranded.replica_id != 0) map_set(&k->ids, p.stranded.replica_id, k);
        for (size_t i = 0; i < p.count; i++) {
            if (p.replicas[i].left) continue;
            map_set(&k->ids, p.replicas[i].replica_id, k);
            if (p.split.at.slot != 0) map_set(&k->ids, p.split.first_replica_id + i, k);
        }
    }
}

static bool known_replica(void *ctx, uint64_t replica_id)
{
    struct known *k = ctx;
    if (replica_id >= k->catalog->next_replica) return true;
    if (k->ids.count == 0) know_replicas(k);
    return map_get(&k->ids, replica_id) != NULL;
}

/* What the log knows of replicas that the catalog does not name: once they are all open, whoever is dropped goes with its log. */
static void drop_strangers(struct shard *s, const struct catalog *c)
{
    struct known known = {.catalog = c};
    bool all_open = true;
    for (size_t k = 0; k < s->host_count; k++) all_open &= host_drop_strangers(s->hosts[k], known_replica, &known);
    map_deinit(&known.ids);
    s->strangers_epoch = all_open ? UINT64_MAX : c->epoch;
}

/* The partition's replica on this host by the catalog, that is a member, was, or will be; NULL: none. */
static const struct catalog_replica *wanted_replica(struct shard *s, const struct catalog_partition *p, struct host *h)
{
    for (size_t k = 0; k < p->count; k++)
        if (!p->replicas[k].left && host_of(s, p->replicas[k].store) == h) return &p->replicas[k];
    return NULL;
}

struct freed {
    uint64_t partition_id, replica_id;
};

static void hear_freed(struct shard *s, void *arg)
{
    const struct freed *f = arg;
    if (s->node->control != NULL) control_freed(s->node->control, f->partition_id, f->replica_id);
    mem_free(arg);
}

/* Of replicas that have left their groups the catalog is told once nothing is left of them. False: not of all yet. */
static bool tell_freed(struct shard *s, const struct catalog_partition *p)
{
    bool all = true;
    for (size_t k = 0; k < p->count; k++) {
        const struct catalog_replica *m = &p->replicas[k];
        struct host *h = m->left ? host_of(s, m->store) : NULL;
        if (h == NULL) continue;
        struct freed f = {p->id, m->replica_id};
        if (host_freed(h, p->id, m->replica_id)) node_on_shard(s->node, 0, hear_freed, mem_copy(&f, sizeof f));
        else all = false;
    }
    return all;
}

/* Is it the right partition of a merge, whose left one is not open here? That one may be found to have its slots already, as a
 * parent may have those of its child. */
static bool may_be_taken_over(const struct host *h, const struct catalog_partition *p)
{
    return p->merge.epoch != 0 && !p->merge.takes && host_replica(h, p->merge.with) == NULL;
}

bool shard_replica_is_new(void *shard, uint64_t replica_id)
{
    const struct shard *s = shard;
    return s->new_replicas != 0 && replica_id >= s->new_replicas;
}

/* False: ask again. */
static bool open_wanted(struct shard *s, struct host *h, const struct catalog *c, const struct catalog_partition *p,
                        const struct catalog_replica *m)
{
    struct raft_config first;
    struct error err = {0};
    const struct catalog_table *table = catalog_table_of_rows(c, p->table); /* NULL: the catalog's own */
    struct replica_spec spec = {.partition_id = p->id,
                                .replica_id = m->replica_id,
                                .table = p->table,
                                .by = table != NULL ? table->is.by : (struct partitioner){0},
                                .lo = p->lo,
                                .hi = p->hi,
                                .first_hi = p->first_hi,
                                .from_split = p->parent != 0 || may_be_taken_over(h, p),
                                .reshaped = p->gained != 0,
                                .answers_ahead = table != NULL && table->is.acks == RAFT_ACKS_LEADER};
    if (catalog_first_config(p, m->replica_id, &first)) spec.first_config = &first;
    spec.is_new = shard_replica_is_new(s, m->replica_id);
    /* Somebody waits for a new table. But one may start with thousands of partitions, and their timeouts spread the elections. */
    spec.campaigns = spec.first_config != NULL && !spec.from_split && m->replica_id == first.members[0].replica_id &&
                     table != NULL && table->is.partitions == 1;
    if (p->recovered.replica_id == 0)
        spec.term_min = takeover_term_given_up(p) + (p->recovered.epoch << CATALOG_TERM_SHIFT);
    shard_want_acks(table, &first); /* for its first write; if they were altered since, the log tells */
    enum status st = host_open_replica(h, &spec, &err);
    if (st == ST_EXISTS) host_drop_replica(h, p->id); /* an older replica of the partition: it has to go first */
    return st == ST_OK || st == ST_NOT_READY;
}

/* A split has happened here, and the catalog does not say so yet: what it made is opened again after a restart all the same. */
static bool open_child(struct shard *s, struct host *h, const struct catalog *c, const struct catalog_partition *p)
{
    struct replica *r = host_replica(h, p->id);
    struct catalog_partition child;
    struct replica_info info;
    if (!catalog_split_child(p, &child)) return true;
    if (r == NULL) return wanted_replica(s, p, h) == NULL; /* it is being opened: then it tells */
    replica_info(r, &info);
    const struct catalog_replica *m = wanted_replica(s, &child, h);
    return point_compare(&info.hi, &child.lo) > 0 || m == NULL || open_wanted(s, h, c, &child, m);
}

/* A copy that its neighbour here is to take over, or has taken over already: that one says. It does not wait for the neighbour to be
 * opened, for it may be behind with a split, whose child would then find the slots free. */
static bool open_right(struct shard *s, struct host *h, const struct catalog *c, const struct catalog_partition *p,
                       const struct catalog_replica *m)
{
    struct replica *left = host_replica(h, p->merge.with);
    struct replica_info info;
    if (left == NULL) return !MUTATION("right_copy_opened_late") && open_wanted(s, h, c, p, m);
    replica_info(left, &info);
    return point_compare(&info.hi, &p->lo) > 0 || open_wanted(s, h, c, p, m);
}

/* Copies of partitions that are no more, merged into others or of tables that were dropped; not those that a split made and the
 * catalog does not have yet. False: some can't go yet. */
static bool drop_gone(struct host *h, const struct catalog *c)
{
    struct replica *r;
    struct buf gone = {0};
    bool all = host_opening(h) == 0; /* one that is being opened may be gone */
    for (size_t i = 0; host_each_replica(h, &i, &r);) {
        struct replica_info info;
        if (catalog_has(c, replica_partition(r))) continue;
        replica_info(r, &info);
        if (!catalog_may_have_replica(c, info.partition_id, info.replica_id)) buf_put_u64(&gone, info.partition_id);
    }
    for (size_t at = 0; at < gone.n; at += 8) all &= host_drop_replica(h, get_u64(gone.p + at));
    buf_deinit(&gone);
    return all;
}

static bool known_table(void *ctx, uint32_t table) { return catalog_table_of_rows(ctx, table) != NULL; }

/* While no replica of a dropped table is open. False: a store is busy, and shard_clean_stores has to try again. */
static bool drop_left_over(struct shard *s, struct catalog *c)
{
    bool any = c->dropped_count != 0 && !MUTATION("dropped_rows_stay"), done = true;
    for (size_t k = 0; any && k < s->host_count; k++) done &= host_drop_tables(s->hosts[k], known_table, c);
    s->swept = true;
    s->swept_gone = done ? catalog_gone(c) : UINT64_MAX;
    return done;
}

/* A stranded replica is opened as the only member of the partition that it was. */
static bool open_stranded(struct shard *s, struct host *h, const struct catalog *c, const struct catalog_partition *p)
{
    struct catalog_partition was = *p;
    was.count = 1;
    was.replicas[0] = p->stranded;
    was.recovered = (struct catalog_recovery){0};
    host_set_generation(h, p->stranded.replica_id, HOST_STRANDED);
    salvage_add(s->salvage, p->id);
    return open_wanted(s, h, c, &was, &was.replicas[0]);
}

/* To the replicas here of the set that the partition is of, if it is of one. */
static void tell_generation(struct shard *s, const struct catalog *c, const struct catalog_partition *p)
{
    struct catalog_set set;
    if (!catalog_set_of(c, p, &set) || set.generation == 0) return;
    for (const struct catalog_partition *q = set.replicas; q < set.replicas + set.count; q++)
        for (size_t k = 0; k < q->count; k++) {
            struct host *h = host_of(s, q->replicas[k].store);
            if (h != NULL) host_set_generation(h, q->replicas[k].replica_id, set.generation);
        }
}

enum { LEFT_REPLICAS = 1, LEFT_FREED = 2 };

static unsigned reconcile_partition(struct shard *s, const struct catalog *c, const struct catalog_partition *p)
{
    bool done = true;
    tell_generation(s, c, p);
    for (size_t k = 0; k < s->host_count; k++) {
        const struct catalog_replica *m = wanted_replica(s, p, s->hosts[k]);
        if (host_of(s, p->stranded.store) == s->hosts[k]) done &= open_stranded(s, s->hosts[k], c, p);
        else if (m != NULL && p->merge.epoch != 0 && !p->merge.takes) done &= open_right(s, s->hosts[k], c, p, m);
        else if (m != NULL) done &= open_wanted(s, s->hosts[k], c, p, m);
        else done &= host_drop_replica(s->hosts[k], p->id);
        done &= open_child(s, s->hosts[k], c, p);
    }
    return (done ? 0 : LEFT_REPLICAS) | (tell_freed(s, p) ? 0 : LEFT_FREED);
}

static void reconcile_and_note(struct shard *s, const struct catalog *c, const struct catalog_partition *p)
{
    unsigned left = reconcile_partition(s, c, p);
    if (left != 0) map_set(&s->again, p->id, (void *)(uintptr_t)left);
    else map_remove(&s->again, p->id);
    s->reconciled &= (left & LEFT_REPLICAS) == 0;
    s->freed &= (left & LEFT_FREED) == 0;
}

/* What was not done the last time. */
static void reconcile_again(struct shard *s, const struct catalog *c)
{
    uint64_t id;
    void *unused;
    struct catalog_partition p;
    struct buf ids = {0};
    for (size_t i = 0; map_each(&s->again, &i, &id, &unused);) buf_put_u64(&ids, id);
    for (size_t at = 0; at < ids.n; at += 8)
        if (catalog_partition(c, get_u64(ids.p + at), &p)) reconcile_and_note(s, c, &p);
        else map_remove(&s->again, get_u64(ids.p + at));
    buf_deinit(&ids);
}

/* Only what is new in the catalog, or was not done the last time, is looked at: there may be a hundred thousand partitions. */
void shard_reconcile_replicas(struct shard *s)
{
    struct catalog *c = MUTATION("replicas_by_unsaved_catalog") ? s->catalog : s->saved;
    struct catalog_partition p;
    bool dropped = true;
    if (c == NULL || c->epoch == 0 || !s->opened) return;
    s->reconciled = s->freed = true;
    if (!s->swept) drop_left_over(s, c);
    reconcile_again(s, c);
    for (struct catalog_at at = {0}; catalog_each_since(c, s->looked_epoch, &at, &p);) reconcile_and_note(s, c, &p);
    s->looked_epoch = c->epoch;
    for (size_t k = 0; k < s->host_count && catalog_gone(c) != s->gone_dropped; k++)
        dropped &= drop_gone(s->hosts[k], c);
    if (dropped) s->gone_dropped = catalog_gone(c);
    s->reconciled &= dropped;
    if (s->strangers_epoch < c->epoch) drop_strangers(s, c);
    if (!s->reconciled || !s->freed) shard_tick_soon(s);
}

void shard_open_metadata(struct shard *s, const struct catalog *saved)
{
    ASSERT(s->index == 0 && s->opened);
    struct catalog_partition p;
    const struct catalog_replica *m = catalog_partition(saved, PARTITION_META, &p) ? wanted_replica(s, &p, s->hosts[0])
                                                                                   : NULL;
    if (m != NULL) open_wanted(s, s->hosts[0], saved, &p, m);
}

/* Ticks come soon until all that is wanted here is. */
void shard_replica_refused(void *shard, uint64_t partition_id)
{
    struct shard *s = shard;
    if (s->saved != NULL && catalog_has(s->saved, partition_id))
        map_set(&s->again, partition_id, (void *)(uintptr_t)LEFT_REPLICAS);
    else s->looked_epoch = 0; /* a child that only its parent names yet */
    s->reconciled = false;
    shard_tick_soon(s);
}

static bool spec_of(void *ctx, uint64_t partition_id, struct replica_spec *out)
{
    const struct shard *s = ctx;
    struct catalog_partition p;
    if (!catalog_partition(s->saved, partition_id, &p)) return false;
    *out = (struct replica_spec){.partition_id = p.id, .table = p.table, .lo = p.lo, .hi = p.hi};
    return true;
}

void shard_clean_stores(struct shard *s)
{
    for (size_t i = 0; i < s->host_count; i++)
        if (host_opening(s->hosts[i]) != 0) return; /* first things first */
    /* A table may have been dropped before the child of one of its splits was opened again: no replica has its rows then. */
    bool again = s->saved != NULL && catalog_gone(s->saved) != s->swept_gone && !MUTATION("dropped_rows_swept_once");
    if (again && !drop_left_over(s, s->saved)) return;
    for (size_t i = 0; i < s->host_count; i++) host_clean(s->hosts[i], spec_of, s);
    s->cleaned = true;
}

/* ---- a damaged engine ---- */

/* ST_DENIED: the partition can't do without its replica on that store. ST_EXISTS: nor is there another. */
static enum status check_partition(const struct catalog *c, const struct catalog_partition *p, store_addr_t store,
                                   struct error *err)
{
    const struct catalog_table *t = catalog_table_of_rows(c, p->table);
    unsigned voters = 0, others = 0;
    bool votes = p->stranded.replica_id != 0 && p->stranded.store == store;
    for (const struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++) {
        if (m->store == store) {
            votes = votes || (m->roles != RAFT_LEARNER && !m->left); /* one that leaves may still vote */
        } else {
            voters += m->roles == RAFT_VOTER && store_addr_node(m->store) != store_addr_node(store);
            others += m->roles != 0;
        }
    }
    if (!votes) return ST_OK;
    if (t != NULL && t->is.by.kind == EVERYWHERE && sets_replicas(t->is.by) > 1)
        return error_set(err, ST_DENIED,
                         "its replica of the multi table '%s' may have writes that no other has. To go on without "
                         "them, give this node up with cairn recover on another node",
                         t->is.name);
    if (others == 0)
        return error_set(
            err, ST_EXISTS, "it has the only replica of partition %llu. Restore a checkpoint (cairn restore)%s",
            (unsigned long long)p->id,
            c->node_count > 1 ? ", or give up this node and that partition's keys with cairn recover" : "");
    if (voters >= 2) return ST_OK; /* a majority of three or more */
    return error_set(err, ST_DENIED,
                     "partition %llu has no majority without its replica here. Give this node up with cairn recover on "
                     "another node",
                     (unsigned long long)p->id);
}

enum status shard_replaceable(void *shard, uint16_t store, struct error *err)
{
    struct shard *s = shard;
    struct catalog *c = s->saved != NULL ? catalog_ref(s->saved) : NULL; /* stores are opened before it is published */
    struct catalog_partition p;
    enum status st = c != NULL ? ST_OK : control_load(s->node->env, s->node->dir, &c, err);
    if (st == ST_NOT_FOUND) return error_set(err, st, "the node has no catalog yet: start it with an empty directory");
    if (st != ST_OK) return st;
    for (struct catalog_at at = {0}; st != ST_EXISTS && catalog_each(c, &at, &p);) { /* the gravest reason is told */
        enum status one = check_partition(c, &p, store_addr(s->node_id, store), err);
        if (one != ST_OK) st = one;
    }
    catalog_unref(c);
    return st;
}
