/* mongo_stable_api.c - with apiStrict, refuses the commands and stages that MongoDB's Stable API lacks.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/mongo/mongo_internal.h"

#define STABLE_COMMANDS                                                                                                   \
    "abortTransaction aggregate bulkWrite collMod commitTransaction count create createIndexes delete drop dropDatabase " \
    "dropIndexes endSessions explain find findAndModify getMore hello insert killCursors listCollections "                \
    "listDatabases listIndexes ping refreshSessions saslContinue saslStart authenticate update"
#define UNSTABLE_STAGES "$currentOp $indexStats $listLocalSessions"

void mongo_check_api_version(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct bson version = command_field(command, "apiVersion");
    const char *stage = bson_first(bson_first(command_field(command, "pipeline")).value).name;
    if (version.type != BSON_MISSING && strcmp(bson_text(version), "1") != 0)
        doc_fail(context, DOC_API_VERSION, "the API version must be \"1\"");
    if (!bson_is_true(command_field(command, "apiStrict"))) return;
    if (!doc_name_in(command->name, STABLE_COMMANDS))
        doc_fail(context, DOC_API_STRICT, "apiStrict is set, but the command %s is not in API Version 1",
                 command->name);
    if (doc_name_in(stage, UNSTABLE_STAGES))
        doc_fail(context, DOC_API_STRICT, "apiStrict is set, but the stage %s is not in API Version 1", stage);
}
