/* avro.h - reads the records of an Avro container file as jsonb, for Iceberg's manifests.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a record becomes an object whose keys are its fields' ids in decimal, or else their names. Bytes, floats and
 *            doubles become strings of their bytes, which need not be UTF-8; so these values are not for users.
 * Threading: pure.
 * Errors:    22P04 for a damaged file, 0A000 for a codec other than deflate, Snappy and zstd, 54000 for a block of over 64 MiB. */
#ifndef CAIRN_FORMAT_AVRO_H
#define CAIRN_FORMAT_AVRO_H

#include "scalar/value/value.h"

/* A record lies in the context's arena, which is released after each call of `each`. */
bool avro_read(struct sql_context *context, struct bytes file, bool (*each)(void *ctx, struct bytes record), void *ctx);

#endif
