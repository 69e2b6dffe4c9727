/* resp_notify.c - keyspace notifications: which events a command makes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_notify.h"

#include "base/mem.h"
#include "model/kv/kv_build_types.h"
#include "model/kv/types/kv_bit.h"
#include "model/op_table.h"
#include "wire/resp/command_build.h"
#include "wire/resp/resp_branch.h"
#include "wire/resp/resp_projects.h"

static uint32_t asked_for(const struct resp_door *d, const struct catalog_table *t)
{
    if (t == NULL || t->is.database == TABLE_NO_DATABASE || is_dealt(t->is.by)) return 0;
    if (!resp_table_is_in_branch(t, 0)) return 0; /* a suffixed branch has only its parent's channels */
    if (t->is.extra[TABLE_EXTRA_NOTIFY] == 0) t = gate_table(d->gate, d->config.table);
    uint32_t classes = t != NULL ? (uint32_t)t->is.extra[TABLE_EXTRA_NOTIFY] : 0;
    return classes & (NOTIFY_KEYSPACE | NOTIFY_KEYEVENT) ? classes : 0;
}

bool resp_notify_wanted(const struct resp_door *d, const struct catalog_table *t)
{
    return (asked_for(d, t) & NOTIFY_OF_COMMANDS) != 0;
}

bool resp_notify_applies(const struct resp_conn *c, const struct command *command)
{
    return c->notifies && !is_dealt(c->by) && command->scope != SCOPE_ALL && !(command->flags & COMMAND_SILENT);
}

/* Queues the messages in the program, or publishes them if it is NULL. */
static void tell(struct resp_door *d, struct resp_program *p, const struct catalog_table *t, enum notify_class class,
                 const char *event, struct bytes key)
{
    uint32_t asked = asked_for(d, t);
    if (!(asked & class)) return;
    struct buf channel = {0};
    for (uint32_t form = NOTIFY_KEYSPACE; form <= NOTIFY_KEYEVENT; form <<= 1) {
        bool by_key = form == NOTIFY_KEYSPACE;
        if (!(asked & form)) continue;
        buf_clear(&channel);
        buf_printf(&channel, "__%s@%u__:", by_key ? "keyspace" : "keyevent", t->is.database);
        buf_put_bytes(&channel, by_key ? key : bytes_str(event));
        if (p != NULL) resp_program_publish(p, TOPIC_CHANNEL, buf_view(&channel), by_key ? bytes_str(event) : key);
        else resp_pubsub_post(d, TOPIC_CHANNEL, buf_view(&channel), by_key ? bytes_str(event) : key);
    }
    buf_deinit(&channel);
}

void resp_notify(struct resp_program *p, enum notify_class class, const char *event, struct bytes key)
{
    tell(p->door, p, gate_table(p->door->gate, p->table), class, event, key);
}

void resp_door_key_removed(struct resp_door *d, const struct catalog_table *t, struct bytes key, enum key_removal why)
{
    bool evicted = why == KEY_EVICTED;
    if (t != NULL) d = resp_door_of_project(d, definition_project(&t->is));
    if (d == NULL) return;
    resp_door_find_table(d);
    if (why == KEY_FIELDS_EXPIRED || why == KEY_LAST_FIELDS_EXPIRED) {
        tell(d, NULL, t, NOTIFY_EXPIRED, "hexpired", key);
        if (why == KEY_LAST_FIELDS_EXPIRED) tell(d, NULL, t, NOTIFY_GENERIC, "del", key);
        return;
    }
    *(evicted ? &d->stats.evicted_keys : &d->stats.expired_keys) += 1;
    tell(d, NULL, t, evicted ? NOTIFY_EVICTED : NOTIFY_EXPIRED, evicted ? "evicted" : "expired", key);
}

/* ---- the events of commands ---- */

struct key_state {
    struct bytes name;
    int64_t before, after;           /* versions; of an absent key 0 */
    int64_t size_before, size_after; /* see read_size */
    bool is_repeated;                /* the command has named it before */
};

struct write {
    const struct command *command;
    const struct command_op *op;
    struct key_state *keys;
    size_t key_count;
    struct buf bits_before, bits_after; /* see read_bits */
};

/* The event of the command's key number i. NULL: it has none. */
static const char *event_of(const struct write *w, size_t i)
{
    const struct buf *body = w->op->body;
    struct reader r = reader_of(buf_view(body));
    switch (w->op->opcode) {
    case KV_LPOP: return body->p[body->n - 10] == KV_END_FIRST ? "lpop" : "rpop";
    case KV_ZPOP: return body->p[body->n - 10] == KV_END_FIRST ? "zpopmin" : "zpopmax";
    case KV_LMOVE:
        if (i == 0) return body->p[body->n - 2] == KV_END_FIRST ? "lpop" : "rpop";
        return body->p[body->n - 1] == KV_END_FIRST ? "lpush" : "rpush";
    case KV_SMOVE: return i == 0 ? "srem" : "sadd";
    case KV_RENAME:
    case KV_RENAMENX: return i == 0 ? "rename_from" : "rename_to";
    case KV_GETEX: reader_lp(&r); return reader_u8(&r) == KV_WHEN_PERSIST ? "persist" : "expire";
    case KV_ZADD: reader_lp(&r); return reader_u8(&r) & KV_ZADD_INCR ? "zincr" : "zadd";
    default: return w->command->event.name;
    }
}

static bool sets_expiry(const struct command_op *op)
{
    struct reader r = reader_of(buf_view(op->body));
    reader_lp(&r);
    reader_u8(&r);
    uint8_t when = reader_u8(&r);
    return op->opcode == KV_SET && (when == KV_WHEN_RELATIVE || when == KV_WHEN_ABSOLUTE);
}

static void tell_deadlines(struct resp_program *p, const struct command_op *op, struct bytes key)
{
    struct reader r = reader_of(buf_view(op->body));
    reader_lp(&r);
    reader_u8(&r);
    uint8_t mode = reader_u8(&r);
    bool sets = kv_unordered_opcode(op->opcode) == KV_HSETEX,
         timed = mode == KV_WHEN_RELATIVE || mode == KV_WHEN_ABSOLUTE;
    bool passed = timed && reader_u64(&r) <= (mode == KV_WHEN_ABSOLUTE ? env_wall_ms(p->door->env) : 0);
    if (sets) resp_notify(p, NOTIFY_HASH, "hset", key);
    if (timed && (sets || !passed)) resp_notify(p, NOTIFY_HASH, "hexpire", key);
    if (passed) resp_notify(p, NOTIFY_HASH, "hexpired", key);
    if (mode == KV_WHEN_PERSIST) resp_notify(p, NOTIFY_HASH, "hpersist", key);
}

/* These ops give their key a new version even if its bits stay as they are. */
static bool writes_bits(const struct command_op *op) { return op->opcode == KV_SETBIT || op->opcode == KV_BITFIELD; }

static bool counts_as_changed(const struct write *w, const struct key_state *k)
{
    if (writes_bits(w->op)) return !bytes_equal(buf_view(&w->bits_before), buf_view(&w->bits_after));
    if (w->op->opcode == KV_LTRIM) return k->before != 0; /* as in Redis, even if it keeps every element */
    return k->before != k->after;
}

static void tell_key(struct resp_program *p, const struct write *w, size_t i)
{
    const struct key_state *k = &w->keys[i];
    uint16_t opcode = w->op->opcode;
    const char *event = event_of(w, i);
    bool changed = counts_as_changed(w, k);
    bool gone = k->after == 0, renames = opcode == KV_RENAME || opcode == KV_RENAMENX;
    if (k->is_repeated && opcode != KV_LMOVE && opcode != KV_MSET && opcode != KV_MSETNX)
        return; /* these write it again */
    if (op_has(opcode, OP_ADDS_CONSUMER) && k->size_after > k->size_before)
        resp_notify(p, NOTIFY_STREAM, "xgroup-createconsumer", k->name);
    if (!changed || op_has(opcode, OP_ADDS_CONSUMER) || opcode == KV_XACK) return;
    if (op_has(opcode, OP_SETS_DEADLINES)) tell_deadlines(p, w->op, k->name);
    else if (event != NULL && (!gone || !op_has(opcode, OP_DELETES_WHOLE)))
        resp_notify(p, w->command->event.class, event, k->name);
    if (opcode == KV_XADD && k->size_after <= k->size_before) resp_notify(p, NOTIFY_STREAM, "xtrim", k->name);
    if (gone && !renames) resp_notify(p, NOTIFY_GENERIC, "del", k->name);
    if (!gone && sets_expiry(w->op)) resp_notify(p, NOTIFY_GENERIC, "expire", k->name);
}

static bool add_key(void *ctx, struct bytes key, bool read)
{
    buf_put(ctx, &(struct key_state){.name = key}, sizeof(struct key_state));
    return true;
}

/* For XADD the stream's length, and for an op that may add a consumer the number of those in its group. */
static enum status read_size(struct resp_program *p, const struct command_op *op, struct bytes key, int64_t *out)
{
    struct buf body = {0};
    struct reader r = reader_of(buf_view(op->body));
    struct result size = {0};
    if (op->opcode == KV_XADD) {
        kv_build_key(&body, key);
    } else {
        if (op->opcode == KV_XREADGROUP) reader_bytes(&r, 1 + sizeof(uint64_t));
        else reader_lp(&r);
        buf_put_lp(&body, key);
        buf_put_lp(&body, reader_lp(&r));
    }
    enum status st = resp_program_op(p, op->opcode == KV_XADD ? KV_XLEN : KV_XINFO_CONSUMERS, OP_READ, buf_view(&body),
                                     &r);
    if (st == ST_OK && result_next(&r, &size)) *out = size.tag == 'a' ? (int64_t)size.count : size.number;
    buf_deinit(&body);
    return st;
}

/* Appends the results of reading the string's length, and the bits that the op names. */
static enum status read_bits(struct resp_program *p, const struct command_op *op, struct buf *out)
{
    struct buf fields = {0}, body = {0};
    struct reader r = reader_of(buf_view(op->body)), unused;
    struct bytes key = reader_lp(&r);
    struct kv_field field = {.bits = 1};
    for (uint64_t left = op->opcode == KV_SETBIT ? 1 : reader_varint(&r); left != 0; left--) {
        if (op->opcode == KV_SETBIT) field.offset = reader_u64(&r);
        else if (!kv_take_field(&r, &field)) break;
        field.op = KV_FIELD_GET;
        buf_put(&fields, &field, sizeof field);
    }
    kv_build_bitfield(&body, key, (const void *)fields.p, fields.n / sizeof field);
    enum status st = resp_program_op(p, KV_BITFIELD_RO, OP_READ, buf_view(&body), &unused);
    if (st == ST_OK) buf_put_bytes(out, buf_view(&p->result));
    if (st == ST_OK) st = resp_program_op(p, KV_STRLEN, OP_READ, key, &unused);
    if (st == ST_OK) buf_put_bytes(out, buf_view(&p->result));
    buf_deinit(&fields);
    buf_deinit(&body);
    return st;
}

static enum status read_versions(struct resp_program *p, struct write *w, bool after)
{
    for (struct key_state *k = w->keys; k < w->keys + w->key_count; k++) {
        struct reader r;
        struct result version = {0};
        enum status st = resp_program_op(p, KV_STORED_VERSION, OP_READ, k->name, &r);
        if (st != ST_OK) return st;
        result_next(&r, &version);
        *(after ? &k->after : &k->before) = version.number;
        if (w->op->opcode == KV_XADD || op_has(w->op->opcode, OP_ADDS_CONSUMER))
            st = read_size(p, w->op, k->name, after ? &k->size_after : &k->size_before);
        if (st != ST_OK) return st;
    }
    return writes_bits(w->op) ? read_bits(p, w->op, after ? &w->bits_after : &w->bits_before) : ST_OK;
}

static void mark_repeated_keys(const struct write *w)
{
    struct row_tree seen = {0};
    for (size_t i = 0; w->key_count > 1 && i < w->key_count; i++) {
        w->keys[i].is_repeated = row_tree_find(&seen, w->keys[i].name) != NULL;
        row_tree_put(&seen, w->keys[i].name, BYTES_LIT(""));
        if (i % 1024 == 1023) fiber_yield();
    }
    row_tree_deinit(&seen);
}

enum status resp_notify_run(struct resp_program *p, const struct command *command, const struct command_op *op)
{
    struct buf keys = {0};
    struct reader r;
    struct result result = {0};
    op_keys(&(struct op){.semantics = OP_SEMANTICS, .opcode = op->opcode, .body = buf_view(op->body)}, add_key, &keys);
    struct write w = {command, op, (void *)keys.p, keys.n / sizeof *w.keys};
    mark_repeated_keys(&w);
    enum status st = read_versions(p, &w, false);
    if (st == ST_OK) st = resp_program_op(p, op->opcode, op->flags, buf_view(op->body), &r);
    if (st == ST_OK) {
        result_next(&r, &result);
        struct buf own = p->result;
        p->result = (struct buf){0};
        st = read_versions(p, &w, true);
        buf_deinit(&p->result);
        p->result = own;
    }
    for (size_t i = 0; st == ST_OK && i < w.key_count; i++)
        if (w.keys[i].before == 0 && w.keys[i].after != 0 && !w.keys[i].is_repeated)
            resp_notify(p, NOTIFY_NEW, "new", w.keys[i].name);
    for (size_t i = 0; st == ST_OK && result.tag != 'e' && i < w.key_count; i++)
        tell_key(p, &w, op->opcode == KV_LMOVE ? 1 - i : i); /* Redis tells of the push first */
    buf_deinit(&keys);
    buf_deinit(&w.bits_before);
    buf_deinit(&w.bits_after);
    return st;
}
