/* catalog_internal.h - the encoding of catalog objects, shared by the catalog*.c files.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_MODEL_CATALOG_INTERNAL_H
#define CAIRN_MODEL_CATALOG_INTERNAL_H

#include "model/catalog/catalog.h"

enum catalog_kind {
    CATALOG_KIND_HEAD = 1,
    CATALOG_KIND_NODE,
    CATALOG_KIND_TABLE,
    CATALOG_KIND_PARTITION,
    CATALOG_KIND_SETTING,
    CATALOG_KIND_TENANT,
    CATALOG_KIND_ACCESS,
    CATALOG_KIND_HOMES,
};

/* A get returns false for bytes that are not a valid object. */
void catalog_put_head(const struct catalog *c, struct buf *out);
bool catalog_get_head(struct reader *r, struct catalog *c);
void catalog_put_node(const struct catalog_node *n, struct buf *out);
bool catalog_get_node(struct reader *r, struct catalog_node *n);
void catalog_put_table(const struct catalog_table *t, struct buf *out);
bool catalog_get_table(struct reader *r, struct catalog_table *t);
void catalog_put_partition(const struct catalog_partition *p, struct buf *out);
bool catalog_get_partition(struct reader *r, struct catalog_partition *p);
void catalog_put_setting(const struct catalog_setting *s, struct buf *out);
bool catalog_get_setting(struct reader *r, struct catalog_setting *s);
void catalog_put_tenant(const struct catalog_tenant *t, struct buf *out);
bool catalog_get_tenant(struct reader *r, struct catalog_tenant *t);
void catalog_put_access(const struct catalog *c, struct buf *out);
bool catalog_get_access(struct reader *r, struct catalog *c);
void catalog_share_access(const struct catalog *c); /* with a copy of c */
void catalog_clear_access(struct catalog *c);
uint64_t catalog_homes_epoch(const struct catalog *c);
void catalog_put_homes(const struct catalog *c, struct buf *out);
bool catalog_get_homes(struct reader *r, struct catalog *c);
void catalog_share_homes(const struct catalog *c); /* with a copy of c */
void catalog_clear_homes(struct catalog *c);

/* Adds or replaces, by id. */
void catalog_set_node(struct catalog *c, const struct catalog_node *n);
void catalog_set_table(struct catalog *c, const struct catalog_table *t);
/* Where a setting is, or would be: they are sorted by name. */
size_t catalog_setting_place(const struct catalog *c, const char *name);
void catalog_set_setting(struct catalog *c, const struct catalog_setting *s);
void catalog_set_tenant(struct catalog *c, const struct catalog_tenant *t);
/* Deltas do not say that a setting was deleted: a copy drops the registered terms of the partitions that it no longer has. */
void catalog_forget_terms(struct catalog *c);
/* The one of a row, by what catalog_tenant_row has put behind its kind. ST_OK, ST_CORRUPT. */
enum status catalog_drop_tenant(struct catalog *c, struct bytes id);
/* All of a table that was dropped. */
void catalog_remove_tenants(struct catalog *c, uint32_t table);
/* Those that were assigned until an epoch that no copy asks for any more. */
void catalog_forget_tenants(struct catalog *c);
const struct catalog_tenant *catalog_tenant(const struct catalog *c, uint32_t table, const struct point *lo);
void catalog_tenants_copy(struct catalog *out, const struct catalog *c);
void catalog_tenants_unref(struct catalog *c);
void catalog_clear_tenants(struct catalog *c);
/* Keeps the index right: the partition has been put into the map. */
void catalog_tenants_follow(struct catalog *c, const struct catalog_partition *p);

void catalog_row(struct buf *out, enum catalog_kind kind, struct bytes id);
/* table u32 BE | unit, so that the rows are in the order of the tenants. */
void catalog_tenant_row(struct buf *out, uint32_t table, const struct point *lo);

#endif
