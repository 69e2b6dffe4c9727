/* clones.c - lets a branch share its rows on a standby, as it does on the primary.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The archive has all rows of a clone, and it alone says what the table must hold. The step that creates the table compares them with a
 * relative here. It clones the ranges in which both have exactly the same rows, reads them back, and writes the rest in its transaction.
 *
 * Clones take no part in that transaction, and a table whose clone has failed can only be dropped. So the step first commits a *claim*: the
 * progress as it was, with the new tables listed as retired. Then one of two commits follows, as both validate the claim:
 *
 *   the step's       gives the tables their pairs. All clones have been sealed by then, so none can arrive later
 *   a revocation     changes nothing. Whoever finds the claim commits it, and then drops the tables, also before a promotion
 *
 * So a table that has a pair got its clones from the runner that gave it the pair, and no other table with rows outlasts standby_drop_retired.
 * The seed does likewise with the clones of its backup. */
#include <inttypes.h>

#include "backup/standby/standby_internal.h"
#include "base/buf_array.h"
#include "base/cluster_version.h"
#include "base/diag.h"
#include "base/hash.h"
#include "base/mutation.h"
#include "data/bulk/key_changes.h"
#include "data/bulk/range_clone.h"
#include "data/bulk/table_copy.h"
#include "model/catalog/catalog_family.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/schema.h"

enum {
    RELATIVES_MAX = 64,
    SAMPLES_MAX = 128,
    SAMPLE_BYTES_MAX = 32 << 10,
    RANGE_BYTES_MIN = 32 << 10, /* of its rows; a shorter range has hardly a whole block */
    SIMULATED_RANGE_BYTES_MIN = 200,
    RANGES_BYTES_MAX = 4 << 20,
    ERASURES_BYTES_MAX = 16 << 10, /* each row is compared with all of them */
    COPY_MEMORY_BYTES = 8 << 20,
};

/* A runner of an earlier version would take a claimed table for empty. */
bool standby_may_clone(const struct standby *s) { return gate_has_feature(s->gate, FEATURE_STANDBY_CLONES); }

/* ---- relatives ---- */

uint64_t standby_copy_begins(const struct standby *s, const struct inventory_table *source)
{
    hlc_t moment = source->definition.extra[TABLE_EXTRA_COPIED_AT];
    bool is_new = moment != 0 && definition_is_internal(&source->definition) &&
                  copied_table_of(&s->tables, source->id) == 0;
    return is_new ? second_with(moment + 1) : 0;
}

/* The family's first table comes first, and then the newest ones. Returns how many there are. */
static size_t list_relatives(const struct standby *s, const struct inventory_table *source, uint32_t out[RELATIVES_MAX])
{
    const struct inventory *before = &s->tables.inventory;
    uint32_t family = clone_family(&source->definition, source->id);
    size_t count = 0;
    if (standby_copy_begins(s, source) == 0 || family == CLONE_FAMILY_UNKNOWN || family == source->id ||
        source->definition.by.kind != ORDERED)
        return 0;
    for (int wants_first = 1; wants_first >= 0; wants_first--)
        for (size_t i = before->table_count; i-- != 0 && count < RELATIVES_MAX;) {
            const struct inventory_table *other = &before->tables[i];
            if (clone_family(&other->definition, other->id) != family || (other->id == family) != wants_first) continue;
            uint32_t id = copied_table_of(&s->tables, other->id);
            const struct catalog_table *own = id != 0 ? gate_table(s->gate, id) : NULL;
            if (own != NULL && definition_is_internal(&own->is) && own->is.by.kind == ORDERED) out[count++] = id;
        }
    return count;
}

uint32_t standby_relative_of(const struct standby *s, const struct inventory_table *source)
{
    uint32_t relatives[RELATIVES_MAX];
    return list_relatives(s, source, relatives) != 0 ? relatives[0] : 0;
}

bool standby_has_older_relative(const struct inventory *inventory, const struct inventory_table *source)
{
    uint32_t family = clone_family(&source->definition, source->id);
    if (family == CLONE_FAMILY_UNKNOWN || family == source->id || source->definition.by.kind != ORDERED) return false;
    for (const struct inventory_table *other = inventory->tables; other < source; other++)
        if (clone_family(&other->definition, other->id) == family) return true;
    return false;
}

/* Random rows, by which the relatives are told apart. */
struct samples {
    struct buf keys[SAMPLES_MAX];
    uint64_t hashes[SAMPLES_MAX]; /* of their values */
    size_t count;
    uint64_t rows;
};

/* Reservoir sampling, with the key's hash as its random number. */
static enum status take_sample(void *ctx, struct bytes key, const struct bytes *string, struct error *err)
{
    struct samples *s = ctx;
    if (string == NULL || key.n + string->n > SAMPLE_BYTES_MAX) return ST_OK;
    s->rows++;
    uint64_t at = s->count < SAMPLES_MAX ? s->count++ : hash64(key, 0) % s->rows;
    if (at >= SAMPLES_MAX) return ST_OK;
    buf_clear(&s->keys[at]);
    buf_put_bytes(&s->keys[at], key);
    s->hashes[at] = hash64(*string, 0);
    return ST_OK;
}

static enum status count_matches(struct data_session *reader, uint32_t relative, const struct samples *samples,
                                 size_t *out, struct error *err)
{
    struct bytes keys[SAMPLES_MAX];
    struct data_value values[SAMPLES_MAX];
    for (size_t i = 0; i < samples->count; i++) keys[i] = buf_view(&samples->keys[i]);
    enum status st = data_get(reader, relative, keys, samples->count, DATA_NO_LOCK, DATA_LATEST, values, err);
    *out = 0;
    for (size_t i = 0; st == ST_OK && i < samples->count; i++)
        *out += values[i].found && hash64(values[i].value, 0) == samples->hashes[i];
    return st;
}

/* The archive does not name a clone's parent, which may also have been rewritten or dropped since. */
static enum status choose_relative(struct standby *s, const struct inventory_table *source, uint32_t table,
                                   struct key_changes *changes, uint32_t *out)
{
    uint32_t relatives[RELATIVES_MAX];
    size_t count = list_relatives(s, source, relatives), most = 0, matches;
    *out = count != 0 ? relatives[0] : 0;
    if (count <= 1) return ST_OK;
    struct samples samples = {0};
    struct data_session *reader = data_session_fork(s->session);
    enum status st = key_changes_each(changes, table, take_sample, &samples, &s->err);
    for (size_t i = 0; st == ST_OK && i < count && most < samples.count; i++) {
        st = count_matches(reader, relatives[i], &samples, &matches, &s->err);
        if (matches > most) *out = relatives[i];
        most = MAX(most, matches);
    }
    data_session_close(reader);
    for (size_t i = 0; i < SAMPLES_MAX; i++) buf_deinit(&samples.keys[i]);
    return st;
}

/* ---- the claim ---- */

static bool is_colocated_with_any(const struct catalog *catalog, const struct catalog_table *table,
                                  const struct map *ids)
{
    if (table->is.colocated[0] == 0) return false;
    for (const struct catalog_table *base = catalog->tables; base < table; base++)
        if (map_get(ids, base->id) != NULL && definition_project(&base->is) == definition_project(&table->is) &&
            strcmp(base->is.name, table->is.colocated) == 0)
            return true;
    return false;
}

/* Commits the progress as it is. The tables of the set are retired, each after those that are colocated with it. */
static enum status commit_retired(struct standby *s, const struct map *ids)
{
    const struct catalog *catalog = gate_catalog(s->gate);
    struct copied_tables same = copied_tables_copy(&s->tables);
    struct map paired = {0};
    for (size_t i = 0; i < BUF_COUNT(same.pairs, struct table_pair); i++)
        map_set(&paired, BUF_ITEMS(same.pairs, struct table_pair)[i].own, s);
    buf_clear(&same.retired);
    for (size_t i = catalog->table_count; i-- != 0;) {
        const struct catalog_table *table = &catalog->tables[i];
        bool is_paired = map_get(&paired, table->id) != NULL;
        ASSERT(!is_paired || map_get(ids, table->id) == NULL);
        if (map_get(ids, table->id) != NULL || (!is_paired && is_colocated_with_any(catalog, table, ids)))
            buf_put(&same.retired, &table->id, sizeof table->id);
    }
    map_deinit(&paired);
    txn_begin(s->session, (struct txn_options){0});
    enum status st = standby_commit(s, (struct progress){.reached = s->progress.reached}, &same);
    copied_tables_deinit(&same);
    return st;
}

static bool has_pair(const struct copied_tables *tables, uint32_t own)
{
    for (size_t i = 0; i < BUF_COUNT(tables->pairs, struct table_pair); i++)
        if (BUF_ITEMS(tables->pairs, struct table_pair)[i].own == own) return true;
    return false;
}

enum status standby_claim_clones(struct standby *s, const struct copied_tables *next, uint64_t second,
                                 struct buf *out_indexes)
{
    struct map ids = {0};
    ASSERT(!s->may_have_claim); /* so the tables without a pair are empty */
    for (size_t i = 0; i < next->inventory.table_count; i++) {
        const struct inventory_table *source = &next->inventory.tables[i];
        uint32_t id = standby_relative_of(s, source) != 0 ? copied_table_of(next, source->id) : 0;
        const struct catalog_table *own = id != 0 ? gate_table(s->gate, id) : NULL;
        /* An attempt at a shorter step may have created it. Its feed would then seem to have what it lacks. */
        if (own == NULL || own->is.extra[TABLE_EXTRA_COPIED_AT] < second_begins(second) || !catalog_is_branch(own) ||
            has_pair(&s->tables, id))
            continue;
        map_set(&ids, id, s);
        buf_put(out_indexes, &i, sizeof i);
    }
    enum status st = ST_OK;
    if (ids.count != 0 && !MUTATION("standby_clones_unclaimed")) {
        st = commit_retired(s, &ids);
        s->may_have_claim = true;
    }
    map_deinit(&ids);
    return st;
}

enum status standby_revoke_claim(struct standby *s)
{
    struct map ids = {0};
    bool has_clone = false;
    if (!s->may_have_claim || s->progress.is_promoted) return ST_OK;
    for (size_t i = 0; i < BUF_COUNT(s->tables.retired, uint32_t); i++) {
        const struct catalog_table *table = gate_table(s->gate, BUF_ITEMS(s->tables.retired, uint32_t)[i]);
        if (table != NULL) map_set(&ids, table->id, s);
        has_clone = has_clone || catalog_is_branch(table);
    }
    enum status st = has_clone ? commit_retired(s, &ids) : ST_OK;
    map_deinit(&ids);
    return st;
}

/* ---- reading a table here ---- */

struct row_sum {
    uint64_t bytes, hash;
};

static void add_row(struct row_sum *sum, const struct data_row *row)
{
    sum->bytes += row->key.n + row->value.n;
    sum->hash += hash64(row->value, hash64(row->key, 0));
}

struct row_reader {
    struct data_cursor *cursor;
    const struct data_row *row; /* the next */
    size_t left;                /* of its page, with itself; 0: it has to be fetched */
    bool has_ended;
};

static enum status fetch_row(struct row_reader *in, struct error *err)
{
    if (in->left != 0 || in->has_ended) return ST_OK;
    enum status st = data_next(in->cursor, &in->row, &in->left, err);
    in->has_ended = st == ST_OK && in->left == 0;
    return st;
}

static void pass_row(struct row_reader *in)
{
    in->row++;
    in->left--;
}

/* ---- comparing ---- */

/* The ranges in which the changes give a table exactly the rows that a relative has. */
struct comparison {
    uint32_t relative;
    struct data_session *reader; /* in a transaction at the moment */
    hlc_t moment;
    struct buf ranges; /* as in struct range_clone */
    struct row_sum shared;
    uint64_t all_bytes; /* that the changes give it */

    struct bytes start; /* the keys below it are not compared */
    uint64_t range_bytes_min;
    struct buf erasures;
    struct row_reader theirs;
    struct buf last_key; /* that either side has had */
    struct buf open_lo;  /* of the range that has last_key, if `open` has any bytes */
    struct row_sum open;
};

static void comparison_deinit(struct comparison *c)
{
    if (c->reader != NULL) data_session_close(c->reader);
    struct buf *buffers[] = {&c->ranges, &c->erasures, &c->last_key, &c->open_lo};
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++) buf_deinit(buffers[i]);
}

static void set_last_key(struct comparison *c, struct bytes key)
{
    buf_clear(&c->last_key);
    buf_put_bytes(&c->last_key, key);
}

static void end_range(struct comparison *c)
{
    if (c->open.bytes >= c->range_bytes_min && c->ranges.n < RANGES_BYTES_MAX) {
        buf_put_u8(&c->last_key, 0);
        buf_put_lp(&c->ranges, buf_view(&c->open_lo));
        buf_put_lp(&c->ranges, buf_view(&c->last_key));
        c->shared.bytes += c->open.bytes;
        c->shared.hash += c->open.hash;
    }
    c->open = (struct row_sum){0};
}

static void take_differing_key(struct comparison *c, struct bytes key)
{
    end_range(c);
    set_last_key(c, key);
}

/* A range has to begin at a point, so it begins at the shortest prefix of its first key that lies above the key before. */
static void take_equal_row(struct comparison *c, const struct data_row *row)
{
    size_t same = 0;
    if (c->open.bytes == 0) {
        while (same < MIN(c->last_key.n, row->key.n) && c->last_key.p[same] == row->key.p[same]) same++;
        struct bytes lo = bytes_of(row->key.p, MIN(same + 1, row->key.n));
        buf_clear(&c->open_lo);
        buf_put_bytes(&c->open_lo, bytes_compare(lo, c->start) < 0 ? c->start : lo);
    }
    if (same < POINT_UNIT_MAX) add_row(&c->open, row);
    set_last_key(c, row->key);
}

/* Such a row is erased without history, so each replica of a clone might find another part of them. */
static bool is_to_be_erased(const struct comparison *c, struct bytes key)
{
    for (struct reader in = reader_of(buf_view(&c->erasures)); reader_left(&in) != 0;) {
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
        if (bytes_compare(lo, key) <= 0 && (hi.n == 0 || bytes_compare(key, hi) < 0)) return true;
    }
    return false;
}

static enum status compare_key(void *ctx, struct bytes key, const struct bytes *string, struct error *err)
{
    struct comparison *c = ctx;
    struct row_reader *theirs = &c->theirs;
    enum status st;
    if (bytes_compare(key, c->start) < 0) return ST_OK;
    c->all_bytes += key.n + (string != NULL ? string->n : 0);
    while ((st = fetch_row(theirs, err)) == ST_OK && !theirs->has_ended && bytes_compare(theirs->row->key, key) < 0) {
        if (!MUTATION("standby_clones_surplus_rows")) take_differing_key(c, theirs->row->key);
        pass_row(theirs);
    }
    if (st != ST_OK) return st;
    bool has_key = !theirs->has_ended && bytes_equal(theirs->row->key, key);
    if (has_key && string != NULL && bytes_equal(theirs->row->value, *string) && !is_to_be_erased(c, key))
        take_equal_row(c, theirs->row);
    else take_differing_key(c, key);
    if (has_key) pass_row(theirs);
    return ST_OK;
}

/* Only a step adds notes of erasures, and the claim keeps all others from committing. */
static enum status compare(struct standby *s, uint32_t table, struct key_changes *changes, struct comparison *c)
{
    bool is_simulated = env_loop_env(data_loop(s->data))->simulated;
    c->range_bytes_min = is_simulated ? SIMULATED_RANGE_BYTES_MIN : RANGE_BYTES_MIN;
    c->reader = data_session_fork(s->session);
    enum status st = standby_list_erasures(s, c->reader, c->relative, &c->erasures);
    if (st != ST_OK || c->erasures.n > ERASURES_BYTES_MAX) return st;
    if ((st = txn_begin_at_moment(c->reader, &c->relative, 1, &c->moment, &s->err)) != ST_OK) return st;
    c->theirs.cursor = data_scan(c->reader, c->relative, (struct data_range){c->start}, DATA_BACKGROUND, 0);
    st = key_changes_each(changes, table, compare_key, c, &s->err);
    end_range(c);
    data_cursor_close(c->theirs.cursor);
    return st;
}

/* ---- cloning ---- */

static enum status check_rows(struct data_session *session, uint32_t table, struct row_sum expected, struct error *err)
{
    struct data_range all = {0};
    struct row_reader in = {data_scan(session, table, all, DATA_BACKGROUND, 0)};
    struct row_sum found = {0};
    enum status st;
    for (; (st = fetch_row(&in, err)) == ST_OK && !in.has_ended; pass_row(&in)) add_row(&found, in.row);
    data_cursor_close(in.cursor);
    if (st != ST_OK || (found.bytes == expected.bytes && found.hash == expected.hash)) return st;
    return error_set(err, ST_CORRUPT, "the cloned rows differ from those of the archive");
}

static enum status clone_ranges(struct standby *s, uint32_t table, const struct comparison *c)
{
    struct buf list = {0};
    struct reader first = reader_of(buf_view(&c->ranges));
    for (struct reader in = first; reader_left(&in) != 0;) {
        struct data_range range = {reader_lp(&in)};
        range.hi = reader_lp(&in);
        buf_put(&list, &range, sizeof range);
    }
    struct range_copy rows = {
        c->relative, c->moment, {table, COPY_MEMORY_BYTES}, {reader_lp(&first)}, range_copy_only_listed, &list};
    struct data_session *session = data_session_fork(s->session);
    data_see(session, c->moment + 1);
    enum status st = data_clone_rows(session, &(struct range_clone){rows, buf_view(&c->ranges), c->reader}, s->session,
                                     &s->err);
    if (st == ST_OK && !MUTATION("standby_clones_surplus_rows")) st = check_rows(session, table, c->shared, &s->err);
    data_see(s->session, data_token(session));
    data_session_close(session);
    buf_deinit(&list);
    return st;
}

enum status standby_clone_rows(struct standby *s, const struct inventory_table *source, uint32_t table,
                               struct key_changes *changes)
{
    struct comparison c = {0};
    uint8_t after_definitions[sizeof(uint32_t)];
    ASSERT(s->may_have_claim || MUTATION("standby_clones_unclaimed")); /* standby invariant 7 */
    /* A database's definitions are written by the transaction, so no earlier snapshot leads to the rows. */
    put_be32(after_definitions, OID_FIRST_USER);
    if (database_has_table_name(source->definition.name))
        c.start = bytes_of(after_definitions, sizeof after_definitions);
    enum status st = choose_relative(s, source, table, changes, &c.relative);
    if (st == ST_OK && c.relative != 0) st = compare(s, table, changes, &c);
    if (st == ST_OK && c.ranges.n != 0) st = clone_ranges(s, table, &c);
    if (st == ST_OK && c.ranges.n != 0) {
        key_changes_leave_out(changes, table, buf_view(&c.ranges));
        diag(DIAG_INFO, "standby.cloned table=%s bytes=%" PRIu64 " of=%" PRIu64, source->definition.name,
             c.shared.bytes, c.all_bytes);
    }
    comparison_deinit(&c);
    return st;
}
