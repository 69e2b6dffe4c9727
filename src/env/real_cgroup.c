/* real_cgroup.c - the limits that control groups (version 1 or 2) put on this process, as a container has them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "env/real.h"

#define PATH_BYTES 4096

/* Reads the one or two numbers of a file. What is missing, "max" or -1 reads as 0: no limit. */
static void read_numbers(const char *dir, const char *name, uint64_t out[2])
{
    char path[2 * PATH_BYTES], line[64] = "", *end;
    out[0] = out[1] = 0;
    snprintf(path, sizeof path, "%s/%s", dir, name);
    FILE *file = fopen(path, "re");
    if (file == NULL) return;
    if (fgets(line, sizeof line, file) != NULL && line[0] >= '0' && line[0] <= '9') {
        out[0] = strtoull(line, &end, 10);
        out[1] = strtoull(end, NULL, 10);
    }
    fclose(file);
}

static void lower(uint64_t *limit, uint64_t to)
{
    if (to != 0 && to < *limit) *limit = to;
}

struct group_limits {
    uint64_t millicores, memory_bytes;
};

static void read_group(const char *dir, struct group_limits *limits)
{
    static const char *const memory_files[] = {"memory.max", "memory.high", "memory.limit_in_bytes"};
    uint64_t numbers[2], period[2];
    for (size_t i = 0; i < ARRAY_COUNT(memory_files); i++) {
        read_numbers(dir, memory_files[i], numbers);
        lower(&limits->memory_bytes, numbers[0]);
    }
    read_numbers(dir, "cpu.max", numbers); /* quota, period */
    if (numbers[0] == 0) {
        read_numbers(dir, "cpu.cfs_quota_us", numbers);
        read_numbers(dir, "cpu.cfs_period_us", period);
        numbers[1] = period[0];
    }
    if (numbers[1] != 0) lower(&limits->millicores, (numbers[0] * 1000 + numbers[1] - 1) / numbers[1]);
}

/* The limits of all ancestors apply. Inside a container the group itself may be mounted as the root of the hierarchy. */
static void read_ancestors(const char *root, const char *controllers, const char *group, struct group_limits *limits)
{
    char dir[PATH_BYTES];
    int mount_length = snprintf(dir, sizeof dir, "%s/sys/fs/cgroup%s%s", root, controllers[0] != 0 ? "/" : "",
                                controllers);
    if (mount_length < 0 || (size_t)mount_length >= sizeof dir) return;
    snprintf(dir + mount_length, sizeof dir - (size_t)mount_length, "%s", group);
    for (;;) {
        read_group(dir, limits);
        char *slash = strrchr(dir + mount_length, '/');
        if (slash == NULL) return;
        *slash = 0;
    }
}

/* `member` is a folder of /proc. */
static struct group_limits read_limits(const char *root, const char *member)
{
    struct group_limits limits = {UINT64_MAX, UINT64_MAX};
    char line[PATH_BYTES];
    snprintf(line, sizeof line, "%s/proc/%s/cgroup", root, member);
    FILE *file = fopen(line, "re");
    if (file == NULL) return limits;
    while (fgets(line, sizeof line, file) != NULL) { /* number:controllers:path; version 2 names no controllers */
        line[strcspn(line, "\n")] = 0;
        char *controllers = strchr(line, ':'), *group = controllers != NULL ? strchr(controllers + 1, ':') : NULL;
        if (group == NULL) continue;
        *group = 0;
        read_ancestors(root, controllers + 1, group + 1, &limits);
    }
    fclose(file);
    return limits;
}

struct env_real_limits env_real_cgroup_limits(const char *root)
{
    struct group_limits limits = read_limits(root, "self");
    uint64_t cores = limits.millicores != UINT64_MAX ? (limits.millicores + 999) / 1000 : UINT64_MAX;
    return (struct env_real_limits){cores, limits.memory_bytes};
}

uint64_t env_real_cgroup_millicores(const char *root) { return read_limits(root, "thread-self").millicores; }
