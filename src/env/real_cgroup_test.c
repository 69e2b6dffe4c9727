/* real_cgroup_test.c - the limits of control groups, read from trees as hosts and containers show them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "env/real.h"

#define GIB (UINT64_C(1) << 30)

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw) { return remove(path); }

static uint64_t millicores; /* of the thread, in the last tree */

/* `files`: pairs of path and content, then NULL. */
static void expect(uint64_t cores, uint64_t memory_bytes, const char *const *files)
{
    char root[] = "/tmp/real_cgroup_test_XXXXXX", path[300];
    assert_non_null(mkdtemp(root));
    for (; files[0] != NULL; files += 2) {
        snprintf(path, sizeof path, "%s/%s", root, files[0]);
        for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
            *slash = 0;
            mkdir(path, 0700);
        }
        FILE *file = fopen(path, "w");
        assert_non_null(file);
        fputs(files[1], file);
        fclose(file);
    }
    struct env_real_limits limits = env_real_cgroup_limits(root);
    millicores = env_real_cgroup_millicores(root);
    nftw(root, remove_one, 16, FTW_DEPTH | FTW_PHYS);
    assert_int_equal(limits.cores, cores);
    assert_int_equal(limits.memory_bytes, memory_bytes);
}
#define FILES(...) ((const char *const[]){__VA_ARGS__, NULL})

static void test_version_2(void **state)
{
    expect(1, GIB,
           FILES("proc/self/cgroup", "0::/\n", "sys/fs/cgroup/cpu.max", "100000 100000\n", "sys/fs/cgroup/memory.max",
                 "1073741824\n"));
    /* A parent's limit applies, and a part of a core counts as one. */
    expect(3, 2 * GIB,
           FILES("proc/self/cgroup", "0::/a/b\n", "sys/fs/cgroup/a/b/cpu.max", "250000 100000\n",
                 "sys/fs/cgroup/a/b/memory.max", "max\n", "sys/fs/cgroup/a/cpu.max", "max 100000\n",
                 "sys/fs/cgroup/a/memory.max", "2147483648\n"));
}

static void test_version_1_in_a_container(void **state)
{
    expect(2, GIB,
           FILES("proc/self/cgroup", "5:memory:/docker/1f\n3:cpu,cpuacct:/docker/1f\n",
                 "sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n",
                 "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "200000\n",
                 "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000\n"));
}

static void test_quota_of_a_thread(void **state)
{
    expect(UINT64_MAX, UINT64_MAX,
           FILES("proc/self/cgroup", "3:cpu:/\n", "proc/thread-self/cgroup", "3:cpu:/a\n",
                 "sys/fs/cgroup/cpu/a/cpu.cfs_quota_us", "1000\n", "sys/fs/cgroup/cpu/a/cpu.cfs_period_us", "10000\n"));
    assert_int_equal(millicores, 100);
    expect(UINT64_MAX, UINT64_MAX, FILES("proc/thread-self/cgroup", "0::/\n"));
    assert_int_equal(millicores, UINT64_MAX);
}

static void test_no_limits(void **state)
{
    expect(UINT64_MAX, UINT64_MAX, FILES("proc/nothing", ""));
    expect(UINT64_MAX, UINT64_MAX,
           FILES("proc/self/cgroup", "3:cpu:/\n", "sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n",
                 "sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_version_2),
                                       cmocka_unit_test(test_version_1_in_a_container),
                                       cmocka_unit_test(test_quota_of_a_thread), cmocka_unit_test(test_no_limits)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
