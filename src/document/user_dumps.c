/* user_dumps.c - see user_dumps.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/user_dumps.h"

bool user_dump_is_in(const struct collection *collection)
{
    return strcmp(collection->database, "admin") == 0 &&
           (strcmp(collection->name, "tempusers") == 0 || strcmp(collection->name, "temproles") == 0);
}

bool user_dump_check_writer(struct collection *collection)
{
    struct doc_context *context = collection->context;
    struct error ignored;
    if (!user_dump_is_in(collection) ||
        data_authorize(context->session, (struct access_object){ON_CLUSTER}, MAY_ADMINISTER, &ignored) == ST_OK)
        return true;
    doc_fail(context, DOC_VALIDATION_FAILURE, "only an administrator of the cluster or the project writes to admin.%s",
             collection->name);
    return false;
}
