/* commit_writer.h - lets a front end recognise a transaction's writes among a partition's (model/kv/kv_written.h).
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_TXN_COMMIT_WRITER_H
#define CAIRN_DATA_TXN_COMMIT_WRITER_H

#include "data/data.h"

/* Of the last COMMIT op of the session that has succeeded, or 0. Prepared keys are written by other ops. */
uint64_t data_commit_writer(const struct data_session *s);

#endif
