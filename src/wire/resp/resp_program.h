/* resp_program.h - commands that run on a fiber, in a transaction.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    scripts, SORT with BY, GET or STORE, and geo searches are programs: functions that run several ops through the data
 *             API. A plain op takes the same path if its keys lie in several slots, or if keyspace notifications are on.
 * Retries:    a program runs again if its transaction conflicts, so it has no effect but its ops and what resp_program_publish
 *             queues. Messages go out after the commit, before the reply.
 * Ownership:  a program outlives its connection.
 * Threading:  the front end's shard. Functions that take a program block its fiber. */
#ifndef CAIRN_WIRE_RESP_RESP_PROGRAM_H
#define CAIRN_WIRE_RESP_RESP_PROGRAM_H

#include "data/data.h"
#include "model/result.h"
#include "model/view/row_tree.h"
#include "wire/resp/resp_internal.h"
#include "wire/resp/resp_pubsub.h"

struct resp_program {
    struct resp_door *door;
    struct data_session *session;
    struct backend_request listed;
    struct principal principal;
    uint64_t client_id;
    uint32_t table;
    struct command_op context; /* what builders are told */
    uint8_t proto;             /* of the replies that it writes */
    bool wrote;
    bool is_one_command; /* its transaction holds nothing else */
    bool follows_writes; /* earlier commands of the client have written in its transaction */
    struct buf messages; /* to be published, lp each */
    struct buf result;   /* of the last resp_program_op */
    /* The keys that its transaction may have written, each behind its table's id (u32). They are noted in the buffer
     * (lp each), and move into the tree when that is asked for or the buffer is full. */
    struct buf newly_written;
    struct row_tree written;
    struct error err;
};

/* Builds and runs a data command whose arity is right, and appends its reply, which may be an error. It never blocks for data as
 * BLPOP does. Any other status than ST_OK ends the transaction; p->err has the text. */
enum status resp_program_command(struct resp_program *p, const struct command *command, const struct bytes *argv,
                                 size_t argc, struct buf *out);
/* The same for a command whose op has been built. */
enum status resp_program_built(struct resp_program *p, const struct command *command, const struct command_op *op,
                               struct buf *out);
/* The same without a reply: the result is in p->result. */
enum status resp_program_result(struct resp_program *p, const struct command *command, const struct command_op *op);
/* Builds and runs a command that is one op, with its events or without. *out stands at its result, which may be the builder's error,
 * and is valid until the next op. A sub-command is named as in its row, and its second word does not matter. */
enum program_events { WITH_EVENTS, WITHOUT_EVENTS };
enum status resp_program_call(struct resp_program *p, enum program_events events, const struct bytes *argv, size_t argc,
                              struct reader *out);
#define PROGRAM_CALL(p, events, out, name, ...)                                        \
    resp_program_call(p, events, (const struct bytes[]){BYTES_LIT(name), __VA_ARGS__}, \
                      1 + sizeof((const struct bytes[]){__VA_ARGS__}) / sizeof(struct bytes), out)
/* Runs one op. *out stands at its result, which is valid until the next op. */
enum status resp_program_op(struct resp_program *p, uint16_t opcode, uint8_t flags, struct bytes body,
                            struct reader *out);
/* Reads, outside the transaction, from the partition that has the point *at, and moves that to where the partition ends.
 * The result is p->result. */
enum status resp_program_read_partition(struct resp_program *p, const struct command_op *op, struct point *at);
/* The keys that the transaction may have written, each behind its table's id (u32). */
const struct row_tree *resp_program_written(struct resp_program *p);
/* Runs a function that sorts so many items: on a worker, unless they are few. */
enum status resp_program_compute(struct resp_program *p, size_t items, void (*run)(void *ctx), void *ctx);
/* If the result at which r stands is an error, appends it as the reply and returns true. */
bool resp_program_failed(struct reader r, struct buf *out);
/* Queues a message. False: the queue is full. */
bool resp_program_publish(struct resp_program *p, enum topic_kind kind, struct bytes channel, struct bytes message);

/* For callers that run transactions themselves. After each, resp_program_end publishes its messages if it has committed, and tells
 * cmd's connection what it has seen and written. resp_program_fail appends a transaction's error to cmd->reply. */
void resp_program_init(struct resp_program *p, struct resp_conn *c);
void resp_program_end(struct resp_program *p, const struct resp_cmd *cmd, enum status st);
void resp_program_fail(struct resp_cmd *cmd, enum status st, const struct error *err);
void resp_program_deinit(struct resp_program *p);

/* Runs `body` in a transaction for the connection whose barrier is cmd, and again with `out` emptied after a conflict. Then `done` gets
 * what it wrote if the transaction has committed; else NULL, and the error is in cmd->reply. */
void resp_program_spawn(struct resp_cmd *cmd, enum status (*body)(struct resp_program *p, void *ctx, struct buf *out),
                        void (*done)(void *ctx, const struct buf *out), void *ctx);
/* Runs a command of the connection in a transaction of its own, and appends the reply to cmd->reply. Then `done` runs; if it is NULL,
 * the command ends. cmd is the connection's barrier. */
void resp_program_submit(struct resp_cmd *cmd, const struct bytes *argv, size_t argc, void (*done)(void *ctx),
                         void *ctx);
/* The same for the command that is being executed. Nothing is pending on the connection. */
void resp_program_start(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                        bool write);

/* Must a command that was built so run as a program? */
bool resp_program_needed(const struct resp_conn *c, const struct command *command, const struct command_op *built);

/* A copy of the arguments in one block, for mem_free. */
struct bytes *resp_arguments_copy(const struct bytes *argv, size_t argc);
/* Publishes the `messages` of a program whose transaction has committed, and waits for that. */
void resp_program_send_messages(struct resp_door *d, struct bytes messages, struct buf *scratch);

#endif
