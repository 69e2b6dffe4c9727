/* readiness.c - see readiness.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/readiness.h"

#include <inttypes.h>
#include <string.h>

static bool is_set(const json_t *object, const char *key) { return json_is_true(json_object_get(object, key)); }
static bool has_role(const json_t *replica, const char *role) { return strcmp(text(replica, "role"), role) == 0; }

bool readiness_files_are_placed(const json_t *status)
{
    const json_t *files = json_object_get(status, "files");
    return !json_is_object(files) || (num(files, "checked_percent") == 100 && num(files, "misplaced") == 0);
}

static enum status check_node(const json_t *own, struct error *err)
{
    const json_t *health = json_object_get(own, "health"), *nodes = json_object_get(own, "nodes");
    const json_t *self = find(nodes, "id", num(own, "node")), *files = json_object_get(own, "files");
    if (!is_set(health, "ready")) return error_set(err, ST_NOT_READY, "%s", text(health, "reason"));
    if (self == NULL) return error_set(err, ST_NOT_READY, "its catalog does not list it yet");
    bool all_up = true;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        all_up = all_up && strcmp(text(node, "state"), "down") != 0;
        if (is_set(node, "replaced") && strcmp(text(node, "address"), text(self, "address")) == 0)
            return error_set(err, ST_NOT_READY, "it replaces node %" PRIu64 ", whose data is not all rebuilt yet",
                             num(node, "id"));
    }
    if (all_up && json_is_object(files) && num(files, "checked_percent") < 100)
        return error_set(err, ST_NOT_READY, "chunks of files are being checked");
    if (num(files, "degraded") != 0 && num(files, "misplaced") != 0)
        return error_set(err, ST_NOT_READY, "chunks of files are being repaired");
    return ST_OK;
}

/* NULL: none. A node has two replicas of a partition while one moves between its stores. */
static const json_t *voter_on(const json_t *replicas, uint64_t node)
{
    for (size_t i = 0; i < json_array_size(replicas); i++) {
        const json_t *replica = json_array_get(replicas, i);
        if (num(replica, "node") == node && has_role(replica, "voter")) return replica;
    }
    return NULL;
}

static enum status check_partition(const struct cluster *earlier, uint64_t node, const json_t *partition,
                                   const json_t *replica, struct error *err)
{
    uint64_t id = num(partition, "id");
    const json_t *leader = map_get(&earlier->leaders, id), *followers = json_object_get(leader, "followers");
    const json_t *follower = voter_on(followers, node);
    const char *why = NULL;
    if (voter_on(json_object_get(partition, "replicas"), node) == NULL) {
        if (num(partition, "voters") < num(partition, "voters_wanted")) why = "has too few replicas";
    } else if (leader == NULL) {
        why = "has no leader";
    } else if (num(leader, "leader_node") != node && !is_set(follower, "in_sync")) {
        why = "does not count on this node's replica yet";
    } else if (replica == NULL || num(replica, "applied") < num(leader, "commit") || is_set(replica, "suspect") ||
               is_set(partition, "joins")) {
        why = "has writes that this node's replica lacks";
    }
    return why == NULL ? ST_OK : error_set(err, ST_NOT_READY, "partition %" PRIu64 " %s", id, why);
}

enum status readiness_check(const struct cluster *earlier, const json_t *own, struct error *err)
{
    struct map replicas = {0}; /* by partition */
    size_t i;
    json_t *item;
    json_array_foreach(json_object_get(own, "replicas"), i, item)
    {
        const json_t *other = map_get(&replicas, num(item, "partition"));
        if (other == NULL || num(item, "applied") > num(other, "applied"))
            map_set(&replicas, num(item, "partition"), item);
    }
    enum status st = check_node(own, err);
    json_array_foreach(json_object_get(own, "partitions"), i, item)
    {
        if (st != ST_OK) break;
        st = check_partition(earlier, num(own, "node"), item, map_get(&replicas, num(item, "id")), err);
    }
    map_deinit(&replicas);
    return st;
}

/* ---- a new cluster ---- */

/* A joint configuration also needs a majority of the former voters, which may be the founder alone. */
static bool has_voters(const json_t *replica, uint64_t wanted)
{
    size_t former = json_array_size(json_object_get(replica, "voters_out"));
    return json_array_size(json_object_get(replica, "voters")) >= wanted && (former == 0 || former >= wanted);
}

/* A replica shows the newest configuration in its log, which the others may lack. They have it once all that was in the log at the
 * time of the earlier page is committed. */
static bool has_committed_voters(const json_t *earlier, const json_t *replica, uint64_t wanted)
{
    const json_t *before = find(json_object_get(earlier, "replicas"), "replica", num(replica, "replica"));
    return before != NULL && has_voters(before, wanted) && num(replica, "commit") >= num(before, "last_index");
}

enum status readiness_check_formed(const json_t *earlier, const json_t *own, uint64_t nodes, struct error *err)
{
    const json_t *partitions = json_object_get(own, "partitions");
    size_t joined = json_array_size(json_object_get(own, "nodes"));
    if (joined < nodes) return error_set(err, ST_NOT_READY, "only %zu of %" PRIu64 " nodes have joined", joined, nodes);
    for (size_t i = 0; i < json_array_size(partitions); i++) {
        const json_t *partition = json_array_get(partitions, i);
        const json_t *replica = find(json_object_get(own, "replicas"), "partition", num(partition, "id"));
        uint64_t wanted = num(partition, "voters_wanted");
        if (num(partition, "voters") < wanted || (replica != NULL && !has_committed_voters(earlier, replica, wanted)))
            return error_set(err, ST_NOT_READY, "partition %" PRIu64 " does not have its %" PRIu64 " voters yet",
                             num(partition, "id"), wanted);
    }
    return ST_OK;
}
