/* document.h - the context of one command on documents: its memory, its error, and the values that it builds.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: every result lives in the context's arena.
 * Errors:    the first error stays in the context. Later calls are safe but their results mean nothing, so a caller checks
 *            doc_ok before it stores or returns a result, and doc_poll in each loop that can be long. */
#ifndef CAIRN_DOCUMENT_VALUE_DOCUMENT_H
#define CAIRN_DOCUMENT_VALUE_DOCUMENT_H

#include "base/arena.h"
#include "data/data.h"
#include "document/value/bson.h"

enum { DOC_MEMORY_BYTES_MAX = 256 << 20, DOC_BUILT_BYTES_MAX = 48000000 /* of a value on the way */ };

/* MongoDB's error codes. */
enum doc_code {
    DOC_INTERNAL_ERROR = 1,
    DOC_BAD_VALUE = 2,
    DOC_VIEW_CYCLE = 5,
    DOC_FAILED_TO_PARSE = 9,
    DOC_USER_NOT_FOUND = 11,
    DOC_UNAUTHORIZED = 13,
    DOC_TYPE_MISMATCH = 14,
    DOC_AUTHENTICATION_FAILED = 18,
    DOC_ILLEGAL_OPERATION = 20,
    DOC_INVALID_BSON = 22,
    DOC_NAMESPACE_NOT_FOUND = 26,
    DOC_INDEX_NOT_FOUND = 27,
    DOC_PATH_NOT_VIABLE = 28,
    DOC_ROLE_NOT_FOUND = 31,
    DOC_CONFLICTING_UPDATE = 40,
    DOC_CURSOR_NOT_FOUND = 43,
    DOC_NO_MATCH = 47,
    DOC_NAMESPACE_EXISTS = 48,
    DOC_TIME_EXPIRED = 50,
    DOC_DOLLAR_FIELD = 52,
    DOC_NOT_SINGLE_VALUE = 54,
    DOC_COMMAND_NOT_FOUND = 59,
    DOC_OUTCOME_UNKNOWN = 64,
    DOC_IMMUTABLE_FIELD = 66,
    DOC_CANNOT_CREATE_INDEX = 67,
    DOC_INVALID_OPTIONS = 72,
    DOC_INVALID_NAMESPACE = 73,
    DOC_INDEX_OPTIONS_CONFLICT = 85,
    DOC_INDEX_KEY_CONFLICT = 86,
    DOC_SHUTTING_DOWN = 91,
    DOC_OPERATION_FAILED = 96,
    DOC_WRITE_CONFLICT = 112,
    DOC_VALIDATION_FAILURE = 121,
    DOC_CAPPED_POSITION_LOST = 136,
    DOC_MEMORY_EXCEEDED = 146,
    DOC_VIEW_TOO_DEEP = 165,
    DOC_IS_A_VIEW = 166,
    DOC_OPTION_ON_VIEW = 167,
    DOC_PARALLEL_ARRAYS = 171,
    DOC_TRANSACTION_TOO_OLD = 225,
    DOC_NOT_IMPLEMENTED = 238,
    DOC_SNAPSHOT_TOO_OLD = 239,
    DOC_CONVERSION_FAILURE = 241,
    DOC_NO_SUCH_TRANSACTION = 251,
    DOC_INVALID_RESUME_TOKEN = 260,
    DOC_UNAVAILABLE = 262,
    DOC_NOT_IN_TRANSACTION = 263,
    DOC_STREAM_FATAL = 280,
    DOC_HISTORY_LOST = 286,
    DOC_NO_PLAN = 291,
    DOC_API_VERSION = 322,
    DOC_API_STRICT = 323,
    DOC_NOT_WRITABLE_PRIMARY = 10107,
    DOC_TOO_LARGE = 10334,
    DOC_DUPLICATE_KEY = 11000,
    DOC_INTERRUPTED = 11601,
    DOC_QUOTA_EXCEEDED = 12501,
    DOC_NO_MERGE_MATCH = 13113,
    DOC_BAD_GEO_KEY = 16755,
    DOC_HASHED_ARRAY = 16766,
    DOC_UNDEFINED_VARIABLE = 17276,
    DOC_UNKNOWN_STAGE = 40324,
    DOC_ROLE_EXISTS = 51002,
    DOC_USER_EXISTS = 51003,
};

struct collection_cache;
struct map;
struct query_budget;
struct text_query;
struct variable;

enum { COLLATION_LOCALE_BYTES = 96 };

/* How strings compare (collation.h). Zero: by their bytes. */
struct doc_collation {
    char locale[COLLATION_LOCALE_BYTES]; /* a language tag, with the options */
};

struct doc_context {
    struct arena arena;
    struct data_session *session;     /* NULL where nothing is stored, as in a fuzz target */
    struct data_session *caller;      /* another session whose cancel and deadline apply too; may be NULL */
    struct collection_cache *cache;   /* set only if the transaction is one statement that can be run again */
    const struct variable *variables; /* of the command's `let`, and of the $lookup stages that are running */
    struct query_budget *budget;      /* the node's, for what can spill (spool.h); may be NULL */
    struct doc_collation collation;
    const struct text_query *text_query; /* of the last scan with $text; may be NULL */
    struct map *text_scores;             /* of its matches, by _id, where later stages change them; may be NULL */
    unsigned view_depth;                 /* of the views that are being read */
    bool reads_nearby;                   /* from any replica, without a snapshot */
    uint64_t now_ms;
    enum doc_code code; /* 0: no error */
    enum status status; /* of the data API, if the error came from there */
    char message[512];
    struct bson duplicate_pattern, duplicate_value; /* with DOC_DUPLICATE_KEY */
    struct bson error_info;                         /* with DOC_VALIDATION_FAILURE */
};

static inline bool doc_ok(const struct doc_context *context) { return context->code == 0; }
/* These three return false. */
bool doc_fail(struct doc_context *context, enum doc_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool doc_unsupported(struct doc_context *context, const char *kind, const char *name);
bool doc_check_status(struct doc_context *context, enum status st, const struct error *err); /* unless st is ST_OK */
enum status doc_status(const struct doc_context *context, struct error *err); /* the error, for txn_run */
void doc_clear_error(struct doc_context *context);
const char *doc_code_name(enum doc_code code);
/* Lets other fibers run, and checks the memory limit and the deadline. Returns doc_ok. */
bool doc_poll(struct doc_context *context);
/* For a loop with cheap steps: polls at every 256th. */
static inline bool doc_poll_at(struct doc_context *context, size_t step)
{
    return step % 256 != 255 || doc_poll(context);
}
/* Whether the option has a value that asks for nothing, as `capped: false` does. */
bool doc_option_is_neutral(struct bson_field option);
/* Fails unless the value is a document whose fields are neutral or among the names, which are separated by spaces. */
bool doc_check_fields(struct doc_context *context, struct bson document, const char *what, const char *names);
bool doc_name_in(const char *name, const char *names);
/* Fails unless the value has this type. */
bool doc_expect(struct doc_context *context, struct bson value, enum bson_type type, const char *what);
/* A whole number that is not negative; 0 if the value is missing. */
size_t doc_size(struct doc_context *context, struct bson value, const char *what);

/* ---- making values ---- */

struct bson doc_copy(struct doc_context *context, struct bson value);
struct bson doc_integer(struct doc_context *context, int64_t number);                   /* 32 bits wide if it fits */
struct bson doc_wide(struct doc_context *context, enum bson_type type, int64_t number); /* a long, date or timestamp */
struct bson doc_double(struct doc_context *context, double number);
struct bson doc_string(struct doc_context *context, struct bytes text);
struct bytes doc_join(struct doc_context *context, struct bytes a, struct bytes b);
/* A commit timestamp as a BSON timestamp, which has seconds and a counter. */
static inline uint64_t doc_stamp_of_time(hlc_t time)
{
    uint64_t seconds = hlc_ms(time) / 1000;
    return seconds << 32 | (time - hlc_from_ms(seconds * 1000));
}
static inline hlc_t doc_time_of_stamp(uint64_t stamp) { return hlc_from_ms((stamp >> 32) * 1000) + (uint32_t)stamp; }
uint64_t doc_random(struct doc_context *context);
/* These follow the context's collation. */
struct bytes doc_key(struct doc_context *context, struct bson value);
int doc_compare(struct doc_context *context, struct bson a, struct bson b);
/* `operation` is one of + - * %, or / with a decimal. The result has the wider type of the two numbers, or a wider one if it overflows. */
struct bson doc_arithmetic(struct doc_context *context, char operation, struct bson a, struct bson b);

struct doc_builder {
    struct doc_context *context;
    enum bson_type type; /* BSON_DOCUMENT or BSON_ARRAY */
    uint8_t *data;
    size_t size, capacity, count;
};
struct doc_builder doc_begin(struct doc_context *context, enum bson_type type);
/* A missing value adds nothing. An array ignores the name. */
void doc_put(struct doc_builder *builder, const char *name, struct bson value);
void doc_append(struct doc_builder *array, struct bson value); /* as doc_put, but a large array yields as it grows */
void doc_put_all(struct doc_builder *builder, struct bson container); /* its fields */
void doc_put_integer(struct doc_builder *builder, const char *name, int64_t number);
void doc_put_text(struct doc_builder *builder, const char *name, const char *text);
struct bson doc_end(struct doc_builder *builder);
struct bson doc_of(struct doc_context *context, const char *name, struct bson value); /* with this one field */

/* ---- lists ---- */

struct doc_entry {
    struct bson value;
    struct bytes key; /* for sorting and grouping */
    size_t position;  /* breaks ties in a sort; from doc_path_values, 1 + the index in the first array passed, or 0 */
    bool is_element;  /* from doc_path_values: the path ended in an array index, so a query does not look inside */
};
struct doc_list {
    struct doc_entry *entries;
    size_t count;
};
struct doc_entry *doc_list_add(struct doc_context *context, struct doc_list *list, struct bson value);
void doc_list_sort(struct doc_list *list);   /* by key; stable */
void doc_list_unique(struct doc_list *list); /* sorts, and keeps the first entry of each key */
bool doc_list_has(const struct doc_list *sorted, struct bytes key);
struct doc_list doc_list_of(struct doc_context *context, struct bson array);
struct doc_list doc_set_of(struct doc_context *context, struct doc_list values); /* keyed by value, and unique */
struct bson doc_array_of(struct doc_context *context, struct doc_list list);

/* ---- dotted paths ---- */

struct bytes doc_path_head(const char *path);
const char *doc_path_tail(const char *path); /* NULL after the last part */
bool doc_check_path(struct doc_context *context, const char *path);
/* Every value at the path, as a query sees them: through arrays, and with missing values. A NULL path is the value itself. */
struct doc_list doc_path_values(struct doc_context *context, struct bson root, const char *path);
/* The same as an index sees them: an array gives its elements, and a missing value is null. Never empty. */
struct doc_list doc_path_elements(struct doc_context *context, struct bson root, const char *path);
/* The one value at the path; numbers select the elements of arrays. */
struct bson doc_path_get(struct bson root, const char *path);
/* A copy of the document with the value at the path. A missing value removes the field. */
struct bson doc_path_set(struct doc_context *context, struct bson root, const char *path, struct bson value);

#endif
