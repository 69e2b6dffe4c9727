/* project_id.h - how the layers below `data` refer to a project, which is a scope for names (docs/internals/projects.md).
 * SPDX-License-Identifier: Apache-2.0
 *
 * A project's id is a uint32_t that the cluster never gives again. */
#ifndef CAIRN_BASE_PROJECT_ID_H
#define CAIRN_BASE_PROJECT_ID_H

#define PROJECT_DEFAULT  0u  /* it always exists, and has the users who administer the cluster */
#define PROJECT_MARK     '~' /* between a name and its project, as in the login "app~shop". URLs need not escape it */
#define PROJECT_NAME_MAX 40u

#endif
