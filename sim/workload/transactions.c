/* transactions.c - clients of the data API that append to lists, read ranges and move money, and whether they were isolated.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A list's key is a letter and the number of an epoch. Clients append in the present epoch and the next, so lists stay short and
 * new keys keep appearing. An account's key is a letter alone with a '$', so accounts lie among the lists. What the clients record
 * is allocated beforehand, as whatever they allocate themselves goes when their node crashes. */
#include "sim/workload/transactions.h"

#include <inttypes.h>

#include "base/mem.h"
#include "data/data_node.h"
#include "data/txn/cursors.h"
#include "data/txn/first_read.h"
#include "data/txn/snapshot.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "replica/host/host_internal.h"
#include "sim/check/cycles.h"
#include "sim/cluster_internal.h"

#define TABLES      2u
#define LETTERS     6u
#define EPOCHS      256u
#define EPOCH_NS    (700 * NS_PER_MS)
#define KEYS        (TABLES * LETTERS * EPOCHS)
#define KEY_BYTES   4u
#define CLIENTS     9u /* in a cluster of the first size */
#define TXNS_MAX    20000u
#define OPS_MAX     400000u
#define STEPS_MAX   4u
#define TOTAL       60u
#define TICK_NS     (100 * NS_PER_MS)
#define PATIENCE_NS (60 * NS_PER_S)
#define PARTITIONS  3u /* that each table is split into at first */
#define COUNTERS    3u
#define WIDE_BYTES  6000u /* of an account, about, in the runs that have wide ones */
#define SEAL_BYTES  8u    /* the hash with which a wide account ends */

/* The clients of one start of a node. */
struct crew {
    struct sim_transactions *all;
    uint64_t started_ns;
    struct data *data;
    unsigned running;
    struct data_stats counted;
};

struct sim_transactions {
    struct world *world;
    struct sim_cluster *cluster;
    enum txn_isolation isolation;
    struct rng rng;
    uint64_t began_ns;
    struct crew crews[SIM_NODES_MAX];
    uint32_t tables[TABLES];
    bool has_wide_accounts;
    bool bank_open, finishing, audited;
    unsigned splits_asked;
    struct list_txn *txns;
    struct list_op *ops;
    size_t txn_count, op_count;
    uint8_t *final_text;
    size_t final_bytes;
    struct bytes final_lists[KEYS];
    bool raised_from[COUNTERS][TXNS_MAX]; /* the values that committed transactions have read */
    char finding[400];
    struct sim_transactions_counters counters;
};

struct client {
    struct sim_transactions *all;
    struct data_session *s;
    uint32_t txn;
    uint32_t appended[STEPS_MAX]; /* the keys */
    unsigned append_count;
    struct error err;
};

static void find(struct sim_transactions *all, const char *what)
{
    if (all->finding[0] == 0) snprintf(all->finding, sizeof all->finding, "%s", what);
}

static unsigned below(struct client *c, unsigned n) { return (unsigned)rng_below(&c->all->rng, n); }

/* ---- keys ---- */

static uint32_t key_index(unsigned table, unsigned letter, unsigned epoch)
{
    return (table * LETTERS + letter) * EPOCHS + epoch;
}

static uint32_t table_of(const struct client *c, uint32_t key) { return c->all->tables[key / EPOCHS / LETTERS]; }

struct key_text {
    char text[8];
};
static struct key_text text_of(uint32_t key)
{
    struct key_text k;
    snprintf(k.text, sizeof k.text, "%c%03u", 'a' + key / EPOCHS % LETTERS, key % EPOCHS);
    return k;
}

static unsigned epoch_now(const struct sim_transactions *all)
{
    return (unsigned)MIN((world_now_ns(all->world) - all->began_ns) / EPOCH_NS, EPOCHS - 3);
}

static uint32_t draw_key(struct client *c)
{
    return key_index(below(c, 4) == 0, below(c, LETTERS), epoch_now(c->all) + (below(c, 4) == 0));
}

/* ---- recording ---- */

static bool has_appended(const struct client *c, uint32_t key)
{
    for (unsigned i = 0; i < c->append_count; i++)
        if (c->appended[i] == key) return true;
    return false;
}

static void record(struct client *c, uint32_t key, struct bytes list, bool appends)
{
    struct sim_transactions *all = c->all;
    if (has_appended(c, key)) {
        if (list.n < 4 || get_u32(list.p + list.n - 4) != c->txn) find(all, "a transaction did not see its own append");
        return;
    }
    ASSERT(all->op_count < OPS_MAX);
    all->ops[all->op_count++] = (struct list_op){c->txn, key, appends, (uint32_t)(list.n / 4), list_hash(list)};
    if (appends) c->appended[c->append_count++] = key;
}

static void begin_recording(struct client *c)
{
    struct sim_transactions *all = c->all;
    c->txn = (uint32_t)all->txn_count++;
    c->append_count = 0;
    all->txns[c->txn] = (struct list_txn){.began_ns = world_now_ns(all->world)};
}

static void note_status(struct client *c, enum status st)
{
    c->all->counters.deadlocks += st == ST_DEADLOCK;
    if (st == ST_CORRUPT || st == ST_INVALID || st == ST_EXISTS) find(c->all, c->err.text);
}

static void end_recording(struct client *c, enum status st)
{
    struct sim_transactions_counters *counters = &c->all->counters;
    struct list_txn *txn = &c->all->txns[c->txn];
    note_status(c, st);
    txn->ended_ns = world_now_ns(c->all->world);
    txn->outcome = st == ST_OK ? LIST_COMMITTED : st == ST_OUTCOME_UNKNOWN ? LIST_UNKNOWN : LIST_ABORTED;
    *(st == ST_OK ? &counters->committed : st == ST_OUTCOME_UNKNOWN ? &counters->unknown : &counters->aborted) += 1;
}

static enum status commit_or_abort(struct client *c, enum status st)
{
    if (st == ST_OK) return txn_commit(c->s, &c->err);
    txn_abort(c->s);
    return st;
}

/* ---- lists, by keys and ranges ---- */

static enum status take_snapshot(struct client *c) { return txn_snapshot(c->s, c->all->tables, TABLES, &c->err); }

static enum status append(struct client *c, uint32_t key)
{
    struct key_text k = text_of(key);
    struct bytes name = bytes_of(k.text, KEY_BYTES);
    struct data_value old;
    struct buf list = {0};
    bool locks = c->all->isolation == TXN_READ_COMMITTED || below(c, 2) == 0;
    enum status st = ST_OK;
    if (c->all->isolation == TXN_SERIALIZABLE && !locks && below(c, 2) == 0) /* as an INSERT that finds a duplicate */
        st = data_get(c->s, table_of(c, key), &name, 1, DATA_NO_LOCK, DATA_LATEST, &old, &c->err);
    if (st == ST_OK)
        st = data_get(c->s, table_of(c, key), &name, 1, locks ? DATA_UPDATE : DATA_NO_LOCK, 0, &old, &c->err);
    if (st != ST_OK) return st;
    record(c, key, old.value, true);
    buf_put_bytes(&list, old.value);
    buf_put_u32(&list, c->txn);
    st = data_put(c->s, table_of(c, key), name, buf_view(&list), &c->err);
    if (st == ST_OK && below(c, 8) == 0) { /* a write that is taken back must never be seen */
        uint64_t savepoint = txn_savepoint(c->s);
        st = data_put(c->s, table_of(c, key), name, BYTES_LIT("void"), &c->err);
        txn_rollback_to(c->s, savepoint);
    }
    buf_deinit(&list);
    return st;
}

static enum status read_keys(struct client *c)
{
    struct key_text texts[3];
    struct bytes names[3];
    struct data_value values[3];
    uint32_t keys[3];
    unsigned count = 1 + below(c, 3), table = below(c, 4) == 0;
    for (unsigned i = 0; i < count; i++) {
        keys[i] = key_index(table, below(c, LETTERS), epoch_now(c->all));
        texts[i] = text_of(keys[i]);
        names[i] = bytes_of(texts[i].text, KEY_BYTES);
    }
    enum status st = data_get(c->s, c->all->tables[table], names, count, DATA_NO_LOCK, 0, values, &c->err);
    for (unsigned i = 0; i < count && st == ST_OK; i++) record(c, keys[i], values[i].value, false);
    return st;
}

typedef void row_fn(struct client *c, void *ctx, const struct data_row *row);

/* Calls each with the rows of a cursor, and closes it. */
static enum status drain(struct client *c, struct data_cursor *cursor, row_fn *each, void *ctx)
{
    const struct data_row *rows;
    size_t count;
    enum status st;
    while ((st = data_next(cursor, &rows, &count, &c->err)) == ST_OK && count != 0)
        for (size_t i = 0; i < count; i++) each(c, ctx, &rows[i]);
    data_cursor_close(cursor);
    return st;
}

static enum status scan(struct client *c, uint32_t table, struct data_range range, unsigned flags, size_t page_rows,
                        row_fn *each, void *ctx)
{
    struct data_cursor *cursor = data_scan(c->s, table, range, flags, page_rows);
    if (txn_snapshot_time(c->s) == 0) data_cursor_set_only_read(cursor);
    return drain(c, cursor, each, ctx);
}

/* KEYS for a row that is no list. */
static uint32_t key_of_row(unsigned table, const struct data_row *row)
{
    const uint8_t *k = row->key.p;
    if (row->key.n != KEY_BYTES) return KEYS;
    return key_index(table, k[0] - 'a', (k[1] - '0') * 100u + (k[2] - '0') * 10u + (k[3] - '0'));
}

struct range_read {
    unsigned table;
    uint32_t first, end;
    bool seen[3];
};

static void record_row(struct client *c, void *ctx, const struct data_row *row)
{
    struct range_read *r = ctx;
    uint32_t key = key_of_row(r->table, row);
    if (key < r->first || key >= r->end || r->seen[key - r->first]) {
        find(c->all, "a scan returned a key twice, or one outside its range");
        return;
    }
    r->seen[key - r->first] = true;
    record(c, key, row->value, false);
}

/* Reads each key of the range with a cursor of its own. The cursors start together. */
static enum status scan_in_pieces(struct client *c, struct range_read *r, unsigned flags, size_t page_rows)
{
    struct data_cursor *cursors[ARRAY_COUNT(r->seen)];
    for (uint32_t i = 0; i < ARRAY_COUNT(cursors); i++) {
        struct key_text lo = text_of(r->first + i), hi = text_of(r->first + i + 1);
        struct data_range range = {bytes_of(lo.text, KEY_BYTES), bytes_of(hi.text, KEY_BYTES)};
        cursors[i] = data_scan(c->s, table_of(c, r->first), range, flags, page_rows);
    }
    enum status st = data_cursors_start(cursors, ARRAY_COUNT(cursors), &c->err);
    for (size_t i = 0; i < ARRAY_COUNT(cursors); i++)
        if (st == ST_OK) st = drain(c, cursors[i], record_row, r);
        else data_cursor_close(cursors[i]);
    return st;
}

/* A key that a scan does not return was read as an empty list. */
static enum status read_range(struct client *c)
{
    struct range_read r = {.table = below(c, 4) == 0};
    r.first = key_index(r.table, below(c, LETTERS), MAX(epoch_now(c->all), 1) - 1);
    r.end = r.first + ARRAY_COUNT(r.seen);
    struct key_text lo = text_of(r.first), hi = text_of(r.end);
    struct data_range range = {bytes_of(lo.text, KEY_BYTES), bytes_of(hi.text, KEY_BYTES)};
    unsigned way = below(c, 4), flags = way % 2 ? DATA_REVERSE : 0, page_rows = 1 + below(c, 3);
    enum status st = way < 2 ? scan(c, table_of(c, r.first), range, flags, page_rows, record_row, &r)
                             : scan_in_pieces(c, &r, flags, page_rows);
    for (uint32_t key = r.first; key < r.end && st == ST_OK; key++)
        if (!r.seen[key - r.first]) record(c, key, (struct bytes){0}, false);
    return st;
}

/* Runs a statement whose first read takes a tentative snapshot, and after a conflict once more with one that it asks for. */
static enum status run_restartably(struct client *c, enum status (*statement)(struct client *c))
{
    bool may_restart = txn_allow_restart(c->s, below(c, 1000));
    if (may_restart) txn_read_no_earlier(c->s, 0);
    enum status st = may_restart ? statement(c) : ST_CONFLICT;
    if (st != ST_CONFLICT) return st;
    txn_statement(c->s);
    st = take_snapshot(c);
    return st == ST_OK ? statement(c) : st;
}

static enum status read_twice(struct client *c)
{
    enum status st = below(c, 2) ? read_keys(c) : read_range(c);
    if (st != ST_OK) return st;
    return below(c, 2) ? read_keys(c) : read_range(c);
}

static void run_list_transaction(struct client *c)
{
    bool writes = below(c, 4) != 0;
    enum status st = ST_OK;
    begin_recording(c);
    txn_begin(c->s, (struct txn_options){.isolation = c->all->isolation});
    for (unsigned steps = 2 + below(c, STEPS_MAX - 1); steps != 0 && st == ST_OK; steps--) {
        uint32_t key = draw_key(c);
        txn_statement(c->s);
        if (c->all->isolation == TXN_READ_COMMITTED && steps % 3 == 0) { /* the read finds its own snapshot */
            st = below(c, 2) == 0 ? run_restartably(c, read_twice) : below(c, 3) != 0 ? read_range(c) : read_keys(c);
            continue;
        }
        if (below(c, 2) == 0) txn_scope_snapshot(c->s, c->all->tables, TABLES);
        st = take_snapshot(c);
        if (st != ST_OK) break;
        if (writes && (steps == 1 || below(c, 3) == 0) && !has_appended(c, key)) st = append(c, key);
        else st = below(c, 2) ? read_keys(c) : read_range(c);
    }
    end_recording(c, commit_or_abort(c, st));
}

/* ---- lists, by ops of the key-value model ---- */

static void add_sub_op(struct buf *multi, uint16_t opcode, struct buf *body)
{
    kv_build_multi_op(multi, opcode, opcode == KV_GET ? OP_READ : 0, buf_view(body));
    buf_clear(body);
}

/* A MULTI that reads some keys of one table, and appends to some of them. With one key it is a plain write of its partition. */
static void run_multi(struct client *c)
{
    uint32_t keys[3], first = draw_key(c);
    bool appends[3], in_transaction = below(c, 3) == 0;
    unsigned count = 1 + below(c, 3), ops = 0;
    struct buf multi = {0}, body = {0}, result = {0};
    for (unsigned i = 0; i < count; i++) {
        keys[i] = key_index(first / EPOCHS / LETTERS, (first / EPOCHS + 2 * i) % LETTERS, first % EPOCHS);
        appends[i] = below(c, 2) == 0;
        ops += 1 + appends[i];
    }
    begin_recording(c);
    kv_build_multi(&multi, NULL, 0, ops);
    for (unsigned i = 0; i < count; i++) {
        struct key_text k = text_of(keys[i]);
        kv_build_key(&body, bytes_of(k.text, KEY_BYTES));
        add_sub_op(&multi, KV_GET, &body);
        if (!appends[i]) continue;
        buf_put_lp(&body, bytes_of(k.text, KEY_BYTES));
        buf_put_u64(&body, KV_STRING_MAX);
        buf_put_u32(&body, c->txn);
        add_sub_op(&multi, KV_APPEND, &body);
    }
    if (in_transaction) txn_begin(c->s, (struct txn_options){0});
    enum status st = data_run(c->s, table_of(c, first), KV_MULTI, 0, buf_view(&multi), &result, &c->err);
    struct reader in = reader_of(buf_view(&result));
    struct result value;
    bool answered = st == ST_OK && result_next(&in, &value) && value.tag == 'a';
    if (in_transaction) st = commit_or_abort(c, st);
    for (unsigned i = 0; i < count && answered && st == ST_OK; i++) { /* without a commit its reads promise nothing */
        result_next(&in, &value);
        record(c, keys[i], value.tag == 'b' ? value.bytes : (struct bytes){0}, appends[i]);
        if (appends[i]) result_skip(&in);
    }
    end_recording(c, st);
    buf_deinit(&multi);
    buf_deinit(&body);
    buf_deinit(&result);
}

/* A plain GET, outside any transaction. */
static void run_get(struct client *c)
{
    uint32_t key = draw_key(c);
    struct key_text k = text_of(key);
    struct buf result = {0};
    struct result value;
    begin_recording(c);
    enum status st = data_run(c->s, table_of(c, key), KV_GET, OP_READ, bytes_of(k.text, KEY_BYTES), &result, &c->err);
    struct reader in = reader_of(buf_view(&result));
    if (st == ST_OK && result_next(&in, &value))
        record(c, key, value.tag == 'b' ? value.bytes : (struct bytes){0}, false);
    end_recording(c, st);
    buf_deinit(&result);
}

/* ---- the bank ---- */

struct account {
    uint32_t table;
    char key[2];
    uint8_t balance;
    struct buf notes; /* what a wide account has between its balance and its seal */
};

/* Every other wide account is a tuple (base/tuple.h), so that its notes are stored apart. Its stamp has its balance, and its two fields
 * are its notes and its seal. Any other account begins with its balance, which is not 0. */
static uint8_t balance_of(struct bytes value) { return value.p[0] != 0 ? value.p[0] : value.p[1]; }

static void put_tuple_before_seal(uint8_t balance, struct bytes notes, struct buf *out)
{
    buf_put_u8(out, 0);
    buf_put_u32(out, balance);
    buf_put_varint(out, 2);
    buf_put_varint(out, notes.n << 2 | 2);
    buf_put_bytes(out, notes);
    buf_put_u8(out, 1 << 2);
}

static struct bytes notes_of_tuple(struct bytes value)
{
    struct reader in = reader_of(value);
    reader_bytes(&in, 1 + sizeof(uint32_t) + 1);
    return reader_bytes(&in, reader_varint(&in) >> 2);
}

/* Checks the seal of a wide account. */
static struct bytes notes_of(struct client *c, struct bytes value)
{
    if (!c->all->has_wide_accounts) return BYTES_LIT("");
    if (value.n > SEAL_BYTES &&
        get_u64(value.p + value.n - SEAL_BYTES) == hash64(bytes_of(value.p, value.n - SEAL_BYTES), 0))
        return value.p[0] == 0 ? notes_of_tuple(value) : bytes_of(value.p + 1, value.n - 1 - SEAL_BYTES);
    find(c->all, "an account has bytes that nobody wrote");
    return BYTES_LIT("");
}

/* Mostly changes a few bytes, so that the account is patched. Now and then it changes so many that the account is stored whole. */
static void put_changed_notes(struct client *c, struct bytes notes, struct buf *out)
{
    unsigned most = below(c, 16) == 0 ? WIDE_BYTES / 4 : 40, at = below(c, (unsigned)notes.n + 1);
    unsigned removed = below(c, MIN(most, (unsigned)notes.n - at) + 1), added = removed;
    if (below(c, 4) == 0) added = below(c, notes.n < WIDE_BYTES ? 2 * most : most / 2);
    if (notes.n != 0) buf_put(out, notes.p, at);
    for (added = notes.n != 0 ? added : WIDE_BYTES; added != 0; added--) buf_put_u8(out, (uint8_t)below(c, 256));
    if (notes.n != 0) buf_put(out, notes.p + at + removed, notes.n - at - removed);
}

static enum status lock_account(struct client *c, unsigned number, struct account *out)
{
    struct data_value v;
    *out = (struct account){c->all->tables[number / LETTERS], {(char)('a' + number % LETTERS), '$'}};
    struct bytes name = bytes_of(out->key, sizeof out->key);
    enum status st = data_get(c->s, out->table, &name, 1, DATA_EXCLUSIVE, 0, &v, &c->err);
    if (st == ST_OK && v.found) out->balance = balance_of(v.value);
    if (st == ST_OK && v.found) buf_put_bytes(&out->notes, notes_of(c, v.value));
    return st;
}

static enum status store_account(struct client *c, const struct account *a)
{
    struct bytes name = bytes_of(a->key, sizeof a->key);
    if (a->balance == 0) return data_delete(c->s, a->table, name, &c->err);
    struct buf value = {0}, notes = {0};
    bool is_wide = c->all->has_wide_accounts;
    if (is_wide) put_changed_notes(c, buf_view(&a->notes), &notes);
    if (is_wide && a->key[0] % 2 == 0) {
        put_tuple_before_seal(a->balance, buf_view(&notes), &value);
    } else {
        buf_put_u8(&value, a->balance);
        buf_put_bytes(&value, buf_view(&notes));
    }
    if (is_wide) buf_put_u64(&value, hash64(buf_view(&value), 0));
    buf_deinit(&notes);
    enum status st = data_put(c->s, a->table, name, buf_view(&value), &c->err);
    buf_deinit(&value);
    return st;
}

static void run_transfer(struct client *c)
{
    struct account from = {0}, to = {0};
    unsigned first = below(c, TABLES * LETTERS),
             second = (first + 1 + below(c, TABLES * LETTERS - 1)) % (TABLES * LETTERS);
    txn_begin(c->s, (struct txn_options){.isolation = c->all->isolation});
    enum status st = lock_account(c, first, &from);
    if (st == ST_OK) st = lock_account(c, second, &to);
    if (st == ST_OK) {
        uint8_t amount = below(c, 3) == 0 ? from.balance : (uint8_t)below(c, from.balance + 1u);
        from.balance -= amount;
        to.balance += amount;
        st = store_account(c, &from);
    }
    if (st == ST_OK) st = store_account(c, &to);
    buf_deinit(&from.notes);
    buf_deinit(&to.notes);
    st = commit_or_abort(c, st);
    note_status(c, st);
    c->all->counters.transfers += st == ST_OK;
}

/* Every account gives its money to the next. */
static void run_rotation(struct client *c)
{
    struct account accounts[TABLES * LETTERS] = {0};
    enum status st = ST_OK;
    txn_begin(c->s, (struct txn_options){.isolation = c->all->isolation});
    for (unsigned i = 0; i < TABLES * LETTERS && st == ST_OK; i++) st = lock_account(c, i, &accounts[i]);
    for (unsigned i = 0; i < TABLES * LETTERS && st == ST_OK; i++) {
        struct account next = accounts[(i + 1) % (TABLES * LETTERS)];
        next.balance = accounts[i].balance;
        st = store_account(c, &next);
    }
    for (unsigned i = 0; i < TABLES * LETTERS; i++) buf_deinit(&accounts[i].notes);
    st = commit_or_abort(c, st);
    note_status(c, st);
    c->all->counters.transfers += st == ST_OK;
}

static void add_balance(struct client *c, void *total, const struct data_row *row)
{
    if (row->key.n != 2) return;
    *(unsigned *)total += balance_of(row->value);
    notes_of(c, row->value);
}

static enum status run_audit(struct client *c)
{
    unsigned total = 0;
    txn_begin(c->s, (struct txn_options){.isolation = c->all->isolation});
    enum status st = take_snapshot(c);
    for (unsigned table = 0; table < TABLES && st == ST_OK; table++)
        st = scan(c, c->all->tables[table], (struct data_range){0}, below(c, 2) ? DATA_REVERSE : 0, 20, add_balance,
                  &total);
    st = commit_or_abort(c, st);
    note_status(c, st);
    if (st == ST_OK && total != TOTAL) find(c->all, "an audit found another total than the bank has");
    c->all->counters.audits += st == ST_OK;
    return st;
}

/* Reads the accounts a few at a time, from any of them on. It may scan one table first. */
static enum status add_up_accounts(struct client *c)
{
    unsigned total = 0, first_table = below(c, TABLES), first_letter = below(c, LETTERS), count = 1 + below(c, 3);
    _Static_assert(LETTERS % 6 == 0, "any count divides it");
    unsigned done = below(c, 2) * LETTERS;
    if (done != 0) {
        struct data_cursor *cursor = data_scan(c->s, c->all->tables[first_table], (struct data_range){0}, 0, 20);
        enum status st = drain(c, cursor, add_balance, &total);
        if (st != ST_OK) return st;
    }
    for (; done < TABLES * LETTERS; done += count) {
        char keys[3][2];
        struct bytes names[3];
        struct data_value values[3];
        for (unsigned i = 0; i < count; i++) {
            keys[i][0] = (char)('a' + (first_letter + done + i) % LETTERS);
            keys[i][1] = '$';
            names[i] = bytes_of(keys[i], sizeof keys[i]);
        }
        uint32_t table = c->all->tables[(first_table + done / LETTERS) % TABLES];
        enum status st = data_get(c->s, table, names, count, DATA_NO_LOCK, 0, values, &c->err);
        if (st != ST_OK) return st;
        for (unsigned i = 0; i < count; i++) total += values[i].found ? balance_of(values[i].value) : 0;
    }
    if (total != TOTAL) find(c->all, "a statement found another total than the bank has");
    return ST_OK;
}

static void run_restartable_audit(struct client *c)
{
    txn_begin(c->s, (struct txn_options){TXN_READ_COMMITTED});
    note_status(c, commit_or_abort(c, run_restartably(c, add_up_accounts)));
}

static enum status open_bank(struct data_session *s, void *ctx, struct error *err)
{
    struct client *c = ctx;
    struct bytes marker = BYTES_LIT("~");
    struct data_value v;
    enum status st = data_get(s, c->all->tables[0], &marker, 1, DATA_EXCLUSIVE, 0, &v, err);
    if (st != ST_OK || v.found) return st;
    for (unsigned i = 0; i < TABLES * LETTERS && st == ST_OK; i++)
        st = store_account(c, &(struct account){c->all->tables[i / LETTERS],
                                                {(char)('a' + i % LETTERS), '$'},
                                                TOTAL / (TABLES * LETTERS)});
    return st == ST_OK ? data_put(s, c->all->tables[0], marker, marker, err) : st;
}

/* ---- counters that a lock on something else guards ---- */

static enum status lock_guard(struct client *c, unsigned counter)
{
    struct bytes key = counter == 0 ? BYTES_LIT("a!g") : BYTES_LIT("f!g");
    struct data_value ignored;
    if (counter == 2)
        return data_lock_range(c->s, c->all->tables[1], (struct data_range){BYTES_LIT("c!"), BYTES_LIT("c#")}, 0,
                               &c->err);
    return data_get(c->s, c->all->tables[0], &key, 1, DATA_UPDATE, 0, &ignored, &c->err);
}

static void run_guarded_increment(struct client *c)
{
    unsigned counter = epoch_now(c->all) / 8 %
                       COUNTERS; /* all clients want the same, so a lost lock is taken at once */
    uint32_t table = c->all->tables[counter % TABLES], value = 0;
    uint8_t name[] = {'e', '!', (uint8_t)('0' + counter)}, raised[4];
    struct bytes key = bytes_of(name, sizeof name);
    struct data_value old;
    txn_begin(c->s, (struct txn_options){0});
    uint64_t savepoint = txn_savepoint(c->s);
    enum status st = lock_guard(c, counter);
    if (st == ST_OK && below(c, 4) == 0) { /* the lock outlasts the rollback */
        st = data_put(c->s, table, key, BYTES_LIT("void"), &c->err);
        txn_rollback_to(c->s, savepoint);
    }
    if (st == ST_OK) st = data_get(c->s, table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &old, &c->err);
    if (st == ST_OK && old.found) value = get_u32(old.value.p);
    if (value >= TXNS_MAX) find(c->all, "a counter has a value that nobody committed");
    if (st == ST_OK && below(c, 2) == 0) st = data_sleep(c->s, below(c, 2500) * NS_PER_MS, &c->err);
    if (st == ST_OK && below(c, 2) == 0) st = lock_guard(c, counter); /* this must not make up for a loss */
    put_u32(raised, value + 1);
    if (st == ST_OK) st = data_put(c->s, table, key, bytes_of(raised, sizeof raised), &c->err);
    st = commit_or_abort(c, st);
    note_status(c, st);
    if (st != ST_OK || value >= TXNS_MAX) return;
    if (c->all->raised_from[counter][value])
        find(c->all, "two transactions under one lock raised a counter from the same value");
    c->all->raised_from[counter][value] = true;
}

/* ---- clients ---- */

static bool set_up(struct client *c)
{
    struct sim_transactions *all = c->all;
    enum status st = data_internal_table(c->s, "first", &all->tables[0], &c->err);
    if (st == ST_OK) st = data_internal_table(c->s, "second", &all->tables[1], &c->err);
    if (st == ST_OK && !all->bank_open) st = txn_run(c->s, TXN_READ_COMMITTED, open_bank, c, &c->err);
    all->bank_open = all->bank_open || st == ST_OK;
    return st == ST_OK;
}

static void run_one(struct client *c)
{
    unsigned drawn = below(c, 108);
    if (drawn >= 102) run_restartable_audit(c);
    else if (drawn >= 100) run_rotation(c);
    else if (drawn < 55) run_list_transaction(c);
    else if (drawn < 70) run_multi(c);
    else if (drawn < 80) run_get(c);
    else if (drawn < 96) run_transfer(c);
    else run_audit(c);
}

static void run_client(struct crew *crew, void (*run)(struct client *c))
{
    struct sim_transactions *all = crew->all;
    struct data *data = crew->data;
    while (!all->finishing && !data_stopping(data) && all->txn_count < TXNS_MAX) {
        /* A new session each time: its token must not be what keeps reads fresh. */
        struct client c = {.all = all, .s = data_session_open(data, PRINCIPAL_NODE)};
        data_set_deadline(c.s, 10 * NS_PER_S);
        if (set_up(&c) && all->txn_count < TXNS_MAX) run(&c);
        data_set_deadline(c.s, 0);
        data_sleep(c.s, below(&c, 40) * NS_PER_MS, &c.err);
        data_session_close(c.s);
    }
    crew->running--;
}

static void client_main(void *crew) { run_client(crew, run_one); }
/* These hold their locks for long, and so are clients of their own. */
static void guarded_client_main(void *crew) { run_client(crew, run_guarded_increment); }

static void start_crew(void *ctx)
{
    struct crew *crew = ctx;
    unsigned count = MAX(1, CLIENTS / crew->all->cluster->options.nodes);
    for (; crew->running <= count && !data_stopping(crew->data); crew->running++)
        data_spawn(crew->data, crew->running == count ? guarded_client_main : client_main, crew);
}

static void keep_final_list(struct client *c, void *table, const struct data_row *row)
{
    struct sim_transactions *all = c->all;
    uint32_t key = key_of_row(*(unsigned *)table, row);
    if (key == KEYS) return;
    ASSERT(all->final_bytes + row->value.n <= 4 * OPS_MAX);
    all->final_lists[key] = bytes_of(memcpy(all->final_text + all->final_bytes, row->value.p, row->value.n),
                                     row->value.n);
    all->final_bytes += row->value.n;
}

static void auditor_main(void *ctx)
{
    struct crew *crew = ctx;
    struct client c = {.all = crew->all, .s = data_session_open(crew->data, PRINCIPAL_NODE)};
    data_set_deadline(c.s, 10 * NS_PER_S);
    enum status st = set_up(&c) ? run_audit(&c) : ST_UNAVAILABLE;
    c.all->final_bytes = 0;
    for (unsigned table = 0; table < TABLES && st == ST_OK; table++)
        st = scan(&c, c.all->tables[table], (struct data_range){0}, 0, 0, keep_final_list, &table);
    c.all->audited = st == ST_OK;
    data_session_close(c.s);
    crew->running--;
}

static void start_auditor(void *ctx)
{
    struct crew *crew = ctx;
    if (crew->running != 0 || data_stopping(crew->data)) return;
    crew->running++;
    data_spawn(crew->data, auditor_main, crew);
}

/* ---- the driver ---- */

/* The crew of the server's present start; NULL if it does not run. */
static struct crew *crew_of(struct sim_transactions *all, unsigned i)
{
    const struct sim_server *server = &all->cluster->servers[i];
    struct crew *crew = &all->crews[i];
    if (server->node == NULL || !server->ready || server->stopped || !world_running(server->machine)) return NULL;
    if (crew->all == NULL || crew->started_ns != server->started_ns)
        *crew = (struct crew){.all = all, .started_ns = server->started_ns, .data = server->node->shards[0].data};
    return crew;
}

static void call_crew(struct sim_transactions *all, unsigned i, void (*fn)(void *crew))
{
    world_call(world_loop(all->cluster->servers[i].machine, 0), fn, &all->crews[i]);
}

static void count_stats(struct crew *crew)
{
    struct data_stats now;
    data_stats(crew->data, &now);
    crew->all->counters.two_phase += now.commits_two_phase - crew->counted.commits_two_phase;
    crew->all->counters.recovered += now.recovered - crew->counted.recovered;
    crew->all->counters.follower_reads += now.follower_reads - crew->counted.follower_reads;
    crew->counted = now;
}

/* Later the run's own faults split and merge them. */
static void split_tables(struct sim_transactions *all)
{
    const struct catalog *catalog = cluster_catalog(all->cluster);
    struct catalog_partition p;
    uint64_t ids[PARTITIONS];
    unsigned count = 0;
    uint32_t table = all->tables[all->splits_asked % TABLES];
    if (!all->bank_open || all->splits_asked >= 4 * TABLES * PARTITIONS || catalog == NULL) return;
    for (struct catalog_at at = {0}; count < PARTITIONS && catalog_each_of(catalog, table, &at, &p);)
        ids[count++] = p.id;
    if (count == 0 || count == PARTITIONS || admin_split_middle(all->cluster, ids[rng_below(&all->rng, count)]))
        all->splits_asked++;
}

static void on_tick(void *ctx)
{
    struct sim_transactions *all = ctx;
    if (all->finishing) return;
    for (unsigned i = 0; i < all->cluster->count; i++) {
        struct crew *crew = crew_of(all, i);
        if (crew != NULL) count_stats(crew);
        if (crew != NULL && crew->running == 0) call_crew(all, i, start_crew);
    }
    split_tables(all);
    world_at(all->world, world_now_ns(all->world) + TICK_NS, on_tick, all);
}

struct sim_transactions *sim_transactions_new(struct world *w, struct sim_cluster *cluster,
                                              enum txn_isolation isolation)
{
    struct sim_transactions *all = mem_zalloc(sizeof *all);
    all->world = w;
    all->cluster = cluster;
    all->isolation = isolation;
    all->has_wide_accounts = world_seed(w) % 5 < 2;
    all->began_ns = world_now_ns(w);
    all->txns = mem_alloc(TXNS_MAX * sizeof *all->txns);
    all->ops = mem_alloc(OPS_MAX * sizeof *all->ops);
    all->final_text = mem_alloc(4 * OPS_MAX);
    rng_init(&all->rng, rng_next(world_rng(w)));
    world_at(w, world_now_ns(w) + TICK_NS, on_tick, all);
    return all;
}

void sim_transactions_free(struct sim_transactions *all)
{
    if (all == NULL) return;
    mem_free(all->txns);
    mem_free(all->ops);
    mem_free(all->final_text);
    mem_free(all);
}

static bool clients_ended(struct sim_transactions *all)
{
    for (unsigned i = 0; i < all->cluster->count; i++)
        if (crew_of(all, i) != NULL && all->crews[i].running != 0) return false;
    return true;
}

static bool records_gone(struct sim_transactions *all)
{
    struct replica *r;
    for (unsigned i = 0; i < all->cluster->count; i++) {
        const struct node *node = crew_of(all, i) != NULL ? all->cluster->servers[i].node : NULL;
        for (uint16_t shard = 0; node != NULL && shard < node->shard_count; shard++)
            for (size_t h = 0; h < node->shards[shard].host_count; h++)
                for (size_t at = 0; host_each_replica(node->shards[shard].hosts[h], &at, &r);)
                    if (replica_leads(r) && r->counters.transactions != 0) return false;
    }
    return true;
}

static bool lists_read(struct sim_transactions *all)
{
    unsigned i = (unsigned)rng_below(&all->rng, all->cluster->count);
    if (!all->audited && clients_ended(all) && crew_of(all, i) != NULL) call_crew(all, i, start_auditor);
    return all->audited;
}

static bool run_until(struct sim_transactions *all, bool (*done)(struct sim_transactions *all), uint64_t patience_ns)
{
    for (uint64_t end = world_now_ns(all->world) + patience_ns; !done(all); world_run(all->world, TICK_NS))
        if (world_now_ns(all->world) >= end) return false;
    return true;
}

const char *sim_transactions_end(struct sim_transactions *all)
{
    struct list_verdict verdict;
    all->finishing = true;
    if (!run_until(all, clients_ended, PATIENCE_NS)) return "a transaction did not end after the faults";
    world_run(all->world, 3 * NS_PER_S); /* for commits that are still on their way */
    if (!run_until(all, lists_read, PATIENCE_NS)) return "the lists could not be read after the faults";
    if (all->finding[0] != 0) return all->finding;
    struct list_history history = {all->txns, all->txn_count, all->ops, all->op_count, all->final_lists, KEYS};
    list_history_check(&history, all->isolation, &verdict);
    find(all, verdict.finding);
    if (all->finding[0] != 0) return all->finding;
    all->counters.write_skews += all->isolation == TXN_REPEATABLE_READ && !verdict.serializable;
    return run_until(all, records_gone, PATIENCE_NS) ? NULL : "records of transactions are left after the faults";
}

void sim_transactions_write(const struct sim_transactions *all, FILE *out)
{
    static const char *const outcomes[] = {"unknown", "ok", "failed"};
    for (size_t txn = 0, first = 0; txn < all->txn_count; txn++) {
        const char *comma = "";
        fprintf(out,
                "{\"workload\":\"transactions\",\"transaction\":%zu,\"invoke_ns\":%" PRIu64 ",\"complete_ns\":%" PRIu64
                ",\"outcome\":\"%s\",\"ops\":[",
                txn, all->txns[txn].began_ns, all->txns[txn].ended_ns, outcomes[all->txns[txn].outcome]);
        while (first < all->op_count && all->ops[first].txn < txn) first++;
        for (const struct list_op *op = all->ops + first; op < all->ops + all->op_count; op++) {
            if (op->txn != txn) continue;
            fprintf(out, "%s{\"list\":%u,\"read_length\":%u,\"appends\":%s}", comma, op->key, op->length,
                    op->appends ? "true" : "false");
            comma = ",";
        }
        fputs("]}\n", out);
    }
    for (uint32_t key = 0; key < KEYS; key++) {
        struct bytes list = all->final_lists[key];
        if (list.n == 0) continue;
        fprintf(out, "{\"workload\":\"transactions\",\"list\":%u,\"final\":[", key);
        for (size_t i = 0; i + 4 <= list.n; i += 4) fprintf(out, "%s%u", i != 0 ? "," : "", get_u32(list.p + i));
        fputs("]}\n", out);
    }
}

const struct sim_transactions_counters *sim_transactions_counters(const struct sim_transactions *all)
{
    return &all->counters;
}
