/* extension_control.c - what an extension's control file and the names of its scripts say.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/extensions/extension_control.h"
#include "base/status.h"

#include <ctype.h>
#include <strings.h>

#define BLANKS " \t\r"

/* ---- control files: lines of NAME [=] VALUE, and comments after # ---- */

static char unescaped(char c) { return (char)(c == 'n' ? '\n' : c == 't' ? '\t' : c == 'r' ? '\r' : c); }

/* Moves past a word or a quoted string. NULL if there is neither. */
static char *read_value(const char **at, struct arena *arena)
{
    const char *p = *at;
    if (*p != '\'') {
        *at += strcspn(p, BLANKS "\n#'=");
        return *at != p ? arena_printf(arena, "%.*s", (int)(*at - p), p) : NULL;
    }
    char *value = arena_zalloc(arena, strcspn(p, "\n")), *end = value;
    for (p++; *p != '\'' || p[1] == '\''; p++) {
        bool is_escaped = *p == '\\' || *p == '\'';
        p += is_escaped;
        if (*p == 0 || *p == '\n') return NULL;
        *end++ = (char)(is_escaped ? unescaped(*p) : *p);
    }
    *at = p + 1;
    return value;
}

static bool set_flag(const char *name, const char *value, bool *out, struct sql_error *err)
{
    static const char *const words[] = {"false", "true", "f", "t", "off", "on", "no", "yes", "n", "y", "0", "1"};
    for (size_t i = 0; i < ARRAY_COUNT(words); i++) {
        *out = i % 2 == 1;
        if (strcasecmp(value, words[i]) == 0) return true;
    }
    return sql_fail(err, "22023", "parameter \"%s\" requires a Boolean value", name);
}

static bool set_required(struct extension_control *control, char *list, struct sql_error *err)
{
    char *rest = NULL;
    control->required_count = 0;
    for (char *name = strtok_r(list, BLANKS ",", &rest); name != NULL; name = strtok_r(NULL, BLANKS ",", &rest)) {
        if (control->required_count == EXTENSION_REQUIRES_MAX)
            return sql_fail(err, "54000", "an extension can require at most %d others", EXTENSION_REQUIRES_MAX);
        bool is_quoted = *name == '"';
        name += is_quoted;
        if (is_quoted) name[strcspn(name, "\"")] = 0;
        for (char *c = name; !is_quoted && *c != 0; c++) *c = (char)tolower((unsigned char)*c);
        control->required[control->required_count++] = name;
    }
    return true;
}

static bool set_parameter(struct extension_control *control, const char *name, char *value, const char *file,
                          struct sql_error *err)
{
    if (strcmp(name, "relocatable") == 0) return set_flag(name, value, &control->relocatable, err);
    if (strcmp(name, "superuser") == 0) return set_flag(name, value, &control->superuser, err);
    if (strcmp(name, "trusted") == 0) return set_flag(name, value, &control->trusted, err);
    if (strcmp(name, "requires") == 0) return set_required(control, value, err);
    if (strcmp(name, "encoding") == 0 && (strcasecmp(value, "utf8") == 0 || strcasecmp(value, "utf-8") == 0))
        return true;
    if (strcmp(name, "default_version") == 0) control->default_version = value;
    else if (strcmp(name, "comment") == 0) control->comment = value;
    else if (strcmp(name, "schema") == 0) control->schema = value;
    else if (strcmp(name, "module_pathname") == 0) control->module_pathname = value;
    else if (strcmp(name, "encoding") == 0 || strcmp(name, "directory") == 0) control->unsupported = name;
    else return sql_fail(err, "42601", "unrecognized parameter \"%s\" in file \"%s\"", name, file);
    return true;
}

bool extension_control_parse(const char *text, const char *file, struct arena *arena, struct extension_control *control,
                             struct sql_error *err)
{
    for (int line = 1; *text != 0; line++) {
        text += strspn(text, BLANKS);
        if (strchr("#\n", *text) == NULL) {
            const char *name = read_value(&text, arena);
            text += strspn(text, BLANKS);
            text += *text == '=';
            text += strspn(text, BLANKS);
            char *value = read_value(&text, arena);
            text += strspn(text, BLANKS);
            if (name == NULL || value == NULL || strchr("#\n", *text) == NULL)
                return sql_fail(err, "42601", "syntax error in file \"%s\" line %d", file, line);
            if (!set_parameter(control, name, value, file, err)) return false;
        }
        text += strcspn(text, "\n");
        text += *text != 0;
    }
    if (control->schema != NULL && (*control->schema == 0 || strlen(control->schema) > SQL_NAME_MAX))
        return sql_fail(err, "42602", "invalid schema name in file \"%s\"", file);
    return !control->relocatable || control->schema == NULL ||
           sql_fail(err, "42601", "parameter \"schema\" cannot be specified when \"relocatable\" is true");
}

/* ---- scripts ---- */

bool extension_script_parse(const char *extension, const char *file, struct arena *arena, struct extension_script *out)
{
    size_t start = strlen(extension) + 2, length = strlen(file);
    if (length <= start + 4 || strncmp(file, extension, start - 2) != 0 || strncmp(file + start - 2, "--", 2) != 0 ||
        strcmp(file + length - 4, ".sql") != 0)
        return false;
    char *versions = arena_printf(arena, "%.*s", (int)(length - 4 - start), file + start),
         *dashes = strstr(versions, "--");
    if (dashes != NULL) *dashes = 0;
    *out = (struct extension_script){file, dashes != NULL ? versions : "", dashes != NULL ? dashes + 2 : versions};
    return *versions != 0 && *out->to != 0 && strstr(out->to, "--") == NULL;
}

/* A search by breadth, backwards from the goal. As in PostgreSQL, the highest version to install wins a tie. */
struct script_list extension_script_path(struct script_list all, const char *from, const char *to, struct arena *arena)
{
    size_t *queue = ARENA_ARRAY(arena, size_t, all.count), *next = ARENA_ARRAY(arena, size_t, all.count);
    size_t *length = ARENA_ARRAY(arena, size_t, all.count), queued = 0, best = SIZE_MAX;
    for (size_t i = 0; i < all.count; i++)
        if (strcmp(all.items[i].to, to) == 0) length[queue[queued++] = i] = 1;
    for (size_t done = 0; done < queued && (best == SIZE_MAX || length[queue[done]] == length[best]); done++) {
        size_t at = queue[done];
        if (strcmp(all.items[at].from, from) == 0 &&
            (best == SIZE_MAX || strcmp(all.items[at].to, all.items[best].to) > 0))
            best = at;
        for (size_t i = 0; i < all.count; i++) {
            if (length[i] != 0 || strcmp(all.items[i].to, all.items[at].from) != 0) continue;
            length[queue[queued++] = i] = length[at] + 1;
            next[i] = at;
        }
    }
    if (best == SIZE_MAX) return (struct script_list){0};
    struct script_list path = {ARENA_ARRAY(arena, struct extension_script, length[best]), length[best]};
    for (size_t i = 0; i < path.count; i++, best = next[best]) path.items[i] = all.items[best];
    return path;
}
