/* resp_across.c - commands whose keys lie in several slots, run as one transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_across.h"

#include "base/mem.h"
#include "data/data.h"
#include "wire/resp/resp_job.h"

bool resp_has_transactions(const struct resp_conn *c)
{
    struct data *data = c->door->config.data;
    return data != NULL && !c->salt.any && data_has_transactions(data, c->table);
}

static bool is_redirected(const struct resp_conn *c)
{
    const struct resp_door_config *config = &c->door->config;
    return (config->redirects || c->capa_redirect) && c->table == config->table;
}

bool resp_crosses_slots(const struct resp_conn *c) { return !is_redirected(c) && resp_has_transactions(c); }

bool resp_joins_whole_keys(const struct resp_conn *c)
{
    struct data *data = c->door->config.data;
    return !is_redirected(c) && data != NULL && data_has_transactions(data, c->table);
}

struct across {
    struct resp_job job;
    uint16_t opcode;
    uint8_t flags;
    struct buf body, result;
};

static bool across_part(struct resp_job *j, struct request *r)
{
    struct across *a = CONTAINER_OF(j, struct across, job);
    if (j->next != 0) return false;
    r->kind = a->flags & OP_READ ? REQUEST_READ : REQUEST_WRITE;
    r->opcode = a->opcode;
    r->op_flags = a->flags;
    r->body = a->body;
    a->body = (struct buf){0};
    return true;
}

static void across_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    if (encoded.n <= j->door->config.reply_max) buf_put_bytes(&CONTAINER_OF(j, struct across, job)->result, encoded);
    else
        buf_printf(&j->error, "ERR the reply would be larger than %zu bytes: ask for fewer keys at a time",
                   j->door->config.reply_max);
}

static void across_reply(struct resp_job *j, struct buf *out, int proto)
{
    resp_put_result(out, proto, buf_view(&CONTAINER_OF(j, struct across, job)->result));
}

static void across_free(struct resp_job *j)
{
    struct across *a = CONTAINER_OF(j, struct across, job);
    buf_deinit(&a->body);
    buf_deinit(&a->result);
    mem_free(a);
}

void resp_across_start(struct resp_conn *c, const struct command *command, const struct command_op *op)
{
    bool writes = !(op->flags & OP_READ);
    struct resp_cmd *cmd = resp_conn_barrier(c, command, writes);
    if (cmd == NULL) return;
    struct across *a = mem_alloc(sizeof *a);
    *a = (struct across){.job = {.across = true,
                                 .part = across_part,
                                 .result = across_result,
                                 .reply = across_reply,
                                 .free = across_free},
                         .opcode = op->opcode,
                         .flags = op->flags,
                         .body = *op->body};
    *op->body = (struct buf){0};
    if (writes) resp_conn_wrote_table(c, c->table);
    resp_job_start(&a->job, cmd, 1);
}
