/* print.c - the printer's entry points, and its smallest parts: names, types and constants.
 * SPDX-License-Identifier: Apache-2.0 */
#include "env/fiber.h"
#include "scalar/value/range.h"
#include "sql/bind/names/bind_schemas.h"
#include "sql/bind/print/print_schemas.h"
#include "sql/bind/stored/user_types.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/settings/newer_sql.h"
#include "sql/parse/lower.h"

#define TEXT_BYTES_MAX ((size_t)16 << 20) /* BETWEEN and IN repeat an operand, so nested ones grow fast */
enum { INDENT_MAX = 40 };

/* Outside a fiber, sql_check_stack knows no bound. The printer then uses no more stack than a fiber would give it. */
static bool check_own_stack(const struct printer *printer, struct sql_error *error)
{
    return fiber_stack_left() != SIZE_MAX ||
           printer->stack_start <= (uintptr_t)__builtin_frame_address(0) + FIBER_STACK_BYTES / 4 * 3 ||
           sql_fail(error, "54001", "stack depth limit exceeded");
}

bool printer_step(struct printer *printer)
{
    if (printer->failed) return false;
    struct sql_error *error = printer->context->error;
    printer->failed = !sql_check_stack(error) || !check_own_stack(printer, error) ||
                      (printer->out.n > TEXT_BYTES_MAX && !sql_fail(error, "54000", "the definition is too long"));
    return !printer->failed;
}

void print_unsupported(struct printer *printer)
{
    if (!printer->failed) sql_error_set(printer->context->error, "0A000", "this syntax is not supported");
    printer->failed = true;
}

const struct note *printer_note(const struct printer *printer, const void *syntax)
{
    return printer->notes != NULL ? map_get(&printer->notes->of_syntax, (uintptr_t)syntax) : NULL;
}

void print_name(struct printer *printer, const char *name)
{
    if (sql_is_reserved(name)) print_unsupported(printer); /* it could not be read back */
    else if (printer->options.for_reader) newer_sql_quote_name(printer->context->txn, name, &printer->out);
    else sql_quote_identifier(bytes_str(name), &printer->out);
}

void print_names(struct printer *printer, PgQuery__Node *const *names, size_t count, const char *separator)
{
    for (size_t i = 0; i < count; i++) {
        if (i > 0) print_text(printer, separator);
        if (NODE_IS(names[i], A_STAR)) print_text(printer, "*");
        else print_name(printer, node_string(names[i]));
    }
}

void print_line(struct printer *printer, const char *text, int before, int after, int extra)
{
    struct buf *out = &printer->out;
    printer->indent += before;
    while (out->n > 0 && out->p[out->n - 1] == ' ') out->n--;
    int width = MAX(printer->indent, 0);
    if (width >= INDENT_MAX) width = (INDENT_MAX + (width - INDENT_MAX) / (INDENT_CLAUSE / 2)) % INDENT_MAX;
    buf_printf(out, "\n%*s%s", width + extra, "", text);
    printer->indent = MAX(printer->indent + after, 0);
}

void print_string(struct printer *printer, const char *text)
{
    buf_put_u8(&printer->out, '\'');
    for (; *text != '\0'; text++) {
        if (*text == '\'') buf_put_u8(&printer->out, '\'');
        buf_put_u8(&printer->out, (uint8_t)*text);
    }
    buf_put_u8(&printer->out, '\'');
}

/* ---- types ---- */

static const char *qualified(struct sql_context *context, uint32_t namespace_oid, const char *name)
{
    struct buf text = {0};
    sql_quote_identifier(bytes_str(schema_namespace_name(&context->txn->names, namespace_oid)), &text);
    buf_put_u8(&text, '.');
    sql_quote_identifier(bytes_str(name), &text);
    const char *result = arena_string(context->arena, buf_view(&text));
    buf_deinit(&text);
    return result;
}

/* The name of a type that means the same under any search_path. */
static const char *full_type_name(struct sql_context *context, uint32_t type, int32_t typmod)
{
    /* `character` without a length would be read as character(1). */
    if (typmod == -1 && (type == TYPE_BPCHAR || type == type_array_of(TYPE_BPCHAR)))
        return type == TYPE_BPCHAR ? "bpchar" : "bpchar[]";
    if (typmod == -1 && (type == TYPE_BIT || type == type_array_of(TYPE_BIT)))
        return type == TYPE_BIT ? "\"bit\"" : "\"bit\"[]";
    uint32_t declared = type_declared(type, typmod), namespace_oid;
    const char *name;
    if (declared < TYPE_CITEXT || context->txn == NULL ||
        !type_identity(&context->txn->names, declared & ~1u, &namespace_oid, &name))
        return type_format(context, type, typmod);
    return arena_printf(context->arena, "%s%s%s", qualified(context, namespace_oid, name),
                        typmod >= 0 ? arena_printf(context->arena, "(%d)", typmod) : "", declared % 2 != 0 ? "[]" : "");
}

void print_type(struct printer *printer, uint32_t type, int32_t typmod)
{
    bool shortened = printer->options.for_reader && type_declared(type, typmod) >= TYPE_CITEXT;
    const char *name = (shortened ? type_format : full_type_name)(printer->context, type, typmod);
    print_text(printer, printer->options.for_reader
                            ? with_catalog_if_hidden(printer->context, type_declared(type, typmod), name)
                            : name);
}

bool printer_knows_type(struct printer *printer, const PgQuery__TypeName *name, uint32_t *out_type, int32_t *out_typmod)
{
    const char *last = node_string(name->names[name->n_names - 1]);
    const char *schema = name->n_names > 1 ? node_string(name->names[name->n_names - 2]) : NULL;
    uint32_t type = schema == NULL || strcmp(schema, "pg_catalog") == 0 ? type_by_name(last) : TYPE_NONE;
    struct type_use found = {type, -1};
    if (type == TYPE_NONE && printer->options.for_reader)
        found = schema_find_type(&printer->context->txn->names, schema, last);
    type = found.type;
    int32_t numbers[4];
    if (type == TYPE_NONE || name->n_typmods > ARRAY_COUNT(numbers)) return false;
    for (size_t i = 0; i < name->n_typmods; i++) {
        const PgQuery__Node *node = name->typmods[i];
        if (!NODE_IS(node, A_CONST) || node->a_const->val_case != PG_QUERY__A__CONST__VAL_IVAL) return false;
        numbers[i] = node->a_const->ival->ival;
    }
    struct sql_error ignored;
    if (name->n_array_bounds != 0) found = type_use_array(found);
    *out_typmod = found.modifier;
    *out_type = found.type;
    return *out_type != TYPE_NONE &&
           (name->n_typmods == 0 || type_modifier(type, numbers, name->n_typmods, out_typmod, &ignored));
}

void print_type_name(struct printer *printer, const PgQuery__TypeName *name)
{
    const struct note *note = printer_note(printer, name);
    uint32_t type = note != NULL ? note->type : TYPE_NONE;
    int32_t typmod = note != NULL ? note->typmod : -1;
    if (note != NULL || printer_knows_type(printer, name, &type, &typmod)) {
        bool is_as_written = note == NULL && !printer->options.for_reader;
        if (is_as_written && name->n_names > 1 && !type_has_keyword(type)) print_text(printer, "pg_catalog.");
        print_type(printer, type, typmod);
        return;
    }
    print_names(printer, name->names, name->n_names, ".");
    if (name->n_typmods != 0) {
        print_text(printer, "(");
        print_exprs(printer, name->typmods, name->n_typmods);
        print_text(printer, ")");
    }
    if (name->n_array_bounds != 0) print_text(printer, "[]");
}

/* ---- constants ---- */

/* The hooks under which a value's text names objects with their schemas. */
struct qualifying_hooks {
    struct sql_hooks hooks;
    const struct sql_hooks *session_hooks;
};

/* With only pg_catalog in its path, a session gives every other object its schema. */
static const char *name_outside_path(struct sql_context *context, uint32_t type, uint32_t oid)
{
    struct sql_names *names = &context->txn->names;
    const struct sql_settings *own = names->settings;
    struct sql_settings *settings = arena_copy(context->arena, own, sizeof *own);
    settings->search_path = "pg_catalog, pg_temp";
    names->settings = settings;
    const char *name = context->hooks->object_name(context, type, oid);
    names->settings = own;
    return name;
}

static const char *full_object_name(struct sql_context *context, uint32_t type, uint32_t oid)
{
    const struct relation *object = NULL;
    if (type == TYPE_REGTYPE && oid >= TYPE_CITEXT) return full_type_name(context, oid, -1);
    if (type == TYPE_REGCLASS) {
        const struct index *index = schema_index(&context->txn->names, oid, &object);
        if (index != NULL) return qualified(context, object->namespace_oid, index->name);
        object = schema_object(&context->txn->names, oid);
    }
    if (object != NULL) return qualified(context, object->namespace_oid, object->name);
    struct sql_context plain = *context;
    plain.hooks = ((const struct qualifying_hooks *)context->hooks)->session_hooks;
    bool has_schema = type != TYPE_REGROLE && type != TYPE_REGNAMESPACE;
    return (has_schema ? name_outside_path : plain.hooks->object_name)(&plain, type, oid);
}

/* The text of a literal's value, which every session reads as that value. NULL after an error. */
static const char *evaluated(struct printer *printer, const char *text, uint32_t type, int32_t typmod)
{
    struct sql_context context = *printer->context;
    struct qualifying_hooks hooks = {*context.hooks, context.hooks};
    struct value value;
    if (printer->options.for_reader) context.style = (struct text_style){0}; /* the text is a stored one */
    if (!literal_in_text(&context, type, type == TYPE_INTERVAL ? typmod : -1, bytes_str(text),
                         printer_reads_stored_text(printer), &value))
        return NULL;
    if (!printer->options.for_reader) {
        hooks.hooks.object_name = full_object_name;
        context.hooks = &hooks.hooks;
        context.time_zone = NULL;
        context.style = (struct text_style){0};
        context.extra_float_digits = 1;
    } else {
        context.style = printer->context->style;
    }
    return value_describe(&context, type, value);
}

/* Whether the parser gives the text this type when it has no quotes. */
static bool stands_unquoted(const char *text, uint32_t type)
{
    if (type == TYPE_INT4) return ascii_is_digit(text[0]);
    return type == TYPE_NUMERIC && ascii_is_digit(text[0]) && strchr(text, '.') != NULL;
}

static void print_typed(struct printer *printer, const char *text, uint32_t type, int32_t typmod)
{
    if (text == NULL) {
        printer->failed = true;
    } else if (type == TYPE_BOOL) {
        print_text(printer, text[0] == 't' ? "true" : "false");
    } else {
        bool unquoted = stands_unquoted(text, type);
        (unquoted ? print_text : print_string)(printer, text);
        if (unquoted && typmod < 0) return;
        print_text(printer, "::");
        print_type(printer, type, typmod);
    }
}

void print_literal(struct printer *printer, const PgQuery__AConst *literal, uint32_t type, int32_t typmod)
{
    if (modifier_is_domain(typmod)) {
        print_text(printer, "(");
        print_literal(printer, literal, type,
                      type == TYPE_INTERVAL ? base_modifier(&printer->context->txn->names, typmod) : -1);
        print_text(printer, ")::");
        print_type(printer, type, typmod);
        return;
    }
    if (literal->val_case == PG_QUERY__A__CONST__VAL_SVAL) {
        print_typed(printer, evaluated(printer, literal->sval->sval, type, typmod), type, typmod);
        return;
    }
    print_text(printer, "NULL::");
    print_type(printer, type, typmod);
}

void print_constant(struct printer *printer, const PgQuery__AConst *constant)
{
    uint32_t type;
    struct value value;
    switch (constant->val_case) {
    case PG_QUERY__A__CONST__VAL_IVAL:
        if (printer->notes == NULL) buf_printf(&printer->out, "%d", constant->ival->ival);
        else print_typed(printer, arena_printf(printer->context->arena, "%d", constant->ival->ival), TYPE_INT4, -1);
        break;
    case PG_QUERY__A__CONST__VAL_FVAL:
        if (printer->notes == NULL) print_text(printer, constant->fval->fval);
        else if (!value_from_number_literal(printer->context, constant->fval->fval, &type, &value))
            printer->failed = true;
        else print_typed(printer, value_describe(printer->context, type, value), type, -1);
        break;
    case PG_QUERY__A__CONST__VAL_BOOLVAL: print_text(printer, constant->boolval->boolval ? "true" : "false"); break;
    case PG_QUERY__A__CONST__VAL_SVAL: print_string(printer, constant->sval->sval); break;
    case PG_QUERY__A__CONST__VAL_BSVAL: /* the parser keeps the letter that stood before the quote */
        if (printer->notes != NULL)
            print_typed(printer, evaluated(printer, constant->bsval->bsval, TYPE_BIT, -1), TYPE_BIT, -1);
        else buf_printf(&printer->out, "%c'%s'", constant->bsval->bsval[0], constant->bsval->bsval + 1);
        break;
    default: print_text(printer, "NULL"); break;
    }
}

/* Whether the reader may print a value of this type otherwise than it is stored. */
static bool depends_on_reader(const struct sql_context *context, uint32_t type)
{
    uint32_t element = type_is_array(type) ? type_element(type) : type;
    if (range_kind_of(element) != NULL) element = range_kind_of(element)->element;
    switch (element) {
    case TYPE_TIMESTAMPTZ:
    case TYPE_REGCONFIG: return true;
    case TYPE_DATE:
    case TYPE_TIMESTAMP: return context->style.dates != DATES_ISO;
    case TYPE_INTERVAL: return context->style.intervals != INTERVALS_POSTGRES;
    case TYPE_BYTEA: return context->style.escapes_bytea;
    case TYPE_FLOAT4:
    case TYPE_FLOAT8: return context->extra_float_digits <= 0;
    default:
        return type_is_object_name(element) || type_is_composite(element) ||
               (type_category(element) == 'G' && context->extra_float_digits <= 0);
    }
}

void print_cast_literal(struct printer *printer, const PgQuery__TypeCast *cast)
{
    const PgQuery__AConst *literal = cast->arg->a_const;
    const char *text = NULL;
    uint32_t type;
    int32_t typmod;
    if (printer->options.for_reader && literal->val_case == PG_QUERY__A__CONST__VAL_SVAL &&
        printer_knows_type(printer, cast->type_name, &type, &typmod) && depends_on_reader(printer->context, type))
        text = evaluated(printer, literal->sval->sval, type, typmod);
    if (text != NULL) print_string(printer, text);
    else print_constant(printer, literal);
    print_text(printer, "::");
    print_type_name(printer, cast->type_name);
}

/* ---- entry points ---- */

bool printer_run(struct printer *printer, const PgQuery__Node *node, const char **out)
{
    printer->stack_start = (uintptr_t)__builtin_frame_address(0);
    if (NODE_IS(node, SELECT_STMT) || NODE_IS(node, INSERT_STMT) || NODE_IS(node, UPDATE_STMT) ||
        NODE_IS(node, DELETE_STMT))
        print_query(printer, node, true);
    else print_bare_expr(printer, node);
    if (!printer->failed) *out = arena_string(printer->context->arena, buf_view(&printer->out));
    buf_deinit(&printer->out);
    return !printer->failed;
}

bool sql_print(struct sql_context *context, const PgQuery__Node *node, struct sql_print_options options,
               const char **out)
{
    return printer_run(&(struct printer){context, options}, node, out);
}

const char *sql_show_expression(const struct sql_context *context, const char *stored, bool pretty)
{
    struct sql_error ignored;
    struct sql_context quiet = *context;
    PgQuery__Node *node;
    quiet.error = &ignored;
    if (sql_parse_expression(stored, quiet.arena, &node, &ignored))
        sql_print(&quiet, node, (struct sql_print_options){.pretty = pretty, .for_reader = true}, &stored);
    return stored;
}
