/* resp_multi.c - see resp_multi.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/spread/resp_multi.h"

#include "base/hex.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/multi/kv_mergeable.h"
#include "model/result.h"
#include "router/multi/multi_once.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/command_build.h"

struct asked {
    struct resp_cmd *cmd;
    struct level level;
    struct quorum quorum;
    hlc_t after; /* what the session has seen */
    uint32_t table;
    uint8_t conflicts; /* enum table_conflicts */
    uint16_t opcode;
    struct buf body; /* of the op, or the key of a command that is none; `form` points into it */
    struct buf context;
    struct kv_mergeable form;
    /* A read makes its result of the key's value. NULL: the answer has the result. */
    void (*show)(const struct asked *a, struct bytes value, struct buf *out);
    uint64_t replay; /* the number of the conflict that is written again, from 1; 0: none */
};

static bool writes(const struct asked *a) { return a->form.write.count != 0 || a->form.ttl_ms != 0 || a->replay != 0; }

static void end(struct asked *a)
{
    if (a->cmd != NULL) resp_cmd_done(a->cmd);
    kv_mergeable_deinit(&a->form);
    buf_deinit(&a->body);
    buf_deinit(&a->context);
    mem_free(a);
}

/* ---- replies ---- */

static struct op op_of(const struct asked *a) { return (struct op){.opcode = a->opcode, .body = buf_view(&a->body)}; }

static void show_op(const struct asked *a, struct bytes value, struct buf *out)
{
    const struct op op = op_of(a);
    kv_mergeable_read(&op, value, a->conflicts, out);
}

/* What RESOLVE wants to be told, and the values. */
static void show_siblings(const struct asked *a, struct bytes value, struct buf *out)
{
    struct crdt c;
    struct buf context = {0};
    (void)crdt_read(value, &c);
    result_array(out, 1u + crdt_count(value, CRDT_VALUE));
    crdt_context(value, &context);
    result_bulk_head(out, 2 * context.n);
    hex_encode(buf_view(&context), out);
    for (struct crdt_entry e; crdt_next(&c, &e);)
        if (e.kind == CRDT_VALUE) result_bulk(out, e.value);
    buf_deinit(&context);
}

/* Whatever is hidden is either a sibling, which SIBLINGS shows, or a loser. */
static bool next_loser(const struct asked *a, struct crdt_walk *walk, struct crdt_entry *out)
{
    if (a->conflicts != CONFLICTS_SIBLINGS) return crdt_next_loser(walk, CRDT_LOSERS_ALL, out);
    return crdt_next_loser(walk, MUTATION("hidden_field_unlisted") ? CRDT_LOSERS_NONE : CRDT_LOSERS_BUT_VALUES, out);
}

/* Of each that lost: when it was written (ms since 1970), its value, its field or member, and its type. */
static void show_conflicts(const struct asked *a, struct bytes value, struct buf *out)
{
    static const char *const types[] = {[CRDT_VALUE] = "string", [CRDT_COUNT] = "counter", [CRDT_MEMBER] = "set",
                                        [CRDT_FIELD] = "hash",   [CRDT_FLAG] = "flag",     [CRDT_LOST] = "dropped"};
    struct crdt_walk walk;
    struct crdt_entry e;
    char text[24];
    uint64_t count = 0;
    for (crdt_walk_init(&walk, value); next_loser(a, &walk, &e);) count++;
    result_array(out, count);
    for (crdt_walk_init(&walk, value); next_loser(a, &walk, &e);) {
        if (e.kind == CRDT_COUNT || e.kind == CRDT_LOST)
            e.value = bytes_of(text, i64_to_text((int64_t)get_u64(e.value.p), text));
        result_array(out, 4);
        result_int(out, (int64_t)hlc_ms(e.dot.ts));
        result_bulk(out, e.value);
        result_bulk(out, e.kind != CRDT_COUNT ? e.name : (struct bytes){0});
        result_bulk(out, bytes_str(types[e.kind]));
    }
}

static void put_answer(const struct asked *a, const struct multi_answer *got)
{
    struct resp_cmd *cmd = a->cmd;
    struct buf shown = {0};
    cmd->receipt.write = writes(a);
    cmd->receipt.asked = a->level;
    if (got->status == ST_OK) {
        cmd->receipt.got = multi_receipt(cmd->door->multi, &a->level, got);
        resp_level_merged(cmd->conn, writes(a), got->ts, got->settled);
    }
    resp_receipt_end(cmd->conn, &cmd->receipt, cmd->proto, &cmd->reply);
    if (got->status == ST_OK && a->show != NULL) a->show(a, got->value, &shown);
    if (got->refused) resp_put_error(&cmd->reply, bytes_str(got->text));
    else if (got->status != ST_OK) resp_put_status(&cmd->reply, writes(a), got->status, got->text);
    else resp_put_result(&cmd->reply, cmd->proto, a->show != NULL ? buf_view(&shown) : got->result);
    buf_deinit(&shown);
}

static void on_answer(void *ctx, const struct multi_answer *got)
{
    struct asked *a = ctx;
    if (a->cmd->conn != NULL) put_answer(a, got);
    end(a);
}

/* ---- asking the replicas ---- */

static void submit(struct asked *a);

static enum status take_change(struct asked *a, struct crdt_change change, const struct bytes *context,
                               struct error *err)
{
    return kv_mergeable_init_change(&a->form, buf_view(&a->body), &change, context, a->conflicts, err);
}

static enum status take_loser(struct asked *a, struct bytes value, struct error *err)
{
    struct crdt_walk walk;
    struct crdt_entry e;
    crdt_walk_init(&walk, value);
    for (uint64_t number = 1; next_loser(a, &walk, &e); number++)
        if (number == a->replay && e.kind != CRDT_LOST)
            return take_change(a, (struct crdt_change){.kind = e.kind, .name = e.name, .value = e.value}, NULL, err);
    return error_set(err, ST_INVALID, "ERR there is no conflict %llu of this key: CONFLICTS lists them, from 1",
                     (unsigned long long)a->replay);
}

static void on_losers(void *ctx, const struct multi_answer *got)
{
    struct asked *a = ctx;
    struct error err;
    if (got->status != ST_OK || a->cmd->conn == NULL) on_answer(a, got);
    else if (take_loser(a, got->value, &err) == ST_OK) submit(a);
    else on_answer(a, &(struct multi_answer){.status = err.status, .text = err.text, .refused = true});
}

static void submit(struct asked *a)
{
    const struct resp_door *d = a->cmd->door;
    const struct kv_mergeable *f = &a->form;
    struct error err;
    enum status st = multi_check(d->multi, a->table, f->id.n != 0 ? f->id : f->key, &a->quorum, &err);
    if (writes(a) && gate_clock(d->gate)->fenced) st = error_set(&err, ST_UNAVAILABLE, CLOCK_FENCED_TEXT);
    if (st != ST_OK) on_answer(a, &(struct multi_answer){.status = st, .text = err.text});
    else if (f->id.n != 0) multi_once(d->gate, d->multi, a->table, f, &a->quorum, a->after, on_answer, a);
    else if (f->write.count != 0)
        multi_write(d->multi, a->table, f->key, &f->write, &a->quorum, a->after, on_answer, a);
    else multi_read(d->multi, a->table, f->key, &a->quorum, a->replay != 0 ? on_losers : on_answer, a);
}

/* ---- commands ---- */

static bool parse_context(struct bytes hex, struct buf *out)
{
    struct crdt c;
    return hex_decode_lower(hex, out) && crdt_read(buf_view(out), &c);
}

/* RESOLVE key context [value] */
static enum status parse_resolve(struct asked *a, const struct bytes *argv, size_t argc, struct error *err)
{
    struct crdt_change change = {.kind = CRDT_VALUE, .removes = argc == 3};
    if (argc > 4) return error_set(err, ST_INVALID, ERROR_SYNTAX);
    if (argc == 4) change.value = argv[3];
    if (!parse_context(argv[2], &a->context))
        return error_set(err, ST_INVALID, "ERR that is not a context: SIBLINGS answers it before the values");
    const struct bytes context = buf_view(&a->context);
    return take_change(a, change, &context, err);
}

/* SIBLINGS, RESOLVE and CONFLICTS are no ops. Those that read do so as GET does. */
static enum status parse_own(struct asked *a, const struct bytes *argv, size_t argc, struct error *err)
{
    a->opcode = KV_GET;
    kv_build_key(&a->body, argv[1]);
    if (command_word(argv[0], "resolve")) return parse_resolve(a, argv, argc, err);
    if (argc == 3 && command_word(argv[2], "clear"))
        return take_change(a, (struct crdt_change){.kind = CRDT_LOST, .removes = true}, NULL, err);
    if (argc == 2) a->show = command_word(argv[0], "siblings") ? show_siblings : show_conflicts;
    else if (argc != 4 || !command_word(argv[2], "replay") || !bytes_to_u64(argv[3], &a->replay) || a->replay == 0)
        return error_set(err, ST_INVALID, "ERR use CONFLICTS key, CONFLICTS key REPLAY number or CONFLICTS key CLEAR");
    const struct op op = op_of(a);
    return kv_mergeable_init(&a->form, &op, a->conflicts, err);
}

/* The op is built as for a table that is hashed by tag, which is how keys are spread over replica sets. */
static enum status parse_op(struct asked *a, struct resp_conn *c, const struct command *command,
                            const struct bytes *argv, size_t argc, struct error *err)
{
    struct buf error = {0};
    struct command_op built = resp_conn_op(c, &a->body, &error);
    built.by = (struct partitioner){.kind = HASH_TAG};
    enum status st = command->build != NULL ? command->build(argv, argc, &built) : ST_OK;
    a->opcode = built.opcode;
    const struct op op = op_of(a);
    if (st == ST_OK) st = kv_mergeable_init(&a->form, &op, a->conflicts, err);
    else error_set(err, st, "%.*s", (int)error.n, (const char *)error.p);
    if (a->form.write.count == 0 && a->form.id.n == 0) a->show = show_op;
    buf_deinit(&error);
    return st;
}

void resp_multi(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    const struct catalog_table *t = gate_table(c->door->gate, c->table);
    struct error err;
    if (resp_multi_scan(c, command, argv, argc)) return;
    struct asked *a = mem_alloc(sizeof *a);
    *a = (struct asked){.level = resp_level(c), .table = c->table, .conflicts = t != NULL ? t->is.conflicts : 0};
    enum status st = command->scope == SCOPE_DOOR ? parse_own(a, argv, argc, &err)
                                                  : parse_op(a, c, command, argv, argc, &err);
    if (st == ST_OK) a->cmd = resp_conn_barrier(c, command, writes(a));
    else resp_put_error(resp_conn_out(c), bytes_str(err.text));
    if (a->cmd == NULL) {
        end(a);
        return;
    }
    a->cmd->receipt = resp_receipt_begin(c);
    a->quorum = resp_level_needs(c, &a->level, writes(a));
    a->after = MAX(c->session.read_to, c->session.wrote_to);
    submit(a);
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
