/* variable.h - the environment variables of the process.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: any thread. */
#ifndef CAIRN_ENV_VARIABLE_H
#define CAIRN_ENV_VARIABLE_H

#include "env/env.h"

/* NULL if the variable is not set, or is empty. A simulated process has none. */
const char *env_variable(struct env *env, const char *name);

#endif
