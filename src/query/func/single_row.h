/* single_row.h - a set whose one row is the argument, for a function in ROWS FROM that returns no set.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_QUERY_FUNC_SINGLE_ROW_H
#define CAIRN_QUERY_FUNC_SINGLE_ROW_H

#include "query/func/func.h"

extern const struct function single_row_functions[]; /* it has one entry */

#endif
