/* rows.h - the table of files through the data API, with a client's session and error. For blob/ and job/.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber. */
#ifndef CAIRN_BLOB_ROWS_H
#define CAIRN_BLOB_ROWS_H

#include "blob/client.h"
#include "data/data.h"

#define BLOB_TABLE "files"

/* All are serializable once they commit. */
enum blob_mode {
    BLOB_LATEST,   /* each read sees the newest state, and is validated at commit: saves the trip for a snapshot */
    BLOB_SNAPSHOT, /* all reads see one moment: for bodies that may fail or only read, after reading several rows */
    BLOB_READING, /* as BLOB_SNAPSHOT, for a body that only reads. It first tries without asking for a snapshot (first_read.h) */
};

/* Runs body in a transaction, again after a conflict. If the session has one open, the body is a part of it. */
enum status blob_transact(struct blob_client *c, enum blob_mode mode,
                          enum status (*body)(struct blob_client *c, void *ctx), void *ctx);

/* For a body that has listed a range in BLOB_READING: if that spans partitions, the body runs again at a snapshot that it asks for. */
enum status blob_require_one_moment(struct blob_client *c, struct data_range read);

/* A client within the transaction that is open in another's session. It reads as BLOB_LATEST does, and is not closed. */
void blob_client_join(struct blob_client *c, struct blob_service *service, struct data_session *session);

/* The value is borrowed until the client's next call; out->found says whether there is one. */
enum status blob_get(struct blob_client *c, struct bytes key, enum data_lock lock, struct data_value *out);
enum status blob_get_many(struct blob_client *c, const struct bytes *keys, size_t count, enum data_lock lock,
                          struct data_value *out);
enum status blob_put(struct blob_client *c, struct bytes key, struct bytes value);
enum status blob_delete(struct blob_client *c, struct bytes key);

/* Calls `each` for up to `max` rows of the range. It may use the client, and ends the scan by setting *stop or by an error. */
struct blob_scan {
    struct data_range range;
    size_t max; /* 0: all */
    bool keys_only;
    enum status (*each)(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop);
    void *ctx;
    size_t count; /* result */
};
enum status blob_scan(struct blob_client *c, struct blob_scan *scan);

/* The range of the keys that begin with the prefix, whose first byte is below 0xff. `end` holds its upper bound. */
struct data_range blob_prefix_range(struct bytes prefix, struct buf *end);

/* Raises the number of replicas of the table, if need be, so that its rows survive the loss of so many nodes. */
enum status blob_survive_losses(struct blob_client *c, size_t nodes);

enum status blob_corrupt(struct blob_client *c, struct bytes key); /* ST_CORRUPT: that row can't be decoded */

#endif
