/* kv_bit.h - reads the body of a BITFIELD op.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_MODEL_KV_TYPES_KV_BIT_H
#define CAIRN_MODEL_KV_TYPES_KV_BIT_H

#include "model/kv/kv_build.h"

/* Takes one of the fields that kv_build_bitfield has written. False: it is malformed. */
bool kv_take_field(struct reader *r, struct kv_field *out);

#endif
