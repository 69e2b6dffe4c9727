/* json_fuzz.c - any bytes as a document, a path and a value, for every command. What is stored must read back as the same text.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "wire/resp/json/json_apply.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { INPUT_MAX = 512, TEXT_MAX = 1 << 16, PARTS = 5 };

/* The first byte chooses the command, and tabs part the document and the arguments. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct {
        const char *name;
        size_t argc_min;
    } commands[] = {{"get", 0},       {"mget", 1},      {"set", 2},       {"merge", 2},  {"del", 0},
                    {"clear", 0},     {"numincrby", 2}, {"nummultby", 2}, {"type", 0},   {"resp", 0},
                    {"strlen", 0},    {"objkeys", 0},   {"arrindex", 2},  {"toggle", 0}, {"strappend", 1},
                    {"arrappend", 2}, {"arrinsert", 3}, {"arrpop", 0},    {"arrtrim", 3}};
    struct bytes parts[PARTS];
    size_t count = 0;
    if (size == 0 || size > INPUT_MAX) return 0;
    for (size_t at = 1, from = 1; at <= size && count < PARTS; at++) {
        if (at != size && data[at] != '\t') continue;
        parts[count++] = bytes_of(data + from, at - from);
        from = at + 1;
    }
    size_t chosen = data[0] % ARRAY_COUNT(commands);
    if (count <= commands[chosen].argc_min) return 0;
    struct json_call call = {commands[chosen].name, parts + 1, count - 1, parts[0], 2 + data[0] / 128, TEXT_MAX};
    struct buf again = {0};
    json_apply(&call);
    ASSERT(call.reply.n != 0);
    if (call.change == JSON_REPLACED) {
        bool is_json = json_normalize(buf_view(&call.text), TEXT_MAX, &again);
        ASSERT(is_json && bytes_equal(buf_view(&again), buf_view(&call.text)));
    }
    buf_deinit(&again);
    buf_deinit(&call.reply);
    buf_deinit(&call.text);
    return 0;
}
