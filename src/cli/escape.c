/* escape.c - see escape.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/escape.h"

#include <stdio.h>
#include <stdlib.h>

void cli_escape(struct bytes text, struct buf *out)
{
    for (size_t i = 0; i < text.n; i++) {
        uint8_t byte = text.p[i];
        bool c1_control = byte == 0xc2 && i + 1 < text.n && (text.p[i + 1] & 0xe0) == 0x80; /* U+0080 to U+009F */
        if (c1_control) buf_printf(out, "\\xc2\\x%02x", text.p[++i]);
        else if (byte < ' ' || byte == 0x7f) buf_printf(out, "\\x%02x", byte);
        else buf_put_u8(out, byte);
    }
}

/* Of a member that is not UTF-8, and has its bytes in another (base/json.h). */
static void escape_hex(const char *hex, struct buf *out)
{
    for (; hex[0] != 0 && hex[1] != 0; hex += 2) {
        uint8_t byte = (uint8_t)strtoul((char[]){hex[0], hex[1], 0}, NULL, 16);
        if (byte < ' ' || byte >= 0x7f) buf_printf(out, "\\x%02x", byte);
        else buf_put_u8(out, byte);
    }
}

static void escape_string(json_t *string, const char *hex)
{
    struct buf escaped = {0};
    if (hex != NULL) escape_hex(hex, &escaped);
    else cli_escape(bytes_of(json_string_value(string), json_string_length(string)), &escaped);
    if (escaped.n > json_string_length(string)) json_string_setn(string, (const char *)escaped.p, escaped.n);
    buf_deinit(&escaped);
}

/* The parser has limited the depth. */
static void escape_all(json_t *value)
{
    const char *name;
    json_t *member;
    size_t i;
    if (json_is_string(value)) escape_string(value, NULL);
    json_array_foreach(value, i, member) escape_all(member);
    json_object_foreach(value, name, member)
    {
        char hex_name[64] = "";
        if (json_is_string(member)) snprintf(hex_name, sizeof hex_name, "%s_hex", name);
        if (json_is_string(member)) escape_string(member, json_string_value(json_object_get(value, hex_name)));
        else escape_all(member);
    }
}

json_t *cli_page(struct bytes body)
{
    json_t *page = json_loadb((const char *)body.p, body.n, JSON_ALLOW_NUL, NULL);
    escape_all(page);
    return page;
}
