/* yielding.h - threads for long computations, which let other threads have the core first.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an event loop that wakes up preempts such a thread at once, where it would wait for a tick of the kernel. The thread
 *            still gets a good part of a busy core, as it may hold a lock that a loop needs. The simulator has no cores to share.
 * Threading: as for env_worker_new. */
#ifndef CAIRN_ENV_YIELDING_H
#define CAIRN_ENV_YIELDING_H

#include "env/env.h"

struct env_worker *env_worker_new_yielding(struct env *env, const char *name, unsigned threads);
/* Around a long computation on a thread of any other worker. The thread keeps its priority, as it could not raise that again. */
void env_set_yielding(struct env *env, bool yields);
/* Lets the kernel switch threads now if this one's turn is over, which it would otherwise notice only at its next tick, up to 4 ms
 * later. It makes at most one short system call in a turn, and changes nothing that the simulator could see. */
void env_allow_preemption(void);
enum { YIELDING_ROWS = 256 }; /* of the engine, between two such calls */

#endif
