/* codec.h - the four compressions of Kafka's records.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. The work can take a tenth of a second, so it belongs on a worker. */
#ifndef CAIRN_TOPIC_CODEC_H
#define CAIRN_TOPIC_CODEC_H

#include "base/bytes.h"
#include "base/status.h"

/* Kafka's numbers. */
enum codec { CODEC_NONE, CODEC_GZIP, CODEC_SNAPPY, CODEC_LZ4, CODEC_ZSTD, CODEC_COUNT };

enum { CODEC_PLAIN_BYTES_MAX = 32 << 20 };

/* Both append to `out`. ST_TOO_LARGE: it would grow beyond CODEC_PLAIN_BYTES_MAX. ST_CORRUPT: the input is damaged. */
enum status codec_decompress(enum codec codec, struct bytes packed, struct buf *out, struct error *err);
void codec_compress(enum codec codec, struct bytes plain, struct buf *out);

#endif
