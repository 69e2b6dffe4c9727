/* outdated.c - indexes whose sort keys another version of ICU has made.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/indexes/outdated.h"

#include "scalar/func/text/collator.h"

static const struct index_key *outdated_key(const struct index *index)
{
    for (size_t i = 0; i < index->key_count; i++)
        if (index->keys[i].sort_locale != NULL && index->keys[i].sort_key_version != collator_version())
            return &index->keys[i];
    return NULL;
}

bool index_has_other_icu(const struct index *index) { return outdated_key(index) != NULL; }

bool index_check_icu(const struct index *index, struct sql_error *err)
{
    const struct index_key *key = outdated_key(index);
    if (key == NULL) return true;
    sql_error_set(err, "55000", "index \"%s\" was built with version %u of ICU, and this node has version %u",
                  index->name, key->sort_key_version, collator_version());
    return sql_hint(err, "Give all nodes the same version, and then run REINDEX INDEX CONCURRENTLY.");
}
