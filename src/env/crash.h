/* crash.h - the report of a process that ends by a fault or a failed assertion.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    logs the signal, the build and the stack, and leaves them in the data directory for the next start. The process then
 *             ends by the same signal, so exit codes and core dumps are as they would be without this module.
 * Files:      the crash writes DIR/crash.new, and the next start renames that to DIR/crash.txt. Neither holds users' values.
 * Sanitizers: they report faults themselves, so in their builds only abort() is reported here.
 * Threading:  call crash_install once, before other threads start. What the other functions give never changes afterwards. */
#ifndef CAIRN_ENV_CRASH_H
#define CAIRN_ENV_CRASH_H

#include "base/bytes.h"

void crash_install(const char *dir);
/* Runs a thread's function, with a second stack on which an overflow of the thread's or a fiber's can be reported. */
void crash_run_thread(void (*fn)(void *arg), void *arg);

struct crash_report {
    struct bytes text;
    uint64_t restarted_ms; /* the wall time of the first start after it; 0: there is no report */
};
struct crash_report crash_last_report(void);

const char *crash_build_id(void); /* in hexadecimal, as `readelf -n` shows it; empty before crash_install */

#endif
