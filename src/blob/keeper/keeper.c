/* keeper.c - runs the background tasks, divides the blobs among the nodes, and reports how the chunks are.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A rename into a bucket with another layout writes a conversion row for each blob. The node whose share it is stores
 * each chunk again, replaces the chunk's row, and then drops the old fragments. The conversion row keeps the sweep away
 * from the new fragments, as a ticket does. A backup leaves the row out, and records the blob's chunks with the wanted
 * layout. */
#include "base/diag.h"
#include "base/hash.h"
#include "base/mem.h"
#include "blob/attached/saved.h"
#include "blob/chunk/fragment_store.h"
#include "blob/cold/cold.h"
#include "blob/keeper/keeper_internal.h"
#include "data/read_only.h"

#define HOUR_NS (3600 * NS_PER_S)

enum { REPORT_FORMAT = 1, FIGURES_OF_VERSION_6 = 11 };

/* ---- shares ---- */

static bool has_share(const struct member *m) { return m->state == MEMBER_ACTIVE && m->reachable; }

uint64_t keeper_view(struct blob_service *s)
{
    struct members members;
    uint64_t view = 0;
    service_members(s, &members);
    for (const struct member *m = members.nodes; m < members.nodes + members.count; m++) {
        if (m->state == MEMBER_REMOVED) continue; /* nodes need not agree on whether it has ended yet */
        view = hash_u64(view ^ (m->id << 8 | (uint64_t)m->state << 2 | (uint64_t)m->reachable << 1 | m->lost));
        view = hash_u64(view ^ m->zone ^ m->capacity);
    }
    mem_free(members.nodes);
    return view;
}

struct share keeper_share(struct blob_service *s)
{
    struct members members;
    uint32_t before = 0, count = 0;
    service_members(s, &members);
    const struct member *self = members_find(&members, service_self(s));
    for (const struct member *m = members.nodes; m < members.nodes + members.count; m++) {
        count += has_share(m);
        before += has_share(m) && m->id < service_self(s);
    }
    struct share share = {0};
    if (self != NULL && has_share(self) && count > 0)
        share = (struct share){SHARES * before / count, SHARES * (before + 1) / count};
    mem_free(members.nodes);
    return share;
}

void page_begin(struct page *page, enum blob_row kind, struct share share)
{
    *page = (struct page){0};
    buf_put_u8(&page->end, (uint8_t)(kind + (share.end >> 16)));
    buf_put_be16(&page->end, (uint16_t)share.end);
    buf_put_u8(&page->next, (uint8_t)kind);
    buf_put_be16(&page->next, (uint16_t)share.first);
}

void page_begin_blob(struct page *page, struct blob_id blob)
{
    *page = (struct page){0};
    buf_put_u8(&page->next, ROW_CHUNK);
    buf_put(&page->next, blob.bytes, sizeof blob.bytes);
    blob_prefix_range(buf_view(&page->next), &page->end);
}

static enum status copy_row(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct page *page = ctx;
    buf_put_lp(&page->storage, row->key);
    buf_put_lp(&page->storage, row->value);
    buf_put_u64(&page->storage, row->version);
    return ST_OK;
}

enum status page_next(struct blob_client *c, struct page *page)
{
    struct blob_scan scan = {{buf_view(&page->next), buf_view(&page->end)}, PAGE_ROWS, false, copy_row, page};
    buf_clear(&page->storage);
    page->count = 0;
    enum status st = c->service->stopping ? ST_STOPPED : blob_scan(c, &scan);
    if (st != ST_OK || scan.count == 0) return st;
    struct reader r = reader_of(buf_view(&page->storage));
    for (; page->count < scan.count; page->count++) {
        page->rows[page->count].key = reader_lp(&r);
        page->rows[page->count].value = reader_lp(&r);
        page->rows[page->count].version = reader_u64(&r);
    }
    buf_clear(&page->next);
    buf_put_bytes(&page->next, page->rows[page->count - 1].key);
    buf_put_u8(&page->next, 0);
    return ST_OK;
}

void page_end(struct page *page)
{
    buf_deinit(&page->next);
    buf_deinit(&page->end);
    buf_deinit(&page->storage);
}

/* ---- reports ---- */

static const struct {
    const char *name;
    size_t offset;
} figures[] = {
    {"chunks", offsetof(struct blob_report, chunks)},
    {"degraded", offsetof(struct blob_report, degraded)},
    {"unreadable", offsetof(struct blob_report, unreadable)},
    {"misplaced", offsetof(struct blob_report, misplaced)},
    {"repaired", offsetof(struct blob_report, repaired)},
    {"moved", offsetof(struct blob_report, moved)},
    {"damaged", offsetof(struct blob_report, damaged)},
    {"fragments", offsetof(struct blob_report, fragments)},
    {"fragment_bytes", offsetof(struct blob_report, fragment_bytes)},
    {"volume_bytes", offsetof(struct blob_report, volume_bytes)},
    {"checked_percent", offsetof(struct blob_report, checked_percent)},
    {"cold_chunks", offsetof(struct blob_report, cold_chunks)},
    {"cold_bytes", offsetof(struct blob_report, cold_bytes)},
    {"cold_waiting_bytes", offsetof(struct blob_report, cold_waiting_bytes)},
    {"cold_overdue", offsetof(struct blob_report, cold_overdue)},
    {"cold_missing", offsetof(struct blob_report, cold_missing)},
    {"cold_failing_nodes", offsetof(struct blob_report, cold_failing_nodes)},
};

static uint64_t figure_of(const struct blob_report *report, size_t i)
{
    return get_u64((const uint8_t *)report + figures[i].offset);
}

void blob_report_json(const struct blob_report *report, struct json *j)
{
    for (size_t i = 0; i < ARRAY_COUNT(figures); i++) json_put_u64(j, figures[i].name, figure_of(report, i));
}

/* Key: ROW_REPORT and the node's id, big-endian. Value: the format, the view (8 bytes), and `figures` in order as varints.
 * Those of cold data end with the last that is not zero. */
static enum status publish_report(struct keeper *k, struct blob_client *c)
{
    struct fragment_store_stats stats;
    struct buf value = {0};
    uint8_t key[9] = {ROW_REPORT};
    fragment_store_stats(service_store(k->service), &stats);
    k->own.damaged = stats.damaged;
    k->own.fragments = stats.fragments;
    k->own.fragment_bytes = stats.fragment_bytes;
    k->own.volume_bytes = stats.volume_bytes;
    struct blob_report report = k->own;
    report.degraded += k->unconverted.degraded;
    report.misplaced += k->unconverted.misplaced;
    report.cold_waiting_bytes = k->unconverted.cold_bytes;
    report.cold_overdue = k->unconverted.cold_overdue +
                          (service_now_ns(k->service) < k->service->packs_overdue_until_ns);
    report.cold_failing_nodes = cold_problem(k->service) != NULL;
    size_t count = ARRAY_COUNT(figures);
    while (count > FIGURES_OF_VERSION_6 && figure_of(&report, count - 1) == 0) count--;
    put_be64(key + 1, service_self(k->service));
    buf_put_u8(&value, REPORT_FORMAT);
    buf_put_u64(&value, k->own_view);
    for (size_t i = 0; i < count; i++) buf_put_varint(&value, figure_of(&report, i));
    enum status st = ST_OK;
    if (!bytes_equal(buf_view(&value), buf_view(&k->published)))
        st = blob_put(c, bytes_of(key, sizeof key), buf_view(&value));
    buf_deinit(&k->published);
    if (st == ST_OK) k->published = value;
    else buf_deinit(&value);
    return st;
}

struct tally {
    struct members members;
    uint64_t view, checked_percent;
    size_t current; /* reports of nodes with a share that were made under this view */
    struct blob_report sum;
};

static enum status add_report(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct tally *t = ctx;
    struct reader r = reader_of(row->value);
    struct blob_report report;
    const struct member *node = row->key.n == 9 ? members_find(&t->members, get_be64(row->key.p + 1)) : NULL;
    if (node == NULL || !node->reachable || reader_u8(&r) != REPORT_FORMAT) return ST_OK;
    uint64_t view = reader_u64(&r);
    for (size_t i = 0; i < ARRAY_COUNT(figures); i++)
        put_u64((uint8_t *)&report + figures[i].offset, reader_varint(&r));
    if (!has_share(node)) report.chunks = report.degraded = report.unreadable = report.misplaced = 0;
    if (!has_share(node)) report.cold_chunks = report.cold_bytes = 0;
    for (size_t i = 0; i < ARRAY_COUNT(figures); i++)
        put_u64((uint8_t *)&t->sum + figures[i].offset, figure_of(&t->sum, i) + figure_of(&report, i));
    if (!has_share(node) || view != t->view) return ST_OK;
    t->current++;
    t->checked_percent = MIN(t->checked_percent, report.checked_percent);
    return ST_OK;
}

static enum status exchange_reports(struct task *task)
{
    static const uint8_t first[] = {ROW_REPORT}, end[] = {ROW_REPORT + 1};
    struct keeper *k = task->keeper;
    enum status st = publish_report(k, &task->client);
    struct tally t = {.view = keeper_view(k->service), .checked_percent = 100};
    struct blob_scan scan = {{bytes_of(first, 1), bytes_of(end, 1)}, 0, false, add_report, &t};
    size_t sharers = 0;
    service_members(k->service, &t.members);
    for (size_t i = 0; i < t.members.count; i++) sharers += has_share(&t.members.nodes[i]);
    if (st == ST_OK) st = blob_scan(&task->client, &scan);
    mem_free(t.members.nodes);
    if (st != ST_OK) return st;
    k->cluster = t.sum;
    k->cluster.checked_percent = t.current == sharers ? t.checked_percent : 0;
    k->cluster_view = t.view;
    return ST_OK;
}

void keeper_report(const struct keeper *k, struct blob_report *out)
{
    *out = k->cluster;
    if (k->cluster_view != keeper_view(k->service)) out->checked_percent = 0;
}

/* ---- tasks ---- */

static const struct {
    const char *name;
    enum status (*pass)(struct task *task);
    uint64_t rest_ns_max;
} kinds[TASK_COUNT] = {
    [TASK_COLLECT] = {"collect", keeper_collect, 60 * NS_PER_S},
    [TASK_REPAIR] = {"repair", keeper_repair, HOUR_NS},
    [TASK_CONVERT] = {"convert", keeper_convert, 60 * NS_PER_S},
    [TASK_SWEEP] = {"sweep", keeper_sweep, HOUR_NS},
    [TASK_COMPACT] = {"compact", keeper_compact, 0},
    [TASK_SCRUB] = {"scrub", keeper_scrub, HOUR_NS * 24 * 7},
    [TASK_REPORT] = {"report", exchange_reports, 0},
    [TASK_EXPIRE] = {"expire", keeper_expire, HOUR_NS},
    [TASK_REHOME] = {"rehome", keeper_rehome, 60 * NS_PER_S},
    [TASK_SWEEP_COLD] = {"sweep_cold", keeper_sweep_cold, HOUR_NS * 24},
    [TASK_DROP_COLD] = {"drop_cold", keeper_drop_cold, 0},
};

enum status task_throttle(struct task *task, uint64_t bytes, uint64_t bytes_per_s)
{
    struct blob_service *s = task->keeper->service;
    uint64_t until_ns = service_now_ns(s) + bytes * NS_PER_S / bytes_per_s;
    for (uint64_t now_ns; !s->stopping && (now_ns = service_now_ns(s)) < until_ns;)
        fiber_suspend_for(MIN(until_ns - now_ns, NS_PER_S)); /* keeper_wake does not know the lanes of a task */
    return s->stopping ? ST_STOPPED : ST_OK;
}

/* A change of the nodes ends the pause of repair. */
static void pause_after(struct task *task)
{
    struct keeper *k = task->keeper;
    struct blob_service *s = k->service;
    const struct blob_limits *limits = &s->options.limits;
    uint64_t least_ns = task->kind == TASK_SCRUB || task->kind == TASK_SWEEP_COLD ? limits->scrub_pause_ns
                        : task->kind == TASK_REPORT                               ? limits->pause_ns / 3
                                                                                  : limits->pause_ns;
    uint64_t pause_ns = MAX(least_ns, MIN(task->rest_ns, kinds[task->kind].rest_ns_max));
    uint64_t began_ns = service_now_ns(s);
    while (!s->stopping) {
        uint64_t waited_ns = service_now_ns(s) - began_ns;
        if (waited_ns >= pause_ns) return;
        if (task->kind == TASK_REPAIR && waited_ns > 0 && keeper_view(s) != k->own_view) return;
        fiber_suspend_for(task->kind == TASK_REPAIR ? least_ns / 3 : least_ns);
    }
}

/* A standby's files and buckets are the primary's, but its chunks are its own. A demoted cluster takes no commit at all. */
static bool rests_in_role(const struct task *task, enum cluster_role role)
{
    return role == CLUSTER_DEMOTED ||
           (role != CLUSTER_PRIMARY && (task->kind == TASK_EXPIRE || task->kind == TASK_REHOME));
}

static enum status run_pass(struct task *task)
{
    struct keeper *k = task->keeper;
    turns_take(&k->reviving);
    enum status st = attachments_revive(&task->client);
    turns_give(&k->reviving);
    return st == ST_OK ? kinds[task->kind].pass(task) : st;
}

static void run_task(void *ctx)
{
    struct task *task = ctx;
    struct blob_service *s = task->keeper->service;
    enum status last = ST_OK;
    task->fiber = fiber_current();
    blob_client_open(&task->client, s, PRINCIPAL_NODE);
    data_set_frees_space(task->client.session, true); /* its rows only say where fragments are */
    if (!rests_in_role(task, CLUSTER_STANDBY)) data_pass_read_only(task->client.session);
    while (!s->stopping) {
        if (rests_in_role(task, data_role(s->options.data))) {
            fiber_suspend_for(s->options.limits.pause_ns);
            continue;
        }
        task->rest_ns = 0;
        enum status st = run_pass(task);
        if (st != ST_OK && st != last && !s->stopping)
            diag(DIAG_INFO, "files.pass_failed task=%s why=\"%s\"", kinds[task->kind].name, task->client.err.text);
        last = st;
        if (st != ST_OK) task->rest_ns = 0;
        pause_after(task);
    }
    blob_client_close(&task->client);
    task->fiber = NULL;
}

struct keeper *keeper_start(struct blob_service *service)
{
    struct keeper *k = mem_zalloc(sizeof *k);
    k->service = service;
    turns_init(&k->reviving, 1);
    for (enum task_kind kind = 0; kind < TASK_COUNT; kind++) {
        k->tasks[kind] = (struct task){.keeper = k, .kind = kind};
        data_spawn(service->options.data, run_task, &k->tasks[kind]);
    }
    return k;
}

void keeper_wake(struct keeper *k)
{
    for (enum task_kind kind = 0; kind < TASK_COUNT; kind++)
        if (k->tasks[kind].fiber != NULL) fiber_wake(k->tasks[kind].fiber);
}

void keeper_free(struct keeper *k)
{
    if (k == NULL) return;
    buf_deinit(&k->published);
    mem_free(k);
}
