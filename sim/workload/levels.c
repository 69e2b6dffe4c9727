/* levels.c - simulated clients that read at every level of consistency, and whether each level keeps its promises.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The place of a row: 0 before its first write, 1 once a = 1, 2 once b = 1, 3 once a = 2, … A read of a that says n came at place
 * 2n - 1 or 2n, one of b at 2n or 2n + 1.
 *
 * A receipt is judged by the same: a level that was got is held to what it promises, whatever was asked for; what was the newest so long
 * ago is not older; and all writes up to the timestamp, by their own receipts, are there. */
#include "sim/workload/levels.h"

#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "env/env.h"
#include "table/quorum.h"

#define PROCESSES     6
#define PLACES_MAX    4096u /* of a row; then a new one is begun */
#define TIMEOUT_NS    (8 * NS_PER_S)
#define ANSWERS_MAX   8
#define TOKEN_MAX     24
#define BOUND_NS      (200 * NS_PER_MS)
#define BOUND_MISSING 5
#define SWAPS_MAX     65536u
#define QUIET_NS      (10 * NS_PER_S)
#define AUDIT_NS      (500 * NS_PER_MS)

enum {
    ANY = 1 << CHECK_RECEIPT | 1 << CHECK_CONVERGED,
    ORDERED = ANY | 1 << CHECK_PREFIX | 1 << CHECK_AGREEMENT,
    DURABLE = 1 << CHECK_WRITE_ORDER | 1 << CHECK_DURABLE,
    QUORUM = ANY | DURABLE | 1 << CHECK_OWN_WRITES | 1 << CHECK_BOUND | 1 << CHECK_AT_ONCE,
    ALL = ORDERED | DURABLE,
    MONOTONIC = ALL | 1 << CHECK_MONOTONIC | 1 << CHECK_CAUSAL,
    SESSION = MONOTONIC | 1 << CHECK_OWN_WRITES,
    STRONG = SESSION | 1 << CHECK_BOUND | 1 << CHECK_AT_ONCE
};

static const struct {
    const char *name;
    uint32_t promises; /* bits of sim_check */
    uint64_t within_ns;
    uint64_t missing; /* places */
    unsigned copies;  /* of three replicas so many have a write, at least */
} levels[SIM_LEVELS_ALL] = {
    {"strong", STRONG, 0, 0},
    {"strong:near", STRONG, 0, 0},
    {"available", ALL, BOUND_NS, 0}, /* where its receipt says strong it has to be */
    {"bounded:200ms", ALL | 1 << CHECK_BOUND, BOUND_NS, 0},
    {"bounded:5entries", ALL | 1 << CHECK_BOUND, 0, BOUND_MISSING},
    {"session", SESSION, BOUND_NS, 0},
    {"monotonic", MONOTONIC, BOUND_NS, 0},
    {"eventual", ALL, BOUND_NS, 0},
    {"weak", ORDERED, BOUND_NS, 0},
    /* A write that has not reached all is seen by some reads, and not by others that come after them. */
    {"one", ANY, .copies = 1},
    {"local-quorum", ANY, .copies = 1},
    {"two", QUORUM, .copies = 2},
    {"quorum", QUORUM, .copies = 2},
    {"each-quorum", QUORUM, .copies = 2},
    {"any:3", QUORUM | 1 << CHECK_MONOTONIC | 1 << CHECK_CAUSAL, .copies = 3},
    {"all", QUORUM | 1 << CHECK_MONOTONIC | 1 << CHECK_CAUSAL, .copies = 3},
};
#define WEAK (SIM_LEVELS - 1)
#define ONE  SIM_LEVELS

/* The levels that one run of a multi table uses. */
static const struct group {
    unsigned first, count;
} groups[] = {{3, 4} /* bounded to monotonic */, {ONE, 2}, {ONE + 2, 3}, {ONE + 5, 2}};

static const char *const modes[SIM_MODES] = {
    "raft", "primary:sync", "primary:semi-sync:1", "primary:async", "primary:async, lost", "multi", "multi, paxos"};

/* How far a row was seen. */
struct seen {
    uint32_t row;
    uint32_t place;
};

struct row {
    uint32_t number; /* part of its keys' names */
    bool loose;      /* some of it was written at level one, among higher ones: one key says nothing of the other */
    uint32_t asked, acknowledged;      /* places */
    uint32_t shown[SIM_LEVELS_ALL][2]; /* 1 + what the first read of a, of b gave since the last write; 0: none yet */
    struct {
        uint64_t ns;                   /* when it was acknowledged */
        uint64_t ts;                   /* it has at most this timestamp, by its receipt; 0: that never came */
        struct seen before[PROCESSES]; /* what its writer's session had seen when it asked for it */
    } places[PLACES_MAX + 1];
};

enum task {
    TASK_NONE,
    TASK_WRITE,
    TASK_READ_A,
    TASK_READ_B,
    TASK_READ_BOTH,
    TASK_READ_TWO /* a of two rows */,
    TASK_SWAP /* writes the key that all share */
};

struct answer {
    char type; /* + - : $ _ * */
    int64_t numbers[2];
    char text[200]; /* of an array: its items, with blanks between them */
};

struct process {
    struct sim_levels *all;
    struct sim_node *machine;
    struct env_loop *loop;
    struct env_stream *stream;
    struct env_timer think, timeout;
    struct buf in;
    unsigned number, level;   /* level: of the request … */
    unsigned session_level;   /* … which is this, or ONE */
    bool hasty, read_loosely; /* the session makes requests at ONE now and then; it has read so */
    uint8_t task;
    bool connected, greets; /* greets: the first answers are to what a new connection begins with */
    unsigned prepares;      /* … of these to what makes and chooses the table */
    bool weakly;            /* its last write was answered before it was durable: it is made once more, for good */
    unsigned target;        /* whose row is read */
    uint32_t row;
    unsigned second; /* TASK_READ_TWO: likewise */
    uint32_t second_row;
    uint32_t swap; /* TASK_SWAP: the value */
    uint64_t since_ns;
    char token[TOKEN_MAX + 1]; /* "": the session begins */
    struct answer answers[ANSWERS_MAX];
    unsigned expected, got, session_ops;
    uint64_t session;
    uint64_t seen_ts; /* the highest timestamp that its receipts have named */
    /* What its session must see from now on, of each row. */
    struct seen written, read[PROCESSES], followed[PROCESSES];
    unsigned probe; /* the task that reads the key of the last request again, at another node; 0: none */
    struct seen read_key[PROCESSES][2]; /* … by key, for loose rows */
    struct row own;
};

struct sim_levels {
    struct world *world;
    struct sim_levels_options options;
    bool replicated;           /* the table is as the mode says */
    const struct group *group; /* of a multi table */
    struct process processes[PROCESSES];
    struct rng rng;
    bool finishing;
    bool quiet;                   /* faults and writes ended QUIET_NS ago */
    uint32_t swaps;               /* values of the shared key so far */
    bool replaced[SWAPS_MAX + 1]; /* … and which of them an acknowledged write has replaced */
    char finding[300];
    struct sim_levels_counters counters;
};

const char *sim_check_name(enum sim_check c)
{
    static const char *const names[SIM_CHECKS] = {"own writes", "monotonic", "causal",       "prefix",
                                                  "bound",      "receipt",   "across slots", "monotonic writes",
                                                  "agreement",  "durable",   "converged",    "converged at once"};
    return names[c];
}

const char *sim_level_name(unsigned level) { return levels[level].name; }
const char *sim_mode_name(enum sim_mode mode) { return modes[mode]; }

static uint32_t promises_of(enum sim_mode mode, unsigned level)
{
    if (mode == MODE_ASYNC_LOST) return 1 << CHECK_CONVERGED;
    if (mode == MODE_MULTI && level < SIM_LEVELS) { /* no log orders writes; only a session orders its own */
        uint32_t kept = levels[level].promises & ~(1u << CHECK_PREFIX | 1u << CHECK_AGREEMENT);
        return kept & 1u << CHECK_OWN_WRITES ? kept : kept & ~(1u << CHECK_WRITE_ORDER);
    }
    return mode == MODE_PAXOS ? STRONG : levels[level].promises;
}

bool sim_level_promises(enum sim_mode mode, unsigned level, enum sim_check c)
{
    return promises_of(mode, level) >> c & 1;
}

bool sim_level_given(enum sim_mode mode, unsigned level)
{
    if (level >= SIM_LEVELS) return mode == MODE_MULTI;
    return mode != MODE_MULTI || (level >= groups[0].first && level < groups[0].first + groups[0].count);
}

bool sim_quorum_is_majority(unsigned level)
{
    struct quorum q = {0};
    (void)quorum_parse(bytes_str(levels[level].name), &q, NULL);
    return q.kind != QUORUM_COUNT && q.kind != QUORUM_LOCAL;
}

bool sim_level_linearizable(enum sim_mode mode, unsigned level) { return promises_of(mode, level) == STRONG; }

/* ---- checks ---- */

static bool is_multi(const struct sim_levels *all) { return all->options.mode == MODE_MULTI; }

static void raise_seen(struct seen *s, struct seen to)
{
    if (to.row > s->row || (to.row == s->row && to.place > s->place)) *s = to;
}

static void check(struct process *p, enum sim_check c, uint64_t highest, uint64_t wanted)
{
    struct sim_levels *all = p->all;
    all->counters.checked[p->level][c]++;
    if (highest >= wanted) return;
    all->counters.failed[p->level][c]++;
    if (!sim_level_promises(all->options.mode, p->level, c) || all->finding[0] != 0) return;
    snprintf(all->finding, sizeof all->finding,
             "level %s promises '%s': process %u, at row %u of process %u, found %" PRIu64 " where %" PRIu64 " was due",
             levels[p->level].name, sim_check_name(c), p->number, p->row, p->target, highest, wanted);
}

static uint32_t acknowledged_at(const struct row *r, uint64_t ns)
{
    uint32_t place = r->acknowledged;
    while (place > 0 && r->places[place].ns > ns) place--;
    return place;
}

/* ---- receipts ---- */

struct receipt_seen {
    unsigned got; /* level */
    uint64_t ts;
    int64_t copies, stale_ms; /* of a write; of a read */
};

static bool parse_receipt(const struct answer *a, struct receipt_seen *out)
{
    char got[40], role[16], last[16];
    int64_t node, value;
    *out = (struct receipt_seen){0};
    /* NOLINTNEXTLINE(cert-err34-c): numbers as receipt_show writes them */
    if (sscanf(a->text, "asked %*s got %39s node %" SCNd64 " role %15s timestamp %" SCNu64 " %15s %" SCNd64, got, &node,
               role, &out->ts, last, &value) != 6)
        return false;
    *(last[0] == 'c' ? &out->copies : &out->stale_ms) = value;
    while (out->got < SIM_LEVELS_ALL && strcmp(levels[out->got].name, got) != 0) out->got++;
    return out->got < SIM_LEVELS_ALL;
}

/* What the receipt of a read says must have been in it. */
static uint32_t due_by_receipt(const struct process *p, const struct row *row, const struct receipt_seen *r)
{
    uint32_t due = 0, stamped = row->acknowledged;
    if (sim_level_promises(MODE_RAFT, r->got, CHECK_BOUND) && levels[r->got].missing == 0)
        due = acknowledged_at(row, p->since_ns - MIN(p->since_ns, levels[r->got].within_ns));
    if (r->stale_ms >= 0) { /* a node's clock may run a little slow */
        uint64_t ago = (uint64_t)r->stale_ms * (NS_PER_MS + NS_PER_MS / 20);
        due = MAX(due, acknowledged_at(row, p->since_ns - MIN(p->since_ns, ago)));
    }
    while (stamped > due && (row->places[stamped].ts == 0 || row->places[stamped].ts > r->ts)) stamped--;
    return stamped;
}

/* A write is on some disk, and stamped above what its session has seen; a weak one, which has to be asked for, claims neither. */
static void judge_write(struct process *p, const struct receipt_seen *r)
{
    if (r->got == WEAK || p->all->options.mode >= MODE_MULTI) check(p, CHECK_DURABLE, (uint64_t)r->copies, 2);
    if (r->got == WEAK) {
        check(p, CHECK_RECEIPT, p->level == WEAK && !p->weakly && r->copies == 0 && r->ts == 0, 1);
        return;
    }
    if (p->all->options.mode >= MODE_MULTI) { /* each node has its own clock */
        check(p, CHECK_RECEIPT, (uint64_t)r->copies, p->level >= SIM_LEVELS ? levels[p->level].copies : 2);
        return;
    }
    check(p, CHECK_RECEIPT, r->copies > 0 ? r->ts : 0, p->seen_ts + 1);
    p->own.places[p->own.asked].ts = r->ts;
}

/* The read has shown the row somewhere from `lowest` to `highest`. */
static void judge(struct process *p, uint32_t lowest, uint32_t highest, const struct receipt_seen *r)
{
    struct sim_levels *all = p->all;
    unsigned t = p->target;
    const struct row *row = &all->processes[t].own;
    if (p->row != row->number) return; /* its writer has given it up meanwhile */
    if (lowest > row->asked && all->finding[0] == 0)
        snprintf(all->finding, sizeof all->finding, "place %u of a row was read, and only %u were written", lowest,
                 row->asked);
    if (lowest > row->asked) return;
    if (t == p->number && p->written.row == p->row) check(p, CHECK_OWN_WRITES, highest, p->written.place);
    struct seen *read = row->loose ? &p->read_key[t][p->task - TASK_READ_A] : &p->read[t];
    if (read->row == p->row) check(p, CHECK_MONOTONIC, highest, read->place);
    if (p->followed[t].row == p->row && !row->loose) check(p, CHECK_CAUSAL, highest, p->followed[t].place);
    uint64_t within = levels[p->level].within_ns, missing = levels[p->level].missing;
    uint32_t due = p->since_ns > within ? acknowledged_at(row, p->since_ns - within) : 0;
    check(p, CHECK_BOUND, highest + missing, due);
    check(p, CHECK_RECEIPT, highest, due_by_receipt(p, row, r));
    raise_seen(read, (struct seen){p->row, lowest});
    /* What the writer had seen before is to be seen from now on. */
    for (unsigned i = 0; i < PROCESSES && lowest != 0; i++) raise_seen(&p->followed[i], row->places[lowest].before[i]);
}

/* Two rows were read together: was what the writer of one had seen of the other there? */
static void judge_across(struct process *p, uint32_t first, uint32_t second)
{
    const struct row *one = &p->all->processes[p->target].own, *two = &p->all->processes[p->second].own;
    if (one->number != p->row || two->number != p->second_row || first > one->asked || second > two->asked) return;
    struct seen of_one = two->places[second].before[p->target], of_two = one->places[first].before[p->second];
    bool good = (of_one.row != p->row || of_one.place <= first + 1) &&
                (of_two.row != p->second_row || of_two.place <= second + 1);
    check(p, CHECK_ACROSS, good, 1);
}

/* A write asks for the value that it replaces, unless it is to be answered weakly. */
static bool asks_replaced(const struct process *p)
{
    return p->level != WEAK || p->weakly || p->all->options.mode == MODE_PAXOS;
}

/* The repetition of a weak write follows that; any other write follows the previous value of its key. */
static void judge_order(struct process *p, uint64_t replaced)
{
    uint32_t value = (p->own.asked + 1) / 2;
    check(p, CHECK_WRITE_ORDER, replaced, p->weakly && p->level == WEAK ? value : value - 1);
}

/* Two writes that replaced the same value are two decisions for one version of the key. */
static void judge_swap(struct process *p, uint64_t replaced)
{
    struct sim_levels *all = p->all;
    bool first = replaced <= all->swaps && !all->replaced[replaced];
    check(p, CHECK_AGREEMENT, first, 1);
    if (first) all->replaced[replaced] = true;
}

/* Reads of a key with no write between or beside them. */
static void judge_convergence(struct process *p, uint32_t value)
{
    bool quiet = p->all->quiet;
    struct row *row = &p->all->processes[p->target].own;
    bool still = row->asked == row->acknowledged && row->places[row->asked].ns < p->since_ns;
    if (p->row != row->number || (!still && !quiet)) return;
    uint32_t *shown = &row->shown[quiet ? 0 : p->level][p->task - TASK_READ_A];
    if (*shown != 0) check(p, quiet ? CHECK_CONVERGED : CHECK_AT_ONCE, *shown == value + 1, 1);
    else *shown = value + 1;
}

/* ---- a session ---- */

static void hang_up(struct process *p)
{
    if (p->stream != NULL) env_stream_close(p->stream);
    p->stream = NULL;
    p->connected = false;
    buf_clear(&p->in);
}

static void begin_row(struct process *p)
{
    uint32_t number = p->own.number + 1;
    memset(&p->own, 0, sizeof p->own);
    p->own.number = number;
    p->weakly = false;
    p->all->counters.rows++;
}

static void begin_session(struct process *p)
{
    hang_up(p);
    const struct group *g = is_multi(p->all) ? p->all->group : &(struct group){0, SIM_LEVELS};
    p->level = p->session_level = g->first + (unsigned)rng_below(&p->all->rng, g->count);
    p->hasty = g == &groups[0] && p->all->options.clocks_right && rng_chance(&p->all->rng, 2);
    p->read_loosely = false;
    p->probe = TASK_NONE;
    memset(p->read_key, 0, sizeof p->read_key);
    if (p->own.loose && !p->all->quiet) begin_row(p); /* the new session need not find those writes */
    p->token[0] = 0;
    p->session_ops = 0;
    p->seen_ts = 0;
    p->written = (struct seen){0};
    memset(p->read, 0, sizeof p->read);
    memset(p->followed, 0, sizeof p->followed);
    p->session = ++p->all->counters.sessions;
}

static void think(struct process *p)
{
    p->task = TASK_NONE;
    env_timer_stop(&p->timeout);
    env_timer_start(&p->think, 2 * NS_PER_MS + rng_below(&p->all->rng, 30 * NS_PER_MS));
}

/* ---- commands ---- */

/* What a connection says first; returns how many answers that has. */
static unsigned prepare_table(const struct sim_levels *all, struct buf *b)
{
    const char *mode = modes[all->options.mode];
    if (is_multi(all)) {
        if (!all->replicated) buf_printf(b, "TABLE CREATE rows replication multi replicas 3\r\n");
        buf_printf(b, "TABLE USE rows\r\n");
        return 2 - all->replicated;
    }
    if (all->options.mode == MODE_PAXOS) { /* the other clients have made it */
        buf_printf(b, "TABLE USE agreed\r\n");
        return 1;
    }
    if (!all->replicated) buf_printf(b, "TABLE ALTER default replication %s\r\n", mode);
    return !all->replicated;
}

static void send_task(struct process *p)
{
    struct buf b = {0};
    p->expected = 3;
    p->got = 0;
    if (p->greets) {
        p->prepares = prepare_table(p->all, &b);
        buf_printf(&b, "CONSISTENCY %s\r\nRECEIPT ON\r\n", levels[p->session_level].name);
        p->expected += p->prepares + 2;
        if (p->token[0] != 0) {
            buf_printf(&b, "SESSION %s\r\n", p->token);
            p->expected++;
        }
    }
    const char *names = "ab";
    /* After the quiet time a quorum would hide a difference. */
    if (p->level != p->session_level || (p->all->quiet && is_multi(p->all))) buf_printf(&b, "AT one ");
    if (p->task == TASK_WRITE) {
        uint32_t place = p->own.acknowledged + 1;
        buf_printf(&b, "%sSET {r%u.%u}%c %u%s\r\n", p->weakly ? "AT strong " : "", p->number, p->row,
                   names[(place + 1) % 2], (place + 1) / 2, asks_replaced(p) ? " GET" : "");
    } else if (p->task == TASK_SWAP) {
        buf_printf(&b, "SET shared %u GET\r\n", p->swap);
    } else if (p->task == TASK_READ_BOTH) {
        buf_printf(&b, "MGET {r%u.%u}a {r%u.%u}b\r\n", p->target, p->row, p->target, p->row);
    } else if (p->task == TASK_READ_TWO) {
        buf_printf(&b, "MGET {r%u.%u}a {r%u.%u}a\r\n", p->target, p->row, p->second, p->second_row);
    } else {
        buf_printf(&b, "GET {r%u.%u}%c\r\n", p->target, p->row, names[p->task - TASK_READ_A]);
    }
    buf_put_bytes(&b, BYTES_LIT("RECEIPT\r\nSESSION\r\n"));
    env_stream_write(p->stream, buf_view(&b));
    buf_deinit(&b);
}

static void choose(struct process *p)
{
    struct sim_levels *all = p->all;
    if (p->probe != TASK_NONE && !all->quiet) {
        hang_up(p);
        p->task = (uint8_t)p->probe;
        p->probe = TASK_NONE;
        p->level = p->session_level;
        p->row = all->processes[p->target].own.number;
        return;
    }
    /* Multi tables take one key a command, and by Paxos those that lie together. */
    unsigned tasks = is_multi(all) ? 2 : all->options.mode == MODE_PAXOS ? 3 : 4;
    p->task = rng_chance(&all->rng, 3) ? TASK_WRITE : (uint8_t)(TASK_READ_A + rng_below(&all->rng, tasks));
    if (all->quiet) {
        begin_session(p); /* another level, at another node */
        p->task = (uint8_t)(TASK_READ_A + rng_below(&all->rng, 2));
    } else if (all->swaps < SWAPS_MAX && rng_chance(&all->rng, 16)) {
        p->task = TASK_SWAP;
        p->swap = ++all->swaps;
    }
    p->level = p->hasty && !all->quiet && rng_chance(&all->rng, 2) ? ONE : p->session_level;
    p->read_loosely = p->read_loosely || (p->level != p->session_level && p->task != TASK_WRITE);
    p->target = p->task == TASK_WRITE || rng_chance(&all->rng, 3) ? p->number
                                                                  : (unsigned)rng_below(&all->rng, PROCESSES);
    if (p->task == TASK_WRITE) {
        struct row *own = &p->own;
        if (own->acknowledged == PLACES_MAX) begin_row(p);
        own->asked = own->acknowledged + 1;
        memset(own->shown, 0, sizeof own->shown);
        own->loose = own->loose || p->level != p->session_level;
        bool follows = !p->weakly && !p->read_loosely;
        if (follows) memcpy(own->places[own->asked].before, p->read, sizeof p->read);
        for (unsigned i = 0; i < PROCESSES && follows; i++)
            raise_seen(&own->places[own->asked].before[i], p->followed[i]);
    }
    p->row = all->processes[p->target].own.number;
    p->second = (p->target + 1 + (unsigned)rng_below(&all->rng, PROCESSES - 1)) % PROCESSES;
    p->second_row = all->processes[p->second].own.number;
}

/* ---- answers ---- */

/* For checkers elsewhere. A row is written in turn: {r…}a is 1, {r…}b is 1, {r…}a is 2, … */
static void write_history(const struct process *p, const struct answer *a, const struct answer *receipt)
{
    static const char *const tasks[] = {"", "write", "read-a", "read-b", "read-both", "read-two", "swap"};
    const struct sim_levels *all = p->all;
    if (all->options.history == NULL) return;
    fprintf(all->options.history,
            "{\"workload\":\"levels\",\"process\":%u,\"session\":%" PRIu64
            ",\"level\":\"%s\",\"op\":\"%s\",\"row\":\"%u.%u\"",
            p->number, p->session, levels[p->level].name, tasks[p->task], p->target, p->row);
    if (p->task == TASK_READ_TWO) fprintf(all->options.history, ",\"second\":\"%u.%u\"", p->second, p->second_row);
    if (p->task == TASK_SWAP) fprintf(all->options.history, ",\"value\":%u", p->swap);
    if (p->task == TASK_WRITE) fprintf(all->options.history, ",\"place\":%u", p->own.asked);
    if (a != NULL && a->type != '-' && a->type != '+')
        fprintf(all->options.history, ",\"result\":[%" PRId64 ",%" PRId64 "]", a->numbers[0], a->numbers[1]);
    if (receipt != NULL && receipt->type == '*') fprintf(all->options.history, ",\"receipt\":\"%s\"", receipt->text);
    fprintf(all->options.history, ",\"invoke_ns\":%" PRIu64 ",\"return_ns\":%" PRIu64 ",\"outcome\":\"%s\"}\n",
            p->since_ns, world_now_ns(all->world),
            a == NULL || strncmp(a->text, "UNKNOWN", 7) == 0 ? "unknown"
            : a->type == '-'                                 ? "failed"
                                                             : "ok");
}

static void on_silence(struct process *p);

static bool starts(const char *text, const char *with) { return strncmp(text, with, strlen(with)) == 0; }

/* The session is told that it has seen what a failover has lost. */
static bool is_lost(const struct process *p, const struct answer *a)
{
    return p->all->options.mode == MODE_ASYNC && a->type == '-' && starts(a->text, "SESSION_LOST");
}

static void on_answers(struct process *p)
{
    struct sim_levels *all = p->all;
    const struct answer *a = &p->answers[p->expected - 3], *said = a + 1, *session = a + 2;
    bool lost = is_lost(p, a), refused = lost || starts(a->text, "UNAVAILABLE") || starts(a->text, "OVERLOADED");
    bool ended = false;
    refused = refused || strstr(a->text, "region that has no replica") != NULL;
    struct receipt_seen receipt = {0};
    bool has_receipt = said->type == '*' && parse_receipt(said, &receipt);
    write_history(p, a, said);
    unsigned prepares = p->greets ? p->prepares : 0;
    if (prepares != 0) all->replicated = all->replicated || p->answers[prepares - 1].type != '-';
    if (all->options.mode >= MODE_MULTI && prepares != 0 &&
        p->answers[prepares - 1].type == '-') { /* it worked in another table */
        on_silence(p);
        return;
    }
    for (unsigned i = prepares; i + 3 < p->expected; i++) {
        if (p->answers[i].type != '-') continue;
        /* A node whose clock was set back takes the token for one from the future. */
        ended = strstr(p->answers[i].text, "from the future") != NULL || starts(p->answers[i].text, "UNAVAILABLE") ||
                is_lost(p, &p->answers[i]);
        if (!ended && all->finding[0] == 0)
            snprintf(all->finding, sizeof all->finding, "a connection could not begin: %s", p->answers[i].text);
    }
    p->greets = false;
    if (a->type == '-' && !refused && !starts(a->text, "UNKNOWN") && all->finding[0] == 0)
        snprintf(all->finding, sizeof all->finding, "at level %s: %s", levels[p->level].name, a->text);
    if (has_receipt != (a->type != '-') && all->finding[0] == 0)
        snprintf(all->finding, sizeof all->finding, "the answer was %c%s, and its receipt %s", a->type, a->text,
                 said->text);
    if (p->task == TASK_WRITE && a->type == '+' && has_receipt && receipt.got == WEAK) {
        if (!ended) judge_write(p, &receipt);
        p->weakly = true;
        all->counters.weak++;
    } else if (p->task == TASK_WRITE && a->type != '-') {
        if (asks_replaced(p)) judge_order(p, (uint64_t)a->numbers[0]);
        p->weakly = false;
        p->own.acknowledged = p->own.asked;
        p->own.places[p->own.asked].ns = world_now_ns(all->world);
        if (ended)
            memset(p->own.places[p->own.asked].before, 0, sizeof p->own.places[0].before); /* it knew of nothing */
        if (has_receipt && !ended) judge_write(p, &receipt);
        if (!ended) raise_seen(&p->written, (struct seen){p->row, p->own.asked});
        all->counters.writes++;
    } else if (p->task == TASK_WRITE && !refused) {
        begin_row(p);
    } else if (p->task == TASK_SWAP && a->type != '-') {
        judge_swap(p, (uint64_t)a->numbers[0]);
    } else if (a->type != '-' && !ended) {
        uint32_t first = (uint32_t)a->numbers[0], second = (uint32_t)a->numbers[1];
        all->counters.reads++;
        if (p->task <= TASK_READ_B) judge_convergence(p, first);
        if (p->task == TASK_READ_A) judge(p, first != 0 ? 2 * first - 1 : 0, 2 * first, &receipt);
        else if (p->task == TASK_READ_B) judge(p, 2 * first, 2 * first + 1, &receipt);
        else if (p->task == TASK_READ_TWO) {
            judge_across(p, first != 0 ? 2 * first - 1 : 0, second != 0 ? 2 * second - 1 : 0);
            judge(p, first != 0 ? 2 * first - 1 : 0, 2 * first, &receipt);
        } else {
            check(p, CHECK_PREFIX, first == second || first == second + 1, 1);
            judge(p, first + second, first + second, &receipt);
        }
    }
    bool probes = p->level != p->session_level ||
                  (p->all->group == groups && is_multi(all) && rng_chance(&all->rng, 2));
    if (probes && a->type != '-' && p->task != TASK_SWAP)
        p->probe = p->task == TASK_WRITE ? TASK_READ_A + (p->own.asked + 1) % 2 : p->task;
    if (has_receipt && !ended) p->seen_ts = MAX(p->seen_ts, receipt.ts);
    if (session->type == '$') snprintf(p->token, sizeof p->token, "%s", session->text);
    if (ended || lost || session->type != '$' || (++p->session_ops > 20 && rng_chance(&all->rng, 20))) begin_session(p);
    else if (rng_chance(&all->rng, 6)) hang_up(p); /* another node, with the token */
    think(p);
}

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
    int64_t n;
    *out = (struct answer){0};
    if (!read_line(r, &line) || line.n == 0) return false;
    out->type = (char)line.p[0];
    struct bytes rest = bytes_of(line.p + 1, line.n - 1);
    snprintf(out->text, sizeof out->text, "%.*s", (int)MIN(rest.n, sizeof out->text - 1), (const char *)rest.p);
    if (out->type == '+' || out->type == '-' || !bytes_to_i64(rest, &n)) return true;
    if (n < 0) out->type = '_';
    if (n >= 0 && out->type == '$') {
        struct bytes text = reader_bytes(r, (size_t)n + 2);
        if (r->failed) return false;
        snprintf(out->text, sizeof out->text, "%.*s", (int)MIN((size_t)n, sizeof out->text - 1), (const char *)text.p);
        bytes_to_i64(bytes_str(out->text), &out->numbers[0]);
    }
    for (int64_t i = 0; i < n && out->type == '*'; i++) {
        struct answer item;
        if (!read_answer(r, &item)) return false;
        out->numbers[i % 2] = item.numbers[0];
        size_t at = i != 0 ? strlen(out->text) : 0;
        snprintf(out->text + at, sizeof out->text - at, "%s%s", i != 0 ? " " : "", item.text);
    }
    return true;
}

/* ---- the connection ---- */

/* No answer will come. */
static void on_silence(struct process *p)
{
    hang_up(p);
    if (p->task == TASK_NONE) return;
    write_history(p, NULL, NULL);
    if (p->task == TASK_WRITE) begin_row(p);
    think(p);
}

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct process *p = ctx;
    buf_put_bytes(&p->in, data);
    while (p->task != TASK_NONE && p->stream != NULL) {
        struct reader r = reader_of(buf_view(&p->in));
        struct answer a;
        if (!read_answer(&r, &a)) return;
        buf_consume(&p->in, (size_t)(r.p - p->in.p));
        p->answers[p->got++] = a;
        if (p->got == p->expected) on_answers(p);
    }
}

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text) { on_silence(ctx); }

static const struct env_stream_events events = {.data = on_data, .closed = on_closed};

static void on_connected(struct env_stream *s, void *ctx, enum status st)
{
    struct process *p = ctx;
    p->connected = st == ST_OK;
    if (p->connected && p->task != TASK_NONE) send_task(p);
    else if (!p->connected) on_silence(p);
}

static void on_timeout(struct env_timer *timer) { on_silence(CONTAINER_OF(timer, struct process, timeout)); }

static void on_think(struct env_timer *timer)
{
    struct process *p = CONTAINER_OF(timer, struct process, think);
    struct sim_levels *all = p->all;
    if (all->finishing) {
        think(p);
        return;
    }
    choose(p);
    p->since_ns = world_now_ns(all->world);
    env_timer_start(&p->timeout, TIMEOUT_NS);
    if (p->connected) {
        send_task(p);
        return;
    }
    p->greets = true;
    unsigned i = (unsigned)rng_below(&all->rng, *all->options.address_count);
    p->stream = env_connect(p->loop, all->options.addresses[i], &events, p, on_connected);
}

static void process_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct process *p = ctx;
    p->loop = loops[0];
    env_timer_init(p->loop, &p->think, on_think);
    env_timer_init(p->loop, &p->timeout, on_timeout);
    begin_session(p);
    begin_row(p);
    think(p);
}

/* ---- all of them ---- */

struct sim_levels *sim_levels_new(struct world *w, const struct sim_levels_options *options)
{
    struct sim_levels *all = mem_zalloc(sizeof *all);
    all->world = w;
    all->options = *options;
    all->replicated = options->mode == MODE_RAFT;
    rng_init(&all->rng, rng_next(world_rng(w)));
    size_t group = rng_below(&all->rng, 2 * ARRAY_COUNT(groups) - 2); /* the first one in half of the runs */
    all->group = &groups[group < ARRAY_COUNT(groups) ? group : 0];
    for (unsigned i = 0; i < PROCESSES; i++) {
        char host[16];
        struct process *p = &all->processes[i];
        p->all = all;
        p->number = i;
        snprintf(host, sizeof host, "l%u", i + 1);
        p->machine = world_node_new(w, host);
        world_start(p->machine, 1, process_main, p);
    }
    return all;
}

void sim_levels_finish(struct sim_levels *all) { all->finishing = true; }

bool sim_levels_finished(const struct sim_levels *all)
{
    for (unsigned i = 0; i < PROCESSES; i++)
        if (all->processes[i].task != TASK_NONE) return false;
    return all->finishing;
}

const char *sim_levels_finding(const struct sim_levels *all) { return all->finding[0] != 0 ? all->finding : NULL; }
const struct sim_levels_counters *sim_levels_counters(const struct sim_levels *all) { return &all->counters; }

bool sim_levels_converge(struct sim_levels *all)
{
    world_run(all->world, QUIET_NS);
    for (unsigned i = 0; i < PROCESSES; i++) memset(all->processes[i].own.shown, 0, sizeof all->processes[i].own.shown);
    all->quiet = true;
    all->finishing = false;
    world_run(all->world, AUDIT_NS);
    all->finishing = true;
    for (unsigned l = 0; l < SIM_LEVELS_ALL; l++)
        if (all->counters.failed[l][CHECK_CONVERGED] != 0) return false;
    return true;
}
