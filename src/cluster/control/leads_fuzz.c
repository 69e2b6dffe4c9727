/* leads_fuzz.c - arbitrary bytes as changes of a list of leaders.
 * SPDX-License-Identifier: Apache-2.0
 *
 * What is malformed fails, whatever it claims; what is read can be put into a list, and written down again. */
#include "cluster/control/leads.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct leads list;
    struct reader r = reader_of(bytes_of(data, size));
    struct leads_reading reading;
    struct plan_report said;
    struct buf out = {0};
    leads_init(&list, 1, false);
    enum leads_news news = leads_begin(&r, (struct leads_place){0}, &reading);
    while ((news == LEADS_MORE || news == LEADS_ANEW) && leads_next(&r, &reading, &said)) leads_put(&list, &said);
    struct leads_place place = leads_encode(&list, (struct leads_place){0}, &out);
    ASSERT(place.at <= list.last && out.n != 0);
    leads_deinit(&list);
    buf_deinit(&out);
    return 0;
}
