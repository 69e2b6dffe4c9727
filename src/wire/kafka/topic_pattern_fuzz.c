/* topic_pattern_fuzz.c - any bytes as a pattern, a newline, and the name of a topic.
 * SPDX-License-Identifier: Apache-2.0 */
#include "topic/topic.h"
#include "wire/kafka/topic_pattern.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *newline = size != 0 ? memchr(data, '\n', size) : NULL;
    struct arena arena = {0};
    struct topic_pattern *pattern;
    struct error err;
    bool matches;
    if (newline == NULL) return 0;
    struct bytes text = bytes_of(data, (size_t)(newline - data));
    struct bytes name = bytes_of(newline + 1, MIN(size - text.n - 1, (size_t)TOPIC_NAME_MAX));
    enum status st = topic_pattern_compile(&arena, text, &pattern, &err);
    if (st == ST_OK) st = topic_pattern_match(pattern, name, &matches, &err);
    ASSERT(st == ST_OK || st == ST_INVALID);
    ASSERT(arena.bytes < 8 << 20);
    arena_deinit(&arena);
    return 0;
}
