/* user_dumps.h - the collections through which mongorestore passes a dump's users and roles.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an administrator's _mergeAuthzCollections creates whatever users it finds in them. So only an administrator may put
 *            documents there, or a user who may write the database admin could add one during a restore.
 * Threading: the fiber of the context's session. */
#ifndef CAIRN_DOCUMENT_USER_DUMPS_H
#define CAIRN_DOCUMENT_USER_DUMPS_H

#include "document/collection.h"

bool user_dump_is_in(const struct collection *collection);
/* Before a collection gets documents. The error is a failed validation, which mongorestore prints and passes. */
bool user_dump_check_writer(struct collection *collection);

#endif
