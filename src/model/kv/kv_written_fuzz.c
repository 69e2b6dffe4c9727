/* kv_written_fuzz.c - arbitrary bytes as the question and the answer of KV_WRITTEN.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv_written.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct written_cursor from;
    struct written_answer answer, again;
    struct buf out = {0};
    bool waits;
    written_question_get(bytes_of(data, size), &from, &waits);
    if (!written_answer_get(bytes_of(data, size), &answer)) return 0;
    written_answer_put(&answer, &out);
    bool good = written_answer_get(buf_view(&out), &again);
    ASSERT(good && again.next.position == answer.next.position && bytes_equal(again.keys, answer.keys));
    buf_deinit(&out);
    return 0;
}
