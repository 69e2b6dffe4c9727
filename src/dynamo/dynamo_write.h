/* dynamo_write.h - the steps of a write to one item, which the operations on items and PartiQL's statements share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DYNAMO_DYNAMO_WRITE_H
#define CAIRN_DYNAMO_DYNAMO_WRITE_H

#include "dynamo/dynamo_internal.h"

enum write_kind { WRITE_PUT, WRITE_UPDATE, WRITE_DELETE, WRITE_CHECK };

/* What a statement demands of its item, beside its condition. */
enum presence {
    PRESENCE_ANY,
    PRESENCE_FORBIDDEN,
    PRESENCE_REQUIRED,
    PRESENCE_OPTIONAL, /* the condition applies only if the item exists */
};

struct item_write {
    enum write_kind kind;
    struct item_address address; /* the key of a put is its whole item */
    enum presence presence;
    const struct item_term *condition;
    struct item_actions update;
    enum returned returned, returned_on_failure;
    const struct attribute *old_item; /* NULL if there is none, or if nothing needs it */
    const struct attribute *new_item; /* NULL: there will be none */
};

unsigned write_privileges(enum write_kind kind);
bool write_read_returned(struct dynamo_request *request, struct bytes object, struct item_write *write);
bool write_check_key_kept(struct dynamo_request *request, const struct item_write *write);

/* Tests the condition and works out the new item, once the address is fetched. It changes nothing. */
bool write_decide(struct dynamo_request *request, struct item_write *write);
bool write_store(struct dynamo_request *request, const struct item_write *write, bool transactional);
/* Locks, decides and stores. */
bool write_alone(struct dynamo_request *request, struct item_write *write);
/* The same for all or none, once for each ClientRequestToken. `list` is what the request says of the writes. The array has
 * room for one more. */
bool write_together(struct dynamo_request *request, struct bytes list, struct item_write *writes, size_t count);

/* What the request wants back of the item. False if that is nothing. */
bool write_returned(struct dynamo_request *request, const struct item_write *write, struct attribute *out);
/* After write_decide has failed: appends the member Item, after a comma, if the request wants it. */
void write_report_old_item(const struct dynamo_request *request, const struct item_write *write, struct buf *out);
/* The name of an error within a batch or a transaction. NULL if it ends the whole request. */
const char *write_error_code(const struct sql_error *err);

#endif
