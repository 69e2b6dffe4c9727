/* restore.c - the data directory of a new cluster of one node, made of a checkpoint.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The identity is written last: until then the directory is no node's. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/map.h"
#include "base/mem.h"
#include "blob/attached/attached_rows.h"
#include "blob/attached/saved.h"
#include "blob/chunk/chunk_row.h"
#include "blob/rows.h"
#include "cluster/control/control.h"
#include "env/file_copy.h"
#include "model/catalog/catalog_loss.h"
#include "model/catalog/catalog_stores.h"
#include "node/encryption.h"
#include "node/identity.h"
#include "node/recover/checkpoint.h"
#include "replica/repair/restore.h"
#include "store/engine/engine_version.h"
#include "table/place.h"
#include "table/replica_sets.h"

#define FILES_MAX 65536u

struct restoring {
    struct env *env;
    const char *from, *to;
    struct checkpoint_info info;
    struct catalog *old, *new;
    struct identity identity;
    struct restore_partition *parts; /* of all stores, in the catalog's order */
    struct buf blobs;                /* of files: the first eight bytes of each id, which are random */
    struct map tickets;              /* a set of the same */
    struct error *err;
};

/* ---- files ---- */

static void on_name(void *ctx, const char *name) { buf_put_lp(ctx, bytes_str(name)); }

static enum status copy_engine(struct restoring *r, uint16_t store)
{
    char from[700], to[700], a[1000], b[1000];
    struct buf names = {0};
    snprintf(from, sizeof from, "%s/engine-%u", r->from, store);
    snprintf(to, sizeof to, "%s/store-%u/engine", r->to, store);
    enum status st = env_dir_create(r->env, to, r->err);
    if (st == ST_OK) st = env_dir_list(r->env, from, on_name, &names, r->err);
    struct reader in = reader_of(buf_view(&names));
    while (reader_left(&in) != 0 && st == ST_OK) {
        struct bytes name = reader_lp(&in);
        snprintf(a, sizeof a, "%s/%.*s", from, (int)name.n, (const char *)name.p);
        snprintf(b, sizeof b, "%s/%.*s", to, (int)name.n, (const char *)name.p);
        st = env_file_copy(r->env, a, b, r->err);
    }
    if (st == ST_OK) st = env_dir_sync(r->env, to, r->err);
    snprintf(to, sizeof to, "%s/store-%u", r->to, store);
    if (st == ST_OK) st = env_dir_sync(r->env, to, r->err);
    buf_deinit(&names);
    return st;
}

/* A volume's name is its number, a hyphen and its salt. Both directories count from 1, so all get new numbers. */
static enum status copy_volumes_of(struct restoring *r, const char *part, uint64_t *count)
{
    char from[700], to[700], a[1000], b[1000];
    struct buf names = {0};
    snprintf(from, sizeof from, "%s/%s", r->from, part);
    snprintf(to, sizeof to, "%s/volumes", r->to);
    if (!env_exists(r->env, from)) return ST_OK;
    enum status st = env_dir_create(r->env, to, r->err);
    if (st == ST_OK) st = env_dir_list(r->env, from, on_name, &names, r->err);
    for (struct reader in = reader_of(buf_view(&names)); reader_left(&in) != 0 && st == ST_OK;) {
        struct bytes name = reader_lp(&in);
        if (memchr(name.p, '-', name.n) == NULL) continue;
        snprintf(a, sizeof a, "%s/%.*s", from, (int)name.n, (const char *)name.p);
        snprintf(b, sizeof b, "%s/%016llx%.100s", to, (unsigned long long)++*count, strrchr(a, '-'));
        st = env_file_copy(r->env, a, b, r->err);
    }
    buf_deinit(&names);
    return st == ST_OK ? env_dir_sync(r->env, to, r->err) : st;
}

static enum status copy_volumes(struct restoring *r)
{
    char mark[700];
    uint64_t count = 0;
    snprintf(mark, sizeof mark, "%s/" RESTORED_MARK_DIR, r->to);
    enum status st = copy_volumes_of(r, "volumes", &count);
    if (st == ST_OK) st = copy_volumes_of(r, SAVED_EXTRA_DIR "/volumes", &count);
    return st == ST_OK && count != 0 ? env_dir_create(r->env, mark, r->err) : st;
}

/* ---- the catalog ---- */

static void make_identity(struct restoring *r)
{
    r->identity = (struct identity){.node_id = 1, .founder = true, .stores = r->info.stores};
    env_random(r->env, r->identity.uuid, 16);
    env_random(r->env, r->identity.cluster_id, 16);
    for (uint16_t i = 0; i < r->info.stores; i++) env_random(r->env, r->identity.store_ids[i], 16);
}

/* The copy of a partition that the checkpoint has; NULL: none. */
static const struct catalog_replica *copy_here(const struct restoring *r, const struct catalog_partition *p)
{
    const struct catalog_replica *member = catalog_replica_on_node(p, r->info.node_id);
    for (size_t i = 0; member == NULL && i < p->count; i++) /* one that has left may not have been freed yet */
        if (store_addr_node(p->replicas[i].store) == r->info.node_id) return &p->replicas[i];
    return member;
}

/* Of p's replica set the replica that the checkpoint has, and has whole: the others become equal to it. */
static const struct catalog_replica *replica_here(const struct restoring *r, struct partitioner by,
                                                  const struct catalog_partition *p, struct catalog_partition *out)
{
    for (unsigned i = 0; i < sets_replicas(by); i++) {
        const struct point at = sets_point(by, sets_of_slot(by, p->lo.slot), i);
        if (!catalog_partition_of(r->old, p->table, &at, out)) continue;
        const struct catalog_replica *here = copy_here(r, out);
        if (here != NULL && !catalog_joins(r->old, out)) return here;
    }
    return NULL;
}

/* The old one with this node alone, and one copy of everything where it lies already. */
static enum status make_catalog(struct restoring *r)
{
    struct catalog *c = r->new = catalog_copy(r->old);
    uint64_t epoch = ++c->epoch;
    memcpy(c->cluster_id, r->identity.cluster_id, 16);
    c->nodes = mem_realloc(c->nodes, sizeof *c->nodes);
    c->node_count = 1;
    c->next_node = 2;
    c->nodes[0] = (struct catalog_node){.id = 1,
                                        .epoch = epoch,
                                        .state = NODE_UP,
                                        .stores = r->info.stores,
                                        .address = "restored:0",
                                        .site.capacity = CATALOG_CAPACITY};
    memcpy(c->nodes[0].uuid, r->identity.uuid, 16);
    for (size_t i = 0; i < c->table_count; i++) {
        struct catalog_table *t = &c->tables[i];
        t->epoch = epoch;
        t->run = 0;
        if (t->repartition == REPARTITION_FILLING) t->repartition = REPARTITION_GIVEN_UP;
        if (t->salt.state == SALT_SALTED) catalog_want_repairs(c, &t->salt, SALT_REFILL | SALT_RESEAL);
    }
    catalog_forget_losses(c); /* else its leaders would take their terms for registered */
    for (size_t i = 0; i < c->setting_count; i++) c->settings[i].epoch = epoch;
    for (size_t i = 0; i < c->tenants->count; i++) c->tenants->items[i].epoch = epoch;
    r->parts = mem_zalloc((catalog_count(c) + 1) * sizeof *r->parts);
    struct catalog_partition q, whole, *p = &q;
    struct catalog_at at = {0};
    for (size_t i = 0; catalog_each(r->old, &at, &q); i++) {
        const struct catalog_table *table = catalog_table_of_rows(c, p->table); /* NULL: the catalog's own */
        bool multi = table != NULL && table->is.by.kind == EVERYWHERE;
        const struct catalog_replica *here = multi ? replica_here(r, table->is.by, p, &whole) : copy_here(r, p);
        if (here == NULL && multi)
            return error_set(
                r->err, ST_NOT_FOUND,
                "node %llu had no replica of a partition of the multi table '%s' when the checkpoint was made, or one that was "
                "being filled: restore from another node's",
                (unsigned long long)r->info.node_id, table->is.name);
        if (here == NULL)
            return error_set(
                r->err, ST_NOT_FOUND,
                "node %llu had no replica of partition %llu when the checkpoint was made: restore from another node's",
                (unsigned long long)r->info.node_id, (unsigned long long)p->id);
        uint16_t store = store_addr_store(here->store);
        if (store >= r->info.stores || (p->id == PARTITION_META && store != 0))
            return error_set(r->err, ST_CORRUPT, "partition %llu is on store %u", (unsigned long long)p->id, store);
        r->parts[i] = (struct restore_partition){.partition_id = p->id,
                                                 .like = multi && whole.id != p->id ? whole.id : 0,
                                                 .old_replica_id = here->replica_id,
                                                 .new_replica_id = c->next_replica++,
                                                 .table = p->table,
                                                 .lo = p->lo,
                                                 .hi = p->hi,
                                                 .by = table != NULL ? table->is.by : (struct partitioner){0},
                                                 .store = store_addr(1, store)};
        p->epoch = epoch;
        p->first_hi = p->hi;
        p->parent = 0;
        p->split = (struct catalog_split){0};
        p->merge = (struct catalog_merge){0};
        p->stranded = (struct catalog_replica){0};
        p->recovered = (struct catalog_recovery){0};
        p->preferred = 0;
        p->takeover = (struct catalog_takeover){0};
        p->count = 1;
        p->held = false;
        p->replicas[0] = (struct catalog_replica){.replica_id = r->parts[i].new_replica_id,
                                                  .store = r->parts[i].store,
                                                  .roles = RAFT_VOTER,
                                                  .initial = true,
                                                  .was = RAFT_VOTER};
        catalog_set_partition(c, p);
    }
    return ST_OK;
}

static void give_catalog(void *ctx, void (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    catalog_rows(ctx, each, each_ctx);
}

/* ---- all of it ---- */

/* A file names a blob if, and only if, that has no ticket (blob invariant 2). The rows come in any order. */
static void note_blob(void *restoring, struct bytes key)
{
    struct restoring *r = restoring;
    struct chunk_id chunk;
    if (chunk_key_decode(key, &chunk) && chunk.index == 0 && !blob_is_attached(chunk.blob))
        buf_put(&r->blobs, chunk.blob.bytes, sizeof(uint64_t));
    if (key.n == TICKET_KEY_BYTES && key.p[0] == ROW_TICKET) map_set(&r->tickets, get_u64(key.p + 1) | 1, r);
}

static uint64_t count_large_files(const struct restoring *r)
{
    uint64_t count = 0;
    for (size_t at = 0; at < r->blobs.n; at += sizeof(uint64_t))
        count += map_get(&r->tickets, get_u64(r->blobs.p + at) | 1) == NULL;
    return count;
}

static bool is_table_of_files(const struct catalog *catalog, uint32_t rows)
{
    const struct catalog_table *table = catalog_table_of_rows(catalog, rows);
    return table != NULL && table->rows == rows && strcmp(table->is.name, "_" BLOB_TABLE) == 0;
}

static enum status restore_store(struct restoring *r, uint16_t store, struct restore_report *out)
{
    char dir[700];
    size_t n = 0, count = catalog_count(r->new);
    struct restore_partition *mine = mem_zalloc((count + 1) * sizeof *mine);
    for (size_t i = 0; i < count; i++) { /* by table and slot, as the catalog has them */
        if (store_addr_store(r->parts[i].store) != store) continue;
        mine[n] = r->parts[i];
        if (mine[n].table == TABLE_CATALOG) {
            mine[n].rows = give_catalog;
            mine[n].ctx = r->new;
        } else if (is_table_of_files(r->new, mine[n].table)) {
            mine[n].see_key = note_blob;
            mine[n].ctx = r;
        }
        n++;
    }
    enum status st = copy_engine(r, store);
    snprintf(dir, sizeof dir, "%s/store-%u/engine", r->to, store);
    if (st == ST_OK) st = restore_engine(r->env, dir, mine, n, r->err);
    for (size_t i = 0; i < n && st == ST_OK; i++) {
        out->partitions++;
        out->rows += mine[i].out_rows;
        out->keys += mine[i].table == TABLE_CATALOG || mine[i].like != 0 ? 0 : mine[i].out_keys;
    }
    mem_free(mine);
    return st;
}

static enum status check_empty(struct env *env, const char *dir, struct error *err)
{
    struct buf names = {0};
    enum status st = env_exists(env, dir) ? env_dir_list(env, dir, on_name, &names, err) : ST_OK;
    if (st == ST_OK && names.n != 0)
        st = error_set(err, ST_EXISTS, "'%s' is not empty: give a new directory to restore into", dir);
    buf_deinit(&names);
    return st;
}

enum status checkpoint_restore(struct env *env, const char *from, const char *to, enum large_files large_files,
                               struct restore_report *out, struct error *err)
{
    struct restoring r = {.env = env, .from = from, .to = to, .err = err};
    *out = (struct restore_report){0};
    enum status st = checkpoint_info_load(env, from, &r.info, err);
    if (st == ST_OK) st = control_load(env, from, &r.old, err);
    if (st == ST_NOT_FOUND && r.old == NULL && err->status == ST_OK) error_set(err, st, "'%s' has no catalog", from);
    char first_engine[700];
    snprintf(first_engine, sizeof first_engine, "%s/engine-0", from);
    if (st == ST_OK) st = engine_check_version(env, first_engine, err);
    if (st == ST_OK) st = check_empty(env, to, err);
    if (st == ST_OK) st = env_dir_create(env, to, err);
    bool has_begun = st == ST_OK;
    if (st == ST_OK) st = encryption_save(env, to, err);
    if (st == ST_OK) make_identity(&r);
    if (st == ST_OK) st = make_catalog(&r);
    for (uint16_t i = 0; st == ST_OK && i < r.info.stores; i++) st = restore_store(&r, i, out);
    out->large_files = count_large_files(&r);
    if (st == ST_OK && out->large_files != 0 && large_files == REFUSE_LARGE_FILES)
        st = error_set(err, ST_UNSUPPORTED,
                       "a checkpoint lacks the content of large files, and this one has %" PRIu64
                       ". --without-large-files restores the rest, and leaves those unreadable",
                       out->large_files);
    if (st == ST_OK) st = copy_volumes(&r);
    if (st == ST_OK) st = control_save(env, to, r.new, err);
    if (st == ST_OK) st = env_dir_sync(env, to, err);
    if (st == ST_OK) st = identity_save(env, to, &r.identity, err);
    if (st != ST_OK && has_begun) (void)checkpoint_empty_dir(env, to, 2, &(struct error){0});
    catalog_unref(r.old);
    catalog_unref(r.new);
    mem_free(r.parts);
    buf_deinit(&r.blobs);
    map_deinit(&r.tickets);
    return st;
}
