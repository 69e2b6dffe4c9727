/* storage.h - the place that backups are kept in: a directory, or a prefix of an S3 bucket.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    named objects in folders. An object is whole or absent, also after a crash.
 * Errors:     ST_NOT_FOUND from `get`; otherwise the text names the place and the cause.
 * Threading:  fibers of one loop; several calls may be under way. */
#ifndef CAIRN_BACKUP_STORAGE_STORAGE_H
#define CAIRN_BACKUP_STORAGE_STORAGE_H

#include "backup/http_wait.h"
#include "env/env.h"

struct aws_keychain;
struct http_pool;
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
    /* As storage_remove_each, for up to 1000 names and in any order. May be NULL. */
    enum status (*remove_batch)(struct storage *s, const char *folder, struct bytes names, struct error *err);
    /* Appends a warning, with its terminating zero, for each of the store's own rules that endangers backups. May be NULL. */
    void (*check_rules)(struct storage *s, struct buf *out_warnings);
    /* Copies an object within the store. False: it has not, and `to` may hold anything. May be NULL. */
    bool (*copy)(struct storage *s, struct storage_name from, struct storage_name to);
    /* ST_INVALID if one of those rules removes objects of the place, or makes them unreadable. May be NULL. */
    enum status (*check_expiry)(struct storage *s, struct error *err);
};

struct storage {
    const struct storage_ops *ops;
    const char *location;    /* as the user gave it; borrowed */
    bool has_fresh_listings; /* it lists no object that is gone, as a cache of NFS may */
    bool was_used;           /* a directory has given or taken an object, so it must not turn up empty */
};

/* Each name has its terminating zero. An object that does not exist is no error. */
enum status storage_remove_each(struct storage *s, const char *folder, struct bytes names, struct error *err);

/* Removes many objects of a folder, in batches and in any order. Set the first two or three fields, and zero the rest. */
struct storage_removal {
    struct storage *storage;
    const char *folder;
    struct http_stop stop; /* no removal begins once it is due: ST_STOPPED */
    struct buf names;
    size_t count;
};
enum status storage_removal_add(struct storage_removal *removal, const char *name, struct error *err);
/* Removes the last batch if `so_far` is ST_OK, and otherwise returns that. Frees the removal in any case. */
enum status storage_removal_end(struct storage_removal *removal, enum status so_far, struct error *err);

#define STORAGE_OBJECT_MAX ((size_t)2 << 30)
#define STORAGE_S3_SCHEME  "s3://"

struct storage *storage_open_directory(struct env *env, struct env_worker *worker, const char *path);

/* A service that is busy, or that has worked and fails now, is asked again for so long. */
#define S3_PATIENCE_NS (600 * NS_PER_S)

/* All borrowed. Without a key, requests are signed with the process's own keys (aws/keychain.h), if it has any. So a node may
 * open such an account only at a place that its --backup-places allows. */
struct s3_account {
    const char *endpoint; /* "https://host[:port]" */
    const char *region;   /* NULL: that of the process's settings */
    const char *key, *secret, *session_token;
    bool
        is_users; /* it comes from a user's statement. The process's keys are not used: without a key, nothing is signed */
};
bool s3_is_encrypted(const struct s3_account *account);

struct s3_client {
    struct env_loop *loop;
    struct env_worker *worker; /* computes checksums, and reads the files of keys */
    struct tls_context *tls;   /* borrowed; NULL: one is loaded if the endpoint needs it, which blocks */
    struct http_stop stop;
    /* All of these may be zero. */
    struct http_pool *connections;  /* borrowed, so that they outlast the storage */
    struct aws_keychain *keychain;  /* likewise */
    void (*note)(const char *text); /* tells the user that a request is waiting for the service */
    bool is_impatient;              /* gives up after seconds, in place of S3_PATIENCE_NS */
};
/* `url` is "s3://BUCKET[/PREFIX]". Needs a fiber. ST_INVALID. */
enum status storage_open_s3(const struct s3_client *client, const char *url, const struct s3_account *account,
                            struct storage **out, struct error *err);
/* Loads the system's authorities on the worker, if the endpoint needs TLS and *tls is still NULL. */
enum status s3_load_tls(const struct s3_account *account, struct env_worker *worker, struct tls_context **tls,
                        struct error *err);

/* Whether an entry of --backup-places, "https://HOST[:PORT][/BUCKET[/PREFIX]]", includes the place at this endpoint and URL. */
bool s3_place_is_within(const char *endpoint, const char *url, struct bytes allowed);

struct s3_fetch {
    const char *key;     /* "": the bucket */
    struct bytes params; /* the pairs of the query */
    const char *headers; /* none, or whole lines that ask for a range */
    size_t answer_max;
};
/* Any GET, whatever the storage's prefix. It replaces the content of `out`. ST_CONFLICT: a precondition has failed. */
enum status storage_s3_fetch(struct storage *s, const struct s3_fetch *fetch, struct buf *out, struct error *err);

/* Replaces the content of `out` by a range of an object. */
enum status storage_s3_get_range(struct storage *s, struct storage_name name, uint64_t offset, size_t size,
                                 struct buf *out, struct error *err);
/* As `list`, for up to 1000 names of the folder that follow after.name, in order. None: there are no more. */
enum status storage_s3_list_after(struct storage *s, struct storage_name after, struct buf *out, struct error *err);

#endif
