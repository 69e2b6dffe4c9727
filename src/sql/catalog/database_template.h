/* database_template.h - copies a database, for CREATE DATABASE with TEMPLATE.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_DATABASE_TEMPLATE_H
#define CAIRN_SQL_CATALOG_DATABASE_TEMPLATE_H

#include "data/data.h"

/* Copies the objects and rows of one database's table, at one snapshot, into that of a database which has no name yet. Leaves
 * out temporary objects. ST_UNSUPPORTED if an object is more than its keys in that table. */
enum status database_copy(struct data_session *s, uint32_t from, uint32_t to, struct error *err);

struct sql_error;
struct sql_txn;
bool database_create_like(struct sql_txn *txn, const char *name, const char *template_name,
                          struct sql_error *err); /* database.c */

#endif
