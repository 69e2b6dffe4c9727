/* column_names.h - distinct names for the columns of a file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the results lie in the arena, and a zero byte follows each.
 * Threading: pure. */
#ifndef CAIRN_FORMAT_COLUMN_NAMES_H
#define CAIRN_FORMAT_COLUMN_NAMES_H

#include "base/arena.h"

/* Replaces the names by distinct ones of at most bytes_max bytes. An empty name becomes "column3", and a repeated one
 * "name_3", by its position. A long name is cut. If it then equals another, it ends in a checksum of the whole name, so
 * that it does not depend on the order of JSON's members. */
void column_names_make_distinct(struct arena *arena, struct bytes *names, size_t count, size_t bytes_max);

#endif
