/* json_apply.h - what each JSON command does to one document: from its text and the arguments to a reply and a new text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors:    are replies, and the document then stays as it was.
 * Threading: pure, so a worker may run it. */
#ifndef CAIRN_WIRE_RESP_JSON_JSON_APPLY_H
#define CAIRN_WIRE_RESP_JSON_JSON_APPLY_H

#include "base/bytes.h"

enum json_change { JSON_UNCHANGED, JSON_REPLACED, JSON_DELETED };

struct json_call {
    const char *name;         /* of the command, in lower case and without "json." */
    const struct bytes *argv; /* behind the key; the command's arity holds */
    size_t argc;
    struct bytes document; /* empty: the key is absent */
    int proto;
    size_t bytes_max; /* of a document */

    struct buf reply, text; /* the caller deinits them. Only JSON_REPLACED has a text */
    enum json_change change;
};

void json_apply(void *ctx); /* a struct json_call */
/* About how much work that is, in the items of resp_program_compute. */
size_t json_call_items(const struct json_call *call);
/* Appends a document's text in the form in which it is stored. False: it is not JSON, or beyond a limit. */
bool json_normalize(struct bytes text, size_t bytes_max, struct buf *out);

#endif
