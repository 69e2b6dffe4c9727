/* move.c - MOVE, and COPY to another database: a DUMP in one table and a RESTORE in another, in one transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "data/bulk/transfer.h"
#include "router/admin/table_change.h"
#include "wire/resp/command_build.h"
#include "wire/resp/dump/dump.h"
#include "wire/resp/resp_branch.h"
#include "wire/resp/resp_notify.h"

struct transfer {
    struct bytes from, to;
    uint8_t database;
    bool replaces, moves;
};

static const struct catalog_table *table_of_database(const struct resp_door *d, uint8_t database)
{
    const struct catalog_table *table;
    for (size_t at = 0; (table = gate_each_table(d->gate, d->project, &at)) != NULL && table->is.database != database;)
        continue;
    return table;
}

static bool may_write(struct resp_program *p, const char *table, struct buf *out)
{
    return resp_access_allows(p->door, p->principal, (struct access_object){ON_TABLE, table}, MAY_WRITE, out);
}

/* As SELECT does, it makes the table of a number that has none. A refusal is written to `out`. */
static enum status make_table(struct resp_program *p, uint8_t database, struct buf *out)
{
    struct table_change change = {.verb = TABLE_CREATE};
    struct table_definition *is = &change.definition;
    uint32_t unused;
    if (database == 0) return data_table(p->session, BYTES_LIT("default"), &unused, &p->err);
    definition_init(is);
    snprintf(is->name, sizeof is->name, "db%u", database);
    is->database = database;
    if (p->door->project != PROJECT_DEFAULT) definition_make_automatic(is);
    enum status st = data_catch_up(p->session, &p->err);
    if (st != ST_OK || table_of_database(p->door, database) != NULL || !may_write(p, is->name, out) ||
        resp_number_awaits_branch(p->door, database, is->name))
        return st;
    st = data_change_table(p->session, &change, &p->err);
    return st == ST_OK || st == ST_EXISTS || st == ST_OUTCOME_UNKNOWN ? data_catch_up(p->session, &p->err) : st;
}

static uint64_t branch_of(const struct catalog_table *table)
{
    return table != NULL ? table->is.extra[TABLE_EXTRA_BRANCH] : 0;
}

/* A refusal is written to `out`. A branch stands for a server of its own, so no key enters or leaves one. */
static enum status find_target(struct resp_program *p, uint8_t database, uint32_t *out_table, struct buf *out)
{
    uint64_t branch = branch_of(gate_table(p->door->gate, p->table));
    size_t before = out->n;
    *out_table = 0;
    enum status st = branch == 0 && table_of_database(p->door, database) == NULL ? make_table(p, database, out) : ST_OK;
    if (st != ST_OK || out->n != before) return st;
    const struct catalog_table *table = table_of_database(p->door, database);
    if (branch != branch_of(table))
        resp_put_errorf(out, "ERR not executed: a key cannot move between a branch and another database");
    else if (table == NULL) resp_put_errorf(out, "ERR not executed: database %u can't be made", database);
    else if (may_write(p, table->is.name, out)) *out_table = table->id;
    return ST_OK;
}

static enum status read_number(struct resp_program *p, const char *command, struct bytes key, int64_t *out)
{
    struct reader in;
    struct result result;
    enum status st = resp_program_call(p, WITHOUT_EVENTS, (const struct bytes[]){bytes_str(command), key}, 2, &in);
    *out = st == ST_OK && result_next(&in, &result) && result.tag == 'i' ? result.number : 0;
    return st;
}

/* Runs in the target's table. `reply` gets that of RESTORE, or nothing if the key exists and stays. */
static enum status write_copy(struct resp_program *p, const struct transfer *t, struct bytes payload,
                              int64_t deadline_ms, struct buf *reply)
{
    char deadline[24];
    int64_t existed;
    const struct bytes argv[] = {BYTES_LIT("restore"),
                                 t->to,
                                 bytes_of(deadline, i64_to_text(deadline_ms, deadline)),
                                 payload,
                                 BYTES_LIT("absttl"),
                                 BYTES_LIT("replace")};
    enum status st = read_number(p, "exists", t->to, &existed);
    if (st != ST_OK || (existed != 0 && !t->replaces)) return st;
    size_t told = p->messages.n;
    st = resp_program_command(p, command_find(argv[0]), argv, ARRAY_COUNT(argv), reply);
    p->messages.n = told;
    if (st == ST_OK && reply->p[0] == '+' && existed == 0) resp_notify(p, NOTIFY_NEW, "new", t->to);
    return st;
}

static enum status transfer_payload(struct resp_program *p, const struct transfer *t, uint32_t target,
                                    struct bytes payload, struct buf *out)
{
    const struct command_op context = p->context;
    const uint32_t source = p->table;
    struct buf reply = {0};
    struct reader unused;
    int64_t deadline_ms;
    enum status st = read_number(p, "pexpiretime", t->from, &deadline_ms);
    const struct catalog_table *table = gate_table(p->door->gate, target);
    if (st != ST_OK) return st;
    if (table == NULL) return error_set(&p->err, ST_CONFLICT, "the table of database %u was dropped", t->database);
    p->table = target;
    p->context.by = definition_keys_by(&table->is);
    p->context.database = t->database;
    p->context.value_max = MIN(table->is.value_max != 0 ? table->is.value_max : UINT64_MAX,
                               p->door->config.limits.bulk_max);
    st = write_copy(p, t, payload, MAX(deadline_ms, 0), &reply);
    bool is_written = st == ST_OK && reply.n != 0 && reply.p[0] == '+';
    p->table = source;
    p->context = context;
    if (is_written && t->moves) {
        st = PROGRAM_CALL(p, WITHOUT_EVENTS, &unused, "del", t->from);
        resp_notify(p, NOTIFY_GENERIC, "move_from", t->from);
    }
    p->table = target;
    if (is_written) resp_notify(p, NOTIFY_GENERIC, t->moves ? "move_to" : "copy_to", t->to);
    p->table = source;
    if (is_written || reply.n == 0) resp_put_int(out, is_written);
    else buf_put_bytes(out, buf_view(&reply));
    buf_deinit(&reply);
    return st;
}

static enum status transfer(struct resp_program *p, const struct transfer *t, struct buf *out)
{
    struct buf payload = {0};
    size_t before = out->n;
    uint32_t target;
    enum status st = find_target(p, t->database, &target, out);
    if (st == ST_OK && out->n == before) st = dump_key(p, t->from, &payload, out);
    if (st == ST_OK && payload.n != 0) st = transfer_payload(p, t, target, buf_view(&payload), out);
    else if (st == ST_OK && out->n == before) resp_put_int(out, 0);
    buf_deinit(&payload);
    return st;
}

/* The builder has checked it. */
static uint8_t database_named(struct bytes number)
{
    uint64_t database = 0;
    bytes_to_u64(number, &database);
    return (uint8_t)database;
}

static enum status run_move(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    return transfer(p, &(struct transfer){argv[1], argv[1], database_named(argv[2]), .moves = true}, out);
}

enum status command_copy_program(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out)
{
    struct transfer t = {argv[1], argv[2]};
    for (size_t i = 3; i < argc; i++) {
        if (command_word(argv[i], "replace")) t.replaces = true;
        else t.database = database_named(argv[++i]);
    }
    return transfer(p, &t, out);
}

enum status command_build_move(const struct bytes *argv, size_t argc, struct command_op *out)
{
    int64_t database;
    if (out->cluster) return command_fail(out, "ERR MOVE is not allowed in cluster mode");
    if (command_i64(out, argv[2], &database) != ST_OK) return ST_INVALID;
    if (database < 0 || database >= (int64_t)TABLE_DATABASES) return command_fail(out, "ERR DB index is out of range");
    if (database == out->database) return command_fail(out, "ERR source and destination objects are the same");
    return command_program(out, "MOVE", run_move, true);
}
