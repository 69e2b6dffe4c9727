/* view_rules_ddl.c - see view_rules_ddl.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/views/view_rules_ddl.h"

#include "scalar/value/scalar.h"
#include "sql/continuous/state/view_defaults.h"

/* Takes the next item off a list with commas. Those within double quotes don't count. */
static struct bytes take_item(const char **list)
{
    const char *start = *list, *end = start;
    for (bool is_quoted = false; *end != 0 && (is_quoted || *end != ','); end++) is_quoted ^= *end == '"';
    *list = *end != 0 ? end + 1 : NULL;
    return text_trim(bytes_of(start, (size_t)(end - start)));
}

static bool read_lookups(struct ddl *ddl, const char *list, struct view_rules *rules)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    context.txn = ddl->txn;
    for (rules->lookup_count = 0; list != NULL;) {
        struct bytes name = take_item(&list);
        struct value oid;
        if (!value_from_text(&context, TYPE_REGCLASS, -1, name, &oid)) return false;
        const struct relation *table = schema_object(&ddl->txn->names, (uint32_t)oid.i);
        if (table == NULL || table->kind != OBJECT_TABLE)
            return sql_fail(ddl->err, "42809", "\"%.*s\" in the option lookup is not a table", (int)name.n,
                            (const char *)name.p);
        if (rules->lookup_count == VIEW_LOOKUPS_MAX)
            return sql_fail(ddl->err, "54000", "the option lookup can name at most %d tables", VIEW_LOOKUPS_MAX);
        rules->lookup_oids[rules->lookup_count++] = table->oid;
    }
    return true;
}

static bool read_choice(struct ddl *ddl, const char *option, const char *text, const char *first, const char *second,
                        bool *out_is_second)
{
    *out_is_second = strcmp(text, second) == 0;
    return *out_is_second || strcmp(text, first) == 0 ||
           sql_fail(ddl->err, "22023", "%s must be %s or %s", option, first, second);
}

bool view_rules_has_option(const char *name)
{
    return strcmp(name, "lookup") == 0 || strcmp(name, "emit") == 0 || strcmp(name, "store_rows") == 0 ||
           strcmp(name, "topic_format") == 0 || strcmp(name, "lost_input") == 0;
}

/* pg_class shows this option, and so a dump has it. */
static bool refuse_lost_input(struct ddl *ddl, const char *source)
{
    sql_error_set(ddl->err, "55000",
                  "the view would get other rows than it had when it was dumped, because its input is lost: %.200s",
                  source);
    return sql_hint(
        ddl->err,
        "Restore it from a backup. To build it from what its sources still hold, remove the option lost_input.");
}

bool view_rules_read_option(struct ddl *ddl, const PgQuery__DefElem *option, struct view_request *request)
{
    struct view_rules *rules = &request->options.rules;
    const char *name = option->defname, *text = option->arg != NULL ? option_text(option, ddl->arena) : NULL;
    if (strcmp(name, "store_rows") == 0) {
        bool stores_rows = true;
        bool ok = option_bool(option, ddl->arena, &stores_rows, ddl->err);
        rules->discards_rows = !stores_rows;
        return ok;
    }
    if (text == NULL) return sql_fail(ddl->err, "42601", "%s requires a value", name);
    if (strcmp(name, "lost_input") == 0) return refuse_lost_input(ddl, text);
    if (strcmp(name, "lookup") == 0) return read_lookups(ddl, text, rules);
    if (strcmp(name, "emit") == 0) return read_choice(ddl, name, text, "updates", "final", &rules->emits_final);
    return read_choice(ddl, name, text, "changes", "upsert", &request->has_upserts);
}

bool view_rules_check(struct ddl *ddl, const struct view_request *request)
{
    const struct view_rules *rules = &request->options.rules;
    const struct view_sinks *sinks = &request->options.sinks;
    if (rules->discards_rows && sinks->topic == NULL && sinks->files == NULL)
        return sql_fail(ddl->err, "22023", "store_rows = off needs the option topic or files");
    return !request->has_upserts || request->key_column != NULL ||
           sql_fail(ddl->err, "22023", "topic_format = 'upsert' needs the option topic_key");
}

/* As for a single key, a name is taken as it is written. Double quotes are needed only around commas, quotes and outer spaces. */
static const char *unquoted(struct arena *arena, struct bytes name)
{
    char *out = arena_zalloc(arena, name.n + 1);
    if (name.n < 2 || name.p[0] != '"' || name.p[name.n - 1] != '"') return arena_string(arena, name);
    for (size_t from = 1, to = 0; from < name.n - 1; from += 1 + (name.p[from] == '"')) out[to++] = (char)name.p[from];
    return out;
}

bool view_rules_set_upsert_keys(struct ddl *ddl, struct relation *view, const char *names)
{
    struct view_rules *rules = &view->continuous.rules;
    for (rules->upsert_key_count = 0; names != NULL;) {
        const char *name = unquoted(ddl->arena, take_item(&names));
        int position = relation_find_column(view, name);
        if (position < 0) return sql_fail(ddl->err, "42703", "column \"%s\" does not exist", name);
        if (rules->upsert_key_count == VIEW_UPSERT_KEYS_MAX)
            return sql_fail(ddl->err, "54000", "topic_key can name at most %d columns", VIEW_UPSERT_KEYS_MAX);
        rules->upsert_keys[rules->upsert_key_count++] = view->columns[position].number;
    }
    return true;
}

void view_rules_note_warnings(struct relation *view, PgQuery__Node *const *options, size_t count, bool resets,
                              struct arena *arena)
{
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *option = options[i]->def_elem;
        unsigned bit = strcmp(option->defname, "on_lost_input") == 0  ? VIEW_WARNS_OF_LOSS
                       : strcmp(option->defname, "when_stopped") == 0 ? VIEW_WARNS_WHEN_STOPPED
                                                                      : 0;
        view->view_options &= ~bit;
        if (bit != 0 && !resets && strcmp(option_text(option, arena), "warn") == 0) view->view_options |= bit;
    }
}
