/* preload.c - gives a process a slow disk or a wrong clock, through LD_PRELOAD.
 * SPDX-License-Identifier: Apache-2.0
 *
 * FAULTS_FILE names a file that holds a struct faults, which a test may overwrite in place at any time. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

struct faults {
    int64_t sync_delay_s, clock_offset_s;
    int64_t clock_ahead_ms; /* below 1000; 0 if the file ends before it */
    int64_t syncs_stall;    /* no sync ends while this is set; likewise */
};

static const struct faults no_faults;
static const volatile struct faults *faults = &no_faults;

__attribute__((constructor)) static void map_faults(void)
{
    const char *path = getenv("FAULTS_FILE");
    int fd = path != NULL ? open(path, O_RDONLY) : -1;
    if (fd < 0) abort();
    void *mapped = mmap(NULL, sizeof *faults, PROT_READ, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED) abort();
    faults = mapped;
    close(fd);
}

__attribute__((visibility("default"))) int fdatasync(int fd)
{
    if (faults->sync_delay_s != 0) sleep((unsigned)faults->sync_delay_s);
    while (faults->syncs_stall != 0) usleep(5000);
    return (int)syscall(SYS_fdatasync, fd);
}

__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec *out)
{
    int result = (int)syscall(SYS_clock_gettime, clock, out);
    if (result != 0 || clock != CLOCK_REALTIME) return result;
    int64_t ns = out->tv_nsec + faults->clock_ahead_ms * 1000000;
    out->tv_sec += faults->clock_offset_s + ns / 1000000000;
    out->tv_nsec = ns % 1000000000;
    return result;
}
