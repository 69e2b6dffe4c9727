/* variable.c - the environment variables of the process.
 * SPDX-License-Identifier: Apache-2.0 */
#include "env/variable.h"

#include <stdlib.h>

const char *env_variable(struct env *env, const char *name)
{
    const char *value = env->simulated ? NULL : getenv(name);
    return value != NULL && value[0] != 0 ? value : NULL;
}
