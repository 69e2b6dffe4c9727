/* document.c - errors, builders, lists and dotted paths.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/value/document.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "document/value/collation.h"
#include "document/value/decimal.h"
#include "document/value/field_changes.h"
#include "document/value/lacking.h"
#include "env/fiber_pages.h"

enum { ARRAY_PADDING_MAX = 1500000, SORT_WORK_PER_YIELD = 4 << 20, ENTRIES_PER_YIELD = 1 << 14 };

/* ---- errors ---- */

bool doc_fail(struct doc_context *context, enum doc_code code, const char *format, ...)
{
    if (!doc_ok(context)) return false;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(context->message, sizeof context->message, format, arguments);
    va_end(arguments);
    size_t length = strlen(context->message);
    if (length == sizeof context->message - 1) /* it was cut, perhaps inside a character */
        while (length > 0 && (uint8_t)context->message[length - 1] >= 0x80) context->message[--length] = 0;
    context->code = code;
    return false;
}

bool doc_unsupported(struct doc_context *context, const char *kind, const char *name)
{
    return doc_fail(context, DOC_NOT_IMPLEMENTED, "%s '%s' is unknown or not supported%s", kind, name,
                    doc_lacking(name));
}

static enum doc_code code_of_status(enum status st)
{
    switch (st) {
    case ST_CONFLICT:
    case ST_DEADLOCK:
    case ST_LOCKED:
    case ST_TOO_OLD: return DOC_WRITE_CONFLICT;
    case ST_STOPPED: return DOC_SHUTTING_DOWN;
    case ST_UNAVAILABLE: return DOC_UNAVAILABLE;
    case ST_CANCELLED: return DOC_INTERRUPTED;
    case ST_TIMEOUT: return DOC_TIME_EXPIRED;
    case ST_OUTCOME_UNKNOWN: return DOC_OUTCOME_UNKNOWN;
    case ST_EXISTS: return DOC_DUPLICATE_KEY;
    case ST_TOO_LARGE: return DOC_TOO_LARGE;
    case ST_QUOTA: return DOC_QUOTA_EXCEEDED;
    case ST_READ_ONLY: return DOC_NOT_WRITABLE_PRIMARY;
    case ST_DENIED: return DOC_UNAUTHORIZED;
    default: return DOC_OPERATION_FAILED;
    }
}

bool doc_check_status(struct doc_context *context, enum status st, const struct error *err)
{
    if (st == ST_OK) return true;
    if (doc_ok(context)) context->status = st;
    return doc_fail(context, code_of_status(st), "%s", err->text);
}

enum status doc_status(const struct doc_context *context, struct error *err)
{
    if (doc_ok(context)) return ST_OK;
    return error_set(err, context->status != ST_OK ? context->status : ST_INVALID, "%s", context->message);
}

void doc_clear_error(struct doc_context *context)
{
    context->code = 0;
    context->status = ST_OK;
    context->duplicate_pattern = context->duplicate_value = context->error_info = BSON_NONE;
}

const char *doc_code_name(enum doc_code code)
{
    switch (code) {
    case DOC_BAD_VALUE: return "BadValue";
    case DOC_ILLEGAL_OPERATION: return "IllegalOperation";
    case DOC_INVALID_RESUME_TOKEN: return "InvalidResumeToken";
    case DOC_STREAM_FATAL: return "ChangeStreamFatalError";
    case DOC_HISTORY_LOST: return "ChangeStreamHistoryLost";
    case DOC_FAILED_TO_PARSE: return "FailedToParse";
    case DOC_UNAUTHORIZED: return "Unauthorized";
    case DOC_TYPE_MISMATCH: return "TypeMismatch";
    case DOC_AUTHENTICATION_FAILED: return "AuthenticationFailed";
    case DOC_INVALID_BSON: return "InvalidBSON";
    case DOC_NAMESPACE_NOT_FOUND: return "NamespaceNotFound";
    case DOC_INDEX_NOT_FOUND: return "IndexNotFound";
    case DOC_PATH_NOT_VIABLE: return "PathNotViable";
    case DOC_NOT_SINGLE_VALUE: return "NotSingleValueField";
    case DOC_CONFLICTING_UPDATE: return "ConflictingUpdateOperators";
    case DOC_CURSOR_NOT_FOUND: return "CursorNotFound";
    case DOC_NAMESPACE_EXISTS: return "NamespaceExists";
    case DOC_TIME_EXPIRED: return "MaxTimeMSExpired";
    case DOC_DOLLAR_FIELD: return "DollarPrefixedFieldName";
    case DOC_COMMAND_NOT_FOUND: return "CommandNotFound";
    case DOC_OUTCOME_UNKNOWN: return "WriteConcernFailed";
    case DOC_IMMUTABLE_FIELD: return "ImmutableField";
    case DOC_CANNOT_CREATE_INDEX: return "CannotCreateIndex";
    case DOC_INVALID_OPTIONS: return "InvalidOptions";
    case DOC_INVALID_NAMESPACE: return "InvalidNamespace";
    case DOC_INDEX_OPTIONS_CONFLICT: return "IndexOptionsConflict";
    case DOC_INDEX_KEY_CONFLICT: return "IndexKeySpecsConflict";
    case DOC_OPERATION_FAILED: return "OperationFailed";
    case DOC_WRITE_CONFLICT: return "WriteConflict";
    case DOC_MEMORY_EXCEEDED: return "ExceededMemoryLimit";
    case DOC_PARALLEL_ARRAYS: return "CannotIndexParallelArrays";
    case DOC_NOT_IMPLEMENTED: return "NotImplemented";
    case DOC_NO_SUCH_TRANSACTION: return "NoSuchTransaction";
    case DOC_NOT_IN_TRANSACTION: return "OperationNotSupportedInTransaction";
    case DOC_SHUTTING_DOWN: return "ShutdownInProgress";
    case DOC_TRANSACTION_TOO_OLD: return "TransactionTooOld";
    case DOC_CONVERSION_FAILURE: return "ConversionFailure";
    case DOC_UNAVAILABLE: return "ExceededTimeLimit";
    case DOC_QUOTA_EXCEEDED: return "QuotaExceeded";
    case DOC_NOT_WRITABLE_PRIMARY: return "NotWritablePrimary";
    case DOC_TOO_LARGE: return "BSONObjectTooLarge";
    case DOC_DUPLICATE_KEY: return "DuplicateKey";
    case DOC_USER_NOT_FOUND: return "UserNotFound";
    case DOC_ROLE_NOT_FOUND: return "RoleNotFound";
    case DOC_INTERRUPTED: return "Interrupted";
    case DOC_ROLE_EXISTS: return "Location51002";
    case DOC_USER_EXISTS: return "Location51003";
    case DOC_VIEW_CYCLE: return "GraphContainsCycle";
    case DOC_VALIDATION_FAILURE: return "DocumentValidationFailure";
    case DOC_CAPPED_POSITION_LOST: return "CappedPositionLost";
    case DOC_VIEW_TOO_DEEP: return "ViewDepthLimitExceeded";
    case DOC_IS_A_VIEW: return "CommandNotSupportedOnView";
    case DOC_OPTION_ON_VIEW: return "OptionNotSupportedOnView";
    case DOC_NO_MATCH: return "NoMatchingDocument";
    case DOC_SNAPSHOT_TOO_OLD: return "SnapshotTooOld";
    case DOC_API_VERSION: return "APIVersionError";
    case DOC_API_STRICT: return "APIStrictError";
    case DOC_NO_PLAN: return "NoQueryExecutionPlans";
    case DOC_NO_MERGE_MATCH: return "MergeStageNoMatchingDocument";
    case DOC_BAD_GEO_KEY: return "Location16755";
    case DOC_HASHED_ARRAY: return "Location16766";
    case DOC_UNDEFINED_VARIABLE: return "Location17276";
    default: return "InternalError";
    }
}

bool doc_poll(struct doc_context *context)
{
    struct error err;
    if (context->arena.bytes > DOC_MEMORY_BYTES_MAX)
        return doc_fail(context, DOC_MEMORY_EXCEEDED, "the command needs more than %d MiB of memory",
                        DOC_MEMORY_BYTES_MAX >> 20);
    if (context->caller != NULL) doc_check_status(context, data_yield(context->caller, &err), &err);
    return doc_ok(context) &&
           (context->session == NULL || doc_check_status(context, data_yield(context->session, &err), &err));
}

bool doc_name_in(const char *name, const char *names)
{
    for (size_t length; *names != 0; names += length + (names[length] != 0)) {
        length = strcspn(names, " ");
        if (strncmp(name, names, length) == 0 && name[length] == 0) return true;
    }
    return false;
}

bool doc_expect(struct doc_context *context, struct bson value, enum bson_type type, const char *what)
{
    return value.type == type || doc_fail(context, DOC_TYPE_MISMATCH, "%s must be of type %s, not %s", what,
                                          bson_type_name(type), bson_type_name(value.type));
}

bool doc_option_is_neutral(struct bson_field option)
{
    struct bson value = option.value;
    if (doc_name_in(option.name,
                    "capped tailable awaitData oplogReplay returnKey showRecordId snapshot hidden dropDups "
                    "prepareUnique temp recordPreImages clusteredIndex explain"))
        return !bson_is_true(value);
    if (doc_name_in(option.name, "validator storageEngine indexOptionDefaults collation let min max") &&
        value.type == BSON_DOCUMENT && bson_count(value) == 0)
        return true;
    if (strcmp(option.name, "collation") == 0)
        return bson_count(value) == 1 && strcmp(bson_text(bson_get(value, "locale")), "simple") == 0;
    return strcmp(option.name, "autoIndexId") == 0 && bson_is_true(value);
}

bool doc_check_fields(struct doc_context *context, struct bson document, const char *what, const char *names)
{
    for (struct bson_field field = bson_fields(document); bson_next(&field);)
        if (!doc_name_in(field.name, names) && !doc_option_is_neutral(field))
            return doc_fail(context, DOC_NOT_IMPLEMENTED, "option '%s' of %s is unknown or not supported%s", field.name,
                            what, doc_lacking(field.name));
    return doc_expect(context, document, BSON_DOCUMENT, what);
}

size_t doc_size(struct doc_context *context, struct bson value, const char *what)
{
    int64_t number = 0;
    if (bson_is_nullish(value) || (bson_whole(value, &number) && number >= 0)) return (size_t)number;
    doc_fail(context, DOC_BAD_VALUE, "%s must be a whole number that is not negative", what);
    return 0;
}

/* ---- making values ---- */

struct bson doc_copy(struct doc_context *context, struct bson value)
{
    return (struct bson){value.type, bytes_of(arena_copy(&context->arena, value.data.p, value.data.n), value.data.n)};
}

struct bson doc_wide(struct doc_context *context, enum bson_type type, int64_t number)
{
    return doc_copy(context, (struct bson){type, bytes_of(&number, sizeof number)});
}

struct bson doc_integer(struct doc_context *context, int64_t number)
{
    if (number < INT32_MIN || number > INT32_MAX) return doc_wide(context, BSON_INT64, number);
    int32_t narrow = (int32_t)number;
    return doc_copy(context, (struct bson){BSON_INT32, bytes_of(&narrow, sizeof narrow)});
}

struct bson doc_double(struct doc_context *context, double number)
{
    return doc_copy(context, (struct bson){BSON_DOUBLE, bytes_of(&number, sizeof number)});
}

struct bson doc_string(struct doc_context *context, struct bytes text)
{
    uint8_t *data = arena_zalloc(&context->arena, text.n + 5);
    put_u32(data, (uint32_t)text.n + 1);
    if (text.n != 0) memcpy(data + 4, text.p, text.n);
    return (struct bson){BSON_STRING, {data, text.n + 5}};
}

struct bytes doc_key(struct doc_context *context, struct bson value)
{
    struct buf key = {0};
    collation_put_key(context, &context->collation, value, &key);
    struct bytes kept = bytes_of(arena_copy(&context->arena, key.p, key.n), key.n);
    buf_deinit(&key);
    return kept;
}

int doc_compare(struct doc_context *context, struct bson a, struct bson b)
{
    if (collation_is_simple(&context->collation) || bson_rank(a) != bson_rank(b)) return bson_compare(a, b);
    struct arena_mark mark = arena_mark(&context->arena);
    int order = bytes_compare(doc_key(context, a), doc_key(context, b));
    arena_release(&context->arena, mark);
    return order;
}

struct bytes doc_join(struct doc_context *context, struct bytes a, struct bytes b)
{
    uint8_t *joined = arena_alloc(&context->arena, a.n + b.n);
    if (a.n != 0) memcpy(joined, a.p, a.n);
    if (b.n != 0) memcpy(joined + a.n, b.p, b.n);
    return bytes_of(joined, a.n + b.n);
}

uint64_t doc_random(struct doc_context *context)
{
    if (context->session != NULL) return env_random_u64(env_loop_env(data_loop(data_of(context->session))));
    return doc_unsupported(context, "in this place, the operator", "$rand");
}

struct bson doc_arithmetic(struct doc_context *context, char operation, struct bson a, struct bson b)
{

    if (operation == '%' && bson_number(b) == 0) doc_fail(context, DOC_BAD_VALUE, "can't $mod by zero");
    if (!doc_ok(context)) return BSON_NULL_VALUE;
    if (a.type == BSON_DECIMAL || b.type == BSON_DECIMAL)
        return decimal_value(context, decimal_compute(operation, decimal_of(a, DECIMAL_DIGITS_OF_DOUBLE),
                                                      decimal_of(b, DECIMAL_DIGITS_OF_DOUBLE)));
    if (bson_is_integer(a) && bson_is_integer(b)) {
        __int128 x = (int64_t)bson_number(a), y = (int64_t)bson_number(b);
        __int128 exact = operation == '+' ? x + y : operation == '-' ? x - y : operation == '*' ? x * y : x % y;
        if (exact < INT64_MIN || exact > INT64_MAX) return doc_double(context, (double)exact);
        if (a.type == BSON_INT32 && b.type == BSON_INT32) return doc_integer(context, (int64_t)exact);
        return doc_wide(context, BSON_INT64, (int64_t)exact);
    }
    double x = (double)bson_number(a), y = (double)bson_number(b);
    return doc_double(context, operation == '+'   ? x + y
                               : operation == '-' ? x - y
                               : operation == '*' ? x * y
                                                  : fmod(x, y));
}

struct doc_builder doc_begin(struct doc_context *context, enum bson_type type)
{
    return (struct doc_builder){context, type, arena_alloc(&context->arena, 64), 4, 64, 0};
}

void doc_put(struct doc_builder *builder, const char *name, struct bson value)
{
    char index[24];
    if (value.type == BSON_MISSING) return;
    if (builder->type == BSON_ARRAY) {
        index[u64_to_text(builder->count, index)] = 0;
        name = index;
    }
    size_t name_size = strlen(name) + 1, size = builder->size + 1 + name_size + value.data.n;
    if (size > DOC_BUILT_BYTES_MAX) {
        doc_fail(builder->context, DOC_TOO_LARGE, "a value is larger than %d bytes", DOC_BUILT_BYTES_MAX);
        return;
    }
    if (size >= builder->capacity) {
        builder->capacity = MAX(size + 64, builder->capacity * 2);
        builder->data = memcpy(arena_alloc(&builder->context->arena, builder->capacity), builder->data, builder->size);
    }
    uint8_t *at = builder->data + builder->size;
    *at = (uint8_t)value.type;
    memcpy(at + 1, name, name_size);
    if (value.data.n != 0) memcpy(at + 1 + name_size, value.data.p, value.data.n);
    builder->size = size;
    builder->count++;
}

void doc_append(struct doc_builder *array, struct bson value)
{
    size_t size = array->size + 32 + value.data.n; /* with room for the type and the index */
    if (size >= array->capacity && size <= DOC_BUILT_BYTES_MAX) {
        array->capacity = MAX(size + 64, array->capacity * 2);
        uint8_t *larger = arena_alloc(&array->context->arena, array->capacity);
        fiber_touch_pages(larger, size);
        array->data = memcpy(larger, array->data, array->size);
    }
    doc_put(array, "", value);
}

void doc_put_all(struct doc_builder *builder, struct bson container)
{
    for (struct bson_field field = bson_fields(container); bson_next(&field);)
        doc_put(builder, field.name, field.value);
}

void doc_put_integer(struct doc_builder *builder, const char *name, int64_t number)
{
    doc_put(builder, name, doc_integer(builder->context, number));
}

void doc_put_text(struct doc_builder *builder, const char *name, const char *text)
{
    doc_put(builder, name, doc_string(builder->context, bytes_str(text)));
}

struct bson doc_end(struct doc_builder *builder)
{
    put_u32(builder->data, (uint32_t)builder->size + 1);
    builder->data[builder->size] = 0;
    return (struct bson){builder->type, {builder->data, builder->size + 1}};
}

struct bson doc_of(struct doc_context *context, const char *name, struct bson value)
{
    struct doc_builder builder = doc_begin(context, BSON_DOCUMENT);
    doc_put(&builder, name, value);
    return doc_end(&builder);
}

/* ---- lists ---- */

/* As arena_grow for a full list. Most of the time goes to the page faults of the new memory. */
static void double_in_pieces(struct doc_context *context, struct doc_list *list)
{
    struct doc_entry *larger = arena_alloc(&context->arena, 2 * list->count * sizeof *larger);
    for (size_t at = 0; at < list->count; at += ENTRIES_PER_YIELD) {
        memcpy(larger + at, list->entries + at, ENTRIES_PER_YIELD * sizeof *larger);
        if (fiber_current() != NULL) fiber_yield();
    }
    larger[list->count] = (struct doc_entry){0};
    list->entries = larger;
}

struct doc_entry *doc_list_add(struct doc_context *context, struct doc_list *list, struct bson value)
{
    if (list->count > ENTRIES_PER_YIELD && (list->count & (list->count - 1)) == 0) double_in_pieces(context, list);
    else list->entries = arena_grow(&context->arena, list->entries, list->count, sizeof *list->entries);
    list->entries[list->count].value = value;
    return &list->entries[list->count++];
}

static int compare_keys(const void *a, const void *b)
{
    return bytes_compare(((const struct doc_entry *)a)->key, ((const struct doc_entry *)b)->key);
}

static int compare_entries(const void *a, const void *b)
{
    int order = compare_keys(a, b);
    size_t left = ((const struct doc_entry *)a)->position, right = ((const struct doc_entry *)b)->position;
    return order != 0 ? order : (left > right) - (left < right);
}

/* `work` counts the bytes handled since the sort last yielded. */
static void count_sort_work(size_t *work, size_t bytes)
{
    *work += bytes;
    if (*work <= SORT_WORK_PER_YIELD || fiber_current() == NULL) return;
    *work = 0;
    fiber_yield();
}

struct sorting {
    const struct doc_entry *entries;
    size_t work;
};

static int compare_at(const void *a, const void *b, void *ctx)
{
    struct sorting *sorting = ctx;
    const struct doc_entry *left = &sorting->entries[*(const size_t *)a];
    count_sort_work(&sorting->work, 64 + left->key.n);
    return compare_entries(left, &sorting->entries[*(const size_t *)b]);
}

/* It sorts positions and then moves the entries, cycle by cycle. qsort_r would do the same, but could not yield there. */
void doc_list_sort(struct doc_list *list)
{
    struct doc_entry *entries = list->entries;
    struct sorting sorting = {entries};
    size_t few[16], *sources = list->count <= ARRAY_COUNT(few) ? few : mem_alloc(list->count * sizeof *sources);
    for (size_t i = 0; i < list->count; i++) {
        sources[i] = entries[i].position = i;
        count_sort_work(&sorting.work, sizeof *entries);
    }
    qsort_r(sources, list->count, sizeof *sources, compare_at, &sorting);
    for (size_t first = 0; first < list->count; first++) {
        struct doc_entry displaced = entries[first];
        for (size_t at = first, source; (source = sources[at]) != at; at = source) {
            entries[at] = source == first ? displaced : entries[source];
            sources[at] = at;
            count_sort_work(&sorting.work, 256);
        }
    }
    if (sources != few) mem_free(sources);
}

void doc_list_unique(struct doc_list *list)
{
    size_t kept = 0;
    doc_list_sort(list);
    for (size_t i = 0; i < list->count; i++)
        if (kept == 0 || !bytes_equal(list->entries[kept - 1].key, list->entries[i].key))
            list->entries[kept++] = list->entries[i];
    list->count = kept;
}

bool doc_list_has(const struct doc_list *sorted, struct bytes key)
{
    struct doc_entry wanted = {.key = key};
    return sorted->count != 0 && bsearch(&wanted, sorted->entries, sorted->count, sizeof wanted, compare_keys) != NULL;
}

struct doc_list doc_list_of(struct doc_context *context, struct bson array)
{
    struct doc_list list = {0};
    for (struct bson_field field = bson_fields(array); bson_next(&field) && doc_poll(context);)
        doc_list_add(context, &list, field.value);
    return list;
}

struct doc_list doc_set_of(struct doc_context *context, struct doc_list values)
{
    for (size_t i = 0; i < values.count; i++) {
        if (!doc_poll_at(context, i)) return (struct doc_list){0};
        values.entries[i].key = doc_key(context, values.entries[i].value);
    }
    doc_list_unique(&values);
    return values;
}

struct bson doc_array_of(struct doc_context *context, struct doc_list list)
{
    struct doc_builder array = doc_begin(context, BSON_ARRAY);
    for (size_t i = 0; i < list.count && doc_poll_at(context, i); i++) doc_append(&array, list.entries[i].value);
    return doc_end(&array);
}

/* ---- dotted paths ---- */

struct bytes doc_path_head(const char *path) { return bytes_of(path, strcspn(path, ".")); }

const char *doc_path_tail(const char *path)
{
    const char *dot = strchr(path, '.');
    return dot != NULL ? dot + 1 : NULL;
}

bool doc_check_path(struct doc_context *context, const char *path)
{
    size_t depth = 0;
    for (const char *part = path; part != NULL; part = doc_path_tail(part)) {
        bool is_of_reference = part != path && *part == '$' &&
                               doc_name_in(arena_string(&context->arena, doc_path_head(part)), "$ref $id $db");
        if (*part == '$' && !is_of_reference)
            return doc_unsupported(context, "a part with '$' in the field path", path);
        if (doc_path_head(part).n == 0 || ++depth > BSON_DEPTH_MAX)
            return doc_fail(context, DOC_BAD_VALUE, "field path '%s' has an empty part or too many parts", path);
    }
    return true;
}

/* With `for_index`, an array element that cannot have the path counts as a missing value. */
static void collect(struct doc_context *context, struct bson value, const char *path, size_t position, bool for_index,
                    struct doc_list *out)
{
    if (path == NULL || !bson_is_container(value)) {
        doc_list_add(context, out, path == NULL ? value : BSON_NONE)->position = position;
        return;
    }
    struct bson child = bson_get_bytes(value, doc_path_head(path));
    const char *tail = doc_path_tail(path);
    if (value.type == BSON_DOCUMENT || (tail != NULL && bson_is_container(child)))
        collect(context, child, tail, position, for_index, out);
    else if (tail == NULL && child.type != BSON_MISSING)
        *doc_list_add(context, out,
                      child) = (struct doc_entry){.value = child, .position = position, .is_element = true};
    if (value.type == BSON_DOCUMENT) return;
    size_t index = 1;
    for (struct bson_field element = bson_fields(value); bson_next(&element) && doc_poll(context); index++) {
        if (element.value.type == BSON_DOCUMENT)
            collect(context, element.value, path, position != 0 ? position : index, for_index, out);
        else if (for_index && child.type == BSON_MISSING) doc_list_add(context, out, BSON_NONE);
    }
}

struct doc_list doc_path_values(struct doc_context *context, struct bson root, const char *path)
{
    struct doc_list values = {0};
    collect(context, root, path, 0, false, &values);
    return values;
}

struct doc_list doc_path_elements(struct doc_context *context, struct bson root, const char *path)
{
    struct doc_list values = {0}, elements = {0};
    collect(context, root, path, 0, true, &values);
    for (size_t i = 0; i < values.count; i++) {
        struct bson value = values.entries[i].value;
        if (value.type != BSON_ARRAY || values.entries[i].is_element) {
            doc_list_add(context, &elements, bson_or_null(value));
            continue;
        }
        if (bson_first(value).value.type == BSON_MISSING)
            doc_list_add(context, &elements, (struct bson){.type = BSON_UNDEFINED});
        for (struct bson_field element = bson_fields(value); bson_next(&element) && doc_poll(context);)
            doc_list_add(context, &elements, element.value);
    }
    if (elements.count == 0) doc_list_add(context, &elements, BSON_NULL_VALUE);
    return elements;
}

struct bson doc_path_get(struct bson root, const char *path)
{
    for (; path != NULL; path = doc_path_tail(path)) root = bson_get_bytes(root, doc_path_head(path));
    return root;
}

static int compare_to_change(const void *name, const void *change)
{
    return strcmp(name, ((const struct field_change *)change)->name);
}

static struct field_change *find_change(const struct field_change *changes, size_t count, const char *name)
{
    return (struct field_change *)bsearch(name, changes, count, sizeof *changes, compare_to_change);
}

void field_changes_read(struct bson root, struct field_change *changes, size_t count)
{
    size_t found = 0;
    for (struct bson_field field = bson_fields(root); found < count && bson_next(&field);) {
        struct field_change *change = find_change(changes, count, field.name);
        if (change == NULL || change->old.type != BSON_MISSING) continue;
        change->old = field.value;
        found++;
    }
}

static bool is_unchanged(const struct field_change *change)
{
    return change->value.type == change->old.type &&
           (change->old.type == BSON_MISSING || change->value.data.p == change->old.data.p);
}

static bool is_new(const struct field_change *change)
{
    return change->old.type == BSON_MISSING && change->value.type != BSON_MISSING;
}

static void check_new_field(struct doc_context *context, struct bson root, const char *name)
{
    uint64_t index = 0;
    if (!bson_is_container(root) || (root.type == BSON_ARRAY && !bytes_to_u64(bytes_str(name), &index)))
        doc_fail(context, DOC_PATH_NOT_VIABLE, "Cannot create field '%s' in an element of type %s", name,
                 bson_type_name(root.type));
    if (index > ARRAY_PADDING_MAX)
        doc_fail(context, DOC_BAD_VALUE, "can't backfill more than %d elements", ARRAY_PADDING_MAX);
}

/* By name, element 10 would come before element 9. */
static void put_new_elements(struct doc_builder *array, const struct field_change *changes, size_t count)
{
    struct doc_context *context = array->context;
    struct doc_list added = {0};
    for (const struct field_change *change = changes; change < changes + count; change++) {
        uint64_t index;
        if (!is_new(change) || !bytes_to_u64(bytes_str(change->name), &index)) continue;
        uint8_t *key = arena_alloc(&context->arena, sizeof index);
        put_be64(key, index);
        doc_list_add(context, &added, change->value)->key = bytes_of(key, sizeof index);
    }
    if (added.count > 1) doc_list_sort(&added);
    for (size_t i = 0; i < added.count; i++) {
        while (array->count < get_be64(added.entries[i].key.p) && doc_ok(context)) doc_put(array, "", BSON_NULL_VALUE);
        doc_put(array, "", added.entries[i].value);
    }
}

struct bson field_changes_apply(struct doc_context *context, struct bson root, const struct field_change *changes,
                                size_t count)
{
    size_t first = 0;
    while (first < count && is_unchanged(&changes[first])) first++;
    if (first == count) return root;
    if (root.type == BSON_MISSING) root = BSON_EMPTY;
    for (size_t i = first; i < count; i++)
        if (is_new(&changes[i])) check_new_field(context, root, changes[i].name);
    if (!doc_poll(context)) return root;
    struct doc_builder copy = doc_begin(context, root.type);
    for (struct bson_field field = bson_fields(root); bson_next(&field);) {
        const struct field_change *change = find_change(changes, count, field.name);
        struct bson value = change != NULL ? change->value : field.value;
        doc_put(&copy, field.name, root.type == BSON_ARRAY && value.type == BSON_MISSING ? BSON_NULL_VALUE : value);
    }
    if (root.type == BSON_ARRAY) put_new_elements(&copy, changes, count);
    for (size_t i = first; i < count && root.type != BSON_ARRAY; i++)
        if (is_new(&changes[i])) doc_put(&copy, changes[i].name, changes[i].value);
    return doc_end(&copy);
}

struct bson doc_path_set(struct doc_context *context, struct bson root, const char *path, struct bson value)
{
    if (path == NULL) return value;
    struct field_change change = {arena_string(&context->arena, doc_path_head(path))};
    field_changes_read(root, &change, 1);
    change.value = doc_path_set(context, change.old, doc_path_tail(path), value);
    return field_changes_apply(context, root, &change, 1);
}
