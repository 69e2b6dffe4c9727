/* datetime_template.c - splits a template into its keywords and other text.
 * SPDX-License-Identifier: Apache-2.0 */
#include <strings.h>

#include "scalar/func/datetime/datetime_template_internal.h"
#include "scalar/value/scalar.h"

/* A keyword comes before those that are its beginning. */
static const struct keyword keywords[] = {{"Y,YYY", YEAR, YEAR_WITH_COMMA},
                                          {"YYYY", YEAR, 4},
                                          {"YYY", YEAR, 3},
                                          {"YY", YEAR, 2},
                                          {"Y", YEAR, 1},
                                          {"IYYY", ISO_YEAR, 4},
                                          {"IYY", ISO_YEAR, 3},
                                          {"IY", ISO_YEAR, 2},
                                          {"IDDD", ISO_DAY_OF_YEAR, 3},
                                          {"ID", ISO_WEEKDAY, 1},
                                          {"IW", ISO_WEEK, 2},
                                          {"I", ISO_YEAR, 1},
                                          {"CC", CENTURY, 2},
                                          {"Q", QUARTER, 1},
                                          {"MONTH", MONTH_NAME, 9},
                                          {"MON", MONTH_NAME, 3},
                                          {"MM", MONTH, 2},
                                          {"MI", MINUTE, 2},
                                          {"MS", FRACTION, 3},
                                          {"US", FRACTION, 6},
                                          {"DAY", WEEKDAY_NAME, 9},
                                          {"DY", WEEKDAY_NAME, 3},
                                          {"DDD", DAY_OF_YEAR, 3},
                                          {"DD", DAY, 2},
                                          {"D", WEEKDAY, 1},
                                          {"WW", WEEK, 2},
                                          {"W", WEEK_OF_MONTH, 1},
                                          {"J", JULIAN_DAY, 0},
                                          {"HH24", HOUR, 2},
                                          {"HH12", HOUR12, 2},
                                          {"HH", HOUR12, 2},
                                          {"SSSSS", SECOND_OF_DAY, 0},
                                          {"SSSS", SECOND_OF_DAY, 0},
                                          {"SS", SECOND, 2},
                                          {"FF1", FRACTION, 1},
                                          {"FF2", FRACTION, 2},
                                          {"FF3", FRACTION, 3},
                                          {"FF4", FRACTION, 4},
                                          {"FF5", FRACTION, 5},
                                          {"FF6", FRACTION, 6},
                                          {"RM", ROMAN_MONTH, 4},
                                          {"AM", MERIDIEM, 2},
                                          {"PM", MERIDIEM, 2},
                                          {"A.M.", MERIDIEM, 4},
                                          {"P.M.", MERIDIEM, 4},
                                          {"AD", ERA, 2},
                                          {"BC", ERA, 2},
                                          {"A.D.", ERA, 4},
                                          {"B.C.", ERA, 4},
                                          {"TZH", ZONE_HOURS, 2},
                                          {"TZM", ZONE_MINUTES, 2},
                                          {"TZ", ZONE_NAME, 0},
                                          {"OF", ZONE_OFFSET, 0}};

const char *const roman_months[12] = {"I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"};
const char *const meridiems[2][2] = {{"AM", "PM"}, {"A.M.", "P.M."}}, *const eras[2][2] = {{"AD", "BC"},
                                                                                           {"A.D.", "B.C."}};

static bool is_spelled(const char *at, const struct keyword *keyword)
{
    size_t length = strlen(keyword->text);
    if (strncasecmp(at, keyword->text, length) != 0) return false;
    bool upper = true, rest_lower = true;
    for (size_t i = 0; i < length; i++) {
        upper &= at[i] == keyword->text[i];
        rest_lower &= i == 0 || (uint8_t)at[i] == ascii_lower((uint8_t)at[i]);
    }
    return upper || (rest_lower &&
                     (at[0] != keyword->text[0] || keyword->field == MONTH_NAME || keyword->field == WEEKDAY_NAME));
}

static bool is_modifier(const char *at)
{
    static const char *const modifiers[] = {"FM", "fm", "TM", "tm", "FX", "fx"};
    for (size_t i = 0; i < sizeof modifiers / sizeof *modifiers; i++)
        if (at[0] == modifiers[i][0] && at[1] == modifiers[i][1]) return true;
    return false;
}

bool template_next(struct template *template, struct token *out)
{
    *out = (struct token){0};
    for (;; template->at++) {
        if (*template->at == '"') template->quoted = !template->quoted;
        else if (template->quoted || !is_modifier(template->at)) break;
        else if (ascii_upper((uint8_t) * ++template->at) == 'M') out->unpadded = true;
        else template->after_fx = true;
    }
    out->quoted = template->quoted;
    out->after_fx = template->after_fx;
    if (template->at[0] == '\\' && template->at[1] != '\0' && (template->quoted || template->at[1] == '"'))
        template->at++;
    out->spelling = template->at;
    for (size_t i = 0; i < sizeof keywords / sizeof *keywords && !template->quoted; i++) {
        if (keywords[i].text[0] != (char)ascii_upper((uint8_t) * template->at) ||
            !is_spelled(template->at, &keywords[i]))
            continue;
        out->keyword = &keywords[i];
        template->at += strlen(keywords[i].text);
        if (strncmp(template->at, "TH", 2) == 0 || strncmp(template->at, "th", 2) == 0) out->ordinal = *template->at;
        template->at += out->ordinal != 0 ? 2 : 0;
        return true;
    }
    if (*template->at == '\0') return false;
    template->at++;
    return true;
}
