/* saved_internal.h - what save.c and revive.c share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The saved manifests are fragments too, of the blob whose id is all zeros. Each holds keys and values, each lp, and then an empty key. */
#ifndef CAIRN_BLOB_ATTACHED_SAVED_INTERNAL_H
#define CAIRN_BLOB_ATTACHED_SAVED_INTERNAL_H

#include "blob/attached/attached_rows.h"
#include "blob/attached/saved.h"
#include "blob/chunk/fragment_store.h"
#include "blob/service_internal.h"

#define SAVED_MANIFESTS ((struct chunk_id){0})

/* attached_visit for each project that has topics. */
enum status attached_visit_all(struct blob_client *c, struct attached_visitor visitor);

#endif
