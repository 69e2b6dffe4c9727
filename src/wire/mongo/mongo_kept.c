/* mongo_kept.c - see mongo_kept.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/mongo/mongo_kept.h"

#include "base/hash.h"
#include "base/mem.h"
#include "data/kept_memory.h"

enum { SMALL_BYTES = 256 << 10, UNSPILLED_BYTES = 1 << 20 };

/* What one connection has opened on this shard. It exists while that is anything. */
struct mongo_keeper {
    struct mongo_server *server;
    uint64_t id;
    size_t bytes;
};

/* A command may have come from another shard, and then has only the address of its client. */
static uint64_t keeper_id(const struct mongo_command *command) { return hash64(bytes_str(command->peer), 0); }

static void resize(struct mongo_kept *kept, size_t bytes)
{
    kept_memory_add(kept->keeper->server->options.data, bytes - kept->bytes);
    kept->keeper->bytes += bytes - kept->bytes;
    kept->bytes = bytes;
}

bool mongo_keep(struct mongo_command *command, struct mongo_kept *kept, size_t bytes)
{
    struct mongo_server *server = command->server;
    struct mongo_keeper *keeper = kept->keeper != NULL ? kept->keeper : map_get(&server->keepers, keeper_id(command));
    size_t held = keeper != NULL ? keeper->bytes : 0, more = bytes - MIN(bytes, kept->bytes);
    ASSERT(bytes != 0);
    if (more != 0 && !kept_memory_is_small(server->options.data, held + more, SMALL_BYTES) &&
        !kept_memory_admits(server->options.data, held, more))
        return doc_fail(&command->context, DOC_MEMORY_EXCEEDED,
                        "no room for cursors and transactions: this connection or its project " KEPT_MEMORY_REFUSAL);
    if (keeper == NULL) {
        keeper = mem_copy(&(struct mongo_keeper){server, keeper_id(command)}, sizeof *keeper);
        map_set(&server->keepers, keeper->id, keeper);
    }
    kept->keeper = keeper;
    resize(kept, bytes);
    return true;
}

void mongo_kept_shrink(struct mongo_kept *kept, size_t bytes)
{
    ASSERT(bytes != 0);
    if (bytes < kept->bytes) resize(kept, bytes);
}

void mongo_kept_release(struct mongo_kept *kept)
{
    struct mongo_keeper *keeper = kept->keeper;
    if (keeper == NULL) return;
    resize(kept, 0);
    kept->keeper = NULL;
    if (keeper->bytes == 0) mem_free(map_remove(&keeper->server->keepers, keeper->id));
}

bool mongo_should_spill(const struct mongo_command *command, size_t bytes)
{
    const struct mongo_keeper *keeper = map_get(&command->server->keepers, keeper_id(command));
    return bytes > UNSPILLED_BYTES &&
           (keeper != NULL ? keeper->bytes : 0) + bytes > kept_memory_room(command->server->options.data) / 4;
}
