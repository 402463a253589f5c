// This library is preloaded while coverage is measured. It maps the pages that hold a module's
// counters to a file, so that they outlast the process however it ends.
//
// Each line of FUZZFARM_COUNTERS is "ADDRESS SIZE\tMODULE\tFILE". The file starts at the page of
// the address. Its counters are kept, so the next process continues with them.
// Files and memory are accessed by system calls, because sanitizers intercept the usual functions.

#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { MOST_MAPPINGS = 256 };

static struct mapping {
    long start, size, fd;
} mappings[MOST_MAPPINGS];
static int mapping_count;

static void map(const struct mapping *it, long kind) {
    syscall(SYS_mmap, it->start, it->size, PROT_READ | PROT_WRITE, MAP_FIXED | kind, it->fd, 0L);
}

static void share(long first, long size, const char *file) {
    long page = getpagesize(), start = first / page * page, last = first + size;
    long end = (last + page - 1) / page * page;
    long fd = syscall(SYS_openat, AT_FDCWD, file, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || mapping_count == MOST_MAPPINGS) return;
    mappings[mapping_count] = (struct mapping){start, end - start, fd};
    // The other variables on the first and the last page must keep their current values.
    if (syscall(SYS_ftruncate, fd, end - start) == 0 &&
        syscall(SYS_pwrite64, fd, start, first - start, 0L) == first - start &&
        syscall(SYS_pwrite64, fd, last, end - last, last - start) == end - last)
        map(&mappings[mapping_count++], MAP_SHARED);
}

// A child of the code under test must not change its parent's variables.
static void unshare_in_child(void) {
    for (int i = 0; i < mapping_count; i++) map(&mappings[i], MAP_PRIVATE);
}

static int visit(struct dl_phdr_info *module, size_t unused, void *lines) {
    static char path[PATH_MAX], wanted[PATH_MAX], file[PATH_MAX];
    long address, size;
    int length;
    (void)unused;
    if (!realpath(*module->dlpi_name ? module->dlpi_name : "/proc/self/exe", path)) return 0;
    for (const char *at = lines;
         sscanf(at, "%ld %ld\t%4095[^\t]\t%4095[^\n]%n", &address, &size, wanted, file, &length) == 4;
         at += length)
        if (strcmp(path, wanted) == 0) share(module->dlpi_addr + address, size, file);
    return 0;
}

__attribute__((constructor)) static void begin(void) {
    char *lines = getenv("FUZZFARM_COUNTERS");
    if (!lines) return;
    dl_iterate_phdr(visit, lines);
    unsetenv("FUZZFARM_COUNTERS");
    pthread_atfork(NULL, NULL, unshare_in_child);
}
