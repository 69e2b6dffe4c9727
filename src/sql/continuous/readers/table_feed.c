/* table_feed.c - finds where the rows of a SQL table lie, and what has to be compared of them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A position is a snapshot and the storage id that the table had then, or 0 if all rows are to be compared again. A table with
 * PARTITION BY has a part for each partition that holds rows, whose oid (4 bytes, big-endian) is the tag of its images. Its position
 * has OF_PARENT for a storage id, and the state lists each part's oid and storage id (u32 each) under the tag 0. */
#include "sql/continuous/readers/table_feed.h"

#include <openssl/sha.h>

#include "base/mutation.h"
#include "data/txn/handover.h"
#include "document/value/spool.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/txn/engine.h"
#include "sql/distribute/team.h"
#include "sql/storage/rows/row.h"

#define OF_PARENT (1ull << 32)

struct relation_list {
    const struct relation **items;
    size_t count;
};

/* The table, and all partitions below it. */
static void list_tree(struct sql_txn *txn, const struct relation *table, struct arena *arena, struct relation_list *out)
{
    out->items = arena_grow(arena, (void *)out->items, out->count, sizeof(void *));
    out->items[out->count++] = table;
    for (size_t i = 0; i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        if (partition != NULL) list_tree(txn, partition, arena, out);
    }
}

bool table_feed_is_enabled(struct sql_txn *txn, const struct relation *table)
{
    for (size_t i = 0; table->followed && i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        if (partition != NULL && !table_feed_is_enabled(txn, partition)) return false;
    }
    return table->followed;
}

static bool enable_one(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    if (table_has_home(table) || table_is_by_region(table))
        return sql_fail(err, "0A000", "a continuous view or topology of \"%s\", which has a LOCALITY, is not supported",
                        table->name);
    if (table->followed) return catalog_lock(txn, table, DATA_SHARE, err);
    if (!catalog_lock(txn, table, DATA_EXCLUSIVE, err)) return false;
    struct relation *changed = object_copy(table);
    changed->followed = true;
    bool ok = catalog_store(txn, changed, err);
    object_unref(changed);
    return ok;
}

bool table_feed_enable(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    object_ref(table);
    bool ok = enable_one(txn, table, err);
    for (size_t i = 0; ok && i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        ok = partition == NULL || table_feed_enable(txn, partition, err);
    }
    object_unref(table);
    return ok;
}

/* ---- parts ---- */

static struct bytes big_endian(struct arena *arena, uint32_t number)
{
    uint8_t *bytes = arena_alloc(arena, 4);
    put_be32(bytes, number);
    return bytes_of(bytes, 4);
}

bool table_feed_parts(struct sql_txn *txn, const struct relation *table, struct arena *arena, struct feed_parts *out,
                      struct sql_error *err)
{
    struct relation_list tree = {0};
    list_tree(txn, table, arena, &tree);
    for (size_t i = 0; i < tree.count; i++) {
        const struct relation *holder = tree.items[i];
        struct feed_part part = {.source = holder};
        catalog_guard(txn, holder);
        if (relation_is_partitioned(holder)) continue;
        if (!table_attach(txn, holder, &part.table, err)) return false;
        *(holder->placement.kind == PLACED_IN_DATABASE ? &part.prefix : &part.suffix) = big_endian(arena,
                                                                                                   holder->storage_id);
        if (holder != table) part.tag = big_endian(arena, holder->oid);
        feed_parts_add(out, arena, part);
    }
    return true;
}

bool feed_parts_snapshot(struct sql_txn *txn, struct feed_parts parts, struct arena *arena, struct sql_error *err)
{
    uint32_t *tables = ARENA_ARRAY(arena, uint32_t, parts.count + 1);
    size_t count = 1;
    tables[0] = txn->database->table;
    for (size_t i = 0; i < parts.count; i++)
        if (parts.items[i].table != tables[0]) tables[count++] = parts.items[i].table;
    return sql_txn_ok(txn, txn_snapshot(txn->data, tables, count, &txn->data_error), err);
}

static void put_list_key(const struct table_feed *feed, struct buf *key)
{
    state_key_begin(feed->state, feed->space, key);
    buf_put_be32(key, 0);
}

/* Sets how each part is read, by the list of the last reading, and adds those that are gone. */
static void compare_lists(struct feed_parts *parts, struct bytes list, struct arena *arena)
{
    struct map by_oid = {0};
    size_t present = parts->count;
    for (size_t i = 0; i < present; i++) {
        parts->items[i].reading = PART_NEW;
        map_set(&by_oid, ((const struct relation *)parts->items[i].source)->oid, (void *)(i + 1));
    }
    for (struct reader in = reader_of(list); reader_left(&in) != 0 && !in.failed;) {
        uint32_t oid = reader_u32(&in), storage_id = reader_u32(&in);
        size_t found = (size_t)map_get(&by_oid, oid);
        struct feed_part *part = found != 0 ? &parts->items[found - 1] : NULL;
        if (part == NULL) feed_parts_add(parts, arena, (struct feed_part){PART_GONE, .tag = big_endian(arena, oid)});
        else
            part->reading = ((const struct relation *)part->source)->storage_id == storage_id ? PART_CHANGED
                                                                                              : PART_WHOLE;
    }
    map_deinit(&by_oid);
}

static bool store_list(const struct table_feed *feed, struct feed_parts parts, struct bytes old, bool saw_own_write)
{
    struct buf key = {0}, list = {0};
    put_list_key(feed, &key);
    for (size_t i = 0; i < parts.count; i++) {
        const struct relation *holder = parts.items[i].source;
        if (holder == NULL) continue;
        buf_put_u32(&list, holder->oid);
        buf_put_u32(&list, saw_own_write ? 0 : holder->storage_id);
    }
    bool ok = bytes_equal(old, buf_view(&list)) || state_put(feed->state, buf_view(&key), buf_view(&list));
    buf_deinit(&key);
    buf_deinit(&list);
    return ok;
}

/* ---- reading ---- */

static bool make_image(void *ctx, const struct feed_part *part, struct bytes stored, struct arena *scratch,
                       struct row_image *out)
{
    const struct table_feed *feed = ctx;
    struct value *values;
    const struct relation *holder = part->source;
    bool is_below = holder->oid != feed->table->oid;
    const bool *wanted = is_below ? flags_for_partition(scratch, holder, feed->wanted) : feed->wanted;
    if (!row_decode(holder, stored, wanted, scratch, &values, feed->state->err)) return false;
    if (is_below) row_reorder_for_parent(scratch, holder, values);
    out->is_left_out = feed->of_cql && !feed->state->txn->engine->options.cql_row_at(
                                           feed->table, feed->wanted, values, out->now_s, scratch, &out->until_s);
    return out->is_left_out || feed->image(feed->ctx, values, out->bytes);
}

static bool tell_change(void *ctx, struct bytes image, int64_t weight)
{
    const struct table_feed *feed = ctx;
    return feed->change(feed->ctx, image, weight);
}

/* If this transaction enables the feed, nothing may be written between its snapshot and its commit. */
static bool validate_unfed_parts(struct sql_txn *txn, struct feed_parts parts, struct arena *arena,
                                 struct sql_error *err)
{
    enum status st = ST_OK;
    for (const struct feed_part *part = parts.items; st == ST_OK && part < parts.items + parts.count; part++)
        if (((const struct relation *)part->source)->version == DATA_OWN_VERSION)
            st = txn_validate_range(txn->data, part->table, feed_part_range(part, arena), &txn->data_error);
    return sql_txn_ok(txn, st, err);
}

static bool read_parts(const struct table_feed *feed, struct position *position, struct arena *arena)
{
    const struct state *state = feed->state;
    struct sql_txn *txn = state->txn;
    struct feed_parts parts = {0};
    struct bytes *list = &(struct bytes){0};
    bool is_leader = feed->sharing.team == NULL || team_rank(feed->sharing.team) == 0;
    bool is_parent = relation_is_partitioned(feed->table), was_parent = position->minor == OF_PARENT;
    if (is_leader && !table_feed_is_enabled(txn, feed->table)) /* the job enables the feed when it starts again */
        return sql_fail(state->err, "40001", "table \"%s\" has been replaced", feed->table->name);
    if (position->major != 0 && is_parent != was_parent)
        return sql_fail(state->err, "55000", "only one of table \"%s\" and the one that it replaces has PARTITION BY",
                        feed->table->name);
    if (!table_feed_parts(txn, feed->table, arena, &parts, state->err) ||
        !feed_parts_snapshot(txn, parts, arena, state->err) || !validate_unfed_parts(txn, parts, arena, state->err))
        return false;
    if (is_parent) {
        struct buf key = {0};
        put_list_key(feed, &key);
        bool ok = !was_parent || state_get(state, (struct bytes[]){buf_view(&key)}, 1, arena, &list);
        buf_deinit(&key);
        if (!ok) return false;
        compare_lists(&parts, *list, arena);
    } else {
        ASSERT(parts.items != NULL);
        parts.items[0].reading = position->major == 0                         ? PART_NEW
                                 : position->minor == feed->table->storage_id ? PART_CHANGED
                                                                              : PART_WHOLE;
    }
    struct row_feed rows = {state,      feed->space, parts.items,  parts.count,   position->major,
                            make_image, tell_change, (void *)feed, feed->sharing, feed->of_cql};
    struct state view_state = {txn, txn->database->table, big_endian(arena, feed->table->continuous.state_id),
                               state->err};
    if (feed->table->continuous.state_id != 0) rows.view_state = &view_state;
    if (!row_feed_read(&rows) || (is_parent && is_leader && !store_list(feed, parts, *list, rows.saw_own_write)))
        return false;
    *position = (struct position){txn_snapshot_time(txn->data), is_parent            ? OF_PARENT
                                                                : rows.saw_own_write ? 0
                                                                                     : feed->table->storage_id};
    return true;
}

bool table_feed_read(const struct table_feed *feed, struct position *position)
{
    struct arena arena = {0};
    bool ok = read_parts(feed, position, &arena);
    arena_deinit(&arena);
    return ok;
}

bool table_feed_has_moved(const struct table_feed *feed, struct position position, bool *out)
{
    *out = position.major != 0 && position.minor != OF_PARENT && position.minor != feed->table->storage_id;
    if (position.minor != OF_PARENT) return true;
    struct buf key = {0};
    struct bytes list;
    put_list_key(feed, &key);
    bool ok = state_lock(feed->state, buf_view(&key), DATA_NO_LOCK, &list);
    buf_deinit(&key);
    for (struct reader in = reader_of(list); reader_left(&in) != 0 && !in.failed;) {
        const struct relation *holder = schema_object(&feed->state->txn->names, reader_u32(&in));
        uint32_t storage_id = reader_u32(&in);
        *out = *out || (holder != NULL && holder->storage_id != storage_id);
    }
    return ok;
}

/* ---- reading in order ---- */

struct sorting {
    const struct table_feed *feed;
    struct stamp stamp;
    struct doc_context context;
    struct spool
        *changes; /* images, by their stamp or their SHA-256, and then a byte: 0 if the row went, 1 if it came */
};

static bool sorting_ok(const struct sorting *sorting)
{
    const struct state *state = sorting->feed->state;
    return sql_txn_ok(state->txn, doc_status(&sorting->context, &state->txn->data_error), state->err);
}

static bool make_sorted_image(void *ctx, const struct value *row, struct buf *out)
{
    const struct table_feed *feed = ((const struct sorting *)ctx)->feed;
    return feed->image(feed->ctx, row, out);
}

static bool sort_change(void *ctx, struct bytes image, int64_t weight)
{
    struct sorting *sorting = ctx;
    uint8_t key[sizeof sorting->stamp + 1];
    memcpy(key, sorting->stamp.bytes, sizeof sorting->stamp);
    key[sizeof sorting->stamp] = weight > 0;
    if (MUTATION("changes_in_order_of_keys")) memset(key, 0, sizeof sorting->stamp);
    spool_add(&sorting->context, sorting->changes, bytes_of(key, sizeof key), image);
    return sorting_ok(sorting);
}

enum { CONTENT_KEY_BYTES = SHA256_DIGEST_LENGTH + 1 + sizeof(struct stamp) }; /* the stamp comes last */

static bool sort_by_content(void *ctx, struct bytes image, int64_t weight)
{
    struct sorting *sorting = ctx;
    const struct stamp *stamp = sorting->feed->sharing.stamp != NULL ? sorting->feed->sharing.stamp : &sorting->stamp;
    uint8_t key[CONTENT_KEY_BYTES];
    SHA256(image.p, image.n, key);
    key[SHA256_DIGEST_LENGTH] = weight > 0;
    memcpy(key + SHA256_DIGEST_LENGTH + 1, stamp->bytes, sizeof *stamp);
    spool_add(&sorting->context, sorting->changes, bytes_of(key, sizeof key), image);
    return sorting_ok(sorting);
}

static bool tell_sorted(const struct table_feed *feed, struct bytes key, struct bytes image)
{
    if (feed->sharing.stamp != NULL)
        memcpy(feed->sharing.stamp->bytes, key.p + SHA256_DIGEST_LENGTH + 1, sizeof *feed->sharing.stamp);
    return feed->change(feed->ctx, image, key.p[SHA256_DIGEST_LENGTH] != 0 ? 1 : -1);
}

/* Of equal rows, those that went come first. They wait until it is known how many of them have come again. */
static bool tell_net_changes(struct sorting *sorting)
{
    const struct table_feed *feed = sorting->feed;
    uint8_t went_key[CONTENT_KEY_BYTES] = {0};
    struct buf went_image = {0};
    uint64_t went = 0;
    bool ok = true;
    for (bool has_next = true; ok && has_next;) {
        struct spool_entry next;
        has_next = spool_peek(&sorting->context, sorting->changes, &next);
        bool is_same = has_next && went != 0 && memcmp(next.key.p, went_key, SHA256_DIGEST_LENGTH) == 0;
        for (; ok && !is_same && went != 0; went--)
            ok = tell_sorted(feed, bytes_of(went_key, sizeof went_key), buf_view(&went_image));
        if (!ok || !has_next) break;
        if (next.key.p[SHA256_DIGEST_LENGTH] == 0) {
            memcpy(went_key, next.key.p, sizeof went_key);
            buf_clear(&went_image);
            buf_put_bytes(&went_image, next.value);
            went++;
        } else if (went != 0) {
            went--;
        } else {
            ok = tell_sorted(feed, next.key, next.value);
        }
        spool_pass(sorting->changes);
        ok = ok && sql_txn_poll(feed->state->txn, feed->state->err);
    }
    buf_deinit(&went_image);
    return ok;
}

bool table_feed_read_net(const struct table_feed *feed, struct position *position)
{
    struct sql_txn *txn = feed->state->txn;
    struct sorting sorting = {feed, .context = {.session = txn->data, .budget = sql_txn_budget(txn)}};
    struct table_feed unsorted = *feed;
    ASSERT(feed->sharing.team == NULL);
    unsorted.image = make_sorted_image;
    unsorted.change = sort_by_content;
    unsorted.ctx = &sorting;
    sorting.changes = spool_new(&sorting.context, 0);
    bool ok = table_feed_read(&unsorted, position) && tell_net_changes(&sorting);
    spool_free(sorting.changes);
    arena_deinit(&sorting.context.arena);
    return ok && sorting_ok(&sorting);
}

bool table_feed_read_in_order(const struct table_feed *feed, struct position *position)
{
    struct sql_txn *txn = feed->state->txn;
    struct sorting sorting = {feed, .context = {.session = txn->data, .budget = sql_txn_budget(txn)}};
    struct table_feed unsorted = *feed;
    ASSERT(feed->sharing.team == NULL);
    unsorted.image = make_sorted_image;
    unsorted.change = sort_change;
    unsorted.ctx = &sorting;
    unsorted.sharing.stamp = &sorting.stamp;
    sorting.changes = spool_new(&sorting.context, 0);
    bool has_moved;
    bool ok = table_feed_has_moved(feed, *position, &has_moved) &&
              (has_moved ? table_feed_read_net : table_feed_read)(&unsorted, position);
    for (struct spool_entry change; ok && spool_peek(&sorting.context, sorting.changes, &change);
         spool_pass(sorting.changes))
        ok = feed->change(feed->ctx, change.value, change.key.p[change.key.n - 1] != 0 ? 1 : -1);
    spool_free(sorting.changes);
    arena_deinit(&sorting.context.arena);
    return ok && sorting_ok(&sorting);
}
