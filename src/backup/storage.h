/* storage.h - the place that backups are kept in: a directory, or a prefix of an S3 bucket.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    named objects in folders. An object is whole or absent, also after a crash.
 * Errors:     ST_NOT_FOUND from `get`; otherwise the text names the place and the cause.
 * Threading:  fibers of one loop; several calls may be under way. */
#ifndef CAIRN_BACKUP_STORAGE_H
#define CAIRN_BACKUP_STORAGE_H

#include "backup/http_wait.h"
#include "env/env.h"

struct storage;

struct storage_name {
    const char *folder, *name;
};

struct storage_ops {
    enum status (*put)(struct storage *s, struct storage_name name, struct bytes data, struct error *err);
    enum status (*get)(struct storage *s, struct storage_name name, struct buf *out, struct error *err);
    enum status (*remove)(struct storage *s, struct storage_name name, struct error *err);
    /* False also if it can't be found out. */
    bool (*has)(struct storage *s, struct storage_name name);
    /* Appends the names that begin with prefix.name, each with its terminating zero. A folder that does not exist is empty. */
    enum status (*list)(struct storage *s, struct storage_name prefix, struct buf *out, struct error *err);
    /* What was put into the folder, or removed from it, survives a power cut from now on. */
    enum status (*sync)(struct storage *s, const char *folder, struct error *err);
    void (*close)(struct storage *s);
};

struct storage {
    const struct storage_ops *ops;
    const char *location; /* as the user gave it; borrowed */
};

#define STORAGE_OBJECT_MAX ((size_t)2 << 30)
#define STORAGE_S3_SCHEME  "s3://"

struct storage *storage_open_directory(struct env *env, struct env_worker *worker, const char *path);

/* All borrowed. Without a key, requests are not signed. */
struct s3_account {
    const char *endpoint; /* "https://host[:port]" */
    const char *region, *key, *secret, *session_token;
};
bool s3_is_encrypted(const struct s3_account *account);

struct s3_client {
    struct env_loop *loop;
    struct env_worker *worker; /* computes checksums */
    struct tls_context *tls;   /* borrowed; NULL: one is loaded if the endpoint needs it, which blocks */
    struct http_stop stop;
};
/* `url` is "s3://BUCKET[/PREFIX]". ST_INVALID. */
enum status storage_open_s3(const struct s3_client *client, const char *url, const struct s3_account *account,
                            struct storage **out, struct error *err);
/* Loads the system's authorities on the worker, if the endpoint needs TLS and *tls is still NULL. */
enum status s3_load_tls(const struct s3_account *account, struct env_worker *worker, struct tls_context **tls,
                        struct error *err);

struct s3_fetch {
    const char *key;     /* "": the bucket */
    struct bytes params; /* the pairs of the query */
    const char *headers; /* none, or whole lines that ask for a range */
    size_t answer_max;
};
/* Any GET, whatever the storage's prefix. It replaces the content of `out`. ST_CONFLICT: a precondition has failed. */
enum status storage_s3_fetch(struct storage *s, const struct s3_fetch *fetch, struct buf *out, struct error *err);

#endif
