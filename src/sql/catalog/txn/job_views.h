/* job_views.h - how the views of jobs get their rows from the scheduler, which is a higher layer.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_TXN_JOB_VIEWS_H
#define CAIRN_SQL_CATALOG_TXN_JOB_VIEWS_H

#include "base/status.h"

struct blob_service;
struct virtual_rows;

enum job_listing { LISTING_JOBS, LISTING_ATTEMPTS, LISTING_COUNTERS };

/* Adds rows with the columns of cairn.jobs, cairn.job_attempts or cairn.job_counters (relations.c), in their order. */
typedef enum status job_lister(struct blob_service *files, enum job_listing listing, struct virtual_rows *rows,
                               struct error *err);

#endif
