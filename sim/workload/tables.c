/* tables.c - simulated owners of tables.
 * SPDX-License-Identifier: Apache-2.0
 *
 *            MAKE ──► LOOK ──► WORK ──► DROP ──► MAKE …
 *   MAKE: the table is not there, or an attempt to make it may still be under way. LOOK: its id and epoch are asked for.
 *   WORK: reads, writes, sometimes alters. DROP: until somebody says that the table, at that epoch, is no more. */
#include "sim/workload/tables.h"

#include <inttypes.h>

#include "base/mem.h"
#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"
#include "sim/workload/caller.h"
#include "sim/world/heap.h"

#define KEYS       6 /* names[] */
#define TENANTS    2
#define EDGE_MAX   8  /* bytes of a key, or of a border between partitions */
#define OPEN_MAX   64 /* writes of one key without an outcome: then the table is dropped */
#define TIMEOUT_NS (8 * NS_PER_S)

enum owner_state { OWNER_MAKE, OWNER_LOOK, OWNER_WORK, OWNER_DROP, OWNER_DONE };
enum step { STEP_NONE, STEP_CONNECT, STEP_CHOOSE /* TABLE USE, SELECT */, STEP_COMMAND };
enum command {
    COMMAND_TABLE,
    COMMAND_GET,
    COMMAND_SET,
    COMMAND_ALTER,
    COMMAND_REPARTITION,
    COMMAND_RANGE,
    COMMAND_ASSIGN
};

/* Some are the beginning of others, and may be borders: as inline commands have them, and as they are. */
static const char *const words[KEYS] = {"\"\"", "\"\\x00\"", "a", "\"a\\x00\"", "\"a\\xffy\"", "by"};
static const struct bytes names[KEYS] = {{(const uint8_t *)"", 0},       {(const uint8_t *)"\0", 1},
                                         {(const uint8_t *)"a", 1},      {(const uint8_t *)"a\0", 2},
                                         {(const uint8_t *)"a\xffy", 3}, {(const uint8_t *)"by", 2}};

static const char *const tenant_names[TENANTS] = {"a", "b"};

struct key {
    int64_t value; /* 0: absent */
    int64_t open[OPEN_MAX];
    unsigned open_count;
};

/* Where a range goes on. */
struct edge {
    uint8_t n, bytes[EDGE_MAX];
};

struct owner {
    struct sim_tables *all;
    struct caller caller;
    unsigned number;
    uint8_t state, step, command;
    bool ordered;       /* by what was last shown of it */
    bool directory;     /* likewise */
    bool own[TENANTS];  /* which have partitions of their own … */
    bool vague;         /* … which is not certain any more: it was not heard whether a change of it was made */
    bool assign;        /* what was asked for, … */
    unsigned tenant;    /* … of which */
    bool reverse;       /* the range that is asked for, part by part; */
    bool going_on;      /* … there is more of it, … */
    struct edge edge;   /* … from there on */
    unsigned limit;     /* of each part */
    bool may_be_gone;   /* a drop was asked for */
    bool limited;       /* it may be full */
    bool changing;      /* it was to be repartitioned: what was last shown may be wrong */
    uint64_t id, epoch; /* of the table; 0: not known */
    uint64_t shown_epoch, gone_epoch; /* the latest that was shown under its name: of any table, of one that is gone */
    struct key keys[KEYS];
    unsigned key, checked;
    int64_t value;
    char name[16];
};

struct sim_tables {
    struct world *world;
    struct sim_cluster *cluster;
    struct owner *owners;
    unsigned count;
    struct rng rng;
    int64_t next_value;
    bool finishing;
    char finding[300];
    struct sim_tables_counters counters;
};

/* The first few values of a reply; nested ones are not looked at. */
struct answer {
    char type; /* + - : $ _ * */
    char text[160];
    int64_t number;
    int64_t id, epoch; /* of TABLE SHOW */
    bool ordered, directory;
    struct bytes raw;     /* of a text; good while it is read */
    int64_t of_key[KEYS]; /* of RANGE with ENTRIES; 0: not there */
    bool rising, falling; /* are its keys so, each there once? */
    unsigned found;       /* how many there are */
    bool more;            /* it goes on at: */
    struct edge edge;
};

static bool database(const struct owner *o) { return o->number % 3 == 2; }

static void found(struct owner *o, const char *what, const char *more)
{
    struct sim_tables *t = o->all;
    if (t->finding[0] == 0)
        snprintf(t->finding, sizeof t->finding, "table %s (id %" PRIu64 "): %s%s", o->name, o->id, what, more);
}

/* ---- replies ---- */

static bool read_line(struct reader *r, struct bytes *out)
{
    const uint8_t *end = reader_left(r) != 0 ? memchr(r->p, '\n', reader_left(r)) : NULL;
    if (end == NULL) return false;
    *out = bytes_of(r->p, (size_t)(end - r->p) - 1);
    r->p = end + 1;
    return true;
}

/* false: more is to come. */
static bool read_answer(struct reader *r, struct answer *out)
{
    struct bytes line;
    if (!read_line(r, &line) || line.n == 0) return false;
    *out = (struct answer){.type = (char)line.p[0]};
    struct bytes rest = bytes_of(line.p + 1, line.n - 1);
    snprintf(out->text, sizeof out->text, "%.*s", (int)MIN(rest.n, sizeof out->text - 1), (const char *)rest.p);
    if (out->type == '+' || out->type == '-') return true;
    if (!bytes_to_i64(rest, &out->number)) return true;
    if (out->type == ':') return true;
    if (out->number < 0) {
        out->type = '_';
        return true;
    }
    if (out->type == '$') {
        struct bytes text = reader_bytes(r, (size_t)out->number + 2);
        if (r->failed) return false;
        snprintf(out->text, sizeof out->text, "%.*s", (int)MIN(text.n - 2, sizeof out->text - 1), (const char *)text.p);
        out->raw = bytes_of(text.p, text.n - 2);
        bytes_to_i64(bytes_str(out->text), &out->number);
        return true;
    }
    struct answer part, name = {0};
    size_t last = KEYS;
    out->rising = out->falling = true;
    for (int64_t i = 0, n = out->number; i < n; i++, name = part) {
        if (!read_answer(r, &part)) return false;
        if (i % 2 == 1 && strcmp(name.text, "id") == 0) out->id = part.number;
        if (i % 2 == 1 && strcmp(name.text, "epoch") == 0) out->epoch = part.number;
        if (i % 2 == 1 && strcmp(name.text, "partitioning") == 0) {
            out->directory = strcmp(part.text, "directory") == 0;
            out->ordered = out->directory || strcmp(part.text, "range") == 0;
        }
        if (part.type == '*') {
            memcpy(out->of_key, part.of_key, sizeof out->of_key);
            out->rising = part.rising;
            out->falling = part.falling;
            out->found = part.found;
            out->more = name.type == '$';
            out->edge.n = out->more ? (uint8_t)MIN(name.raw.n, EDGE_MAX) : 0;
            if (out->edge.n != 0) memcpy(out->edge.bytes, name.raw.p, out->edge.n);
        }
        for (size_t k = 0; k < KEYS && part.type != '*'; k++) {
            if (i % 2 == 0 || name.type != '$' || !bytes_equal(name.raw, names[k])) continue;
            out->of_key[k] = part.number;
            out->rising = out->rising && (last == KEYS || k > last);
            out->falling = out->falling && (last == KEYS || k < last);
            last = k;
            out->found++;
        }
    }
    return true;
}

/* ---- steps ---- */

static void think(struct owner *o)
{
    o->step = STEP_NONE;
    caller_rest(&o->caller, 5 * NS_PER_MS + rng_below(&o->all->rng, 60 * NS_PER_MS));
}

static void send(struct owner *o, const char *line)
{
    struct buf b = {0};
    buf_printf(&b, "%s\r\n", line);
    caller_send(&o->caller, buf_view(&b));
    buf_deinit(&b);
}

static void send_create(struct owner *o)
{
    static const char *const kinds[] = {"",
                                        " PARTITIONING single",
                                        " HASH-OF first:1 PARTITIONS 2",
                                        " HASH-OF until:y PARTITIONS 3",
                                        " PARTITIONS 3 REPLICAS all",
                                        " PARTITIONS 1 REPLICAS 4",
                                        " COLOCATE-WITH default",
                                        " PARTITIONING range",
                                        " PARTITIONING range SPLIT-AT \"\\x00\" SPLIT-AT a SPLIT-AT \"a\\x00\"",
                                        " PARTITIONING range SAMPLE a SAMPLE by SAMPLE \"a\\xff\" PARTITIONS 3",
                                        " TOGETHER until:y SPLIT-AT \"a\\xff\"",
                                        " PARTITIONING directory TENANT first:1",
                                        " PARTITIONING directory TENANT first:1 SPLIT-AT \"a\\x00\"",
                                        " TENANT until:y TOGETHER tenant"};
    char line[200];
    if (database(o)) snprintf(line, sizeof line, "SELECT %s", o->name + 2);
    else snprintf(line, sizeof line, "TABLE CREATE %s%s", o->name, kinds[rng_below(&o->all->rng, ARRAY_COUNT(kinds))]);
    send(o, line);
}

/* The next part of a range of all keys; other commands come between the parts. */
static void send_range(struct owner *o)
{
    char edge[4 * EDGE_MAX + 1] = "", line[160];
    if (!o->going_on) {
        o->reverse = rng_chance(&o->all->rng, 2);
        o->edge.n = 0;
        o->limit = 1 + (unsigned)rng_below(&o->all->rng, KEYS); /* of all parts: the node may see the next one coming */
    }
    for (size_t i = 0; i < o->edge.n; i++) snprintf(edge + 4 * i, 5, "\\x%02x", o->edge.bytes[i]);
    o->command = COMMAND_RANGE;
    snprintf(line, sizeof line, "RANGE \"%s\" \"%s\" LIMIT %u%s ENTRIES", o->reverse ? "" : edge,
             o->reverse ? edge : "", o->limit, o->reverse ? " REV" : "");
    send(o, line);
}

/* What the owner wants next, on a connection that is there. */
static void send_command(struct owner *o)
{
    struct sim_tables *t = o->all;
    char line[160];
    o->step = STEP_COMMAND;
    if (o->state == OWNER_MAKE) {
        o->command = COMMAND_TABLE;
        send_create(o);
        return;
    }
    if (o->state == OWNER_LOOK || o->state == OWNER_DROP) {
        o->command = COMMAND_TABLE;
        if (o->state == OWNER_LOOK || o->epoch == 0) snprintf(line, sizeof line, "TABLE SHOW %s", o->name);
        else snprintf(line, sizeof line, "TABLE DROP %s IF-EPOCH %" PRIu64 " FORCE", o->name, o->epoch);
        if (o->state == OWNER_DROP && o->epoch != 0) o->may_be_gone = true;
        send(o, line);
        return;
    }
    if (!t->finishing && rng_chance(&t->rng, 40)) {
        static const char *const changes[] = {"RETENTION 3s", "RETENTION 0s",  "REPLICAS 3",        "REPLICAS all",
                                              "KEYS-MAX 3",   "KEYS-MAX none", "COLOCATE-WITH none"};
        const char *change = changes[rng_below(&t->rng, ARRAY_COUNT(changes))];
        o->command = COMMAND_ALTER;
        o->limited = o->limited || strcmp(change, "KEYS-MAX 3") == 0;
        snprintf(line, sizeof line, "TABLE ALTER %s %s", o->name, change);
        send(o, line);
        return;
    }
    if (!t->finishing && !database(o) && rng_chance(&t->rng, 60)) {
        static const char *const kinds[] = {"PARTITIONING single",
                                            "PARTITIONING hash PARTITIONS 3",
                                            "HASH-OF first:1 PARTITIONS 2",
                                            "HASH-OF until:y",
                                            "PARTITIONING range",
                                            "PARTITIONING range SPLIT-AT a SPLIT-AT \"a\\x00\"",
                                            "TOGETHER until:y SPLIT-AT \"a\\xff\"",
                                            "TENANT first:1",
                                            "PARTITIONING directory TENANT until:y SPLIT-AT a"};
        size_t kind = rng_below(&t->rng, ARRAY_COUNT(kinds) + 1);
        o->command = COMMAND_REPARTITION;
        if (kind == ARRAY_COUNT(kinds)) snprintf(line, sizeof line, "TABLE CANCEL-REPARTITION %s", o->name);
        else snprintf(line, sizeof line, "TABLE REPARTITION %s %s", o->name, kinds[kind]);
        send(o, line);
        return;
    }
    if (!t->finishing && o->directory && rng_chance(&t->rng, 8)) {
        o->command = COMMAND_ASSIGN;
        o->tenant = (unsigned)rng_below(&t->rng, TENANTS);
        o->assign = rng_chance(&t->rng, 2);
        snprintf(line, sizeof line, "TABLE %s %s %s", o->assign ? "ASSIGN" : "UNASSIGN", o->name,
                 tenant_names[o->tenant]);
        send(o, line);
        return;
    }
    if (!o->caller.table_chosen) {
        o->step = STEP_CHOOSE;
        snprintf(line, sizeof line, database(o) ? "SELECT %s" : "TABLE USE %s", o->name + (database(o) ? 2 : 0));
        send(o, line);
        return;
    }
    o->key = t->finishing ? o->checked : (unsigned)rng_below(&t->rng, KEYS);
    o->command = t->finishing || rng_chance(&t->rng, 2) ? COMMAND_GET : COMMAND_SET;
    o->value = ++t->next_value;
    if (o->ordered && !t->finishing && rng_chance(&t->rng, 4)) {
        send_range(o);
        return;
    }
    if (o->command == COMMAND_GET) snprintf(line, sizeof line, "GET %s", words[o->key]);
    else snprintf(line, sizeof line, "SET %s %" PRId64, words[o->key], o->value);
    send(o, line);
}

/* ---- what it was told ---- */

static void begin_anew(struct owner *o)
{
    memset(o->keys, 0, sizeof o->keys);
    memset(o->own, 0, sizeof o->own);
    o->vague = o->going_on = false;
    o->id = o->epoch = 0;
    o->gone_epoch = o->shown_epoch;
    o->may_be_gone = o->limited = false;
    o->checked = 0;
}

static bool starts(const char *text, const char *with) { return strncmp(text, with, strlen(with)) == 0; }

static void on_value(struct owner *o, unsigned key, int64_t value)
{
    struct key *k = &o->keys[key];
    char more[100];
    o->all->counters.reads++;
    bool good = value == k->value;
    for (unsigned i = 0; i < k->open_count && !good; i++) {
        if (k->open[i] != value) continue;
        k->open[i] = k->open[--k->open_count]; /* it takes effect once */
        good = true;
    }
    snprintf(more, sizeof more, "key %s is %" PRId64 ", not %" PRId64, words[key], value, k->value);
    if (!good) found(o, "an acknowledged write is lost, or a value of another time is there: ", more);
    k->value = value;
}

static void on_read(struct owner *o, const struct answer *a)
{
    on_value(o, o->key, a->type == '_' ? 0 : a->number);
    if (o->all->finishing && ++o->checked == KEYS)
        o->state = rng_chance(&o->all->rng, 2) && !o->may_be_gone ? OWNER_DONE : OWNER_DROP;
}

static int compare(const struct edge *a, struct bytes b) { return bytes_compare(bytes_of(a->bytes, a->n), b); }

/* All keys that lie between where the part began and where the next one will are in it, and no others. So none is missed by all
 * parts, and none is in two of them. */
static void on_range(struct owner *o, const struct answer *a)
{
    struct bytes from = bytes_of(o->edge.bytes, o->edge.n);
    if (!(o->reverse ? a->falling : a->rising)) found(o, "a range has a key twice, or out of its order", "");
    if (a->found > o->limit) found(o, "a range has more keys than were asked for", "");
    if (a->more && (o->reverse ? from.n != 0 && compare(&a->edge, from) >= 0 : compare(&a->edge, from) <= 0))
        found(o, "a range does not go on", "");
    for (unsigned i = 0; i < KEYS; i++) {
        bool begun = o->reverse ? from.n == 0 || compare(&o->edge, names[i]) > 0 : compare(&o->edge, names[i]) <= 0;
        bool ended = a->more && (o->reverse ? compare(&a->edge, names[i]) > 0 : compare(&a->edge, names[i]) <= 0);
        if (begun && !ended) on_value(o, i, a->of_key[i]);
        else if (a->of_key[i] != 0) found(o, "a part of a range has a key of another one: ", words[i]);
    }
    o->all->counters.ranges += !a->more;
    o->all->counters.range_parts += o->going_on;
    o->going_on = a->more;
    o->edge = a->edge;
}

static void on_table_answer(struct owner *o, const struct answer *a)
{
    bool missing = a->type == '-' && strstr(a->text, "there is no table") != NULL;
    bool later = a->type == '-' && strstr(a->text, "being repartitioned") != NULL;
    /* A node that is cut off shows what it knew. */
    later = later || (a->type == '*' && ((uint64_t)a->id < o->id || (uint64_t)a->epoch <= o->gone_epoch));
    if (later || (a->type == '-' && (starts(a->text, "UN") || starts(a->text, "OVER")))) return; /* again */
    if (o->state == OWNER_MAKE) {
        if (a->type == '-' && strstr(a->text, "already exists") == NULL) found(o, "it can't be made: ", a->text);
        o->state = OWNER_LOOK;
        o->all->counters.made++;
    } else if (missing && o->id != 0 && !o->may_be_gone) {
        found(o, "it has gone by itself", "");
    } else if (missing) {
        o->all->counters.dropped += o->id != 0;
        begin_anew(o);
        o->state = o->all->finishing ? OWNER_DONE : OWNER_MAKE;
    } else if (o->state == OWNER_DROP && o->epoch != 0) {
        if (a->type == '-' && strstr(a->text, "was changed") == NULL) found(o, "it can't be dropped: ", a->text);
        o->epoch = 0; /* ask until it is gone */
    } else if (a->type != '*') {
        found(o, "it can't be shown: ", a->text);
    } else {
        /* An attempt to make it that was thought lost may come after the table was dropped. */
        if (o->id != 0 && (uint64_t)a->id != o->id && !o->may_be_gone) found(o, "another one is in its place", "");
        if ((uint64_t)a->id != o->id) begin_anew(o);
        o->id = (uint64_t)a->id;
        o->epoch = (uint64_t)a->epoch;
        o->shown_epoch = MAX(o->shown_epoch, o->epoch);
        o->ordered = a->ordered;
        o->directory = a->directory;
        if (o->state == OWNER_LOOK) o->state = OWNER_WORK;
    }
}

static void on_assign_answer(struct owner *o, const struct answer *a)
{
    bool *own = &o->own[o->tenant], was = *own;
    if (starts(a->text, "UN") || starts(a->text, "OVER")) {
        o->vague = o->vague || starts(a->text, "UNKNOWN");
    } else if (a->type == '+') {
        *own = o->assign;
        o->all->counters.assigned++;
        if (was == *own && !o->vague) found(o, "what was assigned before was not: ", tenant_names[o->tenant]);
    } else if (strstr(a->text, "partitions of its own") != NULL) { /* it is as it was to be */
        *own = o->assign;
        if (was != *own && !o->vague) found(o, "an assignment came, or went, by itself: ", tenant_names[o->tenant]);
    } else if (strstr(a->text, "being repartitioned") == NULL && !o->changing) {
        found(o, "a tenant can't be assigned: ", a->text);
    }
}

static void on_answer(struct owner *o, const struct answer *a)
{
    struct key *k = &o->keys[o->key];
    bool refused = a->type == '-' && (starts(a->text, "UNAVAILABLE") || starts(a->text, "OVERLOADED"));
    refused = refused || (a->type == '-' && o->limited && o->command == COMMAND_SET && starts(a->text, "OOM"));
    if (o->step == STEP_CHOOSE) {
        o->caller.table_chosen = a->type == '+';
        if (!o->caller.table_chosen && !refused && !starts(a->text, "UNKNOWN")) found(o, "it can't be used: ", a->text);
    } else if (o->command == COMMAND_TABLE) {
        on_table_answer(o, a);
    } else if (o->command == COMMAND_ALTER) {
        o->all->counters.altered += a->type == '+';
        /* A colocated table has the copies of the other one. */
        bool expected = refused || starts(a->text, "UNKNOWN") || strstr(a->text, "alter that one") != NULL ||
                        strstr(a->text, "being repartitioned") != NULL;
        if (a->type == '-' && !expected) found(o, "it can't be altered: ", a->text);
    } else if (o->command == COMMAND_ASSIGN) {
        on_assign_answer(o, a);
    } else if (o->command == COMMAND_REPARTITION) {
        static const char *const reasons[] = {"repartitioned", "lies where", "being split", "UNKNOWN",
                                              "take them away first"};
        bool expected = refused || a->type == '+';
        for (size_t i = 0; i < ARRAY_COUNT(reasons); i++) expected = expected || strstr(a->text, reasons[i]) != NULL;
        if (!expected) found(o, "it can't be repartitioned: ", a->text);
        o->changing = true;
        o->all->counters.repartitions += a->type == '+';
    } else if (o->changing && a->type == '-' && (o->command == COMMAND_RANGE || starts(a->text, "TRYAGAIN"))) {
        if (o->state == OWNER_WORK) o->state = OWNER_LOOK;
        o->going_on = false;
    } else if (o->command == COMMAND_GET && a->type != '-') {
        on_read(o, a);
    } else if (o->command == COMMAND_RANGE && a->type == '*') {
        on_range(o, a);
    } else if (o->command == COMMAND_SET && a->type == '+') {
        o->all->counters.writes++;
        k->value = o->value;
    } else if (o->command == COMMAND_SET && starts(a->text, "UNKNOWN")) {
        k->open[k->open_count++] = o->value;
        o->all->counters.open++;
    } else if (!refused) {
        found(o, "an answer that no command should get: ", a->text);
    }
    if (o->state == OWNER_WORK && (k->open_count == OPEN_MAX || (!o->all->finishing && rng_chance(&o->all->rng, 60)))) {
        o->state = OWNER_DROP;
        o->epoch = 0;
        caller_hang_up(&o->caller);
    }
    if (rng_chance(&o->all->rng, 8)) caller_hang_up(&o->caller); /* another node */
    think(o);
}

/* No answer will come. */
static void on_lost(void *ctx)
{
    struct owner *o = ctx;
    struct key *k = &o->keys[o->key];
    o->vague = o->vague || (o->step == STEP_COMMAND && o->command == COMMAND_ASSIGN);
    o->changing = o->changing || (o->step == STEP_COMMAND && o->command == COMMAND_REPARTITION);
    if (o->step == STEP_COMMAND && o->command == COMMAND_SET) {
        k->open[k->open_count++] = o->value;
        o->all->counters.open++;
        if (k->open_count == OPEN_MAX) o->state = OWNER_DROP, o->epoch = 0;
    }
    think(o);
}

/* ---- the connection ---- */

static void on_told(void *ctx, const struct caller_reply *reply)
{
    struct answer a;
    struct reader r = reader_of(reply->raw);
    bool whole = read_answer(&r, &a);
    ASSERT(whole);
    on_answer(ctx, &a);
}

static void on_ready(void *ctx) { send_command(ctx); }

static void on_wake(void *ctx)
{
    struct owner *o = ctx;
    struct sim_cluster *c = o->all->cluster;
    if (o->state == OWNER_DONE) return;
    o->step = STEP_CONNECT;
    unsigned i = (unsigned)rng_below(&o->all->rng, *sim_cluster_address_count(c));
    caller_begin(&o->caller, sim_cluster_addresses(c)[i], TIMEOUT_NS);
}

/* ---- all of them ---- */

static const struct caller_events events = {.wake = on_wake, .ready = on_ready, .reply = on_told, .lost = on_lost};

struct sim_tables *sim_tables_new(struct world *w, struct sim_cluster *c, unsigned owners, FILE *history)
{
    struct sim_tables *t = mem_zalloc(sizeof *t);
    t->world = w;
    t->cluster = c;
    t->count = owners;
    t->owners = mem_zalloc(owners * sizeof *t->owners);
    rng_init(&t->rng, rng_next(world_rng(w)));
    for (unsigned i = 0; i < owners; i++) {
        char host[16];
        struct owner *o = &t->owners[i];
        *o = (struct owner){.all = t, .number = i};
        o->caller.line = (struct history_line){.out = history, .workload = "tables", .process = i};
        snprintf(host, sizeof host, "t%u", i + 1);
        snprintf(o->name, sizeof o->name, database(o) ? "db%u" : "t%u", i + 1);
        caller_start(&o->caller, w, host, &events, o);
    }
    return t;
}

void sim_tables_finish(struct sim_tables *t) { t->finishing = true; }

bool sim_tables_finished(const struct sim_tables *t)
{
    for (unsigned i = 0; i < t->count; i++)
        if (t->owners[i].state != OWNER_DONE) return false;
    return t->finishing;
}

const char *sim_tables_finding(const struct sim_tables *t) { return t->finding[0] != 0 ? t->finding : NULL; }
const struct sim_tables_counters *sim_tables_counters(const struct sim_tables *t) { return &t->counters; }

/* ---- are dropped ones gone? ---- */

static bool host_gone(struct sim_server *s, struct host *h, FILE *out)
{
    struct buf lo = {0}, hi = {0};
    struct error err = {0};
    bool gone = rows_flush(h->rows, &err) == ST_OK;
    const struct catalog *catalog = s->node->shards[0].catalog;
    buf_put_be32(&lo, TABLE_DEFAULT);
    buf_put_be32(&hi, TABLE_SYSTEM);
    struct engine_iter *it = engine_iter_new(h->engine, NULL, buf_view(&lo), buf_view(&hi), ENGINE_DISK);
    for (engine_iter_first(it); gone && engine_iter_valid(it); engine_iter_next(it)) {
        uint32_t table = get_be32(engine_iter_key(it).p);
        gone = catalog_table_of_rows(catalog, table) != NULL;
        if (!gone && out != NULL) fprintf(out, "%s still has rows of table %u, which was dropped\n", s->host, table);
    }
    engine_iter_free(it);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return gone;
}

bool sim_tables_gone(struct sim_cluster *c, FILE *out)
{
    bool gone = true;
    for (unsigned i = 0; i < c->count; i++) {
        struct sim_server *s = &c->servers[i];
        if (s->lost || s->node == NULL || !world_running(s->machine)) continue;
        world_enter(s->machine);
        for (uint16_t k = 0; k < s->node->shard_count; k++)
            for (size_t h = 0; h < s->node->shards[k].host_count; h++)
                if (s->node->shards[k].hosts[h] != NULL && !host_failed(s->node->shards[k].hosts[h]))
                    gone = host_gone(s, s->node->shards[k].hosts[h], out) && gone;
        world_leave(c->world);
    }
    return gone;
}

/* ---- have tenants what they were assigned? ---- */

static void tenants_as_bytes(const struct catalog *c, struct buf *out)
{
    for (size_t i = 0; i < c->tenants->count; i++) {
        if (!c->tenants->items[i].assigned) continue;
        buf_put_u32(out, c->tenants->items[i].table);
        point_put(&c->tenants->items[i].lo, out);
    }
}

bool sim_tables_apart(struct sim_cluster *c, FILE *out)
{
    const struct catalog *newest = cluster_catalog(c);
    struct buf wanted = {0}, known = {0};
    bool good = true;
    for (size_t i = 0; newest != NULL && i < newest->tenants->count && good; i++) {
        const struct catalog_tenant *t = &newest->tenants->items[i];
        good = !t->assigned || catalog_tenant_partitions(newest, t) != 0;
        if (!good && out != NULL) fprintf(out, "a tenant of table %u shares a partition with others\n", t->table);
    }
    if (newest != NULL) tenants_as_bytes(newest, &wanted);
    for (unsigned i = 0; i < c->count && good; i++) {
        struct sim_server *s = &c->servers[i];
        if (s->lost || s->node == NULL || !world_running(s->machine) || s->node->shards == NULL) continue;
        const struct catalog *its = s->node->shards[0].catalog;
        buf_clear(&known);
        if (its != NULL) tenants_as_bytes(its, &known);
        good = bytes_equal(buf_view(&known), buf_view(&wanted));
        if (!good && out != NULL) fprintf(out, "%s knows other tenants than there are\n", s->host);
    }
    buf_deinit(&wanted);
    buf_deinit(&known);
    return good;
}
