/* new_keys.h - writes of keys that are known to be absent, which spare the replicas a read (model/txn/txn_new_key.h).
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_TXN_NEW_KEYS_H
#define CAIRN_DATA_TXN_NEW_KEYS_H

#include "data/data.h"

/* As data_overwrite. Something else that the commit validates must imply that the key is absent, unless the transaction itself has
 * written or deleted it before. */
enum status data_put_new(struct data_session *s, uint32_t table_id, struct bytes key, struct bytes value,
                         struct error *err);

#endif
