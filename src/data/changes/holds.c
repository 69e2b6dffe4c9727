/* holds.c - makes, advances and drops holds, and ends those that grow too large.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A leader learns of holds from its node's catalog, which may lag. So a new hold is not used before each partition has it in its log,
 * together with the catalog's epoch. A leader whose catalog is older than that leaves the partition's history alone.
 *
 * The latest of those ops gives the hold's position. A new partition takes no transaction before it has a retention,
 * and its leader turns the version log on first.
 *
 * The node that leads the first partition of the table adds up the bytes of new versions every three seconds, for holds
 * that are over ten seconds behind. When a position moves, the rest is estimated, so a hold is measured afresh before
 * it is lost.
 *
 * Every node also has holds give way to its own disk, in the order of what their loss costs:
 *
 *   the disk is          who gives way
 *   short of space       retentions are halved, down to a minute
 *   filling              then the windows of change streams, likewise; and an alert warns of the rest
 *   full                 retentions keep nothing
 *   full for 10 s        windows keep only the last seconds
 *   full for 20 s        slots and the archive are lost, if they are behind and keep much, or keep what was dropped
 *
 * If one project has filled the disk, its holds take these steps first, and the others wait (node/project/space_policy.h).
 *
 * A position that moves, or a hold that is lost, lets the watermarks pass. A reader from before is then refused, so it meets no gap. */
#include "data/changes/holds.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/diag.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/access/project.h"
#include "data/bulk/transfer.h"
#include "data/changes/project_holds.h"
#include "data/changes/versions.h"
#include "data/changes/wakeup.h"
#include "data/clock.h"
#include "data/each_partition.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_project.h"
#include "model/catalog/catalog_project_hold.h"
#include "model/catalog/catalog_space.h"
#include "model/result.h"
#include "model/view/version_log.h"
#include "store/disk_space.h"

#define LOOK_EVERY_NS     (3 * NS_PER_S)
#define UNMEASURED_MS     10000u     /* a hold that is younger is not measured */
#define NOTED_BYTES       (1u << 20) /* less growth is not worth a write of the catalog */
#define STARTING_MAX_MS   600000u    /* after which its maker is taken to be gone */
#define WINDOW_STEPS      32u
#define SHORTEST_MS       60000u /* a retention that reaches back less is not shortened for space */
#define HALVE_EVERY_NS    (10 * NS_PER_S)
#define LOG_EVERY_NS      (60 * NS_PER_S)
#define WINDOWS_GO_NS     (10 * NS_PER_S)
#define READERS_GO_NS     (20 * NS_PER_S)
#define ALL_READERS_GO_NS (30 * NS_PER_S)
#define COSTLY_SHARE      64u /* of the reserve: a reader's hold that keeps less is not lost for its size */
#define FULL_SETTING      "disk-full-until" /* until this time of the wall clock, readers give way to drops */
#define DEFAULT_HOLD      "retention"

const struct catalog *data_holds(struct data *d) { return gate_catalog(d->gate); }

bool data_next_hold(struct data *d, size_t *at, struct catalog_hold *out)
{
    while (catalog_next_hold(data_holds(d), at, out)) {
        if (hold_project(out->name) != d->project) continue;
        if (d->project != PROJECT_DEFAULT) *strrchr(out->name, HOLD_PROJECT_MARK) = 0;
        return true;
    }
    return false;
}

bool data_find_hold(struct data *d, const char *name, struct catalog_hold *out)
{
    for (size_t at = 0; data_next_hold(d, &at, out);)
        if (strcmp(out->name, name) == 0) return true;
    return false;
}

const char *data_hold_table_name(struct data *d, const struct catalog_hold *hold)
{
    const struct catalog_table *table = catalog_table(data_holds(d), hold->table);
    return table != NULL ? table->is.name : NULL;
}

uint64_t data_cluster_number(struct data *d) { return get_be64(data_holds(d)->cluster_id) >> 1; }

uint64_t data_hold_limit(const struct data *d) { return d->shard->options.hold_limit_bytes; }

static bool wants_default_retention(const struct data *d, const struct catalog *catalog)
{
    return d->shard->options.default_retention_ms != 0 && catalog != NULL;
}

static struct catalog_hold default_retention(const struct data *d)
{
    return (struct catalog_hold){DEFAULT_HOLD, "default", HOLD_ALL_DATABASES, HOLD_NEEDS_HISTORY,
                                 .window_ms = d->shard->options.default_retention_ms};
}

/* A new cluster makes its default retention after some seconds, and that reaches back to the start (inherited_position).
 * So what is dropped before then must be kept too. */
static bool awaits_default_retention(struct data *d, const struct catalog_table *table)
{
    const struct catalog *c = data_holds(d);
    struct catalog_hold found, wanted = default_retention(d);
    if (table == NULL || !wants_default_retention(d, c)) return false;
    bool has_begun = catalog_find_hold(c, DEFAULT_HOLD, &found) && found.state != HOLD_STARTING;
    return !has_begun && catalog_hold_covers(c, &wanted, table);
}

bool data_is_held_before(struct data *d, uint32_t table_id, hlc_t time)
{
    const struct catalog *c = data_holds(d);
    const struct catalog_table *table = gate_table(d->gate, table_id);
    bool is_short_of_tables = table != NULL && (c->table_count > CATALOG_TABLES_MAX / 2 ||
                                                catalog_project_tables(c, definition_project(&table->is)).tables >
                                                    PROJECT_TABLES_MAX / 2);
    struct catalog_hold hold;
    for (size_t at = 0; table != NULL && catalog_next_hold(c, &at, &hold);) {
        bool gives_way = hold_is_retention(&hold) && is_short_of_tables;
        if (hold.state != HOLD_LOST && catalog_hold_position_for(c, &hold, table) < time && !gives_way &&
            catalog_hold_covers(c, &hold, table))
            return true;
    }
    return !is_short_of_tables && awaits_default_retention(d, table);
}

bool data_has_retention(struct data *d, uint32_t table_id)
{
    const struct catalog_table *table = gate_table(d->gate, table_id);
    struct catalog_hold hold;
    for (size_t at = 0; table != NULL && catalog_next_hold(data_holds(d), &at, &hold);)
        if (hold_is_retention(&hold) && catalog_hold_covers(data_holds(d), &hold, table)) return true;
    return awaits_default_retention(d, table);
}

bool data_is_unarchived(struct data *d, hlc_t time)
{
    struct catalog_hold hold;
    for (size_t at = 0; catalog_next_hold(data_holds(d), &at, &hold);)
        if (hold.table == HOLD_ALL_TABLES && hold.need != HOLD_NEEDS_HISTORY && hold.state != HOLD_LOST &&
            hold.position < time)
            return true;
    return false;
}

bool data_holds_need_attention(struct data *d)
{
    struct catalog_hold hold;
    for (size_t at = 0; catalog_next_hold(data_holds(d), &at, &hold);)
        if (hold.state == HOLD_LOST || hold.bytes > data_hold_limit(d) / 2) return true;
    return false;
}

/* ---- changing a hold ---- */

/* The hold under its stored name. The default project's sessions use stored names, and so can look after all holds. */
static const struct catalog_hold *as_stored(const struct data *d, const struct catalog_hold *hold,
                                            struct catalog_hold *copy)
{
    if (hold == NULL || d->project == PROJECT_DEFAULT) return hold;
    *copy = *hold;
    int length = snprintf(copy->name, sizeof copy->name, "%s%c%u", hold->name, HOLD_PROJECT_MARK, d->project);
    ASSERT(length <= HOLD_NAME_MAX);
    return copy;
}

static enum status refuse_another(const struct data *d, struct error *err)
{
    if (d->project == PROJECT_DEFAULT)
        return error_set(err, ST_OVERLOADED, "the cluster already has %d holds, such as replication slots", HOLDS_MAX);
    return error_set(err, ST_OVERLOADED,
                     "a project can have %d holds, such as replication slots, and all projects together %d",
                     HOLDS_OF_ONE_PROJECT_MAX, HOLDS_OF_ALL_PROJECTS_MAX);
}

/* ST_STALE: the hold is not as expected. Either way this node's catalog has the outcome afterwards. */
static enum status replace(struct data_session *s, const struct catalog_hold *expected,
                           const struct catalog_hold *wanted, struct error *err)
{
    struct request request = {.kind = REQUEST_WRITE, .table = TABLE_CATALOG, .opcode = CATALOG_HOLD};
    struct buf answer = {0};
    struct result result = {0};
    enum status st = session_check(s, err);
    struct catalog_hold copies[2];
    catalog_op_hold(&request.body, as_stored(s->data, expected, &copies[0]), as_stored(s->data, wanted, &copies[1]));
    if (st == ST_OK) st = request_run(s->data, &request, &answer, err);
    struct reader in = reader_of(buf_view(&answer));
    if (st == ST_OK && (!result_next(&in, &result) || result.tag != 'i'))
        st = error_set(err, ST_UNAVAILABLE, "the catalog did not take the change of a hold");
    if (st == ST_OK && result.number == 0) st = refuse_another(s->data, err);
    buf_deinit(&request.body);
    buf_deinit(&answer);
    if (st == ST_OK) st = catalog_await_epoch(s, (uint64_t)(result.number < 0 ? -result.number : result.number), err);
    return st == ST_OK && result.number < 0 ? error_set(err, ST_STALE, "the hold has changed") : st;
}

enum status data_hold_find(struct data_session *s, const char *name, struct catalog_hold *out, struct error *err)
{
    enum status st = data_catch_up_settings(s, err);
    if (st != ST_OK || data_find_hold(s->data, name, out)) return st;
    return error_set(err, ST_NOT_FOUND, "the hold '%s' does not exist", name);
}

static enum status find_known(struct data_session *s, const char *name, struct catalog_hold *out, struct error *err)
{
    return data_find_hold(s->data, name, out) ? ST_OK : data_hold_find(s, name, out, err);
}

/* What is left of the size is estimated as if the versions were spread evenly over time. */
static void move_position(struct catalog_hold *hold, hlc_t position)
{
    if (position <= hold->position) return;
    double left = position < hold->measured_to ? (double)(hold->measured_to - position) : 0;
    hold->bytes = left != 0 ? (uint64_t)((double)hold->bytes * left / (double)(hold->measured_to - hold->position)) : 0;
    hold->position = position;
    hold->measured_to = MAX(hold->measured_to, position);
}

enum status data_hold_advance(struct data_session *s, const char *name, hlc_t position, struct error *err)
{
    struct catalog_hold hold;
    enum status st;
    do {
        if ((st = find_known(s, name, &hold, err)) != ST_OK) return st;
        if (hold.state == HOLD_LOST)
            return error_set(err, ST_TOO_OLD, "the hold '%s' grew beyond hold-limit, or a disk was full", name);
        if (position <= hold.position) return ST_OK;
        struct catalog_hold moved = hold;
        move_position(&moved, position);
        st = replace(s, &hold, &moved, err);
    } while (st == ST_STALE);
    return st;
}

enum status data_hold_set_window(struct data_session *s, const char *name, uint64_t window_ms, struct error *err)
{
    struct catalog_hold hold;
    enum status st;
    do {
        if ((st = find_known(s, name, &hold, err)) != ST_OK) return st;
        struct catalog_hold changed = hold;
        changed.window_ms = window_ms;
        st = replace(s, &hold, &changed, err);
    } while (st == ST_STALE);
    return st;
}

enum status data_hold_set_note(struct data_session *s, const char *name, const char *note, struct error *err)
{
    struct catalog_hold hold;
    enum status st;
    do {
        if ((st = find_known(s, name, &hold, err)) != ST_OK) return st;
        struct catalog_hold changed = hold;
        snprintf(changed.note, sizeof changed.note, "%s", note);
        st = replace(s, &hold, &changed, err);
    } while (st == ST_STALE);
    return st;
}

enum status data_hold_drop(struct data_session *s, const char *name, struct error *err)
{
    struct catalog_hold hold;
    enum status st;
    do {
        if ((st = find_known(s, name, &hold, err)) != ST_OK) return st;
        st = replace(s, &hold, NULL, err);
    } while (st == ST_STALE);
    return st;
}

/* ---- making one ---- */

/* Appends their ids, as uint32_t. */
static void list_tables(struct data *d, const struct catalog_hold *hold, struct buf *out)
{
    const struct catalog *c = data_holds(d);
    for (const struct catalog_table *table = c->tables; table < c->tables + c->table_count; table++)
        if (catalog_hold_covers(c, hold, table)) buf_put(out, &table->id, sizeof table->id);
}

/* Raises *latest to the times at which the table's partitions were told. */
struct telling {
    uint64_t epoch;
    enum hold_need need; /* by that catalog */
    hlc_t latest;
};

static void build_hold(void *ctx, const struct txn_address *to, struct call *out)
{
    const struct telling *telling = ctx;
    call_init(out, to, TXN_OP_HOLD, (struct txn_header){.owner = 1});
    buf_put_varint(&out->request.body, telling->epoch);
    buf_put_varint(&out->request.body, telling->need);
}

static enum status take_hold(void *ctx, const struct call *call, struct point *done_to, struct error *err)
{
    struct telling *telling = ctx;
    if (call->status != ST_OK || call->answer.verdict != VERDICT_OK) return call_error(call, err);
    struct reader in = reader_of(call->answer.rest);
    *done_to = point_get(&in);
    telling->latest = MAX(telling->latest, call->answer.number);
    return in.failed ? call_error(call, err) : ST_OK;
}

static enum status tell_partitions(struct data_session *s, uint32_t table_id, hlc_t *latest, struct error *err)
{
    struct data *d = s->data;
    struct table_ref table;
    enum status st = table_ref_of(d, table_id, &table, err);
    if (st != ST_OK) return st;
    struct telling telling = {data_holds(d)->epoch, catalog_held(data_holds(d), gate_table(d->gate, table_id)).need,
                              *latest};
    struct partition_calls each = {&table, .build = build_hold, .take = take_hold, .ctx = &telling};
    place_all(table.by, &each.lo, &each.hi);
    st = partition_calls_run(s, &each, err);
    *latest = telling.latest;
    return st;
}

static void note_time(void *ctx, const struct txn_answer *answer)
{
    *(hlc_t *)ctx = MAX(*(hlc_t *)ctx, answer->number);
}

/* Makes the partitions pass *time, and raises that to theirs. They answer once the commits that other tables decide have ended. */
static enum status exchange_times(struct data_session *s, uint32_t table_id, hlc_t *time, struct error *err)
{
    struct table_ref table;
    enum status st = table_ref_of(s->data, table_id, &table, err);
    return st == ST_OK ? call_each_partition_above(s, &table, TXN_OP_TIME, *time, note_time, time, err) : st;
}

/* A new retention keeps what it finds: what another hold has kept, or else the history that all internal tables have. */
static hlc_t inherited_position(struct data *d, const struct catalog_hold *hold)
{
    uint64_t now_ms = data_wall_ms(d);
    hlc_t kept = MIN(catalog_held(data_holds(d), gate_table(d->gate, hold->table)).position,
                     hlc_from_ms(now_ms - MIN(now_ms, d->shard->options.history_ms)));
    return MAX(kept, hlc_from_ms(now_ms - MIN(now_ms, hold->window_ms)));
}

static enum status start(struct data_session *s, struct catalog_hold *hold, struct error *err)
{
    struct catalog_hold active = *hold;
    struct buf tables = {0};
    enum status st = ST_OK;
    list_tables(s->data, hold, &tables);
    size_t count = BUF_COUNT(tables, uint32_t);
    active.position = 0;
    /* A commit without a journal may be prepared here, and be decided in a table that is not told. The position must be above it. */
    enum { TELL, AWAIT_COMMITS, RAISE };
    for (int pass = TELL; pass <= RAISE; pass++) {
        if (pass == AWAIT_COMMITS && (hold->need != HOLD_NEEDS_VERSIONS || !hold_names_table(hold))) continue;
        /* Or it could lie among the times of a later commit's members (journal.h), of which a slot would then skip the first. */
        if (pass == RAISE && hold->need == HOLD_NEEDS_VERSIONS)
            active.position += -active.position % STREAMED_COMMIT_STEP;
        for (size_t i = 0; st == ST_OK && i < count; i++) {
            uint32_t table = BUF_ITEMS(tables, uint32_t)[i];
            hlc_t time = active.position;
            st = (pass == TELL ? tell_partitions : exchange_times)(s, table, &time, err);
            if (pass != RAISE) active.position = time;
            if (st == ST_NOT_FOUND && table != hold->table) st = ST_OK; /* it has been dropped meanwhile */
        }
    }
    buf_deinit(&tables);
    if (count == 0 && hold_names_table(hold)) st = table_unknown(s->data, hold->table, err);
    if (hold_is_retention(hold)) active.position = inherited_position(s->data, hold);
    active.state = HOLD_ACTIVE;
    active.measured_to = active.position;
    if (st == ST_OK) st = replace(s, hold, &active, err);
    if (st == ST_OK) *hold = active;
    return st == ST_STALE ? error_set(err, ST_CONFLICT, "the hold '%s' was changed as it began", hold->name) : st;
}

enum status data_hold_create(struct data_session *s, struct catalog_hold *hold, struct error *err)
{
    struct table_ref table;
    ASSERT(hold->name[0] != 0 && hold->note[0] != 0 && hold->need != HOLD_NEEDS_NOTHING);
    enum status st = hold_names_table(hold) ? table_ref_of(s->data, hold->table, &table, err) : ST_OK;
    if (st != ST_OK) return st;
    hold->state = HOLD_STARTING;
    hold->bytes = 0;
    hold->position = hold->measured_to = hlc_from_ms(data_wall_ms(s->data));
    st = replace(s, NULL, hold, err);
    if (st == ST_STALE) return error_set(err, ST_EXISTS, "the hold '%s' already exists", hold->name);
    if (st == ST_OK) st = start(s, hold, err);
    if (st == ST_OK) {
        data_see(s, hold->position);
        return ST_OK;
    }
    struct data_session *cleaning = data_session_fork(s); /* the caller's may have been cancelled */
    struct error ignored;
    (void)!replace(cleaning, hold, NULL, &ignored);
    data_session_close(cleaning);
    return st;
}

/* One that is starting may have lost its maker, so whoever finds it starts it too. */
/* This node's catalog may still show a hold that has been dropped, and whose history is going. Windows are spared the write that rules
 * this out: each reader of a stream asks for one, and gets an error if it has gone. */
enum status data_hold_ensure(struct data_session *s, struct catalog_hold *hold, struct error *err)
{
    struct catalog_hold found;
    if (hold->window_ms == 0 && data_find_hold(s->data, hold->name, &found)) {
        enum status st = data_catch_up_settings(s, err);
        if (st != ST_OK) return st;
    }
    for (;;) {
        bool exists = data_find_hold(s->data, hold->name, &found);
        if (!exists) found = *hold;
        enum status st = !exists                        ? data_hold_create(s, &found, err)
                         : found.state == HOLD_STARTING ? start(s, &found, err)
                                                        : ST_OK;
        if (st == ST_OK) *hold = found;
        if (st != ST_EXISTS && st != ST_CONFLICT) return st;
    }
}

/* ---- looking after them ---- */

/* A table that was made after the last measuring is counted from the next one on. */
static enum status measure_until(struct data_session *s, struct catalog_hold *hold, hlc_t now, struct error *err)
{
    if (hold->state != HOLD_ACTIVE || hold->need != HOLD_NEEDS_VERSIONS) return ST_OK;
    struct data_session *own = data_session_open(s->data, PRINCIPAL_NODE);
    struct buf tables = {0};
    uint64_t bytes = hold->bytes;
    enum status st = ST_OK;
    list_tables(s->data, hold, &tables);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(tables, uint32_t); i++) {
        st = versions_measure(own, BUF_ITEMS(tables, uint32_t)[i], hold->measured_to, &now, &bytes, err);
        if (st == ST_TOO_OLD || st == ST_NOT_FOUND) st = session_check(s, err);
    }
    buf_deinit(&tables);
    data_session_close(own);
    if (st != ST_OK) return st;
    hold->bytes = bytes;
    hold->measured_to = now;
    return ST_OK;
}

enum status data_hold_measure(struct data_session *s, struct catalog_hold *hold, struct error *err)
{
    return measure_until(s, hold, MAX(hlc_from_ms(data_wall_ms(s->data)), hold->measured_to), err);
}

enum status data_hold_measure_between(struct data_session *s, const struct catalog_hold *hold, hlc_t after, hlc_t until,
                                      uint64_t *out, struct error *err)
{
    struct catalog_hold part = *hold;
    /* What the catalog knows is an estimate, but it spares reading all that a reader far behind has missed. */
    if (after != hold->position || until < hold->measured_to || hold->bytes < 16 * NOTED_BYTES) {
        part.bytes = 0;
        part.measured_to = MAX(after, hold->position);
    }
    enum status st = part.measured_to < until ? measure_until(s, &part, until, err) : ST_OK;
    if (st == ST_OK) *out = part.bytes;
    return st;
}

/* A window is shortened. Any other hold is lost, if it is too large when it is measured afresh. */
static enum status enforce_limit(struct data_session *s, struct catalog_hold *hold, struct error *err)
{
    if (hold->window_ms != 0) {
        move_position(hold, hold->position + (hold->measured_to - hold->position) / 2);
        return ST_OK;
    }
    hold->bytes = 0;
    hold->measured_to = hold->position;
    enum status st = data_hold_measure(s, hold, err);
    if (st == ST_OK && hold->bytes > data_hold_limit(s->data)) hold->state = HOLD_LOST;
    return st;
}

/* A hold that has not grown between two looks is measured again only when a leader tells of a new version. */
struct hold_watch {
    struct wakeup *wakeup;
    uint64_t bytes, terms; /* at the last measuring; the terms are a hash of the hold's tables and the limit */
    bool is_used;          /* in this pass */
};

static void await_versions(struct data *d, uint32_t table, hlc_t after, struct wakeup *wakeup)
{
    struct version_mark mark = version_mark_after(after);
    struct table_ref ref;
    struct point lo, hi, end;
    struct error ignored;
    if (table_ref_of(d, table, &ref, &ignored) != ST_OK) {
        wakeup_poll(wakeup);
        return;
    }
    for (place_all(ref.by, &lo, &end); point_compare(&lo, &end) < 0; lo = hi) {
        hi = table_partition(d, &ref, &lo).hi;
        wakeup_on_versions(wakeup, table, &lo, &hi, &mark, 0);
    }
}

static enum status measure_unless_idle(struct data_session *s, struct hold_watch *watch, struct catalog_hold *hold,
                                       struct error *err)
{
    if (hold->need != HOLD_NEEDS_VERSIONS || !hold_names_table(hold)) return data_hold_measure(s, hold, err);
    uint64_t limit = data_hold_limit(s->data), noted_bytes = hold->bytes;
    struct buf tables = {0};
    enum status st = ST_OK;
    list_tables(s->data, hold, &tables);
    uint64_t terms = tables.n != 0 ? hash64(buf_view(&tables), limit) : 0;
    if (terms != watch->terms || !wakeup_is_pending(watch->wakeup)) {
        wakeup_reset(watch->wakeup, 0);
        st = data_hold_measure(s, hold, err);
        bool is_settled = hold->bytes <= limit && hold->bytes < noted_bytes + MIN(NOTED_BYTES, limit / 16);
        wakeup_allow_rest(watch->wakeup, st == ST_OK && is_settled && hold->bytes == watch->bytes);
        watch->bytes = hold->bytes;
        watch->terms = terms;
        for (size_t i = 0; i < BUF_COUNT(tables, uint32_t) && wakeup_may_rest(watch->wakeup); i++)
            await_versions(s->data, BUF_ITEMS(tables, uint32_t)[i], hold->measured_to, watch->wakeup);
        if (wakeup_may_rest(watch->wakeup)) wakeup_begin(watch->wakeup);
    }
    buf_deinit(&tables);
    return st;
}

static struct hold_watch *use_watch(struct data *d, struct map *watches, const struct catalog_hold *hold)
{
    uint64_t id = hash64(bytes_str(hold->name), 0) | 1;
    struct hold_watch *watch = map_get(watches, id);
    if (watch == NULL) map_set(watches, id, watch = mem_copy(&(struct hold_watch){wakeup_new(d)}, sizeof *watch));
    watch->is_used = true;
    return watch;
}

/* Keeps those that were used since the last call. */
static void prune_watches(struct map *watches)
{
    struct map kept = {0};
    uint64_t id;
    void *value;
    for (size_t i = 0; map_each(watches, &i, &id, &value);) {
        struct hold_watch *watch = value;
        if (watch->is_used) {
            watch->is_used = false;
            map_set(&kept, id, watch);
        } else {
            wakeup_free(watch->wakeup);
            mem_free(watch);
        }
    }
    map_deinit(watches);
    *watches = kept;
}

static enum status look_after(struct data_session *s, struct hold_watch *watch, const struct catalog_hold *hold,
                              struct error *err)
{
    struct catalog_hold next = *hold;
    uint64_t now_ms = data_wall_ms(s->data), age_ms = now_ms - MIN(hlc_ms(hold->position), now_ms);
    uint64_t limit = data_hold_limit(s->data);
    if (hold->state == HOLD_STARTING) return age_ms > STARTING_MAX_MS ? replace(s, hold, NULL, err) : ST_OK;
    if (hold->state == HOLD_LOST || age_ms < UNMEASURED_MS) return ST_OK;
    if (hold->window_ms != 0 && age_ms > hold->window_ms + MAX(hold->window_ms / WINDOW_STEPS, UNMEASURED_MS))
        move_position(&next, hlc_from_ms(now_ms - hold->window_ms));
    enum status st = measure_unless_idle(s, watch, &next, err);
    bool grew = next.bytes >= hold->bytes + MIN(NOTED_BYTES, limit / 16), too_large = next.bytes > limit;
    if (st == ST_OK && too_large) st = enforce_limit(s, &next, err);
    if (st != ST_OK || (!grew && !too_large && next.position == hold->position)) return st;
    st = replace(s, hold, &next, err);
    if (st == ST_OK && next.state == HOLD_LOST)
        diag(DIAG_WARN, "hold.lost name=%s bytes=%" PRIu64, hold->name, next.bytes);
    return st;
}

void data_advance_windows(struct data *d, uint32_t table_id)
{
    struct data_session *s = data_session_open(d->shard->of_default, PRINCIPAL_NODE);
    struct catalog_hold hold;
    struct error ignored;
    for (size_t at = 0; catalog_next_hold(data_holds(d), &at, &hold);) {
        const struct catalog_table *table = gate_table(d->gate, table_id);
        const struct clock_guard *clock = gate_clock(d->gate);
        uint64_t now_ms = data_wall_ms(d);
        if (table != NULL && !clock->starting && !clock->fenced && hold.state == HOLD_ACTIVE && hold.window_ms != 0 &&
            catalog_hold_covers(data_holds(d), &hold, table))
            (void)!data_hold_advance(s, hold.name, hlc_from_ms(now_ms - MIN(now_ms, hold.window_ms)), &ignored);
    }
    data_session_close(s);
}

/* ---- giving way to a disk ---- */

static uint64_t age_of(struct data *d, hlc_t time)
{
    uint64_t now_ms = data_wall_ms(d);
    return now_ms - MIN(hlc_ms(time), now_ms);
}

/* A hold on history without a window is no reader's: it keeps rows that are still in use, of which there is no other copy. */
static bool may_be_lost(struct data *d, const struct catalog_hold *hold)
{
    return hold->state == HOLD_ACTIVE && hold->need == HOLD_NEEDS_VERSIONS && hold->window_ms == 0 &&
           age_of(d, hold->position) >= UNMEASURED_MS;
}

static bool is_costly_reader(struct data *d, const struct catalog_hold *hold)
{
    return may_be_lost(d, hold) && hold->bytes > d->shard->options.disk->reserve_bytes / COSTLY_SHARE;
}

static void lose(struct data_session *s, const struct catalog_hold *hold)
{
    struct catalog_hold lost = *hold;
    struct error err;
    lost.state = HOLD_LOST;
    if (replace(s, hold, &lost, &err) == ST_OK)
        diag(DIAG_WARN, "hold.lost name=%s bytes=%" PRIu64 " why=\"a disk is full\"", hold->name, hold->bytes);
}

/* The windows of one kind. A full disk cuts a little from them at each look, which is logged only now and then. */
struct windows_of_kind {
    enum hold_need need;
    uint64_t next_log_ns;
};

/* Halves how far the windows of one kind reach back, unless that is less than `least_ms`; or cuts them to that. False if none did. */
static bool shorten_windows(struct data_session *s, struct windows_of_kind *kind, uint64_t least_ms, bool at_once)
{
    struct data *d = s->data;
    struct catalog_hold hold;
    struct error err;
    bool shortened = false, log_is_due = env_now_ns(d->env) >= kind->next_log_ns;
    for (size_t at = 0; catalog_next_hold(data_holds(d), &at, &hold);) {
        struct catalog_hold next = hold;
        uint64_t age_ms = age_of(d, hold.position), kept_ms = at_once ? least_ms : age_ms / 2;
        if (hold.need != kind->need || hold.window_ms == 0 || hold.state != HOLD_ACTIVE || age_ms <= least_ms) continue;
        move_position(&next, hlc_from_ms(data_wall_ms(d) - kept_ms));
        if (replace(s, &hold, &next, &err) != ST_OK) continue;
        if (log_is_due || age_ms - kept_ms >= UNMEASURED_MS)
            diag(DIAG_WARN, "hold.shortened name=%s seconds=%" PRIu64, hold.name, kept_ms / 1000);
        d->shard->giving_way.count++;
        shortened = true;
    }
    if (shortened && log_is_due) kind->next_log_ns = env_now_ns(d->env) + LOG_EVERY_NS;
    return shortened;
}

static void lose_costly_readers(struct data_session *s)
{
    struct data *d = s->data;
    struct catalog_hold hold;
    struct error err;
    char until[24];
    for (size_t at = 0; catalog_next_hold(data_holds(d), &at, &hold);)
        if (is_costly_reader(d, &hold)) lose(s, &hold);
    snprintf(until, sizeof until, "%llu", data_wall_ms(d) + 3 * LOOK_EVERY_NS / NS_PER_MS);
    if (data_holds_are_in_danger(d)) (void)!data_set_setting(s, FULL_SETTING, until, &err);
}

/* The size of a hold leaves out the old long values of keys that have since moved to another partition. So in the end any reader goes
 * that has unread changes, although its project has written nothing for that long. */
static bool is_in_projects_way(struct data_session *s, struct catalog_hold hold, uint64_t refused_ns)
{
    struct error ignored;
    if (refused_ns > READERS_GO_NS && is_costly_reader(s->data, &hold)) return true;
    return refused_ns > ALL_READERS_GO_NS && may_be_lost(s->data, &hold) &&
           age_of(s->data, hold.position) > refused_ns / NS_PER_MS && data_hold_measure(s, &hold, &ignored) == ST_OK &&
           hold.bytes != 0;
}

void data_restrict_holds(struct data_session *s, uint32_t project, uint64_t keeps_from_ms, uint64_t refused_ns)
{
    struct data *d = s->data;
    struct catalog_hold hold;
    struct error err;
    ASSERT(d->project == PROJECT_DEFAULT);
    for (size_t at = 0; catalog_next_hold(data_holds(d), &at, &hold);) {
        struct catalog_hold next = hold;
        if (!hold_names_table(&hold) || hold_project(hold.name) != project || hold.state != HOLD_ACTIVE) continue;
        if (hold_is_retention(&hold)) move_position(&next, hlc_from_ms(keeps_from_ms));
        else if (hold.window_ms != 0 && refused_ns > WINDOWS_GO_NS)
            move_position(&next, hlc_from_ms(data_wall_ms(d) - UNMEASURED_MS));
        else if (is_in_projects_way(s, hold, refused_ns)) lose(s, &hold);
        if (next.position != hold.position) (void)!replace(s, &hold, &next, &err);
    }
}

void data_spare_neighbours(struct data *d, bool when_short, bool when_full)
{
    d->shard->giving_way.spares_when_short = when_short;
    d->shard->giving_way.spares_when_full = when_full;
    data_disk_full_for_ns(d); /* they may be spared again before the next look */
}

void data_note_given_way(struct data *d) { d->shard->giving_way.count++; }

unsigned data_restricted(struct data *d)
{
    const struct catalog *c = data_holds(d);
    /* Each write asks, so the clock is read only if there is a restriction that may have lapsed. */
    return catalog_restricted(c, d->project, 0) != 0 ? catalog_restricted(c, d->project, data_wall_ms(d)) : 0;
}

uint64_t data_disk_full_for_ns(struct data *d)
{
    uint64_t now_ns = env_now_ns(d->env);
    const struct disk_space *disk = d->shard->options.disk;
    uint64_t full_ns = disk->full_stores != 0 ? now_ns : MIN(disk->full_ns, now_ns);
    bool is_news = full_ns > d->shard->giving_way.seen_ns;
    d->shard->giving_way.seen_ns = MAX(d->shard->giving_way.seen_ns, full_ns);
    if (is_news && disk->engine_bytes > disk->reserve_bytes / COSTLY_SHARE && !d->shard->giving_way.spares_when_full) {
        if (d->shard->giving_way.full_since_ns == 0) d->shard->giving_way.full_since_ns = full_ns;
        d->shard->giving_way.full_ns = full_ns;
    }
    if (now_ns > d->shard->giving_way.full_ns + DISK_RECOVERY_NS) d->shard->giving_way.full_since_ns = 0;
    return d->shard->giving_way.full_since_ns != 0 ? now_ns - d->shard->giving_way.full_since_ns + 1 : 0;
}

static void give_way(struct data_session *s, struct windows_of_kind *retentions, struct windows_of_kind *streams)
{
    struct data *d = s->data;
    const struct disk_space *disk = d->shard->options.disk;
    uint64_t now_ns = env_now_ns(d->env), full_ns = data_disk_full_for_ns(d);
    if (MUTATION("retention_outlasts_full_disk")) return;
    if (full_ns != 0) {
        shorten_windows(s, retentions, 0, true);
        if (full_ns > WINDOWS_GO_NS) shorten_windows(s, streams, UNMEASURED_MS, true);
        if (full_ns > READERS_GO_NS && disk_was_full_since(disk, now_ns - LOOK_EVERY_NS)) lose_costly_readers(s);
    } else if (disk_is_short(disk) && !d->shard->giving_way.spares_when_short &&
               now_ns >= d->shard->giving_way.shorten_ns) {
        if (shorten_windows(s, retentions, SHORTEST_MS, false) ||
            (disk_is_filling(disk) && shorten_windows(s, streams, SHORTEST_MS, false)))
            d->shard->giving_way.shorten_ns = now_ns + HALVE_EVERY_NS;
    }
}

void data_free_from_holds(struct data_session *s, uint32_t table_id, hlc_t time)
{
    struct data *d = s->data;
    struct catalog_hold hold;
    if (data_wall_ms(d) >= strtoull(data_setting(d, FULL_SETTING), NULL, 10) || age_of(d, time) < UNMEASURED_MS) return;
    for (size_t at = 0; catalog_next_hold(data_holds(d), &at, &hold);) {
        const struct catalog_table *table = gate_table(d->gate, table_id);
        if (table == NULL || !may_be_lost(d, &hold) || hold.position >= time ||
            !catalog_hold_covers(data_holds(d), &hold, table))
            continue;
        /* It may be the archive's, which a project's session can't name. */
        struct data_session *of_cluster = data_session_open(d->shard->of_default, PRINCIPAL_NODE);
        lose(of_cluster, &hold);
        data_session_close(of_cluster);
    }
}

bool data_holds_are_in_danger(struct data *d)
{
    struct catalog_hold hold;
    for (size_t at = 0; disk_is_filling(d->shard->options.disk) && catalog_next_hold(data_holds(d), &at, &hold);)
        if (may_be_lost(d, &hold)) return true;
    return false;
}

uint64_t data_holds_given_way(const struct data *d) { return d->shard->giving_way.count; }

/* ---- the fiber ---- */

static enum status keep_default_retention(struct data_session *s, struct error *err)
{
    struct data *d = s->data;
    struct catalog_hold found, hold = default_retention(d);
    bool exists = catalog_find_hold(data_holds(d), DEFAULT_HOLD, &found);
    if (!wants_default_retention(d, data_holds(d))) return exists ? replace(s, &found, NULL, err) : ST_OK;
    if (!exists || found.state == HOLD_STARTING) return data_hold_ensure(s, &hold, err);
    return found.window_ms != hold.window_ms ? data_hold_set_window(s, DEFAULT_HOLD, hold.window_ms, err) : ST_OK;
}

static bool has_holds_to_keep(const struct data *d, const struct catalog *catalog)
{
    return wants_default_retention(d, catalog) || catalog_next_hold(catalog, &(size_t){0}, &(struct catalog_hold){0});
}

static bool is_of_purged_project(const struct data *d, const struct catalog_hold *hold)
{
    uint32_t id = hold_project(hold->name);
    if (id == PROJECT_DEFAULT) return false;
    const struct policy *policy = access_cluster_policy(d->access);
    const struct project *project = policy_project(policy, id);
    return project != NULL ? project->state == PROJECT_PURGING : id <= policy->last_project_id;
}

/* Each hold is the task of one node. Two may take it for theirs, as every change names the value that it replaces. */
static void keep_holds(void *ctx)
{
    struct data *d = ctx;
    struct data_session *s = data_session_open(d, PRINCIPAL_NODE);
    struct catalog_hold hold;
    struct error err;
    struct windows_of_kind retentions = {HOLD_NEEDS_HISTORY}, streams = {HOLD_NEEDS_VERSIONS};
    struct map watches = {0}; /* by a hash of the hold's name */
    for (bool any = true; any && data_sleep(s, LOOK_EVERY_NS, &err) == ST_OK;) {
        const struct clock_guard *clock = gate_clock(d->gate);
        if (clock->starting || clock->fenced) continue;
        give_way(s, &retentions, &streams);
        if (data_leads_first_partition(d, TABLE_DEFAULT)) (void)!keep_default_retention(s, &err);
        for (size_t at = 0; !clock->fenced && catalog_next_hold(data_holds(d), &at, &hold);) {
            uint32_t table = hold_names_table(&hold) ? hold.table : TABLE_DEFAULT;
            if (gate_table_gone(d->gate, table) || is_of_purged_project(d, &hold)) (void)!replace(s, &hold, NULL, &err);
            else if (data_leads_first_partition(d, table))
                (void)!look_after(s, use_watch(d, &watches, &hold), &hold, &err);
        }
        prune_watches(&watches);
        any = has_holds_to_keep(d, data_holds(d));
    }
    prune_watches(&watches);
    ASSERT(watches.count == 0);
    data_session_close(s);
    d->shard->keeps_holds = false;
}

void data_watch_holds(struct data *d, const struct catalog *catalog)
{
    if (d->shard->keeps_holds || d->stopping || !has_holds_to_keep(d, catalog)) return;
    d->shard->keeps_holds = true;
    data_spawn(d, keep_holds, d);
}
