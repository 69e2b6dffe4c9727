/* founding_fuzz.c - any bytes as the question whether a node is empty, and as its answer.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/founding.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct founding_question question;
    struct founding_answer answer;
    if (founding_question_decode(bytes_of(data, size), &question)) ASSERT(strlen(question.address) < size);
    if (!founding_answer_decode(bytes_of(data, size), &answer)) return 0;
    struct founding founding;
    founding_init(&founding, (const uint8_t[16]){0}, 1);
    ASSERT(founding_hear(&founding, 0, &answer) == FOUNDING_REFUSE || answer.state != FOUNDING_MEMBER);
    return 0;
}
