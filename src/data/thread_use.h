/* thread_use.h - tells the data layer how busy its shard's thread is.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's. */
#ifndef CAIRN_DATA_THREAD_USE_H
#define CAIRN_DATA_THREAD_USE_H

struct data;

/* On a busy thread, commits wait longer for each other, and so share more. */
void data_note_thread_use(struct data *d, unsigned permille);

#endif
