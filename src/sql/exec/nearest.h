/* nearest.h - lets a sort ask the search of vectors below it for more rows than the LIMIT.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_EXEC_NEAREST_H
#define CAIRN_SQL_EXEC_NEAREST_H

#include "sql/exec/operator.h"

/* From its next run on, the search gives at least so many of the nearest rows. No join lies between the two. */
void nearest_widen(struct exec_operator *sort, size_t needed);

#endif
