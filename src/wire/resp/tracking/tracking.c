/* tracking.c - finds the keys that a tracking connection's commands read and write.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "data/txn/commit_writer.h"
#include "model/kv/kv.h"
#include "router/gate/gate_writer.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/command_row.h"
#include "wire/resp/tracking/tracking_internal.h"

struct tracking *tracking_of(struct resp_door *d)
{
    if (d->tracking != NULL) return d->tracking;
    d->tracking = mem_zalloc(sizeof *d->tracking);
    d->tracking->seed = env_random_u64(d->env);
    list_init(&d->tracking->by_age);
    return d->tracking;
}

void tracking_free(struct resp_door *d)
{
    struct tracking *all = d->tracking;
    if (all == NULL) return;
    ASSERT(all->trackers.count == 0 && all->targets.count == 0 && all->interest_bytes == 0);
    tables_free(all);
    map_deinit(&all->trackers);
    map_deinit(&all->targets);
    map_deinit(&all->interests);
    mem_free(all);
    d->tracking = NULL;
}

struct tracking_counts tracking_count(const struct resp_door *d)
{
    const struct tracking *all = d->tracking;
    if (all == NULL) return (struct tracking_counts){0};
    struct tracking_counts counts = {all->trackers.count, all->interests.count, all->interest_count};
    uint64_t id;
    void *t;
    for (size_t at = 0; map_each(&all->trackers, &at, &id, &t);)
        counts.prefixes += ((struct tracker *)t)->prefixes.count;
    return counts;
}

struct tracker *tracker_find(const struct resp_door *d, uint64_t client_id)
{
    return d->tracking != NULL ? map_get(&d->tracking->trackers, client_id) : NULL;
}

void tracking_stop(struct resp_conn *c)
{
    struct tracker *t = c->tracker;
    if (t == NULL) return;
    tables_leave_all(t);
    interests_clear(t);
    map_remove(&c->door->tracking->trackers, c->id);
    c->subscribed_bytes -= t->counted_bytes;
    c->tracker = NULL;
    row_tree_deinit(&t->prefixes);
    buf_deinit(&t->outbox.keys);
    mem_free(t);
}

void tracking_detach(struct resp_conn *c)
{
    tracking_stop(c);
    if (c->door->tracking != NULL) map_remove(&c->door->tracking->targets, c->id);
}

/* ---- around a command ---- */

bool tracking_covers_command(const struct resp_conn *c) { return c->tracker->covers_command; }
void tracking_cover_command(struct resp_conn *c) { c->tracker->covers_command = true; }
bool tracking_hides_own_writes(const struct resp_conn *c) { return c->tracker->mode.hides_own_writes; }

static bool prepare_to_turn_on(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    bool broadcasts = false;
    if (!bytes_equal_nocase(argv[2], "on") || gate_catalog(c->door->gate) == NULL) return true;
    for (size_t i = 3; i < argc; i++) broadcasts = broadcasts || bytes_equal_nocase(argv[i], "bcast");
    return tables_prepare(c, broadcasts);
}

/* Holding a command only spares its client the losses that a new feed begins with. */
bool tracking_admit(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    struct tracker *t = c->tracker;
    if (command->run == cmd_client_tracking) return prepare_to_turn_on(c, argv, argc);
    interests_settle(t);
    t->covers_command = t->mode.opts_in ? t->said_caching : !t->said_caching;
    t->changes_before_command = c->door->tracking->change_count;
    return command->scope == SCOPE_DOOR || tables_prepare(c, false);
}

void tracking_end_command(struct resp_conn *c)
{
    bool is_client = c->found_command != NULL && has_prefix(bytes_str(c->found_command->name), BYTES_LIT("client|"));
    if (c->txn == NULL && !is_client) c->tracker->said_caching = false;
}

void tracking_send(struct resp_conn *c)
{
    struct tracker *t = c->tracker;
    if (t->mode.broadcasts && c->salt.table == 0 && tables_begin_following(t, c->table)) interests_drop_all(t);
    interests_settle(t);
    outbox_send(t);
    size_t slots = t->interests.cap + t->own_writes.cap + t->older_own_writes.cap;
    c->subscribed_bytes -= t->counted_bytes;
    t->counted_bytes = t->prefix_bytes + t->notes.cap + t->outbox.keys.cap + slots * sizeof(struct map_slot);
    c->subscribed_bytes += t->counted_bytes;
}

/* ---- keys ---- */

static bool is_salted(struct gate *gate, uint32_t id, struct bytes name)
{
    const struct catalog_table *table = gate_table(gate, id);
    return table != NULL && table->salted_count != 0 && gate_parts_of(gate, table, name) != NULL;
}

/* A program names its keys as it goes, and may read one as it was before a change that has been reported already. */
static bool may_have_changed_during_command(const struct tracker *t, struct tracked_key key)
{
    const struct tracking *all = t->conn->door->tracking;
    return MAX(all->last_change[key.hash % CHANGE_BUCKETS], all->last_loss) > t->changes_before_command;
}

static void note_read(struct tracker *t, uint32_t table, struct bytes name)
{
    struct resp_door *d = t->conn->door;
    if (!t->covers_command || name.n > KV_KEY_MAX) return;
    struct tracked_key key = tracked_key(d->tracking, table, name);
    interest_read(t, key);
    if (!tables_follow(t, table) || is_salted(d->gate, table, name) || may_have_changed_during_command(t, key))
        interest_invalidate(t, key);
}

static void note_write(struct tracker *t, uint32_t table, struct bytes name, bool may_block)
{
    if (name.n <= KV_KEY_MAX && !resp_conn_quiet(t->conn))
        interest_write(t, tracked_key(t->conn->door->tracking, table, name), may_block);
}

static void note_keys(struct tracker *t, uint32_t table, const struct command *command, const struct bytes *argv,
                      size_t argc)
{
    size_t first, last, step;
    if (command->flags & COMMAND_RUNS_SCRIPT) return; /* its calls count */
    if (command->scope == SCOPE_ALL) {
        if (command->flags & COMMAND_WRITE && !resp_conn_quiet(t->conn)) t->drops_all_at = last_position(t->conn);
    } else if (resp_command_keys(command, argv, argc, &first, &last, &step)) {
        for (size_t i = first; i <= last; i += step) {
            unsigned use = i == first || command->key_use.others == 0 ? command->key_use.first
                                                                      : command->key_use.others;
            if (command->flags & COMMAND_READONLY) note_read(t, table, argv[i]);
            else if (!(use & RO)) note_write(t, table, argv[i], command->flags & COMMAND_BLOCKING);
        }
    }
}

void tracking_note_command(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc)
{
    note_keys(c->tracker, c->salt.table != 0 ? c->salt.table : c->table, command, argv, argc);
}

void tracking_note_call(struct resp_program *p, const struct command *command, const struct bytes *argv, size_t argc)
{
    struct tracker *t = tracker_find(p->door, p->client_id);
    if (t != NULL) note_keys(t, p->table, command, argv, argc);
}

void tracking_note_declared(struct resp_program *p, const struct bytes *keys, size_t count)
{
    struct tracker *t = tracker_find(p->door, p->client_id);
    for (size_t i = 0; t != NULL && i < count; i++) note_read(t, p->table, keys[i]);
}

static bool note_key_of_op(void *conn, struct bytes name, bool is_read)
{
    struct resp_conn *c = conn;
    if (is_read) note_read(c->tracker, c->table, name);
    else note_write(c->tracker, c->table, name, false);
    return true;
}

void tracking_note_op(struct resp_conn *c, const struct op *op) { op_keys(op, note_key_of_op, c); }

struct own_write {
    struct tracker *tracker;
    uint32_t table;
    uint64_t writer;
};

static bool note_written_key(void *ctx, struct bytes name, bool is_read)
{
    struct own_write *w = ctx;
    if (!is_read) interest_wrote(w->tracker, tracked_key(w->tracker->conn->door->tracking, w->table, name), w->writer);
    return true;
}

void tracking_note_write(struct resp_conn *c, const struct request *r)
{
    struct own_write write = {c->tracker, r->table, gate_writer(c->door->gate, r)};
    bool is_applied = r->consistency.level.kind != LEVEL_WEAK; /* else later reads may still find the old value */
    if (write.writer != 0 && is_applied)
        op_keys(&(struct op){.opcode = r->opcode, .body = buf_view(&r->body)}, note_written_key, &write);
}

void tracking_note_commit(struct resp_conn *c, struct resp_program *p)
{
    uint64_t writer = data_commit_writer(p->session);
    if (writer == 0 || !c->tracker->mode.hides_own_writes) return;
    for (struct row_node *n = row_tree_first(resp_program_written(p)); n != NULL; n = row_tree_next(n)) {
        struct reader written = reader_of(n->key);
        struct own_write write = {c->tracker, reader_u32(&written), writer};
        note_written_key(&write, reader_bytes(&written, reader_left(&written)), false);
    }
}
