/* patch.h - a byte string, described by how it differs from another one.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a patch makes a *value* out of a *base*, by steps that either copy bytes of the base or bring their own. Copies go
 *             forward through the base and do not overlap, so two patches can be joined in one pass without reading any base.
 * Format:     permanent, as patches are in logs and rows. All numbers are varints:
 *               the base's length | the value's length | steps, to the end
 *               a literal: 2 n | n bytes
 *               a copy:    2 n + 1 | how many bytes of the base it skips after the previous copy
 *             No step is empty. Replicas store what patch_join gives, so that is permanent too. patch_make may change freely.
 * Threading:  pure. */
#ifndef CAIRN_BASE_PATCH_H
#define CAIRN_BASE_PATCH_H

#include "base/bytes.h"

#define PATCH_VALUE_MAX (512u << 20) /* bytes of a base or a value */

struct patch {
    size_t base_bytes, value_bytes;
    size_t copied_bytes; /* of the base */
    struct bytes steps;  /* borrowed */
};
/* Checks all steps, so the functions that take a struct patch can't fail. False: it is malformed. */
bool patch_decode(struct bytes encoded, struct patch *out);

/* Appends a patch of at most bytes_max bytes. False: it has found none, and `out` is as before. The time is linear in the
 * lengths, and about that of comparing them if little has changed. */
bool patch_make(struct bytes base, struct bytes value, size_t bytes_max, struct buf *out);
/* Appends the value. */
void patch_apply(const struct patch *patch, struct bytes base, struct buf *out);
/* Appends the patch that does the work of both. The base of `second` is the value of `first`. */
void patch_join(const struct patch *first, const struct patch *second, struct buf *out);

struct patch_step {
    const uint8_t *literal; /* NULL: it is a copy */
    size_t base_at;         /* of a copy */
    size_t n;
};
struct patch_reader {
    struct reader in;
    size_t base_at, value_at;
    struct patch_step rest; /* what is left of the current step */
};
static inline struct patch_reader patch_reader_of(const struct patch *patch)
{
    return (struct patch_reader){.in = reader_of(patch->steps)};
}
/* The step that makes the value's bytes from `at` on, cut to at most n bytes. They lie in the value, and after those of the last call. */
struct patch_step patch_read(struct patch_reader *r, size_t at, size_t n);

/* It holds back one step, as the next may continue it. */
struct patch_writer {
    struct buf *out;
    size_t base_at; /* where the last copy that was written ends */
    size_t copy_at, copy_bytes;
    struct buf literal;
};
/* Appends a patch to `out`, step by step. Copies must go forward through the base. An empty step is left out. */
struct patch_writer patch_writer_begin(size_t base_bytes, size_t value_bytes, struct buf *out);
void patch_writer_add(struct patch_writer *w, struct patch_step step);
void patch_writer_end(struct patch_writer *w);

#endif
