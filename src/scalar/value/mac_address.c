/* mac_address.c - the types macaddr and macaddr8. A value is the address's six or eight bytes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hex.h"
#include "scalar/value/added_types.h"

enum { SHORT_BYTES = 6, LONG_BYTES = 8, MAKER_BYTES = 3 };

/* A short address becomes a long one with FF:FE in its middle. */
static struct value address_value(struct arena *arena, uint32_t type, struct bytes address)
{
    if (type == TYPE_MACADDR || address.n != SHORT_BYTES) return value_copy(arena, value_bytes(address));
    const uint8_t *p = address.p, widened[] = {p[0], p[1], p[2], 0xff, 0xfe, p[3], p[4], p[5]};
    return value_copy(arena, value_bytes(bytes_of(widened, LONG_BYTES)));
}

/* Bit i of `gaps` says that a separator follows byte i. */
static bool is_short_layout(unsigned gaps, uint8_t separator, bool has_single_digits)
{
    enum { EACH_BYTE = 0x1f, HALVES = 0x04, THIRDS = 0x0a };
    if (gaps == EACH_BYTE) return separator != '.';
    return !has_single_digits &&
           (gaps == 0 || (gaps == HALVES && separator != '.') || (gaps == THIRDS && separator != ':'));
}

static bool parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct bytes digits = text_trim(text);
    uint8_t address[LONG_BYTES] = {0}, separator = 0;
    size_t count = 0, at = 0;
    unsigned gaps = 0;
    bool has_single_digits = false;
    for (; count < LONG_BYTES && at < digits.n && hex_digit_value(digits.p[at]) >= 0; count++) {
        int byte = hex_digit_value(digits.p[at++]);
        if (at < digits.n && hex_digit_value(digits.p[at]) >= 0) byte = byte * 16 + hex_digit_value(digits.p[at++]);
        else has_single_digits = true;
        address[count] = (uint8_t)byte;
        if (at == digits.n || (separator != 0 ? digits.p[at] != separator : strchr(":-.", digits.p[at]) == NULL))
            continue;
        separator = digits.p[at++];
        gaps |= 1u << count;
    }
    bool valid = type == TYPE_MACADDR ? count == SHORT_BYTES && is_short_layout(gaps, separator, has_single_digits)
                                      : (count == SHORT_BYTES || count == LONG_BYTES) && !has_single_digits;
    if (!valid || at != digits.n) return fail_input_syntax(context, type, text);
    *out = address_value(context->arena, type, bytes_of(address, count));
    return true;
}

static bool format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    for (size_t i = 0; i < value.n; i++) buf_printf(out, "%s%02x", i > 0 ? ":" : "", value.p[i]);
    return true;
}

static bool receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    size_t size = type == TYPE_MACADDR || reader_left(in) == SHORT_BYTES ? SHORT_BYTES : LONG_BYTES;
    *out = address_value(context->arena, type, reader_bytes(in, size));
    return true;
}

static bool send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    buf_put_bytes(out, value_view(value));
    return true;
}

static bool convert(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier, struct value value,
                    struct value *out)
{
    uint8_t address[SHORT_BYTES];
    if (to == TYPE_MACADDR && (value.p[MAKER_BYTES] != 0xff || value.p[MAKER_BYTES + 1] != 0xfe))
        return sql_fail(context->error, "22003", "macaddr8 data out of range to convert to macaddr");
    memcpy(address, value.p, MAKER_BYTES);
    memcpy(address + MAKER_BYTES, value.p + value.n - MAKER_BYTES, MAKER_BYTES);
    *out = address_value(context->arena, to, bytes_of(address, SHORT_BYTES));
    return true;
}

const struct type_io mac_address_io = {parse, format, receive, send, .convert = convert};
