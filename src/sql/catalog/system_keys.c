/* system_keys.c - lists the columns by which system relations can be looked up.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/system_keys.h"

static const struct system_key keys[] = {
    {1259, "oid", SYSTEM_KEY_OID, 1}, /* pg_class */
    {1259, "relname", SYSTEM_KEY_NAME, 1},
    {1249, "attrelid", SYSTEM_KEY_OID, 8},   /* pg_attribute */
    {2604, "adrelid", SYSTEM_KEY_OID, 2},    /* pg_attrdef */
    {2610, "indexrelid", SYSTEM_KEY_OID, 1}, /* pg_index */
    {2610, "indrelid", SYSTEM_KEY_OID, 2},
    {2606, "oid", SYSTEM_KEY_OID, 1}, /* pg_constraint */
    {2606, "conname", SYSTEM_KEY_NAME, 1},
    {2606, "conrelid", SYSTEM_KEY_OID, 2, true},
    {2606, "contypid", SYSTEM_KEY_OID, 2, true},
    {2606, "confrelid", SYSTEM_KEY_REFERENCED, 3, true},
    {1247, "oid", SYSTEM_KEY_OID, 1}, /* pg_type */
    {1247, "typrelid", SYSTEM_KEY_OID, 1, true},
    {3456, "oid", SYSTEM_KEY_OID, 1},            /* pg_collation */
    {2609, "objoid", SYSTEM_KEY_OID, 2},         /* pg_description */
    {2608, "objid", SYSTEM_KEY_OID, 2},          /* pg_depend */
    {2224, "seqrelid", SYSTEM_KEY_OID, 1},       /* pg_sequence */
    {3501, "enumtypid", SYSTEM_KEY_OID, 4},      /* pg_enum */
    {2618, "ev_class", SYSTEM_KEY_OID, 1},       /* pg_rewrite */
    {2620, "tgrelid", SYSTEM_KEY_OID, 1},        /* pg_trigger */
    {3256, "polrelid", SYSTEM_KEY_CONTAINER, 1}, /* pg_policy */
    {3350, "partrelid", SYSTEM_KEY_OID, 1},      /* pg_partitioned_table */
    {2611, "inhrelid", SYSTEM_KEY_OID, 1},       /* pg_inherits */
    {2611, "inhparent", SYSTEM_KEY_PARENT, 8},
    {2995, "oid", SYSTEM_KEY_OID, 1},         /* pg_largeobject_metadata */
    {2613, "loid", SYSTEM_KEY_OID, 8},        /* pg_largeobject */
    {12005, "tablename", SYSTEM_KEY_NAME, 1}, /* pg_tables */
    {12006, "viewname", SYSTEM_KEY_NAME, 1},  /* pg_views */
    {12007, "indexname", SYSTEM_KEY_NAME, 1}, /* pg_indexes */
    {12007, "tablename", SYSTEM_KEY_NAME, 2},
    {12008, "sequencename", SYSTEM_KEY_NAME, 1},  /* pg_sequences */
    {12009, "matviewname", SYSTEM_KEY_NAME, 1},   /* pg_matviews */
    {12012, "table_name", SYSTEM_KEY_NAME, 1},    /* information_schema.tables */
    {12013, "table_name", SYSTEM_KEY_NAME, 8},    /* columns */
    {12014, "table_name", SYSTEM_KEY_NAME, 1},    /* views */
    {12015, "sequence_name", SYSTEM_KEY_NAME, 1}, /* sequences */
    {12016, "table_name", SYSTEM_KEY_NAME, 4},    /* table_constraints */
    {12016, "constraint_name", SYSTEM_KEY_NAME, 1},
    {12017, "table_name", SYSTEM_KEY_NAME, 2}, /* key_column_usage */
    {12017, "constraint_name", SYSTEM_KEY_NAME, 1},
    {12018, "constraint_name", SYSTEM_KEY_NAME, 1}, /* referential_constraints */
    {12019, "constraint_name", SYSTEM_KEY_NAME, 1}, /* constraint_column_usage */
    {12020, "constraint_name", SYSTEM_KEY_NAME, 1}, /* check_constraints */
};

const struct system_key *system_keys_of(const struct relation *relation, size_t *out_count)
{
    size_t first = 0;
    *out_count = 0;
    if (relation->kind != OBJECT_VIRTUAL) return keys;
    while (first < ARRAY_COUNT(keys) && keys[first].relation_oid != relation->oid) first++;
    while (first + *out_count < ARRAY_COUNT(keys) && keys[first + *out_count].relation_oid == relation->oid)
        ++*out_count;
    return keys + first;
}
