/* regional.c - a snapshot from only the partitions that a statement expects to read.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The snapshot is the latest of their times. That is above every acknowledged commit that they have resolved or decided. It may be
 * below one that is still prepared there and was decided in a partition that is not asked, so each partition names the deciders
 * of its records. If one lies elsewhere, the partition is asked again, and answers once those records are resolved.
 *
 * A record may stay for as long as its decider is cut off. The snapshot then gives up waiting, and the partition becomes a gap
 * (snapshot.c), as do all that were not asked. A follower of a global table may lag behind a decision in its own table too, so
 * there every record counts. */
#include "data/txn/regional.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/txn/regional_internal.h"
#include "model/catalog/catalog_home.h"
#include "table/global.h"

#define RECORDS_WAIT_NS (2 * NS_PER_S) /* longer than a commit that writes a global table */

const char *data_own_region(const struct data *d)
{
    const struct catalog *catalog = gate_catalog(d->gate);
    const struct catalog_node *self = catalog != NULL ? catalog_node(catalog, gate_self(d->gate)) : NULL;
    return self != NULL ? self->site.region : "";
}

struct home data_table_home(const struct data *d, uint32_t table)
{
    const struct catalog_table *t = gate_table(d->gate, table);
    return t != NULL ? catalog_table_home(gate_catalog(d->gate), t) : (struct home){0};
}

void txn_expect_read(struct data_session *s, uint32_t table, struct data_range range)
{
    struct txn *t = s->txn;
    if (t->options.isolation != TXN_READ_COMMITTED || t->reads.snapshot != 0) return;
    buf_put_u32(&t->reads.expected, table);
    buf_put_lp(&t->reads.expected, range.lo);
    buf_put_lp(&t->reads.expected, range.hi);
}

void txn_expect_repeat(struct data_session *s) { s->txn->reads.may_repeat = true; }

void txn_outwait_leases(struct data_session *s) { s->txn->commit.outwaits_leases = true; }

hlc_t loose_read_floor(const struct data_session *s)
{
    return s->level.kind == LEVEL_BOUNDED && data_own_region(s->data)[0] != 0 ? 0 : s->token;
}

/* A transaction that is changing the table may have sent it bulk runs, which only the leader is sure to have. */
bool txn_reads_nearby(const struct txn *t, const struct table_ref *table)
{
    if (!table->global || t->attempt != 0) return false;
    for (size_t i = 0; i < BUF_COUNT(t->beat.sites, struct site); i++)
        if (BUF_ITEMS(t->beat.sites, struct site)[i].address.table == table->id) return false;
    for (size_t i = 0; t->written.has_any && i < BUF_COUNT(t->checks.ranges, struct range_check); i++) {
        const struct range_check *range = &BUF_ITEMS(t->checks.ranges, struct range_check)[i];
        if (range->kind == ITEM_GUARDED && range->table == table->id) return false;
    }
    return true;
}

/* ---- what is expected ---- */

static bool next_expected(struct reader *in, uint32_t *out_table, struct data_range *out)
{
    if (reader_left(in) == 0) return false;
    *out_table = reader_u32(in);
    out->lo = reader_lp(in);
    out->hi = reader_lp(in);
    return true;
}

/* With a NULL partition: any part of the table. */
static bool is_expected(const struct txn *t, uint32_t table, const struct gate_partition *partition)
{
    struct data_range range;
    uint32_t of;
    for (struct reader in = reader_of(buf_view(&t->reads.expected)); next_expected(&in, &of, &range);) {
        if (of != table) continue;
        if (partition == NULL) return true;
        struct bytes lo = point_unit(&partition->lo), hi = point_unit(&partition->hi);
        if ((hi.n == 0 || bytes_compare(range.lo, hi) < 0) && (range.hi.n == 0 || bytes_compare(lo, range.hi) < 0))
            return true;
    }
    return false;
}

bool regional_may_snapshot(struct data_session *s, const uint32_t *tables, size_t count)
{
    if (s->txn->reads.expected.n == 0) return false;
    for (size_t i = 0; i < count; i++) {
        struct home home = data_table_home(s->data, tables[i]);
        if (is_expected(s->txn, tables[i], NULL)) continue;
        if (!home_is_set(&home)) return false;
        txn_expect_read(s, tables[i], (struct data_range){0});
    }
    return true;
}

/* ---- asking ---- */

struct question {
    struct stretch_of_table of;
    hlc_t time;          /* 0: not known yet. Else it waits for the records that were prepared by then */
    struct buf deciders; /* of those records: txn_address, to the end */
};

struct inquiry {
    struct data_session *session;
    struct regional_snapshot *out;
    struct buf open, answered; /* struct question */
    uint64_t give_up_ns;
};

static void add_gap(struct buf *gaps, const struct stretch_of_table *gap)
{
    size_t count = BUF_COUNT(*gaps, struct stretch_of_table);
    struct stretch_of_table *last = count != 0 ? &BUF_ITEMS(*gaps, struct stretch_of_table)[count - 1] : NULL;
    if (last != NULL && last->table == gap->table && point_equal(&last->hi, &gap->lo)) last->hi = gap->hi;
    else buf_put(gaps, gap, sizeof *gap);
}

static enum status list_questions(struct inquiry *inquiry, struct error *err)
{
    struct txn *t = inquiry->session->txn;
    struct buf *tables = &inquiry->out->tables;
    struct data_range range;
    uint32_t id;
    for (struct reader in = reader_of(buf_view(&t->reads.expected)); next_expected(&in, &id, &range);) {
        struct table_ref table;
        struct gate_map map;
        bool listed = false;
        for (size_t i = 0; i < BUF_COUNT(*tables, uint32_t); i++) listed |= BUF_ITEMS(*tables, uint32_t)[i] == id;
        if (listed) continue;
        enum status st = txn_table(t, id, &table, err);
        if (st != ST_OK) return st;
        gate_map(t->data->gate, id, &map);
        if (map.partition_count != 0) buf_put(tables, &id, sizeof id);
        for (const struct gate_partition *p = map.partitions; p < map.partitions + map.partition_count; p++) {
            struct question question = {{id, p->lo, p->hi}};
            if (is_expected(t, id, p)) buf_put(&inquiry->open, &question, sizeof question);
            else add_gap(&inquiry->out->gaps, &question.of);
        }
    }
    return ST_OK;
}

static struct table_ref table_of(const struct inquiry *inquiry, const struct question *question)
{
    struct table_ref table;
    enum status known = txn_table(inquiry->session->txn, question->of.table, &table, NULL);
    ASSERT(known == ST_OK);
    return table;
}

static void build_call(const struct inquiry *inquiry, const struct question *question, struct call *out)
{
    struct table_ref table = table_of(inquiry, question);
    struct txn_address to = table_address(&table, &question->of.lo);
    call_init(out, &to, TXN_OP_TIME,
              (struct txn_header){.owner = 1, .above = question->time, .flags = TXN_FLAG_NAMES_DECIDERS});
    if (txn_reads_nearby(inquiry->session->txn, &table)) out->request.consistency.level = LEVEL_OF_GLOBAL_READ;
}

static enum status take_answer(struct inquiry *inquiry, struct question question, const struct call *c,
                               struct error *err)
{
    if (c->status == ST_OK && c->answer.verdict == VERDICT_BLOCKED) {
        if (question.time == 0 || env_now_ns(inquiry->session->data->env) < inquiry->give_up_ns)
            buf_put(&inquiry->open, &question, sizeof question);
        else buf_put(&inquiry->out->gaps, &question.of, sizeof question.of);
        return ST_OK;
    }
    if (c->status != ST_OK || c->answer.verdict != VERDICT_OK) return call_error(c, err);
    const struct point *end = &c->request.seen_hi;
    if (point_compare(end, &question.of.hi) < 0) { /* it has been split */
        struct question rest = question;
        if (point_compare(end, &rest.of.lo) > 0) rest.of.lo = *end;
        buf_put(&inquiry->open, &rest, sizeof rest);
        question.of.hi = rest.of.lo;
    }
    inquiry->out->time = MAX(inquiry->out->time, c->answer.number);
    if (question.time != 0) return ST_OK;
    question.time = c->answer.number;
    buf_put_bytes(&question.deciders, c->answer.rest);
    buf_put(&inquiry->answered, &question, sizeof question);
    return ST_OK;
}

static enum status ask_all(struct inquiry *inquiry, struct error *err)
{
    enum status st = ST_OK;
    while (st == ST_OK && inquiry->open.n != 0 && (st = session_check(inquiry->session, err)) == ST_OK) {
        struct buf asked = inquiry->open;
        const struct question *questions = BUF_ITEMS(asked, struct question);
        size_t count = BUF_COUNT(asked, struct question);
        struct call *calls = mem_alloc(count * sizeof *calls);
        inquiry->open = (struct buf){0};
        for (size_t i = 0; i < count; i++) build_call(inquiry, &questions[i], &calls[i]);
        session_calls_run(inquiry->session, calls, count);
        for (size_t i = 0; i < count; i++) {
            if (st == ST_OK) st = take_answer(inquiry, questions[i], &calls[i], err);
            call_deinit(&calls[i]);
        }
        mem_free(calls);
        buf_deinit(&asked);
    }
    return st;
}

static bool leader_has_answered(const struct inquiry *inquiry, const struct txn_address *decider)
{
    const struct question *all = BUF_ITEMS(inquiry->answered, struct question);
    for (size_t i = 0; i < BUF_COUNT(inquiry->answered, struct question); i++)
        if (all[i].of.table == decider->table && point_in(&decider->at, &all[i].of.lo, &all[i].of.hi))
            return !table_of(inquiry, &all[i]).global;
    return false;
}

static void doubt_records(struct inquiry *inquiry, const struct question *question)
{
    bool doubtful = false;
    struct txn_address decider;
    for (struct reader in = reader_of(buf_view(&question->deciders));
         !doubtful && reader_left(&in) != 0 && txn_address_get(&in, &decider);)
        doubtful = !leader_has_answered(inquiry, &decider);
    if (!doubtful || MUTATION("regional_snapshot_ignores_records")) return;
    if (inquiry->session->txn->reads.may_repeat && table_of(inquiry, question).global)
        buf_put(&inquiry->out->gaps, &question->of, sizeof question->of);
    else buf_put(&inquiry->open, &(struct question){question->of, question->time}, sizeof *question);
}

enum status regional_snapshot(struct data_session *s, struct regional_snapshot *out, struct error *err)
{
    struct inquiry inquiry = {.session = s, .out = out};
    *out = (struct regional_snapshot){.time = MAX(s->token, 1)};
    enum status st = list_questions(&inquiry, err);
    if (st == ST_OK) st = ask_all(&inquiry, err);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(inquiry.answered, struct question); i++)
        doubt_records(&inquiry, &BUF_ITEMS(inquiry.answered, struct question)[i]);
    inquiry.give_up_ns = s->txn->reads.may_repeat ? 0 : env_now_ns(s->data->env) + RECORDS_WAIT_NS;
    if (st == ST_OK) st = ask_all(&inquiry, err);
    for (size_t i = 0; i < BUF_COUNT(inquiry.answered, struct question); i++)
        buf_deinit(&BUF_ITEMS(inquiry.answered, struct question)[i].deciders);
    buf_deinit(&inquiry.answered);
    buf_deinit(&inquiry.open);
    return st;
}
