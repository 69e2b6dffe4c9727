/* pack.h - attachments that are written straight to the cold store, and read in order.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a *pack* is an attachment in every other way (attachment.h).
 * Threading:  a fiber, outside a transaction. */
#ifndef CAIRN_BLOB_ATTACHED_PACK_H
#define CAIRN_BLOB_ATTACHED_PACK_H

#include "blob/attached/attachment.h"

bool packs_have_a_store(struct blob_service *service); /* even one that takes no new ones */

struct pack_sizes {
    size_t least, usual;
};
/* False: that table can't have packs now, because the cluster has no cold store, or the table has a home. */
bool pack_is_possible(struct blob_service *service, uint32_t table, struct pack_sizes *out);
/* Returns once the store has the bytes. attachments_adopt and attachment_upload_end then follow. */
enum status pack_upload(struct blob_client *c, uint32_t table, struct bytes content, struct attachment_upload **out);
/* Has the packs of these names moved to the cold store, or back to the nodes. A branch leaves those that it shares. */
enum status packs_move(struct blob_client *c, uint32_t table, struct data_range names, bool to_cold);
void packs_note_overdue(struct blob_service *service); /* on shard 0, for the alert; it counts for a minute */

struct cached_pack;

/* Gives the pack named names.lo, and may fetch the next ones below names.hi. ST_NOT_FOUND. */
enum status pack_borrow(struct blob_client *c, struct data_range names, bool reads_ahead, struct cached_pack **out);
struct bytes pack_content(const struct cached_pack *pack);
void pack_return(struct cached_pack *pack, bool is_spent); /* spent: this reader has got to its end */

#endif
