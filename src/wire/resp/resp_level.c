/* resp_level.c - how consistent a connection wants its answers, and what its session has seen.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_level.h"

#include <stdio.h>

#include "base/mutation.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/resp_internal.h"
#include "wire/resp/tracking/tracking.h"

#define AHEAD_MS 1500u /* a token's time may be so far ahead of this node's wall clock: writes are stamped above it */

struct level resp_level(const struct resp_conn *c)
{
    return c->session.once != NULL ? *c->session.once : c->session.level;
}

bool resp_level_refused(const struct resp_conn *c, const struct level *l, struct buf *out)
{
    struct error err = {0};
    if (level_given((enum replication)c->session.replication, l, &err) == ST_OK) return false;
    resp_put_errorf(out, "ERR %s", err.text);
    return true;
}

void resp_level_expose(const struct resp_conn *c, struct request *r)
{
    const struct resp_session *s = &c->session;
    uint8_t level = r->consistency.level.kind;
    bool ordered = level <= LEVEL_NEAR || level == LEVEL_SESSION || level == LEVEL_MONOTONIC;
    bool counts = s->used && (r->kind == REQUEST_WRITE || (r->kind == REQUEST_READ && ordered));
    r->consistency.exposure = counts && s->exposure.newest != 0
                                  ? s->exposure
                                  : (struct exposure){.losses_known = gate_loss_count(c->door->gate)};
}

void resp_level_ask(const struct resp_conn *c, const struct level *l, struct request *r)
{
    const struct resp_session *s = &c->session;
    r->demands = r->table == c->table ? c->demands : (struct demands){0};
    r->consistency = (struct consistency){0};
    bool read = r->kind == REQUEST_READ && r->opcode != KV_LOCK_RENEW; /* that is for the leader alone */
    if (read || (r->kind == REQUEST_WRITE && l->kind == LEVEL_WEAK)) r->consistency.level = *l;
    if (read && c->readonly && l->kind == LEVEL_STRONG) r->consistency.level.kind = LEVEL_NEAR;
    /* A follower may still have a value whose change has been reported, and the client would keep that for ever. */
    if (read && c->tracker != NULL && tracking_covers_command(c) && !is_dealt(c->by) &&
        s->replication != REPLICATION_PAXOS && !MUTATION("tracked_read_on_follower"))
        r->consistency.level = (struct level){0};
    resp_level_expose(c, r);
    if (!s->used && l->kind == LEVEL_STRONG) return;
    /* A leader may not have applied yet what a follower has answered already: so strong reads look at it, too. */
    if (!read || l->kind == LEVEL_SESSION) r->consistency.after = MAX(s->read_to, s->wrote_to);
    else if (l->kind == LEVEL_MONOTONIC || l->kind == LEVEL_STRONG || l->kind == LEVEL_AVAILABLE)
        r->consistency.after = s->read_to;
}

static void expose(struct exposure *e, const struct exposure *more)
{
    if (e->newest == 0) *e = *more;
    e->oldest = MIN(e->oldest, more->oldest);
    e->newest = MAX(e->newest, more->newest);
    e->losses_known = MIN(e->losses_known, more->losses_known);
}

void resp_level_got(struct resp_conn *c, const struct request *r)
{
    const struct receipt *got = &r->consistency.got;
    hlc_t *to = r->kind == REQUEST_WRITE ? &c->session.wrote_to : &c->session.read_to;
    *to = MAX(*to, got->ts);
    if (c->tracker != NULL && r->kind == REQUEST_WRITE) tracking_note_write(c, r);
    /* A loss that became known while the request was under way may have taken its answer. */
    if (got->uncommitted)
        expose(&c->session.exposure, &(struct exposure){got->ts, got->ts, r->consistency.exposure.losses_known});
}

struct quorum resp_level_needs(const struct resp_conn *c, const struct level *l, bool write)
{
    const struct resp_session *s = &c->session;
    return level_needs(l, write, s->read_unsettled || (s->wrote_unsettled && l->kind == LEVEL_SESSION));
}

void resp_level_merged(struct resp_conn *c, bool write, hlc_t ts, bool settled)
{
    struct resp_session *s = &c->session;
    hlc_t *to = write ? &s->wrote_to : &s->read_to;
    if (!settled) *(write ? &s->wrote_unsettled : &s->read_unsettled) = true;
    /* A replica goes on stamping when its clock is wrong. The session must not carry that time to others. */
    if (!gate_clock(c->door->gate)->fenced && hlc_ms(ts) <= env_wall_ms(c->door->env) + AHEAD_MS) *to = MAX(*to, ts);
}

static void begin_anew(struct resp_session *s)
{
    s->read_to = s->wrote_to = 0;
    s->read_unsettled = s->wrote_unsettled = false;
    s->exposure = (struct exposure){0};
}

void resp_level_ended(struct resp_conn *c, const struct request *r)
{
    if (r->status == ST_OK) resp_level_got(c, r);
    /* Of several that are told, the first has begun the session anew. */
    else if (r->status == ST_SESSION_LOST && gate_saw_lost(c->door->gate, &c->session.exposure))
        begin_anew(&c->session);
}

void resp_level_refresh(struct resp_conn *c, const struct catalog_table *t)
{
    struct resp_session *s = &c->session;
    if (!s->own && t != NULL)
        s->level = t->is.consistency; /* of a dropped table it stays: the gate says what is wrong */
    if (t != NULL) s->replication = (uint8_t)definition_replication(&t->is);
    s->used = s->used || s->level.kind == LEVEL_SESSION || s->level.kind == LEVEL_MONOTONIC;
}

bool resp_level_check(struct resp_conn *c)
{
    struct resp_session *s = &c->session;
    struct gate *g = c->door->gate;
    uint32_t was = s->tag;
    s->tag = gate_session_tag(g);
    bool given_up = was != 0 && was != s->tag;
    if (!s->used) {
        if (given_up) begin_anew(s); /* the recovered catalog may count losses from a lower number */
        return true;
    }
    if (!given_up && !gate_saw_lost(g, &s->exposure)) {
        s->exposure.losses_known = MAX(s->exposure.losses_known, gate_loss_count(g));
        return true;
    }
    begin_anew(s);
    resp_receipt_forget(c);
    resp_put_status(resp_conn_out(c), false, ST_SESSION_LOST,
                    given_up ? "a majority of replicas was given up" : GATE_LOST_WITH_LEADER);
    return false;
}

void cmd_consistency(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_session *s = &c->session;
    struct error err = {0};
    struct level level;
    char text[LEVEL_TEXT_MAX];
    struct buf *out = resp_conn_out(c);
    if (argc == 1) {
        const struct catalog_table *t = gate_table(c->door->gate, c->table);
        if (!s->own && t != NULL) s->level = t->is.consistency; /* the next command would look, too */
        level_show(&s->level, text);
        resp_put_bulk_str(out, text);
    } else if (argc > 2) {
        resp_put_errorf(out, "ERR wrong number of arguments for 'consistency' command");
    } else if (bytes_equal_nocase(argv[1], "default")) {
        s->own = false;
        c->table_epoch = 0; /* the next command looks at its table */
        resp_put_ok(out);
    } else if (level_parse(argv[1], &level, &err) == ST_OK) {
        s->level = level;
        s->own = true;
        s->used = s->used || level.kind != LEVEL_STRONG;
        resp_put_ok(out);
    } else {
        resp_put_errorf(out, "ERR %s; or default, for the table's", err.text);
    }
}

/* ---- receipts ---- */

struct resp_receipt resp_receipt_begin(struct resp_conn *c)
{
    if (!c->session.receipts) return (struct resp_receipt){0};
    c->session.commands += c->session.commands != UINT32_MAX;
    return (struct resp_receipt){.number = c->session.commands, .asked = resp_level(c)};
}

void resp_receipt_forget(struct resp_conn *c)
{
    c->session.last.number = resp_receipt_begin(c).number;
    c->session.last.got.node_id = 0;
}

void resp_receipt_add(struct resp_receipt *is, const struct request *r)
{
    const struct receipt *got = &r->consistency.got;
    struct receipt *all = &is->got;
    if (is->number == 0) return;
    is->write = r->kind == REQUEST_WRITE;
    if (!is->write) is->asked = r->consistency.level; /* a write's request has no level but weak */
    if (all->node_id == 0) {
        *all = *got;
        return;
    }
    if (all->node_id != got->node_id) all->node_id = UINT64_MAX; /* several */
    all->level = MAX(all->level, got->level);
    all->follower = all->follower || got->follower;
    all->copies = MIN(all->copies, got->copies);
    all->stale_ns = MAX(all->stale_ns, got->stale_ns);
    all->ts = is->write ? MAX(all->ts, got->ts) : MIN(all->ts, got->ts);
}

/* Those fields of a receipt that are not shown as they are kept. */
struct receipt_fields {
    char asked[LEVEL_TEXT_MAX], got[LEVEL_TEXT_MAX];
    int64_t node; /* -1: several */
};

static struct receipt_fields fields_of(const struct resp_receipt *is)
{
    struct receipt_fields f = {.node = is->got.node_id != UINT64_MAX ? (int64_t)is->got.node_id : -1};
    level_show(&is->asked, f.asked);
    level_show(is->asked.kind == is->got.level ? &is->asked : &(struct level){.kind = is->got.level}, f.got);
    return f;
}

/* Its last number: copies, or stale-ms. */
static int64_t amount_of(const struct resp_receipt *is)
{
    if (is->write) return is->got.copies;
    return is->got.stale_ns != UINT64_MAX ? (int64_t)((is->got.stale_ns + NS_PER_MS - 1) / NS_PER_MS) : -1;
}

/* The reply to RECEIPT. */
static void put_map(const struct resp_receipt *is, int proto, struct buf *out)
{
    struct receipt_fields f = fields_of(is);
    resp_put_map(out, proto, 6);
    resp_put_simple(out, "asked");
    resp_put_simple(out, f.asked);
    resp_put_simple(out, "got");
    resp_put_simple(out, f.got);
    resp_put_simple(out, "node");
    resp_put_int(out, f.node);
    resp_put_simple(out, "role");
    resp_put_simple(out, receipt_role(&is->got));
    resp_put_simple(out, "timestamp");
    resp_put_int(out, (int64_t)is->got.ts);
    resp_put_simple(out, is->write ? "copies" : "stale-ms");
    resp_put_int(out, amount_of(is));
}

static bool same_who(const struct resp_receipt *a, const struct resp_receipt *b)
{
    return a->got.node_id == b->got.node_id && a->got.follower == b->got.follower && a->got.level == b->got.level &&
           a->got.coordinator == b->got.coordinator && a->write == b->write && a->asked.kind == b->asked.kind &&
           a->asked.within_ns == b->asked.within_ns && a->asked.entries == b->asked.entries;
}

/* The attribute before a reply: "read" or "write", and the values of put_map in one line. What a receipt costs is its bytes, and
 * names would double them. All but the two last numbers is the same for whatever one node answers in one role, so that is kept. */
static void put_attribute(struct resp_door *d, const struct resp_receipt *is, struct buf *out)
{
    size_t way = (3 * is->got.node_id + (is->write ? 2u : is->got.follower)) % ARRAY_COUNT(d->receipt_texts);
    struct resp_receipt_text *t = &d->receipt_texts[way];
    if (!same_who(is, &t->is)) {
        struct receipt_fields f = fields_of(is);
        t->is = *is;
        buf_clear(&t->text);
        buf_printf(&t->text, "|1\r\n+%s\r\n+%s %s %lld %s ", is->write ? "write" : "read", f.asked, f.got,
                   (long long)f.node, receipt_role(&is->got));
    }
    buf_reserve(out, t->text.n + 2 * 20 + 3); /* two numbers, a space, the line's end */
    char *p = (char *)out->p + out->n;
    memcpy(p, t->text.p, t->text.n);
    p += t->text.n;
    p += u64_to_text(is->got.ts, p);
    *p++ = ' ';
    p += i64_to_text(amount_of(is), p);
    *p++ = '\r';
    *p++ = '\n';
    out->n = (size_t)(p - (char *)out->p);
}

void resp_receipt_end(struct resp_conn *c, const struct resp_receipt *is, int proto, struct buf *out)
{
    if (is->number == 0) return;
    if (is->number >= c->session.last.number) c->session.last = *is; /* commands on other slots may have ended before */
    if (proto < 3 || is->got.node_id == 0) return;
    put_attribute(c->door, is, out);
}

void resp_receipt_now(struct resp_conn *c, const struct request *r, struct buf *out)
{
    struct resp_receipt *is = &c->session.last;
    is->number = resp_receipt_begin(c).number;
    is->write = false;
    is->asked = r->consistency.level;
    is->got = r->consistency.got;
    if (c->proto >= 3 && is->got.node_id != 0) put_attribute(c->door, is, out);
}

void cmd_receipt(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_session *s = &c->session;
    struct buf *out = resp_conn_out(c);
    if (argc == 2 && (bytes_equal_nocase(argv[1], "on") || bytes_equal_nocase(argv[1], "off"))) {
        s->receipts = argv[1].n == 2;
        s->commands = 0;
        s->last = (struct resp_receipt){0};
        resp_put_ok(out);
    } else if (argc != 1) {
        resp_put_errorf(out, "ERR use RECEIPT ON, RECEIPT OFF, or RECEIPT for that of the last command on keys");
    } else if (s->last.number != 0 && s->last.got.node_id == 0) {
        resp_put_errorf(out, "ERR there is no receipt: the last command on keys was not executed, or nobody knows");
    } else if (s->last.number == 0) {
        resp_put_errorf(out, "ERR there is no receipt: %s",
                        s->receipts ? "no command on keys was answered since RECEIPT ON" : "use RECEIPT ON first");
    } else {
        put_map(&s->last, c->proto, out);
    }
}

/* ---- tokens ---- */

#define TOKEN_UNSETTLED (UINT64_C(1) << 63)

/* A token's exposure is 0 if the session has none; else 1 + its losses_known, modulo EXPOSURE_CYCLE. */
#define EXPOSURE_SHIFT  4
#define EXPOSURE_MASK   (0xfffu << EXPOSURE_SHIFT)
#define EXPOSURE_CYCLE  4095u
#define EXPOSURE_AHEAD  1024u /* the node that gave it may know so many losses more than this one */

static uint32_t exposure_encode(const struct exposure *e)
{
    return e->newest == 0 ? 0 : (uint32_t)(1 + e->losses_known % EXPOSURE_CYCLE) << EXPOSURE_SHIFT;
}

/* Any of what it has seen may be what was uncommitted. */
static struct exposure exposure_decode(const struct gate *g, hlc_t seen, uint64_t tag)
{
    uint64_t code = (tag & EXPOSURE_MASK) >> EXPOSURE_SHIFT, most = gate_loss_count(g) + EXPOSURE_AHEAD;
    if (code == 0) return (struct exposure){0};
    uint64_t back = (most + EXPOSURE_CYCLE - (code - 1)) % EXPOSURE_CYCLE;
    bool too_old = back > most || seen < gate_losses_kept_since(g); /* its number may have gone round */
    return (struct exposure){.newest = seen, .losses_known = too_old ? 0 : most - back};
}

static void put_token(const struct resp_conn *c, struct buf *out)
{
    char text[SESSION_TEXT + 1];
    hlc_t seen = MAX(c->session.read_to, c->session.wrote_to);
    if (c->session.read_unsettled || c->session.wrote_unsettled) seen |= TOKEN_UNSETTLED;
    snprintf(text, sizeof text, "%016llx%08x", (unsigned long long)seen,
             gate_session_tag(c->door->gate) | exposure_encode(&c->session.exposure));
    resp_put_bulk_str(out, text);
}

static bool parse_hex(struct bytes text, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < text.n; i++) {
        static const char digits[] = "0123456789abcdef";
        const char *at = text.p[i] != 0 ? strchr(digits, text.p[i] | 0x20) : NULL;
        if (at == NULL) return false;
        *out = *out << 4 | (uint64_t)(at - digits);
    }
    return true;
}

static void take_token(struct resp_conn *c, uint64_t first, uint64_t tag, struct buf *out)
{
    hlc_t seen = first & ~TOKEN_UNSETTLED;
    struct resp_session *s = &c->session;
    struct gate *g = c->door->gate;
    uint32_t known = gate_session_tag(g);
    struct exposure exposure = exposure_decode(g, seen, tag);
    bool given_up = (tag & ~(uint64_t)EXPOSURE_MASK) != known;
    if (tag >> 16 != known >> 16) {
        resp_put_errorf(out, "ERR this token is of a session with another cluster");
    } else if (given_up || gate_saw_lost(g, &exposure)) {
        resp_put_errorf(
            out,
            "SESSION_LOST since this token was given %s, and what its session has seen may be lost: begin a "
            "new one",
            given_up ? "a majority of replicas was given up" : GATE_LOST_WITH_LEADER);
    } else if (hlc_ms(seen) > env_wall_ms(c->door->env) + AHEAD_MS) {
        resp_put_errorf(out, "ERR this token is from the future: it is %llu ms ahead of this node's clock",
                        (unsigned long long)(hlc_ms(seen) - env_wall_ms(c->door->env)));
    } else {
        s->used = true;
        s->read_to = MAX(s->read_to, seen);
        if (first & TOKEN_UNSETTLED) s->read_unsettled = true;
        if (exposure.newest != 0) expose(&s->exposure, &exposure);
        resp_put_ok(out);
    }
}

void cmd_session(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    uint64_t first = 0, tag = 0;
    struct buf *out = resp_conn_out(c);
    bool token = argc == 2 && argv[1].n == SESSION_TEXT && parse_hex(bytes_of(argv[1].p, 16), &first) &&
                 parse_hex(bytes_of(argv[1].p + 16, 8), &tag);
    if (argc > 2) {
        resp_put_errorf(out, "ERR wrong number of arguments for 'session' command");
    } else if (argc == 2 && !token) {
        resp_put_errorf(out, "ERR this is no token of a session: it has %u hexadecimal digits, as SESSION gives it",
                        SESSION_TEXT);
    } else if (gate_session_tag(c->door->gate) == 0) {
        resp_put_errorf(out, "UNAVAILABLE not executed: this node does not know its cluster yet");
    } else if (argc == 1) {
        c->session.used = true;
        put_token(c, out);
    } else {
        take_token(c, first, tag, out);
    }
}
