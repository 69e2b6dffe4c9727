/* database_home.c - a database's home region and survival goal.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/placement/database_home.h"

#include "data/bulk/transfer.h"
#include "data/homes.h"
#include "model/catalog/catalog_home.h"
#include "router/gate/gate.h"
#include "sql/catalog/roles/database_owner.h"
#include "sql/catalog/roles/privileges.h"

enum option { HOME, SURVIVE, READ_REPLICAS, PLACEMENT, REGIONS, ADD_REGION, DROP_REGION, OPTION_COUNT };
static const char *const option_names[] = {"home",    "survive",    "read_replicas", "placement",
                                           "regions", "add_region", "drop_region"};
_Static_assert((int)READ_REPLICAS == (int)HOME_FIELD_READ_REPLICAS, "the first options are the fields of a home");

#define EVERY_REGION "every database has all regions of the cluster"

static enum option option_named(const char *name)
{
    enum option option = 0;
    while (option < OPTION_COUNT && strcmp(option_names[option], name) != 0) option++;
    return option;
}

bool database_home_has_option(const char *name) { return option_named(name) != OPTION_COUNT; }

static bool is_met(struct ddl *ddl, enum status st)
{
    if (st == ST_DENIED || st == ST_INVALID) return sql_fail(ddl->err, "22023", "%s", ddl->txn->data_error.text);
    return sql_txn_ok(ddl->txn, st, ddl->err);
}

static bool set_field(struct ddl *ddl, struct database_home *out, enum home_field field, const char *value)
{
    if (out->fields & 1u << field) return sql_fail(ddl->err, "42601", "conflicting or redundant options");
    out->fields |= 1u << field;
    return is_met(ddl, home_set(&out->home, field, value, &ddl->txn->data_error)) &&
           (out->home.read_replicas != READ_REPLICAS_GLOBAL || sql_unsupported(ddl->err, "a global database"));
}

static bool set_placement(struct ddl *ddl, struct database_home *out, const char *value)
{
    bool restricted = strcmp(value, "restricted") == 0;
    if (!restricted && strcmp(value, "default") != 0)
        return sql_fail(ddl->err, "22023", "PLACEMENT must be DEFAULT or RESTRICTED");
    return set_field(ddl, out, HOME_FIELD_READ_REPLICAS, restricted ? "none" : "every-region");
}

/* Sets the region's bit. */
static bool name_region(struct ddl *ddl, const struct catalog_regions *regions, const char *name, uint64_t *named)
{
    int index = catalog_region_index(regions, name);
    if (index < 0) return sql_fail(ddl->err, "22023", "no node is in region '%s'", name);
    *named |= UINT64_C(1) << index;
    return true;
}

static bool read_options(struct ddl *ddl, PgQuery__Node *const *options, size_t count, struct database_home *out)
{
    struct catalog_regions regions;
    uint64_t listed = 0, added = 0;
    catalog_regions(gate_catalog(data_gate(data_of(ddl->txn->side))), 0, &regions);
    for (size_t i = 0; i < count; i++) {
        enum option option = option_named(options[i]->def_elem->defname);
        const char *value = option_text(options[i]->def_elem, ddl->arena);
        if (value == NULL) value = "default";
        if (option == DROP_REGION) return sql_fail(ddl->err, "0A000", "DROP REGION is not supported: " EVERY_REGION);
        if ((option <= READ_REPLICAS && !set_field(ddl, out, (enum home_field)option, value)) ||
            (option == PLACEMENT && !set_placement(ddl, out, value)) ||
            (option == REGIONS && !name_region(ddl, &regions, value, &listed)) ||
            (option == ADD_REGION && !name_region(ddl, &regions, value, &added)))
            return false;
    }
    if (listed == 0) return true;
    if (out->home.region[0] != 0 && !name_region(ddl, &regions, out->home.region, &listed)) return false;
    return listed + 1 == UINT64_C(1) << regions.count ||
           sql_fail(ddl->err, "0A000", "REGIONS that leaves one out is not supported: " EVERY_REGION);
}

/* A node may have joined a moment ago. */
static bool begin(struct ddl *ddl)
{
    return is_met(ddl, data_catch_up_settings(ddl->txn->side, &ddl->txn->data_error));
}

bool database_home_read(struct ddl *ddl, const PgQuery__CreatedbStmt *node, struct database_home *out)
{
    bool asked = false;
    *out = (struct database_home){0};
    for (size_t i = 0; i < node->n_options; i++) asked |= database_home_has_option(node->options[i]->def_elem->defname);
    return !asked || (begin(ddl) && read_options(ddl, node->options, node->n_options, out) &&
                      is_met(ddl, data_check_home(ddl->txn->side, 0, &out->home, &ddl->txn->data_error)));
}

bool database_home_apply(struct ddl *ddl, const char *name, const struct database_home *home)
{
    struct sql_txn *txn = ddl->txn;
    struct sql_database *database;
    if (home->fields == 0) return true;
    txn->run->irrevocable = true;
    return database_open(txn, name, &database, ddl->err) &&
           is_met(ddl, data_set_table_home(txn->side, database->table, &home->home, home->fields, &txn->data_error));
}

bool database_home_alter(struct ddl *ddl, const PgQuery__AlterDatabaseStmt *node)
{
    struct database_home home = {0};
    struct sql_database *database;
    for (size_t i = 0; i < node->n_options; i++)
        if (!database_home_has_option(node->options[i]->def_elem->defname))
            return sql_fail(ddl->err, "0A000", "ALTER DATABASE with %s is not supported",
                            node->options[i]->def_elem->defname);
    return sql_txn_check_alone(ddl->txn, "ALTER DATABASE", ddl->err) &&
           database_check_owner(ddl->txn, node->dbname, ddl->err) &&
           database_open(ddl->txn, node->dbname, &database, ddl->err) && begin(ddl) &&
           read_options(ddl, node->options, node->n_options, &home) && database_home_apply(ddl, node->dbname, &home);
}
