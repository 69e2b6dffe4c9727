/* mongo_write_internal.h - the statements that insert, update, delete and bulkWrite are made of.
 * SPDX-License-Identifier: Apache-2.0
 *
 * `statement` is the position under which a retryable write records its result (mongo_write_once). */
#ifndef CAIRN_WIRE_MONGO_MONGO_WRITE_INTERNAL_H
#define CAIRN_WIRE_MONGO_MONGO_WRITE_INTERNAL_H

#include "document/collection_change.h"
#include "wire/mongo/mongo_internal.h"

/* The arguments of mongo_open_in. */
struct write_target {
    const char *database;
    struct bson body;
};

struct change {
    struct write_target target;
    struct bson query, order, array_filters, hint, collation;
    struct bson update; /* missing: delete */
    struct bson fields; /* of the document that findAndModify returns */
    bool many, upsert, returns_document, returns_new;
    struct keys_ahead *group_keys; /* not NULL: it runs in a group */
};

/* The updates and deletes of one command (mongo_change_groups.c). The caller sets the first three fields, and frees `results`. */
struct change_groups {
    bool (*parse)(void *ctx, size_t statement, struct change *out); /* false: it is an insert */
    void *ctx;
    size_t count;         /* of the statements */
    struct buf results;   /* of the last group's statements, each lp */
    struct reader unread; /* of those */
    size_t last_size;
    size_t alone_until; /* no group begins before this statement */
};

/* From the field of that name, or from the message's sequence. */
struct doc_list mongo_statements(struct mongo_command *command, const char *name);
bool mongo_is_ordered(const struct mongo_command *command); /* whether its first error ends it */
/* Inserts in one transaction. The result has `n`, and may have `writeErrors`. */
struct bson mongo_insert_once(struct mongo_command *command, size_t statement, struct write_target target,
                              struct doc_list documents);
struct effect mongo_change_once(struct mongo_command *command, size_t statement, struct change *change);
/* As mongo_change_once, but it may also commit the next few statements. Call it for each update and delete in turn. */
struct effect mongo_change_in_batch(struct mongo_command *command, struct change_groups *groups, size_t statement);
/* Runs a `struct change` in the open transaction, and returns its effect as a document. */
struct bson mongo_apply_change(struct mongo_command *command, void *ctx);
struct effect mongo_effect_of(struct bson result);
/* Takes a statement's error out of the context, as an element of `writeErrors`. An error of the cluster stays there, because it
 * fails the whole command, and the result is then missing. */
struct bson mongo_take_write_error(struct doc_context *context, size_t index, size_t errors_before);

#endif
