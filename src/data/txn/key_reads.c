/* key_reads.c - see key_reads.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A key is validated by its version, as a row is. Deferred writes take no lock before the commit and conflict with nothing, so below
 * SERIALIZABLE the transaction only remembers what it has read, and adds the check once it writes that key.
 *
 * A listing also relies on the keys that it did not find, and a table that is not ordered has no ranges to validate. So a
 * SERIALIZABLE commit lists the keys again. No other SERIALIZABLE transaction may create a key from then until the decision: those
 * that write keys share a lock on LISTING_KEY, and one that has listed takes it exclusively. These locks are taken in the order of
 * the tables and before those on the written keys, and are confirmed like any other. */
#include "data/txn/key_reads.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "model/kv/kv.h"
#include "model/kv/kv_build.h"
#include "model/txn/txn_read_at.h"

#define LISTING_KEY "\0cairn: listings" /* it is locked, and never written */

enum { REMEMBERED_MAX = 100000, PATTERN_BYTES_MAX = 1 << 20 }; /* of one transaction */

struct key_version {
    uint64_t version; /* 0: it was absent */
    hlc_t read_at;
};

/* A set of keys, in any order. */
struct key_digest {
    uint64_t seed, count, sum;
};

struct listing {
    uint32_t table;
    struct bytes pattern;
    struct key_digest found;
};

struct key_reads {
    struct arena arena;
    struct map versions; /* key_hash → struct key_version. A collision can only cause a conflict */
    struct buf listings; /* struct listing */
    size_t pattern_bytes;
    hlc_t moment; /* of a statement without a snapshot; 0 before its first read */
};

static struct key_reads *reads_of(struct txn *t)
{
    if (t->reads.key_reads == NULL) t->reads.key_reads = mem_zalloc(sizeof *t->reads.key_reads);
    return t->reads.key_reads;
}

void key_reads_next_statement(struct txn *t)
{
    if (t->reads.key_reads != NULL) t->reads.key_reads->moment = 0;
}

void key_reads_free(struct txn *t)
{
    if (t->reads.key_reads == NULL) return;
    arena_deinit(&t->reads.key_reads->arena);
    map_deinit(&t->reads.key_reads->versions);
    buf_deinit(&t->reads.key_reads->listings);
    mem_free(t->reads.key_reads);
}

static uint64_t key_hash(const struct txn *t, uint32_t table, struct bytes key)
{
    return hash64(key, t->owner + table);
}

/* ---- reading ---- */

/* Sends the op to the partition that has a point. The caller deinits the call. */
static enum status call_read_at(struct data_session *s, const struct table_ref *table, const struct point *at,
                                const struct key_op *op, struct call *c, struct error *err)
{
    struct txn *t = s->txn;
    struct txn_address to = table_address(table, at);
    hlc_t read_ts = t->reads.snapshot != 0 ? t->reads.snapshot : reads_of(t)->moment;
    bool uncertain = snapshot_has_gap(t, read_ts, table, (struct data_range){op->key, op->key}) ||
                     (op->opcode == KV_KEYS && snapshot_has_gap(t, read_ts, table, (struct data_range){0}));
    for (;; call_deinit(c)) {
        struct txn_header header = txn_header_for(t, table->id, uncertain ? TXN_FLAG_UNCERTAIN : 0);
        header.above = read_ts != 0 ? read_ts : s->token;
        call_init(c, &to, TXN_OP_READ_AT, header);
        txn_read_at_put(read_ts, op->opcode, op->body, &c->request.body);
        enum status st = data_yield(s, err);
        if (st != ST_OK) return st;
        session_calls_run(s, c, 1);
        if (c->status == ST_OK && c->answer.verdict == VERDICT_BLOCKED) continue;
        if (c->status != ST_OK || c->answer.verdict != VERDICT_OK) return call_error(c, err);
        data_see(s, c->answer.number);
        return t->reads.snapshot != 0 ? snapshot_check_answer(t, c, err) : ST_OK;
    }
}

/* Members of a group commit could all have read the same version, and then all write the key. */
static enum status validate(struct data_session *s, const struct table_ref *table, struct bytes key,
                            struct key_version read, struct error *err)
{
    struct key_checks checks = {.has_version = true, .version = read.version, .read_at = read.read_at};
    txn_keep_own_timestamp(s);
    return MUTATION("read_key_not_validated") ? ST_OK : txn_add_checks(s->txn, table, key, &checks, err);
}

static enum status remember(struct data_session *s, const struct table_ref *table, struct bytes key,
                            struct key_version read, struct error *err)
{
    struct txn *t = s->txn;
    struct key_reads *reads = reads_of(t);
    struct key_version *known = map_get(&reads->versions, key_hash(t, table->id, key));
    if (t->options.as_of != 0) return ST_OK;
    if (t->options.isolation == TXN_SERIALIZABLE || (known == NULL && reads->versions.count == REMEMBERED_MAX))
        return validate(s, table, key, read, err);
    if (known != NULL) *known = read;
    else map_set(&reads->versions, key_hash(t, table->id, key), arena_copy(&reads->arena, &read, sizeof read));
    return ST_OK;
}

/* out_result may be NULL. */
static enum status read_key(struct data_session *s, const struct table_ref *table, const struct key_op *op,
                            struct key_version *out, struct buf *out_result, struct error *err)
{
    struct point at = table_point(table, op->key);
    struct call c;
    enum status st = call_read_at(s, table, &at, op, &c, err);
    if (st == ST_OK) {
        struct reader in = reader_of(c.answer.rest);
        *out = (struct key_version){reader_varint(&in), c.answer.number};
        if (out_result != NULL) buf_put_bytes(out_result, reader_bytes(&in, reader_left(&in)));
        if (in.failed) st = error_set(err, ST_CORRUPT, "a partition's answer is cut short");
    }
    call_deinit(&c);
    return st;
}

enum status txn_read_key(struct data_session *s, const struct key_op *op, struct buf *out_result, struct error *err)
{
    struct txn *t = s->txn;
    struct table_ref table;
    struct key_version read = {0};
    ASSERT(t != NULL && op->opcode != KV_KEYS);
    if (op->key.n > DATA_KEY_MAX) return error_set(err, ST_TOO_LARGE, "a key is longer than %u bytes", DATA_KEY_MAX);
    enum status st = session_table(s, op->table, TABLE_READ, &table, err);
    if (st == ST_OK && t->options.isolation != TXN_READ_COMMITTED) st = txn_need_snapshot(s, &table, err);
    if (st == ST_OK) st = read_key(s, &table, op, &read, out_result, err);
    if (st == ST_OK && reads_of(t)->moment == 0) t->reads.key_reads->moment = read.read_at;
    return txn_end_call(s, false, st == ST_OK ? remember(s, &table, op->key, read, err) : st, err);
}

/* ---- listings ---- */

static void add_to_digest(void *ctx, struct bytes key)
{
    struct key_digest *digest = ctx;
    digest->count++;
    digest->sum += hash64(key, digest->seed);
}

struct lister {
    struct key_digest digest;
    void (*each)(void *ctx, struct bytes key);
    void *ctx;
};

static void pass_key_on(void *ctx, struct bytes key)
{
    struct lister *lister = ctx;
    add_to_digest(&lister->digest, key);
    lister->each(lister->ctx, key);
}

static enum status remember_listing(struct txn *t, struct listing listing, struct error *err)
{
    struct key_reads *reads = reads_of(t);
    size_t count = BUF_COUNT(reads->listings, struct listing);
    for (size_t i = 0; i < count; i++) {
        const struct listing *known = &BUF_ITEMS(reads->listings, struct listing)[i];
        if (known->table == listing.table && bytes_equal(known->pattern, listing.pattern)) return ST_OK;
    }
    if (count == KEY_LISTINGS_MAX || reads->pattern_bytes + listing.pattern.n > PATTERN_BYTES_MAX)
        return error_set(err, ST_TOO_LARGE,
                         "above READ COMMITTED, a transaction can list keys by at most %d patterns, of %d MiB in all",
                         KEY_LISTINGS_MAX, PATTERN_BYTES_MAX >> 20);
    reads->pattern_bytes += listing.pattern.n;
    listing.pattern = bytes_of(arena_copy(&reads->arena, listing.pattern.p, listing.pattern.n), listing.pattern.n);
    buf_put(&reads->listings, &listing, sizeof listing);
    return ST_OK;
}

enum status txn_list_keys(struct data_session *s, uint32_t table_id, struct bytes pattern,
                          void (*each)(void *ctx, struct bytes key), void *ctx, struct error *err)
{
    struct txn *t = s->txn;
    ASSERT(t != NULL && t->reads.snapshot != 0);
    struct lister lister = {{.seed = t->owner}, each, ctx};
    struct table_ref table;
    struct point at, end;
    enum status st = session_table(s, table_id, TABLE_READ, &table, err);
    if (st != ST_OK) return st;
    for (place_all(table.by, &at, &end); st == ST_OK && point_compare(&at, &end) < 0;) {
        struct call c;
        st = call_read_at(s, &table, &at, &(struct key_op){.opcode = KV_KEYS, .body = pattern}, &c, err);
        struct reader in = reader_of(c.answer.rest);
        reader_varint(&in);
        if (st == ST_OK)
            st = keys_take_listing(&table, &at, reader_bytes(&in, reader_left(&in)), pass_key_on, &lister, err);
        at = c.request.seen_hi;
        call_deinit(&c);
    }
    if (st == ST_OK && t->options.as_of == 0)
        st = remember_listing(t, (struct listing){table_id, pattern, lister.digest}, err);
    return txn_end_call(s, false, st, err);
}

/* ---- writing what was read ---- */

static enum status find_listing(struct data_session *s, uint32_t table, struct bytes key, bool *out_found,
                                struct error *err)
{
    const struct buf *listings = &s->txn->reads.key_reads->listings;
    enum status st = ST_OK;
    *out_found = false;
    for (size_t i = 0; st == ST_OK && !*out_found && i < BUF_COUNT(*listings, struct listing); i++) {
        const struct listing *listing = &BUF_ITEMS(*listings, struct listing)[i];
        *out_found = listing->table == table && kv_glob(listing->pattern, key);
        st = data_yield(s, err);
    }
    return st;
}

enum status txn_will_write_key(struct data_session *s, uint32_t table_id, struct bytes key, struct error *err)
{
    struct txn *t = s->txn;
    struct table_ref table;
    if (t->reads.key_reads == NULL) return ST_OK;
    enum status st = txn_table(t, table_id, &table, err);
    if (st != ST_OK) return st;
    const struct key_version *known = map_get(&t->reads.key_reads->versions, key_hash(t, table_id, key));
    if (known != NULL) return validate(s, &table, key, *known, err);
    bool was_listed;
    struct key_version read = {0};
    st = find_listing(s, table_id, key, &was_listed, err);
    if (st != ST_OK || !was_listed) return st;
    st = read_key(s, &table, &(struct key_op){table_id, key, KV_TYPE, key}, &read, NULL, err);
    return st == ST_OK ? validate(s, &table, key, read, err) : st;
}

/* ---- at the commit ---- */

/* The partition would refuse the commit too, but only after several attempts, each of which holds up the key's other writers. */
enum status key_reads_compare_versions(struct txn *t, struct error *err)
{
    if (t->reads.key_reads == NULL || t->key_writes == NULL) return ST_OK;
    struct write_set_iterator *it = write_set_iterate(t->key_writes, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    struct key_state locked, read;
    enum status st = ST_OK;
    for (size_t count = 1; st == ST_OK && (st = write_set_next(it, &locked, err)) == ST_OK; count++) {
        st = write_set_find(t->writes, locked.key, &read, err);
        if (st == ST_OK && read.checks.has_version && locked.checks.has_version &&
            read.checks.version != locked.checks.version)
            st = error_set(err, ST_CONFLICT, "a concurrent transaction changed a key that this one has read");
        if (count % 1024 == 0) fiber_yield();
    }
    write_set_iterator_free(it);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

struct table_lock {
    uint32_t table;
    enum data_lock mode;
};

static void add_lock(struct buf *locks, struct table_lock lock)
{
    for (size_t i = 0; i < BUF_COUNT(*locks, struct table_lock); i++) {
        struct table_lock *known = &BUF_ITEMS(*locks, struct table_lock)[i];
        if (known->table != lock.table) continue;
        known->mode = MAX(known->mode, lock.mode);
        return;
    }
    buf_put(locks, &lock, sizeof lock);
}

static void add_written_table(void *locks, const struct table_ref *table, struct bytes key)
{
    if (!table->internal) add_lock(locks, (struct table_lock){table->id, DATA_SHARE});
}

static int compare_locks(const void *left, const void *right)
{
    const struct table_lock *a = left, *b = right;
    return (a->table > b->table) - (a->table < b->table);
}

static enum status lock_and_list_again(struct data_session *s, struct buf *locks, const struct listing *listings,
                                       size_t count, struct error *err)
{
    struct table_lock *all = BUF_ITEMS(*locks, struct table_lock);
    struct bytes key = BYTES_LIT(LISTING_KEY);
    struct data_value ignored;
    enum status st = ST_OK;
    qsort(all, BUF_COUNT(*locks, struct table_lock), sizeof *all, compare_locks);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(*locks, struct table_lock); i++)
        st = data_get(s, all[i].table, &key, 1, all[i].mode, DATA_LATEST | DATA_KEYS_ONLY, &ignored, err);
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        struct key_digest now = {.seed = listings[i].found.seed};
        st = data_each_key(s, listings[i].table, listings[i].pattern, add_to_digest, &now, err);
        if (st == ST_OK && (now.count != listings[i].found.count || now.sum != listings[i].found.sum))
            st = error_set(err, ST_CONFLICT,
                           "a concurrent transaction added or removed a key that this one has listed");
    }
    return st == ST_NOT_FOUND ? error_set(err, ST_CONFLICT, "a key-value table was dropped or repartitioned") : st;
}

enum status key_reads_validate_listings(struct data_session *s, struct error *err)
{
    struct txn *t = s->txn;
    if (t->options.isolation != TXN_SERIALIZABLE || (!t->written.has_any && deferred_weight(t) == 0)) return ST_OK;
    struct buf locks = {0}, listings = t->reads.key_reads != NULL ? t->reads.key_reads->listings : (struct buf){0};
    size_t count = BUF_COUNT(listings, struct listing);
    deferred_each_key(t, add_written_table, &locks); /* if a table is gone, its writes report that */
    for (size_t i = 0; i < count; i++)
        add_lock(&locks, (struct table_lock){BUF_ITEMS(listings, struct listing)[i].table, DATA_EXCLUSIVE});
    if (locks.n == 0) return ST_OK;
    struct principal principal = s->principal;
    s->principal = PRINCIPAL_NODE; /* grants were checked at the calls, and a writer need not be allowed to read */
    enum status st = lock_and_list_again(s, &locks, BUF_ITEMS(listings, struct listing), count, err);
    s->principal = principal;
    buf_deinit(&locks);
    return st;
}
