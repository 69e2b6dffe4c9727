/* copy_line.c - see copy_line.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/shell/copy_line.h"

/* A parenthesis, a quoted text with its quotes, or a word. It is empty at the end, and at a quote that is not closed. */
static struct bytes next_token(const char **text)
{
    const char *first = *text + strspn(*text, " \t"), *end = first;
    bool has_escapes = (*first == 'e' || *first == 'E') && first[1] == '\'';
    char quote = first[has_escapes];
    if (quote == '\'' || quote == '"') {
        for (end += has_escapes + 1; *end != 0 && (*end != quote || end[1] == quote); end++)
            if (*end == quote || (has_escapes && *end == '\\' && end[1] != 0)) end++;
        end = *end != 0 ? end + 1 : first;
    } else {
        end += *first == '(' || *first == ')' ? 1 : strcspn(first, " \t()'\"");
    }
    *text = end;
    return bytes_of(first, (size_t)(end - first));
}

static void put_path(struct bytes token, struct buf *out)
{
    size_t quotes = token.p[0] == '\'' || token.p[0] == '"';
    for (size_t i = quotes; i < token.n - quotes; i++) {
        buf_put_u8(out, token.p[i]);
        if (quotes != 0 && token.p[i] == token.p[0]) i++;
    }
    buf_put_u8(out, 0);
}

enum status copy_line_parse(const char *arguments, struct copy_line *out, struct error *err)
{
    const char *rest = arguments;
    struct bytes token;
    for (int depth = 0; (token = next_token(&rest)).n != 0;) {
        depth += (token.p[0] == '(') - (token.p[0] == ')');
        out->is_from = bytes_equal_nocase(token, "from");
        if (depth == 0 && (out->is_from || bytes_equal_nocase(token, "to"))) break;
    }
    int head_bytes = (int)(rest - arguments);
    token = next_token(&rest);
    if (token.n == 0 || token.p[0] == '(' || token.p[0] == ')')
        return error_set(err, ST_INVALID,
                         "\\copy takes a table or a query in parentheses, FROM or TO, a file, and COPY's options");
    if (bytes_equal_nocase(token, "program") || bytes_equal_nocase(token, "pstdin") ||
        bytes_equal_nocase(token, "pstdout"))
        return error_set(err, ST_UNSUPPORTED, "\\copy does not support %.*s: use a pipe with cairn sql 'COPY …'",
                         (int)token.n, (const char *)token.p);
    if (!bytes_equal_nocase(token, "stdin") && !bytes_equal_nocase(token, "stdout")) put_path(token, &out->path);
    buf_printf(&out->sql, "COPY %.*s %s %s", head_bytes, arguments, out->is_from ? "STDIN" : "STDOUT", rest);
    buf_put_u8(&out->sql, 0);
    return ST_OK;
}

void copy_line_deinit(struct copy_line *line)
{
    buf_deinit(&line->sql);
    buf_deinit(&line->path);
}
