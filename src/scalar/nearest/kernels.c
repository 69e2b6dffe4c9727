/* kernels.c - the inner loops of searches: in plain C, for AVX2 and for NEON.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/nearest/kernels.h"

enum { DOT_STEP = 16, DOT_STEPS_MAX = 64 }; /* after more steps a lane of 32 bits could overflow */

static int64_t dot(const uint8_t *a, const int16_t *b, size_t count)
{
    int64_t sum = 0;
    for (size_t i = 0; i < count; i++) sum += (int64_t)a[i] * b[i];
    return sum;
}

static void add_lookups(const uint8_t *bytes, const uint8_t *tables, size_t count, const uint8_t *later,
                        uint16_t out[BLOCK_ROWS])
{
    for (size_t row = 0; row < BLOCK_ROWS; row++) {
        unsigned sum = 0;
        for (size_t line = 0; line < count; line++) {
            const uint8_t *low = tables + line * 2 * LOOKUP_ENTRIES, byte = bytes[line * BLOCK_ROWS + row];
            sum += low[byte & 15] + low[LOOKUP_ENTRIES + (byte >> 4)];
        }
        out[row] = (uint16_t)sum;
    }
}

const struct kernels portable_kernels = {dot, add_lookups};

#if defined(__x86_64__)
#include <immintrin.h>

__attribute__((target("avx2"))) static int64_t dot_avx2(const uint8_t *a, const int16_t *b, size_t count)
{
    __m256i total = _mm256_setzero_si256();
    size_t i = 0;
    while (i + DOT_STEP <= count) {
        __m256i sums = _mm256_setzero_si256();
        for (size_t step = 0; step < DOT_STEPS_MAX && i + DOT_STEP <= count; step++, i += DOT_STEP) {
            __m256i wide = _mm256_cvtepu8_epi16(_mm_loadu_si128((const void *)(a + i)));
            sums = _mm256_add_epi32(sums, _mm256_madd_epi16(wide, _mm256_loadu_si256((const void *)(b + i))));
        }
        total = _mm256_add_epi64(total, _mm256_cvtepi32_epi64(_mm256_castsi256_si128(sums)));
        total = _mm256_add_epi64(total, _mm256_cvtepi32_epi64(_mm256_extracti128_si256(sums, 1)));
    }
    return total[0] + total[1] + total[2] + total[3] + dot(a + i, b + i, count - i);
}

/* Two rows share a lane of 16 bits. The odd row is also summed alone, and taken out of the shared sum at the end. */
__attribute__((target("avx2"))) static void add_lookups_avx2(const uint8_t *bytes, const uint8_t *tables, size_t count,
                                                             const uint8_t *later, uint16_t out[BLOCK_ROWS])
{
    __m256i both = _mm256_setzero_si256(), odd = both, mask = _mm256_set1_epi8(15);
#pragma GCC unroll 2
    for (size_t line = 0; line < count; line++) {
        const uint8_t *table = tables + line * 2 * LOOKUP_ENTRIES;
        __builtin_prefetch(later + line * BLOCK_ROWS);
        __m256i chosen = _mm256_loadu_si256((const void *)(bytes + line * BLOCK_ROWS));
        __m256i low = _mm256_broadcastsi128_si256(_mm_loadu_si128((const void *)table));
        __m256i high = _mm256_broadcastsi128_si256(_mm_loadu_si128((const void *)(table + LOOKUP_ENTRIES)));
        __m256i entries = _mm256_add_epi8(
            _mm256_shuffle_epi8(low, _mm256_and_si256(chosen, mask)),
            _mm256_shuffle_epi8(high, _mm256_and_si256(_mm256_srli_epi16(chosen, 4), mask)));
        both = _mm256_add_epi16(both, entries);
        odd = _mm256_add_epi16(odd, _mm256_srli_epi16(entries, 8));
    }
    __m256i even = _mm256_sub_epi16(both, _mm256_slli_epi16(odd, 8));
    __m256i first = _mm256_unpacklo_epi16(even, odd), second = _mm256_unpackhi_epi16(even, odd);
    _mm256_storeu_si256((void *)out, _mm256_permute2x128_si256(first, second, 0x20));
    _mm256_storeu_si256((void *)(out + BLOCK_ROWS / 2), _mm256_permute2x128_si256(first, second, 0x31));
}

const struct kernels *kernels_of_processor(void)
{
    static const struct kernels avx2 = {dot_avx2, add_lookups_avx2};
    return __builtin_cpu_supports("avx2") ? &avx2 : &portable_kernels;
}

#elif defined(__aarch64__)
#include <arm_neon.h>

static int64_t dot_neon(const uint8_t *a, const int16_t *b, size_t count)
{
    int64_t total = 0;
    size_t i = 0;
    while (i + DOT_STEP <= count) {
        int32x4_t first = vdupq_n_s32(0), second = first;
        for (size_t step = 0; step < DOT_STEPS_MAX && i + DOT_STEP <= count; step++, i += DOT_STEP) {
            uint8x16_t narrow = vld1q_u8(a + i);
            int16x8_t low = vreinterpretq_s16_u16(vmovl_u8(vget_low_u8(narrow))), by_low = vld1q_s16(b + i);
            int16x8_t high = vreinterpretq_s16_u16(vmovl_high_u8(narrow)), by_high = vld1q_s16(b + i + 8);
            first = vmlal_high_s16(vmlal_s16(first, vget_low_s16(low), vget_low_s16(by_low)), low, by_low);
            second = vmlal_high_s16(vmlal_s16(second, vget_low_s16(high), vget_low_s16(by_high)), high, by_high);
        }
        total += vaddlvq_s32(first) + vaddlvq_s32(second);
    }
    return total + dot(a + i, b + i, count - i);
}

static void add_lookups_neon(const uint8_t *bytes, const uint8_t *tables, size_t count, const uint8_t *later,
                             uint16_t out[BLOCK_ROWS])
{
    for (size_t row = 0; row < BLOCK_ROWS; row += 16) {
        uint16x8_t first = vdupq_n_u16(0), second = first;
        for (size_t line = 0; line < count; line++) {
            const uint8_t *table = tables + line * 2 * LOOKUP_ENTRIES;
            __builtin_prefetch(later + line * BLOCK_ROWS);
            uint8x16_t chosen = vld1q_u8(bytes + line * BLOCK_ROWS + row);
            uint8x16_t entries = vaddq_u8(vqtbl1q_u8(vld1q_u8(table), vandq_u8(chosen, vdupq_n_u8(15))),
                                          vqtbl1q_u8(vld1q_u8(table + LOOKUP_ENTRIES), vshrq_n_u8(chosen, 4)));
            first = vaddw_u8(first, vget_low_u8(entries));
            second = vaddw_high_u8(second, entries);
        }
        vst1q_u16(out + row, first);
        vst1q_u16(out + row + 8, second);
    }
}

/* Every processor of this architecture has NEON. */
const struct kernels *kernels_of_processor(void)
{
    static const struct kernels neon = {dot_neon, add_lookups_neon};
    return &neon;
}

#else
const struct kernels *kernels_of_processor(void) { return &portable_kernels; }
#endif
