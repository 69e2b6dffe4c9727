/* noise_test_util.h - keys whose values do not compress, for tests that count or slow down the bytes of a copy.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_NOISE_TEST_UTIL_H
#define CAIRN_SIM_NOISE_TEST_UTIL_H

#include "base/hash.h"
#include "sim/scenario/console_test_util.h"

enum { NOISE_BYTES = 1000 };

/* Sets key0, key1 and so on. */
static inline void desk_fill_with_noise(struct desk *d, unsigned keys)
{
    enum { PIECES = 4 }; /* a console's commands are short */
    char command[NOISE_BYTES / PIECES + 32];
    struct rng rng;
    rng_init(&rng, 1);
    for (unsigned i = 0; i < keys * PIECES; i++) {
        size_t n = (size_t)snprintf(command, sizeof command, "APPEND key%u ", i / PIECES);
        for (size_t end = n + NOISE_BYTES / PIECES; n < end; n++) command[n] = (char)('a' + rng_below(&rng, 26));
        command[n] = 0;
        desk_expect(d, 0, command, i % PIECES == PIECES - 1 ? "1000" : "");
    }
}

#endif
