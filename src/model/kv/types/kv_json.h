/* kv_json.h - the ops on JSON documents, from cluster version 6.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   op           body              result
 *   JSON_READ    key…              bulk: the document's text; nil
 *   JSON_WRITE   key lp, text…     ok. The key keeps its expiry */
#ifndef CAIRN_MODEL_KV_JSON_H
#define CAIRN_MODEL_KV_JSON_H

#include "model/kv/kv_build_types.h"

#define KV_JSON_BYTES_MAX (64u << 20)

struct kv_run;
enum status kv_op_json_read(struct kv_run *run);
enum status kv_op_json_write(struct kv_run *run);

#endif
