/* descriptors.h - who gets the process's last file descriptors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a store that can't open a file ends the node, so the stores may take every descriptor, and never ask. All other
 *             users ask first, and leave a reserve to those above them. What is free is asked of the kernel, because RocksDB
 *             and other libraries open files too.
 * Threading:  descriptors_reserve before threads start; the others on any thread. Until it is called everything is allowed, as
 *             it always is in the simulator. */
#ifndef CAIRN_ENV_DESCRIPTORS_H
#define CAIRN_ENV_DESCRIPTORS_H

#include <stdbool.h>
#include <stddef.h>

#define DESCRIPTORS_SHORT_TEXT "the node is short of file descriptors: raise 'ulimit -n'"

enum descriptor_use {
    DESCRIPTOR_WORK, /* peers, temporary files, programs, connections not yet identified: they leave the stores' reserve */
    DESCRIPTOR_CLIENT, /* these leave the reserve for work too */
};

void descriptors_reserve(size_t for_stores, size_t for_work);
bool descriptors_allow(enum descriptor_use use);
/* How many clients have to be closed, because others have used up more than half of the reserve for work. */
size_t descriptors_to_reclaim(void);

#endif
