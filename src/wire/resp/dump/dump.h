/* dump.h - DUMP and RESTORE, as programs that read and write a key with ordinary ops.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the front end's shard. Large payloads are parsed and written on a worker. */
#ifndef CAIRN_WIRE_RESP_DUMP_DUMP_H
#define CAIRN_WIRE_RESP_DUMP_DUMP_H

#include "wire/resp/command.h"

/* Bytes of a payload that take about as long as one item of resp_program_compute. */
#define DUMP_ITEM_BYTES 16u

/* Appends the key's payload, or an error reply, or for an absent key neither. */
enum status dump_key(struct resp_program *p, struct bytes key, struct buf *out_payload, struct buf *out_error);

enum status command_build_dump(const struct bytes *argv, size_t argc, struct command_op *out);
enum status command_build_restore(const struct bytes *argv, size_t argc, struct command_op *out);
/* move.c: MOVE, and COPY to another database. */
enum status command_build_move(const struct bytes *argv, size_t argc, struct command_op *out);
enum status command_copy_program(struct resp_program *p, const struct bytes *argv, size_t argc, struct buf *out);

#endif
