/* script_fuzz.c - any bytes as a string pattern, as MessagePack, and as a format of `struct`.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "wire/resp/script/script_internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Without a running script there is no budget of time, so the inputs are short. */
#define FORMAT_MAX 12u
#define TEXT_MAX   16u

static const char checks[] = "local format, text, all = ...\n"
                             "pcall(string.find, text, format)\n"
                             "pcall(string.gsub, text, format, text)\n"
                             "pcall(struct.unpack, format, text)\n"
                             "pcall(struct.pack, format, 1, text, -2^63, 0 / 0)\n"
                             "pcall(struct.size, format)\n"
                             "local ok, _, value = pcall(cmsgpack.unpack_one, all)\n"
                             "if ok and (type(value) == 'string' or type(value) == 'number' and value == value) then\n"
                             "    assert(cmsgpack.unpack(cmsgpack.pack(value)) == value)\n"
                             "elseif ok then cmsgpack.pack(value) end\n";

static void *allocate(void *ctx, void *block, size_t old_size, size_t size)
{
    if (size != 0) return mem_realloc(block, size);
    mem_free(block);
    return NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct script *s = mem_zalloc(sizeof *s);
    struct reader r = reader_of(bytes_of(data, size));
    size_t format_n = reader_u8(&r) % FORMAT_MAX;
    s->lua = lua_newstate(allocate, s);
    int failed = lua_cpcall(s->lua, script_open_sandbox, NULL) || luaL_loadstring(s->lua, checks);
    script_push_bytes(s->lua, reader_bytes(&r, MIN(format_n, reader_left(&r))));
    script_push_bytes(s->lua, reader_bytes(&r, MIN(TEXT_MAX, reader_left(&r))));
    script_push_bytes(s->lua, bytes_of(data, size));
    failed = failed || lua_pcall(s->lua, 3, 0, 0);
    ASSERT(!failed);
    script_free(s);
    return 0;
}
