/* host_repair.c - a store whose engine is damaged gets a new one, and its replicas get their rows from their leaders.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   sound ──(a checksum fails)──► damaged ──(repair_tick, repair_explain)──► marked ──(repair_open_engine)──► set aside ──► sound
 *
 *   damaged    The store runs on for as long as the engine takes writes, until the other replicas can do without it.
 *   marked     The file DAMAGED is in the engine's directory, and the store has failed.
 *   set aside  At the next start that directory is renamed engine.damaged-N, and an empty engine takes its place. N is the highest
 *              replica id in the log: a replica up to N that has a log and no applied row is opened fenced (rebuild.c).
 *              The directory is removed when each of these has its rows, or has been dropped.
 * An engine that can't be opened is set aside at once.
 *
 * This is safe because everything that a replica has promised is in its log. Each replica keeps its id and vote, and
 * opens fenced until its snapshot arrives. A fenced replica cannot lead, so the other voters of every partition must
 * form a majority. While the engine still accepts writes, the store also waits until each partition has a leader. A
 * multi-master replica never qualifies, because it may hold the only copy of a write.
 *
 * The old files stay until every replica has new rows. Until then the store makes no checkpoint and sets no second
 * engine aside, and `cairn recover` does not count its replicas. A replica without rows never replays its log from the
 * start, because the splits and merges in it refer to partitions that have moved on. */
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "replica/host/host_internal.h"

#define MARK           "DAMAGED"
#define ASIDE          "engine.damaged-"
#define PATH_MAX_BYTES 1024
#define LOOK_NS        NS_PER_S
#define RETRY_MAX_NS   (300 * NS_PER_S)

static void aside_path(const struct host *h, char out[PATH_MAX_BYTES])
{
    snprintf(out, PATH_MAX_BYTES, "%s/" ASIDE "%llu", h->repair.dir, (unsigned long long)h->repair.through);
}

static void see_aside(void *ctx, const char *name)
{
    struct repair *p = ctx;
    if (strncmp(name, ASIDE, strlen(ASIDE)) == 0 && bytes_to_u64(bytes_str(name + strlen(ASIDE)), &p->through))
        p->aside = true;
}

bool host_engine_aside(struct env *env, const char *dir)
{
    struct repair p = {0};
    return env_dir_list(env, dir, see_aside, &p, NULL) == ST_OK && p.aside;
}

/* ---- may the rows be given up? ---- */

/* Is it there, and as far as is known here, with its rows? */
static bool can_stand_in(const struct replica *r, const struct raft_member *m)
{
    const struct liveness_peer *peer = liveness_peer(&r->host->liveness, m->store);
    return peer != NULL && peer->for_epoch != 0 && !rebuild_unfit(r, m->replica_id, host_now(r->host));
}

/* Are the other voters a majority? `now`: those that can stand in. A fenced replica does not vote for a shorter log than its own, and
 * can't lead: so an election must not need it. Only a leader hears who else is fenced; but a leader has rows, so `now` there has to be
 * one, also for a learner, whose rows may be the last. */
static bool others_suffice(const struct replica *r, bool now)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    const struct raft_member *self = raft_config_find(view.config, r->replica_id);
    if (now && self != NULL && view.leader == 0) return false;
    for (unsigned role = RAFT_VOTER; role <= RAFT_VOTER_OUT; role <<= 1) {
        unsigned voters = 0, others = 0;
        if (self == NULL || !(self->roles & role)) continue;
        for (const struct raft_member *m = view.config->members; m < view.config->members + view.config->count; m++) {
            if (!(m->roles & role)) continue;
            voters++;
            others += m->replica_id != r->replica_id && (!now || can_stand_in(r, m));
        }
        if (others <= voters / 2) return false;
    }
    return true;
}

bool repair_others_suffice(const struct replica *r) { return others_suffice(r, true); }

/* The catalog says what is wanted, also of replicas that are not open; their configurations say what is. The text has the remedy. */
static enum status check_replaceable(struct host *h, bool now, struct error *err)
{
    struct replica *r;
    if (h->repair.aside)
        return error_set(err, ST_DENIED,
                         "the engine before it was damaged, too, and is not replaced yet: replace the node");
    if (MUTATION("only_copy_set_aside")) return ST_OK;
    enum status st = h->options.replaceable(h->options.ctx, h->options.store, err);
    for (size_t i = 0; st == ST_OK && host_each_replica(h, &i, &r);)
        if (!others_suffice(r, now))
            st = error_set(err, ST_DENIED,
                           "partition %llu has no majority without its replica here. Bring the other replicas up and "
                           "start this node again, or give it up with cairn recover on another node",
                           (unsigned long long)r->partition_id);
    return st;
}

static enum status say_kept(const struct host *h, const char *why, const char *damage, struct error *err)
{
    return error_set(err, ST_CORRUPT, "the engine of store %u is damaged, and its files are kept: %s (%s)",
                     h->options.store, why, damage);
}

/* ---- while it runs ---- */

static enum status mark(struct host *h, struct error *err)
{
    char dir[PATH_MAX_BYTES], path[PATH_MAX_BYTES];
    struct env_file *f = NULL;
    snprintf(dir, sizeof dir, "%s/engine", h->repair.dir);
    snprintf(path, sizeof path, "%s/engine/" MARK, h->repair.dir);
    enum status st = env_exists(h->env, path) ? ST_OK : env_file_open(h->env, path, ENV_CREATE, &f, err);
    env_file_close(f);
    return st == ST_OK ? env_dir_sync(h->env, dir, err) : st;
}

void repair_explain(struct host *h, struct error *failure)
{
    struct error why = {0};
    const char *damage = engine_damage(h->engine);
    if (failure->status != ST_CORRUPT || damage == NULL) return;
    if (check_replaceable(h, false, &why) != ST_OK || mark(h, &why) != ST_OK) say_kept(h, why.text, damage, failure);
    else
        error_set(failure, ST_CORRUPT,
                  "the engine of store %u is damaged. " HOST_REPAIRED_AT_START
                  ": it gets the store's rows anew from the other replicas (%s)",
                  h->options.store, damage);
}

/* New rows over a bad block do not mend it: compaction will meet it, and the engine takes no write from then on. */
static void look_at_damage(struct host *h, const char *damage)
{
    struct error why = {0};
    if (h->opening.by_partition.count != 0) return;
    if (check_replaceable(h, true, &why) == ST_OK) {
        host_fail(h, ST_CORRUPT, damage);
    } else if (!h->repair.told) {
        h->repair.told = true;
        diag(DIAG_ERROR, "store.damaged node=%llu store=%u why=\"%s\" not_repaired=\"%s\"",
             (unsigned long long)h->options.node_id, h->options.store, damage, why.text);
    }
}

/* ---- at the start ---- */

static enum status set_aside(struct host *h, const char *engine_dir, struct error *err)
{
    char path[PATH_MAX_BYTES];
    const struct log_replica *on_disk;
    for (size_t i = 0; log_each_replica(h->log, &i, &on_disk);)
        h->repair.through = MAX(h->repair.through, on_disk->replica_id);
    aside_path(h, path);
    enum status st = env_rename(h->env, engine_dir, path, err);
    if (st == ST_OK) st = env_dir_sync(h->env, h->repair.dir, err);
    if (st != ST_OK) return st;
    h->repair.aside = true;
    h->stats.engines_set_aside++;
    diag(DIAG_WARN, "store.set_aside node=%llu store=%u path=\"%s\"", (unsigned long long)h->options.node_id,
         h->options.store, path);
    return ST_OK;
}

enum status repair_open_engine(struct host *h, const char *dir, const struct engine_options *options, struct error *err)
{
    char path[PATH_MAX_BYTES];
    struct error why = {0};
    snprintf(h->repair.dir, sizeof h->repair.dir, "%s", h->options.dir);
    snprintf(path, sizeof path, "%s/" MARK, dir);
    enum status st = env_dir_list(h->env, h->repair.dir, see_aside, &h->repair, err);
    if (st != ST_OK) return st;
    if (h->repair.aside || !env_exists(h->env, path)) {
        st = engine_open(h->env, dir, options, &h->engine, err);
        if (st != ST_CORRUPT) return st;
        struct error damage = *err;
        if (check_replaceable(h, false, &why) != ST_OK) return say_kept(h, why.text, damage.text, err);
        diag(DIAG_ERROR, "store.damaged node=%llu store=%u why=\"%s\"", (unsigned long long)h->options.node_id,
             h->options.store, damage.text);
    }
    st = set_aside(h, dir, err);
    return st == ST_OK ? engine_open(h->env, dir, options, &h->engine, err) : st;
}

bool repair_took_rows(const struct host *h, uint64_t replica_id)
{
    return h->repair.aside && replica_id <= h->repair.through;
}

/* ---- until all have their rows ---- */

/* A leader sends few snapshots at a time, and who is refused asks ever more seldom: so the end of one has the next replica ask. */
void repair_next(struct host *h)
{
    struct replica *r;
    for (size_t n = 0; h->repair.aside && n <= h->replicas.count; n++) {
        if (!host_each_replica(h, &h->repair.at, &r)) h->repair.at = 0;
        else if (rebuild_ask_now(r)) return;
    }
}

/* A snapshot is durable once it is installed. A replica that the log knows and that is not open may yet be opened. */
static bool all_have_rows(const struct host *h)
{
    const struct log_replica *on_disk;
    struct replica *r;
    size_t had = 0, have = 0;
    for (size_t i = 0; log_each_replica(h->log, &i, &on_disk);) had += repair_took_rows(h, on_disk->replica_id);
    for (size_t i = 0; host_each_replica(h, &i, &r);)
        have += repair_took_rows(h, r->replica_id) && log_replica(h->log, r->replica_id) != NULL && !r->fenced;
    return have == had || MUTATION("damaged_engine_removed_early");
}

struct removal {
    struct env_job job;
    struct host *host;
    char dir[PATH_MAX_BYTES];
    struct buf names; /* each ends with a zero */
    enum status status;
    struct error err;
};

static void note_name(void *ctx, const char *name) { buf_put(ctx, name, strlen(name) + 1); }

static void removal_run(struct env_job *job)
{
    struct removal *m = CONTAINER_OF(job, struct removal, job);
    struct env *env = m->host->env;
    char path[2 * PATH_MAX_BYTES];
    enum status st = env_dir_list(env, m->dir, note_name, &m->names, &m->err);
    for (size_t at = 0; st == ST_OK && at < m->names.n; at += strlen((const char *)m->names.p + at) + 1) {
        snprintf(path, sizeof path, "%s/%s", m->dir, (const char *)m->names.p + at);
        st = env_unlink(env, path, &m->err);
    }
    if (st == ST_OK) st = env_dir_remove(env, m->dir, &m->err);
    if (st == ST_NOT_FOUND && m->names.n == 0) st = ST_OK; /* an earlier attempt failed only at the sync */
    m->status = st == ST_OK ? env_dir_sync(env, m->host->repair.dir, &m->err) : st;
}

static void removal_done(struct env_job *job)
{
    struct removal *m = CONTAINER_OF(job, struct removal, job);
    struct host *h = m->host;
    if (m->status == ST_OK) {
        h->repair.aside = false;
        h->repair.through = 0;
        h->repair.look_ns = h->repair.retry_ns = 0;
        diag(DIAG_INFO, "store.repaired node=%llu store=%u", (unsigned long long)h->options.node_id, h->options.store);
    } else if (m->status != ST_STOPPED) {
        h->repair.retry_ns = MIN(MAX(2 * h->repair.retry_ns, LOOK_NS), RETRY_MAX_NS);
        h->repair.look_ns = host_now(h) + h->repair.retry_ns;
        diag(DIAG_WARN, "store.not_cleaned node=%llu store=%u why=\"%s\"", (unsigned long long)h->options.node_id,
             h->options.store, m->err.text);
    }
    buf_deinit(&m->names);
    mem_free(m);
}

void repair_tick(struct host *h, uint64_t now)
{
    if (now < h->repair.look_ns || h->failed) return;
    h->repair.look_ns = now + LOOK_NS;
    if (h->repair.aside && all_have_rows(h)) {
        struct removal *m = mem_zalloc(sizeof *m);
        *m = (struct removal){.job = {.run = removal_run, .done = removal_done}, .host = h, .status = ST_STOPPED};
        aside_path(h, m->dir);
        h->repair.look_ns = UINT64_MAX;
        host_submit(h, &m->job);
    } else if (engine_damage(h->engine) != NULL) {
        look_at_damage(h, engine_damage(h->engine));
    }
}
