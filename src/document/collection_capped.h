/* collection_capped.h - waiting for the documents of a capped collection.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DOCUMENT_COLLECTION_CAPPED_H
#define CAIRN_DOCUMENT_COLLECTION_CAPPED_H

#include "data/changes/wakeup.h"
#include "document/collection.h"

/* Call it after collection_tail, in its transaction. The wake-up is due after the first write which that has not seen. */
void capped_wake_on_write(struct collection *collection, struct wakeup *wakeup);

#endif
