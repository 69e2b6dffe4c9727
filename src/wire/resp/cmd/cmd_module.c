/* cmd_module.c - see cmd_module.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/cmd/cmd_module.h"

/* Libraries look for this name before they use the JSON commands, which answer as those of version 2.8 do. */
void cmd_module_list(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    enum { JSON_VERSION = 20800 };
    struct buf *out = resp_conn_out(c);
    resp_put_array(out, 1);
    resp_put_map(out, c->proto, 4);
    resp_put_bulk_str(out, "name");
    resp_put_bulk_str(out, "ReJSON");
    resp_put_bulk_str(out, "ver");
    resp_put_int(out, JSON_VERSION);
    resp_put_bulk_str(out, "path");
    resp_put_bulk_str(out, "");
    resp_put_bulk_str(out, "args");
    resp_put_array(out, 0);
}
