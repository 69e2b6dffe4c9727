/* other_icu.c - through LD_PRELOAD, makes ICU look like its next version, with other sort keys.
 * SPDX-License-Identifier: Apache-2.0 */
#include <dlfcn.h>
#include <string.h>
#include <unicode/ucol.h>

#define QUOTED(name) #name
#define SYMBOL(name) QUOTED(name) /* ICU's macros add its version */

void u_getVersion(UVersionInfo version)
{
    memset(version, 0, U_MAX_VERSION_LENGTH);
    version[0] = U_ICU_VERSION_MAJOR_NUM + 1;
}

int32_t ucol_getSortKey(const UCollator *collator, const UChar *text, int32_t length, uint8_t *key, int32_t capacity)
{
    __typeof__(ucol_getSortKey) *real = dlsym(RTLD_NEXT, SYMBOL(ucol_getSortKey));
    int32_t size = real(collator, text, length, key, capacity);
    if (size > 1 && size <= capacity) key[0]++;
    return size;
}
