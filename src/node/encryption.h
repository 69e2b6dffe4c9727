/* encryption.h - the key file, and the file `encryption` of a data directory or checkpoint.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a node's files are encrypted under a random data key (env/file_cipher.h), which never changes. The file `encryption`
 *             holds it, wrapped by a key of the operator's. Rotation wraps it by another, and replaces that one small file.
 * Threading:  these calls block. The two that open run before any other thread, and before any file of the directory is open.
 * Errors:     a missing or wrong key is found before anything in the directory is changed. */
#ifndef CAIRN_NODE_ENCRYPTION_H
#define CAIRN_NODE_ENCRYPTION_H

#include "env/env.h"
#include "env/file_cipher.h"

#define KEY_FILE_KEYS_MAX  16
#define KEY_FILE_BYTES_MAX 4096

struct key_file {
    size_t count;                              /* 0: no key file was given */
    struct cipher_key keys[KEY_FILE_KEYS_MAX]; /* the first wraps; all are tried for unwrapping */
};

/* Each line is a key of 64 hexadecimal digits, is empty, or begins with '#'. The error does not quote the text. */
enum status key_file_parse(struct bytes text, struct key_file *out, struct error *err);

/* Has the process use the data key of this data directory, if it has one. A new directory gets one if `keys` has a key. If the
 * first key is not the one that wraps it, it becomes that, in the node's checkpoints too. */
enum status encryption_open_node(struct env *env, const char *dir, const struct key_file *keys, struct error *err);
/* The same for a checkpoint, which is not changed. */
enum status encryption_open_checkpoint(struct env *env, const char *dir, const struct key_file *keys,
                                       struct error *err);
/* Writes the process's wrapped data key into a directory, durably. Does nothing if there is none. */
enum status encryption_save(struct env *env, const char *dir, struct error *err);

#endif
