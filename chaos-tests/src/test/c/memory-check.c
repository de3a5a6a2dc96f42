/* Checks the persistent memory library in a guest with a limit of 32 MiB: `memory-check before`, a reboot, `memory-check after`. */
#define _GNU_SOURCE
#define STARDUST_MEMORY_INTERNAL
#include "stardust_memory.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : err(1, "line %d: %s", __LINE__, #condition))
#define FAILS(call, error) CHECK((call) == -1 && errno == (error))

enum { PAGE = 4096, MIB = 1 << 20, LIMIT = 32 * MIB, RW = PROT_READ | PROT_WRITE, USER = 1000 };

static _Alignas(PAGE) char bss[4 * PAGE];
static char *const across_windows = (char *)PERSISTENT_WINDOW - PAGE;
static struct persistent_region regions[PERSISTENT_MAX_REGIONS];

static char *fill(char *memory, size_t size, int seed) {
    for (size_t i = 0; i < size; i++) {
        memory[i] = (char)(seed + i % 251);
    }
    return memory;
}

static bool is_filled(const char *memory, size_t size, int seed) {
    return memory != NULL && memcmp(memory, fill(malloc(size), size, seed), size) == 0;
}

static char *anonymous(void *address, size_t size, int seed) {
    return fill(mmap(address, size, RW, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), size, seed);
}

static char *map_all(const char *name, void *address, int protection) {
    return map_persistent(name, address, &(size_t){0}, protection);
}

static const char *label(const void *address) {
    static char text[64];
    snprintf(text, sizeof text, "memory-check@%p", address);
    return text;
}

/* Returns the size in the host's table, or 0 if the region is not there. */
static size_t size_of(const char *name) {
    ssize_t count = query_persistent_regions(regions, PERSISTENT_MAX_REGIONS);
    CHECK(count >= 0);
    while (--count >= 0 && strcmp(regions[count].name, name) != 0) {
    }
    return count < 0 ? 0 : regions[count].size;
}

static struct persistent_status status(void) {
    struct persistent_status now;
    CHECK(query_persistent_status(&now) == 0);
    return now;
}

static void in_child(void (*check)(void)) {
    int result;
    if (fork() == 0) {
        check();
        exit(0);
    }
    CHECK(wait(&result) > 0 && result == 0);
}

static void limit_is_enforced(void) {
    char *page = anonymous(NULL, PAGE, 1);
    CHECK(status().limit_bytes == LIMIT && status().used_bytes == 0);
    FAILS(create_persistent("full", LIMIT + 1, 0600), ENOSPC);
    CHECK(create_persistent("full", MIB, 0600) == 0 && grow_persistent("full", LIMIT) == 0);
    FAILS(grow_persistent("full", LIMIT + 1), ENOSPC);
    FAILS(mark_persistent(page, PAGE), ENOSPC);
    CHECK(is_filled(page, PAGE, 1) && size_of("full") == LIMIT && status().used_bytes == LIMIT);
    int fd = open("full", O_RDWR);
    FAILS(fallocate(fd, 0, LIMIT, MIB), ENOSPC);
    CHECK(close(fd) == 0 && remove_persistent("full") == 0 && status().used_bytes == 0);
}

static void invalid_arguments_are_rejected(void) {
    char *pages = anonymous(NULL, 2 * PAGE, 1);
    FAILS(mark_persistent(pages + 1, PAGE), EINVAL);
    FAILS(mark_persistent(pages, 0), EINVAL);
    FAILS(unmark_persistent(pages, PAGE), ENOENT);
    munmap(pages + PAGE, PAGE);
    FAILS(mark_persistent(pages, 2 * PAGE), ENOMEM);
    FAILS(mark_persistent(mmap(NULL, PAGE, RW, MAP_SHARED | MAP_ANONYMOUS, -1, 0), PAGE), EINVAL);
    FAILS(create_persistent("../outside", PAGE, 0600), EINVAL);
    CHECK(symlink("/tmp", "link") == 0);
    FAILS(create_persistent("link/outside", PAGE, 0600), EINVAL);
    FAILS(remove_persistent("missing"), ENOENT);
    CHECK(unlink("link") == 0 && query_persistent_regions(NULL, 0) == 0);
}

static void ranges_merge_and_split(void) {
    char *heap = fill(aligned_alloc(PAGE, 4 * PAGE), 4 * PAGE, 2);
    CHECK(mark_persistent(heap, PAGE) == 0 && mark_persistent(heap + PAGE, 2 * PAGE) == 0 && mark_persistent(heap, 4 * PAGE) == 0);
    CHECK(query_persistent_regions(NULL, 0) == 3 && is_filled(heap, 4 * PAGE, 2));
    CHECK(compact_persistent() == 0 && size_of(label(heap)) == 4 * PAGE);
    fill(heap, 4 * PAGE, 3);
    CHECK(unmark_persistent(heap + PAGE, PAGE) == 0 && size_of(label(heap)) == PAGE && size_of(label(heap + 2 * PAGE)) == 2 * PAGE);
    CHECK(unmark_persistent(heap, 4 * PAGE) == 0 && is_filled(heap, 4 * PAGE, 3));
    CHECK(query_persistent_regions(NULL, 0) == 0 && status().used_bytes == 0);
    free(heap);
}

/* A pipe keeps the original page, which shows what marking leaves in volatile memory. */
static void volatile_copy_is_wiped(void) {
    static const char zeros[PAGE];
    char left[PAGE], *page = anonymous(NULL, PAGE, 4);
    int ends[2];
    CHECK(pipe(ends) == 0 && vmsplice(ends[1], &(struct iovec){page, PAGE}, 1, 0) == PAGE);
    CHECK(mark_persistent_as("wiped", page, PAGE, 0600) == 0);
    CHECK(read(ends[0], left, PAGE) == PAGE && memcmp(left, zeros, PAGE) == 0);
    CHECK(unmark_persistent(page, PAGE) == 0 && is_filled(page, PAGE, 4) && size_of("wiped") == 0);
}

static void region_survives_a_failed_unmark(void) {
    struct rlimit before;
    char *memory = anonymous(NULL, MIB, 9);
    CHECK(mark_persistent_as("kept", memory, MIB, 0600) == 0 && getrlimit(RLIMIT_DATA, &before) == 0);
    CHECK(setrlimit(RLIMIT_DATA, &(struct rlimit){MIB, before.rlim_max}) == 0);
    FAILS(unmark_persistent(memory, MIB), ENOMEM);
    CHECK(setrlimit(RLIMIT_DATA, &before) == 0 && size_of("kept") == MIB);
    CHECK(unmark_persistent(memory, MIB) == 0 && is_filled(memory, MIB, 9) && size_of("kept") == 0);
}

static void mapped_range_is_protected(void) {
    FAILS(unmark_persistent(bss, sizeof bss), EBUSY);
    CHECK(mmap(bss, sizeof bss, RW, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) == bss);
    FAILS(mark_persistent(bss, sizeof bss), EBUSY);
    FAILS(remove_persistent(label(bss)), EBUSY);
}

static void permissions_are_enforced(void) {
    CHECK(setgid(USER) == 0 && setuid(USER) == 0);
    CHECK(map_all("private", NULL, PROT_READ) == NULL && errno == EACCES);
    CHECK(map_all("public", NULL, RW) == NULL && errno == EACCES);
    CHECK(is_filled(map_all("public", NULL, PROT_READ), 3 * MIB, 7));
    FAILS(grow_persistent("public", 4 * MIB), EACCES);
    FAILS(remove_persistent("public"), EPERM);
    char *foreign = map_all("public", NULL, PROT_READ);
    FAILS(unmark_persistent(foreign, 3 * MIB), EPERM);
    FAILS(unmark_persistent(foreign, 3 * MIB), EPERM); /* It would be ENOENT for volatile memory. */
    FAILS(remove_persistent(label(bss)), ENOENT);
    FAILS(open(PERSISTENT_RANGES "/0/memory-check@0", O_RDONLY), EACCES);
    char *page = anonymous(NULL, PAGE, 1);
    CHECK(mark_persistent(page, PAGE) == 0 && size_of(label(page)) == PAGE && unmark_persistent(page, PAGE) == 0);
    CHECK(create_persistent("own", PAGE, 0600) == 0 && remove_persistent("own") == 0);
}

static void silent_clients_block_nobody(void) {
    const struct sockaddr_un address = {AF_UNIX, PERSISTENT_TOOLS "/" PERSISTENT_SOCKET};
    for (int i = 0; i < 100; i++) {
        CHECK(connect(socket(AF_UNIX, SOCK_STREAM, 0), (const struct sockaddr *)&address, sizeof address) == 0);
    }
    FAILS(persistent_ask(99), ENOSYS);
}

static void largest_of_many_files_are_listed(void) {
    char name[256];
    for (int i = 0; i < 520; i++) {
        snprintf(name, sizeof name, "many\n\377%0*d", 1 + i % 240, i);
        CHECK(close(creat(name, 0600)) == 0);
    }
    CHECK(size_of("public") == 3 * MIB && size_of("private") == PAGE && query_persistent_regions(NULL, 0) == 512 + 2);
    CHECK(system("rm many*") == 0);
}

static void before(void) {
    CHECK(status().state == PERSISTENT_EMPTY);
    limit_is_enforced();
    invalid_arguments_are_rejected();
    ranges_merge_and_split();
    volatile_copy_is_wiped();
    region_survives_a_failed_unmark();
    CHECK(mark_persistent(bss, sizeof bss) == 0);
    fill(bss, sizeof bss, 5);
    CHECK(mark_persistent(anonymous(across_windows, 2 * PAGE, 6), 2 * PAGE) == 0 && compact_persistent() == 0);
    CHECK(mark_persistent_as("public", anonymous(NULL, 3 * MIB, 7), 3 * MIB, 0644) == 0);
    CHECK(create_persistent("private", PAGE, 0600) == 0);
    FAILS(create_persistent("private", PAGE, 0600), EEXIST);
    in_child(mapped_range_is_protected);
    in_child(permissions_are_enforced);
    in_child(silent_clients_block_nobody);
    largest_of_many_files_are_listed();
    CHECK(save_persistent() == 0);
    fill(map_all("private", NULL, RW), PAGE, 8);
}

/* Changes a range file like a call that was interrupted before its report. */
static void table_follows_the_files(void) {
    int fd = open(PERSISTENT_RANGES "/0/memory-check@0", O_RDWR);
    CHECK(pwrite(fd, bss, PAGE, PAGE) == PAGE && size_of(label((void *)PAGE)) == PAGE);
    CHECK(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, PAGE, PAGE) == 0 && size_of(label((void *)PAGE)) == 0);
}

static void after(void) {
    CHECK(status().state == PERSISTENT_CLEAN);
    CHECK(map_all(label(bss), bss, RW) == bss && is_filled(bss, sizeof bss, 5));
    char *moved = map_all(label(across_windows), NULL, RW);
    CHECK(is_filled(moved, 2 * PAGE, 6) && munmap(moved, 2 * PAGE) == 0 && remove_persistent(label(across_windows)) == 0);
    CHECK(grow_persistent("private", MIB) == 0 && is_filled(map_all("private", NULL, RW), PAGE, 8));
    in_child(permissions_are_enforced);
    table_follows_the_files();
    CHECK(unmark_persistent(bss, sizeof bss) == 0 && is_filled(bss, sizeof bss, 5));
    CHECK(remove_persistent("public") == 0 && remove_persistent("private") == 0);
}

int main(int count, char **arguments) {
    CHECK(count == 2 && chdir(PERSISTENT_DIRECTORY) == 0);
    (strcmp(arguments[1], "before") == 0 ? before : after)();
    puts("ok");
    return 0;
}
