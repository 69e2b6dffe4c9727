/* resp_deferred.c - see resp_deferred.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_deferred.h"

#include "wire/resp/resp_program.h"

enum status resp_deferred_run(struct resp_door *d, struct data_session *s, const struct key_command *command,
                              struct buf *out_result, struct buf *events, struct error *err)
{
    struct resp_program p = {.door = d, .session = s, .table = command->table, .messages = *events};
    struct buf body = {0};
    resp_door_find_table(d); /* it says which events are wanted */
    buf_put_bytes(&body, command->body);
    enum status st = resp_program_result(&p, command_find(bytes_str(command->name)),
                                         &(struct command_op){.opcode = command->opcode, .body = &body});
    if (st == ST_OK) buf_put_bytes(out_result, buf_view(&p.result));
    else *err = p.err;
    *events = p.messages;
    buf_deinit(&body);
    buf_deinit(&p.result);
    buf_deinit(&p.newly_written);
    row_tree_deinit(&p.written);
    return st;
}

void resp_deferred_publish(struct resp_door *d, struct bytes events)
{
    struct buf ignored = {0};
    resp_program_send_messages(d, events, &ignored);
    buf_deinit(&ignored);
}
