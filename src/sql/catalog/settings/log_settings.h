/* log_settings.h - what a session's settings want in the node's log.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. sql_settings.c has the code. */
#ifndef CAIRN_SQL_CATALOG_SETTINGS_LOG_SETTINGS_H
#define CAIRN_SQL_CATALOG_SETTINGS_LOG_SETTINGS_H

#include "sql/catalog/settings/sql_settings.h"

/* The values of log_statement. Each covers those before it. */
enum logged_statements { LOGGED_NONE, LOGGED_DDL, LOGGED_MOD, LOGGED_ALL };

struct log_settings {
    enum logged_statements statements;
    bool durations;          /* log_duration */
    int64_t min_duration_ms; /* negative: no statement is logged for its duration */
    int64_t lock_wait_ms;    /* a longer wait for a lock is logged; 0: none is */
    bool errors, error_statements, error_details;
    int64_t parameter_bytes_max, error_parameter_bytes_max; /* negative: no limit */
};

/* It is quick while the session has none of these settings. */
struct log_settings sql_settings_of_log(const struct sql_settings *settings);

/* Those of auto_explain. */
struct plan_log_settings {
    int64_t min_duration_ms; /* negative: no plan is logged, and the other fields are not set */
    double sample_rate;
    bool analyze, timing, verbose, json, nested;
    const char *severity; /* with which the client gets the plan; NULL: it does not */
};
struct plan_log_settings sql_settings_of_plan_log(const struct sql_settings *settings); /* likewise quick */

#endif
