/* sql_views.h - jobs, attempts and counters as rows of SQL's views.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber. */
#ifndef CAIRN_JOB_SQL_VIEWS_H
#define CAIRN_JOB_SQL_VIEWS_H

#include "sql/catalog/txn/job_views.h"

job_lister job_list_rows;

#endif
