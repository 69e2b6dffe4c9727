/* user_operators.c - see user_operators.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/names/user_operators.h"

#include "scalar/func/extension.h"
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/txn/txn.h"

typedef const struct relation *object_pointer;

size_t operator_operands(const struct user_operator *operation, uint32_t out[2])
{
    size_t count = 0;
    if (operation->left != TYPE_NONE) out[count++] = operation->left;
    out[count++] = operation->right;
    return count;
}

bool operator_built_in(struct sql_context *context, const struct user_operator *operation, struct resolved_call *out)
{
    uint32_t types[2];
    size_t count = operator_operands(operation, types);
    return function_resolve(context, operation->built_in, types, count, out);
}

static bool type_needs(uint32_t type, const struct relation *object)
{
    const struct type_info *info = type_info(type_is_array(type) ? type_element(type) : type);
    if (object->kind != OBJECT_EXTENSION) return type_object(type) == object->oid;
    return info != NULL && info->extension != NULL && strcmp(info->extension, object->name) == 0;
}

bool operator_needs(const struct user_operator *operation, const struct relation *object)
{
    const struct function *built_in = operation->built_in != NULL ? function_named(operation->built_in) : NULL;
    const struct extension *extension = built_in != NULL ? function_extension(built_in) : NULL;
    if (object->kind == OBJECT_EXTENSION && extension != NULL && strcmp(extension->name, object->name) == 0)
        return true;
    return operation->routine_oid == object->oid || type_needs(operation->left, object) ||
           type_needs(operation->right, object) || type_needs(operation->result, object);
}

const char *operator_signature(struct sql_context *context, const struct relation *object)
{
    const struct user_operator *operation = object->operation;
    const char *right = type_format(context, operation->right, -1);
    if (object->kind == OBJECT_CAST)
        return arena_printf(context->arena, "cast from %s to %s", right, type_format(context, operation->result, -1));
    return arena_printf(context->arena, "%s(%s,%s)", object->name,
                        operation->left != TYPE_NONE ? type_format(context, operation->left, -1) : "NONE", right);
}

static bool is_hidden(const object_pointer *earlier, size_t count, const struct user_operator *operation)
{
    for (size_t i = 0; i < count; i++)
        if (earlier[i]->operation->left == operation->left && earlier[i]->operation->right == operation->right)
            return true;
    return false;
}

const struct relation *const *schema_find_operators(struct sql_names *names, struct arena *arena,
                                                    const char *namespace_name, const char *name, size_t *out_count)
{
    struct search_path path;
    object_pointer *found = NULL, object;
    *out_count = 0;
    if (schema_next_operation(names, &(uint32_t){0}) == NULL) return NULL;
    search_path_init(&path, names, namespace_name, NAME_OF_OTHER_OBJECT);
    for (size_t i = 0; i < path.count; i++) {
        for (uint32_t after = 0; (object = schema_next_operation(names, &after)) != NULL;) {
            if (object->kind != OBJECT_OPERATOR || object->namespace_oid != path.schemas[i] ||
                strcmp(object->name, name) != 0 || is_hidden(found, *out_count, object->operation))
                continue;
            found = arena_grow(arena, found, *out_count, sizeof(object_pointer));
            found[(*out_count)++] = object;
            names->shadowable = true; /* no guard covers it */
        }
    }
    return found;
}

const struct relation *schema_find_operator(struct sql_names *names, struct arena *arena, const char *namespace_name,
                                            const char *name, uint32_t left, uint32_t right)
{
    uint32_t types[2];
    size_t count = operator_operands(&(struct user_operator){left, right}, types);
    const struct overload *found = overload_taking(
        overloads_named(names, arena, namespace_name, name, OVERLOAD_OPERATOR), types, count);
    return found != NULL ? found->object : NULL;
}

const struct relation *schema_find_cast(struct sql_names *names, uint32_t source, uint32_t target)
{
    const struct relation *object;
    for (uint32_t after = 0; (object = schema_next_operation(names, &after)) != NULL;) {
        if (object->kind != OBJECT_CAST || object->operation->right != source || object->operation->result != target)
            continue;
        names->shadowable = true; /* no guard covers it */
        return object;
    }
    return NULL;
}
