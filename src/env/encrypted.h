/* encrypted.h - what the callers of env_file_open need to know about encryption at rest.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    while the process has a data key (file_cipher.h), every file that the real env opens is encrypted. Offsets and sizes
 *             are those of the content. There are two differences:
 *             - A write must begin at or after the end of every earlier one, even of one that failed; else it fails with ST_INVALID.
 *               Gaps read as noise. A file that was opened again must not be appended to after a crash, which may have shortened
 *               it. None of this applies after env_file_begin_pages.
 *             - If the header is damaged, the file opens, and each read and write fails with ST_CORRUPT. */
#ifndef CAIRN_ENV_ENCRYPTED_H
#define CAIRN_ENV_ENCRYPTED_H

#include "env/env.h"

/* For a new or recycled file whose pages will be overwritten, filled with zeros or cleared. If it is encrypted, it gets a new key,
 * so its old content reads as noise; and from then on a write replaces whole pages of 4 KiB. Does not sync. */
enum status env_file_begin_pages(struct env_file *f, struct error *err);

/* Opens a file that is never encrypted: one that holds the wrapped data key, or that is not the node's own, such as a backup. */
enum status env_file_open_plain(struct env *env, const char *path, enum env_open_mode mode, struct env_file **out,
                                struct error *err);

#endif
