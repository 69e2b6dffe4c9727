/* stored_objects.h - a list of what projects store, with the bytes of each part. job/sizes.h makes it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a list starts zeroed, and has copies of all texts. */
#ifndef CAIRN_DATA_STORED_OBJECTS_H
#define CAIRN_DATA_STORED_OBJECTS_H

#include "base/arena.h"
#include "base/buf_array.h"

/* The kinds below STORED_HISTORY are live data. */
enum stored_kind {
    STORED_TABLE,
    STORED_INDEX,
    STORED_LARGE_OBJECTS,
    STORED_DEFINITIONS, /* the texts of views, routines and comments */
    STORED_KEYS,
    STORED_COLLECTION,
    STORED_COLLECTION_INDEX,
    STORED_BUCKET,
    STORED_TOPIC,
    STORED_JOBS,
    STORED_DATA, /* all live data of another project */
    STORED_HISTORY,
    STORED_HOLD,
    STORED_DROPPED,
};

struct stored_object {
    enum stored_kind kind;
    uint64_t bytes;
    const char *database, *name, *part_of; /* each may be NULL. An index is a part of its table or collection */
    uint32_t database_oid;                 /* of a SQL database; else 0 */
    const char *project;
    struct {
        const char *column; /* by which the table's rows expire; or NULL */
        uint64_t drop_ms;   /* when the partition is due to be dropped; 0: never */
        bool is_paused;
    } ageing;
    uint64_t cold_bytes; /* the part of `bytes` that lies in the cold store, or is on its way there */
};

struct stored_objects {
    struct arena arena;
    struct buf list;     /* of struct stored_object */
    const char *project; /* of those that are added from now on */
};

static inline const char *stored_kind_name(enum stored_kind kind)
{
    static const char *const names[] = {
        "table",  "index", "large objects", "definitions", "keys",    "collection", "collection index",
        "bucket", "topic", "jobs",          "data",        "history", "hold",       "dropped"};
    return names[kind];
}

static inline size_t stored_objects_count(const struct stored_objects *objects)
{
    return BUF_COUNT(objects->list, struct stored_object);
}

static inline const struct stored_object *stored_object_at(const struct stored_objects *objects, size_t position)
{
    return &BUF_ITEMS(objects->list, struct stored_object)[position];
}

/* Does nothing if `objects` is NULL. */
static inline void stored_objects_add(struct stored_objects *objects, struct stored_object object)
{
    const char **texts[] = {&object.database, &object.name, &object.part_of, &object.ageing.column};
    if (objects == NULL) return;
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        if (*texts[i] != NULL) *texts[i] = arena_string(&objects->arena, bytes_str(*texts[i]));
    object.project = objects->project;
    buf_put(&objects->list, &object, sizeof object);
}

static inline void stored_objects_deinit(struct stored_objects *objects)
{
    arena_deinit(&objects->arena);
    buf_deinit(&objects->list);
}

#endif
