/* program_fuzz.c - any PL/pgSQL body is parsed or refused with a SQLSTATE.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/procedure/program.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct routine_parameter parameter = {"a", TYPE_INT4, -1, MODE_IN};
    const char *text = arena_string(&arena, bytes_of(data, size));
    const char *bodies[] = {text, arena_printf(&arena, "DECLARE c CURSOR (b int) FOR SELECT b; BEGIN %s; END", text)};
    for (size_t i = 0; i < ARRAY_COUNT(bodies); i++) {
        struct routine routine = {.language = LANGUAGE_PLPGSQL,
                                  .body = bodies[i],
                                  .parameters = &parameter,
                                  .parameter_count = 1,
                                  .result = TYPE_INT4,
                                  .returns_set = size % 2 == 0};
        struct sql_error err = {0};
        struct program program;
        if (program_parse(&routine, "f", &arena, &program, &err)) ASSERT(program.body->kind == STEP_BLOCK);
        else ASSERT(strlen(err.sqlstate) == 5);
    }
    arena_deinit(&arena);
    return 0;
}
