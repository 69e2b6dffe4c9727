/* fill.h - fills the disks of a simulated cluster by SQL, beside whatever else runs, and drops the table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Checks:    writes are refused before any disk has run out of space; the drop is taken; and within a minute of it, while the
 *            default retention would keep the rows for an hour, no disk is full, most of the space is back, and writes are taken.
 *            In one run of three a single disk is small, and the others go on without it.
 * Threading: the driver's. It runs the world. */
#ifndef CAIRN_SIM_FILL_H
#define CAIRN_SIM_FILL_H

#include "sim/cluster.h"

/* For a cluster without faults. Returns NULL, or what went wrong. The disks are large again afterwards. */
const char *sim_fill_and_drop(struct sim_cluster *c);

#endif
