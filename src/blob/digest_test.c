/* digest_test.c - digests against their published check values, and joined CRCs against whole ones.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/hex.h"
#include "base/status.h"
#include "blob/digest.h"

static void test_check_values(void **state)
{
    static const char *const expected[] = {
        [DIGEST_CRC32] = "cbf43926",
        [DIGEST_CRC32C] = "e3069283",
        [DIGEST_CRC64NVME] = "ae8b14860a799888",
        [DIGEST_SHA1] = "f7c3bc1d808e04732adf679965ccc34ca7ae3441",
        [DIGEST_SHA256] = "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225",
        [DIGEST_MD5] = "25f9e794323b453885f5181f1b624d0b",
    };
    for (enum digest_kind kind = DIGEST_CRC32; kind <= DIGEST_MD5; kind++) {
        struct digest_value value = digest_of(kind, BYTES_LIT("123456789")), back = {0};
        char text[2 * DIGEST_BYTES_MAX + 1];
        hex_format(digest_view(&value), text);
        assert_string_equal(text, expected[kind]);
        digest_base64(&value, text);
        assert_true(digest_from_base64(kind, bytes_str(text), &back));
        assert_true(bytes_equal(digest_view(&value), digest_view(&back)));
        text[1] = '!';
        assert_false(digest_from_base64(kind, bytes_str(text), &back));
    }
}

static void test_joined_crcs(void **state)
{
    uint8_t data[3000];
    struct rng rng;
    rng_init(&rng, 1);
    for (size_t i = 0; i < sizeof data; i++) data[i] = (uint8_t)rng_next(&rng);
    for (enum digest_kind kind = DIGEST_CRC32; kind <= DIGEST_CRC64NVME; kind++) {
        struct digest_value whole = digest_of(kind, bytes_of(data, sizeof data));
        for (size_t cut = 0; cut <= sizeof data; cut += 125) {
            struct digest_value joined = digest_join_crc(kind, digest_of(kind, bytes_of(data, cut)),
                                                         digest_of(kind, bytes_of(data + cut, sizeof data - cut)),
                                                         sizeof data - cut);
            assert_true(bytes_equal(digest_view(&whole), digest_view(&joined)));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_check_values), cmocka_unit_test(test_joined_crcs)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
