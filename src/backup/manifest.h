/* manifest.h - the description of one backup: what the cluster held, and the blocks that have its content.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership:  a zeroed manifest is empty.
 * Threading:  pure. */
#ifndef CAIRN_BACKUP_MANIFEST_H
#define CAIRN_BACKUP_MANIFEST_H

#include "backup/inventory.h"
#include "blob/chunk/chunk_row.h"

enum { BLOCK_HASH_BYTES = 32, BACKUP_NAME_BYTES = 32 };

/* A block is named by the SHA-256 of its content, so backups share what has not changed. */
struct block_ref {
    uint8_t hash[BLOCK_HASH_BYTES];
    uint32_t size; /* before compression */
};

/* Records of one table. */
struct table_block {
    struct block_ref block;
    uint32_t table; /* an index of the inventory's tables */
    uint32_t keys;
    bool continues; /* it begins within a key, so it must be restored after the block before it */
};

/* One chunk of a file. */
struct chunk_block {
    struct block_ref block;
    struct chunk_id id;
    struct layout layout;
};

struct backup_manifest {
    struct inventory inventory;
    struct table_block *blocks; /* by table, then in the order of the table */
    struct chunk_block *chunks; /* by id */
    size_t block_count, chunk_count;
};

void backup_manifest_encode(const struct backup_manifest *manifest, struct buf *out);
/* ST_CORRUPT; ST_VERSION for a later format. */
enum status backup_manifest_decode(struct bytes encoded, struct backup_manifest *out, struct error *err);
void backup_manifest_deinit(struct backup_manifest *manifest);

/* A backup is named by its moment, as in "20261226T193000.123Z", so names sort by time. */
void backup_name(hlc_t moment, char out[BACKUP_NAME_BYTES]);
int chunk_block_compare(const void *a, const void *b);

#endif
