/* reply.c - what simulated clients read of a RESP reply.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/reply.h"

#include "base/status.h"

size_t reply_parse(struct bytes in, struct token *out, size_t max, size_t *out_used)
{
    size_t n = 0, at = 0;
    for (uint64_t left = 1; left != 0; left--) {
        const uint8_t *cr = at < in.n ? memchr(in.p + at, '\r', in.n - at) : NULL;
        if (cr == NULL || cr + 1 >= in.p + in.n) return 0;
        struct bytes line = bytes_of(in.p + at + 1, (size_t)(cr - in.p) - at - 1);
        struct token t = {(char)in.p[at], line};
        bool is_list = t.type == '*' || t.type == '>' || t.type == '%';
        int64_t count = 0;
        at = (size_t)(cr - in.p) + 2;
        if (is_list || t.type == '$') bytes_to_i64(line, &count);
        if (is_list && count > 0) left += (uint64_t)count * (t.type == '%' ? 2 : 1);
        if (t.type == '$' && count >= 0) {
            if (at + (size_t)count + 2 > in.n) return 0;
            t.text = bytes_of(in.p + at, (size_t)count);
            at += (size_t)count + 2;
        }
        ASSERT(n < max);
        out[n++] = t;
    }
    *out_used = at;
    return n;
}

bool reply_begins(struct bytes text, const char *with)
{
    return text.n >= strlen(with) && memcmp(text.p, with, strlen(with)) == 0;
}
