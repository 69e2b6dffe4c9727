/* mask_pattern.h - finds the patterns of a mask's list that can't match.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. The patterns are those of kv_glob. */
#ifndef CAIRN_SQL_BRANCH_PROJECT_MASK_PATTERN_H
#define CAIRN_SQL_BRANCH_PROJECT_MASK_PATTERN_H

#include "sql/branch/project/mask_list.h"

enum { MASK_PATTERN_BYTES_MAX = 1024 };

/* Advice, if the pattern is written as for LIKE, as a regular expression or as a prefix. Else NULL. */
const char *mask_pattern_mistake(enum mask_kind kind, const char *pattern);
/* True only if `wide` matches every name that `narrow` matches. It misses some such pairs, for example "?*" and "*a". */
bool mask_pattern_covers(const char *wide, const char *narrow);

#endif
