/* pg_replication_command.c - parses the commands of a replication connection.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/pg/pg_replication_command.h"

#include <strings.h>

#include "sql/catalog/replication/slots.h"

#define SPACE " \t\r\n\f"
#define WORD  "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_$/"

enum { COMMAND_BYTES_MAX = 1 << 16 };

struct parser {
    const char *at;
    struct arena *arena;
    struct sql_error *err;
};

static bool syntax_error(struct parser *p)
{
    return sql_fail(p->err, "42601", "syntax error in a replication command");
}

static bool take_sign(struct parser *p, char sign)
{
    p->at += strspn(p->at, SPACE);
    bool found = *p->at == sign;
    p->at += found;
    return found;
}

static bool take_keyword(struct parser *p, const char *keyword)
{
    p->at += strspn(p->at, SPACE);
    size_t length = strspn(p->at, WORD);
    bool found = length == strlen(keyword) && strncasecmp(p->at, keyword, length) == 0;
    if (found) p->at += length;
    return found;
}

/* A word in lower case, or what stands between double quotes or the other quotes given. NULL if there is none. */
static const char *take_text(struct parser *p, char other_quote)
{
    const char *at = p->at + strspn(p->at, SPACE);
    char *text = arena_zalloc(p->arena, strlen(at) + 1), quote = *at;
    size_t length = 0;
    if (quote == '"' || quote == other_quote) {
        for (at++; *at != quote || *++at == quote; at++) {
            if (*at == 0) return NULL;
            text[length++] = *at;
        }
    } else {
        for (size_t end = strspn(at, WORD); length < end; at++)
            text[length++] = (char)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at);
        if (length == 0) return NULL;
    }
    p->at = at;
    return text;
}

static bool take_name(struct parser *p, const char **out)
{
    return (*out = take_text(p, '"')) != NULL || syntax_error(p);
}

static bool take_options(struct parser *p, struct replication_command *out)
{
    if (!take_sign(p, '(')) return true;
    do {
        if (out->option_count == REPLICATION_OPTIONS_MAX) return sql_fail(p->err, "54000", "too many options");
        struct pgoutput_option *option = &out->options[out->option_count++];
        if (!take_name(p, &option->name)) return false;
        option->value = take_text(p, '\'');
    } while (take_sign(p, ','));
    return take_sign(p, ')') || syntax_error(p);
}

static bool take_logical(struct parser *p)
{
    return take_keyword(p, "LOGICAL") || sql_unsupported(p->err, "physical replication");
}

/* TWO_PHASE changes nothing, as no transaction can be prepared. */
static bool parse_create(struct parser *p, struct replication_command *out)
{
    static const char *const snapshots[] = {
        [SNAPSHOT_EXPORT] = "export", [SNAPSHOT_USE] = "use", [SNAPSHOT_NOTHING] = "nothing"};
    if (!take_name(p, &out->slot)) return false;
    out->temporary = take_keyword(p, "TEMPORARY");
    if (!take_logical(p) || !take_name(p, &out->plugin) || !take_options(p, out)) return false;
    for (bool more = out->option_count == 0; more;) {
        if (take_keyword(p, "EXPORT_SNAPSHOT")) out->snapshot = SNAPSHOT_EXPORT;
        else if (take_keyword(p, "USE_SNAPSHOT")) out->snapshot = SNAPSHOT_USE;
        else if (take_keyword(p, "NOEXPORT_SNAPSHOT")) out->snapshot = SNAPSHOT_NOTHING;
        else more = take_keyword(p, "TWO_PHASE");
    }
    for (const struct pgoutput_option *option = out->options; option < out->options + out->option_count; option++) {
        if (strcmp(option->name, "two_phase") == 0) continue;
        size_t kind = strcmp(option->name, "snapshot") == 0 && option->value != NULL ? 0 : ARRAY_COUNT(snapshots);
        while (kind < ARRAY_COUNT(snapshots) && strcmp(option->value, snapshots[kind]) != 0) kind++;
        if (kind == ARRAY_COUNT(snapshots))
            return sql_fail(p->err, "22023", "invalid option \"%.63s\" of CREATE_REPLICATION_SLOT", option->name);
        out->snapshot = (enum slot_snapshot)kind;
    }
    return true;
}

static bool parse_start(struct parser *p, struct replication_command *out)
{
    const char *lsn;
    if (!take_keyword(p, "SLOT")) return sql_unsupported(p->err, "physical replication");
    return take_name(p, &out->slot) && take_logical(p) && take_name(p, &lsn) &&
           (lsn_parse(bytes_str(lsn), &out->start_lsn) || syntax_error(p)) && take_options(p, out);
}

bool replication_command_parse(const char *text, struct arena *arena, struct replication_command *out,
                               struct sql_error *err)
{
    struct parser p = {text, arena, err};
    *out = (struct replication_command){.verb = take_keyword(&p, "IDENTIFY_SYSTEM")           ? REPLICATION_IDENTIFY
                                                : take_keyword(&p, "CREATE_REPLICATION_SLOT") ? REPLICATION_CREATE_SLOT
                                                : take_keyword(&p, "DROP_REPLICATION_SLOT")   ? REPLICATION_DROP_SLOT
                                                : take_keyword(&p, "START_REPLICATION")       ? REPLICATION_START
                                                                                              : REPLICATION_SQL};
    if (out->verb == REPLICATION_SQL)
        return !(take_keyword(&p, "BASE_BACKUP") || take_keyword(&p, "TIMELINE_HISTORY") ||
                 take_keyword(&p, "READ_REPLICATION_SLOT")) ||
               sql_unsupported(err, "physical replication");
    if (strlen(text) > COMMAND_BYTES_MAX) return sql_fail(err, "54000", "the replication command is too long");
    if (!sql_check_utf8(bytes_str(text), err)) return false;
    if (out->verb == REPLICATION_CREATE_SLOT && !parse_create(&p, out)) return false;
    if (out->verb == REPLICATION_START && !parse_start(&p, out)) return false;
    if (out->verb == REPLICATION_DROP_SLOT) {
        if (!take_name(&p, &out->slot)) return false;
        out->waits = take_keyword(&p, "WAIT");
    }
    take_sign(&p, ';');
    return p.at[strspn(p.at, SPACE)] == 0 || syntax_error(&p);
}
