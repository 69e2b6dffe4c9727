/* catalog_standby.h - whether a cluster takes writes, and what a standby follows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the stored form of both. They are settings of the catalog, so every node answers from its own copy, and no backup holds
 *             them. docs/internals/standby.md explains them.
 * Rows:       a value is decimal numbers with a space after each, and then perhaps a text. Settings are written blindly, and a write
 *             can be late. So only commands write the two that decide the role, and every other counts only if it has their ID.
 *
 *               standby              ID
 *               standby-place-0 to -3  the texts of the place, as in a schedule
 *               standby-seed         the name of the backup that it begins with
 *               standby-applied      ID, and the numbers of struct standby_applied
 *               standby-stale        ID, the names of the tables that the archive leaves out
 *               standby-problem      ID, since when in ms, the cause
 *               demoted              ID
 *               demoted-at           ID, the second that has the last write
 *
 *             These are about a promotion's mark in the place. A cluster is superseded while the first two differ.
 *
 *               superseded           the ID of the standby whose promotion the cluster has found
 *               superseded-overruled the ID of a promotion that an operator has told it to ignore
 *               followed             the id of the schedule in whose place a standby has been seen
 *               mark-owed            ID, the primary's cluster id in hex: the mark is to be written once the standby is promoted
 *               mark-problem         ID, why that has failed
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_STANDBY_H
#define CAIRN_MODEL_CATALOG_STANDBY_H

#include "base/status.h"
#include "model/catalog/catalog_backup.h"

#define STANDBY_SETTING      "standby"
#define STANDBY_SEED_SETTING "standby-seed"
#define DEMOTED_SETTING      "demoted"

enum cluster_role {
    CLUSTER_PRIMARY,
    CLUSTER_SEEDING, /* a standby that is still loading its first backup. It serves no reads */
    CLUSTER_STANDBY,
    CLUSTER_DEMOTED, /* a primary that was made read-only for a switch, or is superseded */
};
enum cluster_role catalog_role(const struct catalog *catalog); /* the catalog may be NULL */
const char *cluster_role_name(enum cluster_role role);
/* ST_READ_ONLY, with the reason, unless it is a primary. */
enum status cluster_role_check_writable(enum cluster_role role, struct error *err);
#define SEEDING_TEXT "the standby is still loading its first backup"

struct standby_applied {
    uint64_t ms;           /* the standby has what the primary had then; 0: it is being seeded */
    uint64_t final_second; /* the primary took no write after this one, when it was last seen; 0: it took writes */
    uint64_t node;         /* that has applied it */
};

struct standby_record {
    uint64_t id; /* random; 0: the cluster is no standby, and the rest is zero */
    char texts[SCHEDULE_TEXTS][BACKUP_TEXT_MAX + 1];
    struct standby_applied applied;
    char stale_tables[BACKUP_CAUSE_BYTES];
    uint64_t problem_since_ms; /* 0: the last attempt has succeeded */
    char problem[BACKUP_TEXT_MAX + 1];
};
void catalog_standby(const struct catalog *catalog, struct standby_record *out); /* the catalog may be NULL */
uint64_t catalog_standby_id(const struct catalog *catalog);                      /* likewise */

/* It stays after the promotion. Zero if it is of another standby. */
struct standby_applied catalog_standby_applied(const struct catalog *catalog, uint64_t id);

struct backup_setting standby_place_setting(enum schedule_text text, const char *value);
struct backup_setting standby_applied_setting(uint64_t id, struct standby_applied applied);
struct backup_setting standby_stale_setting(uint64_t id, const char *names);
struct backup_setting standby_problem_setting(uint64_t id, uint64_t since_ms, const char *cause);

uint64_t catalog_demotion_id(const struct catalog *catalog); /* 0: no command has demoted the cluster */
/* 0: it is not demoted, or writes may still be under way. */
uint64_t catalog_final_second(const struct catalog *catalog);
struct backup_setting final_second_setting(uint64_t demotion_id, uint64_t second);

/* ---- the mark of a promotion ---- */

bool catalog_is_superseded(const struct catalog *catalog); /* the catalog may be NULL */
/* Whether a promotion, which is 0 for none, is neither stored nor overruled. */
bool catalog_must_heed_promotion(const struct catalog *catalog, uint64_t standby_id);
bool catalog_is_followed(const struct catalog *catalog);
struct backup_setting superseded_setting(uint64_t standby_id);
struct backup_setting overruled_setting(const struct catalog *catalog);
struct backup_setting followed_setting(uint64_t schedule_id);

struct owed_mark {
    uint64_t id;
    uint8_t primary[16];
    char texts[SCHEDULE_TEXTS][BACKUP_TEXT_MAX + 1];
    char problem[BACKUP_TEXT_MAX + 1]; /* "": no attempt has failed yet */
};
/* False unless the cluster is a promoted standby that has yet to write its mark. The catalog may be NULL. */
bool catalog_owed_mark(const struct catalog *catalog, struct owed_mark *out);
struct backup_setting owed_mark_setting(uint64_t id, const uint8_t primary[16]); /* 0 and NULL: none */
struct backup_setting mark_problem_setting(uint64_t id, const char *cause);

#endif
