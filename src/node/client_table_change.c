/* client_table_change.c - see client_table_change.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/client_table_change.h"

#include "base/mem.h"
#include "data/projects.h"
#include "job/standing/stream_guard.h"
#include "router/gate/gate.h"

#define DEFAULT_TABLE BYTES_LIT("default")

struct first_use {
    struct data *data;
    struct table_change *change;
};

static void create_and_submit(void *ctx)
{
    struct first_use *use = ctx;
    struct table_change *change = use->change;
    struct data_session *session = data_session_open(use->data, PRINCIPAL_NODE);
    uint32_t table;
    change->status = data_table(session, DEFAULT_TABLE, &table, &change->err);
    data_session_close(session);
    if (change->status == ST_OK) stream_guard_submit(data_gate(use->data), use->data, change);
    else table_change_refuse(data_gate(use->data), change);
    mem_free(use);
}

void client_table_change_submit(struct gate *gate, struct data *data, struct table_change *change)
{
    bool needs_default = change->verb != TABLE_CREATE && change->verb != TABLE_DROP &&
                         bytes_equal(bytes_str(change->definition.name), DEFAULT_TABLE);
    if (needs_default && data != NULL && data_project(data) != PROJECT_DEFAULT &&
        gate_table_named(gate, data_project(data), DEFAULT_TABLE) == NULL)
        data_spawn(data, create_and_submit, mem_copy(&(struct first_use){data, change}, sizeof(struct first_use)));
    else stream_guard_submit(gate, data, change);
}
