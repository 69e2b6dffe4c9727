/* data_configure.h - changes the options of the data API while the node runs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's loop. */
#ifndef CAIRN_DATA_DATA_CONFIGURE_H
#define CAIRN_DATA_DATA_CONFIGURE_H

#include "data/data_node.h"

/* Takes the options from split_keys to hold_limit_bytes, and reads no others. */
void data_configure(struct data *d, const struct data_options *options);

#endif
