/* encrypted_internal.h - what real_file.c needs of encrypted.c.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_ENV_ENCRYPTED_INTERNAL_H
#define CAIRN_ENV_ENCRYPTED_INTERNAL_H

#include "env/encrypted.h"

typedef enum status (*file_read_fn)(struct env_file *f, uint64_t offset, void *out, size_t n, struct error *err);
typedef enum status (*file_write_fn)(struct env_file *f, uint64_t offset, const void *p, size_t n, struct error *err);

/* Takes over `plain`, which was just opened in this mode, and closes it on failure. */
enum status encrypted_open(struct env_file *plain, const char *path, enum env_open_mode mode, struct env_file **out,
                           struct error *err);
bool file_is_encrypted(const struct env_file *f);

/* The given function moves the encrypted bytes. */
enum status encrypted_read(struct env_file *f, file_read_fn read, uint64_t offset, void *out, size_t n,
                           struct error *err);
enum status encrypted_write(struct env_file *f, file_write_fn write, uint64_t offset, const void *p, size_t n,
                            struct error *err);

#endif
