/* loops.h - for the inner loops over columns of values.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_VALUE_LOOPS_H
#define CAIRN_SCALAR_VALUE_LOOPS_H

#include "scalar/value/value.h"

/* For a loop that takes a constant, of which each caller is to get a copy of its own. */
#define ALWAYS_INLINE __attribute__((always_inline)) static inline

/* Compiles a function a second time for processors with AVX2; the loader picks one. It does so before a sanitizer has started. */
#if defined(__x86_64__) && !defined(__clang__) && !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
#define VECTOR_LOOPS __attribute__((target_clones("arch=x86-64-v3", "default")))
#else
#define VECTOR_LOOPS
#endif

/* A value's `n`, `scale` and `null` as one word. It is 0 for an integer, and for a float that is not NULL. */
static inline uint64_t value_tag(const struct value *value)
{
    _Static_assert(offsetof(struct value, n) == 8 && offsetof(struct value, null) == 14, "the last byte is padding");
    return get_u64((const uint8_t *)value + 8) & (UINT64_MAX >> 8);
}

/* Two stores, where an assignment of the struct may take four. */
static inline void value_set(struct value *out, int64_t number, uint64_t tag)
{
    out->i = number;
    put_u64((uint8_t *)out + 8, tag);
}

#endif
