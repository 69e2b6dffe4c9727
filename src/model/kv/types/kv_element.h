/* kv_element.h - what other layers may ask about hashes and sets.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_MODEL_KV_ELEMENT_H
#define CAIRN_MODEL_KV_ELEMENT_H

#include "base/bytes.h"

/* The fields of a hash or the members of a set, by the value of its head row. 0 for any other type. */
uint64_t kv_element_count(struct bytes head);

#endif
