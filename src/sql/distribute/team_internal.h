/* team_internal.h - what team.c and team_links.c share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DISTRIBUTE_TEAM_INTERNAL_H
#define CAIRN_SQL_DISTRIBUTE_TEAM_INTERNAL_H

#include "sql/distribute/distribute_internal.h"
#include "sql/distribute/team.h"

#define TEAM_SILENCE_NS (8 * NS_PER_S) /* after so long, a member counts as lost */

struct team_member {
    struct worker_address address;
    uint64_t heard_ns;
    enum { MEMBER_INVITED, MEMBER_ABSENT, MEMBER_ACCEPTED, MEMBER_WORKS } state; /* as the leader knows it */
};

struct team {
    struct query_service *service;
    uint64_t id;
    size_t references;      /* the service's, and one for each fiber that it has started */
    struct sql_txn *leader; /* NULL at the other members */
    enum team_work work;
    struct buf order; /* as it is sent; empty until the work begins */
    struct team_member members[TEAM_MEMBERS_MAX];
    size_t size, rank;
    struct env_timer timer;
    struct fiber *waiting;
    void (*interrupt)(void *ctx);
    void *interrupt_ctx;
    bool ended, failed, lost_member;
    struct sql_error error;

    /* team_links.c */
    struct map channels;
    size_t held_bytes;
    struct spill_file file;
    struct buf to_load; /* the links whose next frames lie in the file */
    bool is_loading;
    struct buf received;
};

/* ---- team.c ---- */

void team_unref(struct team *team);
void team_fail(struct team *team, const struct sql_error *error); /* the first error is kept */
void team_lose(struct team *team, size_t rank);
bool team_check(struct team *team, struct sql_error *err);
void team_wake(struct team *team);
void team_wait(struct team *team); /* for a short time at most */
void team_post(struct team *team, size_t to, struct message message);

/* ---- team_links.c ---- */

void team_links_deliver(struct team *team, const struct message *message);
void team_links_free(struct team *team);

#endif
