/* dropped_tables.c - purges the dropped tables that were kept for a backup or the archive.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The metadata leader purges what nobody needs any more. A table that is still needed is given up in these cases:
 *
 *   who looks             at what
 *   the metadata leader   together they take more than hold-limit: the largest goes
 *   the metadata leader   they are too many, or leave too little room for new tables: the oldest goes
 *   the metadata leader   one has had no majority for a minute. It may have been dropped for that reason, and it holds the archive up
 *   every node            its disk has been full for a while: those with a replica here go
 *
 * A working archiver needs a few seconds to pass a drop, so a table's size does not count during its first ten. */
#include "data/changes/dropped_tables.h"

#include <inttypes.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/bulk/transfer.h"
#include "data/changes/holds.h"
#include "data/clock.h"
#include "data/data_internal.h"
#include "model/catalog/catalog_dropped.h"

#define LOOK_EVERY_NS NS_PER_S
#define UNCOUNTED_MS  10000u
#define DOWN_MAX_NS   (60 * NS_PER_S)
#define FULL_MAX_NS   (10 * NS_PER_S)
enum { SPARE_TABLES = 256, SPARE_PARTITIONS = 4 * TABLE_PARTITIONS_MAX };

struct keeper {
    struct data *data;
    struct dropped_tables_node node;
    uint64_t down_since_ns; /* since when some kept table has had no majority at each look; 0: all have one */
};

/* What to purge next. */
struct verdict {
    const struct catalog_table *table; /* NULL: nothing */
    const char *why;                   /* it is given up although it is needed; NULL: nobody needs it */
};

static bool is_counted(struct data *d, const struct catalog_table *t)
{
    return hlc_ms(t->dropped.at) + UNCOUNTED_MS <= data_wall_ms(d);
}

static struct verdict judge_need(const struct catalog *c)
{
    for (const struct catalog_table *t = NULL; (t = catalog_next_dropped(c, t)) != NULL;)
        if (!catalog_backup_needs(c, t) && !catalog_archive_needs(c, t)) return (struct verdict){t};
    return (struct verdict){0};
}

static uint64_t bytes_with_parts(const struct keeper *k, const struct catalog *c, const struct catalog_table *t)
{
    uint64_t bytes = k->node.table_bytes(k->node.ctx, t);
    for (size_t i = 0; i < t->salted_count; i++)
        bytes += k->node.table_bytes(k->node.ctx, catalog_table(c, t->salted[i]));
    return bytes;
}

static struct verdict judge_size(struct keeper *k, const struct catalog *c)
{
    const struct catalog_table *largest = NULL;
    uint64_t all_bytes = 0, most_bytes = 0, limit = data_hold_limit(k->data);
    for (const struct catalog_table *t = NULL; (t = catalog_next_dropped(c, t)) != NULL;) {
        uint64_t bytes = is_counted(k->data, t) ? bytes_with_parts(k, c, t) : 0;
        all_bytes += bytes;
        if (bytes > most_bytes) largest = t;
        most_bytes = MAX(most_bytes, bytes);
    }
    k->data->shard->dropped_tables.are_large = all_bytes > limit / 2;
    return (struct verdict){all_bytes > limit ? largest : NULL, "the dropped tables exceed hold-limit"};
}

static struct verdict judge_number(const struct catalog *c)
{
    const struct catalog_table *oldest = NULL;
    size_t count = 0;
    for (const struct catalog_table *t = NULL; (t = catalog_next_dropped(c, t)) != NULL; count++)
        if (oldest == NULL || t->dropped.at < oldest->dropped.at) oldest = t;
    bool too_many = count > DROPPED_TABLES_MAX || c->table_count > CATALOG_TABLES_MAX - SPARE_TABLES ||
                    catalog_count(c) > CATALOG_PARTITIONS_MAX - SPARE_PARTITIONS;
    return (struct verdict){too_many ? oldest : NULL, "there are too many tables"};
}

static struct verdict judge_health(struct keeper *k, const struct catalog *c)
{
    const struct catalog_table *t = catalog_next_dropped(c, NULL);
    uint64_t now_ns = env_now_ns(k->data->env);
    while (t != NULL && !data_table_is_down(k->data, t->id)) t = catalog_next_dropped(c, t);
    if (t == NULL) k->down_since_ns = 0;
    else if (k->down_since_ns == 0) k->down_since_ns = now_ns;
    bool is_hopeless = t != NULL && now_ns - k->down_since_ns > DOWN_MAX_NS;
    return (struct verdict){is_hopeless ? t : NULL, "a partition of it has no majority"};
}

static bool has_replica_here(struct data *d, const struct catalog *c, const struct catalog_table *t)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each_of(c, t->rows, &at, &p);)
        for (size_t i = 0; i < p.count; i++)
            if (store_addr_node(p.replicas[i].store) == gate_self(d->gate)) return true;
    return false;
}

static struct verdict judge_disk(struct data *d, const struct catalog *c)
{
    if (data_disk_full_for_ns(d) <= FULL_MAX_NS || MUTATION("dropped_table_outlasts_full_disk"))
        return (struct verdict){0};
    const struct catalog_table *t = catalog_next_dropped(c, NULL);
    while (t != NULL && !(is_counted(d, t) && has_replica_here(d, c, t))) t = catalog_next_dropped(c, t);
    bool is_needed = t != NULL && (catalog_backup_needs(c, t) || catalog_archive_needs(c, t));
    return (struct verdict){t, is_needed ? "a disk is full" : NULL};
}

static struct verdict judge(struct keeper *k)
{
    const struct catalog *c = gate_catalog(k->data->gate);
    if (!k->node.leads_metadata(k->node.ctx)) {
        k->down_since_ns = 0;
        k->data->shard->dropped_tables.are_large = false;
        return judge_disk(k->data, c);
    }
    struct verdict verdict = judge_need(c);
    if (verdict.table == NULL) verdict = judge_number(c);
    if (verdict.table == NULL) verdict = judge_size(k, c);
    if (verdict.table == NULL) verdict = judge_health(k, c);
    return verdict.table != NULL ? verdict : judge_disk(k->data, c);
}

/* True if this node's catalog no longer has the table. The alert comes first, as the purge may happen without an answer. */
static bool purge(struct data_session *s, struct verdict verdict)
{
    struct request request = {.kind = REQUEST_WRITE, .table = TABLE_CATALOG, .opcode = CATALOG_TABLE_PURGE};
    struct buf answer = {0};
    struct error err;
    uint32_t id = verdict.table->id;
    if (verdict.why != NULL) {
        diag(DIAG_WARN, "hold.table_given_up table=%s why=\"%s\"", verdict.table->dropped.was.name, verdict.why);
        s->data->shard->giving_way.count++;
    }
    catalog_op_table_purge(&request.body, id);
    enum status st = request_run(s->data, &request, &answer, &err);
    buf_deinit(&request.body);
    buf_deinit(&answer);
    if (st == ST_OK) st = data_catch_up(s, &err);
    return st == ST_OK && catalog_table(gate_catalog(s->data->gate), id) == NULL;
}

static void keep_dropped_tables(void *ctx)
{
    struct keeper *k = ctx;
    struct data *d = k->data;
    struct data_session *s = data_session_open(d, PRINCIPAL_NODE);
    struct error err;
    while (data_sleep(s, LOOK_EVERY_NS, &err) == ST_OK && catalog_next_dropped(gate_catalog(d->gate), NULL) != NULL) {
        struct verdict verdict = judge(k);
        while (verdict.table != NULL && purge(s, verdict)) verdict = judge(k);
    }
    data_session_close(s);
    d->shard->dropped_tables.are_large = d->shard->dropped_tables.are_watched = false;
    mem_free(k);
}

void data_watch_dropped_tables(struct data *d, const struct catalog *catalog, const struct dropped_tables_node *node)
{
    if (d->shard->dropped_tables.are_watched || d->stopping || catalog_next_dropped(catalog, NULL) == NULL) return;
    d->shard->dropped_tables.are_watched = true;
    data_spawn(d, keep_dropped_tables, mem_copy(&(struct keeper){d, *node}, sizeof(struct keeper)));
}

bool data_dropped_tables_are_large(const struct data *d) { return d->shard->dropped_tables.are_large; }
