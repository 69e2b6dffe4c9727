/* events.h - the changes of files for which a bucket may have notifications.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    every transaction that changes a file announces that here, whichever protocol or job runs it. The bucket's rules are in
 *             S3's language, and topics lie in a higher layer, so S3's front end supplies blob_options.notify. That adds a record to
 *             the same transaction, which has read and validates the bucket's row. So an event exists if and only if its change has
 *             committed under rules that ask for it.
 * Threading:  a fiber, within a transaction. */
#ifndef CAIRN_BLOB_FILES_EVENTS_H
#define CAIRN_BLOB_FILES_EVENTS_H

#include "blob/files/files.h"

enum file_effect {
    EFFECT_CREATED,
    EFFECT_EDITED,  /* its manifest; the client's cause says what of it */
    EFFECT_REMOVED, /* for good */
    EFFECT_MARKED,  /* the file is a new delete marker */
};

struct file_event {
    enum file_effect effect;
    struct file_name name;
    const struct file *file;
};

enum status file_announce(struct blob_client *c, const struct bucket *bucket, struct file_event event);
/* The same, after reading the bucket. */
enum status file_announce_in(struct blob_client *c, struct file_event event);

#endif
