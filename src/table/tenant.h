/* tenant.h - the tenants of a directory table: whose keys lie in partitions of their own, if it is assigned any.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the keys of a directory table lie in their order, as in a range table. A tenant is what some of them begin with:
 *            `acme:` of `acme:1` and `acme:2`. So it has an interval of the table's points, and no two of these overlap.
 *            People name it by what stands before the delimiter.
 * Errors:    ST_INVALID: no tenant can have that name; the text says why.
 * Threading: pure. */
#ifndef CAIRN_TABLE_TENANT_H
#define CAIRN_TABLE_TENANT_H

#include "base/status.h"
#include "table/place.h"

#define TENANT_ON_MAX       80u /* bytes that say where its copies are to be (catalog_tenant) */
#define TENANT_NO_DIRECTORY "table '%s' has no directory of tenants: its partitioning is not directory"

/* Where the keys of the tenant of this name begin. */
enum status tenant_named(struct partitioner by, struct bytes name, struct point *out_lo, struct error *err);
/* … and end. */
struct point tenant_end(const struct point *lo);
/* The name; borrowed from lo. */
struct bytes tenant_name(struct partitioner by, const struct point *lo);
/* Where the keys of the tenant begin that has the keys at this point. False: they are of none. */
bool tenant_at(struct partitioner by, const struct point *at, struct point *out_lo);

#endif
