/* resp_execute.c - a parsed command is looked up, checked against its table, and handed to what runs it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "env/stream_origin.h"
#include "router/gate/gate_nodes.h"
#include "table/place.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/command_build.h"
#include "wire/resp/elements.h"
#include "wire/resp/resp_across.h"
#include "wire/resp/resp_flush.h"
#include "wire/resp/resp_internal.h"
#include "wire/resp/resp_job.h"
#include "wire/resp/resp_notify.h"
#include "wire/resp/resp_order.h"
#include "wire/resp/resp_txn.h"
#include "wire/resp/spread/resp_dealt.h"
#include "wire/resp/spread/resp_multi.h"
#include "wire/resp/spread/resp_salt.h"
#include "wire/resp/tracking/tracking.h"

bool resp_command_keys(const struct command *command, const struct bytes *argv, size_t argc, size_t *out_first,
                       size_t *out_last, size_t *out_step)
{
    if (command->flags & COMMAND_STREAM_KEYS) {
        *out_step = 1;
        return command_stream_keys(argv, argc, out_first, out_last);
    }
    if (command->flags & (COMMAND_KEY_COUNT | COMMAND_KEY_COUNT_SECOND) && command->key_first == 0) {
        uint64_t count;
        size_t first = command->flags & COMMAND_KEY_COUNT ? 2 : 3;
        *out_first = first;
        *out_step = (size_t)MAX(command->key_step, 1);
        if (!bytes_to_u64(argv[first - 1], &count) || count == 0 || count > (argc - first) / *out_step) return false;
        *out_last = first + ((size_t)count - 1) * *out_step;
        return true;
    }
    if (command->key_first <= 0 || (size_t)command->key_first >= argc) return false;
    int64_t last = command->key_last < 0 ? (int64_t)argc + command->key_last : command->key_last;
    if (last >= (int64_t)argc) last = (int64_t)argc - 1;
    if (last < command->key_first) return false;
    *out_first = (size_t)command->key_first;
    *out_last = (size_t)last;
    *out_step = (size_t)MAX(command->key_step, 1);
    return true;
}

static void unknown_command(const struct bytes *argv, size_t argc, struct buf *out)
{
    static const struct {
        const char *name, *why; /* a name that ends with a dot is the prefix of a module's commands */
    } left_out[] = {{"migrate", "no MIGRATE; use DUMP and RESTORE"},
                    {"ft.", "no Redis search; use SQL's or MongoDB's indexes"},
                    {"ts.", "no Redis time series; use a stream, or SQL"}};
    struct buf text = {0};
    for (size_t i = 0; i < ARRAY_COUNT(left_out); i++) {
        size_t length = strlen(left_out[i].name);
        bool is_prefix = left_out[i].name[length - 1] == '.' && argv[0].n > length;
        if (!bytes_equal_nocase(is_prefix ? bytes_of(argv[0].p, length) : argv[0], left_out[i].name)) continue;
        struct bytes shown = is_prefix ? argv[0] : bytes_str(left_out[i].name);
        resp_put_errorf(out, "ERR unknown command '%.*s': Cairn has %s", (int)MIN(shown.n, 128), (const char *)shown.p,
                        left_out[i].why);
        return;
    }
    buf_put_bytes(&text, BYTES_LIT("ERR unknown command '"));
    buf_put(&text, argv[0].p, MIN(argv[0].n, 128));
    buf_put_bytes(&text, BYTES_LIT("', with args beginning with: "));
    size_t from = text.n;
    for (size_t i = 1; i < argc && text.n - from < 128; i++) {
        size_t room = 128 - (text.n - from);
        buf_put_u8(&text, '\'');
        buf_put(&text, argv[i].p, MIN(argv[i].n, room));
        buf_put_bytes(&text, BYTES_LIT("' "));
    }
    resp_put_error(out, buf_view(&text));
    buf_deinit(&text);
}

static void unknown_subcommand(const struct command *command, struct bytes sub, struct buf *out)
{
    char upper[40];
    size_t n = strlen(command->name);
    for (size_t i = 0; i <= n; i++) {
        char ch = command->name[i];
        upper[i] = (char)(ch >= 'a' && ch <= 'z' ? ch - 32 : ch);
    }
    resp_put_errorf(out, "ERR unknown subcommand '%.*s'. Try %s HELP.", (int)MIN(sub.n, 128), (const char *)sub.p,
                    upper);
}

const struct command *resp_command_lookup(const struct bytes *argv, size_t argc, struct buf *out)
{
    const struct command *command = command_find(argv[0]);
    if (command == NULL || memchr(argv[0].p, '|', argv[0].n) != NULL) {
        unknown_command(argv, argc, out);
        return NULL;
    }
    if (argc >= 2 && command->flags & COMMAND_CONTAINER) {
        char name[64];
        size_t n = strlen(command->name);
        const struct command *sub = NULL;
        if (n + 1 + argv[1].n < sizeof name) {
            memcpy(name, command->name, n);
            name[n] = '|';
            memcpy(name + n + 1, argv[1].p, argv[1].n);
            sub = command_find(bytes_of(name, n + 1 + argv[1].n));
        }
        if (sub == NULL) {
            unknown_subcommand(command, argv[1], out);
            return NULL;
        }
        command = sub;
    }
    if (command->arity > 0 ? argc == (size_t)command->arity : argc >= (size_t)-command->arity) return command;
    bool exec = command->run == resp_txn_exec;
    resp_put_errorf(out, "%s wrong number of arguments for '%s' command",
                    exec ? "EXECABORT Transaction discarded because of:" : "ERR", command->name);
    return NULL;
}

bool resp_conn_moved(struct resp_conn *c, const struct point *at, bool read, struct buf *out)
{
    struct resp_door *d = c->door;
    if ((!d->config.redirects && !c->capa_redirect) || c->table != d->config.table) return false;
    if (gate_leads(d->gate, d->config.table, at)) return false;
    const struct gate_partition *p = gate_partition_of(d->gate, d->config.table, at);
    if (p == NULL || p->leader_node == 0) return false; /* the gate finds it, or says that there is none */
    struct gate_map map;
    gate_map_for_network(d->gate, d->config.table, stream_network(c->stream), &map);
    if (p->leader_node == map.self_node) return false; /* on another shard of this node */
    if (read && c->readonly)
        for (size_t i = 0; i < p->replica_count; i++)
            if (p->replica_nodes[i] == map.self_node) return false;
    for (size_t i = 0; i < map.node_count; i++) {
        if (map.nodes[i].node_id != p->leader_node) continue;
        resp_put_errorf(out, "MOVED %u %s:%u", at->slot, map.nodes[i].host, map.nodes[i].port);
        return true;
    }
    return false;
}

struct command_op resp_conn_op(const struct resp_conn *c, struct buf *body, struct buf *error)
{
    const struct resp_door_config *cfg = &c->door->config;
    bool is_plain = c->by.kind != EVERYWHERE && !is_dealt(c->by) && c->session.replication != REPLICATION_PAXOS;
    return (struct command_op){.body = body,
                               .error = error,
                               .value_max = c->value_max != 0 ? MIN(c->value_max, cfg->limits.bulk_max)
                                                              : cfg->limits.bulk_max,
                               .by = c->by,
                               .database = c->database,
                               .orders_hashes = is_plain,
                               .pops_from_buckets = is_plain && gate_has_feature(c->door->gate, FEATURE_BUCKET_POPS),
                               .multi_master = c->session.replication == REPLICATION_PAXOS,
                               .cluster = cfg->redirects};
}

/* True: all keys lie together, there. Where replicas agree on each write that takes the same part in {}, not only the same slot. */
static bool one_slot(const struct resp_conn *c, const struct bytes *argv, size_t first, size_t last, size_t step,
                     struct point *out)
{
    struct point at;
    bool by_tag = c->session.replication == REPLICATION_PAXOS;
    place_of(c->by, argv[first], out);
    for (size_t i = first + step; i <= last; i += step) {
        place_of(c->by, argv[i], &at);
        if (!point_equal(&at, out) || (by_tag && !bytes_equal(key_tag(argv[i]), key_tag(argv[first])))) return false;
    }
    return true;
}

void resp_conn_run_door(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    c->last_command = command;
    command->run(c, argv, argc);
}

bool resp_command_has_effects(const struct command *command)
{
    return command->flags & (COMMAND_WRITE | COMMAND_PUBLISHES);
}

/* Does CLIENT PAUSE hold it back? What ends the pause goes through. */
static bool paused(const struct resp_conn *c, const struct command *command)
{
    const struct resp_door *d = c->door;
    if (d->pause_ns == 0 || env_now_ns(d->env) >= d->pause_ns || command->run == cmd_client_unpause) return false;
    bool writes = resp_command_has_effects(command) ||
                  (c->txn != NULL && command->run == resp_txn_exec && resp_txn_writes(c));
    return d->pause_all || writes;
}

static bool waits_for_flush(const struct resp_conn *c, const struct command *command)
{
    if (!resp_flush_holds(c)) return false;
    return c->txn != NULL ? command->run == resp_txn_exec : command->scope != SCOPE_DOOR || command->key_first == 1;
}

/* A node that starts accepts clients before it has read its catalog. Until then it would take every table for one without
 * transactions: MSET would not be atomic. */
static bool lacks_catalog(const struct resp_conn *c)
{
    return gate_catalog(c->door->gate) == NULL && !MUTATION("command_runs_without_catalog");
}

/* True: the error is written. False: it comes again. The time counts from the connection's start, so a pipeline waits once. */
static bool gives_up_on_catalog(struct resp_conn *c, const struct command *command)
{
    struct resp_door *d = c->door;
    c->held = env_now_ns(d->env) - c->since_ns < d->config.catalog_wait_ns;
    d->awaits_catalog = d->awaits_catalog || c->held;
    if (c->held) return false;
    resp_txn_refuse_early(c, command, "this node has no catalog yet");
    return true;
}

/* May it add to its table? IF is what stands behind its THEN. */
static bool may_grow(const struct command *command, const struct bytes *argv, size_t argc)
{
    if (!(command->flags & COMMAND_HAS_THEN)) return (command->flags & COMMAND_GROWS) != 0;
    size_t then = argc > 5 && command_word(argv[4], "then") ? 4 : 3;
    if (argc < then + 2) return false;
    struct buf refusal = {0};
    const struct command *inner = resp_command_lookup(argv + then + 1, argc - then - 1, &refusal);
    buf_deinit(&refusal);
    return inner != NULL && (inner->flags & COMMAND_GROWS) != 0;
}

bool resp_conn_look(struct resp_conn *c)
{
    struct gate *g = c->door->gate;
    if (c->table_epoch == gate_epoch(g)) return resp_level_check(c);
    const struct catalog_table *t = gate_table(g, c->table);
    c->table_epoch = gate_epoch(g);
    c->value_max = t != NULL ? t->is.value_max : 0;
    c->full = t != NULL ? t->full : 0;
    c->notifies = resp_notify_wanted(c->door, t);
    c->salt.any = t != NULL && t->salted_count != 0;
    if (t != NULL) c->by = definition_keys_by(&t->is);
    resp_level_refresh(c, t);
    return resp_level_check(c);
}

/* Has the table been repartitioned since the connection looked? What is pending then is ordered by places that are no more. */
static bool repartitioned(const struct resp_conn *c)
{
    const struct catalog_table *t = c->table_epoch != gate_epoch(c->door->gate) ? gate_table(c->door->gate, c->table)
                                                                                : NULL;
    struct partitioner by = t != NULL ? definition_keys_by(&t->is) : c->by;
    return (by.kind != c->by.kind || by.argument != c->by.argument) && !MUTATION("pipeline_overtakes_cutover");
}

/* True: the error is written. */
static bool beyond_limits(struct resp_conn *c, const struct demands *d)
{
    struct error err;
    enum status st = demands_check(d, gate_table(c->door->gate, c->table), &err);
    if (st == ST_OK) return false;
    if (c->txn != NULL) resp_txn_spoil(c);
    resp_put_status(resp_conn_out(c), true, st, err.text);
    return true;
}

/* True: the error is written. */
static bool has_too_large_element(struct resp_conn *c, const struct command *command, const struct bytes *argv,
                                  size_t argc)
{
    struct error err;
    enum status st = elements_check(c->door->config.limits.memory_max, command, argv, argc, &err);
    if (st == ST_OK) return false;
    if (c->txn != NULL) resp_txn_spoil(c);
    resp_put_status(resp_conn_out(c), true, st, err.text);
    return true;
}

/* Does the table say no: is it full, are there too many arguments, is one larger than it allows, or what the session has seen lost? Then
 * the error is written. */
static bool refused(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    if (argc - 1 > c->door->config.data_args_max) {
        if (c->txn != NULL) resp_txn_spoil(c);
        resp_put_errorf(resp_conn_out(c),
                        "ERR not executed: %zu arguments, and a command takes at most %zu: send it in parts", argc - 1,
                        c->door->config.data_args_max);
        return true;
    }
    if (!resp_conn_look(c)) {
        if (c->txn != NULL) resp_txn_spoil(c);
        return true;
    }
    struct demands d = {.epoch = MAX(c->table_epoch, 1),
                        .grows = may_grow(command, argv, argc),
                        .default_level = !c->session.own && c->session.once == NULL};
    for (size_t i = 1; i < argc; i++) d.argument_bytes = MAX(d.argument_bytes, argv[i].n);
    if (has_too_large_element(c, command, argv, argc)) return true;
    demands_add(&c->demands, &d);
    return (c->full != 0 || c->value_max != 0) && beyond_limits(c, &d);
}

/* For a command with COMMAND_WHOLE_KEYS. True: the error is written. */
static bool table_lacks_command(struct resp_conn *c, const struct command *command)
{
    struct error err;
    if (command->scope == SCOPE_DOOR || (!is_dealt(c->by) && c->session.replication != REPLICATION_PAXOS)) return false;
    enum status st = error_set(&err, ST_UNSUPPORTED,
                               "round-robin, salted and multi-master tables do not have the command '%s'",
                               command->name);
    if (c->txn != NULL) resp_txn_spoil(c);
    resp_put_status(resp_conn_out(c), true, st, err.text);
    return true;
}

/* Of a table whose keys have parts. False: it comes again. */
static bool execute_dealt(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    struct point at = {0};
    if (resp_dealt_one(c, command, argv, argc, &at)) return resp_execute_slot(c, command, argv, argc, &at);
    if (!resp_conn_quiet(c)) return false;
    resp_dealt(c, command, argv, argc);
    return true;
}

/* READONLY and the levels of reads weaken only reads. */
static bool wants_transaction(const struct resp_conn *c, const struct command *command, struct level level)
{
    return command->flags & COMMAND_WRITE ? level.kind < LEVEL_WEAK : level.kind == LEVEL_STRONG && !c->readonly;
}

/* Of a command in parts: does it run as a program, for its events or because of an option? */
static bool is_program(const struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    struct buf body = {0}, error = {0};
    struct command_op op = resp_conn_op(c, &body, &error);
    op.takes_program = c->door->config.data != NULL && !op.multi_master && resp_has_transactions(c);
    bool is = op.takes_program && command->build(argv, argc, &op) == ST_OK && resp_program_needed(c, command, &op);
    buf_deinit(&body);
    buf_deinit(&error);
    return is;
}

/* A command with keys, or on all of them. False: it comes again. */
static bool execute_data(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    size_t first, last, step;
    struct point at = {0};
    c->last_command = command;
    const struct level level = resp_level(c);
    bool multi = c->by.kind == EVERYWHERE;
    /* There reads alone have a level, but for quorums, which say something about writes. */
    if ((multi || level.kind == LEVEL_QUORUM) && resp_level_refused(c, &level, resp_conn_out(c))) return true;
    if (multi) {
        if (!resp_conn_quiet(c)) return false;
        resp_multi(c, command, argv, argc);
        return true;
    }
    if (is_dealt(c->by) && command->scope != SCOPE_ALL) return execute_dealt(c, command, argv, argc);
    enum salt_route route = c->salt.any ? resp_salt_enter(c, command, argv, argc) : SALT_ROUTE_TABLE;
    if (route == SALT_ROUTE_PARTS) {
        bool begun = execute_dealt(c, command, argv, argc);
        if (!c->barrier) resp_salt_leave(c); /* else when it is done */
        return begun;
    }
    if (route != SALT_ROUTE_TABLE) return route == SALT_ROUTE_ANSWERED;
    if (command->scope != SCOPE_ALL && resp_command_keys(command, argv, argc, &first, &last, &step)) {
        if (one_slot(c, argv, first, last, step, &at)) {
            if (!(command->flags & COMMAND_IN_PARTS) || is_program(c, command, argv, argc))
                return resp_execute_slot(c, command, argv, argc, &at);
            if (!resp_conn_quiet(c)) return false;
            resp_job_parts(c, command, argv, argc, &at);
            return true;
        }
        /* Its builder finds that it has to be a program. */
        if (command->flags & COMMAND_WHOLE_KEYS || (command->flags & COMMAND_WRITE && resp_notify_applies(c, command)))
            return resp_execute_slot(c, command, argv, argc, &at);
        if (command->scope == SCOPE_SLOT && resp_crosses_slots(c))
            return resp_conn_quiet(c) &&
                   resp_execute_slot(c, command, argv, argc, &(struct point){.slot = SLOT_SEVERAL});
        if (command->scope == SCOPE_SLOT) {
            resp_put_errorf(resp_conn_out(c), "%s", command_cross_slot(c->by));
            return true;
        }
        if (wants_transaction(c, command, level) && resp_pipeline_takes_keys(c, command, argv, first, last, step))
            return resp_execute_slot(c, command, argv, argc, &at);
    }
    if (command->scope == SCOPE_SLOT)
        return resp_execute_slot(c, command, argv, argc, &at); /* building it says what is wrong */
    if (!resp_conn_quiet(c)) return false;
    if (c->session.replication == REPLICATION_PAXOS && resp_multi_scan(c, command, argv, argc)) return true;
    if (command->scope == SCOPE_ALL) resp_job_all(c, command, argv, argc);
    else resp_job_fanout(c, command, argv, argc, wants_transaction(c, command, level) && resp_joins_whole_keys(c));
    return true;
}

bool resp_execute(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_door *d = c->door;
    resp_door_clear_scratch(d);
    const struct command *command = resp_command_lookup(argv, argc, &d->scratch);
    if (command == NULL) {
        d->stats.errors++;
        if (bytes_equal_nocase(argv[0], "exec")) { /* malformed, it ends the transaction nevertheless */
            resp_txn_drop(c);
            resp_watch_drop(c);
        } else if (c->txn != NULL) {
            resp_txn_spoil(c);
        }
        buf_put_bytes(resp_conn_out(c), buf_view(&d->scratch));
        return true;
    }
    if (c->script_batch != NULL && (!(command->flags & COMMAND_RUNS_SCRIPT) || c->tracker != NULL)) return false;
    c->found_command = command;
    enum resp_admission admission = resp_access_admit(c, command, argv, argc);
    if (admission == RESP_ADMITTED && d->config.table == RESP_TABLE_UNMADE)
        admission = resp_await_table(c, command, argv, argc);
    if (admission != RESP_ADMITTED) return admission == RESP_ANSWERED;
    if (c->subscriber != NULL && resp_pubsub_refuses(c, command)) return true;
    bool tracks = c->tracker != NULL || command->run == cmd_client_tracking;
    c->held = paused(c, command) || waits_for_flush(c, command) || (tracks && !tracking_admit(c, command, argv, argc));
    if (c->held) return false;
    if (c->txn == NULL) c->demands = (struct demands){0};
    bool on_keys = command->scope != SCOPE_DOOR || command->key_first == 1;
    bool needs_catalog = on_keys || command->flags & (COMMAND_WHOLE_KEYS | COMMAND_NEEDS_CATALOG);
    if (needs_catalog && lacks_catalog(c)) return gives_up_on_catalog(c, command);
    c->held = command->run == cmd_cluster_nodes && resp_cluster_awaits_masters(c);
    if (c->held) return false;
    if (on_keys && !resp_conn_quiet(c) && repartitioned(c)) return false;
    if (on_keys && c->session.receipts) resp_receipt_forget(c);
    if (on_keys && refused(c, command, argv, argc)) return true;
    if (command->flags & COMMAND_WHOLE_KEYS && table_lacks_command(c, command)) return true;
    if (c->txn != NULL && !(command->flags & COMMAND_NOT_QUEUED)) {
        resp_txn_queue(c, command, argv, argc);
        return true;
    }
    if (command->scope == SCOPE_DOOR) {
        if (command->flags & COMMAND_BARRIER && !resp_conn_quiet(c)) return false;
        c->last_command = command;
        c->again = false;
        command->run(c, argv, argc);
        return !c->again;
    }
    bool begun = execute_data(c, command, argv, argc);
    if (begun && tracks) tracking_note_command(c, command, argv, argc);
    bool waits = command->flags & COMMAND_BLOCKING && resp_conn_blocked(c);
    if ((waits || (begun && c->barrier && c->by.kind == DEALT)) && !c->reply_skip) resp_salt_keep(c, argv, argc);
    return begun;
}

/* AT level command …: one command at another level. It is a prefix, so nothing comes between, in a pipeline or in a client that
 * spreads commands over connections. */
void cmd_at(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct level level;
    struct error err = {0};
    const struct command *command = command_find(argv[2]);
    if (level_parse(argv[1], &level, &err) != ST_OK) {
        resp_put_errorf(resp_conn_out(c), "ERR %s", err.text);
    } else if (command != NULL && command->scope != SCOPE_SLOT && command->scope != SCOPE_FANOUT &&
               command->run != cmd_multi_key) {
        resp_put_errorf(resp_conn_out(c), "ERR AT is for commands with keys, not for '%s'", command->name);
    } else {
        c->session.once = &level;
        c->session.used = c->session.used || level.kind != LEVEL_STRONG;
        c->again = !resp_execute(c, argv + 2, argc - 2);
        c->session.once = NULL;
    }
}
