/* compaction_fuzz.c - arbitrary bytes as the question and the answers of a compaction.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/buf_array.h"
#include "replica/host/host_shrink.h"
#include "sql/session/commands/compaction.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct compaction_question question;
    struct compaction_answer sum = {0};
    bool is_valid = compaction_question_get(bytes_of(data, size), &question);
    for (size_t i = 0; is_valid && i < BUF_COUNT(question.ranges, struct shrink_range); i++) {
        const struct shrink_range *range = &BUF_ITEMS(question.ranges, struct shrink_range)[i];
        struct row_ranges rows;
        row_ranges_init(&rows, question.rows, &range->lo, &range->hi);
        row_ranges_deinit(&rows);
    }
    compaction_question_deinit(&question);
    compaction_answers_add(bytes_of(data, size), &sum);
    ASSERT(BUF_COUNT(sum.marks, struct shrink_mark) <= size);
    buf_deinit(&sum.marks);
    return 0;
}
