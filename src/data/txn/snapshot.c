/* snapshot.c - chooses the timestamp of a snapshot, without trusting any clock.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A snapshot must hold every commit that was acknowledged before it was asked for. Above READ COMMITTED it must also hold none
 * that begins after it was taken, so leaders are raised to it. There are five ways to ask for such a time:
 *
 * 1. A round to all nodes (rounds.c). It is enough if the nodes that answer include a member of every majority.
 * 2. If they do not, the partitions of the tables that may have a majority are asked too. What that leaves out is a gap. A read
 *    in a gap fails with ST_CONFLICT rather than pass over a newer version, which may have been acknowledged in time.
 * 3. Every partition of the tables is asked, and must answer. That serves for users' tables, which keep no history, and at
 *    READ COMMITTED for a table of one partition, where it is cheapest.
 * 4. Only the partitions are asked that a READ COMMITTED statement expects to read, if they have homes or are buckets of
 *    a table group (regional.c).
 * 5. The caller has named all tables that it may read, and those have few partitions in a large cluster. Their leaders are asked
 *    (leader_times.c), and other tables are gaps.
 *
 * The commit of a transaction in several partitions has its decider's timestamp, and the others learn that only after the
 * client has. So a partition that answers is still a gap if it has a prepared record whose decider did not answer.
 *
 * Without the raising, a leader with a slow clock could put a commit into the snapshot that followed one which a faster
 * leader had stamped above it. The first round carries the coordinator's time, so a second is needed only if some node
 * was ahead of that. The third way asks twice above READ COMMITTED. The second is also taken if this node's catalog
 * lags while a node is missing.
 *
 * A READ COMMITTED statement that only reads one key, or one range in one partition, asks nobody. The partition reads
 * at its own time, and later pages of the range use that time. Nor does a statement whose first read takes its snapshot (first_read.c).
 *
 * A round waits up to 1.5 seconds for a silent node that is not known to be down, and at READ COMMITTED 100 ms if the
 * others are enough. For a node that has none of the caller's tables it then waits 20 ms. Later rounds do not wait for that node until it answers again. If it was leading and could not be
 * advanced, a read that it answers is a conflict. */
#include "data/txn/snapshot.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/txn/first_read.h"
#include "data/txn/leader_times.h"
#include "data/txn/regional_internal.h"
#include "data/txn/rounds.h"
#include "model/catalog/catalog.h"
#include "model/txn/txn_directory.h"
#include "replica/txn/node_time.h"

#define FUTURE_MS 1000u          /* how far as_of may be ahead of this node's clock */
#define SURVEY_NS (2 * NS_PER_S) /* for a partition's answer in the second way: enough for an election */

/* What a snapshot does not vouch for. The transaction keeps it, as its cursors outlive their statement. */
struct snapshot_doubts {
    struct snapshot_doubts *earlier;
    hlc_t snapshot;
    bool surveyed;       /* other tables than these are gaps as a whole */
    bool is_tentative;   /* its statement starts again after a conflict in a gap: see first_read.c */
    struct buf tables;   /* uint32_t */
    struct buf gaps;     /* struct stretch_of_table */
    struct buf unraised; /* uint64_t: nodes that may have been leading, and did not confirm that they stamp above it */
};

/* ---- doubts ---- */

static void doubts_deinit(struct snapshot_doubts *doubts)
{
    buf_deinit(&doubts->tables);
    buf_deinit(&doubts->gaps);
    buf_deinit(&doubts->unraised);
}

void snapshot_forget_doubts(struct txn *t, hlc_t below)
{
    for (struct snapshot_doubts **at = &t->reads.doubts, *doubts; (doubts = *at) != NULL;) {
        if (doubts->snapshot >= below) {
            at = &doubts->earlier;
            continue;
        }
        *at = doubts->earlier;
        doubts_deinit(doubts);
        mem_free(doubts);
    }
}

void snapshot_forget_unused_doubts(struct txn *t)
{
    hlc_t suspended = t->reads.suspended_snapshot != 0 ? t->reads.suspended_snapshot : UINT64_MAX;
    if (t->reads.doubts != NULL) snapshot_forget_doubts(t, MIN(cursors_oldest_snapshot(t, 0), suspended));
}

/* Of the transaction's present snapshot; or NULL. */
static struct snapshot_doubts *current_doubts(const struct txn *t)
{
    struct snapshot_doubts *doubts = t->reads.doubts;
    while (doubts != NULL && doubts->snapshot != t->reads.snapshot) doubts = doubts->earlier;
    return doubts;
}

bool txn_snapshot_is_tentative(const struct data_session *s)
{
    const struct snapshot_doubts *doubts = s->txn != NULL ? current_doubts(s->txn) : NULL;
    return doubts != NULL && doubts->is_tentative;
}

bool snapshot_is_all_gap(const struct txn *t)
{
    const struct snapshot_doubts *doubts = current_doubts(t);
    return doubts != NULL && doubts->is_tentative && doubts->tables.n == 0;
}

void snapshot_move_back(struct txn *t, hlc_t time)
{
    hlc_t from = t->reads.snapshot;
    ASSERT(snapshot_is_all_gap(t) && time != 0 && time <= from);
    current_doubts(t)->snapshot = time;
    t->reads.snapshot = time;
    cursors_move_snapshot(t, from);
}

static bool tables_have(const struct buf *tables, uint32_t table)
{
    for (size_t i = 0; i < BUF_COUNT(*tables, uint32_t); i++)
        if (BUF_ITEMS(*tables, uint32_t)[i] == table) return true;
    return false;
}

static bool has_gap(const struct snapshot_doubts *doubts, uint32_t table, const struct point *first,
                    const struct point *end, bool with_end)
{
    for (size_t i = 0; i < BUF_COUNT(doubts->gaps, struct stretch_of_table); i++) {
        const struct stretch_of_table *gap = &BUF_ITEMS(doubts->gaps, struct stretch_of_table)[i];
        if (gap->table == table && point_compare(&gap->lo, end) < (with_end ? 1 : 0) &&
            point_compare(first, &gap->hi) < 0)
            return true;
    }
    return doubts->surveyed && !tables_have(&doubts->tables, table);
}

bool snapshot_has_gap(const struct txn *t, hlc_t snapshot, const struct table_ref *table, struct data_range keys)
{
    if (t->reads.doubts == NULL || MUTATION("snapshot_skips_a_range")) return false;
    struct point first, end;
    bool with_end = bytes_equal(keys.lo, keys.hi) || keys.hi.n > POINT_UNIT_MAX;
    place_all(table->by, &first, &end);
    first = table_point(table, keys.lo);
    if (keys.hi.n != 0) end = table_point(table, keys.hi);
    for (const struct snapshot_doubts *doubts = t->reads.doubts; doubts != NULL; doubts = doubts->earlier)
        if (doubts->snapshot == snapshot && has_gap(doubts, table->id, &first, &end, with_end)) return true;
    return false;
}

bool snapshot_lacks_partitions(const struct txn *t)
{
    for (const struct snapshot_doubts *doubts = t->reads.doubts; doubts != NULL; doubts = doubts->earlier)
        if (doubts->gaps.n != 0 || doubts->unraised.n != 0) return true;
    return false;
}

bool snapshot_missed_leaders(const struct txn *t)
{
    return t->reads.doubts != NULL && t->reads.doubts->unraised.n != 0;
}

enum status snapshot_check_answer(const struct txn *t, const struct call *c, struct error *err)
{
    const struct receipt *got = &c->request.consistency.got;
    if (t->reads.doubts == NULL || got->follower || !nodes_have(&t->reads.doubts->unraised, got->node_id)) return ST_OK;
    return error_set(err, ST_CONFLICT, "node %llu did not answer when this transaction took its snapshot",
                     (unsigned long long)got->node_id);
}

/* ---- asking the partitions that can answer ---- */

struct prepared {
    struct stretch_of_table in;
    struct txn_address decider;
};

struct survey {
    struct data_session *session;
    struct snapshot_doubts *doubts;
    hlc_t time;
    struct buf prepared; /* struct prepared */
};

static bool lacks_majority(const struct gate_partition *p, const struct buf *missed)
{
    unsigned count = 0;
    for (size_t i = 0; i < p->replica_count; i++) count += nodes_have(missed, p->replica_nodes[i]);
    return 2 * count >= p->replica_count;
}

static void note_prepared(struct survey *survey, struct stretch_of_table in, struct bytes records)
{
    struct txn_record record;
    for (struct reader all = reader_of(records); txn_record_get(&all, &record);) {
        struct prepared prepared = {.in = in};
        struct reader decider = reader_of(record.decider);
        if (record.state == RECORD_PREPARED && txn_address_get(&decider, &prepared.decider))
            buf_put(&survey->prepared, &prepared, sizeof prepared);
    }
}

/* Sends TXN_OP_RECORDS or TXN_OP_TIME to the stretches. Those that give no answer become gaps, and are taken off the list. */
static enum status survey_stretches(struct survey *survey, uint16_t opcode, struct buf *stretches, struct error *err)
{
    struct data_session *s = survey->session;
    struct buf left = *stretches;
    enum status st = ST_OK;
    *stretches = (struct buf){0};
    while (left.n != 0 && (st = session_check(s, err)) == ST_OK) {
        struct stretch_of_table *asked = BUF_ITEMS(left, struct stretch_of_table);
        size_t count = BUF_COUNT(left, struct stretch_of_table), kept = 0;
        struct call *calls = mem_alloc(count * sizeof *calls);
        for (size_t i = 0; i < count; i++) {
            struct table_ref table;
            enum status known = txn_table(s->txn, asked[i].table, &table, NULL);
            ASSERT(known == ST_OK);
            struct txn_address to = table_address(&table, &asked[i].lo);
            call_init(&calls[i], &to, opcode, (struct txn_header){.owner = 1});
            calls[i].request.timeout_ns = SURVEY_NS;
        }
        calls_run(s->data, calls, count);
        for (size_t i = 0; i < count; i++) {
            const struct call *c = &calls[i];
            struct stretch_of_table part = asked[i];
            bool answered = c->status == ST_OK && c->answer.verdict == VERDICT_OK &&
                            point_compare(&c->request.seen_hi, &part.lo) > 0;
            if (answered && point_compare(&c->request.seen_hi, &part.hi) < 0) { /* it has been split */
                asked[kept++] = (struct stretch_of_table){part.table, c->request.seen_hi, part.hi};
                part.hi = c->request.seen_hi;
            }
            buf_put(answered ? stretches : &survey->doubts->gaps, &part, sizeof part);
            if (answered && opcode == TXN_OP_TIME) survey->time = MAX(survey->time, c->answer.number);
            else if (answered) note_prepared(survey, part, c->answer.rest);
            call_deinit(&calls[i]);
        }
        left.n = kept * sizeof *asked;
        mem_free(calls);
    }
    buf_deinit(&left);
    return st;
}

/* The records are read first. A commit that was acknowledged earlier and has no prepared record then is in the partition's time. */
static enum status survey_tables(struct survey *survey, const uint32_t *tables, size_t count, const struct buf *missed,
                                 struct error *err)
{
    struct snapshot_doubts *doubts = survey->doubts;
    struct buf stretches = {0}, undecided = {0};
    doubts->surveyed = true;
    for (size_t i = 0; i < count; i++) {
        struct gate_map map;
        gate_map(survey->session->data->gate, tables[i], &map);
        if (map.partition_count != 0) buf_put(&doubts->tables, &tables[i], sizeof tables[i]);
        for (const struct gate_partition *p = map.partitions; p < map.partitions + map.partition_count; p++)
            buf_put(lacks_majority(p, missed) ? &doubts->gaps : &stretches,
                    &(struct stretch_of_table){tables[i], p->lo, p->hi}, sizeof(struct stretch_of_table));
    }
    enum status st = survey_stretches(survey, TXN_OP_RECORDS, &stretches, err);
    if (st == ST_OK) st = survey_stretches(survey, TXN_OP_TIME, &stretches, err);
    for (size_t i = 0; i < BUF_COUNT(survey->prepared, struct prepared); i++) {
        const struct prepared *p = &BUF_ITEMS(survey->prepared, struct prepared)[i];
        /* TXN_OP_TIME has waited for those that are decided in another table. */
        if (p->decider.table == p->in.table && has_gap(doubts, p->decider.table, &p->decider.at, &p->decider.at, true))
            buf_put(&undecided, &p->in, sizeof p->in);
    }
    buf_put_bytes(&doubts->gaps, buf_view(&undecided));
    buf_deinit(&undecided);
    buf_deinit(&stretches);
    buf_deinit(&survey->prepared);
    return st;
}

/* ---- asking the nodes ---- */

static const struct buf *scope_of(const struct txn *t) { return t->reads.scope.n != 0 ? &t->reads.scope : NULL; }

static bool may_lead(struct data *d, uint64_t node_id, const uint32_t *tables, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct gate_map map;
        gate_map(d->gate, tables[i], &map);
        for (const struct gate_partition *p = map.partitions; p < map.partitions + map.partition_count; p++) {
            if (p->leader_node == node_id) return true;
            for (size_t r = 0; p->leader_node == 0 && r < p->replica_count; r++)
                if (p->replica_nodes[r] == node_id) return true;
        }
    }
    return false;
}

/* A leader whose clock is behind would stamp commits below the snapshot until it is first read. The transaction would see such a
 * commit, and miss one that a leader with a faster clock had acknowledged before it. */
static enum status raise_nodes(struct data_session *s, const uint32_t *tables, size_t count,
                               struct snapshot_doubts *doubts, struct error *err)
{
    struct buf missed = {0};
    enum status st = round_raise(s, doubts->snapshot, scope_of(s->txn), &missed, err);
    for (const uint64_t *id = BUF_ITEMS(missed, uint64_t); st == ST_OK && missed.n != 0; id++, missed.n -= sizeof *id)
        if (may_lead(s->data, *id, tables, count)) buf_put(&doubts->unraised, id, sizeof *id);
    buf_deinit(&missed);
    return st;
}

/* Takes over the doubts of a new snapshot, and forgets those that no cursor needs. */
static void keep_doubts(struct txn *t, struct snapshot_doubts *doubts, bool taken)
{
    snapshot_forget_unused_doubts(t);
    doubts->earlier = t->reads.doubts;
    if (taken && (doubts->surveyed || doubts->unraised.n != 0)) t->reads.doubts = mem_copy(doubts, sizeof *doubts);
    else doubts_deinit(doubts);
}

static enum status ask_expected(struct data_session *s, hlc_t *out, struct error *err)
{
    struct regional_snapshot found;
    enum status st = regional_snapshot(s, &found, err);
    *out = found.time;
    keep_doubts(
        s->txn,
        &(struct snapshot_doubts){.snapshot = found.time, .surveyed = true, .tables = found.tables, .gaps = found.gaps},
        st == ST_OK);
    return st;
}

static enum status ask_nodes(struct data_session *s, const uint32_t *tables, size_t count, hlc_t *out,
                             struct error *err)
{
    struct txn *t = s->txn;
    struct snapshot_doubts doubts = {0};
    struct survey survey = {.session = s, .doubts = &doubts};
    struct round round;
    bool raises = t->options.isolation != TXN_READ_COMMITTED;
    enum status st = round_ask(s, !raises, scope_of(t), &round, err);
    if (st == ST_OK && !round.covers_all) st = survey_tables(&survey, tables, count, &round.missed, err);
    *out = doubts.snapshot = MAX(round.time, survey.time);
    if (t->reads.scope.n != 0) { /* which has these tables too */
        tables = BUF_ITEMS(t->reads.scope, uint32_t);
        count = BUF_COUNT(t->reads.scope, uint32_t);
    }
    if (st == ST_OK && raises) st = raise_nodes(s, tables, count, &doubts, err);
    buf_deinit(&round.missed);
    keep_doubts(t, &doubts, st == ST_OK);
    return st;
}

static bool shares_node_time(const struct data_session *s)
{
    const struct buf *tables = &s->txn->tables;
    bool uses_internal = false;
    for (size_t i = 0; i < BUF_COUNT(*tables, struct table_ref) && !uses_internal; i++)
        uses_internal = BUF_ITEMS(*tables, struct table_ref)[i].internal;
    return uses_internal && !MUTATION("commits_of_a_node_not_ordered");
}

/* Before and after a commit, at any level. So it is stamped above all that this node has acknowledged or logged, without a message. */
void snapshot_share_time(struct data_session *s)
{
    if (shares_node_time(s)) data_see(s, node_time_raise(s->data->shard->options.time, s->token));
}

/* A snapshot that has asked all nodes does this too. With it, the timestamps of SERIALIZABLE transactions are in the order of real time, so no
 * snapshot can hold one of them without those that ended before it began. */
enum status snapshot_order_commit(struct data_session *s, struct error *err)
{
    const struct txn *t = s->txn;
    struct round round;
    if (t->options.isolation != TXN_SERIALIZABLE || (t->reads.snapshot != 0 && !t->reads.asked_only_scope) ||
        MUTATION("serializable_commit_not_ordered"))
        return ST_OK;
    enum status st = round_ask(s, true, &(struct buf){0}, &round, err);
    data_see(s, round.time);
    buf_deinit(&round.missed);
    return st;
}

/* ---- asking every partition ---- */

struct leader_times {
    hlc_t earliest, latest;
    size_t count;
};

static void note_time(void *ctx, const struct txn_answer *answer)
{
    struct leader_times *times = ctx;
    times->earliest = times->count++ == 0 ? answer->number : MIN(times->earliest, answer->number);
    times->latest = MAX(times->latest, answer->number);
}

static enum status ask_leaders(struct data_session *s, const uint32_t *tables, size_t count, hlc_t above,
                               struct leader_times *times, struct error *err)
{
    enum status st = ST_OK;
    for (size_t i = 0; i < count && st == ST_OK; i++) {
        struct table_ref table;
        st = txn_table(s->txn, tables[i], &table, err);
        if (st == ST_OK) st = call_each_partition_above(s, &table, TXN_OP_TIME, above, note_time, times, err);
    }
    return st;
}

static enum status ask_partitions(struct data_session *s, const uint32_t *tables, size_t count, hlc_t *out,
                                  struct error *err)
{
    struct leader_times times = {.latest = s->token}, ignored = {0};
    enum status st = ask_leaders(s, tables, count, 0, &times, err);
    bool some_lag = times.count > 1 && times.earliest < times.latest && !MUTATION("txn_leaders_not_raised");
    if (st == ST_OK && some_lag && s->txn->options.isolation != TXN_READ_COMMITTED) /* as raise_nodes */
        st = ask_leaders(s, tables, count, times.latest, &ignored, err);
    *out = times.latest;
    return st;
}

/* ---- taking it ---- */

bool table_is_one_partition(struct data *d, uint32_t table)
{
    struct gate_map map;
    gate_map(d->gate, table, &map);
    return map.partition_count == 1;
}

static void adopt(struct data_session *s, hlc_t time)
{
    s->txn->reads.snapshot = time;
    data_see(s, time);
    cursors_move_snapshot(s->txn, 0);
}

/* A statement that may restart has not said which tables it reads. Any other has, so it needs no gaps. */
void snapshot_set(struct data_session *s, hlc_t time, const uint32_t *tables, size_t count)
{
    struct txn *t = s->txn;
    struct snapshot_doubts doubts = {.snapshot = time};
    doubts.surveyed = doubts.is_tentative = t->reads.may_restart && !MUTATION("tentative_snapshot_has_no_gaps");
    if (doubts.surveyed && count != 0) buf_put(&doubts.tables, tables, count * sizeof *tables);
    keep_doubts(t, &doubts, true);
    adopt(s, time);
}

void txn_scope_snapshot(struct data_session *s, const uint32_t *tables, size_t count)
{
    buf_clear(&s->txn->reads.scope);
    buf_put(&s->txn->reads.scope, tables, count * sizeof *tables);
}

void txn_scope_keys_with_history(struct data_session *s)
{
    struct data *d = s->data;
    const struct catalog *catalog = gate_catalog(d->gate);
    if (d->keys_with_history.epoch != catalog->epoch) {
        d->keys_with_history.epoch = catalog->epoch;
        buf_clear(&d->keys_with_history.ids);
        for (const struct catalog_table *t = catalog->tables; t < catalog->tables + catalog->table_count; t++)
            if (t->is.retention_ms != 0 && !definition_is_internal(&t->is) &&
                definition_project(&t->is) == d->project && catalog_table_is_own(t) && !catalog_table_is_dropped(t) &&
                data_has_transactions(d, t->id))
                buf_put(&d->keys_with_history.ids, &t->id, sizeof t->id);
    }
    buf_put_bytes(&s->txn->reads.scope, buf_view(&d->keys_with_history.ids));
}

/* False if the nodes have to be asked after all. */
static bool ask_scope(struct data_session *s, const uint32_t *tables, size_t count)
{
    struct txn *t = s->txn;
    struct buf *scope = &t->reads.scope;
    if (scope->n == 0) return false;
    for (size_t i = 0; i < count; i++)
        if (!tables_have(scope, tables[i])) buf_put(scope, &tables[i], sizeof tables[i]);
    hlc_t time = leader_times_ask(s, BUF_ITEMS(*scope, uint32_t), BUF_COUNT(*scope, uint32_t),
                                  t->options.isolation != TXN_READ_COMMITTED);
    if (time == 0) return false;
    struct snapshot_doubts doubts = {.snapshot = time, .surveyed = true, .tables = *scope};
    *scope = (struct buf){0};
    t->reads.asked_only_scope = true;
    keep_doubts(t, &doubts, true);
    adopt(s, time);
    return true;
}

static enum status ask(struct data_session *s, const uint32_t *tables, size_t count, bool are_internal,
                       struct error *err)
{
    bool is_regional = regional_may_snapshot(s, tables, count);
    bool has_one_leader = s->txn->options.isolation == TXN_READ_COMMITTED && count == 1 &&
                          table_is_one_partition(s->data, tables[0]);
    hlc_t time;
    enum status st;
    if (!is_regional && (!are_internal || has_one_leader)) {
        if ((st = ask_partitions(s, tables, count, &time, err)) == ST_OK) snapshot_set(s, time, tables, count);
        return st;
    }
    if (!is_regional && ask_scope(s, tables, count)) return ST_OK;
    st = is_regional ? ask_expected(s, &time, err) : ask_nodes(s, tables, count, &time, err);
    if (st == ST_OK) adopt(s, time);
    return st;
}

enum status txn_snapshot(struct data_session *s, const uint32_t *tables, size_t count, struct error *err)
{
    struct txn *t = s->txn;
    ASSERT(t != NULL);
    if (t->options.as_of > s->token && hlc_ms(t->options.as_of) > env_wall_ms(s->data->env) + FUTURE_MS)
        return error_set(err, ST_INVALID, "the time to read at is in the future");
    bool are_internal = true;
    for (size_t i = 0; i < count; i++) {
        struct table_ref table;
        enum status st = txn_table(t, tables[i], &table, err);
        if (st != ST_OK) return st;
        /* The caller may hand the time to readers that know nothing of gaps. */
        if (txn_snapshot_is_tentative(s) && !tables_have(&current_doubts(t)->tables, table.id))
            return txn_restart(s, err);
        if (!t->reads.names_its_reads) heartbeat_add_pin(t, table.id);
        are_internal = are_internal && table.internal;
    }
    if (t->reads.snapshot == 0) return ask(s, tables, count, are_internal, err);
    cursors_move_snapshot(t, 0);
    return ST_OK;
}

enum status txn_need_snapshot(struct data_session *s, const struct table_ref *table, struct error *err)
{
    return txn_snapshot(s, &table->id, 1, err);
}

void txn_will_read(struct data_session *s, uint32_t table, struct data_range range)
{
    struct txn *t = s->txn;
    if (t->options.isolation != TXN_READ_COMMITTED) return;
    t->reads.names_its_reads = true;
    heartbeat_pin_range(t, table, range);
}

struct txn_suspension txn_suspend_statement(struct data_session *s)
{
    struct txn *t = s->txn;
    struct txn_suspension suspension = {t->reads.snapshot, t->reads.suspended_snapshot, t->written.mark,
                                        t->reads.names_its_reads, t->reads.may_restart};
    t->reads.may_restart = false;
    if (t->reads.suspended_snapshot == 0) t->reads.suspended_snapshot = t->reads.snapshot;
    return suspension;
}

void txn_resume_statement(struct data_session *s, struct txn_suspension suspension)
{
    struct txn *t = s->txn;
    if (t == NULL) return;
    t->reads.suspended_snapshot = suspension.outer_snapshot;
    t->written.mark = suspension.mark;
    t->reads.names_its_reads = suspension.names_its_reads;
    t->reads.may_restart = suspension.may_restart;
    if (t->options.isolation == TXN_READ_COMMITTED) t->reads.snapshot = suspension.snapshot;
}

/* ---- other sessions at the same snapshot ---- */

static struct snapshot_doubts *copy_doubts(const struct txn *t)
{
    const struct snapshot_doubts *doubts = current_doubts(t);
    if (doubts == NULL) return NULL;
    struct snapshot_doubts copy = {.snapshot = doubts->snapshot, .surveyed = doubts->surveyed};
    buf_put_bytes(&copy.tables, buf_view(&doubts->tables));
    buf_put_bytes(&copy.gaps, buf_view(&doubts->gaps));
    buf_put_bytes(&copy.unraised, buf_view(&doubts->unraised));
    return mem_copy(&copy, sizeof copy);
}

struct data_session *data_session_at_snapshot(struct data_session *s)
{
    const struct txn *t = s->txn;
    ASSERT(t != NULL && t->reads.snapshot != 0);
    struct data_session *other = data_session_fork(s);
    data_see(other, t->reads.snapshot);
    txn_begin(other, (struct txn_options){.as_of = t->reads.snapshot});
    other->txn->reads.doubts = copy_doubts(t);
    if (t->options.isolation == TXN_SERIALIZABLE && t->options.as_of == 0) {
        other->txn->reads.reads_for.session = s;
        other->txn->reads.reads_for.owner = t->owner;
    }
    return other;
}

enum status snapshot_note_read(const struct txn *t, uint32_t table_id, struct data_range keys, struct error *err)
{
    struct txn *reader = t->reads.reads_for.session != NULL ? t->reads.reads_for.session->txn : NULL;
    if (reader == NULL || reader->owner != t->reads.reads_for.owner) return ST_OK;
    struct table_ref table;
    struct buf after = {0};
    if (keys.hi.n != 0 && bytes_equal(keys.lo, keys.hi)) {
        buf_put_bytes(&after, keys.lo);
        buf_put_u8(&after, 0);
        keys.hi = buf_view(&after);
    }
    enum status st = txn_table(reader, table_id, &table, err);
    ASSERT(st != ST_OK || place_ordered(table.by));
    if (st == ST_OK) st = txn_add_range(reader, table_id, ITEM_RANGE, keys, t->reads.snapshot, err);
    buf_deinit(&after);
    return st;
}

void txn_forget_ranges(struct data_session *s, uint32_t table, struct data_range within)
{
    struct range_check *ranges = BUF_ITEMS(s->txn->checks.ranges, struct range_check);
    size_t kept = 0;
    ASSERT(within.hi.n != 0);
    for (size_t i = 0; i < BUF_COUNT(s->txn->checks.ranges, struct range_check); i++) {
        struct range_check *range = &ranges[i];
        if (range->kind != ITEM_RANGE || range->table != table || range->hi.n == 0 ||
            bytes_compare(buf_view(&range->lo), within.lo) < 0 || bytes_compare(buf_view(&range->hi), within.hi) > 0) {
            ranges[kept++] = *range;
            continue;
        }
        buf_deinit(&range->lo);
        buf_deinit(&range->hi);
    }
    s->txn->checks.ranges.n = kept * sizeof *ranges;
}
