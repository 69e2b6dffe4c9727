/* token_users.c - see token_users.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/token_users.h"

#include <stdio.h>

#include "data/access/project.h"

#include "data/access/token.h"

/* A text, cut at its first `*`. */
struct pattern {
    struct bytes before, after;
    bool has_star;
};

struct mapping {
    struct pattern subject, user;
};

static bool is_blank(uint8_t c) { return c == ' ' || c == '\t' || c == '\r'; }

static struct bytes trim(struct bytes text)
{
    while (text.n != 0 && is_blank(text.p[0])) text = bytes_of(text.p + 1, text.n - 1);
    while (text.n != 0 && is_blank(text.p[text.n - 1])) text.n--;
    return text;
}

static struct pattern cut(struct bytes text, uint8_t separator)
{
    const uint8_t *at = text.n != 0 ? memchr(text.p, separator, text.n) : NULL;
    if (at == NULL) return (struct pattern){text, BYTES_LIT("")};
    size_t before = (size_t)(at - text.p);
    return (struct pattern){bytes_of(text.p, before), bytes_of(at + 1, text.n - before - 1), true};
}

/* Takes a line off the text. Returns false if it is empty or a comment. */
static bool take_mapping(struct bytes *text, struct mapping *out)
{
    struct pattern lines = cut(*text, '\n');
    struct bytes line = trim(lines.before);
    *text = lines.after;
    if (line.n == 0 || line.p[0] == '#') return false;
    size_t user_at = line.n;
    while (user_at != 0 && !is_blank(line.p[user_at - 1])) user_at--;
    out->subject = cut(trim(bytes_of(line.p, user_at)), '*');
    out->user = cut(bytes_of(line.p + user_at, line.n - user_at), '*');
    return true;
}

static bool is_login_name(char *user)
{
    char *mark = strchr(user, PROJECT_MARK);
    if (mark != NULL) *mark = 0;
    return is_role_name(user) && (mark == NULL || project_check_name(mark + 1, NULL) == ST_OK);
}

static bool write_user(struct pattern user, struct bytes matched, char out[FULL_ROLE_NAME_MAX + 1])
{
    if (!user.has_star) matched = BYTES_LIT("");
    /* Only the file may say that a user is in a project. */
    if (matched.n != 0 && memchr(matched.p, PROJECT_MARK, matched.n) != NULL) return false;
    if (user.before.n + matched.n + user.after.n > FULL_ROLE_NAME_MAX) return false;
    snprintf(out, FULL_ROLE_NAME_MAX + 1, "%.*s%.*s%.*s", (int)user.before.n, (const char *)user.before.p,
             (int)matched.n, (const char *)matched.p, (int)user.after.n, (const char *)user.after.p);
    return strcspn(out, (const char[]){PROJECT_MARK, 0}) <= ROLE_NAME_MAX;
}

/* NULL if there is nothing wrong. */
static const char *fault_of(const struct mapping *mapping)
{
    char user[FULL_ROLE_NAME_MAX + 1];
    struct pattern subject = mapping->subject;
    if (subject.before.n == 0 && !subject.has_star) return "it needs a subject and a user";
    if (subject.before.n + subject.after.n > TOKEN_SUBJECT_BYTES_MAX) return "its subject is too long";
    if (cut(subject.after, '*').has_star) return "its subject has more than one *";
    if (mapping->user.has_star && !subject.has_star) return "its user has a *, and its subject has none";
    if (!write_user(mapping->user, BYTES_LIT("x"), user) || !is_login_name(user))
        return "its last word can't be the name of a user";
    return NULL;
}

enum status token_users_check(struct bytes text, struct error *err)
{
    struct mapping mapping;
    if (text.n != 0 && memchr(text.p, 0, text.n) != NULL) return error_set(err, ST_INVALID, "it is not a text file");
    for (unsigned line = 1; text.n != 0; line++) {
        if (line > TOKEN_USERS_LINES_MAX)
            return error_set(err, ST_INVALID, "it has more than %d lines", TOKEN_USERS_LINES_MAX);
        const char *fault = take_mapping(&text, &mapping) ? fault_of(&mapping) : NULL;
        if (fault != NULL) return error_set(err, ST_INVALID, "line %u: %s", line, fault);
    }
    return ST_OK;
}

static bool matches(struct pattern pattern, struct bytes subject, struct bytes *out_matched)
{
    *out_matched = BYTES_LIT("");
    if (!pattern.has_star) return bytes_equal(pattern.before, subject);
    if (subject.n <= pattern.before.n + pattern.after.n) return false;
    *out_matched = bytes_of(subject.p + pattern.before.n, subject.n - pattern.before.n - pattern.after.n);
    return bytes_equal(pattern.before, bytes_of(subject.p, pattern.before.n)) &&
           bytes_equal(pattern.after, bytes_of(out_matched->p + out_matched->n, pattern.after.n));
}

bool token_users_find(struct bytes text, struct bytes subject, char out_user[FULL_ROLE_NAME_MAX + 1])
{
    struct mapping mapping;
    struct bytes matched;
    while (text.n != 0)
        if (take_mapping(&text, &mapping) && matches(mapping.subject, subject, &matched))
            return write_user(mapping.user, matched, out_user);
    return false;
}
