/* database_registry.h - which SQL databases exist, and where their rows are.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a database keeps its rows in the internal table "sql.OID". The list of databases is in the default database's table.
 * Threading: calls with a session need a fiber, and run outside transactions. The others are pure. */
#ifndef CAIRN_SQL_CATALOG_DATABASES_DATABASE_REGISTRY_H
#define CAIRN_SQL_CATALOG_DATABASES_DATABASE_REGISTRY_H

#include "data/data.h"

enum { OID_DEFAULT_DATABASE = 1, OID_TEMPLATE_DATABASE = 4, OID_POSTGRES_DATABASE = 5, DATABASE_NAME_MAX = 63 };

struct database_table_name {
    char text[24];
};
const char *database_table_name(struct database_table_name *name, uint32_t oid);
bool database_has_table_name(const char *name);   /* as the cluster lists it: the table is a database's own */
uint32_t database_oid_of_table(const char *name); /* from the name of a database's table, as the cluster lists it */

enum status database_registry_open(struct data_session *s, uint32_t *out_table, struct error *err);
enum status database_registry_find(struct data_session *s, const char *name, uint32_t *out_oid,
                                   struct error *err);                                          /* ST_NOT_FOUND */
enum status database_registry_add(struct data_session *s, const char *name, struct error *err); /* ST_EXISTS */
/* The same in two steps, between which the caller can fill the database. The name must not be that of a built-in one. */
enum status database_registry_new_oid(struct data_session *s, uint32_t *out, struct error *err);
enum status database_registry_name(struct data_session *s, const char *name, uint32_t oid, struct error *err);

/* Unlike the others, this runs within a transaction. ST_NOT_FOUND unless `from` names this oid; ST_EXISTS. */
enum status database_registry_rename(struct data_session *s, uint32_t registry, const char *from, const char *to,
                                     uint32_t oid, struct error *err);

/* Drops the tables of a database, but leaves its name. */
enum status database_drop_tables(struct data_session *s, uint32_t oid, struct error *err);

/* Of a database that always exists, and has no row; 0 for other names. */
uint32_t database_built_in_oid(const char *name);
/* Appends the key of a database's row, whose value is its oid (4 bytes, big-endian). */
void database_registry_key(const char *name, struct buf *out);
/* Whether a key of the default database's table belongs to the list, and not to that database. */
bool database_registry_has_key(struct bytes key);

/* In a transaction, after a restore has filled a database's own table. It gives the version key a new version, so that shards which
 * read the objects meanwhile read them again. */
enum status database_note_restored(struct data_session *s, uint32_t table, struct error *err);

#endif
