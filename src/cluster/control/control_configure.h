/* control_configure.h - changes what plans follow while the node runs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: shard 0. */
#ifndef CAIRN_CLUSTER_CONTROL_CONFIGURE_H
#define CAIRN_CLUSTER_CONTROL_CONFIGURE_H

#include "cluster/control/control.h"

/* Takes the options from split to replace_after_ns, and reads no others. */
void control_configure(struct control *c, const struct control_options *options);

#endif
