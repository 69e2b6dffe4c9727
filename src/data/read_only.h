/* read_only.h - what a standby, or a demoted primary, refuses.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the coordinator refuses a transaction's writes with ST_READ_ONLY. Leaders refuse the other writes
 *             (replica/read_only.h), and the router the changes of tables.
 * Threading:  only the last function blocks. */
#ifndef CAIRN_DATA_READ_ONLY_H
#define CAIRN_DATA_READ_ONLY_H

#include "data/data.h"
#include "model/catalog/catalog_standby.h"

enum cluster_role data_role(struct data *d);
enum status data_check_writable(struct data *d, struct error *err);

/* The session keeps a standby's copy of the data, so it may write there and change its tables. Forked sessions inherit this. */
void data_pass_read_only(struct data_session *s);

/* Call it once no leader takes writes any more. Raises *latest above every write that the table has taken, or will take. */
enum status data_outwait_writes(struct data_session *s, uint32_t table, hlc_t *latest, struct error *err);

#endif
