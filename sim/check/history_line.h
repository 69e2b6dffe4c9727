/* history_line.h - what a client asked and was told, as a line of JSON for checkers elsewhere.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   for clients that speak RESP, whatever they ask for: its command as it was sent, the reply as JSON (an error in its place), when both were, and the outcome: ok, failed, unknown.
 *            sim/README.md has examples.
 * Use:       one struct a client, which has one command under way at a time. `out` NULL: nothing is written.
 * Ownership: the caller's memory; nothing to release. */
#ifndef CAIRN_SIM_HISTORY_LINE_H
#define CAIRN_SIM_HISTORY_LINE_H

#include <stdbool.h>
#include <stdio.h>

#include "base/bytes.h"

#define HISTORY_COMMAND_MAX 4096u /* longer ones are cut */

struct history_line {
    FILE *out;
    const char *workload;
    unsigned process;
    uint64_t invoke_ns;
    bool open; /* a command is under way */
    size_t n;
    char command[HISTORY_COMMAND_MAX];
};

void history_asked(struct history_line *l, struct bytes command, uint64_t now_ns); /* an inline command */
void history_told(struct history_line *l, struct bytes reply, uint64_t now_ns);    /* RESP2, whole */
void history_silence(struct history_line *l, uint64_t now_ns); /* no answer will come; of what was answered: nothing */

#endif
