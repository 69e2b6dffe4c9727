/* time_windows.h - what continuous views need to know of tumble(time, size), hop(time, size, slide) and session_start(time, gap).
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_DATETIME_TIME_WINDOWS_H
#define CAIRN_SCALAR_FUNC_DATETIME_TIME_WINDOWS_H

#include "scalar/func/func.h"

enum { TIME_WINDOW_START, TIME_WINDOW_END }; /* their results */

extern const struct function time_window_functions[];

bool function_is_time_window(const struct function *function);
bool function_is_session(const struct function *function);
bool time_window_length(struct value interval, int64_t *out_us, struct sql_error *err);

#endif
