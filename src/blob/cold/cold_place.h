/* cold_place.h - the place in an S3 store that the administrator has named for cold data.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a cluster has one place or none. Its row is in the table of files, and no backup copies it.
 * Grants:     none are checked.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_COLD_COLD_PLACE_H
#define CAIRN_BLOB_COLD_COLD_PLACE_H

#include "blob/client.h"
#include "blob/cold/cold_client.h"
#include "blob/cold/cold_object.h"

struct cold_place {
    uint64_t id;      /* random, and never used again; 0: there is no place */
    uint64_t closing; /* not 0: the random id of a removal that is under way. No chunk may become cold */
    uint8_t cluster_id[16];
    uint8_t key[COLD_KEY_BYTES];
    struct cold_address address;
    char region[COLD_TEXT_BYTES]; /* the cluster's region that the store lies in; "": none */
};

void cold_place_encode(const struct cold_place *place, struct buf *out);
bool cold_place_decode(struct bytes value, struct cold_place *out);

/* The newest state, or within a transaction a validated one. It does not create the table of files. */
enum status cold_place_read(struct blob_client *c, struct cold_place *out);
/* False for a place that a restored checkpoint has brought along. That one is only read. */
bool cold_place_is_own(const struct blob_service *s, const struct cold_place *place);
bool cold_place_is_open(const struct blob_service *s, const struct cold_place *place); /* it takes new objects */
/* Whether the home of that layout allows its chunks to lie there. */
bool cold_place_admits(const struct cold_place *place, struct layout layout);

/* Tries the store, marks it as this cluster's, and stores the place. Only its address and its region count. If the cluster has a
 * place, the location and the region must be the same, and the store must have its mark. */
enum status cold_place_set(struct blob_client *c, const struct cold_place *wanted);
/* Tries whether this node can use the place. */
enum status cold_place_check(struct blob_service *s, const struct cold_place *place, struct error *err);
/* ST_EXISTS while any chunk is cold. *out_left says why the mark or unused objects could not be deleted, if so. */
enum status cold_place_remove(struct blob_client *c, bool *out_existed, struct error *out_left);

#endif
