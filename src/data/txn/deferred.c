/* deferred.c - see deferred.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/bytes_map.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"

enum { APPENDS_MAX = 128, APPENDED_BYTES_MAX = 512 << 10 }; /* of one COMMIT; its leader must claim all the heads */
enum { KEY_RUNS_MAX = 3 };

struct deferred_set {
    const struct deferred_type *type;
    struct arena arena;
    struct bytes_map by_name;
    struct buf targets; /* struct deferred_target *; until the commit, the oldest first */
    struct deferred_write *last;
    size_t noted_bytes; /* including what was rolled back */
    struct deferred_writes all;
};

struct deferred_front_ends *data_front_ends(struct data *d) { return &d->front_ends; }

/* ---- noting ---- */

const struct deferred_target *txn_deferred_target(struct data_session *s, enum deferred_kind kind, struct bytes name)
{
    const struct deferred_set *set = s->txn->deferred[kind];
    return set != NULL ? bytes_map_get(&set->by_name, name) : NULL;
}

enum status txn_check_table(struct data_session *s, uint32_t table, struct error *err)
{
    return table_ref_of(s->data, table, &(struct table_ref){0}, err);
}

static struct deferred_set *set_of(struct txn *t, const struct deferred_type *type, struct arena_budget *budget)
{
    if (t->deferred[type->kind] != NULL) return t->deferred[type->kind];
    struct deferred_set *set = t->deferred[type->kind] = mem_alloc(sizeof *set);
    *set = (struct deferred_set){type, {.bytes_max = DEFERRED_BYTES_MAX, .budget = budget}, {.seed = t->owner}};
    return set;
}

static enum status check_room(const struct deferred_set *set, size_t bytes, bool adds_target, struct error *err)
{
    bool of_keys = set->type->kind == DEFERRED_KEYS;
    const char *what = of_keys ? "writes of keys" : "records";
    enum arena_room room = arena_room(&set->arena, bytes);
    if (adds_target && set->by_name.count == DEFERRED_TARGETS_MAX)
        return error_set(err, ST_TOO_LARGE, "a transaction can write at most %d %s", DEFERRED_TARGETS_MAX,
                         of_keys ? "keys" : "topics and partitions");
    if (room == ARENA_OVER_LIMIT)
        return error_set(err, ST_TOO_LARGE, "a transaction can hold at most %d MiB of %s", DEFERRED_BYTES_MAX >> 20,
                         what);
    if (room == ARENA_OVER_BUDGET)
        return error_set(err, ST_NO_MEMORY, "the transaction's %s exceed the memory budget of statements", what);
    return ST_OK;
}

enum status txn_defer(struct data_session *s, const struct deferred_type *type, struct bytes target, struct bytes note,
                      struct arena_budget *budget, struct error *err)
{
    ASSERT(s->txn != NULL && !s->is_committing);
    ASSERT(s->txn->options.as_of == 0 && note.n != 0);
    struct deferred_set *set = set_of(s->txn, type, budget);
    struct deferred_target *of = bytes_map_get(&set->by_name, target);
    struct arena_mark mark = arena_mark(&set->arena);
    enum status st = check_room(set, target.n + note.n, of == NULL, err);
    if (st != ST_OK) return st;
    if (of == NULL) {
        of = ARENA_NEW(&set->arena, struct deferred_target);
        of->name = bytes_of(arena_copy(&set->arena, target.p, target.n), target.n);
        bytes_map_add(&set->by_name, of->name, of);
        buf_put(&set->targets, &of, sizeof(struct deferred_target *));
    }
    struct deferred_write *write = arena_alloc(&set->arena, sizeof *write + note.n);
    *write = (struct deferred_write){.target = of,
                                     .previous = set->last,
                                     .previous_of_target = of->last,
                                     .sequence = ++s->txn->sequence,
                                     .mark = mark,
                                     .size = note.n};
    memcpy(write->note, note.p, note.n);
    if (set->last != NULL) set->last->next = write;
    else set->all.first = write;
    if (of->last != NULL) of->last->next_of_target = write;
    else of->first = write;
    set->last = of->last = write;
    s->txn->written.last_write = write->sequence;
    set->noted_bytes += target.n + note.n;
    return ST_OK;
}

static void drop_last(struct deferred_set *set)
{
    const struct deferred_write *write = set->last;
    struct deferred_target *target = write->target;
    set->last = write->previous;
    target->last = write->previous_of_target;
    if (set->last != NULL) set->last->next = NULL;
    if (target->last != NULL) {
        target->last->next_of_target = NULL;
        return;
    }
    bytes_map_remove(&set->by_name, target->name);
    ASSERT(BUF_ITEMS(set->targets, struct deferred_target *)[set->by_name.count] == target);
    set->targets.n -= sizeof(struct deferred_target *);
}

static bool has_writes_after(const struct deferred_set *set, uint64_t savepoint)
{
    return set != NULL && set->last != NULL && set->last->sequence > savepoint;
}

void deferred_roll_back(struct txn *t, uint64_t savepoint)
{
    for (size_t kind = 0; kind < DEFERRED_KINDS && !MUTATION("deferred_write_outlives_savepoint"); kind++) {
        struct deferred_set *set = t->deferred[kind];
        const struct deferred_write *oldest = NULL;
        for (; has_writes_after(set, savepoint); drop_last(set)) oldest = set->last;
        if (oldest != NULL) arena_release(&set->arena, oldest->mark);
    }
}

void txn_keep_own_timestamp(struct data_session *s) { s->txn->commit.keeps_own_timestamp = true; }

size_t deferred_weight(const struct txn *t)
{
    size_t bytes = 0;
    for (size_t kind = 0; kind < DEFERRED_KINDS; kind++)
        if (has_writes_after(t->deferred[kind], 0)) bytes += t->deferred[kind]->noted_bytes;
    return bytes;
}

bool deferred_each_key(const struct txn *t, void (*each)(void *ctx, const struct table_ref *table, struct bytes key),
                       void *ctx)
{
    struct buf key = {0};
    struct table_ref table;
    bool ok = true;
    for (size_t kind = 0; kind < DEFERRED_KINDS; kind++) {
        const struct deferred_set *set = t->deferred[kind];
        for (size_t i = 0; ok && set != NULL && i < set->by_name.count; i++) {
            buf_clear(&key);
            uint32_t id = set->type->locate(BUF_ITEMS(set->targets, struct deferred_target *)[i], &key);
            if (id == 0) continue;
            ok = table_ref_of(t->data, id, &table, NULL) == ST_OK;
            if (ok) each(ctx, &table, buf_view(&key));
        }
    }
    buf_deinit(&key);
    return ok;
}

enum status deferred_copy(struct data_session *s, const struct txn *from)
{
    enum status st = ST_OK;
    for (size_t kind = 0; kind < DEFERRED_KINDS; kind++) {
        const struct deferred_set *set = from->deferred[kind];
        if (!has_writes_after(set, 0)) continue;
        for (const struct deferred_write *write = set->all.first; st == ST_OK && write != NULL; write = write->next)
            st = txn_defer(s, set->type, write->target->name, bytes_of(write->note, write->size), NULL, NULL);
    }
    return st;
}

void deferred_free(struct txn *t)
{
    buf_deinit(&t->appends.items);
    txn_discard_set(t->data, t->key_writes);
    for (size_t kind = 0; kind < DEFERRED_KINDS; kind++) {
        struct deferred_set *set = t->deferred[kind];
        if (set == NULL) continue;
        bytes_map_deinit(&set->by_name);
        buf_deinit(&set->targets);
        buf_deinit(&set->all.news);
        arena_deinit(&set->arena);
        mem_free(set);
    }
}

/* ---- committing ---- */

/* These writes depend on nothing that the client has read, so no isolation level makes them conflict. */
static enum status write_with_locks(struct data_session *s, struct deferred_set *set, struct error *err)
{
    struct txn *t = s->txn;
    struct principal principal = s->principal;
    enum txn_isolation isolation = t->options.isolation;
    s->principal = PRINCIPAL_NODE;
    t->options.isolation = TXN_READ_COMMITTED;
    enum status st = set->type->write(s, &set->all, err);
    t->options.isolation = isolation;
    s->principal = principal;
    return st;
}

static int compare_targets(const void *a, const void *b)
{
    return bytes_compare((*(struct deferred_target *const *)a)->name, (*(struct deferred_target *const *)b)->name);
}

static enum status run_key_commands(struct data_session *s, struct error *err)
{
    struct txn *t = s->txn;
    txn_discard_set(s->data, t->writes);
    t->writes = NULL;
    txn_will_write(t);
    buf_clear(&t->deferred[DEFERRED_KEYS]->all.news);
    enum status st = write_with_locks(s, t->deferred[DEFERRED_KEYS], err);
    if (st == ST_OK) st = remote_collect_writes(s, err);
    remote_views_free(t->views);
    t->views = NULL;
    return st;
}

/* A key can change although it is locked: it may expire, or its leader may fail. The commit then runs the commands again, so their
 * checks and writes have a write set of their own. */
enum status deferred_write_keys(struct data_session *s, struct error *err)
{
    struct txn *t = s->txn;
    struct write_set *others = t->writes;
    ASSERT(others != NULL && t->views == NULL);
    txn_discard_set(s->data, t->key_writes);
    t->writes = NULL;
    enum status st = ST_CONFLICT;
    for (unsigned runs = 0; st == ST_CONFLICT && runs < KEY_RUNS_MAX; runs++) st = run_key_commands(s, err);
    t->key_writes = t->writes;
    t->writes = others;
    return st == ST_OK ? key_reads_compare_versions(t, err) : st;
}

static enum status write_records(struct data_session *s, struct error *err)
{
    struct txn *t = s->txn;
    struct deferred_set *set = t->deferred[DEFERRED_RECORDS];
    if (set->type->append(s, &set->all)) {
        txn_count_put(s, t->appends.items.n);
        return ST_OK;
    }
    buf_clear(&t->appends.items);
    return write_with_locks(s, set, err);
}

enum status deferred_write_all(struct data_session *s, struct error *err)
{
    enum status st = ST_OK;
    for (size_t kind = 0; kind < DEFERRED_KINDS && st == ST_OK; kind++) {
        struct deferred_set *set = s->txn->deferred[kind];
        if (!has_writes_after(set, 0)) continue;
        set->all.targets = BUF_ITEMS(set->targets, struct deferred_target *);
        set->all.target_count = set->by_name.count;
        qsort((void *)set->all.targets, set->all.target_count, sizeof(struct deferred_target *), compare_targets);
        txn_will_write(s->txn);
        snapshot_share_time(s);
        st = kind == DEFERRED_KEYS ? deferred_write_keys(s, err) : write_records(s, err);
    }
    return st;
}

void deferred_announce(struct data_session *s)
{
    for (size_t kind = 0; kind < DEFERRED_KINDS; kind++) {
        const struct deferred_set *set = s->txn->deferred[kind];
        if (has_writes_after(set, 0) && set->type->committed != NULL) set->type->committed(s, &set->all);
    }
}

/* ---- appends ---- */

bool txn_append(struct data_session *s, uint32_t table, struct bytes head_key, struct bytes batch_row)
{
    struct txn_appends *appends = &s->txn->appends;
    ASSERT(s->is_committing);
    ASSERT(appends->count == 0 || appends->table.id == table);
    if (txn_table(s->txn, table, &appends->table, NULL) != ST_OK) return false;
    struct point at = table_point(&appends->table, head_key);
    struct partition_ref partition = table_partition(s->data, &appends->table, &at);
    if (appends->count++ == 0) appends->at = at;
    txn_item_put(&(struct txn_item){ITEM_APPEND, head_key, batch_row}, &appends->items);
    return appends->count <= APPENDS_MAX && appends->items.n <= APPENDED_BYTES_MAX &&
           point_in(&appends->at, &partition.lo, &partition.hi) &&
           !point_equal(&partition.lo, &at); /* batches lie before their head */
}

static bool has_locks_in(const struct txn *t, uint32_t table)
{
    for (size_t i = 0; i < BUF_COUNT(t->beat.sites, struct site); i++)
        if (BUF_ITEMS(t->beat.sites, struct site)[i].address.table == table) return true;
    return false;
}

/* Appends share these locks, which only keep their turn among those who rewrite a head. The commit does not rely on them. */
enum status appends_await_heads(struct data_session *s, struct error *err)
{
    struct txn_appends *appends = &s->txn->appends;
    struct buf results = {0};
    struct txn_item item;
    enum status st = ST_OK;
    appends->locks_only_heads = appends->locks_only_heads || !has_locks_in(s->txn, appends->table.id);
    for (struct reader in = reader_of(buf_view(&appends->items)); st == ST_OK && txn_item_get(&in, &item);) {
        struct fetch f = {.table = &appends->table,
                          .keys = &(struct fetched){.key = item.key},
                          .count = 1,
                          .lock = LOCK_SHARE,
                          .flags = TXN_FLAG_KEYS_ONLY,
                          .results = &results};
        st = fetch_run(s, &f, err);
    }
    results_clear(&results);
    return st;
}

/* Two transactions that made their shared locks exclusive would deadlock. */
static void release_heads(struct data_session *s)
{
    const struct txn_appends *appends = &s->txn->appends;
    struct txn_item item;
    enum status st = ST_OK;
    for (struct reader in = reader_of(buf_view(&appends->items)); st == ST_OK && txn_item_get(&in, &item);) {
        struct point at = table_point(&appends->table, item.key);
        struct txn_address to = table_address(&appends->table, &at);
        struct call call;
        call_init(&call, &to, TXN_OP_RELEASE, (struct txn_header){.owner = s->txn->owner});
        calls_run(s->data, &call, 1);
        st = call.status;
        call_deinit(&call);
    }
}

enum status appends_fall_back(struct data_session *s, struct error *err)
{
    struct txn *t = s->txn;
    ASSERT(t->appends.items.n != 0 && t->attempt == 0);
    if (t->appends.locks_only_heads) release_heads(s);
    buf_clear(&t->appends.items);
    return write_with_locks(s, t->deferred[DEFERRED_RECORDS], err);
}
