/* time_text.c - the seconds of an archive as users read and write them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <time.h>

#include "backup/backup.h"

const char *backup_time_text(uint64_t second, char out[BACKUP_NAME_BYTES])
{
    time_t seconds = (time_t)second;
    struct tm parts;
    if (gmtime_r(&seconds, &parts) == NULL || strftime(out, BACKUP_NAME_BYTES, "%Y-%m-%dT%H:%M:%SZ", &parts) == 0)
        snprintf(out, BACKUP_NAME_BYTES, "?");
    return out;
}

/* Takes so many digits, and then one of the characters in `ends`, if that is not NULL. */
static bool take_digits(const char **text, int count, const char *ends, int *out)
{
    for (*out = 0; count-- != 0; ++*text) {
        if (**text < '0' || **text > '9') return false;
        *out = *out * 10 + (**text - '0');
    }
    return ends == NULL || (**text != 0 && strchr(ends, *(*text)++) != NULL);
}

static bool parse_zone(const char *text, int *out_seconds)
{
    int sign = *text == '-' ? -1 : 1, hours = 0, minutes = 0;
    if (strcmp(text, "Z") == 0 || strcmp(text, " UTC") == 0) return true;
    if (*text != '+' && *text != '-') return false;
    text++;
    if (!take_digits(&text, 2, NULL, &hours)) return false;
    if (*text != 0) text += *text == ':';
    if ((*text != 0 || text[-1] == ':') && !take_digits(&text, 2, NULL, &minutes)) return false;
    *out_seconds = sign * (hours * 3600 + minutes * 60);
    return *text == 0 && hours < 24 && minutes < 60;
}

bool backup_time_parse(const char *text, uint64_t *out_second)
{
    struct tm given = {0};
    int zone_seconds = 0;
    *out_second = 0;
    if (strcmp(text, "latest") == 0) return true;
    if (!take_digits(&text, 4, "-", &given.tm_year) || !take_digits(&text, 2, "-", &given.tm_mon) ||
        !take_digits(&text, 2, "T ", &given.tm_mday) || !take_digits(&text, 2, ":", &given.tm_hour) ||
        !take_digits(&text, 2, ":", &given.tm_min) || !take_digits(&text, 2, NULL, &given.tm_sec) ||
        !parse_zone(text, &zone_seconds) || given.tm_year < 1971 || given.tm_year > 4000)
        return false;
    given.tm_year -= 1900;
    given.tm_mon -= 1;
    struct tm normal = given;
    *out_second = (uint64_t)(timegm(&normal) - zone_seconds);
    return normal.tm_mon == given.tm_mon && normal.tm_mday == given.tm_mday && normal.tm_hour == given.tm_hour &&
           normal.tm_min == given.tm_min;
}
