/* server_internal.h - what the handlers of backup requests share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BACKUP_SERVER_INTERNAL_H
#define CAIRN_BACKUP_SERVER_INTERNAL_H

#include "backup/protocol.h"
#include "backup/server.h"
#include "data/bulk/transfer.h"
#include "router/gate/gate.h"

#define REQUEST_NS (60 * NS_PER_S)

struct served {
    struct backup_service *service;
    struct blob_client *files;
    struct data_session *session;
    struct gate *gate;
    struct principal principal;
    struct reader in;
    struct buf *out;
    struct error *err;
};

static inline struct bytes served_rest(struct served *r) { return reader_bytes(&r->in, reader_left(&r->in)); }
enum status served_audit(struct served *r, const char *event, enum status st); /* records it, and returns `st` */

static inline enum status served_malformed(struct served *r)
{
    return error_set(r->err, ST_INVALID, "the request is malformed");
}

/* server_task.c */
enum status serve_allows(struct served *r);
enum status serve_reaches(struct served *r);
enum status serve_task(struct served *r);
enum status serve_locate(struct served *r);

/* server_archive.c */
enum status serve_archive(struct served *r);
enum status serve_end_archive(struct served *r);
enum status serve_list_changes(struct served *r);
enum status serve_export_changes(struct served *r);

/* server_restore.c */
enum status serve_mark(struct served *r);
enum status serve_create(struct served *r);
enum status serve_split(struct served *r);
enum status serve_configure(struct served *r);
enum status serve_salt(struct served *r);
enum status serve_database(struct served *r);
enum status serve_import(struct served *r);
enum status serve_insert(struct served *r);
enum status serve_put_chunk(struct served *r);
enum status serve_adopt(struct served *r);
enum status serve_imported(struct served *r);
enum status serve_finish(struct served *r);

#endif
