/* collection_await.h - waits until a collection is dropped, replaced or redefined.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DOCUMENT_COLLECTION_AWAIT_H
#define CAIRN_DOCUMENT_COLLECTION_AWAIT_H

#include "data/changes/wakeup.h"
#include "document/collection.h"

/* `snapshot` is that at which the collection was opened. Does not block. */
void collection_await_descriptor(const struct collection *collection, hlc_t snapshot, struct wakeup *wakeup);

#endif
