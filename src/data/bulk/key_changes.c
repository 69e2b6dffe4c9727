/* key_changes.c - see key_changes.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The changes are sorted in a write set of their own, under: table u32 | key | 0 0 | the change's number u64. Each 0 of the key is followed
 * by a 1, so a table's keys come in their order. */
#include "data/bulk/key_changes.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/bulk/transfer.h"
#include "data/data_internal.h"

enum { LISTED_BYTES = 1 << 20, YIELD_EVERY = 1024 };

struct emptied_table {
    uint32_t table;
    uint64_t number; /* the changes up to this one are void */
};

struct filled_table {
    uint32_t table;
    struct buf ranges;
    size_t passed_bytes; /* of the ranges that lie below the keys which are still to be written */
};

struct key_changes {
    struct data_session *session;
    struct write_set *sorted;
    uint64_t number;
    bool adds_data;
    struct buf emptied; /* struct emptied_table */
    struct buf filled;  /* struct filled_table */
    struct buf key;
};

/* What the changes of one key come to. */
struct folded_key {
    uint32_t table; /* 0: there is no key yet */
    struct buf name;
    enum { UNTOUCHED, GONE, REPLACED, PATCHED } state;
    struct buf head;     /* empty: the last record of a replacement has not come */
    struct buf elements; /* txn_element; a later one replaces an earlier one with its name */
    struct buf value;
};

struct key_changes *key_changes_new(struct data_session *s)
{
    struct data *d = s->data;
    struct key_changes *changes = mem_alloc(sizeof *changes);
    *changes = (struct key_changes){s, .adds_data = true};
    changes->sorted = write_set_new(&(struct write_set_options){
        d->env, d->shard->files, d->shard->spill_dir, d->shard->options.txn_memory_bytes, d, &changes->adds_data});
    return changes;
}

void key_changes_free(struct key_changes *changes)
{
    if (changes == NULL) return;
    write_set_free(changes->sorted);
    for (size_t i = 0; i < BUF_COUNT(changes->filled, struct filled_table); i++)
        buf_deinit(&BUF_ITEMS(changes->filled, struct filled_table)[i].ranges);
    buf_deinit(&changes->filled);
    buf_deinit(&changes->emptied);
    buf_deinit(&changes->key);
    mem_free(changes);
}

static void put_ordered(struct bytes key, struct buf *out)
{
    size_t start = out->n, length = 0;
    uint8_t *to = buf_extend(out, 2 * key.n + 2);
    for (size_t i = 0; i < key.n; i++) {
        to[length++] = key.p[i];
        if (key.p[i] == 0) to[length++] = 1;
    }
    to[length] = to[length + 1] = 0;
    out->n = start + length + 2;
}

enum status key_changes_add(struct key_changes *changes, uint32_t table, const struct key_change *change,
                            struct error *err)
{
    struct reader in = reader_of(change->content);
    struct key_record record;
    ASSERT(change->kind <= CHANGE_PATCH);
    if (!key_record_get(&in, &record)) return error_set(err, ST_CORRUPT, "a change of a key can't be decoded");
    buf_clear(&changes->key);
    buf_put_be32(&changes->key, table);
    put_ordered(record.key, &changes->key);
    buf_put_be64(&changes->key, ++changes->number);
    struct key_write write = {.kind = ITEM_HEAD, .number = change->kind, .value = change->content};
    enum status st = write_set_write(changes->sorted, buf_view(&changes->key), changes->number, &write, err);
    return st == ST_OK && changes->number % YIELD_EVERY == 0 ? data_yield(changes->session, err) : st;
}

static struct emptied_table *find_emptied(const struct key_changes *changes, uint32_t table)
{
    struct emptied_table *emptied = BUF_ITEMS(changes->emptied, struct emptied_table);
    for (size_t i = 0; i < BUF_COUNT(changes->emptied, struct emptied_table); i++)
        if (emptied[i].table == table) return &emptied[i];
    return NULL;
}

void key_changes_empty_table(struct key_changes *changes, uint32_t table)
{
    if (find_emptied(changes, table) == NULL)
        buf_put(&changes->emptied, &(struct emptied_table){table}, sizeof(struct emptied_table));
    find_emptied(changes, table)->number = changes->number;
}

static struct filled_table *find_filled(const struct key_changes *changes, uint32_t table)
{
    struct filled_table *filled = BUF_ITEMS(changes->filled, struct filled_table);
    for (size_t i = 0; i < BUF_COUNT(changes->filled, struct filled_table); i++)
        if (filled[i].table == table) return &filled[i];
    return NULL;
}

void key_changes_leave_out(struct key_changes *changes, uint32_t table, struct bytes ranges)
{
    struct filled_table filled = {table};
    ASSERT(find_filled(changes, table) == NULL);
    buf_put_bytes(&filled.ranges, ranges);
    buf_put(&changes->filled, &filled, sizeof filled);
}

/* ---- folding ---- */

/* A patch without its key belongs to a table that the archive has stopped following, and is left out. */
static void fold(struct folded_key *key, enum key_change_kind kind, const struct key_record *record)
{
    if (kind == CHANGE_KEY || kind == CHANGE_GONE) {
        buf_clear(&key->elements);
        key->state = kind == CHANGE_KEY ? REPLACED : GONE;
    }
    if (kind == CHANGE_PATCH && key->state == UNTOUCHED) key->state = PATCHED;
    if (key->state == UNTOUCHED || key->state == GONE) return;
    if (kind == CHANGE_PATCH && MUTATION("standby_forgets_earlier_patches")) buf_clear(&key->elements);
    buf_clear(&key->head);
    buf_put_bytes(&key->head, record->head);
    buf_put_bytes(&key->elements, record->elements);
}

struct folding {
    struct key_changes *changes;
    enum status (*each)(void *ctx, struct folded_key *key, struct error *err);
    void *ctx;
    struct folded_key key;
};

static enum status finish_key(struct folding *f, struct error *err)
{
    bool has_result = f->key.state == GONE || (f->key.state != UNTOUCHED && f->key.head.n != 0);
    return has_result ? f->each(f->ctx, &f->key, err) : ST_OK;
}

static enum status take_change(struct folding *f, const struct key_state *change, struct error *err)
{
    struct folded_key *key = &f->key;
    uint32_t table = get_be32(change->key.p);
    const struct emptied_table *emptied = find_emptied(f->changes, table);
    struct reader in = reader_of(change->write.value);
    struct key_record record;
    if (emptied != NULL && change->sequence <= emptied->number) return ST_OK;
    bool is_decoded = key_record_get(&in, &record);
    ASSERT(is_decoded);
    if (table != key->table || !bytes_equal(record.key, buf_view(&key->name))) {
        enum status st = finish_key(f, err);
        if (st != ST_OK) return st;
        key->table = table;
        buf_clear(&key->name);
        buf_put_bytes(&key->name, record.key);
        buf_clear(&key->elements);
        key->state = emptied != NULL ? GONE : UNTOUCHED;
    }
    if (key->elements.n + record.elements.n > DATA_VALUE_MAX)
        return error_set(err, ST_TOO_LARGE, "more than %u MiB were written to one key at once", DATA_VALUE_MAX >> 20);
    fold(key, (enum key_change_kind)change->write.number, &record);
    return ST_OK;
}

/* The bounds are keys of the sorted set. */
static enum status fold_range(struct folding *f, struct bytes lo, struct bytes hi, struct error *err)
{
    struct write_set_iterator *it = write_set_iterate(f->changes->sorted, lo, hi, false, UINT64_MAX);
    struct key_state change;
    enum status st = ST_OK;
    for (size_t count = 1; st == ST_OK; count++) {
        if ((st = write_set_next(it, &change, err)) == ST_NOT_FOUND) {
            st = finish_key(f, err);
            break;
        }
        if (st == ST_OK) st = take_change(f, &change, err);
        if (st == ST_OK && count % YIELD_EVERY == 0) st = data_yield(f->changes->session, err);
    }
    write_set_iterator_free(it);
    struct buf *buffers[] = {&f->key.name, &f->key.head, &f->key.elements, &f->key.value};
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++) buf_deinit(buffers[i]);
    return st;
}

/* Leaves it in key->value. */
static bool take_string(struct folded_key *key)
{
    struct key_record record = {.head = buf_view(&key->head), .elements = buf_view(&key->elements)};
    buf_clear(&key->value);
    return key->state == REPLACED && key_record_plain_string(&record, &key->value);
}

/* ---- showing ---- */

struct showing {
    enum status (*each)(void *ctx, struct bytes key, const struct bytes *string, struct error *err);
    void *ctx;
};

static enum status show_key(void *ctx, struct folded_key *key, struct error *err)
{
    const struct showing *showing = ctx;
    if (key->state == GONE) return ST_OK;
    bool is_string = take_string(key);
    struct bytes string = buf_view(&key->value);
    return showing->each(showing->ctx, buf_view(&key->name), is_string ? &string : NULL, err);
}

enum status key_changes_each(struct key_changes *changes, uint32_t table,
                             enum status (*each)(void *ctx, struct bytes key, const struct bytes *string,
                                                 struct error *err),
                             void *ctx, struct error *err)
{
    uint8_t lo[sizeof table], hi[sizeof table];
    put_be32(lo, table);
    put_be32(hi, table + 1);
    return fold_range(&(struct folding){changes, show_key, &(struct showing){each, ctx}}, bytes_of(lo, sizeof lo),
                      bytes_of(hi, sizeof hi), err);
}

/* ---- writing ---- */

static enum status delete_all_keys(struct data_session *s, uint32_t table_id, struct error *err)
{
    struct table_ref table;
    struct export_position next = {0};
    struct buf position = {0}, page = {0};
    enum status st = session_table(s, table_id, TABLE_WRITE, &table, err);
    if (st != ST_OK) return st;
    struct data_export request = {table_id, table.rows, .bytes_max = LISTED_BYTES, .keys_only = true};
    place_all(table.by, &next.at, &request.until);
    while (st == ST_OK && point_compare(&next.at, &request.until) < 0) {
        struct key_record record;
        buf_clear(&position);
        export_position_put(&next, &position);
        request.position = buf_view(&position);
        buf_clear(&page);
        if ((st = data_export(s, &request, &page, err)) != ST_OK) break;
        struct reader in = reader_of(buf_view(&page));
        export_position_get(&in, &next);
        while (st == ST_OK && key_record_get(&in, &record)) st = data_delete(s, table_id, record.key, err);
        if (st == ST_OK && in.failed) st = error_set(err, ST_CORRUPT, "a list of keys can't be decoded");
    }
    buf_deinit(&position);
    buf_deinit(&page);
    return st;
}

/* An internal table's strings are put, so that wide rows are split as on the primary. */
static struct key_write write_of(struct folded_key *key, bool is_internal)
{
    struct key_record record = {.head = buf_view(&key->head), .elements = buf_view(&key->elements)};
    if (key->state == GONE) return (struct key_write){.kind = ITEM_DELETE};
    if (is_internal && take_string(key)) return (struct key_write){.kind = ITEM_PUT, .value = buf_view(&key->value)};
    buf_clear(&key->value);
    key_record_put_head_item(&record, &key->value);
    return (struct key_write){.kind = ITEM_HEAD, .number = key->state == REPLACED, .value = buf_view(&key->value)};
}

/* The keys that it is asked for must rise. */
static bool is_left_out(struct filled_table *filled, struct bytes key)
{
    while (filled != NULL && filled->passed_bytes < filled->ranges.n) {
        struct reader in = reader_of(
            bytes_of(filled->ranges.p + filled->passed_bytes, filled->ranges.n - filled->passed_bytes));
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
        if (bytes_compare(key, hi) < 0) return bytes_compare(lo, key) <= 0 || MUTATION("standby_skips_unshared_rows");
        filled->passed_bytes = filled->ranges.n - reader_left(&in);
    }
    return false;
}

struct writing {
    struct key_changes *changes;
    uint64_t keys;
};

static enum status write_key(void *ctx, struct folded_key *key, struct error *err)
{
    struct writing *w = ctx;
    struct data_session *s = w->changes->session;
    struct bytes name = buf_view(&key->name);
    struct table_ref table;
    if (is_left_out(find_filled(w->changes, key->table), name)) return ST_OK;
    enum status st = session_table(s, key->table, TABLE_WRITE, &table, err);
    if (st != ST_OK) return st;
    struct key_write write = write_of(key, table.internal);
    if (write.kind != ITEM_DELETE) txn_count_put(s, name.n + write.value.n);
    st = txn_add_write(s->txn, &table, name, &write, err);
    if (st == ST_OK && ++w->keys == 10 && MUTATION("standby_applies_half_a_second")) {
        st = txn_commit(s, err);
        txn_begin(s, (struct txn_options){0});
    }
    return st;
}

enum status key_changes_write(struct key_changes *changes, struct error *err)
{
    enum status st = ST_OK;
    ASSERT(txn_active(changes->session));
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(changes->emptied, struct emptied_table); i++) {
        uint32_t table = BUF_ITEMS(changes->emptied, struct emptied_table)[i].table;
        if (find_filled(changes, table) == NULL) st = delete_all_keys(changes->session, table, err);
    }
    if (st != ST_OK) return st;
    return fold_range(&(struct folding){changes, write_key, &(struct writing){changes}}, BYTES_LIT(""), BYTES_LIT(""),
                      err);
}
