/* mutex.h - a lock for memory that several shards change.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   for short work that is too rare to be worth a message. A loop that waits for it does nothing else meanwhile.
 * Threading: any thread. The thread that holds it may lock it again. A fiber must not suspend or leave its loop while it holds one. */
#ifndef CAIRN_ENV_MUTEX_H
#define CAIRN_ENV_MUTEX_H

struct mutex;

struct mutex *mutex_new(void);
void mutex_free(struct mutex *mutex); /* nobody holds it */
void mutex_lock(struct mutex *mutex);
void mutex_unlock(struct mutex *mutex);

#endif
