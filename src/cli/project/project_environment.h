/* project_environment.h - the environment file by which an application reaches its project.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_PROJECT_PROJECT_ENVIRONMENT_H
#define CAIRN_CLI_PROJECT_PROJECT_ENVIRONMENT_H

#include <jansson.h>
#include <stdbool.h>

/* Prints it to stdout. `login` has the fields of project_login_put_json. False: an error was printed. */
bool project_print_environment(const char *address, const json_t *login);

#endif
