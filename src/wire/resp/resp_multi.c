/* resp_multi.c - see resp_multi.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_multi.h"

#include "base/mem.h"
#include "model/catalog.h"
#include "session/multi.h"
#include "session/multi_value.h"
#include "wire/resp/cmd_door.h"
#include "wire/resp/command_build.h"

#define THERE_IS                                                                                                        \
    "GET, SET, GETSET, DEL and EXISTS of one key, INCR, INCRBY, DECR, DECRBY, SADD, SREM, SMEMBERS, SISMEMBER, SCARD, " \
    "HSET, HDEL, HGET, HGETALL, HLEN, SETBIT, GETBIT, SCAN, KEYS, DBSIZE, SIBLINGS, RESOLVE and CONFLICTS"
#define ERROR_MERGES                                                                                                    \
    "ERR not executed: the table takes only what merges (conflicts merge), and of two plain values one would be lost: " \
    "use INCR, SADD, HSET or SETBIT"

enum answer {
    OK,
    CHANGED,
    WAS_SET,
    TOTAL,
    VALUE,
    BEFORE,
    IS_THERE,
    HAS,
    COUNT,
    ELEMENTS,
    FIELD,
    SIBLINGS,
    CONFLICTS,
    REPLAY
};

struct rule {
    const char *name;
    uint8_t kind; /* enum crdt_kind */
    uint8_t answer;
    bool writes, removes;
    uint8_t from,
        step;    /* of the arguments that are changes of their own: from argv[from], `step` each. 0: there is one */
    int8_t sign; /* of a count; without an argument that is it */
    size_t most; /* words; 0: any number */
    const char *word; /* the last one has to be this; NULL: none */
};
/* Of those with the same name the first that fits. */
static const struct rule rules[] = {
    {"get", CRDT_VALUE, VALUE, .most = 2},
    {"set", CRDT_VALUE, OK, true, .most = 3},
    {"set", CRDT_VALUE, BEFORE, true, .most = 4, .word = "get"},
    {"getset", CRDT_VALUE, BEFORE, true, .most = 3},
    {"del", CRDT_VALUE, CHANGED, true, true, .most = 2},
    {"exists", CRDT_VALUE, IS_THERE, .most = 2},
    {"incr", CRDT_COUNT, TOTAL, true, .sign = 1, .most = 2},
    {"decr", CRDT_COUNT, TOTAL, true, .sign = -1, .most = 2},
    {"incrby", CRDT_COUNT, TOTAL, true, .sign = 1, .most = 3},
    {"decrby", CRDT_COUNT, TOTAL, true, .sign = -1, .most = 3},
    {"sadd", CRDT_MEMBER, CHANGED, true, false, 2, 1},
    {"srem", CRDT_MEMBER, CHANGED, true, true, 2, 1},
    {"smembers", CRDT_MEMBER, ELEMENTS, .most = 2},
    {"sismember", CRDT_MEMBER, HAS, .most = 3},
    {"scard", CRDT_MEMBER, COUNT, .most = 2},
    {"hset", CRDT_FIELD, CHANGED, true, false, 2, 2},
    {"hdel", CRDT_FIELD, CHANGED, true, true, 2, 1},
    {"hget", CRDT_FIELD, FIELD, .most = 3},
    {"hgetall", CRDT_FIELD, ELEMENTS, .most = 2},
    {"hlen", CRDT_FIELD, COUNT, .most = 2},
    {"setbit", CRDT_FLAG, WAS_SET, true, true, .most = 4, .word = "0"},
    {"setbit", CRDT_FLAG, WAS_SET, true, .most = 4},
    {"getbit", CRDT_FLAG, HAS, .most = 3},
    {"siblings", CRDT_VALUE, SIBLINGS, .most = 2},
    {"resolve", CRDT_VALUE, OK, true, true, .most = 3},
    {"resolve", CRDT_VALUE, OK, true, .most = 4},
    {"conflicts", CRDT_LOST, CONFLICTS, .most = 2},
    {"conflicts", CRDT_LOST, OK, true, true, .most = 3, .word = "clear"},
    {"conflicts", CRDT_LOST, REPLAY, .most = 4},
};

struct asked {
    struct resp_cmd *cmd;
    const struct rule *rule;
    struct level level;
    struct quorum quorum;
    struct multi *multi;
    uint32_t table;
    uint8_t conflicts; /* enum table_conflicts */
    bool writes;
    uint64_t number; /* REPLAY: of the one that is written again, from 1 */
    struct buf key;  /* … its key */
    struct buf name; /* of a field or member that is asked for */
};

/* ---- replies ---- */

/* Entries of one kind; of those with the same name the newest counts. The last one of a name is the newest. */
static uint64_t put_elements(struct bytes value, uint8_t kind, struct buf *out)
{
    struct crdt c;
    struct crdt_entry e, next;
    uint64_t count = 0;
    (void)crdt_read(value, &c);
    for (bool more = crdt_next(&c, &next); more;) {
        e = next;
        more = crdt_next(&c, &next);
        if (e.kind != kind || (more && next.kind == kind && bytes_equal(next.name, e.name))) continue;
        count++;
        if (out == NULL) continue;
        resp_put_bulk(out, e.name);
        if (kind == CRDT_FIELD) resp_put_bulk(out, e.value);
    }
    return count;
}

/* What RESOLVE wants to be told, and the values. */
static void put_siblings(struct bytes value, struct buf *out)
{
    struct crdt c;
    struct buf context = {0}, hex = {0};
    (void)crdt_read(value, &c);
    resp_put_array(out, 1u + crdt_count(value, CRDT_VALUE));
    crdt_context(value, &context);
    for (size_t i = 0; i < context.n; i++) buf_printf(&hex, "%02x", context.p[i]);
    resp_put_bulk(out, buf_view(&hex));
    for (struct crdt_entry e; crdt_next(&c, &e);)
        if (e.kind == CRDT_VALUE) resp_put_bulk(out, e.value);
    buf_deinit(&context);
    buf_deinit(&hex);
}

/* Of each that lost: when it was written (ms since 1970), its value, its field or member, and its type. */
static void put_conflicts(struct bytes value, struct buf *out)
{
    static const char *const types[] = {[CRDT_VALUE] = "string", [CRDT_COUNT] = "counter", [CRDT_MEMBER] = "set",
                                        [CRDT_FIELD] = "hash",   [CRDT_FLAG] = "flag",     [CRDT_LOST] = "dropped"};
    struct crdt c;
    char text[24];
    (void)crdt_read(value, &c);
    resp_put_array(out, crdt_count(value, CRDT_LOST));
    for (struct crdt_entry e; crdt_next(&c, &e);) {
        if (e.kind != CRDT_LOST) continue;
        e = crdt_lost(&e);
        if (e.kind == CRDT_COUNT || e.kind == CRDT_LOST)
            e.value = bytes_of(text, i64_to_text((int64_t)get_u64(e.value.p), text));
        resp_put_array(out, 4);
        resp_put_int(out, (int64_t)hlc_ms(e.dot.ts));
        resp_put_bulk(out, e.value);
        resp_put_bulk(out, e.name);
        resp_put_bulk_str(out, types[e.kind]);
    }
}

static void put_value(const struct asked *a, struct bytes value, struct buf *out)
{
    struct buf result = {0};
    multi_value_get(value, (enum table_conflicts)a->conflicts, &result);
    resp_put_result(out, a->cmd->proto, buf_view(&result));
    buf_deinit(&result);
}

static void put_reply(const struct asked *a, const struct multi_answer *got, struct buf *out)
{
    const struct rule *rule = a->rule;
    int proto = a->cmd->proto;
    struct crdt_entry e;
    uint8_t kind = crdt_kind(got->value);
    bool of_elements = rule->answer >= HAS && rule->answer <= FIELD;
    if (of_elements && kind != 0 && kind != rule->kind) {
        resp_put_errorf(out, MULTI_WRONGTYPE);
        return;
    }
    switch ((enum answer)rule->answer) {
    case REPLAY:
    case OK: resp_put_ok(out); break;
    case CHANGED: resp_put_int(out, got->changed); break;
    case WAS_SET: resp_put_int(out, got->was_there); break;
    case TOTAL: resp_put_int(out, crdt_total(got->value)); break;
    case VALUE: put_value(a, got->value, out); break;
    case BEFORE:
        if (got->was_there) resp_put_bulk(out, got->before);
        else resp_put_nil(out, proto);
        break;
    case IS_THERE: resp_put_int(out, kind != 0); break;
    case HAS: resp_put_int(out, crdt_has(got->value, rule->kind, buf_view(&a->name))); break;
    case COUNT: resp_put_int(out, (int64_t)put_elements(got->value, rule->kind, NULL)); break;
    case ELEMENTS:
        if (rule->kind == CRDT_FIELD) resp_put_map(out, proto, put_elements(got->value, rule->kind, NULL));
        else resp_put_set(out, proto, put_elements(got->value, rule->kind, NULL));
        put_elements(got->value, rule->kind, out);
        break;
    case FIELD:
        if (crdt_newest(got->value, CRDT_FIELD, buf_view(&a->name), &e)) resp_put_bulk(out, e.value);
        else resp_put_nil(out, proto);
        break;
    case SIBLINGS: put_siblings(got->value, out); break;
    case CONFLICTS: put_conflicts(got->value, out); break;
    }
}

/* What the answer was: of so many copies, and put together here. Of what was not executed there is none. */
static void end_receipt(struct asked *a, const struct multi_answer *got)
{
    struct resp_cmd *cmd = a->cmd;
    struct resp_receipt *is = &cmd->receipt;
    is->write = a->writes;
    is->asked = a->level;
    if (got->status == ST_OK && !got->refused) is->got = multi_receipt(a->multi, &a->level, got);
    resp_receipt_end(cmd->conn, is, cmd->proto, &cmd->reply);
}

static void end(struct asked *a)
{
    resp_cmd_done(a->cmd);
    buf_deinit(&a->key);
    buf_deinit(&a->name);
    mem_free(a);
}

static void on_answer(void *ctx, const struct multi_answer *got)
{
    struct asked *a = ctx;
    struct buf *out = &a->cmd->reply;
    if (a->cmd->conn != NULL) {
        end_receipt(a, got);
        if (got->refused) resp_put_error(out, bytes_str(got->text));
        else if (got->status != ST_OK) resp_put_status(out, a->writes, got->status, got->text);
        else put_reply(a, got, out);
    }
    end(a);
}

/* CONFLICTS key REPLAY n: what was lost is written again. */
static void on_lost(void *ctx, const struct multi_answer *got)
{
    struct asked *a = ctx;
    struct crdt c;
    struct crdt_entry e = {0};
    uint64_t left = a->number;
    if (got->status != ST_OK || a->cmd->conn == NULL) {
        on_answer(a, got);
        return;
    }
    (void)crdt_read(got->value, &c);
    while (left != 0 && crdt_next(&c, &e)) left -= e.kind == CRDT_LOST;
    if (left != 0 || crdt_lost(&e).kind == CRDT_LOST) {
        resp_put_errorf(&a->cmd->reply, "ERR there is no conflict %llu of this key: CONFLICTS lists them, from 1",
                        (unsigned long long)a->number);
        end(a);
        return;
    }
    struct error err;
    e = crdt_lost(&e);
    bool plain = e.kind == CRDT_VALUE;
    const struct crdt_change again = {.kind = e.kind, .name = e.name, .value = e.value};
    const struct kv_merge_write w = {.changes = &again,
                                     .count = 1,
                                     .how = plain && a->conflicts == CONFLICTS_SIBLINGS ? KV_MERGE_ALONE
                                                                                        : KV_MERGE_ALL};
    /* The table may have been altered meanwhile. */
    enum status st = multi_check(a->multi, a->table, buf_view(&a->key), &a->quorum, &err);
    if (st != ST_OK || (plain && a->conflicts == CONFLICTS_MERGE)) {
        if (st != ST_OK) resp_put_status(&a->cmd->reply, true, st, err.text);
        else resp_put_errorf(&a->cmd->reply, ERROR_MERGES);
        end(a);
        return;
    }
    a->writes = true;
    multi_write(a->multi, a->table, buf_view(&a->key), &w, &a->quorum, on_answer, a);
}

/* ---- requests ---- */

static const struct rule *find(const char *name, const struct bytes *argv, size_t argc)
{
    for (size_t i = 0; i < ARRAY_COUNT(rules); i++) {
        const struct rule *r = &rules[i];
        if (strcmp(r->name, name) != 0 || (r->most != 0 && argc > r->most)) continue;
        if (r->word != NULL && !command_word(argv[argc - 1], r->word)) continue;
        if (r->step != 2 || argc % 2 == 0) return r;
    }
    return NULL;
}

/* The changes that a command is; NULL: the error is written. */
static struct crdt_change *make_changes(struct resp_conn *c, const struct rule *rule, const struct bytes *argv,
                                        size_t argc, int64_t *more, size_t *out_n)
{
    size_t step = rule->step, n = step != 0 ? (argc - rule->from) / step : 1;
    if (rule->kind == CRDT_COUNT) {
        *more = 1;
        if (argc == 3 && (!bytes_to_i64(argv[2], more) || *more == INT64_MIN)) {
            resp_put_errorf(resp_conn_out(c), ERROR_INTEGER);
            return NULL;
        }
        *more *= rule->sign;
    }
    bool resolves = strcmp(rule->name, "resolve") == 0;
    struct crdt_change *made = mem_zalloc(n * sizeof *made);
    for (size_t i = 0; i < n; i++) {
        const struct bytes *at = argv + rule->from + i * step;
        made[i] = (struct crdt_change){.kind = rule->kind, .removes = rule->removes};
        if (step != 0) made[i].name = at[0];
        if (step == 2) made[i].value = at[1];
        if (rule->kind == CRDT_COUNT) made[i].value = bytes_of(more, sizeof *more);
        else if (rule->kind == CRDT_VALUE && !rule->removes) made[i].value = argv[resolves ? 3 : 2];
    }
    *out_n = n;
    return made;
}

static bool parse_context(struct bytes hex, struct buf *out)
{
    static const char digits[] = "0123456789abcdef";
    struct crdt c;
    for (size_t i = 0; i + 1 < hex.n; i += 2) {
        const char *high = hex.p[i] != 0 ? strchr(digits, hex.p[i]) : NULL;
        const char *low = hex.p[i + 1] != 0 ? strchr(digits, hex.p[i + 1]) : NULL;
        if (high == NULL || low == NULL) return false;
        buf_put_u8(out, (uint8_t)((high - digits) << 4 | (low - digits)));
    }
    return hex.n % 2 == 0 && crdt_read(buf_view(out), &c);
}

/* What does the table's policy say of this write? False: no, and the error is written. */
static bool allow(struct resp_conn *c, const struct rule *rule, const struct bytes *argv, uint8_t conflicts,
                  struct buf *context, struct kv_merge_write *w)
{
    bool plain = rule->kind == CRDT_VALUE && rule->writes;
    if (plain && strcmp(rule->name, "resolve") == 0) {
        w->how = KV_MERGE_KNOWING;
        bool good = parse_context(argv[2], context);
        w->context = buf_view(context);
        if (!good) resp_put_errorf(resp_conn_out(c), "ERR that is no context: SIBLINGS answers it before the values");
        return good;
    }
    if (plain && !rule->removes && conflicts == CONFLICTS_MERGE) {
        resp_put_errorf(resp_conn_out(c), ERROR_MERGES);
        return false;
    }
    if (plain && conflicts == CONFLICTS_SIBLINGS) w->how = KV_MERGE_ALONE;
    return true;
}

/* What can be said before anything is asked. False: the error is written. */
static bool check(struct resp_conn *c, const struct rule *rule, const struct bytes *argv, size_t argc,
                  uint64_t *out_number)
{
    struct buf *out = resp_conn_out(c);
    if (command_word(argv[0], "once") || command_word(argv[0], "outcome"))
        resp_put_errorf(
            out,
            "ERR not executed: replicas of this table take writes without agreeing, so two of them could each execute "
            "the same id: use a table with conflicts paxos");
    else if (rule == NULL)
        resp_put_errorf(out,
                        "ERR not executed: this is a multi table, whose replicas all take writes, and it has " THERE_IS
                        ". Conditional writes are for tables with conflicts paxos");
    else if (argv[1].n == 0)
        resp_put_errorf(out, "ERR not executed: the empty key of a multi table is its own: take another one");
    else if (rule->kind == CRDT_FLAG && !command_word(argv[2], "0"))
        resp_put_errorf(out,
                        "ERR not executed: in a multi table a key holds one flag, at offset 0: use a set for more");
    else if (rule->answer == WAS_SET && !rule->removes && !command_word(argv[3], "1"))
        resp_put_errorf(out, "ERR bit is not an integer or out of range");
    else if (rule->answer == REPLAY &&
             (argc != 4 || !command_word(argv[2], "replay") || !bytes_to_u64(argv[3], out_number) || *out_number == 0))
        resp_put_errorf(out, "ERR say CONFLICTS key, CONFLICTS key REPLAY number or CONFLICTS key CLEAR");
    else if ((rule->writes || rule->answer == REPLAY) && gate_clock(c->door->gate)->fenced)
        resp_put_status(out, true, ST_UNAVAILABLE, CLOCK_FENCED_TEXT);
    else return true;
    return false;
}

void resp_multi(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    const struct rule *rule = find(command->name, argv, argc);
    const struct catalog_table *t = gate_table(c->door->gate, c->table);
    struct asked asked = {.rule = rule, .level = resp_level(c), .multi = c->door->multi, .table = c->table};
    struct error err;
    struct buf context = {0};
    struct kv_merge_write w = {0};
    struct crdt_change *changes = NULL;
    int64_t more = 0;
    if (rule == NULL && resp_multi_scan(c, command, argv, argc)) return;
    c->session.last = resp_receipt_begin(c); /* if it is refused, RECEIPT must not tell of the command before */
    if (!check(c, rule, argv, argc, &asked.number)) return;
    asked.quorum = level_quorum(&asked.level);
    asked.conflicts = t != NULL ? t->is.conflicts : 0;
    asked.writes = rule->writes;
    enum status st = multi_check(asked.multi, c->table, argv[1], &asked.quorum, &err);
    if (st != ST_OK) {
        resp_put_status(resp_conn_out(c), rule->writes, st, err.text);
        return;
    }
    if (rule->writes) {
        if (!allow(c, rule, argv, asked.conflicts, &context, &w)) goto done;
        w.changes = changes = make_changes(c, rule, argv, argc, &more, &w.count);
        if (changes == NULL) goto done;
    }
    asked.cmd = resp_conn_barrier(c, command, rule->writes);
    if (asked.cmd == NULL) goto done;
    asked.cmd->receipt = resp_receipt_begin(c);
    struct asked *a = mem_zalloc(sizeof *a);
    *a = asked;
    if (rule->answer == REPLAY) buf_put_bytes(&a->key, argv[1]);
    else if (!rule->writes && argc > 2 && rule->kind != CRDT_FLAG) buf_put_bytes(&a->name, argv[2]);
    if (rule->writes) multi_write(a->multi, a->table, argv[1], &w, &a->quorum, on_answer, a);
    else multi_read(a->multi, a->table, argv[1], &a->quorum, rule->answer == REPLAY ? on_lost : on_answer, a);
done:
    buf_deinit(&context);
    mem_free(changes);
}

void cmd_multi_key(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (!resp_conn_look(c)) return;
    const struct level level = resp_level(c);
    if (c->by.kind != EVERYWHERE)
        resp_put_errorf(resp_conn_out(c), "ERR not executed: '%s' is for multi tables that merge, and this is none",
                        c->last_command->name);
    else if (!resp_level_refused(c, &level, resp_conn_out(c))) resp_multi(c, c->last_command, argv, argc);
}
