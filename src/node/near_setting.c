/* near_setting.c - see near_setting.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Names are compared by their letters and digits alone. A variable is a near miss of a setting if
 *   - it is *misspelt*: it has the same letters in any order, or differs in one letter, or in two of a long name; or
 *   - it is *renamed*, and the setting is not given: it adds, drops or changes a last word such as FILE or DIR, or it speaks of
 *     encryption or of a key file. A script may well keep a value in CAIRN_DATA_DIR, and pass that to --data. */
#include "node/near_setting.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#define PREFIX "CAIRN_"
enum { NAME_BYTES = 64, LONG_NAME_LETTERS = 10 };

static void copy_letters(const char *name, char out[NAME_BYTES])
{
    size_t length = 0;
    for (; *name != 0 && length < NAME_BYTES - 1; name++)
        if (isalnum((unsigned char)*name)) out[length++] = (char)tolower((unsigned char)*name);
    out[length] = 0;
}

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) > strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

static void drop_path_word(char *letters)
{
    static const char *const words[] = {"filepath", "filename", "file", "path", "directory", "dir", "folder"};
    for (size_t i = 0; i < ARRAY_COUNT(words); i++) {
        if (!ends_with(letters, words[i])) continue;
        letters[strlen(letters) - strlen(words[i])] = 0;
        return;
    }
}

static bool has_same_letters(const char *a, const char *b)
{
    int surplus[UINT8_MAX + 1] = {0};
    if (strlen(a) != strlen(b)) return false;
    for (const char *c = a; *c != 0; c++) surplus[(uint8_t)*c]++;
    for (const char *c = b; *c != 0; c++)
        if (surplus[(uint8_t)*c]-- == 0) return false;
    return true;
}

/* Whether so many insertions, deletions and replacements turn one into the other. */
static bool is_within_edits(const char *a, const char *b, unsigned edits)
{
    while (*a != 0 && *a == *b) a++, b++;
    if (*a == 0 || *b == 0) return strlen(a) + strlen(b) <= edits;
    return edits != 0 && (is_within_edits(a + 1, b, edits - 1) || is_within_edits(a, b + 1, edits - 1) ||
                          is_within_edits(a + 1, b + 1, edits - 1));
}

static bool is_misspelt(const char *name, const struct setting *row)
{
    char given[NAME_BYTES], own[NAME_BYTES];
    copy_letters(name, given);
    copy_letters(row->name, own);
    return has_same_letters(given, own) || is_within_edits(given, own, strlen(own) >= LONG_NAME_LETTERS ? 2 : 1);
}

static bool is_renamed(const char *name, const struct setting *row)
{
    char given[NAME_BYTES], own[NAME_BYTES];
    copy_letters(name, given);
    copy_letters(row->name, own);
    if (row->offset == offsetof(struct settings, encryption_key_file))
        return strstr(given, "encrypt") != NULL || strcmp(given, "keyfile") == 0;
    /* Without its last word, password-dir is another thing: CAIRN_PASSWORD is the commands' own. */
    if (strchr(row->name, '-') != strrchr(row->name, '-')) drop_path_word(own);
    drop_path_word(given);
    return strcmp(given, own) == 0;
}

/* Kubernetes and Docker make such names of any service's. */
static bool is_service_link(const char *variable)
{
    return strstr(variable, "_SERVICE_") != NULL || strstr(variable, "_PORT_") != NULL || ends_with(variable, "_PORT");
}

static void copy_variable_name(const struct setting *row, char out[NAME_BYTES])
{
    snprintf(out, NAME_BYTES, PREFIX "%s", row->name);
    for (char *c = out; *c != 0; c++) *c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
}

/* NULL: the variable is a setting's, or is far from all. */
static const struct setting *find_meant(const struct settings *s, const char *variable)
{
    const struct setting *row, *misspelt = NULL, *renamed = NULL;
    const char *name = variable + strlen(PREFIX);
    char own[NAME_BYTES];
    for (size_t at = 0; setting_each(&at, &row);) {
        copy_variable_name(row, own);
        if (strcmp(own, variable) == 0) return NULL;
        if (is_misspelt(name, row)) misspelt = row;
        if (!s->node.is_given[setting_index(row)] && is_renamed(name, row)) renamed = row;
    }
    return misspelt != NULL ? misspelt : renamed;
}

enum status settings_refuse_near_misses(const struct settings *s, char *const *environment, struct error *err)
{
    char variable[NAME_BYTES], own[NAME_BYTES];
    for (; *environment != NULL; environment++) {
        snprintf(variable, sizeof variable, "%.*s", (int)strcspn(*environment, "="), *environment);
        if (strncasecmp(variable, PREFIX, strlen(PREFIX)) != 0 || is_service_link(variable)) continue;
        const struct setting *meant = find_meant(s, variable);
        if (meant == NULL) continue;
        copy_variable_name(meant, own);
        return error_set(err, ST_INVALID, "%s: there is no such setting. Did you mean %s? If not, unset it", variable,
                         own);
    }
    return ST_OK;
}
