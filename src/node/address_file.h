/* address_file.h - keeps the last good addresses of the nodes' names in the data directory (env/names.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a node that starts while the name server is down still finds its own address and those of the others.
 * Errors:     none. The file only holds hints, so one that can't be read is ignored, and a write that fails is tried again.
 * Threading:  the loop; the file is written on a thread of its own. Free the writer after it was stopped and the loop was freed. */
#ifndef CAIRN_NODE_ADDRESS_FILE_H
#define CAIRN_NODE_ADDRESS_FILE_H

#include "env/env.h"

struct address_file_writer;

void address_file_read(struct env *env, const char *dir); /* it blocks */

/* Once the directory is locked. A cluster that uses no names gets no file. */
struct address_file_writer *address_file_writer_new(struct env_loop *loop, const char *dir);
void address_file_writer_stop(struct address_file_writer *writer); /* NULL is fine */
void address_file_writer_free(struct address_file_writer *writer); /* NULL is fine */

#endif
