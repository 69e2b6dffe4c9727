/* catalog_loss.c - see catalog_loss.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The records are settings of the catalog. Their values are decimal numbers with blanks between:
 *
 * - `term-PARTITION` (20 digits): the latest registered term, the index before it and its timestamp floor; then, of a
 *   TERM_END that came before the next TERM, term, entry and state. Each node deletes it with its partition; no delta
 *   says so.
 * - `lost-count`: the number of the latest loss.
 * - `lost-NNN` (the loss's number modulo 128): partition, term (0: several), first and last entry, the timestamps above
 *   which and up to which it was written, milliseconds, and state (0 open, when the last entry is a lower bound or 0; 1
 *   about; 2 exact). */
#include "model/catalog/catalog_loss.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mutation.h"
#include "model/catalog/catalog_op_internal.h"
#include "model/result.h"

#define TERMS      "term-" /* and a partition */
#define LOSSES     "lost-" /* and a loss's place in the ring */
#define LOSS_COUNT LOSSES "count"

/* What is kept of a partition. */
struct terms {
    uint64_t term, previous_index; /* the latest that was registered */
    hlc_t floor;
    uint64_t ended_term, acknowledged, state; /* an end that was told before the next term was registered */
};

/* ---- settings that are lists of numbers ---- */

static void parse_numbers(const char *text, uint64_t *out, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char *end;
        out[i] = strtoull(text, &end, 10);
        text = end;
    }
}

static void write_numbers(struct change *c, struct catalog_setting s, const uint64_t *numbers, size_t count)
{
    size_t n = 0;
    ASSERT(count * 21 < sizeof s.value);
    for (size_t i = 0; i < count; i++)
        n += (size_t)snprintf(s.value + n, sizeof s.value - n, "%s%" PRIu64, i != 0 ? " " : "", numbers[i]);
    s.epoch = c->head.epoch;
    change_write_setting(c, &s);
}

static struct catalog_setting setting_of_terms(uint64_t partition_id)
{
    struct catalog_setting s = {0};
    snprintf(s.name, sizeof s.name, TERMS "%020" PRIu64, partition_id);
    return s;
}

static struct catalog_setting setting_of_loss(uint64_t number)
{
    struct catalog_setting s = {0};
    snprintf(s.name, sizeof s.name, LOSSES "%03" PRIu64, number % CATALOG_LOSSES_KEPT);
    return s;
}

static struct terms terms_of(const struct catalog *c, uint64_t partition_id)
{
    uint64_t n[6];
    struct catalog_setting s = setting_of_terms(partition_id);
    parse_numbers(catalog_setting(c, s.name), n, ARRAY_COUNT(n));
    return (struct terms){n[0], n[1], n[2], n[3], n[4], n[5]};
}

static void write_terms(struct change *c, uint64_t partition_id, const struct terms *t)
{
    const uint64_t n[] = {t->term, t->previous_index, t->floor, t->ended_term, t->acknowledged, t->state};
    write_numbers(c, setting_of_terms(partition_id), n, ARRAY_COUNT(n));
}

static struct catalog_loss loss_of(const struct catalog *c, uint64_t number)
{
    uint64_t n[8];
    struct catalog_setting s = setting_of_loss(number);
    parse_numbers(catalog_setting(c, s.name), n, ARRAY_COUNT(n));
    return (struct catalog_loss){n[0], n[1], n[2], n[3], n[4], n[5], n[6], (uint8_t)MIN(n[7], LOSS_EXACT)};
}

static void write_loss(struct change *c, uint64_t number, const struct catalog_loss *l)
{
    const uint64_t n[] = {l->partition_id, l->term, l->from, l->to, l->after, l->until, l->at_ms, l->state};
    write_numbers(c, setting_of_loss(number), n, ARRAY_COUNT(n));
}

/* ---- questions ---- */

uint64_t catalog_registered_term(const struct catalog *c, uint64_t partition_id)
{
    return terms_of(c, partition_id).term;
}

uint64_t catalog_loss_count(const struct catalog *c) { return strtoull(catalog_setting(c, LOSS_COUNT), NULL, 10); }

static uint64_t forgotten(uint64_t count) { return count - MIN(count, CATALOG_LOSSES_KEPT); }
static bool is_empty(const struct catalog_loss *l) { return l->state != LOSS_OPEN && !catalog_loss_confirmed(l); }

bool catalog_each_loss(const struct catalog *c, uint64_t *number, struct catalog_loss *out)
{
    uint64_t count = catalog_loss_count(c);
    for (*number = MAX(*number, forgotten(count)); *number < count;) {
        *out = loss_of(c, ++*number);
        if (!is_empty(out)) return true;
    }
    return false;
}

bool catalog_loss_hits(const struct catalog *c, const struct exposure *e)
{
    struct catalog_loss l;
    if (e->newest == 0) return false;
    if (e->losses_known < forgotten(catalog_loss_count(c))) return true;
    for (uint64_t number = e->losses_known; catalog_each_loss(c, &number, &l);)
        if (e->newest > l.after && e->oldest <= l.until) return true;
    return false;
}

/* ---- forgetting ---- */

static bool has_prefix(const struct catalog_setting *s, const char *prefix)
{
    return strncmp(s->name, prefix, strlen(prefix)) == 0;
}

void catalog_forget_losses(struct catalog *c)
{
    size_t kept = 0;
    for (size_t i = 0; i < c->setting_count; i++) {
        const struct catalog_setting *s = &c->settings[i];
        if (!has_prefix(s, TERMS) && !has_prefix(s, LOSSES)) c->settings[kept++] = *s;
    }
    c->setting_count = kept;
}

void catalog_forget_terms(struct catalog *c)
{
    size_t kept = 0;
    for (size_t i = 0; i < c->setting_count; i++) {
        const struct catalog_setting *s = &c->settings[i];
        if (!has_prefix(s, TERMS) || catalog_has(c, strtoull(s->name + strlen(TERMS), NULL, 10)))
            c->settings[kept++] = *s;
    }
    c->setting_count = kept;
}

void change_delete_terms(struct change *c, uint64_t partition_id)
{
    struct catalog_setting s = setting_of_terms(partition_id);
    buf_clear(&c->key);
    catalog_row(&c->key, CATALOG_KIND_SETTING, bytes_str(s.name));
    c->view->del(c->view->ctx, buf_view(&c->key));
}

/* ---- ops ---- */

void catalog_op_term(struct buf *out, const struct catalog_term *t)
{
    buf_put_u64(out, t->partition_id);
    buf_put_u64(out, t->term);
    buf_put_u64(out, t->previous_index);
    buf_put_u64(out, t->previous_term);
    buf_put_u64(out, t->previous_ts);
    buf_put_u64(out, t->floor);
    buf_put_u64(out, t->at_ms);
    buf_put_u8(out, t->succession);
}

static bool get_term(struct reader *r, struct catalog_term *t)
{
    t->partition_id = reader_u64(r);
    t->term = reader_u64(r);
    t->previous_index = reader_u64(r);
    t->previous_term = reader_u64(r);
    t->previous_ts = reader_u64(r);
    t->floor = reader_u64(r);
    t->at_ms = reader_u64(r);
    t->succession = reader_u8(r);
    return reader_done(r) && t->succession <= SUCCESSION_FIRST;
}

void catalog_op_term_end(struct buf *out, const struct catalog_term_end *e)
{
    buf_put_u64(out, e->partition_id);
    buf_put_u64(out, e->term);
    buf_put_u64(out, e->acknowledged);
    buf_put_u8(out, e->state);
}

static bool get_term_end(struct reader *r, struct catalog_term_end *e)
{
    e->partition_id = reader_u64(r);
    e->term = reader_u64(r);
    e->acknowledged = reader_u64(r);
    e->state = reader_u8(r);
    return reader_done(r) && e->term != 0 && e->state <= LOSS_EXACT;
}

/* The partition, unless it is gone; its terms; all losses. */
static enum status read_known(struct change *c, uint64_t partition_id, struct catalog *into)
{
    struct bytes value;
    struct catalog_setting s = setting_of_terms(partition_id);
    change_row_of_id(c, CATALOG_KIND_PARTITION, partition_id);
    enum status st = c->view->get(c->view->ctx, buf_view(&c->key), &value);
    if (st == ST_OK) st = catalog_load_row(into, buf_view(&c->key), value);
    if (st == ST_OK || st == ST_NOT_FOUND) st = change_read_settings(c, s.name, into);
    return st == ST_OK ? change_read_settings(c, LOSSES, into) : st;
}

/* Only a lower bound is ever replaced. */
static bool tells_more(const struct catalog_term_end *e, uint64_t acknowledged, uint64_t state)
{
    return state == LOSS_OPEN && (e->state != LOSS_OPEN || e->acknowledged > acknowledged);
}

/* False: nothing can have been lost between the registered term and this one. */
static bool find_loss(const struct terms *known, const struct catalog_term *t, struct catalog_loss *out)
{
    *out = (struct catalog_loss){.partition_id = t->partition_id,
                                 .term = t->previous_term,
                                 .from = t->previous_index + 1,
                                 .after = t->previous_ts,
                                 .until = t->floor,
                                 .at_ms = t->at_ms};
    if (t->succession == SUCCESSION_FIRST) return false;
    if (known->term != t->previous_term) { /* a leader in between never registered: what it lacked is not known */
        out->term = 0;
        out->from = MIN(known->previous_index, t->previous_index) + 1;
        out->after = MIN(known->floor, t->previous_ts);
        return true;
    }
    if (t->succession == SUCCESSION_WHOLE || MUTATION("loss_waits_for_old_leader")) return false;
    if (known->ended_term == t->previous_term) {
        out->to = known->acknowledged;
        out->state = (uint8_t)known->state;
    }
    return !is_empty(out);
}

static void register_term(struct change *c, const struct catalog *known, const struct catalog_term *t)
{
    struct terms terms = terms_of(known, t->partition_id);
    struct catalog_loss l;
    if (t->term <= terms.term || !catalog_has(known, t->partition_id)) return;
    c->head.epoch++;
    if (find_loss(&terms, t, &l)) {
        uint64_t number = catalog_loss_count(known) + 1;
        write_loss(c, number, &l);
        write_numbers(c, (struct catalog_setting){.name = LOSS_COUNT}, &number, 1);
    }
    terms.term = t->term;
    terms.previous_index = t->previous_index;
    terms.floor = t->floor;
    write_terms(c, t->partition_id, &terms);
    change_write_head(c);
}

static void end_term(struct change *c, const struct catalog *known, const struct catalog_term_end *e)
{
    struct terms terms = terms_of(known, e->partition_id);
    struct catalog_loss l;
    bool news = e->term == terms.ended_term ? tells_more(e, terms.acknowledged, terms.state)
                                            : e->term > terms.ended_term;
    if (catalog_has(known, e->partition_id) && e->term >= terms.term && news) {
        terms.ended_term = e->term;
        terms.acknowledged = e->acknowledged;
        terms.state = e->state;
        c->head.epoch++;
        write_terms(c, e->partition_id, &terms);
        change_write_head(c);
        return;
    }
    for (uint64_t number = 0; catalog_each_loss(known, &number, &l);) {
        if (l.partition_id != e->partition_id || l.term != e->term || !tells_more(e, l.to, l.state)) continue;
        l.to = e->acknowledged;
        l.state = e->state;
        c->head.epoch++;
        write_loss(c, number, &l);
        change_write_head(c);
        return;
    }
}

enum status change_run_term(struct change *c, struct reader *r)
{
    struct catalog_term t;
    if (!get_term(r, &t)) return change_malformed(c);
    struct catalog *known = catalog_new();
    enum status st = read_known(c, t.partition_id, known);
    if (st == ST_OK) {
        register_term(c, known, &t);
        result_int(c->out, (int64_t)c->head.epoch);
    }
    catalog_unref(known);
    return st;
}

enum status change_run_term_end(struct change *c, struct reader *r)
{
    struct catalog_term_end e;
    if (!get_term_end(r, &e)) return change_malformed(c);
    struct catalog *known = catalog_new();
    enum status st = read_known(c, e.partition_id, known);
    if (st == ST_OK) {
        end_term(c, known, &e);
        result_int(c->out, (int64_t)c->head.epoch);
    }
    catalog_unref(known);
    return st;
}
