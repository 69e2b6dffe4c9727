/* variables.c - the variables of a running routine: their types, their values, and what statements see of them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/diag.h"
#include "sql/bind/bind.h"
#include "sql/bind/names/qualified.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/procedure/frame_internal.h"

/* ---- types ---- */

static struct layout *layout_new(size_t count, struct arena *arena)
{
    struct layout *layout = ARENA_NEW(arena, struct layout);
    *layout = (struct layout){{ARENA_ARRAY(arena, const char *, count), ARENA_ARRAY(arena, uint32_t, count), count},
                              ARENA_ARRAY(arena, int32_t, count)};
    return layout;
}

static void layout_set(struct layout *layout, size_t at, const char *name, uint32_t type, int32_t typmod)
{
    layout->shape.names[at] = name;
    layout->shape.types[at] = type;
    layout->typmods[at] = typmod;
}

const struct layout *layout_of_relation(const struct relation *relation, struct arena *arena)
{
    struct layout *layout = layout_new(relation->column_count, arena);
    for (size_t i = 0; i < relation->column_count; i++) {
        const struct column *column = &relation->columns[i];
        layout_set(layout, i, arena_strdup(arena, column->name), column->type, column->typmod);
        field_collation_set(arena, &layout->collations, relation->column_count, i, column->collation);
    }
    return layout;
}

const struct layout *layout_of_columns(const struct function_column *columns, struct arena *arena)
{
    size_t count = 0;
    if (columns == NULL) return NULL;
    while (columns[count].name != NULL) count++;
    struct layout *layout = layout_new(count, arena);
    for (size_t i = 0; i < count; i++) layout_set(layout, i, columns[i].name, columns[i].type, -1);
    return layout;
}

const struct layout *layout_of_record(struct value record, struct arena *arena)
{
    struct layout *layout = layout_new(record_count(record), arena);
    for (size_t i = 0; i < layout->shape.count; i++)
        layout_set(layout, i, arena_string(arena, record_name_at(record, i)), record_type_at(record, i), -1);
    return layout;
}

struct full_type full_type_of(struct routine_frame *frame, uint32_t type, int32_t typmod, struct arena *arena)
{
    const struct relation *relation = type_is_composite(type) ? schema_object(&frame->txn->names, type_object(type))
                                                              : NULL;
    return (struct full_type){type, typmod, relation != NULL ? layout_of_relation(relation, arena) : NULL,
                              domain_collation(&frame->txn->names, typmod)};
}

struct full_type with_call_collation(const struct routine_frame *frame, struct full_type type)
{
    if (frame->collation != 0 && type_is_collatable(type.type))
        type.collation = frame->collation != COLLATION_DEFAULT ? frame->collation : 0;
    return type;
}

static struct full_type type_of_table(const struct relation *table, struct arena *arena)
{
    return (struct full_type){TYPE_RECORD, -1, layout_of_relation(table, arena)};
}

/* The row type of a catalog is PostgreSQL 15's, but a variable must fit the rows that this session reads. */
static const struct relation *newer_form_of_type(struct sql_txn *txn, uint32_t type)
{
    if (!type_is_composite(type) || type_object(type) >= OID_FIRST_USER) return NULL;
    const struct relation *catalog = schema_object(&txn->names, type_object(type));
    return catalog != NULL ? newer_form_of(catalog, txn->settings) : NULL;
}

static bool find_named_type(struct routine_frame *frame, const char *text, struct arena *arena, struct full_type *out)
{
    PgQuery__Node *cast;
    struct builder builder;
    if (!sql_parse_expression(arena_printf(frame->scratch, "CAST(NULL AS %s)", text), frame->scratch, &cast,
                              frame->err))
        return false;
    if (cast->node_case != PG_QUERY__NODE__NODE_TYPE_CAST)
        return sql_fail(frame->err, "42601", "invalid type name \"%s\"", text);
    if (!sql_check_qualified_names(cast, sql_txn_database(frame->txn), frame->err)) {
        frame->err->position = 0;
        return false;
    }
    const PgQuery__TypeName *name = cast->type_cast->type_name;
    builder_init(&builder, &frame->context, frame->scratch, frame->err);
    if (bind_type_of(&builder, name, &out->type, &out->typmod)) {
        const struct relation *form = newer_form_of_type(frame->txn, out->type);
        *out = form != NULL ? type_of_table(form, arena) : full_type_of(frame, out->type, out->typmod, arena);
        bool pseudo = type_category(out->type) == 'P' && !type_is_row(out->type);
        return !pseudo || sql_fail(frame->err, "0A000", "a variable cannot have the pseudo-type %s", text);
    }
    frame->err->position = 0;
    const struct relation *table = schema_find_relation(
        &frame->txn->names, name->n_names > 1 ? name->names[name->n_names - 2]->string->sval : NULL,
        name->names[name->n_names - 1]->string->sval);
    if (table == NULL || name->n_array_bounds != 0) return false;
    *out = type_of_table(table, arena);
    return true;
}

static bool find_copied_type(struct routine_frame *frame, const struct declaration *declaration, struct arena *arena,
                             struct full_type *out)
{
    size_t length = declaration->path_length - (declaration->source == TYPE_FROM_COLUMN);
    const char *name = declaration->path[length - 1];
    if (length == 3 && strcmp(declaration->path[0], sql_txn_database(frame->txn)) != 0)
        return sql_fail(frame->err, "0A000", SQL_CROSS_DATABASE ": %s.%s.%s", declaration->path[0],
                        declaration->path[1], name);
    const struct relation *table = schema_find_relation(&frame->txn->names,
                                                        length > 1 ? declaration->path[length - 2] : NULL, name);
    if (declaration->source == TYPE_FROM_TABLE) {
        if (table != NULL && declaration->is_array) *out = (struct full_type){type_of_rows(table->oid), -1};
        else if (table != NULL) *out = type_of_table(table, arena);
        return table != NULL || sql_fail(frame->err, "42P01", "relation \"%s\" does not exist", name);
    }
    int at = table != NULL ? relation_find_column(table, declaration->path[length]) : -1;
    if (at < 0)
        return sql_fail(frame->err, "42601", "invalid type name \"%s.%s%%TYPE\"", name, declaration->path[length]);
    *out = full_type_of(frame, table->columns[at].type, table->columns[at].typmod, arena);
    out->collation = table->columns[at].collation;
    return true;
}

/* ---- fields ---- */

struct field {
    size_t position;
    uint32_t type;
    int32_t typmod;
    struct value value;
    uint32_t collation;
};

static struct bytes field_collations(const struct variable *row)
{
    return row->is.layout != NULL ? row->is.layout->collations : buf_view(&row->field_collations);
}

static bool find_field(const struct variable *row, const char *name, struct field *out)
{
    const struct layout *layout = row->is.layout;
    size_t count = layout != NULL                                  ? layout->shape.count
                   : row->value.null || !type_is_row(row->is.type) ? 0
                                                                   : record_count(row->value);
    for (size_t i = 0; i < count; i++) {
        if (layout != NULL ? strcmp(layout->shape.names[i], name) != 0
                           : !bytes_equal(record_name_at(row->value, i), bytes_str(name)))
            continue;
        *out = (struct field){i, layout != NULL ? layout->shape.types[i] : record_type_at(row->value, i),
                              layout != NULL ? layout->typmods[i] : -1,
                              row->value.null ? value_null() : record_at(row->value, i),
                              field_collation(field_collations(row), i)};
        return true;
    }
    return false;
}

static bool require_field(const struct routine_frame *frame, int number, const char *name, struct field *out,
                          struct sql_error *err)
{
    const struct variable *row = &frame->variables[number];
    const char *row_name = frame->compiled->program.variables[number].name;
    if (find_field(row, name, out)) return true;
    if (!type_is_row(row->is.type)) return sql_fail(err, "42601", "\"%s.%s\" is not a known variable", row_name, name);
    if (row->is.layout == NULL && row->value.null) {
        sql_error_set(err, "55000", "record \"%s\" is not assigned yet", row_name);
        return sql_detail(err, "The tuple structure of a not-yet-assigned record is indeterminate.");
    }
    return sql_fail(err, "42703", "record \"%s\" has no field \"%s\"", row_name, name);
}

/* ---- declaring ---- */

void compiled_follow_view(struct compiled *compiled, const struct sql_txn *txn)
{
    if (compiled_fits_view(compiled, txn)) return;
    schema_view_unref(compiled->view);
    compiled->view = schema_view_ref(txn->names.view);
    compiled->plan_hash = txn->settings->plan_hash;
    memset(compiled->types, 0, compiled->program.variable_count * sizeof *compiled->types);
    for (size_t i = 0; i < compiled->program.text_count; i++) formula_forget(compiled->formulas[i]);
}

static bool find_declared_type(struct routine_frame *frame, int number, struct full_type *out)
{
    struct compiled *compiled = frame->compiled;
    const struct declaration *declaration = &compiled->program.variables[number];
    if (declaration->source == TYPE_FROM_VARIABLE) {
        struct field field;
        *out = frame->variables[declaration->type_variable].is;
        if (declaration->type_field == NULL) return true;
        if (!require_field(frame, declaration->type_variable, declaration->type_field, &field, frame->err))
            return false;
        *out = (struct full_type){field.type, field.typmod, .collation = field.collation};
        return true;
    }
    compiled_follow_view(compiled, frame->txn);
    *out = compiled->types[number];
    if (out->type != TYPE_NONE) return true;
    if (!frame->txn->run->fresh)
        return catalog_refresh(frame->txn, frame->err) && find_declared_type(frame, number, out);
    if (!(declaration->source == TYPE_FROM_NAME
              ? find_named_type(frame, declaration->type_text, &compiled->type_arena, out)
              : find_copied_type(frame, declaration, &compiled->type_arena, out)))
        return false;
    compiled->types[number] = *out;
    enum { STEPS_PER_LOOKUP = 4096 }; /* it runs the parser of SQL */
    return sql_work(&frame->context, STEPS_PER_LOOKUP);
}

/* An array of arrays has the same type. */
static bool make_array_type(struct routine_frame *frame, struct full_type *type)
{
    if (type_is_array(type->type) && !modifier_is_domain(type->typmod)) return true;
    struct type_use array = type_use_array((struct type_use){type->type, type->typmod});
    if (array.type == TYPE_NONE || type_is_array(type->type) || type->type == TYPE_RECORD)
        return sql_fail(frame->err, "0A000", "a variable cannot be an array of %s",
                        type_format(&frame->context, type->type, type->typmod));
    *type = (struct full_type){array.type, array.modifier, .collation = type->collation};
    return true;
}

bool variable_find_type(struct routine_frame *frame, int number, struct full_type *out)
{
    const struct declaration *declaration = &frame->compiled->program.variables[number];
    if (!find_declared_type(frame, number, out) || (declaration->is_array && !make_array_type(frame, out)))
        return false;
    if (declaration->collation == NULL) return true;
    uint32_t collation = collation_find(&frame->txn->names, declaration->collation_schema, declaration->collation);
    if (collation == 0)
        return sql_fail(frame->err, "42704", "collation \"%s\" for encoding \"UTF8\" does not exist",
                        declaration->collation);
    if (!type_is_collatable(out->type))
        return sql_fail(frame->err, "42804", "collations are not supported by type %s",
                        type_format(&frame->context, out->type, -1));
    out->collation = collation != COLLATION_DEFAULT ? collation : 0;
    return true;
}

bool variable_declare(struct routine_frame *frame, int number)
{
    const struct declaration *declaration = &frame->compiled->program.variables[number];
    struct variable *variable = &frame->variables[number];
    struct typed_value value = {TYPE_TEXT,
                                declaration->cursor_query != NULL ? value_string(declaration->name) : value_null()};
    variable->value = value_null();
    if (!variable_find_type(frame, number, &variable->is)) return false;
    if (declaration->source == TYPE_FROM_NAME && declaration->collation == NULL)
        variable->is = with_call_collation(frame, variable->is);
    return (declaration->initial == NULL || frame_evaluate(frame, declaration->initial, &value)) &&
           variable_assign(frame, number, value);
}

/* ---- converting ---- */

static bool convert_row(struct routine_frame *frame, struct value record, const struct layout *layout,
                        struct value *out)
{
    const struct record_shape *shape = &layout->shape;
    struct value *fields = ARENA_ARRAY(frame->scratch, struct value, shape->count);
    size_t count = record_count(record);
    for (size_t i = 0; i < shape->count; i++) {
        struct typed_value field = {shape->types[i], value_null()};
        if (i < count) field = (struct typed_value){record_type_at(record, i), record_at(record, i)};
        if (!frame_convert(frame, field, full_type_of(frame, shape->types[i], layout->typmods[i], frame->scratch),
                           &fields[i]))
            return false;
    }
    return record_make(&frame->context, shape->types, shape->names, fields, shape->count, out);
}

bool frame_to_text(struct routine_frame *frame, struct typed_value from, const char **out)
{
    struct buf text = {0};
    bool ok = from.value.null || value_to_text(&frame->context, from.type, from.value, &text);
    *out = from.value.null ? NULL : arena_string(frame->scratch, buf_view(&text));
    buf_deinit(&text);
    return ok;
}

/* PostgreSQL would call the cast's function, whose result may differ from what frame_convert makes. */
static bool check_no_users_cast(struct routine_frame *frame, uint32_t from, uint32_t to)
{
    if (type_is_array(from) && type_is_array(to)) {
        from = type_element(from);
        to = type_element(to);
    }
    const struct relation *cast = from != to ? schema_find_cast(&frame->txn->names, from, to) : NULL;
    if (cast == NULL || cast->operation->reach == CAST_IS_EXPLICIT ||
        (cast->operation->routine_oid == 0 && cast->operation->built_in == NULL))
        return true;
    return sql_fail(frame->err, "0A000", "a routine must write out the %s where it assigns or returns a value",
                    operator_signature(&frame->context, cast));
}

bool frame_convert(struct routine_frame *frame, struct typed_value from, struct full_type to, struct value *out)
{
    *out = from.value;
    if (from.value.null && !modifier_is_domain(to.typmod)) return true;
    if (from.value.null) from.type = to.type;
    if (from.type != to.type && !check_no_users_cast(frame, from.type, to.type)) return false;
    if (type_is_row(from.type) && type_is_row(to.type) && !from.value.null)
        return (to.layout == NULL || convert_row(frame, from.value, to.layout, out)) &&
               (!modifier_is_domain(to.typmod) ||
                value_cast(&frame->context, to.type, to.type, to.typmod, CAST_ASSIGNMENT, *out, out));
    if (from.type == to.type && to.typmod == -1) return true;
    if (to.type == TYPE_RECORD)
        return sql_fail(frame->err, "42804", "cannot assign non-composite value to a record variable");
    if (from.type == to.type || cast_allowed(from.type, to.type, CAST_ASSIGNMENT))
        return value_cast(&frame->context, from.type, to.type, to.typmod, CAST_ASSIGNMENT, from.value, out);
    const char *text;
    return frame_to_text(frame, from, &text) &&
           (text == NULL || value_from_text(&frame->context, to.type, to.typmod, bytes_str(text), out));
}

/* ---- assigning ---- */

/* After the variable's memory, which had `old_bytes`, has been written. */
static bool take_memory(struct routine_frame *frame, struct variable *variable, size_t old_bytes)
{
    size_t *bytes = &frame->txn->routines->variable_bytes, copied = variable->room.copied_bytes;
    *bytes += variable->memory.n - old_bytes;
    frame->copied_bytes += copied;
    variable->room.copied_bytes = 0;
    variable->value.p = variable->memory.p;
    variable->value.n = (uint32_t)variable->memory.n;
    if (*bytes > frame->txn->settings->query.memory_bytes_max)
        return sql_fail(frame->err, "53200", "the variables of routines do not fit into cairn.statement_memory");
    return sql_work(&frame->context, copied);
}

static bool keep(struct routine_frame *frame, struct variable *variable, struct value value)
{
    struct buf *memory = &variable->memory;
    size_t old_bytes = memory->n;
    variable->value = value;
    if (value.n == 0) return true;
    if ((uintptr_t)value.p - (uintptr_t)memory->p < memory->n) { /* it is a part of the old value */
        memmove(memory->p, value.p, value.n);
        memory->n = value.n;
    } else {
        buf_clear(memory);
        buf_put(memory, value.p, value.n);
    }
    variable->room = (struct array_room){.copied_bytes = value.n};
    return take_memory(frame, variable, old_bytes);
}

bool variable_assign(struct routine_frame *frame, int number, struct typed_value value)
{
    const struct declaration *declaration = &frame->compiled->program.variables[number];
    struct variable *variable = &frame->variables[number];
    if (value.value.null && declaration->not_null)
        return sql_fail(frame->err, "22004", "null value cannot be assigned to variable \"%s\" declared NOT NULL",
                        declaration->name);
    if (declaration->source == TYPE_FROM_VALUE)
        variable->is = with_call_collation(
            frame, (struct full_type){value.type, -1,
                                      .collation = frame->txn->context.edition >= EDITION_2
                                                       ? domain_collation(&frame->txn->names, value.typmod)
                                                       : 0});
    buf_clear(&variable->field_collations);
    if (value.field_collations.n != 0)
        buf_put(&variable->field_collations, value.field_collations.p, value.field_collations.n);
    return frame_convert(frame, value, variable->is, &value.value) && keep(frame, variable, value.value);
}

/* A parameter's value is still its caller's, and a domain has to check the whole value. */
bool variable_is_editable(const struct variable *variable)
{
    if (variable->value.n == 0 || variable->value.p != variable->memory.p) return false;
    if (type_is_array(variable->is.type)) return !modifier_is_domain(variable->is.typmod);
    return (variable->is.type == TYPE_TEXT || variable->is.type == TYPE_VARCHAR) && variable->is.typmod == -1;
}

static bool append_by_copying(struct routine_frame *frame, const struct nested_append *append, uint32_t type,
                              struct value added)
{
    struct variable *variable = &frame->variables[append->variable];
    const uint32_t types[] = {type, append->type};
    struct call call = {&frame->context, append->function, types, ARRAY_COUNT(types), type};
    struct value whole;
    return function_call(&call, (struct value[]){variable->value, added}, &whole) && keep(frame, variable, whole);
}

static bool append_text(struct routine_frame *frame, const struct nested_append *append, struct value added)
{
    struct variable *variable = &frame->variables[append->variable];
    size_t old_bytes = variable->memory.n;
    if (added.null) return variable_assign(frame, append->variable, (struct typed_value){TYPE_TEXT, added});
    if (old_bytes + added.n >= VALUE_BYTES_MAX) return append_by_copying(frame, append, TYPE_TEXT, added);
    buf_put_bytes(&variable->memory, value_view(added));
    variable->room.copied_bytes = added.n;
    return take_memory(frame, variable, old_bytes);
}

bool variable_append(struct routine_frame *frame, const struct nested_append *append, struct value added)
{
    struct variable *variable = &frame->variables[append->variable];
    size_t old_bytes = variable->memory.n;
    if (!type_is_array(variable->is.type)) return append_text(frame, append, added);
    bool is_array = append->type == variable->is.type;
    if (is_array && (added.null || array_count(added) == 0)) return true;
    if (!frame_convert(frame, (struct typed_value){append->type, added},
                       (struct full_type){append->type, variable->is.typmod}, &added))
        return false;
    if ((!is_array || array_shape(added).dimensions == 1) &&
        array_edit_append(&variable->memory, &variable->room,
                          is_array ? array_elements(frame->scratch, added, 0) : &added,
                          is_array ? array_count(added) : 1))
        return take_memory(frame, variable, old_bytes);
    return append_by_copying(frame, append, variable->is.type, added);
}

/* Unless it has changed the variable in place, *value becomes the new array. */
static bool assign_element(struct routine_frame *frame, const struct target *target, struct field array,
                           struct typed_value *value, bool *out_in_place)
{
    int32_t subscripts[ARRAY_DIMENSIONS_MAX];
    size_t count = 0;
    if (array.type == TYPE_JSONB) return sql_unsupported(frame->err, "assignment to a subscript of a jsonb variable");
    if (!type_is_array(array.type))
        return sql_fail(frame->err, "42804", "cannot subscript type %s because it does not support subscripting",
                        type_format(&frame->context, array.type, -1));
    for (const struct sql_text *text = target->subscripts; text != NULL; text = text->next) {
        struct value subscript;
        if (count == ARRAY_DIMENSIONS_MAX)
            return sql_fail(frame->err, "54000", "number of array dimensions exceeds the maximum allowed (%d)",
                            ARRAY_DIMENSIONS_MAX);
        if (!frame_evaluate_as(frame, text, TYPE_INT4, &subscript)) return false;
        if (subscript.null) return sql_fail(frame->err, "22004", "array subscript in assignment must not be null");
        subscripts[count++] = (int32_t)subscript.i;
    }
    struct value element;
    uint32_t type = type_element(array.type);
    if (!frame_convert(frame, *value, full_type_of(frame, type, modifier_of_element(array.typmod), frame->scratch),
                       &element))
        return false;
    struct variable *variable = &frame->variables[target->variable];
    size_t old_bytes = variable->memory.n;
    *out_in_place = variable_is_editable(variable) &&
                    array_edit_assign(&variable->memory, &variable->room, subscripts, count, element);
    if (*out_in_place) return take_memory(frame, variable, old_bytes);
    value->type = array.type;
    return array_assign(&frame->context, type, array.value, subscripts, count, element, &value->value);
}

bool target_assign(struct routine_frame *frame, const struct target *target, struct typed_value value)
{
    struct variable *variable = &frame->variables[target->variable];
    struct field field = {0, variable->is.type, variable->is.typmod, variable->value};
    if (target->field != NULL && !require_field(frame, target->variable, target->field, &field, frame->err))
        return false;
    bool in_place = false;
    if (target->subscripts != NULL && !assign_element(frame, target, field, &value, &in_place)) return false;
    if (in_place) return true;
    if (target->field == NULL) return variable_assign(frame, target->variable, value);
    const struct record_shape *shape =
        &(variable->is.layout != NULL ? variable->is.layout : layout_of_record(variable->value, frame->scratch))->shape;
    struct value *fields = ARENA_ARRAY(frame->scratch, struct value, shape->count), row;
    for (size_t i = 0; i < shape->count; i++)
        fields[i] = variable->value.null ? value_null() : record_at(variable->value, i);
    return frame_convert(frame, value, full_type_of(frame, field.type, field.typmod, frame->scratch),
                         &fields[field.position]) &&
           record_make(&frame->context, shape->types, shape->names, fields, shape->count, &row) &&
           keep(frame, variable, row);
}

bool target_is_row(const struct routine_frame *frame, const struct target *target)
{
    return target->next == NULL && target->field == NULL && type_is_row(frame->variables[target->variable].is.type);
}

bool targets_assign_row(struct routine_frame *frame, const struct target *targets, struct typed_value row)
{
    if (target_is_row(frame, targets)) return target_assign(frame, targets, row);
    struct value record = row.value;
    size_t at = 0, count = record.null ? 0 : record_count(record);
    for (const struct target *target = targets; target != NULL; target = target->next, at++) {
        struct typed_value field = {TYPE_TEXT, value_null()};
        if (at < count) field = (struct typed_value){record_type_at(record, at), record_at(record, at)};
        if (!target_assign(frame, target, field)) return false;
    }
    return true;
}

/* ---- what the binder and the plans see ---- */

static const struct record_shape *copy_shape(const struct layout *layout, struct arena *arena)
{
    struct layout *copy = layout_new(layout->shape.count, arena);
    for (size_t i = 0; i < layout->shape.count; i++)
        layout_set(copy, i, arena_strdup(arena, layout->shape.names[i]), layout->shape.types[i], -1);
    return &copy->shape;
}

static bool source_find(struct variable_source *source, const char *const *names, size_t count, struct arena *arena,
                        struct variable_use *out, struct sql_error *err)
{
    struct routine_frame *frame = CONTAINER_OF(source, struct routine_frame, source);
    size_t used;
    int number = scope_find(frame->scope, names, count, &used);
    if (number == NO_VARIABLE || count > used + 1) return true;
    struct variable variable = frame->variables[number];
    if (count > used && !type_is_row(variable.is.type)) return true;
    if (count > used) {
        struct field field;
        if (!require_field(frame, number, names[used], &field, err)) return false;
        variable = (struct variable){full_type_of(frame, field.type, field.typmod, arena), field.value};
        variable.is.collation = field.collation;
    }
    *out = (struct variable_use){number,
                                 count > used ? arena_strdup(arena, names[used]) : NULL,
                                 variable.is.type,
                                 variable.is.typmod,
                                 .collation = variable.is.collation,
                                 .field_collations = field_collations_copy(arena, field_collations(&variable))};
    if (variable.is.layout != NULL) out->shape = copy_shape(variable.is.layout, arena);
    else if (type_is_row(variable.is.type) && !variable.value.null)
        out->shape = &layout_of_record(variable.value, arena)->shape;
    return true;
}

static bool has_shape(struct value record, const struct layout *layout, const struct record_shape *shape)
{
    if (layout == NULL && record.null) return true;
    if (shape == NULL || shape->count != (layout != NULL ? layout->shape.count : record_count(record))) return false;
    for (size_t i = 0; i < shape->count; i++)
        if (layout != NULL
                ? shape->types[i] != layout->shape.types[i] || strcmp(shape->names[i], layout->shape.names[i]) != 0
                : shape->types[i] != record_type_at(record, i) ||
                      !bytes_equal(bytes_str(shape->names[i]), record_name_at(record, i)))
            return false;
    return true;
}

static bool source_read(struct variable_source *source, const struct variable_use *use, struct value *out)
{
    const struct variable *variable = &CONTAINER_OF(source, struct routine_frame, source)->variables[use->number];
    if (use->field == NULL && !type_is_row(use->type)) {
        *out = variable->value;
        return variable->is.type == use->type && variable->is.typmod == use->typmod &&
               variable->is.collation == use->collation &&
               bytes_equal(field_collations(variable), use->field_collations);
    }
    struct field field = {0, variable->is.type, variable->is.typmod, variable->value, variable->is.collation};
    if (use->field != NULL && !find_field(variable, use->field, &field)) return false;
    *out = field.value;
    if (field.type != use->type || field.typmod != use->typmod || field.collation != use->collation) return false;
    if (use->field == NULL && !bytes_equal(field_collations(variable), use->field_collations)) return false;
    return !type_is_row(field.type) ||
           has_shape(field.value, use->field == NULL ? variable->is.layout : NULL, use->shape);
}

static const struct relation *source_find_table(struct variable_source *source, const char *name)
{
    struct relation *const *tables = CONTAINER_OF(source, struct routine_frame, source)->compiled->transitions;
    for (size_t i = 0; i < 2; i++)
        if (tables[i] != NULL && strcmp(tables[i]->name, name) == 0) return tables[i];
    return NULL;
}

void variables_init(struct routine_frame *frame)
{
    const struct program *program = &frame->compiled->program;
    frame->source = (struct variable_source){program->conflict, source_find, source_read, source_find_table,
                                             frame->compiled->routine->body_resolved};
    frame->scope = program->scope;
    frame->variables = arena_alloc(frame->scratch, program->variable_count * sizeof *frame->variables);
    for (size_t i = 0; i < program->variable_count; i++)
        frame->variables[i] = (struct variable){{TYPE_RECORD, -1}, value_null()};
    if (program->body != NULL) frame->variables[program->found] = (struct variable){{TYPE_BOOL, -1}, value_bool(false)};
}

void variables_deinit(struct routine_frame *frame)
{
    enum { LOGGED_BYTES_MIN = 256 << 10 };
    if (frame->copied_bytes >= LOGGED_BYTES_MIN) diag(DIAG_DEBUG, "routine.copied bytes=%zu", frame->copied_bytes);
    for (size_t i = 0; i < frame->compiled->program.variable_count; i++) {
        frame->txn->routines->variable_bytes -= frame->variables[i].memory.n;
        buf_deinit(&frame->variables[i].memory);
        buf_deinit(&frame->variables[i].field_collations);
    }
}
