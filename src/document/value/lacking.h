/* lacking.h - the features of MongoDB that Cairn lacks, so that an error can tell them from a misspelt name.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_DOCUMENT_VALUE_LACKING_H
#define CAIRN_DOCUMENT_VALUE_LACKING_H

/* What to append to the error for a command, stage, operator or option: ": Cairn does not support …", or "" for any other name. The
 * error keeps its code, which programs may test. */
const char *doc_lacking(const char *name);

#endif
