/* key_forms.h - what an entry of a B-tree holds of a key's value.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Invariants: in every form, equal values give equal bytes. Only a plain key sorts as its values do, and tells all values apart.
 *             An index with other forms has an extent, and is neither unique, inverted, hashed nor local. */
#ifndef CAIRN_SQL_CATALOG_INDEXES_KEY_FORMS_H
#define CAIRN_SQL_CATALOG_INDEXES_KEY_FORMS_H

#include "sql/catalog/schema.h"

/* These numbers are stored. */
enum key_form {
    FORM_PLAIN,
    FORM_EXTENT,  /* scalar/search/extents.h */
    FORM_HASH,    /* of a value that may be long: the byte 1, and 8 bytes of a hash of its plain form */
    FORM_OMITTED, /* no bytes: a key WITH <>, which would keep the extents of an exclusion constraint apart */
};
enum { FORM_HASH_BYTES = 9 };

static inline bool index_has_extents(const struct index *index)
{
    for (size_t k = 0; index != NULL && k < index->key_count; k++)
        if (index->keys[k].form == FORM_EXTENT) return true;
    return false;
}

/* The index of a partition may differ from its parent's until REINDEX has converted both. */
static inline bool index_layouts_agree(const struct index *a, const struct index *b)
{
    for (size_t k = 0; k < a->key_count; k++)
        if (a->keys[k].form != b->keys[k].form) return false;
    return a->inverted == b->inverted;
}

static inline void index_copy_layout(struct index *to, const struct index *from)
{
    for (size_t k = 0; k < to->key_count; k++) to->keys[k].form = from->keys[k].form;
    to->inverted = from->inverted;
    to->stores_included = from->stores_included;
}

#endif
