/* links.h - finds the objects that have to do with something, without looking at all objects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a link is a hash of something that an object has or refers to: a name, a storage id, a table that it reads.
 *            A view lists the objects of each link. Links follow from the definitions, and are never stored.
 * Results:   hashes collide, so a list may hold objects that do not match. The caller checks each one. Lists are in the
 *            order of oids, and their objects stay valid until the statement ends.
 * Threading: one shard. Nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_LINKS_H
#define CAIRN_SQL_CATALOG_LINKS_H

#include "sql/catalog/schema.h"

enum link_kind {
    /* With link_of_name. */
    LINK_NAME,            /* its own, or that of one of its indexes */
    LINK_CONSTRAINT_NAME, /* of one of its constraints */
    LINK_WORD,            /* in its stored SQL: see schema_spelling */
    /* With link_of_id. */
    LINK_PART,        /* the oid of one of its indexes or constraints */
    LINK_STORAGE,     /* the storage id of its rows, or of one of its indexes */
    LINK_NAMESPACE,   /* that it lies in; 0 lists the namespaces */
    LINK_USES,        /* a relation that the view names, or the enum of one of its columns */
    LINK_OWNER,       /* the table that owns the sequence */
    LINK_PARENT,      /* a table that one of its foreign keys refers to */
    LINK_PLACED,      /* 0: it has a Cairn table of its own */
    LINK_UNSAVED,     /* 0: it has view_unsaved */
    LINK_SHARD,       /* the owner_shard of the temporary namespace */
    LINK_ROUTINE,     /* with link_of_name: the name of a routine, which several may have */
    LINK_GRANTEE,     /* with link_of_name and no namespace: a role that has a listed grant on it (listed_grants.h) */
    LINK_SCHEMA_USER, /* with link_of_name: a role whose grant on it implies USAGE on its schema */
    LINK_AGEING,      /* with link_of_id and 0: it has options of ageing */
};

uint32_t link_of_name(enum link_kind kind, uint32_t namespace_oid, const char *name);
uint32_t link_of_id(enum link_kind kind, uint64_t id);
/* Appends the object's links as uint32_t, sorted, each once. */
void links_of_object(const struct relation *object, struct buf *out);

/* The next object of a link after *after_oid, which begins as 0 and is moved on; NULL at the end. */
const struct relation *schema_next_linked(struct sql_names *names, uint32_t link, uint32_t *after_oid);
const struct relation *const *schema_linked(struct sql_names *names, struct arena *arena, uint32_t link,
                                            size_t *out_count);
/* The objects whose stored SQL may hold this name. */
const struct relation *const *schema_spelling(struct sql_names *names, struct arena *arena, const char *name,
                                              size_t *out_count);
/* The objects that may depend on this one by their namespace, their columns' types or their stored SQL. */
const struct relation *const *schema_dependents(struct sql_names *names, struct arena *arena,
                                                const struct relation *object, size_t *out_count);

/* A table lists its children in the order in which their foreign keys were made, until it lists so many. From then on the
 * list stays as it is and is not read, so that one more child does not cost as much as all the others. */
enum { CHILDREN_LISTED_MAX = 64 };
/* The next table whose foreign keys may refer to `parent`. *position begins as 0; NULL at the end. */
const struct relation *schema_next_child(struct sql_names *names, const struct relation *parent, uint32_t *position);

#endif
