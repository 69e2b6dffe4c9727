/* cancel_request.c - takes PostgreSQL's CancelRequest to its session, on whichever node that is.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/activity/cancel_request.h"

#include "base/mutation.h"
#include "data/projects.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "sql/distribute/survey.h"
#include "sql/session/activity/answers.h"

enum { NODE_SHIFT = 24, NODE_MODULUS = 128 }; /* a process id has only the low bits of its node's id */

void cancel_request_send(struct sql_engine *engine, uint32_t process_id, uint32_t secret)
{
    engine =
        data_servers(data_of_default_project(engine->options.data))->sql; /* a certificate may have chosen another */
    struct gate *gate = data_gate(engine->options.data);
    uint8_t question[9] = {ASK_TO_CANCEL_BY_KEY};
    put_u32(question + 1, process_id);
    put_u32(question + 5, secret);
    for (uint64_t node_id = process_id >> NODE_SHIFT; node_id <= CATALOG_NODES_MAX; node_id += NODE_MODULUS) {
        if (node_id == gate_self(gate)) cancel_request_respond(engine, bytes_of(question, sizeof question));
        else if (gate_catalog(gate) != NULL && catalog_node(gate_catalog(gate), node_id) != NULL)
            survey_tell(engine, node_id, bytes_of(question, sizeof question));
    }
}

void cancel_request_respond(struct sql_engine *engine, struct bytes question)
{
    struct reader in = reader_of(question);
    enum question kind = reader_u8(&in);
    ASSERT(kind == ASK_TO_CANCEL_BY_KEY);
    struct sql_signal signal = {.process_id = reader_u32(&in), .trusted = MUTATION("cancel_ignores_secret")};
    signal.secret = reader_u32(&in);
    if (reader_done(&in)) sql_engine_broadcast(engine, &signal);
}
