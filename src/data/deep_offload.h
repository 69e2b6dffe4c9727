/* deep_offload.h - long computations that recurse deeply.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_DEEP_OFFLOAD_H
#define CAIRN_DATA_DEEP_OFFLOAD_H

#include "data/data.h"

/* As data_offload, but the fiber goes along. So the function runs on a stack that it can check and extend (env/fiber_stack.h). */
enum status data_offload_deep(struct data_session *s, void (*run)(void *ctx), void *ctx, struct error *err);

#endif
