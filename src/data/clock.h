/* clock.h - the time of day for everything that expires data, or hides it once it has expired.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard. Does not block. */
#ifndef CAIRN_DATA_CLOCK_H
#define CAIRN_DATA_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

struct data;

/* Milliseconds since 1970, by the guarded clock (env/clock_guard.h): a step of this node's clock alone does not show. */
uint64_t data_wall_ms(struct data *d);
uint64_t data_wall_us(struct data *d);
/* The setting snapshot-history: how far back a snapshot can be read where no retention keeps more. */
uint64_t data_history_ms(const struct data *d);
/* Whether the other nodes have outvoted this one's clock. The guard follows a slow drift, so that time may be wrong
 * too, until a majority has told it theirs. */
bool data_clock_is_wrong(struct data *d);

#endif
