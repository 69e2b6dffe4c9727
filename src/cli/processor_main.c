/* processor_main.c - refuses a processor that lacks instructions which the binary uses.
 * SPDX-License-Identifier: Apache-2.0
 *
 * This runs before all other code of the binary, and is compiled for the oldest processors. On arm64 the whole binary is. */
#include <stdio.h>
#include <unistd.h>

#ifdef __x86_64__
#include <cpuid.h>

__attribute__((constructor(101), noinline, target("arch=x86-64"))) static void check_processor(void)
{
    static const struct {
        unsigned leaf, bit;
        const char *name;
    } needed[] = {{1, bit_SSE4_2, "SSE4.2"},        {1, bit_SSE4_1, "SSE4.1"},
                  {1, bit_SSSE3, "SSSE3"},          {1, bit_SSE3, "SSE3"},
                  {1, bit_POPCNT, "POPCNT"},        {1, bit_CMPXCHG16B, "CMPXCHG16B"},
                  {0x80000001, bit_LAHF_LM, "LAHF"}};
    for (size_t i = 0; i < sizeof needed / sizeof *needed; i++) {
        unsigned eax, ebx, ecx, edx;
        __cpuid(needed[i].leaf, eax, ebx, ecx, edx);
        if ((ecx & needed[i].bit) != 0) continue;
        fputs("cairn: this processor lacks ", stderr);
        fputs(needed[i].name, stderr);
        fputs(", and Cairn needs x86-64-v2. In a virtual machine, choose a newer CPU model, such as 'host'.\n", stderr);
        _exit(1);
    }
}
#endif
