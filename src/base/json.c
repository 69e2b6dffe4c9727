/* json.c - writes JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/json.h"

#include "base/hex.h"
#include "base/utf8.h"

/* Returns false if bytes that are not UTF-8 were replaced. */
static bool put_string(struct buf *out, struct bytes s)
{
    bool exact = true;
    buf_put_u8(out, '"');
    for (size_t i = 0; i < s.n;) {
        size_t len = s.p[i] < 0x80 ? 1 : utf8_character_bytes(bytes_of(s.p + i, s.n - i));
        if (len == 0) {
            buf_put_bytes(out, BYTES_LIT("\\ufffd"));
            exact = false;
            i++;
            continue;
        }
        uint8_t ch = s.p[i];
        if (ch == '"' || ch == '\\') buf_printf(out, "\\%c", ch);
        else if (ch < 0x20 || ch == 0x7f) buf_printf(out, "\\u%04x", ch);
        else buf_put(out, s.p + i, len);
        i += len;
    }
    buf_put_u8(out, '"');
    return exact;
}

static void start(struct json *j, const char *key)
{
    if (j->comma) buf_put_u8(j->out, ',');
    j->comma = true;
    if (key == NULL) return;
    put_string(j->out, bytes_str(key));
    buf_put_u8(j->out, ':');
}

static void begin(struct json *j, const char *key, uint8_t bracket)
{
    start(j, key);
    buf_put_u8(j->out, bracket);
    j->comma = false;
}

static void end(struct json *j, uint8_t bracket)
{
    buf_put_u8(j->out, bracket);
    j->comma = true;
}

void json_begin_object(struct json *j, const char *key) { begin(j, key, '{'); }
void json_begin_array(struct json *j, const char *key) { begin(j, key, '['); }
void json_end_object(struct json *j) { end(j, '}'); }
void json_end_array(struct json *j) { end(j, ']'); }

void json_put_bytes(struct json *j, const char *key, struct bytes text)
{
    start(j, key);
    if (put_string(j->out, text) || key == NULL) return;
    buf_printf(j->out, ",\"%s_hex\":\"", key);
    hex_encode(text, j->out);
    buf_put_u8(j->out, '"');
}

void json_put_null(struct json *j, const char *key)
{
    start(j, key);
    buf_put_bytes(j->out, BYTES_LIT("null"));
}

void json_put_text(struct json *j, const char *key, const char *text)
{
    if (text == NULL) {
        json_put_null(j, key);
        return;
    }
    start(j, key);
    put_string(j->out, bytes_str(text));
}

void json_put_u64(struct json *j, const char *key, uint64_t v)
{
    start(j, key);
    buf_printf(j->out, "%llu", (unsigned long long)v);
}

void json_put_i64(struct json *j, const char *key, int64_t v)
{
    start(j, key);
    buf_printf(j->out, "%lld", (long long)v);
}

void json_put_bool(struct json *j, const char *key, bool v)
{
    start(j, key);
    buf_put_bytes(j->out, v ? BYTES_LIT("true") : BYTES_LIT("false"));
}
