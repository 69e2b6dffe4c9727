/* host_clean.c - rows that a crash left of dropped replicas are looked for after the start, and dropped.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A replica is forgotten by the log first, then its rows go, its applied row last. If the process ends in between, nobody here
 * knows of them any more; but the applied row is still there, and tells. Other leftovers need no search: what an entry wrote
 * before its last row is written again when it is applied again, and files of snapshots are removed when the engine is opened. */
#include "base/diag.h"
#include "base/mem.h"
#include "replica/host/host_internal.h"
#include "table/place.h"

#define CLEAN_STEP 256u /* partitions looked at by a job; others have their turn in between */

struct clean {
    struct env_job job;
    struct host *host;
    host_spec_fn spec;
    void *ctx;
    uint64_t next; /* partition: from there on */
    struct found {
        uint64_t partition_id, replica_id;
    } found[CLEAN_STEP];
    size_t count;
    bool more;
    enum status status;
    struct error err;
};

/* The first system row of each partition; its applied row if it has one. */
static void clean_run(struct env_job *job)
{
    struct clean *c = CONTAINER_OF(job, struct clean, job);
    struct buf lo = {0}, hi = {0};
    row_system(&lo, c->next, 0, BYTES_LIT(""));
    row_system(&hi, UINT64_MAX, 0xff, BYTES_LIT(""));
    struct engine_iter *it = engine_iter_new(c->host->engine, NULL, buf_view(&lo), buf_view(&hi), ENGINE_DISK);
    for (engine_iter_first(it); engine_iter_valid(it) && c->count < CLEAN_STEP;) {
        struct reader key = reader_of(engine_iter_key(it)), row = reader_of(engine_iter_value(it));
        reader_be32(&key);
        uint64_t id = reader_be64(&key);
        bool applied = reader_u8(&key) == SYSTEM_APPLIED;
        reader_u8(&row);
        c->found[c->count++] = (struct found){id, applied ? reader_u64(&row) : 0};
        c->next = id + 1;
        buf_clear(&lo);
        row_system(&lo, c->next, 0, BYTES_LIT(""));
        engine_iter_seek(it, buf_view(&lo));
    }
    c->more = engine_iter_valid(it);
    c->status = engine_iter_status(it, &c->err);
    engine_iter_free(it);
    buf_deinit(&lo);
    buf_deinit(&hi);
}

static void drop_if_left(struct clean *c, const struct found *f)
{
    struct host *h = c->host;
    struct replica_spec spec;
    if (map_get(&h->replicas, f->partition_id) != NULL || map_get(&h->opening.by_partition, f->partition_id) != NULL ||
        map_get(&h->drop.by_partition, f->partition_id) != NULL || !c->spec(c->ctx, f->partition_id, &spec))
        return;
    spec.replica_id = f->replica_id;
    struct replica *r = replica_new(h, &spec);
    if (host_in_the_way(r, &r->lo, &r->hi) != NULL) { /* they have been given to another meanwhile */
        replica_free(r);
        return;
    }
    r->dropped = true;
    h->stats.leftovers++;
    host_drop_later(r);
}

static void clean_done(struct env_job *job)
{
    struct clean *c = CONTAINER_OF(job, struct clean, job);
    struct host *h = c->host;
    bool lives = !h->closing && !h->failed && c->status == ST_OK;
    if (c->status != ST_OK && c->status != ST_STOPPED)
        diag(DIAG_WARN, "store.not_cleaned node=%llu store=%u why=\"%s\"", (unsigned long long)h->options.node_id,
             h->options.store, c->err.text);
    for (size_t i = 0; lives && i < c->count; i++) drop_if_left(c, &c->found[i]);
    if (!lives || !c->more) {
        h->drop.has_cleaned = lives;
        mem_free(c);
        return;
    }
    c->count = 0;
    c->status = ST_STOPPED;
    host_submit(h, &c->job);
}

void host_clean(struct host *h, host_spec_fn spec, void *ctx)
{
    if (h->closing || h->failed) return;
    struct clean *c = mem_zalloc(sizeof *c);
    *c = (struct clean){.host = h, .spec = spec, .ctx = ctx, .status = ST_STOPPED};
    c->job = (struct env_job){.run = clean_run, .done = clean_done};
    host_submit(h, &c->job);
}
