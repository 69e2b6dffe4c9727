/* manifest.h - the description of one backup: what the cluster held, and the blocks that have its content.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the encodings of a manifest, and of the index nodes and entries below it. A manifest has one tree of entries for
 *             each range, and holds only the trees' roots, so its size follows the number of partitions and not the data.
 * Ownership:  a zeroed manifest is empty. It owns its ranges and their roots.
 * Threading:  pure. */
#ifndef CAIRN_BACKUP_REPOSITORY_MANIFEST_H
#define CAIRN_BACKUP_REPOSITORY_MANIFEST_H

#include "backup/repository/inventory.h"
#include "blob/chunk/chunk_row.h"

enum { BLOCK_HASH_BYTES = 32, BACKUP_NAME_BYTES = 32, INDEX_HEIGHT_MAX = 40 };

enum manifest_format {
    MANIFEST_FLAT = 1, /* lists every block: each root has height 0. It is only read */
    MANIFEST_TREES = 2,
    MANIFEST_LAYERS = 3, /* from cluster version 7, and only if it has a layer */
};

/* A block is named by the SHA-256 of its content, so backups share what has not changed. */
struct block_ref {
    uint8_t hash[BLOCK_HASH_BYTES];
    uint32_t size; /* before compression */
};

/* Records of one table. */
struct table_block {
    struct block_ref block;
    uint32_t keys;
    bool continues; /* it begins within a key, so it must be restored after the block before it */
};

/* One chunk of a file. */
struct chunk_block {
    struct block_ref block;
    struct chunk_id id;
    struct layout layout;
};

/* Each of these entries begins with its block_ref. A reader that fails is marked as failed. */
void block_ref_put(const struct block_ref *block, struct buf *out);
struct block_ref block_ref_get(struct reader *in);
void table_block_put(const struct table_block *block, struct buf *out);
struct table_block table_block_get(struct reader *in);
void chunk_block_put(const struct chunk_block *chunk, struct buf *out);
struct chunk_block chunk_block_get(struct reader *in);
int chunk_id_compare(const struct chunk_id *a, const struct chunk_id *b);

/* An index node is its height u8, and then its entries, each lp. At height 0 they are table blocks or chunks. Above, they refer to
 * blocks that hold nodes of the next lower height. Checks the framing; `out_entries` borrows. */
bool index_node_open(struct bytes node, unsigned *out_height, struct reader *out_entries);

/* What one partition, or a range that was one, held in the order of its table; or all chunks, by id.
 *
 * A *layer* has later changes of the same range. It replaces some keys in the ranges before it, back to the first that is no
 * layer. So each key of the backup is in exactly one range in which it is not replaced. */
struct manifest_range {
    uint32_t table;               /* an index of the inventory's tables */
    struct point lo;              /* where it begins; zeros in a flat manifest */
    uint64_t blocks, keys, bytes; /* of the entries at height 0 */
    struct buf root;              /* an index node; empty if there are no blocks */
    struct block_ref replaced;    /* of a layer: its set of keys (row_set.h). Otherwise its size is 0 */
    uint64_t replaced_keys;       /* of a table's last layer: about how many keys all its layers replace */
};
static inline bool range_is_layer(const struct manifest_range *range) { return range->replaced.size != 0; }
uint64_t ranges_count_keys(const struct manifest_range *ranges, size_t count); /* without the replaced ones */

/* All of a range but its table and its point. The caller frees the root, also if the reader has failed. */
void range_tree_put(const struct manifest_range *range, struct buf *out);
void range_tree_get(struct reader *in, struct manifest_range *out);

struct backup_manifest {
    struct inventory inventory;
    struct manifest_range *ranges; /* by table, then in the order of the table */
    size_t range_count;
    struct manifest_range chunks;
};

void backup_manifest_encode(const struct backup_manifest *manifest, struct buf *out);
/* ST_CORRUPT; ST_VERSION for a later format. */
enum status backup_manifest_decode(struct bytes encoded, struct backup_manifest *out, struct error *err);
bool backup_manifest_has_layers(const struct backup_manifest *manifest);
uint64_t backup_manifest_blocks(const struct backup_manifest *manifest); /* of tables and of files */
void backup_manifest_deinit(struct backup_manifest *manifest);

/* A backup is named by its moment, as in "20261226T193000.123Z", so names sort by time. */
void backup_name(hlc_t moment, char out[BACKUP_NAME_BYTES]);

#endif
