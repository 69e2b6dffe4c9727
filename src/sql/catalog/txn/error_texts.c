/* error_texts.c - the texts of an error that are too long for struct sql_error.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/txn/error_texts.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/mem.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/txn/txn.h"

#define FIELD(member)                                                             \
    {                                                                             \
        offsetof(struct sql_error, member), sizeof((struct sql_error *)0)->member \
    }

static const struct {
    size_t offset, size;
} fields[ERROR_TEXT_COUNT] = {FIELD(message), FIELD(detail), FIELD(hint), FIELD(internal_query)};

enum { CHARACTER_BYTES_MAX = 4 };

struct error_texts {
    char *whole[ERROR_TEXT_COUNT]; /* NULL: it was short */
};

void error_text_set(struct sql_txn *txn, struct sql_error *error, enum error_text which, const char *text)
{
    struct bytes whole = utf8_clip(bytes_of(text, strnlen(text, ERROR_TEXT_BYTES_MAX + 1)), ERROR_TEXT_BYTES_MAX);
    struct bytes start = utf8_clip(whole, fields[which].size - 1);
    char *field = (char *)error + fields[which].offset, *kept = NULL;
    if (start.n < whole.n) {
        kept = mem_copy(text, whole.n + 1);
        kept[whole.n] = 0;
        if (txn->error_texts == NULL) txn->error_texts = mem_zalloc(sizeof *txn->error_texts);
    }
    memmove(field, text, start.n);
    field[start.n] = 0;
    if (txn->error_texts == NULL) return;
    mem_free(txn->error_texts->whole[which]);
    txn->error_texts->whole[which] = kept;
}

void error_text_detail(struct sql_txn *txn, struct sql_error *error, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int length = vsnprintf(NULL, 0, format, arguments);
    va_end(arguments);
    size_t size = MIN((size_t)MAX(length, 0), (size_t)ERROR_TEXT_BYTES_MAX + 1) + 1;
    char *text = mem_zalloc(size);
    va_start(arguments, format);
    vsnprintf(text, size, format, arguments);
    va_end(arguments);
    error_text_set(txn, error, ERROR_DETAIL, text);
    mem_free(text);
}

/* The field may have been set anew since, or emptied to hide a row's values. */
const char *error_text_peek(const struct sql_txn *txn, const struct sql_error *error, enum error_text which)
{
    const char *field = (const char *)error + fields[which].offset;
    const char *whole = txn != NULL && txn->error_texts != NULL ? txn->error_texts->whole[which] : NULL;
    if (whole == NULL) return field;
    size_t length = strlen(field);
    return length + CHARACTER_BYTES_MAX >= fields[which].size && strncmp(whole, field, length) == 0 ? whole : field;
}

void error_texts_forget(struct sql_txn *txn)
{
    if (txn->error_texts == NULL) return;
    for (size_t i = 0; i < ERROR_TEXT_COUNT; i++) mem_free(txn->error_texts->whole[i]);
    mem_free(txn->error_texts);
    txn->error_texts = NULL;
}
