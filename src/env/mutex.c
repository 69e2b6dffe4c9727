/* mutex.c - see mutex.h. The simulator has one thread, so there nobody ever waits.
 * SPDX-License-Identifier: Apache-2.0 */
#include "env/mutex.h"

#include <pthread.h>

#include "base/mem.h"
#include "base/status.h"

struct mutex {
    pthread_mutex_t posix;
};

struct mutex *mutex_new(void)
{
    struct mutex *mutex = mem_alloc(sizeof *mutex);
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_settype(&attributes, PTHREAD_MUTEX_RECURSIVE);
    int code = pthread_mutex_init(&mutex->posix, &attributes);
    ASSERT(code == 0);
    pthread_mutexattr_destroy(&attributes);
    return mutex;
}

void mutex_free(struct mutex *mutex)
{
    pthread_mutex_destroy(&mutex->posix);
    mem_free(mutex);
}

void mutex_lock(struct mutex *mutex)
{
    int code = pthread_mutex_lock(&mutex->posix);
    ASSERT(code == 0);
}

void mutex_unlock(struct mutex *mutex)
{
    int code = pthread_mutex_unlock(&mutex->posix);
    ASSERT(code == 0);
}
