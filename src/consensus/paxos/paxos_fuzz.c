/* paxos_fuzz.c - any bytes as a register, a record and a message: refused, or what encodes to the same bytes; and whoever is sent them
 * stays whole. SPDX-License-Identifier: Apache-2.0 */
#include <stddef.h>
#include <stdint.h>

#include "consensus/paxos/paxos.h"
#include "consensus/paxos/paxos_record.h"
#include "consensus/paxos/paxos_tally.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_member(struct paxos_register r, const struct paxos_message *m)
{
    struct paxos_message answer, decoded;
    struct buf b = {0};
    (void)paxos_member_step(&r, m, &answer);
    if (answer.type != 0) {
        paxos_message_encode(&answer, &b);
        ASSERT(paxos_message_decode(buf_view(&b), &decoded));
    }
    buf_clear(&b);
    paxos_register_encode(&r, &b);
    ASSERT(paxos_register_decode(buf_view(&b), &r));
    buf_deinit(&b);
}

/* Whatever comes while it reads, prepares and proposes. */
static void check_proposer(const struct paxos_message *m)
{
    const struct paxos_quorums q = paxos_quorums_of(7, 0);
    struct paxos_proposer p;
    struct paxos_message out, echo = *m;
    paxos_proposer_init(&p, 1, &q);
    for (unsigned round = 0; round < 4; round++) {
        if (round == 0) paxos_read(&p, &out);
        else if (p.phase != PAXOS_READY) paxos_prepare(&p, round & 1, &out);
        else paxos_propose(&p, BYTES_LIT("x"), &out);
        (void)paxos_proposer_step(&p, 0, m);
        echo.to = out.type; /* as if it were what was asked for */
        echo.ballot = out.ballot;
        echo.step = out.step;
        for (unsigned member = 0; member < 3; member++) (void)paxos_proposer_step(&p, member, &echo);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct paxos_register r = paxos_register_new(), got;
    struct paxos_message m;
    struct paxos_record record;
    struct buf again = {0};
    if (paxos_record_decode(bytes_of(data, size), &record)) {
        paxos_record_encode(&record, &again);
        ASSERT(bytes_equal(buf_view(&again), bytes_of(data, size)));
        paxos_record_change(&record, &(struct paxos_outcome){.id = size}, record.data);
    }
    buf_clear(&again);
    if (paxos_tally_add(bytes_of(data, size), 0, &r, &again)) ASSERT(paxos_register_load(buf_view(&again), &got));
    buf_clear(&again);
    if (paxos_register_decode(bytes_of(data, size), &got)) {
        paxos_register_encode(&got, &again);
        ASSERT(bytes_equal(buf_view(&again), bytes_of(data, size)));
        r = got;
    }
    buf_clear(&again);
    if (paxos_message_decode(bytes_of(data, size), &m)) {
        paxos_message_encode(&m, &again);
        ASSERT(bytes_equal(buf_view(&again), bytes_of(data, size)));
        check_member(paxos_register_new(), &m);
        check_member(r, &m);
        check_proposer(&m);
    }
    buf_deinit(&again);
    return 0;
}
