/* reply.h - what simulated clients read of a RESP reply: the texts in it, flat.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_SIM_REPLY_H
#define CAIRN_SIM_REPLY_H

#include "base/bytes.h"

struct token {
    char type;         /* as RESP2 marks it: + - : $ * */
    struct bytes text; /* of an array, and of nil: the number behind the mark */
};

/* How many tokens the reply has that `in` begins with; 0: more bytes are needed. */
size_t reply_parse(struct bytes in, struct token *out, size_t max, size_t *out_used);
bool reply_begins(struct bytes text, const char *with);

#endif
