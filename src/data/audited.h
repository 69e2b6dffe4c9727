/* audited.h - who a session is in the audit log.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's shard. */
#ifndef CAIRN_DATA_AUDITED_H
#define CAIRN_DATA_AUDITED_H

#include "base/audit.h"
#include "data/access/access.h"
#include "data/data.h"

/* Valid until the fiber blocks. */
static inline struct audit_user data_audited_user(struct data_session *s)
{
    return (struct audit_user){access_audited_name(data_access(data_of(s)), data_principal(s)),
                               data_project(data_of(s))};
}

#endif
