/* crdt.c - see crdt.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   nothing (never written), or: format u8 (2) | actors u8 | actors × (actor varint, ts u64), by actor
 *   | entries, by kind, name and dot: kind u8, actor u8 (its place above), ts u64, lp name, lp value
 *
 * Concurrent writes are both stored, and the conflict policy only decides what readers see. Dropping the older one
 * during the merge would make the result depend on merge order. A write that replaces an entry that no reader was shown
 * moves it to the conflict record. A counter names the dot of the value that it started from, so that value counts
 * once.
 *
 * A replica takes its author id from its first write. One that loses its disk becomes a new author, so others do not
 * mistake what it forgot for deletions. */
#include "model/kv/multi/crdt.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/mutation.h"

enum { FORMAT = 2, LOST_KIND_AT = 16, LOST_NAME = 17, BASE_AMOUNT_AT = 16, BASE_NAME = 24 };

int crdt_dot_compare(const struct crdt_dot *a, const struct crdt_dot *b)
{
    if (a->ts != b->ts) return a->ts < b->ts ? -1 : 1;
    return a->actor < b->actor ? -1 : a->actor > b->actor;
}

static int compare_names(const struct crdt_entry *a, const struct crdt_entry *b)
{
    return a->kind != b->kind ? a->kind - b->kind : bytes_compare(a->name, b->name);
}

static int compare(const struct crdt_entry *a, const struct crdt_entry *b)
{
    int c = compare_names(a, b);
    return c != 0 ? c : crdt_dot_compare(&a->dot, &b->dot);
}

static unsigned place_of(const struct crdt *c, uint64_t actor)
{
    unsigned at = 0;
    while (at < c->actors && c->seen[at].actor < actor) at++;
    return at;
}

static hlc_t seen_of(const struct crdt *c, uint64_t actor)
{
    unsigned at = place_of(c, actor);
    return at < c->actors && c->seen[at].actor == actor ? c->seen[at].ts : 0;
}

bool crdt_has_seen(const struct crdt *c, const struct crdt_dot *dot) { return dot->ts <= seen_of(c, dot->actor); }
hlc_t crdt_now(const struct crdt *c, uint64_t actor) { return seen_of(c, actor) + 1; }

/* ---- bytes ---- */

/* 1: an entry, 0: the end, -1: malformed. */
static int read_entry(struct crdt *c, struct crdt_entry *out)
{
    if (reader_done(&c->left)) return 0;
    struct crdt_entry e = {.kind = reader_u8(&c->left)};
    uint8_t actor = reader_u8(&c->left);
    e.dot.ts = reader_u64(&c->left);
    e.name = reader_lp(&c->left);
    e.value = reader_lp(&c->left);
    if (c->left.failed || actor >= c->actors) return -1;
    e.dot.actor = c->seen[actor].actor;
    *out = e;
    return 1;
}

/* Can an entry of this kind have these? */
static bool fits(uint8_t kind, struct bytes name, struct bytes value)
{
    switch (kind) {
    case CRDT_VALUE: return name.n == 0;
    case CRDT_COUNT: return (name.n == 0 || name.n == BASE_NAME) && value.n == 8;
    case CRDT_MEMBER: return value.n == 0;
    case CRDT_FIELD: return true;
    case CRDT_FLAG: return name.n == 0 && value.n == 0;
    default: return false;
    }
}

struct crdt_entry crdt_lost(const struct crdt_entry *e)
{
    ASSERT(e->kind == CRDT_LOST && e->name.n >= LOST_NAME);
    const uint8_t *p = e->name.p;
    return (struct crdt_entry){
        p[LOST_KIND_AT], {get_be64(p), get_be64(p + 8)}, bytes_of(p + LOST_NAME, e->name.n - LOST_NAME), e->value};
}

static bool lost_fits(const struct crdt_entry *e)
{
    if (e->name.n < LOST_NAME) return false;
    const struct crdt_entry was = crdt_lost(e);
    bool counts = was.kind == CRDT_LOST;
    return counts == (was.dot.ts == 0) && fits(counts ? CRDT_COUNT : was.kind, was.name, was.value);
}

static bool entry_valid(const struct crdt *c, const struct crdt_entry *e)
{
    return (e->kind == CRDT_LOST ? lost_fits(e) : fits(e->kind, e->name, e->value)) && e->dot.ts != 0 &&
           crdt_has_seen(c, &e->dot);
}

static bool change_valid(const struct crdt_change *change)
{
    if (!change->removes) return fits(change->kind, change->name, change->value);
    return change->kind >= CRDT_VALUE && change->kind <= CRDT_LOST;
}

bool crdt_write_valid(const struct crdt_write *w)
{
    bool named = w->count != 0 && (w->changes[0].kind == CRDT_MEMBER || w->changes[0].kind == CRDT_FIELD);
    for (size_t i = 0; i < w->count; i++)
        if (!change_valid(&w->changes[i]) || w->changes[i].kind != w->changes[0].kind) return false;
    return w->count == 1 || named;
}

/* What the value has seen; its entries are left to be read. */
static bool read_seen(struct bytes in, struct crdt *out)
{
    out->actors = 0;
    out->left = reader_of(in);
    if (in.n == 0) return true;
    bool ok = reader_u8(&out->left) == FORMAT;
    unsigned actors = reader_u8(&out->left);
    if (!ok || actors == 0 || actors > CRDT_ACTORS_MAX) return false;
    for (; out->actors < actors; out->actors++) {
        struct crdt_dot *s = &out->seen[out->actors];
        s->actor = reader_varint(&out->left);
        s->ts = reader_u64(&out->left);
        if (out->left.failed || s->ts == 0 || s->ts > INT64_MAX || (out->actors != 0 && s->actor <= s[-1].actor))
            return false;
    }
    return true;
}

bool crdt_read(struct bytes in, struct crdt *out)
{
    struct crdt_entry e, before = {0};
    int got = 0;
    if (!read_seen(in, out)) return false;
    const struct reader entries = out->left;
    while ((got = read_entry(out, &e)) > 0) {
        if (!entry_valid(out, &e) || (before.kind != 0 && compare(&before, &e) >= 0)) return false;
        before = e;
    }
    out->left = entries;
    return got == 0;
}

bool crdt_next(struct crdt *c, struct crdt_entry *out)
{
    int got = read_entry(c, out);
    ASSERT(got >= 0);
    return got > 0;
}

static void open_value(struct bytes in, struct crdt *out)
{
    bool ok = crdt_read(in, out);
    ASSERT(ok);
}

static void put_seen(const struct crdt *c, struct buf *out)
{
    buf_put_u8(out, FORMAT);
    buf_put_u8(out, (uint8_t)c->actors);
    for (unsigned i = 0; i < c->actors; i++) {
        buf_put_varint(out, c->seen[i].actor);
        buf_put_u64(out, c->seen[i].ts);
    }
}

static void put_entry(const struct crdt *c, const struct crdt_entry *e, struct buf *out)
{
    buf_put_u8(out, e->kind);
    buf_put_u8(out, (uint8_t)place_of(c, e->dot.actor));
    buf_put_u64(out, e->dot.ts);
    buf_put_lp(out, e->name);
    buf_put_lp(out, e->value);
}

/* ---- walking ---- */

/* The newest entry of a kind; of 0: of any but the lost ones. Zeroed if there is none. */
static struct crdt_entry newest_of(struct bytes in, uint8_t kind)
{
    struct crdt c;
    struct crdt_entry newest = {0};
    open_value(in, &c);
    for (struct crdt_entry e; crdt_next(&c, &e);)
        if ((kind != 0 ? e.kind == kind : e.kind != CRDT_LOST) && crdt_dot_compare(&e.dot, &newest.dot) > 0) newest = e;
    return newest;
}

void crdt_walk_init(struct crdt_walk *w, struct bytes in)
{
    const struct crdt_entry newest = newest_of(in, 0);
    w->shown = newest.kind;
    w->base = newest.name;
    open_value(in, &w->value);
    if (!crdt_next(&w->value, &w->next)) w->next.kind = 0;
}

static bool walk_next(struct crdt_walk *w, struct crdt_entry *out)
{
    if (w->next.kind == 0) return false;
    *out = w->next;
    if (!crdt_next(&w->value, &w->next)) w->next.kind = 0;
    return true;
}

/* Of the entry that was walked last. Those of one name lie side by side, the newest last. */
static bool is_newest(const struct crdt_walk *w, const struct crdt_entry *e) { return compare_names(e, &w->next) != 0; }

static bool is_hidden(const struct crdt_walk *w, const struct crdt_entry *e)
{
    if (e->kind != w->shown) return e->kind != CRDT_LOST;
    if (e->kind == CRDT_COUNT) return !bytes_equal(e->name, w->base);
    return (e->kind == CRDT_VALUE || e->kind == CRDT_FIELD) && !is_newest(w, e);
}

static bool is_loser(const struct crdt_walk *w, const struct crdt_entry *e, enum crdt_losers which)
{
    return (which == CRDT_LOSERS_ALL || (which == CRDT_LOSERS_BUT_VALUES && e->kind != CRDT_VALUE)) && is_hidden(w, e);
}

bool crdt_next_shown(struct crdt_walk *w, struct crdt_entry *out)
{
    while (walk_next(w, out))
        if (out->kind == w->shown && is_newest(w, out)) return true;
    return false;
}

bool crdt_next_loser(struct crdt_walk *w, enum crdt_losers which, struct crdt_entry *out)
{
    while (walk_next(w, out)) {
        if (is_loser(w, out, which)) return true;
        if (out->kind != CRDT_LOST) continue;
        *out = crdt_lost(out);
        return true;
    }
    return false;
}

bool crdt_has_losers(struct bytes in)
{
    struct crdt_walk walk;
    struct crdt_entry e;
    crdt_walk_init(&walk, in);
    return crdt_next_loser(&walk, CRDT_LOSERS_ALL, &e);
}

/* ---- merging and writing ---- */

static enum status see(struct crdt *c, const struct crdt_dot *dot, struct error *err)
{
    unsigned at = place_of(c, dot->actor);
    if (at == c->actors || c->seen[at].actor != dot->actor) {
        if (c->actors == CRDT_ACTORS_MAX)
            return error_set(err, ST_TOO_LARGE, "a value was written by more than %u replicas", CRDT_ACTORS_MAX);
        memmove(c->seen + at + 1, c->seen + at, (c->actors++ - at) * sizeof c->seen[0]);
        c->seen[at] = *dot;
    }
    c->seen[at].ts = MAX(c->seen[at].ts, dot->ts);
    return ST_OK;
}

enum status crdt_merge(struct bytes a, struct bytes b, struct buf *out, struct error *err)
{
    struct crdt ra, rb, both;
    struct crdt_entry ea, eb;
    enum status st = ST_OK;
    open_value(a, &ra);
    open_value(b, &rb);
    both = ra;
    for (unsigned i = 0; i < rb.actors && st == ST_OK; i++) st = see(&both, &rb.seen[i], err);
    if (st != ST_OK || both.actors == 0) return st;
    put_seen(&both, out);
    bool in_a = crdt_next(&ra, &ea), in_b = crdt_next(&rb, &eb);
    while (in_a || in_b) {
        int c = !in_a ? 1 : !in_b ? -1 : compare(&ea, &eb);
        if (c == 0)
            put_entry(&both, bytes_compare(ea.value, eb.value) >= 0 ? &ea : &eb, out); /* equal, if they are sound */
        else if (c < 0 && !crdt_has_seen(&rb, &ea.dot)) put_entry(&both, &ea, out);
        else if (c > 0 && !crdt_has_seen(&ra, &eb.dot) && !(in_a && MUTATION("sibling_lost")))
            put_entry(&both, &eb, out);
        if (c <= 0) in_a = crdt_next(&ra, &ea);
        if (c >= 0) in_b = crdt_next(&rb, &eb);
    }
    return ST_OK;
}

/* Does it replace that entry? Not what its writer was not shown, if that is told. */
static bool supersedes(const struct crdt_write *w, const struct crdt_change *change, const struct crdt_entry *e)
{
    if (w->shown != NULL && !crdt_has_seen(w->shown, &e->dot)) return false;
    if (change->kind == CRDT_LOST || e->kind == CRDT_LOST) return change->kind == e->kind;
    if (change->kind == CRDT_VALUE) return true;
    if (change->kind != e->kind || !bytes_equal(change->name, e->name)) return false;
    return change->kind != CRDT_COUNT || change->removes || e->dot.actor == w->dot.actor;
}

static int64_t clamp(__int128 n) { return (int64_t)(n > INT64_MAX ? INT64_MAX : n < INT64_MIN ? INT64_MIN : n); }

/* The actor's own total so far, and what is added. */
static int64_t add_count(struct bytes in, const struct crdt_dot *dot, const struct crdt_change *more)
{
    struct crdt c;
    __int128 sum = (int64_t)get_u64(more->value.p);
    open_value(in, &c);
    for (struct crdt_entry e; crdt_next(&c, &e);)
        if (e.kind == CRDT_COUNT && e.dot.actor == dot->actor && bytes_equal(e.name, more->name))
            sum += (int64_t)get_u64(e.value.p);
    return clamp(sum);
}

/* A value that is being made: entries come in their order, from the old value and from the changes. */
struct making {
    const struct crdt_write *w;
    const struct crdt_change **changes; /* by name, each name once */
    size_t count, put;                  /* put: so many are in it */
    struct bytes total;                 /* a count's new one */
    bool takes_base;                    /* the count supersedes the values */
    struct crdt seen;
    struct buf *out;
    struct crdt_entry *lost; /* the conflict record; it lies behind all others */
    size_t lost_count, lost_cap;
    struct buf names; /* … of what is new in it */
};

static int by_name_and_turn(const void *a, const void *b)
{
    const struct crdt_change *x = *(const struct crdt_change *const *)a, *y = *(const struct crdt_change *const *)b;
    int c = bytes_compare(x->name, y->name);
    return c != 0 ? c : (x > y) - (x < y);
}

/* Of those with the same name the last one stays. */
static void sort_changes(struct making *m)
{
    size_t n = m->w->count;
    m->changes = mem_alloc(n * sizeof *m->changes);
    for (size_t i = 0; i < n; i++) m->changes[i] = &m->w->changes[i];
    if (n > 1) qsort(m->changes, n, sizeof *m->changes, by_name_and_turn);
    for (size_t i = 0; i < n; i++)
        if (i + 1 == n || !bytes_equal(m->changes[i]->name, m->changes[i + 1]->name))
            m->changes[m->count++] = m->changes[i];
}

/* What the changes put there, as far as it lies before that entry. NULL: the rest. */
static void put_changes(struct making *m, const struct crdt_entry *before)
{
    for (; m->put < m->count; m->put++) {
        const struct crdt_change *c = m->changes[m->put];
        const struct crdt_entry e = {c->kind, m->w->dot, c->name, c->kind == CRDT_COUNT ? m->total : c->value};
        if (before != NULL && compare(&e, before) > 0) return;
        if (!c->removes) put_entry(&m->seen, &e, m->out);
    }
}

static void keep_lost(struct making *m, const struct crdt_entry *e)
{
    if (m->lost_count == m->lost_cap)
        m->lost = mem_realloc(m->lost, (m->lost_cap = MAX(2 * m->lost_cap, 16)) * sizeof *m->lost);
    m->lost[m->lost_count++] = *e;
}

/* An entry of the old value, of so many bytes, becomes a lost one. */
static void lose(struct making *m, const struct crdt_entry *e, size_t bytes)
{
    if (m->names.cap == 0) buf_reserve(&m->names, 2 * bytes); /* that is enough for all: names must not move */
    size_t at = m->names.n;
    buf_put_be64(&m->names, e->dot.ts);
    buf_put_be64(&m->names, e->dot.actor);
    buf_put_u8(&m->names, e->kind);
    buf_put_bytes(&m->names, e->name);
    const struct bytes name = bytes_of(m->names.p + at, m->names.n - at);
    keep_lost(m, &(struct crdt_entry){CRDT_LOST, m->w->dot, name, e->value});
}

static int by_order(const void *a, const void *b) { return compare(a, b); }

/* Of the latest conflicts so many are kept; these are the last entries, by time. The others become one entry that counts them. */
static void put_lost(struct making *m)
{
    static const uint8_t name[LOST_NAME] = {[LOST_KIND_AT] = CRDT_LOST}; /* it sorts first */
    uint8_t value[8];
    uint64_t dropped = 0;
    size_t i = 0;
    if (m->lost_count > 1) qsort(m->lost, m->lost_count, sizeof *m->lost, by_order);
    for (; m->lost_count > CRDT_LOST_MAX && i < m->lost_count; i++) {
        bool counts = crdt_lost(&m->lost[i]).kind == CRDT_LOST;
        if (!counts && m->lost_count - i < CRDT_LOST_MAX) break;
        /* Concurrent counts have their past in common: their sum would double with each merge. */
        dropped = counts ? MAX(dropped, get_u64(m->lost[i].value.p)) : dropped + 1;
    }
    put_u64(value, dropped);
    const struct crdt_entry count = {CRDT_LOST, m->w->dot, bytes_of(name, sizeof name), bytes_of(value, sizeof value)};
    if (i != 0) put_entry(&m->seen, &count, m->out);
    for (; i < m->lost_count; i++)
        if (i + 1 == m->lost_count || compare(&m->lost[i], &m->lost[i + 1]) != 0)
            put_entry(&m->seen, &m->lost[i], m->out);
}

/* Is the change about that entry, so that it finds something there? */
static bool is_about(const struct crdt_change *c, const struct crdt_entry *e)
{
    if (c->kind == CRDT_VALUE) return e->kind != CRDT_LOST;
    return c->kind == e->kind && bytes_equal(c->name, e->name);
}

static bool lies_before(const struct crdt_change *c, const struct crdt_entry *e)
{
    return c->kind != e->kind ? c->kind < e->kind : bytes_compare(c->name, e->name) < 0;
}

/* Goes through the old value and the changes side by side. Returns how many changes made a difference. */
static int64_t merge_changes(struct making *m, struct bytes in)
{
    struct crdt_walk walk;
    size_t at = 0, found = 0; /* the change that may be about an entry; those before `found` had something there */
    int64_t differ = 0;
    for (size_t i = 0; i < m->count; i++) differ += !m->changes[i]->removes;
    crdt_walk_init(&walk, in);
    for (struct crdt_entry e; walk_next(&walk, &e);) {
        while (at + 1 < m->count && lies_before(m->changes[at], &e)) at++;
        const struct crdt_change *change = m->changes[at];
        if (found <= at && is_about(change, &e)) {
            found = at + 1;
            differ += change->removes ? 1 : -1;
        }
        if (is_loser(&walk, &e, m->w->drops)) continue;
        if (supersedes(m->w, change, &e) || (m->takes_base && e.kind == CRDT_VALUE)) {
            bool unseen = m->w->shown != NULL ? e.kind != change->kind : is_hidden(&walk, &e);
            if (unseen && !MUTATION("conflict_not_recorded")) lose(m, &e, in.n);
        } else if (e.kind == CRDT_LOST) {
            keep_lost(m, &e);
        } else {
            put_changes(m, &e);
            put_entry(&m->seen, &e, m->out);
        }
    }
    put_changes(m, NULL);
    put_lost(m);
    return differ;
}

/* The base of the counter that an increment goes to. Replicas that begin a counter from the same value name it alike. */
static struct bytes base_of(struct making *m, struct bytes in, uint8_t room[BASE_NAME])
{
    int64_t amount;
    m->takes_base = crdt_integer(in, &amount);
    if (!m->takes_base) return newest_of(in, CRDT_COUNT).name;
    const struct crdt_dot dot = newest_of(in, CRDT_VALUE).dot;
    put_u64(room, dot.ts);
    put_u64(room + 8, dot.actor);
    put_u64(room + BASE_AMOUNT_AT, (uint64_t)amount);
    return bytes_of(room, BASE_NAME);
}

enum status crdt_write(struct bytes in, const struct crdt_write *w, struct buf *out, int64_t *out_differ,
                       struct error *err)
{
    struct making m = {.w = w, .out = out};
    struct crdt_write counting = *w;
    struct crdt_change count;
    uint8_t total[8], base[BASE_NAME];
    ASSERT(crdt_write_valid(w));
    open_value(in, &m.seen);
    ASSERT(w->dot.ts > seen_of(&m.seen, w->dot.actor));
    enum status st = see(&m.seen, &w->dot, err);
    if (st != ST_OK) return st;
    if (w->changes[0].kind == CRDT_COUNT && !w->changes[0].removes) {
        count = (struct crdt_change){.kind = CRDT_COUNT, .name = base_of(&m, in, base), .value = w->changes[0].value};
        counting.changes = &count;
        m.w = &counting;
        put_u64(total, (uint64_t)add_count(in, &w->dot, &count));
        m.total = bytes_of(total, sizeof total);
    }
    sort_changes(&m);
    put_seen(&m.seen, out);
    *out_differ = merge_changes(&m, in);
    mem_free(m.changes);
    mem_free(m.lost);
    buf_deinit(&m.names);
    return ST_OK;
}

static int by_name(const void *a, const void *b) { return compare_names(a, b); }

void crdt_make(const struct crdt_dot *dot, struct crdt_entry *entries, size_t n, struct buf *out)
{
    const struct crdt seen = {.seen = {*dot}, .actors = 1};
    ASSERT(dot->ts != 0 && dot->ts <= INT64_MAX);
    if (n > 1) qsort(entries, n, sizeof *entries, by_name);
    put_seen(&seen, out);
    for (size_t i = 0; i < n; i++) {
        ASSERT(fits(entries[i].kind, entries[i].name, entries[i].value));
        entries[i].dot = *dot;
        put_entry(&seen, &entries[i], out);
    }
}

/* ---- reading ---- */

uint8_t crdt_kind(struct bytes in) { return newest_of(in, 0).kind; }

bool crdt_integer(struct bytes in, int64_t *out)
{
    const struct crdt_entry newest = newest_of(in, 0);
    return newest.kind == CRDT_VALUE && bytes_to_i64(newest.value, out);
}

bool crdt_newest(struct bytes in, uint8_t kind, struct bytes name, struct crdt_entry *out)
{
    struct crdt c;
    bool found = false;
    open_value(in, &c);
    for (struct crdt_entry e; crdt_next(&c, &e);) {
        if (e.kind != kind || !bytes_equal(e.name, name)) continue;
        *out = e; /* the last one is the newest */
        found = true;
    }
    return found;
}

bool crdt_has(struct bytes in, uint8_t kind, struct bytes name)
{
    struct crdt_entry e;
    return crdt_newest(in, kind, name, &e);
}

unsigned crdt_count(struct bytes in, uint8_t kind)
{
    struct crdt c;
    unsigned n = 0;
    open_value(in, &c);
    for (struct crdt_entry e; crdt_next(&c, &e);) n += e.kind == kind;
    return n;
}

bool crdt_conflicts(struct bytes in)
{
    struct crdt_walk walk;
    crdt_walk_init(&walk, in);
    for (struct crdt_entry e; walk_next(&walk, &e);)
        if (is_hidden(&walk, &e) && (e.kind != CRDT_FIELD || walk.shown != CRDT_FIELD)) return true;
    return false;
}

hlc_t crdt_latest(struct bytes in)
{
    struct crdt c;
    hlc_t latest = 0;
    open_value(in, &c);
    for (unsigned i = 0; i < c.actors; i++) latest = MAX(latest, c.seen[i].ts);
    return latest;
}

bool crdt_is_deleted(struct bytes in)
{
    struct crdt c;
    return in.n != 0 && read_seen(in, &c) && reader_done(&c.left);
}

void crdt_context(struct bytes in, struct buf *out)
{
    struct crdt c;
    open_value(in, &c);
    if (c.actors != 0) put_seen(&c, out);
}

__int128 crdt_total(struct bytes in)
{
    struct crdt c;
    const struct bytes base = newest_of(in, CRDT_COUNT).name;
    __int128 sum = base.n != 0 ? (int64_t)get_u64(base.p + BASE_AMOUNT_AT) : 0;
    open_value(in, &c);
    for (struct crdt_entry e; crdt_next(&c, &e);)
        if (e.kind == CRDT_COUNT && bytes_equal(e.name, base)) sum += (int64_t)get_u64(e.value.p);
    return sum;
}

struct bytes crdt_total_text(struct bytes in, char room[CRDT_TOTAL_TEXT])
{
    const __int128 total = crdt_total(in);
    __int128 left = total < 0 ? -total : total;
    size_t at = CRDT_TOTAL_TEXT;
    do {
        ASSERT(at > 1);
        room[--at] = (char)('0' + left % 10);
        left /= 10;
    } while (left != 0);
    if (total < 0) room[--at] = '-';
    return bytes_of(room + at, CRDT_TOTAL_TEXT - at);
}
