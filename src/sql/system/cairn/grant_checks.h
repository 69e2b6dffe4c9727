/* grant_checks.h - cairn.check_grants, by which `cairn check` names the roles whose grants mean more or less than they say.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CAIRN_GRANT_CHECKS_H
#define CAIRN_SQL_SYSTEM_CAIRN_GRANT_CHECKS_H

#include "scalar/func/support.h"

extern const struct function_column grant_finding_columns[];
bool check_grants_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);

#endif
