/* removed_settings.h - refuses the settings and variables that the last release had, and says what to do.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    whoever still gives one expects an effect that it no longer has. A value that is stored for the cluster is not refused
 *             but never read, so nodes that go back to that release find it again.
 * Errors:     ST_INVALID says what to remove.
 * Threading:  pure. */
#ifndef CAIRN_NODE_REMOVED_SETTINGS_H
#define CAIRN_NODE_REMOVED_SETTINGS_H

#include "base/status.h"

/* `from` says where the name stands, such as a file and its line. */
enum status removed_settings_refuse_name(const char *name, const char *from, struct error *err);
/* `environment` ends with NULL. */
enum status removed_settings_refuse_variables(char *const *environment, struct error *err);

#endif
