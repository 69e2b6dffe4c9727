/* documents.h - the columns of cairn.documents when it is given a format.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CAIRN_DOCUMENTS_H
#define CAIRN_SQL_SYSTEM_CAIRN_DOCUMENTS_H

#include "scalar/func/func.h"

extern const struct function_column extended_document_columns[];

#endif
