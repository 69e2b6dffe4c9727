/* topic_part.c - a topic as a part of a suffixed branch.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/branch/branch_internal.h"
#include "topic/topic.h"

static enum status remove_topic(struct branch_work *work, const struct branch *branch, const struct branch_part *part)
{
    if (branch->state != BRANCH_DROPPING) return ST_OK;
    enum status st = topic_delete(work->session, bytes_str(part->name), part->id, &work->err);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

static enum status check_topic_name(struct branch_work *work, const struct branch *branch,
                                    const struct branch_part *part)
{
    struct topic topic;
    enum status st = topic_open(work->session, bytes_str(part->name), MAY_READ, &topic, &work->err);
    if (st == ST_OK && topic.id != part->id) return part_name_is_taken(work, part->kind, part->name);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

const struct part_class topic_part = {ON_TOPIC, remove_topic, check_topic_name};
