/* result.c - a command's result, in words or as JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/result.h"

#include <stdarg.h>

#include "base/utf8.h"

bool cli_json;
static json_t *result;

void cli_say(const char *format, ...)
{
    if (cli_json) return;
    va_list arguments;
    va_start(arguments, format);
    vprintf(format, arguments);
    va_end(arguments);
}

FILE *cli_remarks(void) { return cli_json ? stderr : stdout; }

json_t *cli_json_bytes(struct bytes text)
{
    if (text.p == NULL) return json_null();
    struct buf valid = {0};
    while (text.n != 0) {
        size_t length = utf8_valid_bytes(text), taken = length != 0 ? length : 1;
        buf_put_bytes(&valid, length != 0 ? bytes_of(text.p, length) : BYTES_LIT("\uFFFD"));
        text = bytes_of(text.p + taken, text.n - taken);
    }
    json_t *string = json_stringn(valid.n != 0 ? (const char *)valid.p : "", valid.n);
    buf_deinit(&valid);
    return string;
}

json_t *cli_json_text(const char *text) { return text != NULL ? cli_json_bytes(bytes_str(text)) : json_null(); }
json_t *cli_json_number(uint64_t number) { return json_integer((json_int_t)number); }
json_t *cli_json_flag(bool flag) { return json_boolean(flag); }

json_t *cli_object(const struct cli_field *fields)
{
    json_t *object = json_object();
    for (; fields->key != NULL; fields++) json_object_set_new(object, fields->key, fields->value);
    return object;
}

void cli_result_merge(json_t *object)
{
    if (cli_json && result == NULL) result = json_object();
    if (cli_json) json_object_update(result, object);
    json_decref(object);
}

void cli_result_append(const char *list, json_t *item)
{
    if (json_object_get(result, list) == NULL) CLI_RESULT(FIELD(list, json_array()));
    json_array_append_new(json_object_get(result, list),
                          item); /* without --json there is no array, and it frees the item */
}

void cli_result_end(void)
{
    if (result == NULL) return;
    json_dumpf(result, stdout, JSON_COMPACT | JSON_ENSURE_ASCII); /* so that nothing in it steers a terminal */
    putchar('\n');
    json_decref(result);
    result = NULL;
}
