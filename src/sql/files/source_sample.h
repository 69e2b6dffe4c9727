/* source_sample.h - the statistics of a column of files, from the first rows of a few splits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the planner asks for the columns that its estimates need. The shard's column cache keeps the answers while
 *            the source has the same description and the same number of rows.
 * Threading: the session's fiber, which it blocks. */
#ifndef CAIRN_SQL_FILES_SOURCE_SAMPLE_H
#define CAIRN_SQL_FILES_SOURCE_SAMPLE_H

#include "sql/plan/plan.h"

source_sample_fn source_sample;

#endif
