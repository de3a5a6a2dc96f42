/*
 * The library changes the files in /run/persistent with the caller's own permissions. The guest's memory service then derives
 * the host's region table from the files. The library keeps no state.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#define STARDUST_MEMORY_INTERNAL
#include "stardust_memory.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum { PAGE = PERSISTENT_PAGE, HUGE_PAGE = 2 << 20, MAX_EXTENT = 32 << 20, PATH_BYTES = 512, ATTEMPTS = 3 };

/* With MAP_SYNC, the journal records a page's block before the first write to the page, so a panic cannot lose the write. */
enum { MAP_PERSISTENT = MAP_SHARED_VALIDATE | MAP_SYNC };

#define RANGES_PATH PERSISTENT_DIRECTORY "/" PERSISTENT_RANGES "/"

static int failure(int error) {
    errno = error;
    return -1;
}

/* Closes a file without changing errno, and returns `result`. A mapping would keep the file's lock alive. */
static int close_with(int fd, int result) {
    int error = errno;
    flock(fd, LOCK_UN);
    close(fd);
    errno = error;
    return result;
}

static uint64_t smaller(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static uint64_t whole_pages(uint64_t size) {
    return (size + PAGE - 1) / PAGE * PAGE;
}

static bool starts_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* --- the service --- */

static bool receive(int fd, void *into, size_t length) {
    for (size_t done = 0; done < length;) {
        ssize_t n = read(fd, (char *)into + done, length - done);
        if (n == 0 || (n < 0 && errno != EINTR)) {
            return false;
        }
        done += n > 0 ? (size_t)n : 0;
    }
    return true;
}

/* Returns the full length of the response. Requests are idempotent, so a dropped one is repeated. */
static int exchange(struct persistent_request request, void *into, size_t capacity) {
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = PERSISTENT_TOOLS "/" PERSISTENT_SOCKET};
    for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
        struct persistent_response response;
        int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0) {
            return -1;
        }
        if (connect(fd, (const struct sockaddr *)&address, sizeof address) < 0 && errno != EINTR) {
            return close_with(fd, failure(errno == ENOENT ? ENODEV : errno));
        }
        if (send(fd, &request, sizeof request, MSG_NOSIGNAL) > 0 && receive(fd, &response, sizeof response)
            && receive(fd, into, smaller(response.length, capacity))) {
            return close_with(fd, response.error != 0 ? failure((int)response.error) : (int)response.length);
        }
        close(fd);
    }
    return failure(ECONNRESET);
}

int persistent_ask(uint64_t operation) {
    return exchange((struct persistent_request){.operation = operation}, NULL, 0);
}

/* Updates the host's table after a change, which may have failed halfway. */
static int reported(int result) {
    int error = errno;
    int report = persistent_ask(ASK_REPORT);
    return result < 0 ? failure(error) : report;
}

int compact_persistent(void) {
    return persistent_ask(ASK_COMPACT);
}

int save_persistent(void) {
    return persistent_ask(ASK_SAVE);
}

int query_persistent_status(struct persistent_status *status) {
    return exchange((struct persistent_request){.operation = ASK_STATUS}, status, sizeof *status) < 0 ? -1 : 0;
}

ssize_t query_persistent_regions(struct persistent_region *regions, size_t capacity) {
    size_t bytes = smaller(capacity, PERSISTENT_MAX_REGIONS) * sizeof *regions;
    int length = exchange((struct persistent_request){.operation = ASK_LIST}, regions, bytes);
    return length < 0 ? -1 : length / (ssize_t)sizeof *regions;
}

/* --- files --- */

/* Allocates a part of a file, of which `missing` bytes are holes. The steps keep the extents aligned for huge pages. */
static int allocate(int fd, uint64_t offset, uint64_t size, uint64_t missing) {
    struct persistent_status status;
    if (query_persistent_status(&status) < 0) {
        return -1;
    }
    if (missing > 0 && status.used_bytes + missing > status.limit_bytes) {
        return failure(ENOSPC);
    }
    for (uint64_t at = offset, end = offset + size, step; at < end; at += step) {
        bool partial = at % HUGE_PAGE != 0 || end - at < HUGE_PAGE;
        step = smaller(end - at, partial ? HUGE_PAGE - at % HUGE_PAGE : MAX_EXTENT);
        step -= partial ? 0 : step % HUGE_PAGE;
        if (fallocate(fd, FALLOC_FL_KEEP_SIZE, (off_t)at, (off_t)step) < 0) {
            return -1;
        }
    }
    return fallocate(fd, 0, (off_t)(offset + size - 1), 1);
}

static int grow_file(int fd, uint64_t size) {
    struct stat file;
    if (size == 0 || size > PERSISTENT_WINDOW) {
        return failure(size == 0 ? EINVAL : ENOSPC);
    }
    if (fstat(fd, &file) < 0) {
        return -1;
    }
    if (allocate(fd, 0, size, whole_pages(size) - smaller(whole_pages(size), (uint64_t)file.st_blocks * 512)) == 0) {
        return fsync(fd);
    }
    int error = errno;
    /* Frees the blocks beyond the end. */
    return fstat(fd, &file) < 0 || ftruncate(fd, file.st_size) < 0 ? -1 : failure(error);
}

static int write_all(int fd, const char *bytes, uint64_t size, uint64_t offset) {
    for (uint64_t done = 0; done < size;) {
        ssize_t n = pwrite(fd, bytes + done, size - done, (off_t)(offset + done));
        if (n < 0) {
            return -1;
        }
        done += (uint64_t)n;
    }
    return 0;
}

/* Opens the directory of a named region, and finds the last part of the name. A link cannot lead to another file system. */
static int open_parent(const char *name, const char **last) {
    char path[PATH_BYTES];
    struct stat root, parent;
    if (strlen(name) > PERSISTENT_MAX_NAME) {
        return failure(ENAMETOOLONG);
    }
    snprintf(path, sizeof path, PERSISTENT_DIRECTORY "/%s/", name);
    if (strstr(path, "//") != NULL || strstr(path, "/./") != NULL || strstr(path, "/../") != NULL || starts_with(path, RANGES_PATH)) {
        return failure(EINVAL);
    }
    if (stat(PERSISTENT_DIRECTORY, &root) < 0) {
        return failure(ENODEV);
    }
    *last = strchr(name, '/') == NULL ? name : strrchr(name, '/') + 1;
    path[sizeof PERSISTENT_DIRECTORY + (size_t)(*last - name)] = 0;
    int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 || (fstat(fd, &parent) == 0 && parent.st_dev == root.st_dev) ? fd : close_with(fd, failure(EINVAL));
}

int persistent_open(const char *name, int flags) {
    const char *last;
    struct stat file;
    int parent = open_parent(name, &last);
    int fd = parent < 0 ? -1 : close_with(parent, openat(parent, last, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    return fd < 0 || (fstat(fd, &file) == 0 && S_ISREG(file.st_mode)) ? fd : close_with(fd, failure(EINVAL));
}

static int remove_file(const char *name) {
    const char *last;
    int parent = open_parent(name, &last);
    return parent < 0 ? -1 : close_with(parent, unlinkat(parent, last, 0));
}

/* Returns the address in a label, or 0 if the text is not a label. */
static uint64_t label_address(const char *label) {
    char *end;
    const char *at = strrchr(label, '@');
    if (at == NULL || !starts_with(at, "@0x")) {
        return 0;
    }
    uint64_t address = strtoull(at + 1, &end, 16);
    return *end == 0 ? address : 0;
}

/* Creates a named region from `content`, which may be NULL. The name appears last, so no save has a partial region. */
static int create_file(const char *name, const void *content, size_t size, mode_t mode) {
    const char *last;
    char link[PATH_BYTES];
    int parent = mode > 0777 || label_address(name) != 0 ? failure(EINVAL) : open_parent(name, &last);
    if (parent < 0) {
        return -1;
    }
    int fd = faccessat(parent, last, F_OK, 0) == 0 ? failure(EEXIST) : openat(parent, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    bool created = fd >= 0 && grow_file(fd, size) == 0 && (content == NULL || write_all(fd, content, size, 0) == 0)
        && fchmod(fd, mode) == 0 && linkat(AT_FDCWD, link, parent, last, AT_SYMLINK_FOLLOW) == 0;
    return close_with(parent, close_with(fd, created ? 0 : -1));
}

int create_persistent(const char *name, size_t size, mode_t mode) {
    return reported(create_file(name, NULL, size, mode));
}

int grow_persistent(const char *name, size_t size) {
    int fd = persistent_open(name, O_RDWR);
    return fd < 0 ? -1 : reported(close_with(fd, grow_file(fd, size)));
}

/* --- range files: a range is the data at the offset that equals its address within the window --- */

static int open_locked(const char *path, int flags) {
    int fd = open(path, O_RDWR | O_NOFOLLOW | O_CLOEXEC | flags, 0600);
    while (fd >= 0 && flock(fd, LOCK_EX) < 0) {
        if (errno != EINTR) {
            return close_with(fd, -1);
        }
    }
    return fd;
}

static int open_window(uid_t owner, const char *program, uint64_t address, int flags) {
    char path[PATH_BYTES];
    snprintf(path, sizeof path, RANGES_PATH "%u/%s@%" PRIx64, owner, program, address / PERSISTENT_WINDOW);
    return open_locked(path, flags);
}

static uint64_t size_in_window(uint64_t address, uint64_t end) {
    return smaller(end - address, PERSISTENT_WINDOW - address % PERSISTENT_WINDOW);
}

static uint64_t data_bytes(int fd, uint64_t offset, uint64_t size) {
    uint64_t sum = 0;
    off_t at = (off_t)offset;
    for (off_t data; (data = lseek(fd, at, SEEK_DATA)) >= 0 && (uint64_t)data < offset + size;) {
        at = lseek(fd, data, SEEK_HOLE);
        sum += smaller((uint64_t)at, offset + size) - (uint64_t)data;
    }
    return sum;
}

/* Fails with EBUSY if this part of the file is mapped, other than by the caller at `address`. */
static int require_unused(int fd, uint64_t offset, uint64_t size, const void *address) {
    struct stat file;
    if (fstat(fd, &file) < 0) {
        return -1;
    }
    return exchange((struct persistent_request){ASK_UNUSED, file.st_ino, offset, size, (uintptr_t)address}, NULL, 0);
}

static int punch(int fd, uint64_t offset, uint64_t size) {
    return fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset, (off_t)size);
}

/*
 * Finds the range that contains a label's address, so a label stays valid after a merge. The result starts at that address, and
 * its name is the program. The caller's own range takes precedence.
 */
static int find_range(const char *label, struct persistent_region *range) {
    uint64_t address = label_address(label);
    size_t length = (size_t)(strrchr(label, '@') - label);
    struct persistent_region *all = malloc(PERSISTENT_MAX_REGIONS * sizeof *all);
    ssize_t count = all == NULL ? -1 : query_persistent_regions(all, PERSISTENT_MAX_REGIONS);
    int error = count < 0 ? errno : ENOENT;
    for (ssize_t i = 0; i < count && address % PAGE == 0; i++) {
        if (all[i].address != 0 && address - all[i].address < all[i].size && strncmp(all[i].name, label, length + 1) == 0
            && (error != 0 || all[i].uid == geteuid())) {
            *range = all[i];
            range->size -= address - range->address;
            range->address = address;
            range->name[length] = 0;
            error = 0;
        }
    }
    free(all);
    return error == 0 ? 0 : failure(error);
}

static int remove_range(const char *label) {
    struct persistent_region range;
    if (find_range(label, &range) < 0) {
        return errno == ENOENT ? remove_file(label) : -1;
    }
    for (uint64_t at = range.address, end = at + range.size; at < end; at += size_in_window(at, end)) {
        uint64_t offset = at % PERSISTENT_WINDOW, size = size_in_window(at, end);
        int fd = open_window(range.uid, range.name, at, 0);
        if (fd < 0 || close_with(fd, require_unused(fd, offset, size, NULL) < 0 ? -1 : punch(fd, offset, size)) < 0) {
            return -1;
        }
    }
    return 0;
}

int remove_persistent(const char *name) {
    return reported(label_address(name) != 0 ? remove_range(name) : remove_file(name));
}

/* --- mapping --- */

/* Maps at *address, or at any address if that is NULL. */
static int map_at(char **address, size_t size, int protection, int fd, uint64_t offset) {
    char *mapped = mmap(*address, size, protection, MAP_PERSISTENT | (*address != NULL ? MAP_FIXED : 0), fd, (off_t)offset);
    *address = mapped == MAP_FAILED ? *address : mapped;
    return mapped == MAP_FAILED ? -1 : 0;
}

static int map_range(const char *label, char **address, size_t *size, int protection) {
    struct persistent_region range;
    if (find_range(label, &range) < 0) {
        return -1;
    }
    *size = *size == 0 ? range.size : *size;
    if (*size > PERSISTENT_WINDOW) {
        return failure(EINVAL);
    }
    /* Each window is mapped over all remaining addresses, so that the first one reserves them. */
    for (uint64_t at = range.address, end = at + *size; at < end; at += size_in_window(at, end)) {
        uint64_t offset = at % PERSISTENT_WINDOW, part = size_in_window(at, end);
        char *place = at == range.address ? *address : *address + (at - range.address);
        int fd = open_window(range.uid, range.name, at, 0);
        if (fd < 0
            || close_with(fd, data_bytes(fd, offset, part) < part ? failure(EINVAL) : map_at(&place, end - at, protection, fd, offset)) < 0) {
            return -1;
        }
        *address = place - (at - range.address);
    }
    return 0;
}

static int map_file(const char *name, char **address, size_t *size, int protection) {
    struct stat file;
    bool writable = (protection & PROT_WRITE) != 0;
    int fd = persistent_open(name, writable ? O_RDWR : O_RDONLY);
    if (fd < 0 || fstat(fd, &file) < 0) {
        return close_with(fd, -1);
    }
    *size = *size == 0 ? (size_t)file.st_size : *size;
    if (*size > (size_t)file.st_size) {
        return close_with(fd, failure(EINVAL));
    }
    /* A write to a hole raises SIGBUS when there is no space. */
    if (writable && file.st_blocks * 512 < file.st_size && reported(grow_file(fd, *size)) < 0) {
        return close_with(fd, -1);
    }
    return close_with(fd, map_at(address, *size, protection, fd, 0));
}

void *map_persistent(const char *name, void *address, size_t *size, int protection) {
    char *mapped = address;
    return (label_address(name) != 0 ? map_range : map_file)(name, &mapped, size, protection) < 0 ? NULL : mapped;
}

/* --- marking --- */

/* A part of one of the caller's mappings. */
struct mapping {
    char *start;
    size_t size;
    uint64_t offset;
    int protection;
    bool shared;
    bool persistent;
    char path[PATH_BYTES];
};

static int find_mapping(uint64_t address, uint64_t limit, struct mapping *found) {
    FILE *maps = fopen("/proc/self/maps", "re");
    if (maps == NULL) {
        return -1;
    }
    char *line = NULL, mode[5] = "";
    size_t capacity = 0;
    uint64_t start = 0, end = 0, offset = 0;
    while (end <= address && getline(&line, &capacity, maps) > 0) {
        found->path[0] = 0;
        sscanf(line, "%" SCNx64 "-%" SCNx64 " %4s %" SCNx64 " %*s %*s %511[^\n]", &start, &end, mode, &offset, found->path);
    }
    free(line);
    fclose(maps);
    found->start = (char *)(uintptr_t)address;
    found->size = size_in_window(address, smaller(end, limit));
    found->offset = offset + address - start;
    found->protection = (mode[0] == 'r' ? PROT_READ : 0) | (mode[1] == 'w' ? PROT_WRITE : 0) | (mode[2] == 'x' ? PROT_EXEC : 0);
    found->shared = mode[3] == 's';
    found->persistent = found->shared && starts_with(found->path, PERSISTENT_DIRECTORY "/");
    return start <= address && address < end ? 0 : failure(ENOMEM);
}

/* Calls `action` for each mapping in a range until it fails. Returns the sum of its results. */
static int each_mapping(void *address, size_t size, int (*action)(const struct mapping *)) {
    struct mapping mapping;
    uint64_t start = (uintptr_t)address;
    bool has_this_frame = (uintptr_t)&mapping - start < size;
    if (size == 0 || (start | size) % PAGE != 0 || start + size < start || has_this_frame) {
        return failure(EINVAL);
    }
    /* Finds holes before malloc() can place the buffers for reading the mappings in one. */
    if (msync(address, size, MS_ASYNC) < 0) {
        return -1;
    }
    int sum = 0;
    for (uint64_t at = start; at < start + size; at += mapping.size) {
        int result = find_mapping(at, start + size, &mapping) < 0 ? -1 : action(&mapping);
        if (result < 0) {
            return -1;
        }
        sum += result;
    }
    return sum;
}

/* A signal handler must not use memory while it moves. Returns the previous mask. */
static sigset_t block_signals(void) {
    sigset_t all, before;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before);
    return before;
}

static int unblock_with(sigset_t before, int result) {
    sigprocmask(SIG_SETMASK, &before, NULL);
    return result;
}

/* Wipes memory and replaces it with its copy in a file. */
static int replace(char *start, size_t size, int protection, int fd, uint64_t offset) {
    char *copy = NULL;
    if (map_at(&copy, size, protection, fd, offset) < 0) {
        return -1;
    }
    /* Code may be running. */
    bool wipe = (protection & PROT_EXEC) == 0 && mprotect(start, size, PROT_READ | PROT_WRITE) == 0;
    for (char *page = start; wipe && page < start + size; page += PAGE) {
        /* Writing to an untouched page would allocate it. */
        if (page[0] != 0 || memcmp(page, page + 1, PAGE - 1) != 0) {
            explicit_bzero(page, PAGE);
        }
    }
    if (mremap(copy, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, start) != MAP_FAILED) {
        return 0;
    }
    if (wipe) {
        memcpy(start, copy, size);
        mprotect(start, size, protection);
    }
    munmap(copy, size);
    return failure(ENOMEM);
}

static int check_markable(const struct mapping *mapping) {
    if (mapping->shared && !mapping->persistent) {
        return failure(EINVAL);
    }
    return (mapping->protection & PROT_READ) == 0 ? failure(EACCES) : 0;
}

static int check_nameable(const struct mapping *mapping) {
    return mapping->shared ? failure(EINVAL) : mapping->protection != (PROT_READ | PROT_WRITE) ? failure(EACCES) : 0;
}

static int move_to_range(const struct mapping *mapping, int fd) {
    uint64_t offset = (uintptr_t)mapping->start % PERSISTENT_WINDOW, size = mapping->size;
    uint64_t saved = data_bytes(fd, offset, size);
    if (saved > 0 && require_unused(fd, offset, size, NULL) < 0) {
        return -1;
    }
    if (allocate(fd, offset, size, size - saved) == 0) {
        sigset_t before = block_signals();
        int written = write_all(fd, mapping->start, size, offset);
        if (unblock_with(before, written < 0 ? -1 : replace(mapping->start, size, mapping->protection, fd, offset)) == 0) {
            return 0;
        }
    }
    int error = errno;
    return saved == 0 && punch(fd, offset, size) < 0 ? -1 : failure(error);
}

static int mark_mapping(const struct mapping *mapping) {
    char program[PERSISTENT_MAX_NAME / 2];
    if (mapping->persistent) {
        return 0;
    }
    snprintf(program, sizeof program, "%s", *program_invocation_short_name != 0 ? program_invocation_short_name : "_");
    for (char *at = program; *at != 0; at++) {
        *at = *at <= ' ' || *at > '~' || *at == '@' || *at == '/' ? '_' : *at;
    }
    int fd = persistent_ask(ASK_NEW_RANGE) < 0 ? -1 : open_window(geteuid(), program, (uintptr_t)mapping->start, O_CREAT);
    return fd < 0 ? -1 : close_with(fd, move_to_range(mapping, fd));
}

int mark_persistent(void *address, size_t size) {
    return each_mapping(address, size, check_markable) < 0 ? -1 : reported(each_mapping(address, size, mark_mapping));
}

int mark_persistent_as(const char *name, void *address, size_t size, mode_t mode) {
    if ((mode > 0777 ? failure(EINVAL) : each_mapping(address, size, check_nameable)) < 0) {
        return -1;
    }
    sigset_t before = block_signals();
    int result = create_file(name, address, size, mode | 0600);
    if (result == 0) {
        int fd = persistent_open(name, O_RDWR);
        result = close_with(fd, fd < 0 || fchmod(fd, mode) < 0 ? -1 : replace(address, size, PROT_READ | PROT_WRITE, fd, 0));
        if (result < 0) {
            int error = errno;
            remove_persistent(name);
            errno = error;
        }
    }
    return reported(unblock_with(before, result));
}

static int move_to_volatile(const struct mapping *mapping) {
    size_t size = mapping->size;
    char *copy = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (copy == MAP_FAILED) {
        return -1;
    }
    sigset_t before = block_signals();
    memcpy(copy, mapping->start, size);
    if (mprotect(copy, size, mapping->protection) < 0
        || mremap(copy, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, mapping->start) == MAP_FAILED) {
        munmap(copy, size);
        return unblock_with(before, failure(ENOMEM));
    }
    return unblock_with(before, 0);
}

static int unmark_range(const struct mapping *mapping, int fd) {
    uint64_t offset = mapping->offset, size = mapping->size;
    bool splits = offset > 0 && data_bytes(fd, offset - PAGE, size + 2 * PAGE) == size + 2 * PAGE;
    if ((splits && persistent_ask(ASK_NEW_RANGE) < 0) || require_unused(fd, offset, size, mapping->start) < 0) {
        return -1;
    }
    return move_to_volatile(mapping) < 0 ? -1 : punch(fd, offset, size);
}

static int unmark_file(const struct mapping *mapping) {
    struct stat file;
    if (stat(mapping->path, &file) < 0) {
        return errno == ENOENT ? move_to_volatile(mapping) : -1; /* The region has already been removed. */
    }
    if (mapping->offset != 0 || mapping->size != whole_pages((uint64_t)file.st_size)) {
        return failure(EINVAL);
    }
    int fd = open(mapping->path, (mapping->protection & PROT_WRITE ? O_RDWR : O_RDONLY) | O_CLOEXEC);
    int result = fd < 0 ? -1 : move_to_volatile(mapping);
    if (result == 0 && (result = unlink(mapping->path)) < 0) { /* The region stays, so its mapping must too. */
        replace(mapping->start, mapping->size, mapping->protection, fd, 0);
    }
    return close_with(fd, result);
}

/* Returns 1 if the mapping was persistent. */
static int unmark_mapping(const struct mapping *mapping) {
    if (!mapping->persistent) {
        return 0;
    }
    if (!starts_with(mapping->path, RANGES_PATH)) {
        return unmark_file(mapping) < 0 ? -1 : 1;
    }
    int fd = open_locked(mapping->path, 0);
    return fd < 0 || close_with(fd, unmark_range(mapping, fd)) < 0 ? -1 : 1;
}

int unmark_persistent(void *address, size_t size) {
    int count = each_mapping(address, size, check_markable) < 0 ? -1 : each_mapping(address, size, unmark_mapping);
    return count == 0 ? failure(ENOENT) : reported(count);
}
