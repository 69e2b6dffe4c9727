/* splitter_fuzz.c - arbitrary bytes as a script: each statement that is found is one statement by itself too.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/shell/copy_line.h"
#include "cli/shell/lines.h"
#include "cli/shell/splitter.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void parse_as_copy(struct bytes text)
{
    struct buf arguments = {0};
    struct copy_line line = {0};
    buf_put_bytes(&arguments, text);
    buf_put_u8(&arguments, 0);
    if (copy_line_parse((const char *)arguments.p, &line, NULL) == ST_OK)
        ASSERT(line.sql.n != 0 && line.path.n <= text.n);
    copy_line_deinit(&line);
    buf_deinit(&arguments);
}

static void split_again(struct bytes statement)
{
    struct lines lines = {0};
    struct splitter again = {0};
    enum split_event event = SPLIT_NEEDS_LINE;
    buf_put_bytes(&lines.buffer, statement);
    for (struct bytes line; event == SPLIT_NEEDS_LINE && lines_next(&lines, &line);)
        event = splitter_feed(&again, &line, 0);
    ASSERT(event == SPLIT_STATEMENT && bytes_equal(buf_view(&again.text), statement));
    (void)splitter_control(&again);
    splitter_reset(&again);
    lines_deinit(&lines);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    parse_as_copy(bytes_of(data, size));
    FILE *file = size != 0 ? fmemopen((void *)data, size, "r") : NULL;
    if (file == NULL) return 0;
    struct lines lines;
    struct splitter splitter = {0};
    lines_init(&lines, file, NULL);
    for (struct bytes line; lines_next(&lines, &line);) {
        enum split_event event;
        for (; (event = splitter_feed(&splitter, &line, lines.number)) == SPLIT_STATEMENT; splitter_reset(&splitter))
            split_again(buf_view(&splitter.text));
        if (event == SPLIT_COMMAND) splitter_reset(&splitter);
    }
    splitter_reset(&splitter);
    lines_deinit(&lines);
    fclose(file);
    return 0;
}
