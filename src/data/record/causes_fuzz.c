/* causes_fuzz.c - any bytes can be taken as a question, and as rows to merge, encode again and explain.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "data/record/causes.h"
#include "data/record/question.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct record_question question = {0};
    struct record_table table = {{100000, 5000}}, again = {table.intervals};
    struct arena arena = {0};
    struct buf causes = {0}, slowdowns = {0}, encoded = {0};
    (void)record_question_get(bytes_of(data, size), &question);
    series_gather(&table, 1, bytes_of(data, size));
    series_sort(&table);
    causes_find(&table, &arena, &causes);
    slowdowns_find(&table, &slowdowns);
    for (size_t i = 0; i < record_table_size(&table); i++) {
        struct record_figures figures = {0};
        record_figures_add(&figures, record_table_at(&table, i)->figures);
        ASSERT(record_quantile_ns(&figures, 0.5) <= (double)figures.of[FIGURE_MAX_NS]);
        (void)record_question_chooses(&question, record_table_at(&table, i));
    }
    record_table_put(&table, &encoded);
    record_table_add_all(&again, buf_view(&encoded));
    ASSERT(record_table_size(&again) <= record_table_size(&table));
    record_table_clear(&table);
    record_table_clear(&again);
    arena_deinit(&arena);
    buf_deinit(&causes);
    buf_deinit(&slowdowns);
    buf_deinit(&encoded);
    return 0;
}
