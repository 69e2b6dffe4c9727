/* kv_register.c - keys of multi tables whose writes are agreed on before they are made: strings that hold a register (consensus/paxos.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each replica is a member of each key's register. What the register keeps is on disk before the answer leaves, as with any op. */
#include "consensus/paxos/paxos_tally.h"
#include "model/kv/multi/kv_merge.h"

#define NO_REGISTER "ERR this key holds no register"

uint64_t kv_register_sum(struct bytes key, struct bytes stored)
{
    struct paxos_register r;
    return paxos_register_load(stored, &r) ? kv_merge_sum(key, r.value) : 0;
}

static enum status store(struct kv_run *run, struct kv_key *k, struct bytes was, struct bytes is)
{
    struct kv_own own;
    enum status st = kv_own_open(run, &own);
    if (st == ST_OK) st = kv_tree_change(run, &own, k->key, kv_register_sum(k->key, was), kv_register_sum(k->key, is));
    if (st == ST_OK) kv_set_string(run, k, is, NULL);
    return st;
}

enum status kv_op_register(struct kv_run *run)
{
    struct kv_key k;
    struct paxos_message in, answer;
    struct paxos_register r;
    struct bytes key = reader_lp(&run->body), message = reader_bytes(&run->body, reader_left(&run->body));
    bool reads = run->op->opcode == KV_REGISTER_READ;
    if (run->body.failed || key.n == 0 || !paxos_message_decode(message, &in) || in.type == PAXOS_ANSWER ||
        reads != (in.type == PAXOS_READ))
        return kv_malformed(run);
    struct buf *value = kv_temp(run), *made = kv_temp(run);
    enum status st = kv_may_give(run);
    if (st == ST_OK) st = kv_open(run, &k, key);
    if (st == ST_OK && kv_is_string(&k)) st = kv_read(run, &k, 0, kv_length(&k), value);
    if (st != ST_OK) return st;
    if (!kv_may_be_string(&k) || !paxos_register_load(buf_view(value), &r)) return kv_error(run, NO_REGISTER);
    if (paxos_member_step(&r, &in, &answer)) {
        paxos_register_encode(&r, made);
        st = store(run, &k, buf_view(value), buf_view(made));
        if (st != ST_OK) return st;
        buf_clear(made);
    }
    if (answer.type != 0) {
        paxos_message_encode(&answer, made);
        result_bulk(run->out, buf_view(made));
        kv_gave(run, made->n);
    } else {
        result_nil(run->out);
    }
    return ST_OK;
}

enum status kv_register_take(struct kv_run *run, struct bytes key, unsigned member, struct bytes stored)
{
    struct kv_key k;
    struct paxos_register has;
    struct buf *tally = kv_temp(run), *next = kv_temp(run);
    enum status st = kv_open(run, &k, key);
    if (st == ST_OK) st = kv_merge_load(run, &k, tally);
    if (st != ST_OK) return st;
    if (member >= PAXOS_MEMBERS_MAX || !kv_may_be_string(&k) || !paxos_register_load(stored, &has) ||
        !paxos_tally_add(buf_view(tally), member, &has, next))
        return kv_error(run, NO_REGISTER);
    return store(run, &k, buf_view(tally), buf_view(next));
}
