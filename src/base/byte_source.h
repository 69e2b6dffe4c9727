/* byte_source.h - a stream of bytes that its reader pulls.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BASE_BYTE_SOURCE_H
#define CAIRN_BASE_BYTE_SOURCE_H

#include "base/bytes.h"
#include "base/status.h"

struct byte_source {
    /* Reads at least one byte and at most `max`; *out_size is 0 only at the end. */
    enum status (*read)(void *ctx, uint8_t *out, size_t max, size_t *out_size, struct error *err);
    void *ctx;
};

#endif
