/* resp_salt.c - see resp_salt.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/spread/resp_salt.h"

#include "wire/resp/resp_branch.h"

#define LOOK_NS (2 * NS_PER_MS) /* between looks at the catalog, while a command waits */
#define WAIT_NS (5 * NS_PER_S)

/* The parts of the first of the command's keys that is salted, or on its way; NULL: there is none. */
static const struct catalog_table *parts_named(struct resp_conn *c, const struct bytes *argv, size_t first, size_t last,
                                               size_t step)
{
    const struct catalog_table *t = gate_table(c->door->gate, c->table);
    for (size_t i = first; t != NULL && i <= last; i += step) {
        const struct catalog_table *parts = gate_parts_of(c->door->gate, t, argv[i]);
        if (parts != NULL && parts->salt.state != SALT_PREPARING) return parts;
    }
    return NULL;
}

static void on_look(struct env_timer *timer) { resp_conn_wake(CONTAINER_OF(timer, struct resp_conn, salt.look)); }

/* The time counts from the connection's first command that met this state: a pipeline does not wait once for each. */
static enum salt_route wait_for_move(struct resp_conn *c, const struct catalog_table *parts)
{
    uint64_t now = env_now_ns(c->door->env);
    if (c->salt.waits_epoch != parts->epoch) c->salt.waits_ns = now;
    c->salt.waits_epoch = parts->epoch;
    if (now - c->salt.waits_ns >= WAIT_NS) {
        resp_put_errorf(resp_conn_out(c), "TRYAGAIN not executed: the key is %s", salt_state_name(parts->salt.state));
        return SALT_ROUTE_ANSWERED;
    }
    env_timer_stop(&c->salt.look);
    env_timer_init(c->door->loop, &c->salt.look, on_look);
    env_timer_start(&c->salt.look, LOOK_NS);
    return SALT_ROUTE_WAIT;
}

enum salt_route resp_salt_enter(struct resp_conn *c, const struct command *command, const struct bytes *argv,
                                size_t argc)
{
    size_t first, last, step;
    ASSERT(c->salt.table == 0);
    if (!resp_command_keys(command, argv, argc, &first, &last, &step)) return SALT_ROUTE_TABLE;
    const struct catalog_table *parts = parts_named(c, argv, first, last, step);
    if (parts == NULL) return SALT_ROUTE_TABLE;
    if (parts->salt.state != SALT_SALTED) return wait_for_move(c, parts);
    if (first + step <= last) {
        resp_put_errorf(resp_conn_out(c), "ERR not executed: " GATE_KEY_SALTED);
        return SALT_ROUTE_ANSWERED;
    }
    /* An earlier command may be on its way to the whole key. Were the key unsalted before it arrives, it would be executed after this one. */
    if (parts->epoch > c->salt.quiet_epoch) {
        if (!resp_conn_quiet(c)) return SALT_ROUTE_WAIT;
        c->salt.quiet_epoch = gate_epoch(c->door->gate);
    }
    c->salt.table = c->table;
    c->salt.by = c->by;
    c->table = parts->id;
    c->by = parts->is.by;
    return SALT_ROUTE_PARTS;
}

void resp_salt_leave(struct resp_conn *c)
{
    if (c->salt.table == 0) return;
    c->table = c->salt.table;
    c->by = c->salt.by;
    c->salt.table = 0;
}

void resp_salt_ended(struct request *r)
{
    if (r->status == ST_NOT_FOUND) r->status = error_set(&r->err, ST_MOVED, GATE_KEY_MOVES);
}

void resp_salt_keep(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct buf *kept = &c->salt.blocked;
    size_t bytes = 0;
    ASSERT(c->barrier && kept->n == 0);
    for (size_t i = 0; i < argc; i++) {
        bytes += argv[i].n + 16;
        if (bytes > BUF_KEEP) return;
        if (c->block != NULL && bytes_equal(argv[i], BYTES_LIT("$"))) return; /* later it would pass over entries */
    }
    resp_put_array(kept, argc);
    for (size_t i = 0; i < argc; i++) resp_put_bulk(kept, argv[i]);
}

/* Only under a newer catalog than it began with: else it would meet the same seal at once. */
bool resp_salt_again(struct resp_conn *c, enum status st)
{
    struct buf *kept = &c->salt.blocked;
    if (st != ST_MOVED || kept->n == 0 || c->table_epoch == gate_epoch(c->door->gate)) return false;
    if (c->in.n != c->in_at) buf_put(kept, c->in.p + c->in_at, c->in.n - c->in_at);
    buf_deinit(&c->in);
    c->in = *kept;
    c->in_at = 0;
    *kept = (struct buf){0};
    return true;
}

bool resp_salt_refuses_flush(struct resp_conn *c, bool all_tables)
{
    const struct catalog_table *t;
    for (size_t i = 0; (t = gate_each_table(c->door->gate, c->door->project, &i)) != NULL;) {
        if (t->salted_count == 0 || (all_tables ? !resp_table_is_in_branch(t, c->branch) : t->id != c->table)) continue;
        resp_put_errorf(resp_conn_out(c), "ERR not executed: table '%s' has salted keys: TABLE UNSALT them first",
                        t->is.name);
        return true;
    }
    return false;
}
