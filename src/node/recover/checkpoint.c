/* checkpoint.c - makes checkpoints of a running node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Shard 0 → a worker makes the directory NAME.new → every store's rows go to its engine, and its worker makes the engine's
 * checkpoint → a worker writes catalog and CHECKPOINT, syncs, renames NAME.new to NAME, syncs. What has no CHECKPOINT, or
 * ends in .new, is none. The large batches of topics are saved before and after the stores (blob/attached/saved.h). */
#include "node/recover/checkpoint.h"

#include <stdio.h>

#include "base/diag.h"
#include "base/hash.h"
#include "base/mem.h"
#include "blob/attached/saved.h"
#include "blob/service.h"
#include "data/data.h"
#include "model/catalog/catalog_stores.h"
#include "node/encryption.h"
#include "node/node_internal.h"

#define MAGIC  0x54504b43u /* "CKPT" */
#define FORMAT 1

enum status checkpoint_info_save(struct env *env, const char *dir, const struct checkpoint_info *info,
                                 struct error *err)
{
    char path[700];
    struct buf b = {0};
    struct env_file *f = NULL;
    snprintf(path, sizeof path, "%s/CHECKPOINT", dir);
    buf_put_u32(&b, MAGIC);
    buf_put_u32(&b, FORMAT);
    buf_put_u32(&b, 0);
    buf_put(&b, info->cluster_id, 16);
    buf_put_u64(&b, info->node_id);
    buf_put_u64(&b, info->made_ms);
    buf_put_u16(&b, info->stores);
    put_u32(b.p + 8, crc32c(0, b.p + 12, b.n - 12));
    enum status st = env_file_open(env, path, ENV_CREATE, &f, err);
    if (st == ST_OK) st = env_file_write(f, 0, b.p, b.n, err);
    if (st == ST_OK) st = env_file_sync(f, err);
    env_file_close(f);
    if (st == ST_OK) st = env_dir_sync(env, dir, err);
    buf_deinit(&b);
    return st;
}

enum status checkpoint_info_load(struct env *env, const char *dir, struct checkpoint_info *out, struct error *err)
{
    char path[700];
    struct buf b = {0};
    struct env_file *f = NULL;
    uint64_t size = 0;
    snprintf(path, sizeof path, "%s/CHECKPOINT", dir);
    if (!env_exists(env, path))
        return error_set(err, ST_NOT_FOUND, "'%s' is no checkpoint: it has no file CHECKPOINT", dir);
    enum status st = env_file_open(env, path, ENV_READ, &f, err);
    if (st == ST_OK) st = env_file_size(f, &size, err);
    if (st == ST_OK && (size < 12 || size > 4096))
        st = error_set(err, ST_CORRUPT, "'%s' is damaged: its length is wrong", path);
    if (st == ST_OK) st = env_file_read(f, 0, buf_extend(&b, size), size, err);
    env_file_close(f);
    struct reader r = reader_of(buf_view(&b));
    uint32_t magic = reader_u32(&r), format = reader_u32(&r), crc = reader_u32(&r);
    if (st == ST_OK && magic != MAGIC) st = error_set(err, ST_CORRUPT, "'%s' is of no checkpoint", path);
    if (st == ST_OK && format != FORMAT)
        st = error_set(err, ST_VERSION, "'%s' has format %u; this build reads format %u: use the newer cairn", path,
                       format, FORMAT);
    if (st == ST_OK && crc != crc32c(0, r.p, reader_left(&r)))
        st = error_set(err, ST_CORRUPT, "'%s' is damaged: its checksum does not match", path);
    if (st == ST_OK) {
        struct bytes id = reader_bytes(&r, 16);
        if (id.n == 16) memcpy(out->cluster_id, id.p, 16);
        out->node_id = reader_u64(&r);
        out->made_ms = reader_u64(&r);
        out->stores = reader_u16(&r);
        if (!reader_done(&r) || out->stores == 0)
            st = error_set(err, ST_CORRUPT, "'%s' is damaged: its length is wrong", path);
    }
    buf_deinit(&b);
    return st;
}

static void found(void *ctx, const char *name)
{
    struct checkpoint_list *l = ctx;
    size_t n = strlen(name);
    if (n > 4 && strcmp(name + n - 4, ".new") == 0) l->half++;
    else if (l->count < CHECKPOINTS_MAX && n < CHECKPOINT_NAME_MAX) memcpy(l->names[l->count++], name, n + 1);
}

enum status checkpoint_find(struct env *env, const char *node_dir, struct checkpoint_list *out, struct error *err)
{
    char path[600];
    *out = (struct checkpoint_list){0};
    snprintf(path, sizeof path, "%s/checkpoints", node_dir);
    return env_exists(env, path) ? env_dir_list(env, path, found, out, err) : ST_OK;
}

/* ---- removing half ones ---- */

struct names {
    struct buf text; /* each with its 0 */
};

static void add_name(void *ctx, const char *name) { buf_put(&((struct names *)ctx)->text, name, strlen(name) + 1); }

static enum status remove_tree(struct env *env, const char *dir, unsigned depth, struct error *err)
{
    enum status st = checkpoint_empty_dir(env, dir, depth, err);
    return st == ST_OK ? env_dir_remove(env, dir, err) : st;
}

enum status checkpoint_empty_dir(struct env *env, const char *dir, unsigned depth, struct error *err)
{
    struct names names = {0};
    enum status st = env_dir_list(env, dir, add_name, &names, err);
    for (size_t at = 0; st == ST_OK && at < names.text.n; at += strlen((char *)names.text.p + at) + 1) {
        char path[800];
        struct error ignored = {0};
        snprintf(path, sizeof path, "%s/%s", dir, (char *)names.text.p + at);
        if (env_unlink(env, path, &ignored) == ST_OK) continue;
        st = depth == 0 ? error_set(err, ST_IO, "%s", ignored.text) : remove_tree(env, path, depth - 1, err);
    }
    buf_deinit(&names.text);
    return st;
}

enum status checkpoint_clean(struct env *env, const char *node_dir, struct error *err)
{
    char parent[500];
    struct names names = {0};
    snprintf(parent, sizeof parent, "%s/checkpoints", node_dir);
    enum status st = env_exists(env, parent) ? env_dir_list(env, parent, add_name, &names, err) : ST_OK;
    for (size_t at = 0; st == ST_OK && at < names.text.n; at += strlen((char *)names.text.p + at) + 1) {
        const char *name = (char *)names.text.p + at;
        char path[800];
        size_t n = strlen(name);
        if (n <= 4 || strcmp(name + n - 4, ".new") != 0) continue;
        snprintf(path, sizeof path, "%s/%s", parent, name);
        st = remove_tree(env, path, 2, err);
        if (st == ST_OK) diag(DIAG_INFO, "checkpoint.half_removed dir=\"%s\"", path);
    }
    buf_deinit(&names.text);
    return st;
}

/* ---- making one ---- */

struct making {
    struct env_job job;
    struct node *node;
    struct env_worker *worker; /* its own: freed when all is done */
    struct catalog *catalog;
    struct checkpoint_info info;
    char parent[500], name[CHECKPOINT_NAME_MAX], half[600], whole[600];
    unsigned left; /* stores */
    bool ending;
    bool delays_stop; /* until the half one is removed */
    void (*after_saving)(struct making *m);
    enum status status;
    struct error err;
    void (*done)(void *ctx, enum status st, const char *dir, const char *text);
    void *ctx;
};

/* One store's part. */
struct making_store {
    struct env_job job;
    struct making *making;
    struct shard *shard;
    struct host *host;
    uint16_t store;
    char dir[640];
    enum status status;
    struct error err;
};

static void finish(struct shard *s, void *arg)
{
    struct making *m = arg;
    (void)s;
    m->node->checkpointing = false;
    if (m->status == ST_OK) diag(DIAG_INFO, "checkpoint.made dir=\"%s\" stores=%u", m->whole, m->info.stores);
    else diag(DIAG_WARN, "checkpoint.failed dir=\"%s\" why=\"%s\"", m->half, m->err.text);
    m->done(m->ctx, m->status, m->whole, m->err.text);
    env_worker_free(m->worker);
    catalog_unref(m->catalog);
    if (m->delays_stop) node_leave(m->node);
    mem_free(m);
}

static void run_begin(struct env_job *job)
{
    struct making *m = CONTAINER_OF(job, struct making, job);
    struct env *env = m->node->env;
    struct checkpoint_list list;
    m->status = checkpoint_find(env, m->node->dir, &list, &m->err);
    if (m->status == ST_OK && list.count + list.half >= CHECKPOINTS_MAX)
        m->status = error_set(&m->err, ST_OVERLOADED,
                              "there are %zu checkpoints in '%s', which is the most: remove some first",
                              list.count + list.half, m->parent);
    if (m->status == ST_OK) m->status = env_dir_create(env, m->half, &m->err);
    if (m->status == ST_OK) m->status = env_dir_sync(env, m->parent, &m->err);
    if (m->status == ST_OK) m->status = env_dir_sync(env, m->node->dir, &m->err);
}

static void run_end(struct env_job *job)
{
    struct making *m = CONTAINER_OF(job, struct making, job);
    struct env *env = m->node->env;
    m->status = control_save(env, m->half, m->catalog, &m->err);
    if (m->status == ST_OK) m->status = encryption_save(env, m->half, &m->err);
    if (m->status == ST_OK) m->status = checkpoint_info_save(env, m->half, &m->info, &m->err);
    if (m->status == ST_OK) m->status = env_rename(env, m->half, m->whole, &m->err);
    if (m->status == ST_OK) m->status = env_dir_sync(env, m->parent, &m->err);
}

/* A half one would pin the engines' files for nothing. */
static void run_remove(struct env_job *job)
{
    struct making *m = CONTAINER_OF(job, struct making, job);
    struct error err = {0};
    if (checkpoint_clean(m->node->env, m->node->dir, &err) != ST_OK)
        diag(DIAG_WARN, "checkpoint.half_left dir=\"%s\" why=\"%s\"", m->half, err.text);
}

static void end_done(struct env_job *job)
{
    struct making *m = CONTAINER_OF(job, struct making, job);
    node_on_shard(m->node, 0, finish, m); /* not from within the worker that is to be freed */
}

static void remove_half(struct making *m)
{
    struct env_loop *loop = m->node->shards[0].loop;
    m->job = (struct env_job){.run = run_remove, .done = end_done};
    env_worker_submit(m->worker, loop, &m->job);
}

static void run_ended(struct env_job *job)
{
    struct making *m = CONTAINER_OF(job, struct making, job);
    if (m->status != ST_OK) remove_half(m);
    else end_done(job);
}

/* Are all salted keys of the one catalog salted in both? */
static bool stay_salted(const struct catalog *c, const struct catalog *other)
{
    for (const struct catalog_table *t = c->tables; t < c->tables + c->table_count; t++)
        if (t->salt.of != 0 && (t->salt.state != SALT_SALTED || catalog_table(other, t->id) == NULL)) return false;
    return true;
}

/* Was a table made and dropped between the two? It may have had the parts of a key. */
static bool came_and_went(const struct catalog *then, const struct catalog *now)
{
    for (uint32_t id = then->next_table; id < now->next_table; id++)
        if (catalog_table(now, id) == NULL) return true;
    return false;
}

/* Partitions are taken at different moments: a value that moved meanwhile may be in none of them. */
static enum status check_salted(const struct making *m, struct error *err)
{
    const struct catalog *now = control_catalog(m->node->control);
    if (stay_salted(m->catalog, now) && stay_salted(now, m->catalog) && !came_and_went(m->catalog, now)) return ST_OK;
    return error_set(err, ST_BUSY, "a key is just being salted or unsalted: try again in a moment");
}

static void run_saving(void *ctx)
{
    struct making *m = ctx;
    m->status = attachments_save(m->node->shards[0].blobs, m->half, &m->err);
    m->delays_stop = m->status != ST_OK;
    m->node->under_way += m->delays_stop;
    if (m->status != ST_OK) remove_half(m);
    else m->after_saving(m);
}

/* A restore refuses the checkpoint of such a node, so fetching the cluster's large batches would only fill its disk. Of a multi-master
 * table a restore needs only some partitions. */
static bool lacks_partitions(const struct making *m)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each(m->catalog, &at, &p);) {
        const struct catalog_table *table = catalog_table_of_rows(m->catalog, p.table);
        bool is_missing = table == NULL || table->is.by.kind != EVERYWHERE;
        for (size_t i = 0; is_missing && i < p.count; i++)
            is_missing = store_addr_node(p.replicas[i].store) != m->info.node_id;
        if (is_missing) return true;
    }
    return false;
}

static void save_attachments(struct making *m, void (*then)(struct making *m))
{
    struct shard *s = &m->node->shards[0];
    m->after_saving = then;
    if (!blob_service_in_use(s->blobs) || lacks_partitions(m)) {
        then(m);
    } else if (!data_stopping(s->data)) {
        data_spawn(s->data, run_saving, m);
    } else {
        m->status = error_set(&m->err, ST_STOPPED, "the node is stopping");
        remove_half(m);
    }
}

static void write_end(struct making *m)
{
    m->job = (struct env_job){.run = run_end, .done = run_ended};
    env_worker_submit(m->worker, m->node->shards[0].loop, &m->job);
}

/* Shard 0: a store is done. */
static void hear_store(struct shard *s, void *arg)
{
    struct making_store *p = arg;
    struct making *m = p->making;
    (void)s;
    if (p->status != ST_OK && m->status == ST_OK) {
        m->status = p->status;
        m->err = p->err;
    }
    mem_free(p);
    if (--m->left != 0) return;
    if (m->status == ST_OK) m->status = check_salted(m, &m->err);
    if (m->status != ST_OK) {
        remove_half(m);
        return;
    }
    save_attachments(m, write_end);
}

/* The catalog that goes with it has to name the partitions as the engine has them. */
static enum status check_slots(const struct making_store *p, const struct host *h, struct error *err)
{
    struct replica *r;
    struct replica_info info;
    for (size_t i = 0; host_each_replica(h, &i, &r);) {
        replica_info(r, &info);
        struct catalog_partition q;
        if (catalog_partition(p->making->catalog, info.partition_id, &q) && point_equal(&q.lo, &info.lo) &&
            point_equal(&q.hi, &info.hi))
            continue;
        return error_set(err, ST_BUSY, "partition %llu is just being split or merged: try again in a moment",
                         (unsigned long long)info.partition_id);
    }
    return ST_OK;
}

/* Has the copy applied the moves that the catalog has for done? The salted keys in it are sealed then; and parts have been unsealed,
 * which follows the last of what they took. */
static bool has_moves(const struct catalog *c, const struct replica_info *info)
{
    const struct catalog_table *t = catalog_table_of_rows(c, info->table);
    unsigned salted = 0;
    if (t == NULL) return true;
    if (t->salt.state == SALT_SALTED) return info->counters.seal_floor != 0;
    for (size_t i = 0; i < t->salted_count; i++) {
        const struct catalog_table *parts = catalog_table(c, t->salted[i]);
        struct point at;
        place_of(t->is.by, salt_key(&parts->salt), &at);
        salted += parts->salt.state == SALT_SALTED && point_compare(&info->lo, &at) <= 0 &&
                  point_compare(&at, &info->hi) < 0;
    }
    return info->counters.sealed >= salted;
}

/* A follower that is behind would lack a salted key's whole value, not only its last writes. Asked before the rows are taken. */
static enum status check_moves(const struct making_store *p, const struct host *h, struct error *err)
{
    struct replica *r;
    struct replica_info info;
    for (size_t i = 0; host_each_replica(h, &i, &r);) {
        replica_info(r, &info);
        if (has_moves(p->making->catalog, &info)) continue;
        return error_set(
            err, ST_BUSY,
            "this node's copy of partition %llu has not applied the salting of a key yet: try again in a moment",
            (unsigned long long)info.partition_id);
    }
    return ST_OK;
}

/* A restore takes the replica that the checkpoint's catalog names for this node. If that one has moved to another store meanwhile, it
 * lacks writes that the node has acknowledged, or all its rows. */
static enum status check_store_moves(const struct making_store *p, struct error *err)
{
    const struct making *m = p->making;
    struct catalog_partition then, now;
    for (struct catalog_at at = {0}; catalog_each(m->catalog, &at, &then);) {
        const struct catalog_replica *taken = catalog_replica_on_node(&then, m->info.node_id);
        if (taken == NULL || store_addr_store(taken->store) != p->store) continue;
        struct replica *r = host_replica(p->host, then.id);
        struct replica_info info;
        if (r != NULL) replica_info(r, &info);
        const struct raft_member *member = r != NULL ? raft_config_find(info.raft.config, taken->replica_id) : NULL;
        if (member != NULL && member->roles != RAFT_VOTER_OUT) continue;
        if (!catalog_partition(p->shard->catalog, then.id, &now)) continue;
        for (const struct catalog_replica *other = now.replicas; other < now.replicas + now.count; other++)
            if (other->roles != 0 && other->store != taken->store && store_addr_node(other->store) == m->info.node_id)
                return error_set(err, ST_BUSY, "partition %llu has just moved to another store: try again in a moment",
                                 (unsigned long long)then.id);
    }
    return ST_OK;
}

static void store_done(void *ctx, enum status st, const struct error *err)
{
    struct making_store *p = ctx;
    p->err = *err;
    p->status = st == ST_OK ? check_slots(p, p->host, &p->err) : st;
    if (p->status == ST_OK) p->status = check_store_moves(p, &p->err);
    node_on_shard(p->making->node, 0, hear_store, p);
}

static void make_stores(struct shard *s, void *arg)
{
    struct making *m = arg;
    for (uint16_t store = s->index; store < m->info.stores; store = (uint16_t)(store + s->node->shard_count)) {
        struct making_store *p = mem_zalloc(sizeof *p);
        p->making = m;
        p->shard = s;
        p->store = store;
        snprintf(p->dir, sizeof p->dir, "%s/engine-%u", m->half, store);
        size_t at = store / s->node->shard_count;
        p->host = at < s->host_count ? s->hosts[at] : NULL;
        struct error err = {0};
        enum status st = p->host == NULL ? error_set(&err, ST_STOPPED, "the node is stopping")
                                         : check_moves(p, p->host, &err);
        if (st != ST_OK) store_done(p, st, &err);
        else host_checkpoint(p->host, p->dir, store_done, p);
    }
}

static void copy_stores(struct making *m)
{
    m->left = m->info.stores;
    for (uint16_t i = 0; i < m->node->shard_count; i++) node_on_shard(m->node, i, make_stores, m);
}

static void begin_done(struct env_job *job)
{
    struct making *m = CONTAINER_OF(job, struct making, job);
    if (m->status != ST_OK) {
        remove_half(m);
        return;
    }
    save_attachments(m, copy_stores);
}

void checkpoint_begin(struct node *n, void (*done)(void *ctx, enum status st, const char *dir, const char *text),
                      void *ctx)
{
    if (n->checkpointing || n->control == NULL || n->opened != n->shard_count || n->stopping) {
        done(ctx, ST_BUSY, "", n->checkpointing ? "one is being made already" : "the node is not ready");
        return;
    }
    struct making *m = mem_zalloc(sizeof *m);
    n->checkpointing = true;
    m->node = n;
    m->done = done;
    m->ctx = ctx;
    m->catalog = catalog_ref(control_catalog(n->control));
    m->info = (struct checkpoint_info){
        .node_id = n->identity.node_id, .made_ms = env_wall_ms(n->env), .stores = n->identity.stores};
    memcpy(m->info.cluster_id, n->identity.cluster_id, 16);
    snprintf(m->name, sizeof m->name, "%llu", (unsigned long long)m->info.made_ms);
    snprintf(m->parent, sizeof m->parent, "%s/checkpoints", n->dir);
    snprintf(m->half, sizeof m->half, "%s/%s.new", m->parent, m->name);
    snprintf(m->whole, sizeof m->whole, "%s/%s", m->parent, m->name);
    m->worker = env_worker_new(n->env, "checkpoint", 1);
    m->job = (struct env_job){.run = run_begin, .done = begin_done};
    env_worker_submit(m->worker, n->shards[0].loop, &m->job);
}
