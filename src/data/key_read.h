/* key_read.h - the data API's read of one string key, from any kind of table, by callback.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_KEY_READ_H
#define CAIRN_DATA_KEY_READ_H

#include "data/data.h"

struct data_key_answer {
    struct error err; /* ST_DENIED: the key holds no single string, or the level can't be given */
    bool found, has_receipt;
    struct bytes value;
    struct receipt receipt;
};
/* Reads a string at a level, from Raft, primary and multi-master tables. After ST_OK, done runs once, later. ST_INVALID: the table
 * does not offer this read. */
enum status data_read_key(struct data *d, uint32_t table, struct bytes key, struct level level,
                          void (*done)(void *ctx, const struct data_key_answer *answer), void *ctx, struct error *err);

#endif
