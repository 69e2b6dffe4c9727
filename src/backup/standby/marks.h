/* marks.h - the two objects by which a standby tells its primary of itself. The place is all that the two clusters share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Objects:    blocks/followed-PRIMARY   a standby follows the place. It is written before the other, and never removed
 *             blocks/promoted-PRIMARY   a standby was promoted. The last promotion's stays
 *             PRIMARY is the cluster's id in hex. Each holds the standby's id in decimal, and a sentence for people. They are not
 *             encrypted, so that no lost or rotated key hides a promotion.
 * Threading:  a fiber. The calls that take a site give up on S3 after seconds, but a directory may block for ever. */
#ifndef CAIRN_BACKUP_STANDBY_MARKS_H
#define CAIRN_BACKUP_STANDBY_MARKS_H

#include "backup/schedule/place.h"

/* A primary's place, as this node reaches it. */
struct mark_site {
    struct backup_service *service;
    struct data *data;
    struct blob_service *files;
    struct backup_schedule place;
    uint8_t primary[CLUSTER_ID_BYTES];
};

struct marks {
    bool is_followed;
    uint64_t promotion; /* the id of the standby; 0: none */
};

enum status marks_read(const struct mark_site *site, struct marks *out, struct error *err);
enum status marks_write_promotion(const struct mark_site *site, uint64_t standby_id, struct error *err);

/* For those who have the place open. */
enum status marks_get_promotion(struct storage *storage, const uint8_t primary[CLUSTER_ID_BYTES], uint64_t *out_id,
                                struct error *err);
enum status marks_put_followed(struct storage *storage, const uint8_t primary[CLUSTER_ID_BYTES], uint64_t standby_id,
                               struct error *err);

#endif
