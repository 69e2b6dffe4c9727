/* server_internal.h - what the handlers of backup requests share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BACKUP_SERVER_SERVER_INTERNAL_H
#define CAIRN_BACKUP_SERVER_SERVER_INTERNAL_H

#include "backup/backup.h"
#include "backup/protocol.h"
#include "backup/server/server.h"
#include "data/bulk/transfer.h"
#include "env/path.h"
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
    bool is_scheduled; /* the request comes from the cluster's schedule */
};

/* As backup_serve, for the schedule that this node runs. */
int backup_serve_scheduled(struct backup_service *service, struct blob_client *client, const char *verb,
                           struct bytes body, struct buf *out);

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
/* Opens options->place, if this node's operator allows it and all folders of a repository there. Sets the loop, the fibers, the worker
 * and the storage of the options. `directory` must outlive the storage. Of `client`, set `stop`, `note` and `is_impatient`. */
enum status service_open_place(struct backup_service *service, struct data *data, struct s3_client client,
                               struct backup_options *options, char directory[ENV_PATH_BYTES], struct error *err);
bool *service_watches_schedule(struct backup_service *service); /* whether that fiber runs */

bool *service_watches_standby(struct backup_service *service);
const struct backup_service_options *service_options(const struct backup_service *service);

/* standby/start.c, standby/promote.c, standby/fence.c */
enum status serve_standby_prepare(struct served *r);
enum status serve_standby_supersede(struct served *r);
enum status serve_standby_check(struct served *r);
enum status serve_standby_start(struct served *r);
enum status serve_standby_newest(struct served *r);
enum status serve_standby_state(struct served *r);
enum status serve_standby_promote(struct served *r);
enum status serve_standby_demote(struct served *r);
enum status serve_standby_withdraw(struct served *r);

/* server_record.c */
enum status serve_record_window(struct served *r);
enum status serve_record_tables(struct served *r);
enum status serve_record_old_versions(struct served *r);
enum status serve_record_findings(struct served *r);
enum status serve_record_chain(struct served *r);
enum status serve_record_check(struct served *r);
enum status serve_record_failure(struct served *r);
enum status serve_verified(struct served *r);
enum status served_read_record(struct served *r, struct backup_record *out); /* with all changes so far */
enum status served_write(struct served *r, struct backup_setting setting);
enum status served_write_window(struct served *r, const struct backup_window *window, const char *location);
/* Call it before the archive's hold is dropped or changes its owner, with a catalog that has caught up. */
enum status served_close_chain(struct served *r);

/* schedule/server_schedule.c */
enum status serve_set_schedule(struct served *r);
enum status serve_check_schedule(struct served *r);
enum status serve_remove_schedule(struct served *r);

/* server_cold.c */
enum status serve_cold_set(struct served *r);
enum status serve_cold_check(struct served *r);
enum status serve_cold_remove(struct served *r);

/* server_archive.c */
enum status serve_archive(struct served *r);
enum status serve_end_archive(struct served *r);
enum status served_drop_archive_hold(struct served *r);
enum status serve_dropped(struct served *r);
enum status serve_list_changes(struct served *r);
enum status serve_export_changes(struct served *r);

/* server_projects.c */
enum status serve_reserve_projects(struct served *r);
enum status serve_finish_projects(struct served *r);
enum status serve_add_project(struct served *r);
enum status serve_renew_project(struct served *r);
enum status serve_discard_project(struct served *r);
enum status serve_import_buckets(struct served *r);
enum status serve_open_project(struct served *r);
enum status served_check_building(struct served *r, uint32_t project); /* ST_NOT_FOUND */
bool served_project_is_open(const struct served *r, uint32_t project);
/* A session of the node in an open project, for the restore of one of its tables. The caller closes it. */
enum status served_enter_project(struct served *r, uint32_t project, struct data_session **out);

/* server_restore.c */
void restored_definition_fit(struct gate *gate, struct table_definition *definition); /* to this cluster */
enum status serve_mark(struct served *r);
enum status serve_create(struct served *r);
enum status serve_split(struct served *r);
enum status serve_configure(struct served *r);
enum status serve_salt(struct served *r);
enum status serve_finish_database(struct served *r); /* restored_database.c */
enum status serve_release_name(struct served *r);
enum status serve_database(struct served *r);
enum status serve_project_database(struct served *r);
enum status serve_import(struct served *r);
enum status serve_insert(struct served *r);
enum status serve_put_chunk(struct served *r);
enum status serve_adopt(struct served *r);
enum status serve_imported(struct served *r);
enum status serve_settings(struct served *r);
enum status serve_dismiss(struct served *r);
enum status serve_finish(struct served *r);

#endif
