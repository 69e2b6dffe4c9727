/* older_glibc.c - the functions of glibc 2.35 and 2.36 that Debian 12's libraries call, for systems with glibc 2.34.
 * SPDX-License-Identifier: Apache-2.0
 *
 * build-tarball.sh makes this a dependency of the libraries that need it, and not of the binary. The loader searches breadth
 * first, so it finds glibc's own functions first wherever they exist. */
#include <dlfcn.h>
#include <errno.h>
#include <link.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/random.h>

/* ---- for expat, libcrypt and libstdc++ ---- */

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc uses reserved names */
void arc4random_buf(void *out, size_t size)
{
    for (size_t filled = 0; filled < size;) {
        ssize_t count = getrandom((char *)out + filled, size - filled, 0);
        if (count > 0) filled += (size_t)count;
        else if (errno != EINTR) abort(); /* as glibc does: the caller can't be told */
    }
}

uint32_t arc4random(void)
{
    uint32_t number;
    arc4random_buf(&number, sizeof number);
    return number;
}

/* ---- for libgcc, which unwinds the stack for exceptions and backtraces ---- */

struct search {
    uintptr_t address;
    struct dl_find_object *out;
};

static int examine_object(struct dl_phdr_info *object, size_t size, void *ctx)
{
    const struct search *search = ctx;
    uintptr_t start = UINTPTR_MAX, end = 0, unwind_table = 0;
    bool has_address = false;
    (void)size;
    for (const ElfW(Phdr) *segment = object->dlpi_phdr; segment < object->dlpi_phdr + object->dlpi_phnum; segment++) {
        uintptr_t from = object->dlpi_addr + segment->p_vaddr, to = from + segment->p_memsz;
        if (segment->p_type == PT_GNU_EH_FRAME) unwind_table = from;
        if (segment->p_type != PT_LOAD) continue;
        has_address |= search->address >= from && search->address < to;
        if (from < start) start = from;
        if (to > end) end = to;
    }
    if (!has_address) return 0;
    /* libgcc reads neither dlfo_link_map nor dlfo_flags. */
    *search->out = (struct dl_find_object){
        .dlfo_map_start = (void *)start, .dlfo_map_end = (void *)end, .dlfo_eh_frame = (void *)unwind_table};
    return 1;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc uses reserved names */
int _dl_find_object(void *address, struct dl_find_object *out)
{
    return dl_iterate_phdr(examine_object, &(struct search){(uintptr_t)address, out}) != 0 ? 0 : -1;
}
