/*
 * An LD_PRELOAD library that changes QEMU's behaviour in these ways:
 *
 * - A clone's RAM is a private mapping of its base. QEMU opens that file for writing, which the sandbox forbids, so the file named
 *   by STARDUST_BASE is opened read-only. QEMU believes that the memory is shared and therefore leaves it out of the saved state.
 *   With STARDUST_HERE and STARDUST_WANTED, the base is loaded lazily.
 * - The virtio-mem regions follow the boot RAM in the same file, but QEMU before 8.1 maps files only from their start. The whole file is
 *   mapped once, and the path REGION_PATH followed by an offset opens a window into that mapping.
 * - A guest can access a virtio-mem region even where nothing is plugged. Opening CLOSE_PATH makes all regions inaccessible, and
 *   opening OPEN_PATH undoes that (RegionAccess). vhost.c does the same for virtiofsd.
 * - The DAX window consists of several files, but a memory backend has only one. WINDOW_PATH opens the files that STARDUST_WINDOW
 *   lists as one. With STARDUST_WINDOW_HERE and STARDUST_WINDOW_WANTED, they are loaded lazily. At the socket
 *   STARDUST_WINDOW_SOCKET, a container's shim can replace them with its own files.
 * - To free a ballooned page, QEMU punches a hole in the RAM's file and gives up if that fails. A clone's base must not change, so
 *   the hole is skipped and only the clone's private copy of the page is dropped.
 * - QEMU offers all its memory to KSM. That is ignored, and only with STARDUST_MERGE is the RAM mergeable. KSM merges only private
 *   pages, so RAM without a base is then anonymous memory, which the worker treats like a clone's.
 * - QEMU's user network lets a guest reach the host's loopback address, where the node listens, through the gateway address. All
 *   such connections and packets are blocked, except DNS queries. So are those to link-local addresses, except the ones
 *   in STARDUST_LINK_LOCAL_EXCEPTIONS.
 * - QEMU does not expose its dirty page log. The library sends the worker a userfaultfd, so that the kernel can track writes
 *   (WriteWatch).
 * - QEMU keeps the kernel and initrd mapped for a reset that never happens. Their pages are released once the guest has loaded them.
 *   They may stay in the host's page cache, and QEMU reads the files again if it needs them.
 *
 * This relies on QEMU behaving as written. Landlock confines a QEMU that a guest has compromised.
 */
#define _GNU_SOURCE
#undef _FILE_OFFSET_BITS
#include "../memory/arrive.h"
#include "../memory/replace.h"
#include "../memory/window.h"
#include "../network/link_local.h"
#include "vhost.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <sys/un.h>
#include <unistd.h>

enum { DOMAIN = 53, MAX_FILES = 4, LOOKS = 3, LOOK_SECONDS = 15, STACK_BYTES = 64 << 10, PAGE_BYTES = 4096 };

typedef void *memory_mapper(void *, size_t, int, int, int, off64_t);
typedef int opener(const char *, int, ...);
typedef int connecter(int, const struct sockaddr *, socklen_t);
typedef ssize_t sender(int, const void *, size_t, int, const struct sockaddr *, socklen_t);

/* Missing from headers before Linux 6.7. */
enum { USER_MODE_ONLY = 1, FEATURE_WP_SHMEM = 1 << 12, FEATURE_WP_ASYNC = 1 << 15 };

static int ram_fd = -1;

/* The mapping of the whole file, which starts with the boot RAM. */
static char *ram;
static size_t ram_bytes, boot_bytes;
static int is_clone, merges;

static const char REGION_PATH[] = "/proc/self/stardust-ram/";
static const char CLOSE_PATH[] = "/proc/self/stardust-close-regions";
static const char OPEN_PATH[] = "/proc/self/stardust-open-regions";

/* Linux reports free pages in blocks of up to MAX_REPORTED_BYTES. */
enum { MAX_FDS = 4096, HUGE_PAGE_BYTES = 2 << 20, MAX_REPORTED_BYTES = 4 << 20 };

/* For each descriptor of a virtio-mem region, the region's offset in the file. */
static size_t region_offsets[MAX_FDS];

static const char WINDOW_PATH[] = "/proc/self/stardust-window";
static char *window;
static size_t window_bytes;
/* An empty file of the window's size, which QEMU believes to map. */
static int window_fd = -1;

static int open_window(void) {
    window_fd = memfd_create("stardust-window", MFD_CLOEXEC);
    return window_fd < 0 || ftruncate(window_fd, window_bytes) < 0 ? -1 : window_fd;
}

static int in_regions(uintptr_t address) { return address - (uintptr_t)ram - boot_bytes < ram_bytes - boot_bytes; }

/* Returns 0 for any other descriptor, including a region's that QEMU has closed and reused. */
static size_t region_offset(int fd) {
  struct stat file, of_ram;
  if (fd < 0 || fd >= MAX_FDS || !region_offsets[fd] || fstat(fd, &file) < 0 || fstat(ram_fd, &of_ram) < 0) return 0;
  return file.st_dev == of_ram.st_dev && file.st_ino == of_ram.st_ino ? region_offsets[fd] : 0;
}

static int open_region(size_t offset) {
  errno = EINVAL;
  int fd = in_regions((uintptr_t)ram + offset) ? fcntl(ram_fd, F_DUPFD_CLOEXEC, 0) : -1;
  if (fd >= MAX_FDS) {
    close(fd);
    errno = EMFILE;
    return -1;
  }
  if (fd >= 0) region_offsets[fd] = offset;
  return fd;
}

/* Returns an empty file for QEMU to read. */
static int protect_regions(bool accessible) {
  if (arrival_protect(ram + boot_bytes, ram_bytes - boot_bytes, accessible) < 0) return -1;
  (accessible ? vhost_open_regions : vhost_close_regions)();
  return memfd_create("stardust-empty", MFD_CLOEXEC);
}

/* See Preload.KEEP_REGIONS. */
static int keeps_regions(void) { return access("keep-regions", F_OK) == 0; }

static int open_by(const char *name, const char *path, int flags, mode_t mode) {
  if (strncmp(path, REGION_PATH, strlen(REGION_PATH)) == 0) return open_region(strtoull(path + strlen(REGION_PATH), NULL, 10));
  if (strcmp(path, CLOSE_PATH) == 0 || strcmp(path, OPEN_PATH) == 0) return protect_regions(strcmp(path, OPEN_PATH) == 0);
  if (window && strcmp(path, WINDOW_PATH) == 0) return open_window();
    const char *base = getenv("STARDUST_BASE");
  opener *real = (opener *)dlsym(RTLD_NEXT, name);
  if (ram_fd >= 0 || strcmp(path, base ? base : "/proc/self/fd/0") != 0) return real(path, flags, mode);
  ram_fd = real(path, base ? (flags & ~O_ACCMODE) | O_RDONLY : flags, mode);
  return ram_fd;
}

static void send_file(int to, int file) {
  _Alignas(struct cmsghdr) char room[CMSG_SPACE(sizeof file)] = {0};
  struct iovec address = {&ram, sizeof ram};
  struct msghdr message = {.msg_iov = &address, .msg_iovlen = 1, .msg_control = room, .msg_controllen = sizeof room};
  struct cmsghdr *rights = CMSG_FIRSTHDR(&message);
  *rights = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof file), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
  memcpy(CMSG_DATA(rights), &file, sizeof file);
  sendmsg(to, &message, MSG_NOSIGNAL);
}

/* Sends the worker a userfaultfd. Without one, the worker finds dirty pages by hashing. */
static void hand_over_watch(void) {
  int faults = syscall(SYS_userfaultfd, O_CLOEXEC | USER_MODE_ONLY);
  if (faults < 0) return;
  struct uffdio_api api = {.api = UFFD_API, .features = FEATURE_WP_SHMEM | FEATURE_WP_ASYNC};
  struct sockaddr_un worker = {.sun_family = AF_UNIX, .sun_path = "writes.sock"};
  int to = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (ioctl(faults, UFFDIO_API, &api) == 0 && connect(to, (struct sockaddr *)&worker, sizeof worker) == 0) send_file(to, faults);
  close(to);
  close(faults);
}

/* Reserves aligned addresses. The margins remain as guard pages. */
static char *reserve(memory_mapper *real, size_t bytes) {
    char *reserved = real(NULL, bytes + 2 * HUGE_PAGE_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return reserved == MAP_FAILED ? NULL : reserved + HUGE_PAGE_BYTES - (uintptr_t)reserved % HUGE_PAGE_BYTES;
}

/* Runs when the RAM is mapped, because QEMU then gives up userfaultfd. */
static bool map_window(memory_mapper *real) {
    const char *list = getenv("STARDUST_WINDOW");
    if (!list) return true;
    window_bytes = strtoull(getenv("STARDUST_WINDOW_BYTES"), NULL, 10);
    window = reserve(real, window_bytes);
    if (!window) return false;
    const char *here = getenv("STARDUST_WINDOW_HERE");
    struct window *layers = here ? NULL : window_open(list);
    bool mapped = here ? arrival_begin_window(window, window_bytes, list, here, getenv("STARDUST_WINDOW_WANTED"), 0) != NULL
                       : layers && window_map(layers, window, 0, window_bytes);
    window_close(layers);
    if (mapped && !replacer_begin(window, list, getenv("STARDUST_WINDOW_SOCKET"))) perror("cannot share image layers with containers");
    return mapped;
}

static void *map_ram(memory_mapper *real, void *at, size_t length, int protection, int flags) {
  const char *base = getenv("STARDUST_BASE");
  struct stat file;
  if (fstat(ram_fd, &file) < 0) return MAP_FAILED;
  size_t bytes = length;
  merges = getenv("STARDUST_MERGE") != NULL;
  is_clone = base || merges;
  if ((size_t)file.st_size > length || (!is_clone && (uintptr_t)at % HUGE_PAGE_BYTES)) {
    /* QEMU has reserved addresses for the boot RAM only, and need not have aligned them for huge pages. */
        bytes = file.st_size;
        at = reserve(real, bytes);
        if (!at) return MAP_FAILED;
    flags |= MAP_FIXED | MAP_NORESERVE;
  }
  void *mapped = real(at, bytes, protection, is_clone ? (flags & ~MAP_TYPE) | MAP_PRIVATE : flags, ram_fd, 0);
  if (mapped == MAP_FAILED) return MAP_FAILED;
  ram = mapped;
  boot_bytes = length;
  ram_bytes = bytes;
  vhost_set_ram(ram, boot_bytes, ram_bytes);
  /* A copy of an empty file's page would allocate that page too. The worker finds the RAM by its first page, which stays. */
  int anonymous = MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED | MAP_NORESERVE;
  if (merges && !base && real(ram + PAGE_BYTES, bytes - PAGE_BYTES, protection, anonymous, -1, 0) == MAP_FAILED) return MAP_FAILED;
  if (merges) {
    syscall(SYS_madvise, ram, bytes, MADV_MERGEABLE);
    syscall(SYS_madvise, ram, bytes, MADV_NOHUGEPAGE);
    arrival_merge();
  }
  hand_over_watch();
    if (!map_window(real)) return MAP_FAILED;
  const char *here = getenv("STARDUST_HERE");
  if (here && !arrival_begin(ram, bytes, base, here, getenv("STARDUST_WANTED"), 1)) return MAP_FAILED;
  return here || never_again() ? ram : MAP_FAILED;
}

static void *map_by(const char *name, void *at, size_t length, int protection, int flags, int fd, off64_t offset) {
  memory_mapper *real = (memory_mapper *)dlsym(RTLD_NEXT, name);
  if (fd >= 0 && fd == ram_fd) return map_ram(real, at, length, protection, flags);
  if (fd >= 0 && fd == window_fd) return window;
    size_t region = ram ? region_offset(fd) : 0;
  if (!region) return real(at, length, protection, flags, fd, offset);
  errno = EINVAL;
  return length <= ram_bytes - region ? ram + region : MAP_FAILED;
}

/* A region stays mapped when QEMU deletes its backend after a failed hotplug. */
int munmap(void *at, size_t length) { return in_regions((uintptr_t)at) ? 0 : syscall(SYS_munmap, at, length); }

ssize_t sendmsg(int fd, const struct msghdr *message, int flags) { return vhost_send(fd, message, flags); }

void *mmap(void *at, size_t length, int access, int flags, int fd, off_t offset) {
  return map_by("mmap", at, length, access, flags, fd, offset);
}

void *mmap64(void *at, size_t length, int access, int flags, int fd, off64_t offset) {
  return map_by("mmap64", at, length, access, flags, fd, offset);
}

int fallocate(int fd, int mode, off_t offset, off_t length) {
  size_t region = region_offset(fd);
  int keeps = region ? is_clone || keeps_regions() : is_clone && fd == ram_fd;
  if (keeps && (mode & FALLOC_FL_PUNCH_HOLE)) return 0;
  return syscall(SYS_fallocate, fd, mode, region + offset, length);
}

int fallocate64(int fd, int mode, off64_t offset, off64_t length) { return fallocate(fd, mode, offset, length); }

static int is_zero(const char *bytes, size_t length) { return bytes[0] == 0 && memcmp(bytes, bytes + 1, length - 1) == 0; }

static int is_zero_in_base(const char *page) {
  char content[PAGE_BYTES];
  return pread(ram_fd, content, PAGE_BYTES, page - ram) == PAGE_BYTES && is_zero(content, PAGE_BYTES);
}

/* Drops those pages of a range that read as zeros afterwards. */
static int drop_where_base_is_zero(char *begin, char *end) {
  for (char *page = begin; page < end; page += PAGE_BYTES) {
    char *first = page;
    while (page < end && is_zero_in_base(page)) page += PAGE_BYTES;
    if (page > first && syscall(SYS_madvise, first, page - first, MADV_DONTNEED) < 0) return -1;
  }
  return 0;
}

/* A dropped page of a clone reads as in the base again. That is harmless for pages in the balloon, which QEMU drops one by one. Larger
   ranges come from free page reporting, and a guest that zeroes what it frees (init_on_free) relies on finding zeros there later.
   QEMU does not reveal whether the guest does, so a range that holds only zeros keeps them. Unplugged memory has no
   defined content. */
int madvise(void *at, size_t length, int advice) {
  if (advice == MADV_MERGEABLE || (merges && advice == MADV_HUGEPAGE)) return 0;
  char *begin = at;
  int of_clone = is_clone && (uintptr_t)begin - (uintptr_t)ram < ram_bytes;
  int unplugged = in_regions((uintptr_t)begin) && length > MAX_REPORTED_BYTES;
  if (of_clone && !unplugged && advice == MADV_DONTNEED && length > PAGE_BYTES && is_zero(begin, length)) {
    return drop_where_base_is_zero(begin, begin + length);
  }
  return syscall(SYS_madvise, at, length, advice);
}

static mode_t mode_of(int flags, va_list more) {
  return flags & (O_CREAT | O_TMPFILE) ? va_arg(more, mode_t) : 0;
}

int open(const char *path, int flags, ...) {
  va_list more;
  va_start(more, flags);
  mode_t mode = mode_of(flags, more);
  va_end(more);
  return open_by("open", path, flags, mode);
}

int open64(const char *path, int flags, ...) {
  va_list more;
  va_start(more, flags);
  mode_t mode = mode_of(flags, more);
  va_end(more);
  return open_by("open64", path, flags, mode);
}

/* Programs built with _FORTIFY_SOURCE call these when the flags are not known at compile time. */
int __open_2(const char *path, int flags) { return open_by("open", path, flags, 0); }

int __open64_2(const char *path, int flags) { return open_by("open64", path, flags, 0); }

static bool admits_ipv4(uint32_t address, unsigned port, bool is_datagram) {
  if (address == INADDR_ANY || address >> 24 == IN_LOOPBACKNET) return is_datagram && port == DOMAIN;
  return link_local_admits(getenv("STARDUST_LINK_LOCAL_EXCEPTIONS"), address, port);
}

static bool admits(const struct sockaddr *to, socklen_t length, bool is_datagram) {
  if (to && to->sa_family == AF_INET && length >= sizeof(struct sockaddr_in)) {
    const struct sockaddr_in *in = (const struct sockaddr_in *)to;
    return admits_ipv4(ntohl(in->sin_addr.s_addr), ntohs(in->sin_port), is_datagram);
  }
  if (to && to->sa_family == AF_INET6 && length >= sizeof(struct sockaddr_in6)) {
    const struct sockaddr_in6 *in = (const struct sockaddr_in6 *)to;
    unsigned port = ntohs(in->sin6_port);
    if (IN6_IS_ADDR_V4MAPPED(&in->sin6_addr) || IN6_IS_ADDR_V4COMPAT(&in->sin6_addr)) {
      return admits_ipv4(ntohl(in->sin6_addr.s6_addr32[3]), port, is_datagram);
    }
    if (IN6_IS_ADDR_LOOPBACK(&in->sin6_addr) || IN6_IS_ADDR_UNSPECIFIED(&in->sin6_addr)) return is_datagram && port == DOMAIN;
    return !IN6_IS_ADDR_LINKLOCAL(&in->sin6_addr);
  }
  return true;
}

int connect(int fd, const struct sockaddr *to, socklen_t length) {
  if (!admits(to, length, false)) {
    errno = ECONNREFUSED;
    return -1;
  }
  return ((connecter *)dlsym(RTLD_NEXT, "connect"))(fd, to, length);
}

ssize_t sendto(int fd, const void *bytes, size_t count, int flags, const struct sockaddr *to, socklen_t length) {
  if (!admits(to, length, true)) {
    errno = ECONNREFUSED;
    return -1;
  }
  return ((sender *)dlsym(RTLD_NEXT, "sendto"))(fd, bytes, count, flags, to, length);
}

/* GLib's GMappedFile. QEMU maps the kernel and the initrd with it, and writes to neither. */
typedef struct mapped_file mapped_file;
typedef mapped_file *mapper(const char *, int, void **);
typedef mapped_file *fd_mapper(int, int, void **);
typedef char *contents_getter(mapped_file *);
typedef size_t length_getter(mapped_file *);
typedef mapped_file *keeper(mapped_file *);

static struct {
  char *begin;
  size_t length;
} files[MAX_FILES];
static int file_count;

/* Releases the pages several times, because a slow guest may read them late. */
static void *let_go(void *nothing) {
  for (int look = 1; look <= LOOKS; look++) {
    sleep(look * LOOK_SECONDS);
    int count = __atomic_load_n(&file_count, __ATOMIC_ACQUIRE);
    for (int i = 0; i < count; i++) madvise(files[i].begin, files[i].length, MADV_DONTNEED);
  }
  return nothing;
}

/* Runs on QEMU's main thread. */
static mapped_file *remember(mapped_file *file) {
  char *begin = file ? ((contents_getter *)dlsym(RTLD_NEXT, "g_mapped_file_get_contents"))(file) : NULL;
  if (!begin || (uintptr_t)begin % PAGE_BYTES || file_count == MAX_FILES) return file;
  /* Keep a reference, so that the address range is never reused for something else. */
  ((keeper *)dlsym(RTLD_NEXT, "g_mapped_file_ref"))(file);
  files[file_count].begin = begin;
  files[file_count].length = ((length_getter *)dlsym(RTLD_NEXT, "g_mapped_file_get_length"))(file);
  __atomic_store_n(&file_count, file_count + 1, __ATOMIC_RELEASE);
  if (file_count == 1) {
    pthread_t thread;
    pthread_attr_t small;
    pthread_attr_init(&small);
    pthread_attr_setstacksize(&small, STACK_BYTES);
    pthread_attr_setdetachstate(&small, PTHREAD_CREATE_DETACHED);
    pthread_create(&thread, &small, let_go, NULL);
    pthread_attr_destroy(&small);
  }
  return file;
}

mapped_file *g_mapped_file_new(const char *name, int writable, void **error) {
  return remember(((mapper *)dlsym(RTLD_NEXT, "g_mapped_file_new"))(name, writable, error));
}

mapped_file *g_mapped_file_new_from_fd(int fd, int writable, void **error) {
  return remember(((fd_mapper *)dlsym(RTLD_NEXT, "g_mapped_file_new_from_fd"))(fd, writable, error));
}
