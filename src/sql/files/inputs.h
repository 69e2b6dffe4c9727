/* inputs.h - finds the files that a path names, and reads ranges of them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_FILES_INPUTS_H
#define CAIRN_SQL_FILES_INPUTS_H

#include "sql/files/outside.h"

enum { INPUTS_MAX = 100000 };

/* An attribute of a CSV file that COPY has written, so that nothing about it has to be guessed. Its value is 'H' with a
 * header or 'N' without, then the delimiter, the quote, the escape, and the text of NULL. */
#define ATTRIBUTE_CSV ":csv"
enum { CSV_HEADER_AT, CSV_DELIMITER_AT, CSV_QUOTE_AT, CSV_ESCAPE_AT, CSV_NULL_AT };

/* In a struct file_name here, an outside bucket has OUTSIDE_SCHEME before its name. */
static inline bool name_is_outside(struct file_name name)
{
    return strncmp(name.bucket, OUTSIDE_SCHEME, strlen(OUTSIDE_SCHEME)) == 0;
}

/* For printf. */
#define NAME_FORMAT     "%s%s/%s"
#define NAME_ARGS(name) name_is_outside(name) ? "" : "/", (name).bucket, (name).path

/* One version of a file. */
struct input {
    struct file_name name;
    const char *etag; /* NULL for a file of a lake table, which never changes */
    uint64_t size;
};

#define INPUT_ANY_SIZE UINT64_MAX /* only without an etag */

/* A directory whose log or manifests say which of its files and rows count. */
struct table_folder {
    const char *directory; /* ends with a slash, unless it is the bucket */
    const char *kind;      /* "a Delta Lake" */
};

struct inputs {
    struct input *items;
    size_t count;
    const char *directory; /* that was listed, ending with a slash unless it is the bucket; NULL: one file was named */
    struct table_folder *tables; /* those within the listing */
    size_t table_count;
};

struct input_client {
    struct sql_runtime *runtime;
    struct blob_client files; /* for content and writes. Its `err` is that of outside buckets too */
    struct blob_client names; /* finds files at the statement's snapshot; it has no session until it is used */
    struct arena arena;
    struct outside_bucket *outside;
    size_t outside_count;
    bool knows_outside;
    const char *bucket_name; /* of the bucket whose policy was asked last; or NULL */
    struct bucket bucket;
};

void files_connect(struct sql_runtime *runtime, struct input_client *out);
void files_disconnect(struct input_client *client);
/* A client for the same user that works within the SQL transaction. It needs no closing. */
void files_join(const struct input_client *client, struct blob_client *out);
/* True for ST_OK. Otherwise turns the status and client->err into a SQL error. */
bool files_ok(const struct blob_client *client, enum status st, struct sql_error *err);
/* Splits "/bucket/path" or "s3://bucket/path", and checks that the session has these privileges on the bucket, if any. */
bool files_resolve(struct input_client *client, struct arena *arena, const char *path, unsigned privileges,
                   struct file_name *out, struct sql_error *err);
/* Error 42501 if the bucket's policy denies reading the file. Other nodes read for a query without asking again. */
bool files_permit_read(struct input_client *client, struct file_name name, struct sql_error *err);

/* As file_list. Only the cluster's own listings show one moment. */
bool files_list(struct input_client *client, struct listing *listing, struct sql_error *err);

/* The files at one moment, by path, without empty ones. Error 58P01 if nothing matches. */
bool inputs_find(struct input_client *client, struct arena *arena, struct file_name pattern, struct inputs *out,
                 struct sql_error *err);

/* Error 0A000 if a pattern or a directory has given files of a Delta Lake, Iceberg or Hudi table. */
bool inputs_check_no_table(struct input_client *client, struct arena *arena, struct inputs *inputs,
                           struct sql_error *err);

struct bytes percent_decode(struct arena *arena, struct bytes encoded); /* a zero follows the result */
/* Gives the key=value directories of a path in turn, and moves *path behind each. The value is text or NULL. */
bool input_next_directory(struct arena *arena, const char **path, const char **out_key, struct value *out_value);
/* Appends "key=value/", escaped as Hive does. */
void output_put_directory(const char *key, struct value value, struct buf *out);

struct input_reader {
    struct input_client *client;
    const struct input *input;
    struct file file; /* file_deinit it, also if the open failed */
};

/* Error 40001 if the file is no longer this version. */
bool input_open(struct input_reader *reader, struct input_client *client, const struct input *input,
                struct sql_error *err);
bool input_read(void *reader, uint64_t offset, uint64_t length, struct buf *out, struct sql_error *err); /* appends */
/* Puts the file's path, and the line unless it is 0, before the message. Returns false. */
bool input_blame(const struct input *input, uint64_t line, struct sql_error *err);

#endif
