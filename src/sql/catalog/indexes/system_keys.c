/* system_keys.c - lists the columns by which system relations can be looked up.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/indexes/system_keys.h"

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
    {12001, "rolname", SYSTEM_KEY_NAME, 1},   /* pg_roles */
    {12002, "usename", SYSTEM_KEY_NAME, 1},   /* pg_user */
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

size_t catalog_primary_key(const struct relation *relation, int out_positions[CATALOG_KEY_COLUMNS_MAX])
{
    enum { OID_FIRST_VIEW = 12000 };
    static const struct {
        uint32_t relation_oid;
        const char *columns[CATALOG_KEY_COLUMNS_MAX];
    } others[] = {{1249, {"attrelid", "attnum"}}, {1261, {"roleid", "member"}},
                  {2224, {"seqrelid"}},           {2396, {"objoid", "classoid"}},
                  {2600, {"aggfnoid"}},           {2609, {"objoid", "classoid", "objsubid"}},
                  {2610, {"indexrelid"}},         {2611, {"inhrelid", "inhseqno"}},
                  {2613, {"loid", "pageno"}},     {2964, {"setdatabase", "setrole"}},
                  {3350, {"partrelid"}},          {3541, {"rngtypid"}},
                  {6102, {"srrelid", "srsubid"}}};
    if (relation->kind != OBJECT_VIRTUAL || relation->oid >= OID_FIRST_VIEW) return 0;
    if ((out_positions[0] = relation_find_column(relation, "oid")) >= 0) return 1;
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_COUNT(others); i++)
        for (; others[i].relation_oid == relation->oid && count < CATALOG_KEY_COLUMNS_MAX &&
               others[i].columns[count] != NULL;
             count++)
            out_positions[count] = relation_find_column(relation, others[i].columns[count]);
    return count;
}
