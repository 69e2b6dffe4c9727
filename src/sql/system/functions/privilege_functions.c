/* privilege_functions.c - has_table_privilege and its relatives, pg_has_role, and the functions on aclitem.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A question is [user,] object, [column,] privileges. The user and the object are each given by name or by oid. An unknown
 * name is an error, and an unknown oid gives NULL. */
#include <stdio.h>
#include <strings.h>

#include "data/access/draft.h"
#include "data/access/prefix_grants.h"
#include "scalar/func/support.h"
#include "sql/bind/names/qualified.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/settings/setting_rights.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/catalogs/routine_catalogs.h"
#include "sql/system/system_internal.h"

enum subject {
    OF_TABLE = 1,
    OF_SEQUENCE = 2,
    OF_COLUMN = 4,
    OF_ANY_COLUMN = 8,
    OF_DATABASE = 16,
    OF_SCHEMA = 32,
    OF_FUNCTION = 64,
    OF_TYPE = 128,
    OF_LANGUAGE = 256,
    OF_TABLESPACE = 512,
    OF_SERVER = 1024,
    OF_ROLE = 2048,
    OF_SETTING = 4096
};
enum { OF_COLUMNS = OF_TABLE | OF_COLUMN | OF_ANY_COLUMN };

static const struct {
    const char *word;
    unsigned subjects, privilege;
} words[] = {{"select", OF_COLUMNS | OF_SEQUENCE, MAY_READ},
             {"insert", OF_COLUMNS, MAY_INSERT},
             {"update", OF_COLUMNS | OF_SEQUENCE, MAY_UPDATE},
             {"references", OF_COLUMNS, MAY_REFERENCE},
             {"delete", OF_TABLE, MAY_DELETE},
             {"truncate", OF_TABLE, MAY_TRUNCATE},
             {"trigger", OF_TABLE, MAY_TRIGGER},
             {"maintain", OF_TABLE, MAY_MAINTAIN | MAY_OWN},
             {"usage", OF_SEQUENCE, MAY_INSERT},
             {"usage", OF_SCHEMA | OF_TYPE | OF_LANGUAGE | OF_SERVER | OF_ROLE, MAY_CONNECT},
             {"set", OF_SETTING, MAY_UPDATE},
             {"alter system", OF_SETTING, MAY_ADMINISTER},
             {"member", OF_ROLE, MAY_READ},
             {"execute", OF_FUNCTION, MAY_CONNECT},
             {"connect", OF_DATABASE, MAY_CONNECT},
             {"create", OF_DATABASE | OF_SCHEMA | OF_TABLESPACE, MAY_CREATE},
             {"temp", OF_DATABASE, MAY_CREATE_TEMPORARY},
             {"temporary", OF_DATABASE, MAY_CREATE_TEMPORARY}};

struct question {
    struct sql_context *context;
    enum subject subject;
    const char *user;
    struct value object;
    bool by_oid, unknown;
    bool may_use; /* of OF_SCHEMA and OF_SETTING */
    struct access_object target;
    unsigned granted;               /* beside the grants on the target */
    const char *role;               /* of OF_ROLE */
    const struct relation *routine; /* if the object is one */
};

static const char *text_of(const struct question *question, struct value value)
{
    return arena_string(question->context->arena, value_view(value));
}

static bool fail_unknown(struct question *question, const char *sqlstate, const char *kind)
{
    question->unknown = true;
    return question->by_oid || sql_fail(question->context->error, sqlstate, "%s \"%s\" does not exist", kind,
                                        text_of(question, question->object));
}

static bool find_relation(struct question *question, const struct value *column, uint32_t column_type)
{
    struct sql_context *context = question->context;
    uint32_t oid = question->by_oid ? (uint32_t)question->object.i : 0;
    if (!question->by_oid && !system_object_oid(context, TYPE_REGCLASS, value_view(question->object), &oid))
        return false;
    const struct relation *relation = schema_object(&context->txn->names, oid);
    if (relation == NULL) schema_index(&context->txn->names, oid, &relation);
    if (relation == NULL || !object_has_columns(relation)) return fail_unknown(question, "42P01", "relation");
    const struct relation *form = newer_form_of(relation, context->txn->settings);
    if (form != NULL) relation = form;
    if (question->subject == OF_SEQUENCE && relation->kind != OBJECT_SEQUENCE)
        return sql_fail(context->error, "42809", "\"%s\" is not a sequence", relation->name);
    question->target = privileges_object(context->txn, relation);
    if (relation->oid < OID_FIRST_USER && relation->namespace_oid != OID_NAMESPACE_CAIRN) question->granted = MAY_READ;
    int number = question->subject == OF_ANY_COLUMN ? ANY_COLUMN : 0;
    if (question->subject == OF_COLUMN) {
        int position = column_type == TYPE_INT2 ? relation_column_by_number(relation, (int16_t)column->i)
                                                : relation_find_column(relation, text_of(question, *column));
        if (position < 0 && column_type != TYPE_INT2)
            return sql_fail(context->error, "42703", "column \"%s\" of relation \"%s\" does not exist",
                            text_of(question, *column), relation->name);
        question->unknown = position < 0 && column->i >= 0;
        if (position >= 0) number = relation->columns[position].number;
    }
    if (number != 0) question->granted |= privileges_on_column(context->txn, question->user, relation, number);
    return true;
}

static bool find_database(struct question *question)
{
    struct database_entry *databases;
    size_t count;
    if (!database_list(question->context->txn, question->context->arena, &databases, &count, question->context->error))
        return false;
    for (size_t i = 0; i < count; i++) {
        question->target.name = databases[i].name;
        if (question->by_oid ? databases[i].oid == question->object.i
                             : strcmp(text_of(question, question->object), databases[i].name) == 0)
            return privileges_in_database(question->context->txn, question->user, databases[i], &question->granted,
                                          question->context->error);
    }
    return fail_unknown(question, "3D000", "database");
}

static bool find_function(struct question *question, const char *name, uint32_t oid)
{
    struct sql_context *context = question->context;
    if (!question->by_oid && !system_object_oid(context, TYPE_REGPROCEDURE, bytes_str(name), &oid)) {
        if (strcmp(context->error->sqlstate, "42883") != 0) return false;
        /* A built-in function may take other types than PostgreSQL's does. */
        bool named = system_object_oid(context, TYPE_REGPROC, bytes_of(name, strcspn(name, "(")), &oid);
        if (!named || oid >= OID_FIRST_USER)
            return sql_fail(context->error, "42883", "function \"%s\" does not exist", name);
    }
    question->routine = routine_by_oid(context, oid);
    return system_object_name(context, TYPE_REGPROC, oid) != NULL || fail_unknown(question, "42883", "function");
}

static bool find_object(struct question *question)
{
    struct sql_context *context = question->context;
    struct sql_names *names = &context->txn->names;
    const char *name = question->by_oid ? "" : text_of(question, question->object);
    uint32_t oid = question->by_oid ? (uint32_t)question->object.i : 0;
    switch (question->subject) {
    case OF_DATABASE: return find_database(question);
    case OF_SCHEMA:
        if (!question->by_oid) oid = schema_find_namespace(names, name);
        question->may_use = privileges_use_schema(context->txn, question->user, oid);
        if (schema_object(names, oid) != NULL)
            question->target = privileges_object(context->txn, schema_object(names, oid));
        return schema_namespace_name(names, oid) != NULL || fail_unknown(question, "3F000", "schema");
    case OF_TYPE:
        if (!question->by_oid) return system_object_oid(context, TYPE_REGTYPE, bytes_str(name), &oid);
        return type_name(context, oid) != NULL || fail_unknown(question, "42704", "type");
    case OF_FUNCTION: return find_function(question, name, oid);
    case OF_LANGUAGE:
        return question->by_oid || strcmp(name, "sql") == 0 || strcmp(name, "plpgsql") == 0 ||
               fail_unknown(question, "42704", "language");
    case OF_TABLESPACE:
        return oid == OID_DEFAULT_TABLESPACE || strcmp(name, "pg_default") == 0 ||
               fail_unknown(question, "42704", "tablespace");
    case OF_SETTING: return setting_is_granted(context->txn, question->user, name, &question->may_use, context->error);
    case OF_ROLE:
        question->role = question->by_oid ? role_name(context, oid) : project_role_name(context->txn, name);
        return question->role != NULL || fail_unknown(question, "42704", "role");
    default: return fail_unknown(question, "42704", "server or foreign-data wrapper");
    }
}

/* Of this database, by SET ROLE. */
static bool can_become_owner(struct sql_txn *txn, const char *user)
{
    const struct access *access = session_access(txn->data);
    const struct policy *policy = access != NULL ? access_policy(access) : NULL;
    for (size_t i = 0; policy != NULL && i < policy->grant_count; i++) {
        const struct grant *grant = &policy->grants[i];
        if ((grant->privileges & (MAY_ADMINISTER | MAY_OWN_DATABASE)) != 0 &&
            grant_covers(grant, ON_DATABASE, sql_txn_database(txn)) &&
            privileges_user_is_member(txn, user, policy_role(policy, grant->role_id)->name))
            return true;
    }
    return false;
}

/* An administrator has every role, as a superuser does. */
static bool holds(const struct question *question, unsigned privilege, bool to_grant)
{
    struct sql_txn *txn = question->context->txn;
    const struct relation *routine = question->routine;
    if (question->subject == OF_ROLE && !to_grant &&
        (privilege == MAY_CONNECT ? privileges_user_inherits : privileges_user_is_member)(txn, question->user,
                                                                                          question->role))
        return true;
    if (question->subject == OF_ROLE && !to_grant && strcmp(question->role, "pg_database_owner") == 0)
        return (privileges_of_user(txn, question->user, question->target) & MAY_OWN_DATABASE) != 0 ||
               (privilege != MAY_CONNECT && can_become_owner(txn, question->user));
    if (question->subject == OF_SETTING && privilege == MAY_UPDATE && !to_grant)
        return question->may_use || (privileges_of_user(txn, question->user, question->target) & MAY_ADMINISTER) != 0;
    if ((question->subject & (OF_ROLE | OF_SETTING)) != 0 || (to_grant && question->subject == OF_DATABASE))
        return (privileges_of_user(txn, question->user, (struct access_object){ON_CLUSTER}) & MAY_ADMINISTER) != 0;
    if (routine != NULL && (routine->routine->restricted || to_grant))
        return (privileges_of_user(txn, question->user, privileges_object(txn, routine)) &
                (to_grant ? MAY_OWN | grant_options_for(MAY_EXECUTE) : MAY_EXECUTE)) != 0;
    if (!to_grant && (question->subject & (OF_FUNCTION | OF_TYPE | OF_LANGUAGE)) != 0) return true; /* PUBLIC's */
    if (!to_grant && question->subject == OF_SCHEMA && privilege == MAY_CONNECT) return question->may_use;
    if (question->subject == OF_DATABASE) return (question->granted & privilege) != 0;
    if (to_grant)
        privilege = MAY_OWN |
                    grant_options_for(privilege == MAY_CONNECT ? MAY_USE_SCHEMA : privilege & ~(unsigned)MAY_OWN);
    return ((privileges_of_user(txn, question->user, question->target) | question->granted) & privilege) != 0;
}

static bool answer(struct question *question, char *list, struct value *out)
{
    *out = value_bool(false);
    for (char *word; (word = strsep(&list, ",")) != NULL;) {
        word += strspn(word, " ");
        for (size_t end = strlen(word); end > 0 && word[end - 1] == ' '; end--) word[end - 1] = 0;
        char *option = strcasestr(word, " with ");
        bool to_grant = option != NULL && (strcasecmp(option, " with grant option") == 0 ||
                                           strcasecmp(option, " with admin option") == 0);
        if (to_grant) *option = 0;
        size_t i = 0;
        while (i < ARRAY_COUNT(words) &&
               ((words[i].subjects & question->subject) == 0 || strcasecmp(word, words[i].word) != 0))
            i++;
        if (i == ARRAY_COUNT(words))
            return sql_fail(question->context->error, "22023", "unrecognized privilege type: \"%s\"", word);
        if (!question->unknown) out->i |= holds(question, words[i].privilege, to_grant);
    }
    if (question->unknown) *out = value_null();
    return true;
}

static bool has_privilege(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct sql_txn *txn = context->txn;
    struct question question = {context, (enum subject)call->function->variant, sql_txn_user(txn),
                                .target = {ON_DATABASE, sql_txn_database(txn)}};
    size_t at = call->argument_count - 2 - (question.subject == OF_COLUMN);
    if (at == 1) {
        question.user = call->argument_types[0] == TYPE_OID ? role_name(context, (uint32_t)args[0].i)
                                                            : project_role_name(txn, text_of(&question, args[0]));
        if (question.user == NULL) return give(out, value_bool(false));
        if (strcmp(question.user, "public") != 0 && role_oid(context, question.user) == 0)
            return sql_fail(context->error, "42704", "role \"%s\" does not exist", question.user);
    }
    question.object = args[at];
    question.by_oid = call->argument_types[at] == TYPE_OID;
    bool found = question.subject <= OF_ANY_COLUMN
                     ? find_relation(&question, &args[at + 1], call->argument_types[at + 1])
                     : find_object(&question);
    return found && answer(&question, arena_string(context->arena, value_view(args[call->argument_count - 1])), out);
}

/* ---- aclitem, which is kept as its text: grantee=letters/grantor ---- */

static const char acl_letters[] = "arwdDxtXUCTcsAm";
static const char *const acl_names[] = {"INSERT",     "SELECT",  "UPDATE",  "DELETE",       "TRUNCATE",
                                        "REFERENCES", "TRIGGER", "EXECUTE", "USAGE",        "CREATE",
                                        "TEMPORARY",  "CONNECT", "SET",     "ALTER SYSTEM", "MAINTAIN"};

static bool default_privileges(struct call *call, const struct value *args, struct value *out)
{
    struct arena *arena = call->context->arena;
    int kind = value_view(args[0]).n > 0 ? value_view(args[0]).p[0] : 0;
    bool has_maintain = announced_version(call->context->txn->settings) >= POSTGRESQL_17;
    const char *letters = kind == 'r'   ? (has_maintain ? "arwdDxtm" : "arwdDxt")
                          : kind == 's' ? "rwU"
                          : kind == 'n' ? "UC"
                          : kind == 'L' ? "rw"
                          : kind == 'd' ? "CTc"
                          : kind == 'f' ? "X"
                          : kind == 'L' ? "rw"
                          : kind == 't' ? "C"
                          : kind == 'p' ? "sA"
                                        : "U";
    const char *owner = role_name(call->context, (uint32_t)args[1].i);
    struct value items[2];
    size_t count = 0;
    if (kind != 'c' && owner != NULL) {
        owner = role_name_in_acl(arena, owner);
        if (kind == 'f' || kind == 'T' || kind == 'l' || kind == 'd')
            items[count++] = value_string(arena_printf(arena, "=%s/%s", kind == 'd' ? "Tc" : letters, owner));
        items[count++] = value_string(arena_printf(arena, "%s=%s/%s", owner, letters, owner));
    }
    return array_make(call->context, TYPE_ACLITEM, items, count, out);
}

static struct value acl_role(struct sql_context *context, char *name)
{
    if (*name == '"') name[1 + strcspn(name + 1, "\"")] = 0;
    return value_int(*name == 0 ? 0 : role_oid(context, name + (*name == '"')));
}

static bool explode(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    for (size_t at; (at = (size_t)state->position++) / ARRAY_COUNT(acl_names) < array_count(args[0]);) {
        struct value item = array_at(args[0], at / ARRAY_COUNT(acl_names));
        if (!sql_keep_going(call->context)) return false;
        if (item.null || item.n > 4 * NAME_BYTES_MAX) continue;
        char text[4 * NAME_BYTES_MAX + 1], *rest = text;
        snprintf(text, sizeof text, "%.*s", (int)item.n, (const char *)item.p);
        char *grantee = strsep(&rest, "="), *granted = strsep(&rest, "/");
        const char *letter = rest != NULL ? strchr(granted, acl_letters[at % ARRAY_COUNT(acl_names)]) : NULL;
        if (letter == NULL) continue;
        row[0] = acl_role(call->context, rest);
        row[1] = acl_role(call->context, grantee);
        row[2] = value_string(acl_names[at % ARRAY_COUNT(acl_names)]);
        row[3] = value_bool(letter[1] == '*');
        return true;
    }
    return end_of_set(state);
}

static const char *role_in_item(struct sql_context *context, struct value oid)
{
    const char *name = oid.i != 0 ? role_name(context, (uint32_t)oid.i) : "";
    return name != NULL ? role_name_in_acl(context->arena, name) : arena_printf(context->arena, "%u", (uint32_t)oid.i);
}

static bool make_item(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct bytes name = bytes_equal_nocase(value_view(args[2]), "temp") ? BYTES_LIT("temporary") : value_view(args[2]);
    for (size_t i = 0; i < ARRAY_COUNT(acl_names); i++)
        if (name.n == strlen(acl_names[i]) && strncasecmp((const char *)name.p, acl_names[i], name.n) == 0)
            return give(out, value_string(arena_printf(context->arena, "%s=%c%s/%s", role_in_item(context, args[0]),
                                                       acl_letters[i], args[3].i != 0 ? "*" : "",
                                                       role_in_item(context, args[1]))));
    return sql_fail(context->error, "22023", "unrecognized privilege type: \"%.*s\"", SHOWN(name));
}

struct acl_item {
    struct bytes grantee, grantor;
    unsigned rights; /* two bits for each letter: the privilege and its grant option */
};

static struct acl_item item_of(struct value value)
{
    struct bytes text = value_view(value);
    size_t at = 0;
    while (at < text.n && text.p[at] != '=') at++;
    struct acl_item item = {bytes_of(text.p, at)};
    for (; at < text.n && text.p[at] != '/'; at++) {
        const char *letter = strchr(acl_letters, text.p[at]);
        if (letter != NULL)
            item.rights |= (at + 1 < text.n && text.p[at + 1] == '*' ? 3u : 1u) << 2 * (letter - acl_letters);
    }
    item.grantor = text_from(text, at);
    return item;
}

static bool item_includes(struct acl_item a, struct acl_item b)
{
    return bytes_equal(a.grantee, b.grantee) && bytes_equal(a.grantor, b.grantor) && (b.rights & ~a.rights) == 0;
}

static bool items_equal(struct call *call, const struct value *args, struct value *out)
{
    struct acl_item left = item_of(args[0]), right = item_of(args[1]);
    return give(out, value_bool(item_includes(left, right) && left.rights == right.rights));
}

static bool list_includes(struct call *call, const struct value *args, struct value *out)
{
    struct acl_item wanted = item_of(args[1]);
    bool found = false;
    for (size_t i = 0; !found && i < array_count(args[0]); i++)
        found = item_includes(item_of(array_at(args[0], i)), wanted);
    return give(out, value_bool(found));
}

static const struct function_column exploded_columns[] = {
    {"grantor", TYPE_OID}, {"grantee", TYPE_OID}, {"privilege_type", TYPE_TEXT}, {"is_grantable", TYPE_BOOL}, {0}};

enum { STABLE = FUNCTION_STABLE | FUNCTION_SESSION };
#define FORM(name, subject, ...) \
    SQL_FUNCTION(name, has_privilege, TYPE_BOOL, (__VA_ARGS__, TYPE_TEXT), .flags = STABLE, .variant = (subject))
#define FOR_ANY_USER(name, subject, ...)                                           \
    FORM(name, subject, __VA_ARGS__), FORM(name, subject, TYPE_NAME, __VA_ARGS__), \
        FORM(name, subject, TYPE_OID, __VA_ARGS__)
#define FORMS(name, subject) FOR_ANY_USER(name, subject, TYPE_TEXT), FOR_ANY_USER(name, subject, TYPE_OID)

const struct function privilege_functions[] = {
    FORMS("has_table_privilege", OF_TABLE),
    FORMS("has_sequence_privilege", OF_SEQUENCE),
    FORMS("has_any_column_privilege", OF_ANY_COLUMN),
    FORMS("has_database_privilege", OF_DATABASE),
    FORMS("has_schema_privilege", OF_SCHEMA),
    FORMS("has_function_privilege", OF_FUNCTION),
    FORMS("has_type_privilege", OF_TYPE),
    FORMS("has_language_privilege", OF_LANGUAGE),
    FORMS("has_tablespace_privilege", OF_TABLESPACE),
    FORMS("has_server_privilege", OF_SERVER),
    FORMS("has_foreign_data_wrapper_privilege", OF_SERVER),
    FOR_ANY_USER("has_column_privilege", OF_COLUMN, TYPE_TEXT, TYPE_TEXT),
    FOR_ANY_USER("has_column_privilege", OF_COLUMN, TYPE_TEXT, TYPE_INT2),
    FOR_ANY_USER("has_column_privilege", OF_COLUMN, TYPE_OID, TYPE_TEXT),
    FOR_ANY_USER("has_column_privilege", OF_COLUMN, TYPE_OID, TYPE_INT2),
    FOR_ANY_USER("has_parameter_privilege", OF_SETTING, TYPE_TEXT),
    FOR_ANY_USER("pg_has_role", OF_ROLE, TYPE_NAME),
    FOR_ANY_USER("pg_has_role", OF_ROLE, TYPE_OID),
    SQL_FUNCTION("acldefault", default_privileges, TYPE_ACLITEM_ARRAY, (TYPE_CHAR, TYPE_OID), .flags = STABLE),
    SQL_SET("aclexplode", explode, TYPE_RECORD, (TYPE_ACLITEM_ARRAY), .flags = STABLE, .columns = exploded_columns),
    {0},
};

/* The additions (scalar/func/registry.h). */
const struct function acl_functions[] = {
    SQL_FUNCTION("makeaclitem", make_item, TYPE_ACLITEM, (TYPE_OID, TYPE_OID, TYPE_TEXT, TYPE_BOOL), .flags = STABLE),
    SQL_OPERATOR("=", items_equal, TYPE_BOOL, (TYPE_ACLITEM, TYPE_ACLITEM)),
    SQL_OPERATOR("@>", list_includes, TYPE_BOOL, (TYPE_ACLITEM_ARRAY, TYPE_ACLITEM)),
    {0},
};
