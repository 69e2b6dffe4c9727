/* key_changes.c - see key_changes.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The changes are sorted in a write set of their own, under: table u32 | the key's length u32 | key | the change's number u64. */
#include "data/bulk/key_changes.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/bulk/transfer.h"
#include "data/data_internal.h"

enum { KEY_AT = 8, NUMBER_BYTES = 8, LISTED_BYTES = 1 << 20, YIELD_EVERY = 1024 };

struct emptied_table {
    uint32_t table;
    uint64_t number; /* the changes up to this one are void */
};

struct key_changes {
    struct data_session *session;
    struct write_set *sorted;
    uint64_t number;
    bool adds_data;
    struct buf emptied; /* struct emptied_table */
    struct buf key;
};

/* What the changes of one key come to. */
struct folded_key {
    struct buf name; /* its key in the sorted set, without the number */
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
    buf_deinit(&changes->emptied);
    buf_deinit(&changes->key);
    mem_free(changes);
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
    buf_put_be32(&changes->key, (uint32_t)record.key.n);
    buf_put_bytes(&changes->key, record.key);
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

/* An internal table's strings are put, so that wide rows are split as on the primary. */
static struct key_write write_of(struct folded_key *key, bool is_internal)
{
    struct key_record record = {.head = buf_view(&key->head), .elements = buf_view(&key->elements)};
    if (key->state == GONE) return (struct key_write){.kind = ITEM_DELETE};
    buf_clear(&key->value);
    if (is_internal && key->state == REPLACED && key_record_plain_string(&record, &key->value))
        return (struct key_write){.kind = ITEM_PUT, .value = buf_view(&key->value)};
    key_record_put_head_item(&record, &key->value);
    return (struct key_write){.kind = ITEM_HEAD, .number = key->state == REPLACED, .value = buf_view(&key->value)};
}

static enum status write_folded(struct data_session *s, struct folded_key *key, struct error *err)
{
    struct table_ref table;
    if (key->state == UNTOUCHED || (key->state != GONE && key->head.n == 0)) return ST_OK;
    enum status st = session_table(s, get_be32(key->name.p), TABLE_WRITE, &table, err);
    if (st != ST_OK) return st;
    struct bytes name = bytes_of(key->name.p + KEY_AT, key->name.n - KEY_AT);
    struct key_write write = write_of(key, table.internal);
    if (write.kind != ITEM_DELETE) txn_count_put(s, name.n + write.value.n);
    return txn_add_write(s->txn, &table, name, &write, err);
}

static enum status take_change(struct key_changes *changes, struct folded_key *key, const struct key_state *change,
                               struct error *err)
{
    struct bytes name = bytes_of(change->key.p, change->key.n - NUMBER_BYTES);
    const struct emptied_table *emptied = find_emptied(changes, get_be32(name.p));
    struct reader in = reader_of(change->write.value);
    struct key_record record;
    if (emptied != NULL && change->sequence <= emptied->number) return ST_OK;
    if (!bytes_equal(name, buf_view(&key->name))) {
        enum status st = write_folded(changes->session, key, err);
        if (st != ST_OK) return st;
        buf_clear(&key->name);
        buf_put_bytes(&key->name, name);
        buf_clear(&key->elements);
        key->state = emptied != NULL ? GONE : UNTOUCHED;
    }
    bool is_decoded = key_record_get(&in, &record);
    ASSERT(is_decoded);
    if (key->elements.n + record.elements.n > DATA_VALUE_MAX)
        return error_set(err, ST_TOO_LARGE, "more than %u MiB were written to one key at once", DATA_VALUE_MAX >> 20);
    fold(key, (enum key_change_kind)change->write.number, &record);
    return ST_OK;
}

enum status key_changes_write(struct key_changes *changes, struct error *err)
{
    struct folded_key key = {0};
    struct key_state change;
    enum status st = ST_OK;
    ASSERT(txn_active(changes->session));
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(changes->emptied, struct emptied_table); i++)
        st = delete_all_keys(changes->session, BUF_ITEMS(changes->emptied, struct emptied_table)[i].table, err);
    struct write_set_iterator *it = write_set_iterate(changes->sorted, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    for (size_t count = 1; st == ST_OK; count++) {
        if ((st = write_set_next(it, &change, err)) == ST_NOT_FOUND) {
            st = write_folded(changes->session, &key, err);
            break;
        }
        if (st == ST_OK) st = take_change(changes, &key, &change, err);
        if (st == ST_OK && count % YIELD_EVERY == 0) st = data_yield(changes->session, err);
        if (st == ST_OK && count == 10 && MUTATION("standby_applies_half_a_second")) {
            st = txn_commit(changes->session, err);
            txn_begin(changes->session, (struct txn_options){0});
        }
    }
    write_set_iterator_free(it);
    struct buf *buffers[] = {&key.name, &key.head, &key.elements, &key.value};
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++) buf_deinit(buffers[i]);
    return st;
}
