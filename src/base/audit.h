/* audit.h - records of who did what, given to a sink as JSON.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   logins, changes of users and grants, DDL, backups and restores. docs/operations/audit.md lists the records. None may
 *            hold a password, a secret key or a user's data.
 * Threading: any thread; the sink must allow that, and must not wait. It is set while no other thread runs. */
#ifndef CAIRN_BASE_AUDIT_H
#define CAIRN_BASE_AUDIT_H

#include "base/json.h"
#include "base/status.h"

/* `members` are those of a JSON object, without its braces. */
typedef void (*audit_sink)(void *ctx, struct bytes members);
void audit_set_sink(audit_sink sink, void *ctx); /* NULL: nothing is recorded */
bool audit_is_on(void);
/* The node's record hears of changes too, with or without a sink. It may be set at any time. */
typedef void (*audit_observer)(uint32_t project, struct bytes members);
void audit_set_observer(audit_observer observer);
bool audit_is_wanted(void); /* by either */

/* `name` is NULL if nobody has logged in. `project` is the one whose object or role has changed. */
struct audit_user {
    const char *name;
    uint32_t project;
};

struct audit {
    struct buf members;
    uint32_t project;
    struct json json; /* the caller adds its own members */
};

/* `outcome` is that of the change. Returns false, and needs no audit_end, if nothing is recorded or the change was not made. One
 * whose outcome is unknown is recorded as such. */
bool audit_begin(struct audit *audit, const char *event, struct audit_user user, enum status outcome);
void audit_end(struct audit *audit);

/* A whole record of the event "ddl", about one object that lies in no database. */
void audit_object(struct audit_user user, enum status outcome, const char *action, const char *kind, const char *name);

#endif
