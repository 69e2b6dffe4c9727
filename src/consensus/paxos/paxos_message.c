/* paxos_message.c - registers and messages as bytes.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   register: flags u8 (1 promised a fast ballot, 2 accepted in a fast one, 4 chosen)
 *             | varints: round and proposer promised, round and proposer accepted, step | value: the rest
 *   message:  type u8 | type answered u8 | flags u8 (1 granted, 2 has a value, 4 fast ballot)
 *             | varints: round, proposer, step | answers: register; PROPOSE, LEARN: value: the rest */
#include "consensus/paxos/paxos_internal.h"

#define ROUND_MAX (UINT64_MAX / 2) /* so that counting on never wraps */

void paxos_register_encode(const struct paxos_register *r, struct buf *out)
{
    buf_put_u8(out, (uint8_t)(r->promised.fast | r->ballot.fast << 1 | r->chosen << 2));
    const uint64_t fields[] = {r->promised.round, r->promised.proposer, r->ballot.round, r->ballot.proposer, r->step};
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) buf_put_varint(out, fields[i]);
    buf_put_bytes(out, r->value);
}

/* The lowest ballot belongs to nobody and is fast; the others have a proposer. */
static bool is_ballot(const struct paxos_ballot *b)
{
    return b->round <= ROUND_MAX && (b->round == 0) == (b->proposer == 0) && (b->round != 0 || b->fast);
}

static bool decode_register(struct reader *r, struct paxos_register *out)
{
    struct paxos_register got = {0};
    uint8_t flags = reader_u8(r);
    uint64_t *const fields[] = {&got.promised.round, &got.promised.proposer, &got.ballot.round, &got.ballot.proposer,
                                &got.step};
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) *fields[i] = reader_varint(r);
    got.promised.fast = flags & 1;
    got.ballot.fast = flags >> 1 & 1;
    got.chosen = flags >> 2 & 1;
    got.value = reader_bytes(r, reader_left(r));
    int order = paxos_ballot_compare(&got.ballot, &got.promised);
    if (r->failed || flags > 7 || !is_ballot(&got.promised) || !is_ballot(&got.ballot) || got.step == 0 ||
        got.step > ROUND_MAX || order > 0 || (order == 0 && got.ballot.fast != got.promised.fast))
        return false;
    *out = got;
    return true;
}

bool paxos_register_decode(struct bytes in, struct paxos_register *out)
{
    struct reader r = reader_of(in);
    return decode_register(&r, out);
}

void paxos_message_encode(const struct paxos_message *m, struct buf *out)
{
    buf_put_u8(out, m->type);
    buf_put_u8(out, m->to);
    buf_put_u8(out, (uint8_t)(m->granted | m->has_value << 1 | m->ballot.fast << 2));
    const uint64_t fields[] = {m->ballot.round, m->ballot.proposer, m->step};
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) buf_put_varint(out, fields[i]);
    if (m->type == PAXOS_ANSWER) paxos_register_encode(&m->found, out);
    else buf_put_bytes(out, m->value);
}

static bool is_message(const struct paxos_message *m)
{
    bool read = m->type == PAXOS_READ || (m->type == PAXOS_ANSWER && m->to == PAXOS_READ);
    bool prepare = m->type == PAXOS_PREPARE || (m->type == PAXOS_ANSWER && m->to == PAXOS_PREPARE);
    if (m->type < PAXOS_READ || m->type > PAXOS_ANSWER) return false;
    if (m->type == PAXOS_ANSWER ? m->to < PAXOS_READ || m->to > PAXOS_PROPOSE : m->to != 0 || m->granted) return false;
    if (m->has_value ? m->type != PAXOS_LEARN : m->type != PAXOS_PROPOSE && m->value.n != 0) return false;
    if (read) return m->ballot.round == 0 && m->ballot.proposer == 0 && !m->ballot.fast;
    return is_ballot(&m->ballot) && (m->step == 0) == prepare && m->step <= ROUND_MAX;
}

bool paxos_message_decode(struct bytes in, struct paxos_message *out)
{
    struct reader r = reader_of(in);
    struct paxos_message got = {.type = reader_u8(&r), .to = reader_u8(&r)};
    uint8_t flags = reader_u8(&r);
    uint64_t *const fields[] = {&got.ballot.round, &got.ballot.proposer, &got.step};
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) *fields[i] = reader_varint(&r);
    got.granted = flags & 1;
    got.has_value = flags >> 1 & 1;
    got.ballot.fast = flags >> 2 & 1;
    if (got.type == PAXOS_ANSWER) {
        if (!decode_register(&r, &got.found)) return false;
    } else got.value = reader_bytes(&r, reader_left(&r));
    if (r.failed || flags > 7 || !is_message(&got)) return false;
    *out = got;
    return true;
}
