/* inverted.h - turns the conditions of a scan into a search of inverted indexes, once their values are known.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_EXEC_INVERTED_H
#define CAIRN_SQL_EXEC_INVERTED_H

#include "scalar/search/terms.h"
#include "sql/exec/operator.h"

/* The search lies in the operator's scratch arena. NULL finds all rows. */
bool scan_search(struct exec_operator *op, const struct term_search **out);

#endif
