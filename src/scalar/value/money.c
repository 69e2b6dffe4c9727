/* money.c - the type money: a count of cents, written as in the locale C.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "scalar/value/added_types.h"
#include "scalar/value/numeric.h"

enum { DECIMALS = 2, CENTS = 100 };

static const char *after_currency(const char *at)
{
    while (ascii_is_space(*at)) at++;
    at += *at == '$';
    while (ascii_is_space(*at)) at++;
    return at;
}

/* A minus sign may come first or last, and parentheses stand for one. */
static bool parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    const char *at = after_currency(arena_string(context->arena, text));
    bool negative = *at == '-' || *at == '(', has_point = false;
    __int128 cents = 0;
    int decimals = 0;
    for (at = after_currency(at + (negative || *at == '+'));; at++) {
        if (ascii_is_digit(*at) && decimals < DECIMALS) {
            if (cents <= UINT64_MAX) cents = cents * 10 + (*at - '0');
            decimals += has_point;
        } else if (*at == '.' && !has_point) {
            has_point = true;
        } else if (*at != ',') {
            break;
        }
    }
    cents += ascii_is_digit(*at) && *at >= '5';
    for (; decimals < DECIMALS; decimals++) cents *= 10;
    for (at += strspn(at, "0123456789"); *at != '\0'; at++) {
        if (!ascii_is_space(*at) && strchr(")-+$", *at) == NULL) return fail_input_syntax(context, type, text);
        negative |= *at == '-';
    }
    if (negative) cents = -cents;
    *out = value_int((int64_t)cents);
    return cents == out->i ||
           sql_fail(context->error, "22003", "value \"%.*s\" is out of range for type money", SHOWN(text));
}

static bool format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    uint64_t cents = value.i < 0 ? 0 - (uint64_t)value.i : (uint64_t)value.i;
    char digits[24];
    int count = snprintf(digits, sizeof digits, "%" PRIu64, cents / CENTS);
    buf_put_text(out, value.i < 0 ? "-$" : "$");
    for (int i = 0; i < count; i++) {
        if (i > 0 && (count - i) % 3 == 0) buf_put_u8(out, ',');
        buf_put_u8(out, (uint8_t)digits[i]);
    }
    buf_printf(out, ".%02d", (int)(cents % CENTS));
    return true;
}

static bool receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    *out = value_int((int64_t)reader_be64(in));
    return true;
}

static bool send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    buf_put_be64(out, (uint64_t)value.i);
    return true;
}

static bool convert(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier, struct value value,
                    struct value *out)
{
    if (to == TYPE_MONEY)
        return numeric_multiply(context, value, value_int(CENTS), out) &&
               numeric_to_integer(context, TYPE_INT8, *out, out);
    *out = numeric_short(value.i, DECIMALS);
    return true;
}

const struct type_io money_io = {parse, format, receive, send, .convert = convert};
