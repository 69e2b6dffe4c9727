/* outbox.c - writes invalidations to their connection, or takes them to the one that REDIRECT names.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "wire/resp/tracking/tracking_internal.h"

#define UNSENT_BYTES_MAX (8u << 20) /* behind more output than this, invalidations stay in their outbox */

void outbox_drop_all(struct tracker *t)
{
    t->outbox.drops_all = true;
    buf_deinit(&t->outbox.keys);
    resp_conn_wake(t->conn);
}

/* As in Redis, only BCAST puts several keys into one message, and they have one prefix. */
static bool joins_last_key(const struct tracker *t, struct bytes key)
{
    const struct outbox *outbox = &t->outbox;
    const struct row_node *prefix = outbox->keys.n != 0 ? interest_prefix(t, key) : NULL;
    if (prefix == NULL) return false;
    struct reader last = reader_of(bytes_of(outbox->keys.p + outbox->last_at, outbox->keys.n - outbox->last_at));
    return has_prefix(reader_lp(&last), prefix->key);
}

void outbox_add_key(struct tracker *t, struct bytes key)
{
    if (t->outbox.drops_all) return;
    if (t->outbox.keys.n == 0) resp_conn_wake(t->conn);
    buf_put_u8(&t->outbox.keys, joins_last_key(t, key));
    t->outbox.last_at = t->outbox.keys.n;
    buf_put_lp(&t->outbox.keys, key);
    if (t->outbox.keys.n > BACKLOG_BYTES_MAX) outbox_drop_all(t);
}

static void put_head(struct resp_conn *to)
{
    buf_put_bytes(&to->out, to->proto >= 3 ? BYTES_LIT(">2\r\n$10\r\ninvalidate\r\n")
                                           : BYTES_LIT("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"));
}

static void put_messages(struct resp_conn *to, const struct outbox *outbox)
{
    if (outbox->drops_all) {
        put_head(to);
        resp_put_nil(&to->out, to->proto);
    }
    for (struct reader keys = reader_of(buf_view(&outbox->keys)); reader_left(&keys) != 0;) {
        if (!reader_u8(&keys)) {
            size_t count = 1;
            struct reader next = keys;
            for (reader_lp(&next); reader_left(&next) != 0 && reader_u8(&next); reader_lp(&next)) count++;
            put_head(to);
            resp_put_array(&to->out, count);
        }
        resp_put_bulk(&to->out, reader_lp(&keys));
    }
}

/* ---- REDIRECT ---- */

struct delivery {
    struct resp_round round;
    struct resp_door *door;
    uint64_t from, role_id;
    struct tracking_mode mode;
    struct outbox outbox;
    bool has_arrived;
};

static void deliver(struct resp_round *round, struct resp_door *d)
{
    struct delivery *delivery = CONTAINER_OF(round, struct delivery, round);
    struct resp_conn *to = d->tracking != NULL ? map_get(&d->tracking->targets, delivery->mode.redirect) : NULL;
    if (to == NULL || to->kill || to->identity.principal.role_id != delivery->role_id) return;
    if (resp_conn_unsent(to) > d->config.subscriber_bytes_max) {
        d->stats.slow_closed++;
        to->kill = true;
    } else if (to->proto >= 3 || resp_pubsub_subscribed(to)) {
        put_messages(to, &delivery->outbox);
    }
    delivery->has_arrived = !to->kill;
    resp_conn_wake(to);
}

static void report_broken_redirect(struct tracker *t)
{
    t->redirect_is_broken = true;
    if (t->conn->proto < 3 || t->conn->kill || resp_conn_unsent(t->conn) > UNSENT_BYTES_MAX) return;
    buf_put_bytes(&t->conn->out, BYTES_LIT(">2\r\n$21\r\ntracking-redir-broken\r\n"));
    resp_put_int(&t->conn->out, (int64_t)t->mode.redirect);
}

static void end_delivery(struct resp_round *round)
{
    struct delivery *delivery = CONTAINER_OF(round, struct delivery, round);
    struct tracker *t = tracker_find(delivery->door, delivery->from);
    if (t != NULL) {
        t->is_redirecting = false;
        if (!delivery->has_arrived && t->mode.redirect == delivery->mode.redirect) report_broken_redirect(t);
        resp_conn_wake(t->conn);
    }
    delivery->door->parts_out--;
    buf_deinit(&delivery->outbox.keys);
    mem_free(delivery);
}

static void redirect(struct tracker *t)
{
    struct resp_conn *c = t->conn;
    struct delivery *delivery = mem_alloc(sizeof *delivery);
    *delivery = (struct delivery){{deliver, end_delivery},       c->door, c->id,
                                  c->identity.principal.role_id, t->mode, t->outbox};
    t->outbox = (struct outbox){0};
    t->is_redirecting = true;
    c->door->parts_out++;
    resp_door_go_round(c->door, &delivery->round);
}

void outbox_send(struct tracker *t)
{
    if ((!t->outbox.drops_all && t->outbox.keys.n == 0) || t->is_redirecting || t->conn->kill) return;
    if (t->mode.redirect != 0) {
        redirect(t);
    } else if (resp_conn_unsent(t->conn) <= UNSENT_BYTES_MAX) {
        if (t->conn->proto >= 3) put_messages(t->conn, &t->outbox);
        t->outbox.drops_all = false;
        resp_buf_recycle(&t->outbox.keys);
    }
}
