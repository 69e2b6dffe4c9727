/* cql_text.c - the text forms of CQL's native types, for literals, casts and JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <math.h>
#include <openssl/bn.h>
#include <openssl/crypto.h>
#include <stdlib.h>

#include "base/hex.h"
#include "base/status.h"
#include "cql/value/cql_value.h"
#include "scalar/value/datetime.h"
#include "scalar/value/float_digits.h"
#include "scalar/value/scalar.h"

#define DAY_MS    INT64_C(86400000)
#define SECOND_NS INT64_C(1000000000)
enum { SQL_EPOCH_DAYS = 10957 /* from 1970 to 2000 */, DIGITS_MAX = 9800, YEAR_MAX = 5000000 };

/* ---- reading text ---- */

static bool take(struct bytes *text, char character)
{
    if (text->n == 0 || ascii_lower(text->p[0]) != (uint8_t)character) return false;
    *text = text_from(*text, 1);
    return true;
}

static struct bytes take_digits(struct bytes *text)
{
    struct bytes digits = bytes_of(text->p, 0);
    while (digits.n < text->n && ascii_is_digit(text->p[digits.n])) digits.n++;
    *text = text_from(*text, digits.n);
    return digits;
}

static bool take_number(struct bytes *text, uint64_t max, int64_t *out)
{
    struct bytes digits = take_digits(text);
    unsigned __int128 number = 0;
    for (size_t i = 0; i < digits.n && number <= max; i++) number = number * 10 + (digits.p[i] - '0');
    *out = (int64_t)number;
    return digits.n > 0 && number <= max;
}

static bool parse_integer(struct bytes text, int64_t *out)
{
    bool negative = take(&text, '-');
    if (!negative) take(&text, '+');
    if (!take_number(&text, (uint64_t)INT64_MAX + negative, out) || text.n != 0) return false;
    if (negative) *out = (int64_t)(0 - (uint64_t)*out);
    return true;
}

/* ---- numbers of any size ---- */

static void negate(uint8_t *bytes, size_t size)
{
    for (unsigned carry = 1; size-- > 0; carry >>= 8) {
        carry += (uint8_t)~bytes[size];
        bytes[size] = (uint8_t)carry;
    }
}

void cql_put_digits(struct bytes varint, struct buf *out)
{
    if (varint.n <= 8 || varint.n > CQL_NUMBER_BYTES_MAX) {
        integer_format(cql_integer(varint), out);
        return;
    }
    uint8_t magnitude[CQL_NUMBER_BYTES_MAX];
    memcpy(magnitude, varint.p, varint.n);
    if (varint.p[0] >= 0x80) {
        negate(magnitude, varint.n);
        buf_put_u8(out, '-');
    }
    BIGNUM *number = BN_bin2bn(magnitude, (int)varint.n, NULL);
    ASSERT(number != NULL);
    char *digits = BN_bn2dec(number);
    ASSERT(digits != NULL);
    buf_put_text(out, digits);
    OPENSSL_free(digits);
    BN_free(number);
}

static void put_varint_of(const char *digits, bool negative, struct buf *out)
{
    BIGNUM *number = NULL;
    int parsed = BN_dec2bn(&number, digits);
    ASSERT(parsed > 0);
    uint8_t bytes[CQL_NUMBER_BYTES_MAX] = {0};
    size_t size = (size_t)BN_bn2bin(number, bytes + 1) + 1;
    BN_free(number);
    if (negative) negate(bytes, size);
    size_t skip = size > 1 && bytes[0] == (bytes[1] >= 0x80 ? 0xff : 0);
    buf_put(out, bytes + skip, size - skip);
}

static bool parse_big_number(struct arena *arena, bool decimal, struct bytes text, struct bytes *out)
{
    bool negative = take(&text, '-');
    if (!negative) take(&text, '+');
    struct bytes whole = take_digits(&text), fraction = BYTES_LIT("");
    if (decimal && take(&text, '.')) fraction = take_digits(&text);
    int64_t exponent = 0;
    if (decimal && take(&text, 'e') ? !parse_integer(text, &exponent) : text.n != 0) return false;
    __int128 scale = (__int128)fraction.n - exponent;
    if (whole.n + fraction.n == 0 || whole.n + fraction.n > DIGITS_MAX || scale != (int32_t)scale) return false;
    struct buf bytes = {0};
    if (decimal) buf_put_be32(&bytes, (uint32_t)scale);
    put_varint_of(arena_printf(arena, "%s%s", arena_string(arena, whole), arena_string(arena, fraction)), negative,
                  &bytes);
    *out = cql_take(arena, &bytes);
    return true;
}

/* Digits times ten to the power of -scale, without an exponent. */
static void put_plain(struct bytes digits, int64_t scale, struct buf *out)
{
    int64_t point = (int64_t)digits.n - scale;
    for (int64_t i = MIN(point - 1, (int64_t)0); i < MAX(point, (int64_t)digits.n); i++) {
        if (i == point) buf_put_u8(out, '.');
        buf_put_u8(out, i >= 0 && i < (int64_t)digits.n ? digits.p[i] : '0');
    }
}

/* As Java's BigDecimal prints it. */
static void put_decimal(struct bytes value, struct buf *out)
{
    struct buf text = {0};
    cql_put_digits(text_from(value, 4), &text);
    struct bytes digits = buf_view(&text);
    if (take(&digits, '-')) buf_put_u8(out, '-');
    int64_t scale = (int32_t)get_be32(value.p), power = (int64_t)digits.n - 1 - scale;
    bool plain = scale >= 0 && power >= -6;
    put_plain(digits, plain ? scale : (int64_t)digits.n - 1, out);
    if (!plain) buf_printf(out, "E%+" PRId64, power);
    buf_deinit(&text);
}

/* As Java prints it: 1.0, 0.001, 1.0E7. */
static void put_real(struct bytes value, struct buf *out)
{
    double number = cql_real(value);
    if (!isfinite(number)) {
        buf_put_text(out, isnan(number) ? "NaN" : number < 0 ? "-Infinity" : "Infinity");
        return;
    }
    char shortest[32], *at = shortest, digits[32];
    size_t count = 0;
    float_shortest_digits(fabs(number), value.n == 4, shortest);
    for (; *at != 'e'; at++)
        if (*at != '.') digits[count++] = *at;
    long power = strtol(at + 1, NULL, 10);
    bool plain = power >= -3 && power < 7;
    int64_t scale = (int64_t)count - 1 - (plain ? power : 0);
    if (signbit(number)) buf_put_u8(out, '-');
    put_plain(bytes_of(digits, count), scale, out);
    if (scale <= 0) buf_put_text(out, ".0");
    if (!plain) buf_printf(out, "E%ld", power);
}

static bool parse_real(struct arena *arena, struct bytes text, size_t width, struct bytes *out)
{
    char *start = arena_string(arena, text), *end;
    double number = width == 4 ? strtof(start, &end) : strtod(start, &end);
    *out = cql_of_real(arena, number, width);
    return end == start + text.n && strpbrk(start, "xX") == NULL;
}

/* ---- dates and times ---- */

/* Gives days since 1970. */
static bool take_date(struct bytes *text, int64_t *out)
{
    int64_t year, month, day;
    bool before_zero = take(text, '-');
    if (!take_number(text, (uint64_t)2 * YEAR_MAX, &year) || !take(text, '-') || !take_number(text, 12, &month) ||
        !take(text, '-') || !take_number(text, 31, &day) || month == 0 || day == 0)
        return false;
    if (before_zero) year = -year;
    *out = date_of(year, (int)month, day) + SQL_EPOCH_DAYS;
    return day <= days_in_month(year, (int)month);
}

static bool take_time(struct bytes *text, bool needs_seconds, int64_t *out_ns)
{
    int64_t hour, minute, second = 0, fraction_ns = 0, unit_ns = SECOND_NS;
    if (!take_number(text, 23, &hour) || !take(text, ':') || !take_number(text, 59, &minute)) return false;
    if (take(text, ':') ? !take_number(text, 59, &second) : needs_seconds) return false;
    struct bytes digits = take(text, '.') ? take_digits(text) : BYTES_LIT("");
    for (size_t i = 0; i < digits.n; i++) {
        unit_ns /= 10;
        fraction_ns += (digits.p[i] - '0') * unit_ns;
    }
    *out_ns = ((hour * 60 + minute) * 60 + second) * SECOND_NS + fraction_ns;
    return digits.n <= 9;
}

/* "", "Z", "UTC", "GMT", "+01", "+0100" or "+01:00". */
static bool parse_zone(struct bytes text, int64_t *out_minutes)
{
    take(&text, ' ');
    *out_minutes = 0;
    if (text.n == 0 || bytes_equal_nocase(text, "z") || bytes_equal_nocase(text, "utc") ||
        bytes_equal_nocase(text, "gmt"))
        return true;
    bool west = take(&text, '-'), run_together = text.n == (west ? 4 : 5) && memchr(text.p, ':', text.n) == NULL;
    int64_t hours, minutes = 0;
    if ((!west && !take(&text, '+')) || !take_number(&text, run_together ? 2359 : 23, &hours)) return false;
    if (take(&text, ':') && !take_number(&text, 59, &minutes)) return false;
    *out_minutes = (run_together ? hours / 100 * 60 + hours % 100 : hours * 60 + minutes) * (west ? -1 : 1);
    return text.n == 0;
}

static bool parse_timestamp(struct bytes text, int64_t *out_ms)
{
    int64_t days, time_ns = 0, zone_minutes;
    if (parse_integer(text, out_ms)) return true;
    if (!take_date(&text, &days)) return false;
    bool has_time = text.n > 1 && ascii_is_digit(text.p[1]) && (take(&text, ' ') || take(&text, 't'));
    if ((has_time && !take_time(&text, false, &time_ns)) || !parse_zone(text, &zone_minutes)) return false;
    *out_ms = days * DAY_MS + time_ns / 1000000 - zone_minutes * 60000;
    return true;
}

static bool parse_date(struct bytes text, int64_t *out)
{
    if (!parse_integer(text, out)) {
        if (!take_date(&text, out) || text.n != 0) return false;
        *out += CQL_DATE_EPOCH;
    }
    return *out == (uint32_t)*out;
}

/* The calendar repeats every 400 years, which brings any day into the range that civil_of_date is made for. */
static void put_date(int64_t days, struct buf *out)
{
    enum { CYCLE_DAYS = 146097 };
    struct civil civil = civil_of_date(floor_modulo(days - SQL_EPOCH_DAYS, CYCLE_DAYS));
    int64_t year = civil.year + 400 * floor_divide(days - SQL_EPOCH_DAYS, CYCLE_DAYS);
    buf_printf(out, "%s%04" PRId64 "-%02d-%02d", year < 0 ? "-" : "", year < 0 ? -year : year, civil.month, civil.day);
}

static void put_time(int64_t seconds, int64_t fraction, int digits, struct buf *out)
{
    buf_printf(out, "%02d:%02d:%02d.%0*d", (int)(seconds / 3600), (int)(seconds / 60 % 60), (int)(seconds % 60), digits,
               (int)fraction);
}

/* ---- durations ---- */

enum duration_part { MONTHS, DAYS, NANOSECONDS };
enum { UNIT_WEEKS = 2, UNIT_HOURS = 4, UNIT_MICROSECONDS = 8 };
static const struct {
    const char *name, *iso_name;
    enum duration_part part;
    int64_t size;
} units[] = {
    {"y", "y", MONTHS, 12},
    {"mo", "m", MONTHS, 1},
    {"w", "w", DAYS, 7},
    {"d", "d", DAYS, 1},
    {"h", "h", NANOSECONDS, 3600 * SECOND_NS},
    {"m", "m", NANOSECONDS, 60 * SECOND_NS},
    {"s", "s", NANOSECONDS, SECOND_NS},
    {"ms", "", NANOSECONDS, 1000000},
    {"us", "", NANOSECONDS, 1000},
    {"ns", "", NANOSECONDS, 1},
};

/* "1y2mo3d", or what follows the P of "P1Y2M3DT4H". Units come in falling order. */
static bool parse_units(struct bytes text, bool iso, __int128 *parts)
{
    bool after_t = false;
    for (size_t unit = 0; text.n > 0; unit++) {
        if (iso && !after_t && take(&text, 't')) {
            after_t = true;
            unit = UNIT_HOURS;
        }
        int64_t number;
        if (!take_number(&text, INT64_MAX, &number)) return false;
        struct bytes name = bytes_of(text.p, 0);
        while (name.n < text.n && !ascii_is_digit(text.p[name.n]) && !(iso && name.n == 1)) name.n++;
        text = text_from(text, name.n);
        if (bytes_equal(name, BYTES_LIT("\xc2\xb5s"))) name = bytes_str(units[UNIT_MICROSECONDS].name);
        while (unit < ARRAY_COUNT(units) && !bytes_equal_nocase(name, iso ? units[unit].iso_name : units[unit].name))
            unit++;
        if (unit == ARRAY_COUNT(units) || name.n == 0 || (iso && after_t != (unit >= UNIT_HOURS))) return false;
        parts[units[unit].part] += (__int128)number * units[unit].size;
    }
    return true;
}

/* What follows the P of "P0001-02-03T04:05:06". */
static bool parse_fields(struct bytes text, __int128 *parts)
{
    static const char separators[] = {0, '-', 0, '-', 't', ':', ':'};
    for (size_t unit = 0; unit < sizeof separators; unit++) {
        int64_t number;
        if (unit == UNIT_WEEKS) continue;
        if ((unit > 0 && !take(&text, separators[unit])) || !take_number(&text, 9999, &number)) return false;
        parts[units[unit].part] += (__int128)number * units[unit].size;
    }
    return text.n == 0;
}

static bool parse_duration(struct arena *arena, struct bytes text, struct bytes *out)
{
    __int128 parts[3] = {0};
    int64_t sign = take(&text, '-') ? -1 : 1;
    bool iso = take(&text, 'p');
    if (text.n == 0) return false;
    if (!(iso && memchr(text.p, ':', text.n) != NULL ? parse_fields(text, parts) : parse_units(text, iso, parts)))
        return false;
    if (parts[MONTHS] > INT32_MAX || parts[DAYS] > INT32_MAX || parts[NANOSECONDS] > INT64_MAX) return false;
    *out = cql_of_duration(arena, (struct cql_duration){sign * (int64_t)parts[MONTHS], sign * (int64_t)parts[DAYS],
                                                        sign * (int64_t)parts[NANOSECONDS]});
    return true;
}

static void put_duration(struct bytes value, struct buf *out)
{
    struct cql_duration duration;
    if (!cql_duration_read(value, &duration)) return;
    int64_t parts[] = {duration.months, duration.days, duration.nanoseconds};
    int64_t any_bits = duration.months | duration.days | duration.nanoseconds;
    if (any_bits <= 0) buf_put_text(out, any_bits < 0 ? "-" : "0s");
    for (size_t unit = 0; unit < ARRAY_COUNT(units); unit++) {
        int64_t number = parts[units[unit].part] / units[unit].size;
        if (unit == UNIT_WEEKS || number == 0) continue;
        buf_printf(out, "%" PRId64 "%s", number < 0 ? -number : number, units[unit].name);
        parts[units[unit].part] %= units[unit].size;
    }
}

/* ---- all types ---- */

static bool parse_integral(const struct cql_type *type, struct bytes text, int64_t *out)
{
    switch (type->kind) {
    case CQL_TIMESTAMP: return parse_timestamp(text, out);
    case CQL_DATE: return parse_date(text, out);
    case CQL_TIME: return parse_integer(text, out) || (take_time(&text, true, out) && text.n == 0);
    case CQL_BOOLEAN: *out = bytes_equal_nocase(text, "true"); return *out != 0 || bytes_equal_nocase(text, "false");
    default: break;
    }
    int64_t max = INT64_MAX >> (64 - 8 * type->width);
    return parse_integer(text, out) && *out <= max && *out >= -max - 1;
}

static bool parse(struct sql_context *context, const struct cql_type *type, struct bytes text, struct bytes *out)
{
    struct value value;
    int64_t number;
    switch (type->kind) {
    case CQL_VARINT:
    case CQL_DECIMAL: return parse_big_number(context->arena, type->kind == CQL_DECIMAL, text, out);
    case CQL_FLOAT:
    case CQL_DOUBLE: return parse_real(context->arena, text, type->width, out);
    case CQL_DURATION: return parse_duration(context->arena, text, out);
    case CQL_BLOB:
        if (!take(&text, '0') || !take(&text, 'x') || !hex_decode(context, text, &value)) return false;
        *out = value_view(value);
        return true;
    case CQL_UUID:
    case CQL_TIMEUUID:
        if (text.n != 36 || !uuid_parse_text(context, text, &value)) return false;
        *out = value_view(value);
        return true;
    case CQL_INET: {
        if (memchr(text.p, '/', text.n) != NULL || !inet_parse(context, TYPE_INET, text, &value)) return false;
        struct inet inet = inet_of(value);
        *out = cql_copy(context->arena, bytes_of(inet.address, inet.size));
        return true;
    }
    default:
        if (!parse_integral(type, text, &number)) return false;
        *out = cql_of_integer(context->arena, number, type->width);
        return true;
    }
}

bool cql_from_text(struct sql_context *context, const struct cql_type *type, struct bytes text, struct bytes *out)
{
    *out = text.n != 0 ? text : BYTES_LIT("");
    if (cql_is_string(type) || text.n == 0 || parse(context, type, text, out))
        return cql_check(context, type, *out, out);
    if (type->kind == CQL_DATE)
        return cql_invalid(context->error, "Unable to coerce '%.*s' to a formatted date, or to days as an unsigned int",
                           SHOWN(text));
    return cql_invalid(context->error, "Unable to make %s from '%.*s'", type->name, SHOWN(text));
}

void cql_put_text(const struct cql_type *type, struct bytes value, struct buf *out)
{
    if (type->kind == CQL_BLOB) buf_put_text(out, "0x");
    if (value.n == 0 || (type->width != 0 && value.n != type->width)) return;
    int64_t number = type->width != 0 ? cql_integer(value) : 0;
    struct inet inet = {.size = value.n == 4 ? 4 : 16, .bits = value.n == 4 ? 32 : 128};
    switch (type->kind) {
    case CQL_ASCII:
    case CQL_TEXT: buf_put_bytes(out, value); break;
    case CQL_BLOB: hex_encode(value, out); break;
    case CQL_BOOLEAN: buf_put_text(out, number != 0 ? "true" : "false"); break;
    case CQL_FLOAT:
    case CQL_DOUBLE: put_real(value, out); break;
    case CQL_UUID:
    case CQL_TIMEUUID: uuid_format(value_bytes(value), out); break;
    case CQL_DURATION: put_duration(value, out); break;
    case CQL_DATE: put_date((uint32_t)number - CQL_DATE_EPOCH, out); break;
    case CQL_TIME: put_time(number / SECOND_NS, number % SECOND_NS, 9, out); break;
    case CQL_DECIMAL:
        if (value.n > 4) put_decimal(value, out);
        break;
    case CQL_INET:
        memcpy(inet.address, value.p, MIN(value.n, sizeof inet.address));
        inet_format(inet, false, out);
        break;
    case CQL_TIMESTAMP:
        put_date(floor_divide(number, DAY_MS), out);
        buf_put_u8(out, ' ');
        put_time(floor_modulo(number, DAY_MS) / 1000, floor_modulo(number, 1000), 3, out);
        buf_put_u8(out, 'Z');
        break;
    default: cql_put_digits(value, out); break;
    }
}
