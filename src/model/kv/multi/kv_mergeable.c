/* kv_mergeable.c - see kv_mergeable.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/multi/kv_mergeable.h"

#include "base/mem.h"
#include "model/kv/multi/kv_claim.h"
#include "model/result.h"

#define NO_FORM                                                                                                       \
    "ERR not executed: this has no mergeable form. A multi table has plain reads and writes of one string, counter, " \
    "set, hash or flag, without expiry. Conditional writes need conflicts paxos"

/* Where the body has the key (kv_build.h). */
enum key_at { KEY_IS_BODY, KEY_FIRST, KEY_LIST };

static const struct form {
    uint16_t opcode;
    uint8_t key_at, kind; /* kind: enum crdt_kind */
    bool writes, removes;
    uint8_t reply; /* enum kv_merge_reply */
} forms[] = {
    {KV_SET, KEY_FIRST, CRDT_VALUE, .writes = true, .reply = KV_REPLY_OK},
    {KV_DEL, KEY_LIST, CRDT_VALUE, .writes = true, .removes = true},
    {KV_INCR, KEY_FIRST, CRDT_COUNT, .writes = true, .reply = KV_REPLY_TOTAL},
    {KV_SADD, KEY_FIRST, CRDT_MEMBER, .writes = true},
    {KV_SREM, KEY_FIRST, CRDT_MEMBER, .writes = true, .removes = true},
    {KV_HSET, KEY_FIRST, CRDT_FIELD, .writes = true},
    {KV_HMSET, KEY_FIRST, CRDT_FIELD, .writes = true, .reply = KV_REPLY_OK},
    {KV_HDEL, KEY_FIRST, CRDT_FIELD, .writes = true, .removes = true},
    {KV_SETBIT, KEY_FIRST, CRDT_FLAG, .writes = true, .reply = KV_REPLY_EXISTED},
    {KV_GET, KEY_IS_BODY, .kind = CRDT_VALUE},
    {KV_EXISTS, KEY_LIST, .kind = CRDT_VALUE},
    {KV_SMEMBERS, KEY_IS_BODY, .kind = CRDT_MEMBER},
    {KV_SISMEMBER, KEY_FIRST, .kind = CRDT_MEMBER},
    {KV_SCARD, KEY_IS_BODY, .kind = CRDT_MEMBER},
    {KV_HGET, KEY_FIRST, .kind = CRDT_FIELD},
    {KV_HEXISTS, KEY_FIRST, .kind = CRDT_FIELD},
    {KV_HGETALL, KEY_FIRST, .kind = CRDT_FIELD},
    {KV_HLEN, KEY_IS_BODY, .kind = CRDT_FIELD},
    {KV_GETBIT, KEY_FIRST, .kind = CRDT_FLAG},
};

static struct bytes take_rest(struct reader *r) { return reader_bytes(r, reader_left(r)); }

/* Takes the key off the body. NULL: the op has no form, or several keys. */
static const struct form *take_form(uint16_t opcode, struct reader *body, struct bytes *out_key)
{
    for (const struct form *f = forms; f < forms + ARRAY_COUNT(forms); f++) {
        if (f->opcode != opcode) continue;
        if (f->key_at == KEY_LIST && reader_varint(body) != 1) return NULL;
        *out_key = f->key_at == KEY_IS_BODY ? take_rest(body) : reader_lp(body);
        return f;
    }
    return NULL;
}

/* ---- writes ---- */

static enum status check_key(struct bytes key, struct error *err)
{
    if (key.n != 0) return ST_OK;
    return error_set(err, ST_INVALID, "ERR not executed: the empty key of a multi table is its own: take another one");
}

/* A whole value, a deletion or an increment of a value replaces what its writer may not have seen: the policy says whether it may. */
static void follow_policy(struct kv_merge_write *w, enum table_conflicts conflicts)
{
    const struct crdt_change *change = &w->changes[0];
    if (change->kind == CRDT_LOST)
        w->how = conflicts == CONFLICTS_SIBLINGS ? KV_MERGE_LOSERS_BUT_VALUES : KV_MERGE_LOSERS;
    if (change->kind != CRDT_VALUE && change->kind != CRDT_COUNT) return;
    if (conflicts == CONFLICTS_SIBLINGS) w->how = KV_MERGE_ALONE;
    if (conflicts == CONFLICTS_MERGE && !change->removes) w->how = KV_MERGE_REGISTER;
}

/* False: it has a condition or an expiry. */
static bool take_set(struct kv_mergeable *m, struct reader *body)
{
    uint8_t flags = reader_u8(body), when = reader_u8(body);
    m->owned->value = take_rest(body);
    if (flags & KV_SET_GET) m->write.reply = KV_REPLY_BEFORE;
    return (flags & ~(KV_SET_GET | KV_SET_TEXT)) == 0 && when == KV_WHEN_NONE;
}

static bool take_changes(struct kv_mergeable *m, const struct form *f, struct reader *body)
{
    bool named = f->kind == CRDT_MEMBER || f->kind == CRDT_FIELD;
    uint64_t count = named ? reader_varint(body) : 1;
    if (named && (count == 0 || count > reader_left(body))) return false;
    m->owned = mem_alloc(count * sizeof *m->owned);
    m->write = (struct kv_merge_write){.changes = m->owned, .count = count, .reply = f->reply};
    for (struct crdt_change *c = m->owned; c < m->owned + count; c++) {
        *c = (struct crdt_change){.kind = f->kind, .removes = f->removes};
        if (named) c->name = reader_lp(body);
        if (f->kind == CRDT_FIELD && !f->removes) c->value = reader_lp(body);
        if (f->kind == CRDT_COUNT) c->value = reader_bytes(body, sizeof(int64_t));
        if (f->kind == CRDT_FLAG) c->removes = reader_u8(body) == 0;
    }
    return (f->opcode != KV_SET || take_set(m, body)) && reader_done(body);
}

static enum status take_op(struct kv_mergeable *m, const struct op *op, enum table_conflicts conflicts,
                           struct error *err)
{
    struct reader body = reader_of(op->body);
    const struct form *f = take_form(op->opcode, &body, &m->key);
    if (f != NULL && f->kind == CRDT_FLAG && reader_u64(&body) != 0)
        return error_set(err, ST_INVALID,
                         "ERR not executed: in a multi table a key holds one flag, at offset 0: use a set for more");
    if (f == NULL || (f->writes && !take_changes(m, f, &body))) return error_set(err, ST_INVALID, NO_FORM);
    if (f->writes) follow_policy(&m->write, conflicts);
    return check_key(m->key, err);
}

static enum status take_once(struct kv_mergeable *m, struct reader body, enum table_conflicts conflicts,
                             struct error *err)
{
    struct op op;
    reader_varint(&body);
    m->id = reader_lp(&body);
    m->ttl_ms = reader_u64(&body);
    enum status st = check_key(m->id, err);
    if (st != ST_OK || reader_varint(&body) == 0) return st;
    if (!op_decode(reader_lp(&body), &op)) return error_set(err, ST_INVALID, NO_FORM);
    st = take_op(m, &op, conflicts, err);
    if (st != ST_OK || m->key.n <= KV_CLAIM_KEY_MAX) return st;
    return error_set(err, ST_INVALID, "ERR not executed: in a multi table ONCE takes keys of at most %u bytes",
                     KV_CLAIM_KEY_MAX);
}

enum status kv_mergeable_init(struct kv_mergeable *m, const struct op *op, enum table_conflicts conflicts,
                              struct error *err)
{
    *m = (struct kv_mergeable){0};
    if (op->opcode == KV_ONCE) return take_once(m, reader_of(op->body), conflicts, err);
    if (op->opcode != KV_OUTCOME) return take_op(m, op, conflicts, err);
    m->id = op->body;
    return check_key(m->id, err);
}

enum status kv_mergeable_init_change(struct kv_mergeable *m, struct bytes key, const struct crdt_change *change,
                                     const struct bytes *context, enum table_conflicts conflicts, struct error *err)
{
    *m = (struct kv_mergeable){.key = key, .owned = mem_copy(change, sizeof *change)};
    m->write = (struct kv_merge_write){.changes = m->owned, .count = 1, .reply = KV_REPLY_OK};
    if (context != NULL) {
        m->write.how = KV_MERGE_KNOWING;
        m->write.context = *context;
    } else {
        follow_policy(&m->write, conflicts);
    }
    return check_key(key, err);
}

void kv_mergeable_deinit(struct kv_mergeable *m) { mem_free(m->owned); }

/* ---- reads ---- */

void kv_mergeable_get(struct bytes value, enum table_conflicts conflicts, struct buf *out)
{
    struct crdt_entry e;
    char text[CRDT_TOTAL_TEXT];
    uint8_t kind = crdt_kind(value);
    unsigned siblings = crdt_count(value, CRDT_VALUE);
    if (kind == 0) result_nil(out);
    else if (kind == CRDT_COUNT) result_bulk(out, crdt_total_text(value, text));
    else if (kind == CRDT_FLAG) result_bulk(out, CRDT_FLAG_STRING);
    else if (kind == CRDT_VALUE && siblings > 1 && conflicts == CONFLICTS_SIBLINGS)
        result_error(out, "CONFLICT %u values were written at once: SIBLINGS shows them", siblings);
    else if (kind == CRDT_VALUE && crdt_newest(value, CRDT_VALUE, (struct bytes){0}, &e)) result_bulk(out, e.value);
    else result_error(out, KV_MERGE_WRONGTYPE);
}

/* Appends these parts (KV_HASH_FIELDS, KV_HASH_VALUES) of each member or field, and counts them. */
static uint64_t put_elements(struct bytes value, uint8_t parts, struct buf *out)
{
    struct crdt_walk walk;
    uint64_t count = 0;
    crdt_walk_init(&walk, value);
    for (struct crdt_entry e; crdt_next_shown(&walk, &e); count++) {
        if (parts & KV_HASH_FIELDS) result_bulk(out, e.name);
        if (parts & KV_HASH_VALUES) result_bulk(out, e.value);
    }
    return count;
}

static void put_all(struct bytes value, uint8_t kind, uint8_t parts, struct buf *out)
{
    uint64_t count = put_elements(value, 0, out);
    if (kind == CRDT_MEMBER) result_set(out, count);
    else if (parts == (KV_HASH_FIELDS | KV_HASH_VALUES)) result_map(out, count);
    else result_array(out, count);
    put_elements(value, parts, out);
}

void kv_mergeable_read(const struct op *op, struct bytes value, enum table_conflicts conflicts, struct buf *out)
{
    struct reader body = reader_of(op->body);
    struct bytes key;
    struct crdt_entry e;
    const struct form *f = take_form(op->opcode, &body, &key);
    ASSERT(f != NULL && !f->writes);
    uint8_t kind = crdt_kind(value);
    if (f->kind != CRDT_VALUE && kind != 0 && kind != f->kind) {
        result_error(out, KV_MERGE_WRONGTYPE);
        return;
    }
    switch (op->opcode) {
    case KV_GET: kv_mergeable_get(value, conflicts, out); break;
    case KV_EXISTS:
    case KV_GETBIT: result_int(out, kind != 0); break;
    case KV_SISMEMBER:
    case KV_HEXISTS: result_int(out, crdt_has(value, f->kind, take_rest(&body))); break;
    case KV_SCARD:
    case KV_HLEN: result_int(out, (int64_t)put_elements(value, 0, out)); break;
    case KV_SMEMBERS: put_all(value, f->kind, KV_HASH_FIELDS, out); break;
    case KV_HGETALL: put_all(value, f->kind, reader_u8(&body), out); break;
    case KV_HGET:
        if (crdt_newest(value, f->kind, take_rest(&body), &e)) result_bulk(out, e.value);
        else result_nil(out);
        break;
    default: ASSERT(false);
    }
}
