/* extension_script.c - installs and updates the extensions that are made of SQL files.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A script runs inside the statement, with the rights of its user. ddl_store makes each new object a member meanwhile. */
#include "scalar/func/extension.h"
#include "scalar/func/support.h"
#include "scalar/func/writers.h"
#include "sql/catalog/extensions/cron_extension.h"
#include "sql/catalog/extensions/extension_files.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/rights/owners.h"

enum { REQUIRED_DEPTH_MAX = 32 };

struct installer {
    struct ddl *ddl;
    const struct extension_request *request;
    struct extension_files files;
    struct extension_control control; /* of the version at hand */
    struct script_list path;
};

/* ---- a script ---- */

static bool skip_word(const char **at, const char *word)
{
    bool is_there = **at == *word && strncmp(*at, word, strlen(word)) == 0;
    if (is_there) *at += strlen(word);
    return is_there;
}

/* The name may land inside a string or a function's body, which it must not be able to end. */
static bool put_name(struct installer *in, const char *name, const char *what, struct buf *out)
{
    const char *quotes = "\"$'\\";
    sql_quote_identifier(bytes_str(name), out);
    return strpbrk(name, quotes) == NULL ||
           sql_fail(in->ddl->err, "22P02", "invalid character in extension \"%s\" %s: must not contain any of \"%s\"",
                    in->request->name, what, quotes);
}

static bool substitute(struct installer *in, const char *text, const char *schema, struct buf *out)
{
    struct ddl *ddl = in->ddl;
    bool ok = true;
    size_t polled = 0;
    for (const char *at = text; ok && *at != 0;) {
        if ((at == text || at[-1] == '\n') && skip_word(&at, "\\echo")) at += strcspn(at, "\n");
        else if (!in->control.relocatable && skip_word(&at, "@extschema@")) ok = put_name(in, schema, "schema", out);
        else if (skip_word(&at, "@extowner@")) ok = put_name(in, sql_txn_user(ddl->txn), "owner", out);
        else if (in->control.module_pathname != NULL && skip_word(&at, "MODULE_PATHNAME"))
            buf_put_text(out, in->control.module_pathname);
        else buf_put_u8(out, (uint8_t)*at++);
        if (out->n - polled < (64 << 10)) continue;
        polled = out->n;
        ok = ok && sql_txn_poll(ddl->txn, ddl->err) && arena_check(ddl->arena, out->n, ddl->err);
    }
    return ok;
}

/* Its own schema, those of the extensions that it requires, and the temporary one last, so that it can hide nothing. */
static const char *search_path_of(struct ddl *ddl, const struct relation *extension)
{
    struct buf path = {0};
    for (size_t i = 0; i < extension->depends_on_count; i++) {
        uint32_t schema = extension_schema_oid(i == 0 ? extension : ddl_object(ddl, extension->depends_on[i]));
        if (i > 0 && schema == OID_NAMESPACE_CATALOG) continue;
        sql_quote_identifier(bytes_str(schema_namespace_name(&ddl->txn->names, schema)), &path);
        buf_put_text(&path, ", ");
    }
    buf_put_text(&path, "pg_temp");
    const char *text = arena_string(ddl->arena, buf_view(&path));
    buf_deinit(&path);
    return text;
}

static bool run_script(struct installer *in, const struct relation *extension, const char *text)
{
    struct sql_txn *txn = in->ddl->txn;
    struct sql_error *err = in->ddl->err;
    struct sql_settings *settings = txn->settings;
    size_t undo_count = settings->undo_count;
    struct buf statements = {0};
    txn->creating_extension = extension->oid;
    bool ok = substitute(in, text, extension_schema(&txn->names, extension->name), &statements) &&
              sql_settings_set(settings, "search_path", search_path_of(in->ddl, extension), SETTING_LOCAL, err) &&
              sql_settings_set(settings, "check_function_bodies", "off", SETTING_LOCAL, err) &&
              (!settings->notices ||
               sql_settings_set(settings, "client_min_messages", "warning", SETTING_LOCAL, err)) &&
              (statements.n == 0 || txn->engine->callbacks->run_script(txn, buf_view(&statements), err));
    txn->creating_extension = 0;
    sql_settings_roll_back(settings, undo_count);
    buf_deinit(&statements);
    return ok;
}

/* ---- a version ---- */

static bool install_required(struct installer *in, const char *name)
{
    const struct extension_request *request = in->request;
    struct sql_error *err = in->ddl->err;
    if (!request->cascade) {
        sql_error_set(err, "42704", "required extension \"%s\" is not installed", name);
        return sql_hint(err, "Use CREATE EXTENSION ... CASCADE to install required extensions too.");
    }
    int depth = 0;
    for (const struct extension_request *user = request; user != NULL; user = user->required_by, depth++)
        if (strcmp(user->name, name) == 0)
            return sql_fail(err, "42P19", "cyclic dependency detected between extensions \"%s\" and \"%s\"", name,
                            request->name);
    if (depth == REQUIRED_DEPTH_MAX) return sql_fail(err, "54001", "the chain of required extensions is too long");
    sql_txn_notice(in->ddl->txn, "NOTICE", "00000", "installing required extension \"%s\"", name);
    return install_extension(in->ddl, &(struct extension_request){name, request->schema, NULL, true, request});
}

/* Reads the version's control files, and sees to it that what they ask for is so. */
static bool prepare_version(struct installer *in, const char *version)
{
    struct ddl *ddl = in->ddl;
    const struct extension_control *control = &in->control;
    if (!extension_files_control(&in->files, in->request->name, version, &in->control)) return false;
    if (control->superuser && !control->trusted && !ddl_check_administrator(ddl)) {
        sql_error_set(ddl->err, "42501", "permission denied to create extension \"%s\"", in->request->name);
        return sql_hint(ddl->err, "Only an administrator of the database may create or update this extension.");
    }
    for (size_t i = 0; i < control->required_count; i++) {
        const char *name = control->required[i];
        if ((!extension_is_installed(ddl, name) && !install_required(in, name)) || !ddl_lock_extension(ddl, name))
            return false;
    }
    return true;
}

/* Whether `extension` is the other one, or requires it through any chain. */
static bool leads_to(struct ddl *ddl, const struct relation *extension, uint32_t other_oid)
{
    for (size_t i = 1; i < extension->depends_on_count; i++)
        if (leads_to(ddl, ddl_object(ddl, extension->depends_on[i]), other_oid)) return true;
    return extension->oid == other_oid;
}

static bool run_path(struct installer *in, uint32_t oid)
{
    struct ddl *ddl = in->ddl;
    for (size_t step = 0; step < in->path.count; step++) {
        const struct extension_script *script = &in->path.items[step];
        struct relation *object = prepare_version(in, script->to) ? ddl_edit(ddl, oid) : NULL;
        if (object == NULL) return false;
        object->sql_extension->version = object_text(object, script->to);
        object->sql_extension->is_relocatable = in->control.relocatable;
        object->depends_on_count = 1;
        for (size_t i = 0; i < in->control.required_count; i++) {
            const struct relation *required = schema_find_extension(&ddl->txn->names, in->control.required[i]);
            if (required == NULL) continue; /* plpgsql */
            if (leads_to(ddl, required, oid))
                return sql_fail(ddl->err, "42P19", "extension \"%s\" would require itself", object->name);
            uint32_t *added = OBJECT_APPEND(object, object->depends_on, object->depends_on_count);
            *added = required->oid;
        }
        const char *text;
        if (!ddl_store(ddl, object)) return false;
        if (extension_files_read(&in->files, script, &text) && run_script(in, object, text)) continue;
        sql_error_context(ddl->err, "extension script file \"%s\"", script->file);
        return false;
    }
    return true;
}

/* The path is empty if `from` is the version that was asked for. */
static bool find_path(struct installer *in, const char *from)
{
    struct ddl *ddl = in->ddl;
    const char *name = in->request->name;
    struct script_list scripts;
    in->files = (struct extension_files){ddl->txn, ddl->arena, ddl->err};
    if (!extension_files_list(&in->files) || !extension_files_control(&in->files, name, NULL, &in->control) ||
        !extension_files_scripts(&in->files, name, &scripts))
        return false;
    if (in->control.unsupported != NULL)
        return sql_fail(ddl->err, "0A000", "the parameter \"%s\" of extension \"%s\" is not supported",
                        in->control.unsupported, name);
    const char *to = in->request->version != NULL ? in->request->version : in->control.default_version;
    if (to == NULL || *to == 0) return sql_fail(ddl->err, "22023", "version to install must be specified");
    if (strcmp(from, to) == 0) return true;
    in->path = extension_script_path(scripts, from, to, ddl->arena);
    if (in->path.count > 0) return true;
    if (*from == 0)
        return sql_fail(ddl->err, "22023",
                        "extension \"%s\" has no installation script nor update path for version \"%s\"", name, to);
    return sql_fail(ddl->err, "22023", "extension \"%s\" has no update path from version \"%s\" to version \"%s\"",
                    name, from, to);
}

/* ---- statements ---- */

static bool choose_schema(struct installer *in, const char **out)
{
    const char *fixed = in->control.schema, *asked = in->request->schema;
    *out = fixed != NULL ? fixed : asked;
    if (strcmp(in->request->name, CRON_EXTENSION) == 0) return true; /* its members lie in a schema of their own */
    if (strcmp(*out, "pg_catalog") == 0)
        return sql_unsupported(in->ddl->err, "an extension of SQL files in pg_catalog");
    if (fixed == NULL) return true;
    if (*asked != 0 && strcmp(asked, fixed) != 0 && !in->request->cascade)
        return sql_fail(in->ddl->err, "0A000", "extension \"%s\" must be installed in schema \"%s\"", in->request->name,
                        fixed);
    return schema_find_namespace(&in->ddl->txn->names, fixed) != 0 ||
           create_schema(in->ddl, &(PgQuery__CreateSchemaStmt){.schemaname = (char *)fixed});
}

bool install_sql_extension(struct ddl *ddl, const struct extension_request *request)
{
    struct installer in = {ddl, request};
    const char *schema;
    if (!find_path(&in, "")) return false;
    ASSERT(in.path.count > 0);
    if (!ddl_check_in_database(ddl, MAY_CREATE) || !prepare_version(&in, in.path.items[0].to) ||
        !choose_schema(&in, &schema))
        return false;
    struct relation *object = ddl_new(ddl, OBJECT_EXTENSION, OID_NAMESPACE_EXTENSIONS, request->name);
    if (object == NULL) return false;
    object->comment = object_text(object, in.control.comment);
    object->sql_extension = ARENA_NEW(object_arena(object), struct sql_extension);
    return extension_store_in(ddl, object, schema) && run_path(&in, object->oid);
}

bool install_with_script(struct ddl *ddl, const struct extension_request *request, const struct extension *built_in)
{
    struct installer in = {ddl, request};
    const char *schema, *required = built_in->required;
    if (!choose_schema(&in, &schema) ||
        (required != NULL && !extension_is_installed(ddl, required) && !install_required(&in, required)) ||
        !ddl_lock_extension(ddl, required))
        return false;
    struct relation *object = ddl_new(ddl, OBJECT_EXTENSION, OID_NAMESPACE_EXTENSIONS, request->name);
    if (object == NULL) return false;
    object->comment = object_text(object, built_in->comment);
    object->depends_on = ARENA_ARRAY(object_arena(object), uint32_t, 2);
    object->depends_on_count = 1; /* its schema */
    if (required != NULL)
        object->depends_on[object->depends_on_count++] = schema_find_extension(&ddl->txn->names, required)->oid;
    return extension_store_in(ddl, object, schema) && run_script(&in, object, built_in->script);
}

bool update_sql_extension(struct ddl *ddl, const struct relation *extension, const char *version, bool *out_changed)
{
    struct installer in = {ddl, &(struct extension_request){extension->name, "", version}};
    if (!catalog_lock(ddl->txn, extension, DATA_EXCLUSIVE, ddl->err) ||
        !find_path(&in, extension->sql_extension->version))
        return false;
    *out_changed = in.path.count > 0;
    return run_path(&in, extension->oid);
}

/* ---- functions ---- */

static bool mark_dumped(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    const struct relation *table = schema_object(&txn->names, (uint32_t)args[0].i);
    if (txn->creating_extension == 0)
        return sql_fail(
            err, "0A000",
            "pg_extension_config_dump() can only be called from an SQL script executed by CREATE EXTENSION");
    if (table == NULL || !object_is_relation(table))
        return sql_fail(err, "42P01", "OID %u does not refer to a table", (uint32_t)args[0].i);
    if (table->extension_oid != txn->creating_extension)
        return sql_fail(err, "55000", "table \"%s\" is not a member of the extension being created", table->name);
    struct relation *object = object_copy(extension_of(&txn->names, table));
    struct sql_extension *extension = object->sql_extension;
    for (size_t i = extension->dumped_count; i-- > 0;)
        if (extension->dumped[i].oid == table->oid) OBJECT_REMOVE(extension->dumped, extension->dumped_count, i);
    struct dumped_table *added = OBJECT_APPEND(object, extension->dumped, extension->dumped_count);
    *added = (struct dumped_table){table->oid, arena_string(object_arena(object), value_view(args[1]))};
    bool ok = catalog_store(txn, object, err);
    object_unref(object);
    return ok && give(out, value_string(""));
}

struct versions {
    struct script_list scripts;
    const char *names[2 * EXTENSION_SCRIPTS_MAX];
    size_t count;
};

static void add_version(struct versions *versions, const char *name)
{
    for (size_t i = 0; i < versions->count; i++)
        if (strcmp(versions->names[i], name) == 0) return;
    if (*name != 0) versions->names[versions->count++] = name;
}

static bool list_versions(struct call *call, struct value extension, struct versions *out)
{
    struct extension_files files = {call->context->txn, call->state_arena, call->context->error};
    struct extension_control control;
    const char *name = arena_string(files.arena, value_view(extension));
    if (extension_named(name) != NULL || strcmp(name, "plpgsql") == 0) return true;
    if (!extension_files_list(&files) || !extension_files_control(&files, name, NULL, &control) ||
        !extension_files_scripts(&files, name, &out->scripts))
        return false;
    for (size_t i = 0; i < out->scripts.count; i++) {
        add_version(out, out->scripts.items[i].from);
        add_version(out, out->scripts.items[i].to);
    }
    return true;
}

static bool next_update_path(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if (state->data == NULL &&
        !list_versions(call, args[0], state->data = ARENA_NEW(call->state_arena, struct versions)))
        return false;
    const struct versions *versions = state->data;
    size_t pair = (size_t)state->position++, count = versions->count;
    state->done = count < 2 || pair == count * (count - 1);
    if (state->done) return true;
    size_t source = pair / (count - 1), target = pair % (count - 1);
    const char *from = versions->names[source], *to = versions->names[target + (target >= source)], *text = from;
    struct script_list path = extension_script_path(versions->scripts, from, to, call->context->arena);
    for (size_t i = 0; i < path.count; i++) text = arena_printf(call->context->arena, "%s--%s", text, path.items[i].to);
    row[0] = value_string(from);
    row[1] = value_string(to);
    row[2] = path.count > 0 ? value_string(text) : value_null();
    return sql_keep_going(call->context);
}

static const struct function_column path_columns[] = {
    {"source", TYPE_TEXT}, {"target", TYPE_TEXT}, {"path", TYPE_TEXT}, {0}};

const struct function extension_script_functions[] = {
    SQL_FUNCTION("pg_extension_config_dump", mark_dumped, TYPE_VOID, (TYPE_REGCLASS, TYPE_TEXT),
                 .flags = FUNCTION_VOLATILE | FUNCTION_SESSION | FUNCTION_WRITES),
    {"pg_extension_update_paths",
     FUNCTION_SET,
     FUNCTION_STABLE | FUNCTION_SESSION,
     TYPE_RECORD,
     {TYPE_NAME},
     .next = next_update_path,
     .columns = path_columns},
    {0},
};
