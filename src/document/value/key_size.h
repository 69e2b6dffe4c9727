/* key_size.h - finds where the key of a value ends, to take the entry of a compound index apart. It is pure.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DOCUMENT_VALUE_KEY_SIZE_H
#define CAIRN_DOCUMENT_VALUE_KEY_SIZE_H

#include "base/bytes.h"

/* The size of the first key, or 0 if it is malformed. Unless it `is_exact`, bson_put_rounded_key has made it. */
size_t key_size(struct bytes keys, bool is_exact);

#endif
