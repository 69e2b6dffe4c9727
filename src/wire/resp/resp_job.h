/* resp_job.h - commands that take several requests: over slots, over partitions, over keys.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a job issues the parts of one command, a bounded number at a time, gathers their results and writes one
 * reply. It is the barrier of its connection; when that is gone it issues no more parts and ends with the last one.
 * Outcomes:   if a part fails no more are issued. The reply says "not executed" only if no part was executed; a write
 * of which some parts were is reported as unknown, with the numbers. Consistency: parts are separate ops: a command
 * over several slots or partitions is not atomic, unless it is one part `across` them. Threading:  the door's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_JOB_H
#define CAIRN_WIRE_RESP_RESP_JOB_H

#include "wire/resp/resp_internal.h"

struct resp_job {
    struct resp_cmd *cmd;
    struct resp_door *door;
    struct level level; /* of its reads */
    uint32_t table;     /* of its parts, unless they name another; 0: the connection's */
    hlc_t after;        /* its parts follow this timestamp, as they do what the session has seen */
    size_t next;        /* the next part's number */
    size_t running;     /* parts with the gate */
    size_t width;       /* how many may be */
    size_t at_once;     /* reads answered without the gate, since it began or was resumed */
    size_t kept;        /* bytes of results that count as its client's memory: all, unless resp_job_keeps says less */
    bool no_more, stop, pumping;
    bool waiting;                      /* nothing is under way, but it goes on: resp_job_resume */
    bool across;                       /* each part is a transaction, on keys of any slots */
    bool takes_errors;                 /* error results are given as others are; else the first one is the reply */
    size_t executed, refused, unknown; /* parts, by their outcome; executed: writes */
    struct error first;                /* of the first part that failed */
    struct point seen_hi;              /* request.seen_hi of the part whose result is given */
    bool moved;                        /* during `missed`: not executed, for sure, as its key is elsewhere now */
    bool seen_before;                  /* … and request.seen_before */
    struct buf *result_whole;          /* … and request.result_whole, during `result` only */
    bool no_transactions;              /* during `missed`: not executed, as its table now refuses transactions */
    struct buf error;                  /* an error result or message that is the reply; empty: none */
    /* Fills kind, point, opcode, op_flags, body of the next part. false: there is none (now, if others are running). */
    bool (*part)(struct resp_job *j, struct request *r);
    /* A part was executed; its result is not an error. */
    void (*result)(struct resp_job *j, size_t number, struct bytes encoded);
    /* A part was not executed, for sure or perhaps. True: it does not matter. NULL: it always does. */
    bool (*missed)(struct resp_job *j, size_t number);
    /* All that was under way has ended well. True: it goes on, now (it has set `waiting`) or later. NULL: it never does. */
    bool (*again)(struct resp_job *j);
    /* All has ended well: writes the reply. */
    void (*reply)(struct resp_job *j, struct buf *out, int proto);
    void (*free)(struct resp_job *j); /* releases what is the job's own, and the job */
};

/* Runs a job whose cmd is a barrier. The functions have been set; the rest is zero. May end it at once. */
void resp_job_start(struct resp_job *j, struct resp_cmd *cmd, size_t width);

/* A job that waits goes on. over: it begins no more parts. */
void resp_job_resume(struct resp_job *j, bool over);
/* Of the results so far it has only so many bytes left. A job that is resumed is taken to have none. */
void resp_job_keeps(struct resp_job *j, size_t bytes);
/* As if a part had failed. */
void resp_job_fail(struct resp_job *j, enum status st, const char *text);

/* The commands of SCOPE_FANOUT whose keys are in several slots. With `atomic` the command is one transaction, unless its
 * table turns out to refuse that; otherwise each slot is a part. */
void resp_job_fanout(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                     bool atomic);
/* Those of SCOPE_ALL. */
void resp_job_all(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc);
/* COMMAND_IN_PARTS: its op is repeated until it has done all; the numbers are added up. */
void resp_job_parts(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc,
                    const struct point *at);
/* WAIT: the least number of replicas over the partitions this connection wrote to. */
void resp_job_wait(struct resp_conn *c, const struct command *command, uint64_t replicas, uint64_t timeout_ms);

#endif
