/* catalog_access.h - the catalog's record of users and grants. Its content is the business of data/access.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format:     epoch u64 | lp content. The body of CATALOG_ACCESS is the same, with the epoch that the caller has seen.
 * Result:     the new epoch. If the record has changed since, or the content is empty: its current epoch, negated.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_ACCESS_H
#define CAIRN_MODEL_CATALOG_ACCESS_H

#include "model/catalog/catalog.h"

#define CATALOG_ACCESS_BYTES_MAX (2u << 20)

struct bytes catalog_access(const struct catalog *c); /* empty if there never were users */
uint64_t catalog_access_epoch(const struct catalog *c);
void catalog_set_access(struct catalog *c, uint64_t epoch, struct bytes content); /* of a catalog not yet shared */
void catalog_op_access(struct buf *out, uint64_t seen_epoch, struct bytes content);

#endif
