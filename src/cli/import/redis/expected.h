/* expected.h - what a reply must say: its strings and numbers in order, however they are nested.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_CLI_IMPORT_REDIS_EXPECTED_H
#define CAIRN_CLI_IMPORT_REDIS_EXPECTED_H

#include "base/bytes.h"

enum expected_kind {
    EXPECTED_TEXT,
    EXPECTED_STRING,   /* the same, but two HyperLogLogs are equal if their registers are */
    EXPECTED_SCORE,    /* `number`, by kv_score_encode */
    EXPECTED_DEADLINE, /* `number`, held or not; 0: none */
    EXPECTED_COUNT,    /* `number`, or up to `slack` less */
    EXPECTED_ANYTHING,
    EXPECTED_SKIP_TO, /* anything, up to and including `text` */
    EXPECTED_NO_MORE,
};

struct expected {
    enum expected_kind kind;
    struct bytes text;
    uint64_t number, slack;
    uint64_t deadline_ms; /* not 0: from then on, anything will do */
};

void expected_put(struct buf *list, struct expected expected);
bool expected_matches(struct bytes list, struct bytes reply, uint64_t now_ms);

#endif
