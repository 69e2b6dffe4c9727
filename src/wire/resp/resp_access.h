/* resp_access.h - logins of Redis clients, and the grant that each command needs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    every command passes resp_access_admit before it is queued or run. A command that has no rule here and no
 *             keys needs an administrator.
 * Threading:  the shard. */
#ifndef CAIRN_WIRE_RESP_RESP_ACCESS_H
#define CAIRN_WIRE_RESP_RESP_ACCESS_H

#include "data/access/access.h"
#include "wire/resp/command.h"

struct resp_conn;
struct resp_door;
struct resp_login;

struct resp_identity {
    struct principal principal;
    struct resp_login *login;     /* the one that is being checked, or whose command is about to come again */
    bool has_project_certificate; /* which it has yet to follow, as it has tried no other login */
    /* What it may do, as of its last command. */
    bool current;
    uint32_t table;
    unsigned on_table, on_channels, on_cluster;
};

enum resp_admission { RESP_ADMITTED, RESP_ANSWERED, RESP_WAITS /* the command comes again */ };
enum resp_admission resp_access_admit(struct resp_conn *c, const struct command *command, const struct bytes *argv,
                                      size_t argc);
void resp_access_open(struct resp_conn *c);
void resp_access_reset(struct resp_conn *c); /* logs it out, but it stays in its project; also before it is freed */
bool resp_access_is_user(const struct resp_conn *c, struct bytes name); /* with or without the project's name */
const char *resp_access_user(const struct resp_conn *c);
const char *resp_access_audited_user(const struct resp_conn *c); /* see access_audited_name */
bool resp_access_locked(const struct resp_door *d);
/* For what a script does beyond its own table. If it returns false, it has appended the error reply. */
bool resp_access_allows(const struct resp_door *d, struct principal principal, struct access_object object,
                        unsigned privileges, struct buf *out);

#endif
