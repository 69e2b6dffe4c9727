/* journal.c - keeps a transaction's changes in order, and cuts them into the chunks that its commit stores.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The entries lie in a second write set, under their positions, so they spill and are rolled back as writes are.
 *
 * Why a stream that has just begun misses nothing. The coordinator goes by its node's catalog, which may lag, and a transaction may be
 * older than the hold. So a commit that has no journal for some scope names the epoch of the catalog in which nobody followed it. A
 * partition that has been told of a hold at a later epoch refuses it, and the coordinator looks again with that catalog. It then makes
 * the entries from the write set, which has every write under its sequence number. A commit that its decider has accepted before it was
 * told lies below the hold's position.
 *
 * Members of a shared commit. Streamed commits lie STREAMED_COMMIT_STEP timestamps apart, so the step below a shared commit is free. Each
 * member takes the next part of it, one timestamp for each message that a stream may send. That depends on the journal alone, so a
 * member has the same time for every reader. */
#include "base/cluster_version.h"
#include "base/mutation.h"
#include "data/changes/holds.h"
#include "data/changes/journal_internal.h"
#include "model/catalog/catalog.h"
#include "model/txn/txn_versions.h"

enum {
    CHUNK_BYTES = 64 << 10,
    SIMULATED_CHUNK_BYTES = 400,
    MEMORY_SHARE = 4, /* of what the write set may use */
    KEYS_PER_READ = 128,
    ENTRIES_PER_TURN = 256,
    LSNS_BESIDE_ENTRIES = 3, /* BEGIN, the commit and its end */
    MEMBER_ENTRIES_MAX = 100,
    MEMBER_BYTES_MAX = 64 << 10,
};

/* ---- who follows ---- */

static bool is_followed(struct data *d, uint32_t scope)
{
    const struct catalog *c = data_holds(d);
    struct catalog_hold hold;
    if (d->shard->followed.epoch != c->epoch) {
        d->shard->followed.epoch = c->epoch;
        map_deinit(&d->shard->followed.scopes);
        for (size_t at = 0; catalog_next_hold(c, &at, &hold);)
            if (hold.need == HOLD_NEEDS_VERSIONS && hold.state != HOLD_LOST && hold_names_table(&hold) &&
                strcmp(hold.note, HOLD_NOTE_INDEX_BUILD) != 0)
                map_set(&d->shard->followed.scopes, hold.table, d);
    }
    return map_get(&d->shard->followed.scopes, scope) != NULL;
}

bool journal_is_kept(struct data_session *s, uint32_t scope)
{
    ASSERT(s->txn != NULL);
    struct buf *scopes = &s->txn->journal.scopes;
    for (size_t i = 0; i < BUF_COUNT(*scopes, struct journal_scope); i++)
        if (BUF_ITEMS(*scopes, struct journal_scope)[i].table == scope)
            return BUF_ITEMS(*scopes, struct journal_scope)[i].is_kept;
    struct journal_scope added = {scope, is_followed(s->data, scope)};
    buf_put(scopes, &added, sizeof added);
    return added.is_kept;
}

/* ---- adding ---- */

/* A write has the position of its sequence number, doubled. That leaves one between any two. */
static uint64_t position_of_write(uint64_t sequence) { return 2 * sequence; }

uint64_t journal_position(const struct data_session *s) { return position_of_write(s->txn->sequence) + 1; }

bool journal_entry_get(struct reader *in, struct data_version *out)
{
    uint8_t origin = reader_u8(in);
    out->origin = (enum version_origin)origin;
    out->existed = reader_u8(in) != 0;
    out->exists = reader_u8(in) != 0;
    out->key = reader_lp(in);
    out->detail = reader_lp(in);
    out->before = reader_lp(in);
    out->after = reader_lp(in);
    return !in->failed && origin >= ORIGIN_CHANGE && origin <= ORIGIN_MEMBER &&
           (origin != ORIGIN_MEMBER || out->detail.n == 1);
}

/* In the set, the scope and the table (u32 each) precede an entry. */
static enum status add(struct txn *t, uint32_t scope, enum version_origin origin, const struct journal_entry *entry,
                       struct error *err)
{
    struct journal *j = &t->journal;
    struct data *d = t->data;
    uint8_t order[16];
    if (j->entries == NULL)
        j->entries = write_set_new(&(struct write_set_options){d->env, d->shard->files, d->shard->spill_dir,
                                                               d->shard->options.txn_memory_bytes / MEMORY_SHARE, d,
                                                               &t->written.adds_data});
    t->sequence++;
    put_be64(order, entry->position != 0 ? entry->position : position_of_write(t->sequence));
    put_be64(order + 8, t->sequence);
    buf_put_be32(&j->text, scope);
    buf_put_be32(&j->text, entry->table);
    buf_put_u8(&j->text, (uint8_t)origin);
    buf_put_u8(&j->text, entry->before.p != NULL);
    buf_put_u8(&j->text, entry->after.p != NULL);
    buf_put_lp(&j->text, entry->key);
    buf_put_lp(&j->text, entry->detail);
    buf_put_lp(&j->text, entry->before);
    buf_put_lp(&j->text, entry->after);
    j->is_needless = j->count++ == 0 && entry->is_plain;
    enum status st = write_set_write(j->entries, bytes_of(order, sizeof order), t->sequence,
                                     &(struct key_write){.kind = ITEM_PUT, .value = buf_view(&j->text)}, err);
    buf_clear_keep(&j->text, CHUNK_BYTES);
    return st;
}

enum status journal_add(struct data_session *s, uint32_t scope, const struct journal_entry *entry, struct error *err)
{
    ASSERT(journal_is_kept(s, scope));
    return add(s->txn, scope, ORIGIN_CHANGE, entry, err);
}

void journal_insist(struct data_session *s) { s->txn->journal.is_needless = false; }

enum status journal_add_message(struct data_session *s, uint32_t scope, struct bytes key, struct bytes detail,
                                struct error *err)
{
    struct table_ref table;
    enum status st = session_table(s, scope, TABLE_WRITE, &table, err);
    if (st == ST_OK) st = txn_begin_writing(s->txn, err);
    if (st != ST_OK) return st;
    journal_is_kept(s, scope);
    txn_count_put(s, detail.n);
    s->txn->written.last_put = s->txn->sequence + 1;
    return add(s->txn, scope, ORIGIN_MESSAGE, &(struct journal_entry){scope, key, .detail = detail}, err);
}

enum status journal_remark(struct data_session *s, uint32_t scope, struct bytes key, struct bytes detail,
                           struct error *err)
{
    struct txn *t = s->txn;
    struct table_ref table;
    struct key_state own;
    ASSERT(t->written.has_any);
    enum status st = txn_table(t, scope, &table, err);
    if (st == ST_OK) st = write_set_find(t->writes, txn_key(t, &table, key), &own, err);
    if (st != ST_OK) return st;
    ASSERT(own.sequence != 0);
    return add(t, scope, ORIGIN_REMARK,
               &(struct journal_entry){scope, key, .detail = detail, .position = position_of_write(own.sequence) - 1},
               err);
}

/* ---- shared commits ---- */

void journal_stand_alone(struct data_session *s) { s->txn->journal.stands_alone = true; }

hlc_t journal_member_time(const struct data_version *entry)
{
    ASSERT(entry->origin == ORIGIN_MEMBER);
    return entry->ts % STREAMED_COMMIT_STEP == 0 ? entry->ts - entry->detail.p[0] : entry->ts;
}

struct stored_entry {
    uint32_t scope;
    struct bytes encoded;
    struct data_version version;
};

static struct stored_entry decode_stored(struct bytes stored)
{
    struct reader in = reader_of(stored);
    struct stored_entry entry = {reader_be32(&in)};
    entry.version.table = reader_be32(&in);
    entry.encoded = bytes_of(in.p, reader_left(&in));
    bool decoded = journal_entry_get(&in, &entry.version);
    ASSERT(decoded);
    return entry;
}

/* Whether it keeps that scope's journal; with 0, any scope's. */
static bool keeps(const struct journal *j, uint32_t scope)
{
    const struct journal_scope *scopes = BUF_ITEMS(j->scopes, struct journal_scope);
    for (size_t i = 0; i < BUF_COUNT(j->scopes, struct journal_scope); i++)
        if (scopes[i].is_kept && (scope == 0 || scopes[i].table == scope)) return true;
    return false;
}

/* Calls `each` for the entries of a journal that has not spilled, until it returns false. Returns whether it never did. */
static bool all_entries(const struct journal *j, bool (*each)(void *ctx, const struct stored_entry *entry), void *ctx)
{
    struct key_state state;
    bool all = true;
    if (j->entries == NULL) return true;
    struct write_set_iterator *it = write_set_iterate(j->entries, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    while (all && write_set_next(it, &state, NULL) == ST_OK) {
        if (state.write.kind == 0) continue;
        struct stored_entry entry = decode_stored(state.write.value);
        all = each(ctx, &entry);
    }
    write_set_iterator_free(it);
    return all;
}

static bool weigh_entry(void *ctx, const struct stored_entry *entry)
{
    size_t *bytes = ctx;
    *bytes += entry->encoded.n;
    return *bytes <= MEMBER_BYTES_MAX &&
           (entry->version.origin == ORIGIN_CHANGE || entry->version.origin == ORIGIN_REMARK);
}

bool journal_may_be_shared(struct txn *t, unsigned *out_lsns)
{
    const struct journal *j = &t->journal;
    bool is_kept = keeps(j, 0);
    if (j->count > MEMBER_ENTRIES_MAX || (j->entries != NULL && write_set_spilled_bytes(j->entries) != 0)) return false;
    if (is_kept && (j->stands_alone || !gate_has_feature(t->data->gate, FEATURE_SHARED_COMMITS))) return false;
    *out_lsns = is_kept ? (unsigned)j->count + LSNS_BESIDE_ENTRIES : 0;
    return all_entries(j, weigh_entry, &(size_t){0});
}

bool journal_has_room(const struct txn *group, unsigned lsns)
{
    return group->journal.member_lsns + lsns <= STREAMED_COMMIT_STEP;
}

struct member_copy {
    struct txn *group;
    const struct journal *from;
    uint32_t table; /* of the last entry; 0: none */
};

static struct bytes value_if(bool exists, struct bytes value)
{
    return !exists ? (struct bytes){0} : value.p != NULL ? value : BYTES_LIT("");
}

/* A reader gets only the entries of its own tables, so each table has the member's beginning. */
static bool copy_entry(void *ctx, const struct stored_entry *stored)
{
    struct member_copy *copy = ctx;
    const struct data_version *v = &stored->version;
    uint8_t below = (uint8_t)(STREAMED_COMMIT_STEP - copy->group->journal.member_lsns);
    struct journal_entry beginning = {v->table, v->key, .detail = bytes_of(&below, 1)};
    struct journal_entry entry = {v->table, v->key, value_if(v->existed, v->before), value_if(v->exists, v->after),
                                  v->detail};
    if (!keeps(copy->from, stored->scope)) return true;
    bool begins = v->table != copy->table && !MUTATION("journal_joins_members");
    copy->table = v->table;
    return (!begins || add(copy->group, stored->scope, ORIGIN_MEMBER, &beginning, NULL) == ST_OK) &&
           add(copy->group, stored->scope, v->origin, &entry, NULL) == ST_OK;
}

bool journal_add_member(struct data_session *group, struct txn *member, unsigned lsns)
{
    const struct journal_scope *scopes = BUF_ITEMS(member->journal.scopes, struct journal_scope);
    struct journal *j = &group->txn->journal;
    ASSERT(journal_has_room(group->txn, lsns));
    for (size_t i = 0; i < BUF_COUNT(member->journal.scopes, struct journal_scope); i++)
        if (journal_is_kept(group, scopes[i].table) != scopes[i].is_kept) return false;
    j->member_lsns += lsns;
    j->stands_alone = j->stands_alone || member->journal.stands_alone;
    return all_entries(&member->journal, copy_entry, &(struct member_copy){group->txn, &member->journal});
}

/* ---- a stream that has begun during the transaction ---- */

struct recollection {
    struct data_session *session, *outside; /* the second does not see the transaction's writes */
    uint32_t scope, table;
    struct buf keys; /* of the write set (lp each), whose committed values have yet to be read */
    size_t key_count;
    struct buf after;
};

static struct bytes without_prefix(struct bytes key)
{
    return bytes_of(key.p + TXN_KEY_PREFIX, key.n - TXN_KEY_PREFIX);
}

/* Goes back through the writes of one key. */
static enum status recollect_key(struct recollection *r, struct bytes key, const struct data_value *committed,
                                 struct error *err)
{
    struct txn *t = r->session->txn;
    struct key_state state;
    enum status st = write_set_find(t->writes, key, &state, err);
    while (st == ST_OK && state.write.kind != 0) {
        struct journal_entry entry = {r->table, without_prefix(key), .position = position_of_write(state.sequence)};
        bool existed = committed->found && !state.write.must_be_absent;
        buf_clear(&r->after);
        if (state.write.kind == ITEM_PUT) buf_put_bytes(&r->after, state.write.value);
        entry.after = value_if(state.write.kind != ITEM_DELETE, buf_view(&r->after));
        st = write_set_find_as_of(t->writes, key, state.sequence - 1, &state, err);
        entry.before = state.write.kind != 0 ? value_if(state.write.kind != ITEM_DELETE, state.write.value)
                                             : value_if(existed, committed->value);
        if (st == ST_OK && (entry.before.p != NULL || entry.after.p != NULL))
            st = add(t, r->scope, ORIGIN_WRITE, &entry, err);
        if (st == ST_OK) st = data_yield(r->session, err);
    }
    return st;
}

/* The models lock or validate the rows that they change, so these values still hold if the commit succeeds. */
static enum status recollect_batch(struct recollection *r, struct error *err)
{
    struct bytes keys[KEYS_PER_READ] = {0};
    struct data_value found[KEYS_PER_READ];
    struct reader in = reader_of(buf_view(&r->keys)), again = in;
    if (r->key_count == 0) return ST_OK;
    for (size_t i = 0; i < r->key_count; i++) keys[i] = without_prefix(reader_lp(&in));
    enum status st = data_get(r->outside, r->table, keys, r->key_count, DATA_NO_LOCK, DATA_LATEST, found, err);
    for (size_t i = 0; st == ST_OK && i < r->key_count; i++) st = recollect_key(r, reader_lp(&again), &found[i], err);
    buf_clear(&r->keys);
    r->key_count = 0;
    return st;
}

static bool is_in_scope(struct data *d, uint32_t scope, uint32_t table_id)
{
    const struct catalog_table *table = gate_table(d->gate, table_id);
    return table != NULL && catalog_hold_covers(data_holds(d), &(struct catalog_hold){.table = scope}, table);
}

static enum status recollect(struct data_session *s, uint32_t scope, struct error *err)
{
    if (s->txn->writes == NULL) return ST_OK;
    struct recollection r = {s, data_session_open(s->data, PRINCIPAL_NODE), scope};
    struct write_set_iterator *it = write_set_iterate(s->txn->writes, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    enum status st = ST_OK, next = ST_OK;
    for (struct key_state state; st == ST_OK && (next = write_set_next(it, &state, err)) == ST_OK;) {
        uint32_t table = get_be32(state.key.p);
        st = table != r.table || r.key_count == KEYS_PER_READ ? recollect_batch(&r, err) : data_yield(s, err);
        r.table = table;
        if (state.write.kind == 0 || !is_in_scope(s->data, scope, table)) continue;
        buf_put_lp(&r.keys, state.key);
        r.key_count++;
    }
    if (st == ST_OK) st = next == ST_NOT_FOUND ? recollect_batch(&r, err) : next;
    write_set_iterator_free(it);
    data_session_close(r.outside);
    buf_deinit(&r.keys);
    buf_deinit(&r.after);
    return st;
}

/* ---- committing ---- */

enum status journal_seal(struct data_session *s, uint64_t epoch, struct error *err)
{
    struct journal *j = &s->txn->journal;
    if (j->scopes.n == 0) return ST_OK;
    enum status st = epoch != 0 ? catalog_await_epoch(s, epoch, err) : ST_OK;
    epoch = data_holds(s->data)->epoch;
    j->unfollowed_at = 0;
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(j->scopes, struct journal_scope); i++) {
        struct journal_scope *scope = &BUF_ITEMS(j->scopes, struct journal_scope)[i];
        if (!scope->is_kept && is_followed(s->data, scope->table) && !MUTATION("journal_ignores_new_stream")) {
            if (s->txn->commit.group != NULL)
                return error_set(err, ST_CONFLICT,
                                 "a stream has begun, and is to get each transaction of the group by itself");
            scope->is_kept = true;
            st = recollect(s, scope->table, err);
        }
        if (scope->is_kept) j->has_readers = true;
        else j->unfollowed_at = epoch;
    }
    return st;
}

void journal_fill_header(const struct txn *t, struct txn_header *header)
{
    const struct journal *j = &t->journal;
    if (!j->has_readers && j->unfollowed_at == 0 && !j->stands_alone) return;
    header->flags |= TXN_FLAG_STREAMS | (j->has_readers && !j->is_needless ? TXN_FLAG_JOURNALED : 0);
    header->unfollowed_at = j->unfollowed_at;
    header->changes = j->member_lsns != 0 ? STREAMED_COMMIT_STEP : j->has_readers ? j->count : 0;
    if (j->stands_alone) header->changes = MAX(header->changes, 1);
}

struct cutting {
    journal_item_taker take;
    void *ctx;
    size_t chunk_bytes;
    uint32_t table;
    uint64_t number;
    struct buf key, chunk; /* the chunk is empty between two */
};

static enum status end_chunk(struct cutting *c, enum chunk_end end, struct error *err)
{
    if (c->chunk.n == 0) return ST_OK;
    if (c->number > UINT32_MAX) return error_set(err, ST_TOO_LARGE, "a transaction has too many changes for a stream");
    c->chunk.p[0] = (uint8_t)end;
    uint64_t number = MUTATION("journal_chunks_swapped") ? c->number ^ 1 : c->number;
    enum status st = c->take(c->ctx, c->table,
                             (struct txn_item){ITEM_JOURNAL, buf_view(&c->key), buf_view(&c->chunk), number}, err);
    c->number++;
    buf_clear(&c->chunk);
    return st;
}

/* Only an entry that is larger than a chunk is divided. */
static enum status cut_entry(struct cutting *c, uint32_t table, struct bytes key, struct bytes entry, struct error *err)
{
    enum status st = table != c->table || c->chunk.n + entry.n > c->chunk_bytes ? end_chunk(c, CHUNK_ENDS, err) : ST_OK;
    if (c->chunk.n == 0) {
        c->table = table;
        buf_clear(&c->key);
        buf_put_bytes(&c->key, key);
    }
    for (struct reader in = reader_of(entry); st == ST_OK && reader_left(&in) != 0;) {
        if (c->chunk.n == 0) buf_put_u8(&c->chunk, CHUNK_ENDS);
        buf_put_bytes(&c->chunk, reader_bytes(&in, MIN(reader_left(&in), c->chunk_bytes)));
        if (reader_left(&in) != 0) st = end_chunk(c, CHUNK_CONTINUES, err);
    }
    return st;
}

static enum status cut_stored(struct data_session *s, struct cutting *c, struct bytes stored, struct error *err)
{
    struct stored_entry entry = decode_stored(stored);
    /* A message may be all that takes the commit to a partition that knows of a new stream. */
    if (entry.version.origin != ORIGIN_MESSAGE && !journal_is_kept(s, entry.scope)) return ST_OK;
    return cut_entry(c, entry.version.table, entry.version.key, entry.encoded, err);
}

enum status journal_each_item(struct data_session *s, journal_item_taker take, void *ctx, struct error *err)
{
    const struct journal *j = &s->txn->journal;
    if (j->entries == NULL || j->is_needless) return ST_OK;
    struct cutting c = {take, ctx, s->data->env->simulated ? SIMULATED_CHUNK_BYTES : CHUNK_BYTES};
    struct write_set_iterator *it = write_set_iterate(j->entries, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    struct key_state state;
    enum status st = ST_OK, next = ST_OK;
    for (size_t count = 1; st == ST_OK && (next = write_set_next(it, &state, err)) == ST_OK; count++) {
        if (state.write.kind != 0) st = cut_stored(s, &c, state.write.value, err);
        if (st == ST_OK && count % ENTRIES_PER_TURN == 0) st = data_yield(s, err);
    }
    if (st == ST_OK) st = next == ST_NOT_FOUND ? end_chunk(&c, CHUNK_ENDS, err) : next;
    write_set_iterator_free(it);
    buf_deinit(&c.key);
    buf_deinit(&c.chunk);
    return st;
}
