/* chunk_row.h - the rows that say where chunks are, and which blobs are being written or freed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    keys and values of the chunk store's rows in the table of files (src/blob/README.md has the formats).
 * Threading:  pure. */
#ifndef CAIRN_BLOB_CHUNK_CHUNK_ROW_H
#define CAIRN_BLOB_CHUNK_CHUNK_ROW_H

#include "blob/chunk/layout.h"

/* The first byte of every key in the table of files. */
enum blob_row {
    ROW_BUCKET = 'B',
    ROW_CHUNK = 'C',
    ROW_FILE = 'F',
    ROW_HISTORY = 'G',
    ROW_HISTORY_LISTING = 'H',
    ROW_LISTING = 'L',
    ROW_MULTIPART = 'M',
    ROW_OWNERS = 'O',
    ROW_PART = 'P',
    ROW_REPORT = 'R',
    ROW_COLD_PLACE = 'S',
    ROW_TICKET = 'T',
    ROW_CONVERSION = 'V',
};

/* A blob is an immutable run of bytes, cut into chunks. Its id is random and never used again. */
struct blob_id {
    uint8_t bytes[16];
};

struct chunk_id {
    struct blob_id blob;
    uint32_t index;
};

/* Where one fragment lies. Each attempt to store a fragment draws a new id. node 0: the slot is empty. */
struct holder {
    uint64_t node, fragment;
};

/* Where a cold chunk lies. Each attempt to store it draws a new id. */
struct cold_object {
    struct chunk_id chunk;
    uint64_t place, id;
};

struct chunk_row {
    struct layout layout;
    uint32_t size, crc; /* of the chunk's bytes */
    struct holder holders[LAYOUT_SLOTS_MAX];
    struct holder pending;     /* a fragment that a repair is writing: its node must not free it */
    struct cold_object object; /* if the layout is cold; it then has no holders */
};

#define CHUNK_BYTES_MAX (4u << 20)
#define CHUNK_KEY_BYTES 21u
void chunk_key(struct chunk_id id, uint8_t out[CHUNK_KEY_BYTES]);
bool chunk_key_decode(struct bytes key, struct chunk_id *out);
void chunk_row_encode(const struct chunk_row *row, struct buf *out);
bool chunk_row_decode(struct bytes value, struct chunk_row *out);
size_t chunk_row_holders(const struct chunk_row *row);              /* slots that are not empty */
bool chunk_row_names(const struct chunk_row *row, struct holder h); /* as a holder, or as pending */

/* A blob that no file refers to has a ticket, by which the collector finds it. */
enum ticket_state {
    TICKET_UPLOADING = 1, /* the commit of a file may still remove the ticket */
    TICKET_DELETED,       /* readers may still put its expiry off */
    TICKET_FREEING,
};

struct ticket {
    enum ticket_state state;
    uint64_t expires_ms;
};

/* On a full disk, a deleted blob goes when its ticket has not been written for so long. */
#define TICKET_PRESSED_NS  (20 * NS_PER_S)

#define TICKET_KEY_BYTES   17u
#define TICKET_VALUE_BYTES 9u
void ticket_key(struct blob_id id, uint8_t out[TICKET_KEY_BYTES]);
bool ticket_key_decode(struct bytes key, struct blob_id *out);
void ticket_encode(struct ticket t, uint8_t out[TICKET_VALUE_BYTES]);
bool ticket_decode(struct bytes value, struct ticket *out);

/* A blob whose file was moved to a bucket with another layout has a conversion row until all its chunks have that layout. */
#define CONVERSION_KEY_BYTES   17u
#define CONVERSION_VALUE_BYTES 10u /* without a home */
void conversion_key(struct blob_id id, uint8_t out[CONVERSION_KEY_BYTES]);
void conversion_encode(struct layout wanted, uint64_t random_id, struct buf *out);
bool conversion_decode(struct bytes key, struct bytes value, struct blob_id *out_blob, struct layout *out_wanted);

#endif
