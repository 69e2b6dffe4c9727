/* number_format.c - to_char for numbers, and to_number, in the locale C.
 * SPDX-License-Identifier: Apache-2.0 */
#include <float.h>
#include <strings.h>

#include "base/status.h"
#include "scalar/func/func_internal.h"
#include "scalar/value/numeric.h"

enum token {
    DIGIT,
    ZERO,
    POINT,
    COMMA,
    ANCHORED_SIGN,
    MINUS,
    PLUS,
    SIGN,
    BRACKETS,
    CURRENCY,
    ORDINAL,
    FILL_MODE,
    NOTHING, /* PostgreSQL knows these letters, and prints nothing for them */
    ROMAN,
    EXPONENT,
    SHIFT,
    LITERAL,
    END
};

struct template
{
    const char *at;
    bool quoted;
    const char *spelling; /* of the last token */
};

static enum token next_token(struct template *template)
{
    static const struct {
        const char *text;
        enum token token;
    } keywords[] = {{"9", DIGIT},     {"0", ZERO},     {".", POINT},         {"D", POINT},      {",", COMMA},
                    {"G", COMMA},     {"SG", SIGN},    {"S", ANCHORED_SIGN}, {"MI", MINUS},     {"PL", PLUS},
                    {"PR", BRACKETS}, {"L", CURRENCY}, {"TH", ORDINAL},      {"FM", FILL_MODE}, {"B", NOTHING},
                    {"C", NOTHING},   {"RN", ROMAN},   {"EEEE", EXPONENT},   {"V", SHIFT}};
    for (; *template->at == '"'; template->at++) template->quoted = !template->quoted;
    template->spelling = template->at;
    if (*template->at == '\0') return END;
    if (*template->at == '\\' && template->at[1] != '\0' && (template->quoted || template->at[1] == '"')) {
        template->spelling = template->at + 1;
        template->at += 2;
        return LITERAL;
    }
    for (size_t i = 0; i < sizeof keywords / sizeof *keywords && !template->quoted; i++) {
        size_t length = strlen(keywords[i].text);
        if (strncasecmp(template->at, keywords[i].text, length) != 0) continue;
        template->at += length;
        return keywords[i].token;
    }
    template->at++;
    return LITERAL;
}

struct layout {
    int whole_digits, decimals;
    int first_zero, last_zero; /* places among the digits, from 1; 0 if the template has no 0 */
    int shift;                 /* how many of the whole digits follow V */
    bool has[END];
    bool sign_after; /* S follows the digits */
};

/* What is wrong with a token after those that the layout has; or NULL. */
static const char *misplacement(const bool *has, enum token token)
{
    bool signs = has[MINUS] || has[PLUS] || has[SIGN];
    if (token == LITERAL) return NULL;
    if (has[EXPONENT]) return "\"EEEE\" must be the last pattern used";
    if ((token == DIGIT || token == ZERO) && has[BRACKETS]) return "digits must be ahead of \"PR\"";
    if (token == POINT && has[POINT]) return "multiple decimal points";
    if ((token == POINT && has[SHIFT]) || (token == SHIFT && has[POINT]))
        return "cannot use \"V\" and decimal point together";
    if (token == ANCHORED_SIGN && (has[ANCHORED_SIGN] || signs || has[BRACKETS]))
        return "cannot use \"S\" with another sign";
    if ((token == MINUS || token == PLUS || token == SIGN) && has[ANCHORED_SIGN])
        return "cannot use \"S\" with another sign";
    if (token == BRACKETS && (has[ANCHORED_SIGN] || signs)) return "cannot use \"PR\" with another sign";
    if (token == EXPONENT &&
        (has[ANCHORED_SIGN] || signs || has[BRACKETS] || has[FILL_MODE] || has[ROMAN] || has[SHIFT]))
        return "\"EEEE\" is incompatible with other formats";
    return NULL;
}

static bool read_layout(struct call *call, struct template template, struct layout *out)
{
    *out = (struct layout){0};
    for (enum token token; (token = next_token(&template)) != END; out->has[token] = true) {
        const char *problem = misplacement(out->has, token);
        if (problem != NULL) return sql_fail(call->context->error, "42601", "%s", problem);
        if (token == ANCHORED_SIGN) out->sign_after = out->whole_digits + out->decimals > 0;
        if (token != DIGIT && token != ZERO) continue;
        ++*(out->has[POINT] ? &out->decimals : &out->whole_digits);
        out->shift += out->has[SHIFT];
        if (token == ZERO) out->last_zero = out->whole_digits + out->decimals;
        if (out->first_zero == 0) out->first_zero = out->last_zero;
    }
    return true;
}

struct printer {
    struct layout layout;
    struct value number;
    int first, last;  /* the powers of the digits to show */
    int finest;       /* the power of the last digit that the type has room for */
    int power;        /* of the next digit */
    const char *word; /* in place of the digits of NaN or an infinity */
    bool negative, overflow, started;
    struct buf text;
};

static void put_blank(struct printer *printer)
{
    if (!printer->layout.has[FILL_MODE]) buf_put_u8(&printer->text, ' ');
}

/* The sign stands right before the first digit, unless the template places it. */
static void start_number(struct printer *printer)
{
    const bool *has = printer->layout.has;
    if (printer->started) return;
    printer->started = true;
    if (has[MINUS] || has[SIGN] || printer->layout.sign_after) return;
    if (printer->negative) buf_put_u8(&printer->text, has[BRACKETS] ? '<' : '-');
    else if (has[ANCHORED_SIGN]) buf_put_u8(&printer->text, '+');
    else put_blank(printer);
}

static void put_digit(struct printer *printer)
{
    int power = printer->power--;
    if (power < printer->finest) return;
    if (power > printer->first && !printer->overflow) {
        put_blank(printer);
        return;
    }
    start_number(printer);
    if (printer->overflow) buf_put_u8(&printer->text, '#');
    else if (printer->word != NULL) buf_put_u8(&printer->text, (uint8_t)printer->word[printer->first - power]);
    else if (power >= printer->last) buf_put_u8(&printer->text, (uint8_t)('0' + numeric_digit(printer->number, power)));
}

static void put_repeated(struct buf *text, char c, int count)
{
    for (int i = 0; i < count; i++) buf_put_u8(text, (uint8_t)c);
}

static void put_roman(struct printer *printer, bool upper)
{
    enum { WIDTH = 15 };
    /* Each digit in terms of its one (0), five (1) and ten (2). */
    static const char *const forms[] = {"", "0", "00", "000", "01", "1", "10", "100", "1000", "02"};
    const char *letters = upper ? "IVXLCDM" : "ivxlcdm";
    char roman[WIDTH + 1] = {0}, *next = roman;
    int64_t number;
    if (!numeric_is_finite(printer->number) || !numeric_as_int64(printer->number, &number) || number < 1 ||
        number > 3999) {
        put_repeated(&printer->text, '#', WIDTH);
        return;
    }
    for (int power = 3; power >= 0; power--)
        for (const char *form = forms[numeric_digit(printer->number, power)]; *form != '\0'; form++)
            *next++ = letters[2 * power + *form - '0'];
    buf_printf(&printer->text, "%*s", printer->layout.has[FILL_MODE] ? 0 : WIDTH, roman);
}

static void put_token(struct printer *printer, enum token token, const char *spelling)
{
    struct buf *text = &printer->text;
    bool negative = printer->negative;
    char mark = 0;
    switch (token) {
    case DIGIT:
    case ZERO: put_digit(printer); return;
    case ROMAN: put_roman(printer, *spelling == 'R'); return;
    case POINT:
        start_number(printer);
        if (printer->finest == 0 && !printer->overflow && printer->layout.whole_digits != 0) return;
        mark = '.';
        break;
    case COMMA: mark = printer->started ? ',' : 0; break;
    case ANCHORED_SIGN:
        if (!printer->layout.sign_after) return;
        mark = negative ? '-' : '+';
        break;
    case SIGN: mark = negative ? '-' : '+'; break;
    case MINUS: mark = negative ? '-' : 0; break;
    case PLUS: mark = negative ? 0 : '+'; break;
    case BRACKETS: mark = negative ? '>' : 0; break;
    case CURRENCY: mark = ' '; break;
    case LITERAL: mark = *spelling; break;
    case ORDINAL:
        if (!negative && !printer->overflow && printer->word == NULL && !printer->layout.has[POINT])
            buf_put_text(text,
                         ordinal_suffix(numeric_digit(printer->number, 1) * 10 + numeric_digit(printer->number, 0),
                                        *spelling == 'T'));
        return;
    default: return;
    }
    if (mark != 0) buf_put_u8(text, (uint8_t)mark);
    else put_blank(printer);
}

/* With EEEE, the template gives only the number of decimals. */
static bool to_scientific(struct call *call, struct value argument, struct printer *printer, struct value *out)
{
    struct sql_context *context = call->context;
    struct buf *text = &printer->text;
    struct value number = printer->number;
    int decimals = MIN(printer->layout.decimals, (int)NUMERIC_QUOTIENT_SCALE_MAX);
    uint32_t type = call->argument_types[0];
    bool ok = true;
    if (!numeric_is_finite(number)) {
        buf_put_u8(text, ' ');
        put_repeated(text, '#', printer->layout.whole_digits);
        buf_put_u8(text, '.');
        put_repeated(text, '#', decimals + 4);
    } else if (type_is_float(type) || type == TYPE_INT4) {
        buf_printf(text, "% .*e", decimals, type == TYPE_INT4 ? (double)argument.i : argument.f);
    } else {
        int power = numeric_sign(number) != 0 ? numeric_first_power(number) : 0;
        ok = decimals - power >= number.scale ||
             numeric_round(context, number, decimals - power, ROUND_NEAREST, &number);
        buf_put_u8(text, numeric_sign(number) < 0 ? '-' : ' ');
        for (int at = ok && numeric_sign(number) != 0 ? numeric_first_power(number) : 0; ok && at >= power - decimals;
             at--) {
            if (at == power - 1) buf_put_u8(text, '.');
            buf_put_u8(text, (uint8_t)('0' + numeric_digit(number, at)));
        }
        buf_printf(text, "e%+03d", power);
    }
    return value_from_buf(context, ok, text, out);
}

static void show_word(struct printer *printer, uint32_t type)
{
    printer->word = numeric_is_nan(printer->number) ? "NaN" : "Infinity";
    int length = (int)strlen(printer->word), spare = (type == TYPE_FLOAT4 ? FLT_DIG : DBL_DIG) - length;
    printer->first = length - 1;
    printer->overflow = printer->first > printer->power;
    if (!printer->overflow) printer->finest = 0;
    else if (type_is_float(type)) printer->finest = MAX(printer->finest, MIN(-spare, 0));
}

static bool to_char(struct call *call, const struct value *args, struct value *out)
{
    struct template template = {.at = arena_string(call->context->arena, value_view(args[1]))};
    struct printer printer = {0};
    const struct layout *layout = &printer.layout;
    uint32_t type = call->argument_types[0];
    if (!read_layout(call, template, &printer.layout) ||
        !value_cast(call->context, type, TYPE_NUMERIC, -1, CAST_EXPLICIT, args[0], &printer.number))
        return false;
    if (layout->has[EXPONENT]) return to_scientific(call, args[0], &printer, out);
    if (layout->shift != 0 && numeric_is_finite(printer.number) &&
        !numeric_shift(call->context, printer.number, layout->shift, &printer.number))
        return false;
    printer.finest = layout->has[ROMAN] ? 0 : -layout->decimals;
    if (type_is_float(type) && numeric_is_finite(printer.number)) {
        int first = numeric_sign(printer.number) != 0 ? numeric_first_power(printer.number) : 0;
        int finest = (first > 0 ? first : 0) + 1 - (type == TYPE_FLOAT4 ? FLT_DIG : DBL_DIG);
        if (finest > printer.finest) printer.finest = finest < 0 ? finest : 0;
    }
    if (!numeric_round(call->context, printer.number, -printer.finest, ROUND_NEAREST, &printer.number)) return false;
    bool finite = numeric_is_finite(printer.number), zero = numeric_sign(printer.number) == 0 || !finite;
    printer.negative = numeric_sign(printer.number) < 0;
    printer.power = layout->whole_digits - 1;
    printer.first = zero || numeric_first_power(printer.number) < 0 ? -1 : numeric_first_power(printer.number);
    printer.overflow = !finite || printer.first > printer.power;
    printer.last = -layout->decimals;
    if (layout->has[FILL_MODE]) {
        int last_needed = zero || numeric_last_power(printer.number) > 0 ? 0 : numeric_last_power(printer.number),
            last_zero = layout->whole_digits - layout->last_zero;
        printer.last = last_zero < last_needed ? last_zero : last_needed;
    }
    if (layout->first_zero != 0 && layout->whole_digits - layout->first_zero > printer.first)
        printer.first = layout->whole_digits - layout->first_zero;
    if (printer.first < 0 && printer.last == 0) printer.first = 0; /* something must be shown */
    if (!finite) show_word(&printer, type);
    for (enum token token; (token = next_token(&template)) != END;) put_token(&printer, token, template.spelling);
    return value_from_buf(call->context, true, &printer.text, out);
}

static bool to_number(struct call *call, const struct value *args, struct value *out)
{
    struct template template = {.at = arena_string(call->context->arena, value_view(args[1]))};
    const char *at = arena_string(call->context->arena, value_view(args[0]));
    struct layout layout;
    if (args[1].n == 0) return give(out, value_null());
    if (!read_layout(call, template, &layout)) return false;
    if (layout.has[ROMAN] || layout.has[EXPONENT])
        return sql_unsupported(call->context->error, "RN or EEEE in to_number");
    if (layout.whole_digits + layout.decimals == 0)
        return fail_input_syntax(call->context, TYPE_NUMERIC, value_view(args[0]));
    char *digits = arena_zalloc(call->context->arena, args[0].n + 1), *next = digits;
    bool negative = false, in_decimals = false;
    int decimals = 0;
    for (enum token token; *at != '\0' && (token = next_token(&template)) != END;) {
        bool numeral = token == DIGIT || token == ZERO || token == POINT;
        if (numeral && *at == ' ') at++;
        if (numeral && next == digits && (*at == '-' || *at == '+' || *at == '<')) negative = *at++ != '+';
        if (*at == '\0' || token == FILL_MODE || token == NOTHING || token == SHIFT ||
            (!numeral && token != LITERAL && (ascii_is_digit(*at) || *at == '.')))
            continue;
        if (*at == '-') negative = true;
        if (numeral && *at == '.' && layout.has[POINT] && !in_decimals) {
            in_decimals = true;
            *next++ = '.';
        } else if (numeral && ascii_is_digit(*at) && (!in_decimals || decimals++ < layout.decimals)) {
            *next++ = *at;
        }
        at++;
    }
    if (!numeric_parse(call->context, bytes_str(digits), out)) return false;
    struct value factor;
    if (layout.shift != 0 && (!numeric_shift(call->context, value_int(1), -layout.shift, &factor) ||
                              !numeric_round(call->context, factor, MAX(layout.shift, 16), ROUND_NEAREST, &factor) ||
                              !numeric_multiply(call->context, *out, factor, out)))
        return false;
    return !negative || give(out, numeric_negate(call->context->arena, *out));
}

const struct function number_format_functions[] = {
    SQL_FUNCTION("to_char", to_char, TYPE_TEXT, (TYPE_INT4, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_char", to_char, TYPE_TEXT, (TYPE_INT8, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_char", to_char, TYPE_TEXT, (TYPE_NUMERIC, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_char", to_char, TYPE_TEXT, (TYPE_FLOAT4, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_char", to_char, TYPE_TEXT, (TYPE_FLOAT8, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_number", to_number, TYPE_NUMERIC, (TYPE_TEXT, TYPE_TEXT), .flags = FUNCTION_STABLE),
    {0},
};
