/* error_class.h - what a SQL error says about another attempt.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_VALUE_ERROR_CLASS_H
#define CAIRN_SCALAR_VALUE_ERROR_CLASS_H

#include "scalar/value/error.h"

enum error_class {
    ERROR_OF_STATEMENT,    /* the same statement, schema and rows fail in the same way */
    ERROR_CONFLICT,        /* it lost to another transaction, and has committed nothing */
    ERROR_OUTCOME_UNKNOWN, /* it may have committed */
    ERROR_OF_SYSTEM,       /* a limit, a cancel, a lost connection or node */
};

enum error_class sql_error_class(const struct sql_error *error);

#endif
