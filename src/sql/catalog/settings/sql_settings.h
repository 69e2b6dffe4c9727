/* sql_settings.h - the settings of one SQL session: SET, SHOW and RESET.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   checks and normalises values, and undoes changes when a transaction rolls back.
 * Threading: pure.
 * A value that PostgreSQL accepts and Cairn would not honour is error 0A000. A name with a dot is the user's own. */
#ifndef CAIRN_SQL_CATALOG_SETTINGS_SQL_SETTINGS_H
#define CAIRN_SQL_CATALOG_SETTINGS_SQL_SETTINGS_H

#include "scalar/value/context.h"
#include "table/level.h"

enum distribution_setting { DISTRIBUTE_AUTO, DISTRIBUTE_ALWAYS, DISTRIBUTE_NEVER };
enum cache_setting { CACHE_AUTO, CACHE_ALWAYS, CACHE_NEVER };
enum join_setting { JOINS_AUTO, JOINS_BROADCAST, JOINS_SHUFFLE };

struct query_settings {
    size_t memory_bytes_max; /* for the operators of one statement */
    enum distribution_setting distribute;
    enum join_setting distributed_joins;
    enum cache_setting cache_tables;
    /* The planner avoids a method that is disabled where there is another: enable_hashjoin, enable_nestloop,
     * enable_seqscan and enable_indexscan. */
    bool hash_join_disabled, nested_loop_disabled, table_scan_disabled, index_scan_disabled;
    const char *avoided_indexes; /* cairn.avoid_indexes; NULL: none */
};

enum sql_isolation { SQL_READ_COMMITTED, SQL_REPEATABLE_READ, SQL_SERIALIZABLE };

enum setting_scope {
    SETTING_STARTUP, /* what RESET returns to */
    SETTING_SESSION,
    SETTING_LOCAL, /* until the transaction ends */
};

struct setting_value;
struct setting_undo;

/* The fields before `values` follow from the settings, and are for reading. */
struct sql_settings {
    struct time_zone time_zone;
    const char *search_path, *as_of;
    const char *role; /* of SET ROLE, or NULL */
    int extra_float_digits;
    struct text_style style;
    uint8_t client_charset; /* client_encoding, by its number (scalar/value/charset.h) */
    uint64_t statement_timeout_ns, lock_timeout_ns, idle_in_transaction_timeout_ns, idle_session_timeout_ns;
    enum sql_isolation isolation;
    bool read_only;
    bool locks_as_postgresql; /* cairn.locks */
    bool as_replica;          /* session_replication_role */
    bool notices, warnings;   /* whether the client wants them */
    struct level level;
    int64_t bulk_threshold_bytes; /* negative: no statement writes bulk runs */
    struct query_settings query;
    uint64_t plan_hash; /* of all that a plan may depend on */

    bool is_standby;          /* sql_settings_note_standby */
    bool transaction_started; /* set by the session: the isolation level is fixed */

    struct setting_value *values; /* those that were ever set */
    size_t value_count;
    struct setting_undo *undo;
    size_t undo_count;
    struct bytes overrides; /* see setting_overrides.h */
    bool reports_due;
    uint64_t reported[16]; /* hashes of what the client was last told */
};

void sql_settings_init(struct sql_settings *settings);
void sql_settings_deinit(struct sql_settings *settings);

/* A NULL value resets. A change that a user asks for goes through setting_rights.h. */
bool sql_settings_set(struct sql_settings *settings, const char *name, const char *value, enum setting_scope scope,
                      struct sql_error *err);
void sql_settings_reset_all(struct sql_settings *settings);
/* NULL if there is no such setting. out_name, which may be NULL, gets the name in its usual case. */
const char *sql_settings_get(const struct sql_settings *settings, const char *name, const char **out_name);
bool sql_settings_is_local(const struct sql_settings *settings, const char *name); /* its value is that of SET LOCAL */
bool sql_settings_takes_names(const char *name); /* its value is a list of identifiers, quoted as in SQL */

/* Settings of the transaction: roll back to an earlier undo_count, or end it (roll back to 0 first to abort). */
void sql_settings_roll_back(struct sql_settings *settings, size_t undo_count);
void sql_settings_end_transaction(struct sql_settings *settings);

/* In a cluster that takes no writes, in_hot_standby and transaction_read_only are on, whatever the session has set. */
void sql_settings_note_standby(struct sql_settings *settings, bool is_standby);

bool sql_settings_next_report(struct sql_settings *settings, const char **out_name, const char **out_value);

bool sql_settings_has_startup_value(const struct sql_settings *settings, const char *name);

#endif
