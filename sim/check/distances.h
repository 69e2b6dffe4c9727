/* distances.h - measures what regions cost and what survives their loss, for `cairn demo regions` and its test.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_CHECK_DISTANCES_H
#define CAIRN_SIM_CHECK_DISTANCES_H

#include <stdint.h>
#include <stdio.h>

/* Runs nine nodes in three regions (sim/regions.h), and prints a table. Returns how many of its promises were broken. */
unsigned distances_check(uint64_t seed, FILE *out);

#endif
