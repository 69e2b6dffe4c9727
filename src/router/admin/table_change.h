/* table_change.h - makes, alters and drops tables, for every door.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   takes a change to the catalog and comes back when this node acts by it: a new table's partitions have answered, an
 *            altered one shows what it is now, a dropped one is refused. Other nodes hear of it within some 0.2 s; whoever has to
 *            know for sure looks first (TABLE_LOOK). A drop or an alter also waits for the other nodes, and names those that it has not reached.
 * Errors:    ST_EXISTS, ST_NOT_FOUND, ST_STALE (the table was changed meanwhile), ST_DENIED: refused, nothing was changed.
 *            ST_UNAVAILABLE, ST_OVERLOADED: not executed. ST_OUTCOME_UNKNOWN. The text is for people.
 * Ownership: the struct is the caller's until table_change_submit, the module's until done has run.
 * Threading: the gate's shard. done never runs inside table_change_submit. */
#ifndef CAIRN_ROUTER_ADMIN_TABLE_CHANGE_H
#define CAIRN_ROUTER_ADMIN_TABLE_CHANGE_H

#include "router/gate/gate.h"
#include "table/definition.h"
#include "table/salt.h"
#include "table/tenant.h"

enum table_verb {
    TABLE_CREATE,
    TABLE_ALTER, /* what is `given` of the definition */
    TABLE_DROP,
    TABLE_REPARTITION, /* what is `given` of the definition says how: it begins, and goes on by itself */
    TABLE_CANCEL,      /* a repartitioning is given up: the table stays as it is */
    TABLE_ASSIGN,      /* tenants of a directory table get partitions of their own: they are split off from then on */
    TABLE_UNASSIGN,    /* … or have none any more */
    TABLE_SALT,        /* one key is spread over parts: it begins, and goes on by itself */
    TABLE_UNSALT,      /* … or made whole again */
    TABLE_LOOK, /* changes nothing: when it is done, this node knows all changes of tables that were made before it began */
};

#define TABLE_SILENT_MAX 8u

/* A question to all nodes: how many connections have chosen the table? */
struct table_users {
    uint32_t table;
    uint64_t epoch; /* a node answers only once it acts by a catalog of this epoch, and would after a restart */
    /* set before done */
    uint64_t count;                        /* nodes that do not answer count for none */
    uint32_t silent;                       /* how many those are, … */
    uint64_t silent_ids[TABLE_SILENT_MAX]; /* … and the first of them */
    void (*done)(struct table_users *u);
};

/* A drop is refused while other connections have chosen the table. This guards against mistakes and is no lock: a connection that
 * chooses the table a moment later finds it dropped. */
struct table_guard {
    void (*count_users)(void *ctx, struct table_users *u); /* NULL: there are no other nodes to ask */
    void *ctx;
    bool forced;        /* users are not counted */
    uint32_t own_table; /* chosen by the connection that asks, which does not count; 0: none */
};

struct table_change {
    /* set by the caller */
    uint8_t verb;
    struct table_definition definition; /* ALTER, DROP: its name says which table */
    uint32_t given;
    char user[64];                /* see table_change_set_user */
    struct table_borders borders; /* CREATE, REPARTITION: of an ordered table; taken over */
    struct bytes home_ranges;     /* CREATE: table/home.h; borrowed for the call */
    struct buf tenants;           /* ASSIGN, UNASSIGN: their names, each lp; taken over */
    uint32_t tenant_count;
    char on[TENANT_ON_MAX + 1]; /* ASSIGN: where (catalog_op_assign) */
    struct salt salt;           /* SALT, UNSALT: its key; see table_change_key */
    struct partitioner parts;   /* SALT: of the parts; kind 0: by the type that the key has */
    uint64_t if_epoch;          /* all but CREATE: only if the table is at this epoch still; 0: whatever it is */
    const char *former_name;    /* ALTER of a hidden table: it gets the definition's name and number */
    struct table_guard guard;   /* DROP; ALTER: who asks the other nodes */
    bool passes_read_only;      /* it keeps a standby's tables like the primary's */
    void (*done)(struct table_change *t);

    /* set before done */
    enum status status;
    struct error err;
    uint32_t id;              /* CREATE: the table's */
    struct table_users users; /* DROP, ALTER: its silent nodes may not know of it */

    /* its own */
    struct gate *gate;
    struct request request;
    uint32_t partition; /* CREATE: how many have answered */
};

/* Checks and sets the key, the number of its parts and what it is (empty: what it is now). ST_INVALID. */
enum status table_change_key(struct table_change *t, struct bytes key, uint64_t parts, struct bytes kind,
                             struct error *err);
/* An internal table, or a project's default table: its first user creates it. */
bool definition_is_implied(const struct table_definition *d);
void table_change_submit(struct gate *g, struct table_change *t);
/* In place of that: ends the change with the status and the error that the caller has set. */
void table_change_refuse(struct gate *g, struct table_change *t);
/* Of a change that is done: which nodes have not confirmed it, and what that means, for people. False: all have. */
bool table_change_warning(const struct table_change *t, char *out, size_t max);

/* For the audit log: the first before a client's change is submitted, the second when it is done. `user` may be NULL. */
void table_change_set_user(struct table_change *t, const char *user);
void table_change_audit(const struct table_change *t);

#endif
