/* topic_part.c - a topic as a part of a branch. It gets the source's partitions and settings, but none of its records.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/branch/branch_internal.h"
#include "topic/topic.h"

static enum status open_topic(struct branching *b, struct branch_part *part)
{
    struct topic source;
    part->id = 0;
    return topic_open(b->work->session, bytes_str(part->source), MAY_READ, &source, &b->work->err);
}

static enum status publish_topic(struct branching *b, struct branch_part *part)
{
    struct topic topic;
    enum status st = topic_open(b->work->session, bytes_str(part->source), MAY_READ, &topic, &b->work->err);
    if (st == ST_OK)
        st = (b->is_reset ? topic_replace : topic_create)(b->publisher, bytes_str(part->name), &topic, &b->work->err);
    if (st == ST_OK) part->id = topic.id;
    return st;
}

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

const struct part_class topic_part = {ON_TOPIC, open_topic, .publish = publish_topic, .remove = remove_topic,
                                      .check_name = check_topic_name};
