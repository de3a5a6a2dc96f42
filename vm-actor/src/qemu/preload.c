/*
 * An LD_PRELOAD library that changes QEMU's behaviour in these ways:
 *
 * - A clone's RAM is a private mapping of its base. QEMU opens that file for writing, which the sandbox forbids, so the file named
 *   by STARDUST_BASE is opened read-only. QEMU believes that the memory is shared and therefore leaves it out of the saved state.
 *   With STARDUST_HERE and STARDUST_WANTED, the base is loaded lazily.
 * - To free a ballooned page, QEMU punches a hole in the RAM's file and gives up if that fails. A clone's base must not change, so
 *   the hole is skipped and only the clone's private copy of the page is dropped.
 * - QEMU's user network lets a guest reach the host's loopback address, where the node listens, through the gateway address. All
 *   such connections and packets are blocked, except DNS queries.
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

#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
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

/* The RAM of a clone; empty in any other machine. */
static char *clone_ram;
static size_t clone_bytes;

static int open_by(const char *name, const char *path, int flags, mode_t mode) {
  const char *base = getenv("STARDUST_BASE");
  opener *real = (opener *)dlsym(RTLD_NEXT, name);
  if (ram_fd >= 0 || strcmp(path, base ? base : "/proc/self/fd/0") != 0) return real(path, flags, mode);
  ram_fd = real(path, base ? (flags & ~O_ACCMODE) | O_RDONLY : flags, mode);
  return ram_fd;
}

static void send_file(int to, int file, void *ram) {
  _Alignas(struct cmsghdr) char room[CMSG_SPACE(sizeof file)] = {0};
  struct iovec address = {&ram, sizeof ram};
  struct msghdr message = {.msg_iov = &address, .msg_iovlen = 1, .msg_control = room, .msg_controllen = sizeof room};
  struct cmsghdr *rights = CMSG_FIRSTHDR(&message);
  *rights = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof file), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
  memcpy(CMSG_DATA(rights), &file, sizeof file);
  sendmsg(to, &message, MSG_NOSIGNAL);
}

/* Sends the worker a userfaultfd. Without one, the worker finds dirty pages by hashing. */
static void hand_over_watch(void *ram) {
  int faults = syscall(SYS_userfaultfd, O_CLOEXEC | USER_MODE_ONLY);
  if (faults < 0) return;
  struct uffdio_api api = {.api = UFFD_API, .features = FEATURE_WP_SHMEM | FEATURE_WP_ASYNC};
  struct sockaddr_un worker = {.sun_family = AF_UNIX, .sun_path = "writes.sock"};
  int to = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (ioctl(faults, UFFDIO_API, &api) == 0 && connect(to, (struct sockaddr *)&worker, sizeof worker) == 0) send_file(to, faults, ram);
  close(to);
  close(faults);
}

static void *map_by(const char *name, void *at, size_t length, int access, int flags, int fd, off64_t offset) {
  memory_mapper *real = (memory_mapper *)dlsym(RTLD_NEXT, name);
  if (fd < 0 || fd != ram_fd) return real(at, length, access, flags, fd, offset);
  const char *base = getenv("STARDUST_BASE");
  void *ram = real(at, length, access, base ? (flags & ~MAP_TYPE) | MAP_PRIVATE : flags, fd, offset);
  if (ram == MAP_FAILED) return ram;
  if (base) {
    clone_ram = ram;
    clone_bytes = length;
  }
  hand_over_watch(ram);
  const char *here = getenv("STARDUST_HERE");
  if (here && !arrival_begin(ram, length, base, here, getenv("STARDUST_WANTED"), 1)) return MAP_FAILED;
  return here || never_again() ? ram : MAP_FAILED;
}

void *mmap(void *at, size_t length, int access, int flags, int fd, off_t offset) {
  return map_by("mmap", at, length, access, flags, fd, offset);
}

void *mmap64(void *at, size_t length, int access, int flags, int fd, off64_t offset) {
  return map_by("mmap64", at, length, access, flags, fd, offset);
}

int fallocate(int fd, int mode, off_t offset, off_t length) {
  if (clone_ram && fd == ram_fd && (mode & FALLOC_FL_PUNCH_HOLE)) return 0;
  return syscall(SYS_fallocate, fd, mode, offset, length);
}

int fallocate64(int fd, int mode, off64_t offset, off64_t length) { return fallocate(fd, mode, offset, length); }

static int is_zero(const char *bytes, size_t length) { return bytes[0] == 0 && memcmp(bytes, bytes + 1, length - 1) == 0; }

static int is_zero_in_base(const char *page) {
  char content[PAGE_BYTES];
  return pread(ram_fd, content, PAGE_BYTES, page - clone_ram) == PAGE_BYTES && is_zero(content, PAGE_BYTES);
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
   QEMU does not reveal whether the guest does, so a range that holds only zeros keeps them. */
int madvise(void *at, size_t length, int advice) {
  char *begin = at;
  int of_clone = (uintptr_t)begin - (uintptr_t)clone_ram < clone_bytes;
  if (of_clone && advice == MADV_DONTNEED && length > PAGE_BYTES && is_zero(begin, length)) {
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

static int is_loopback(uint32_t address) {
  return address == INADDR_ANY || address >> 24 == IN_LOOPBACKNET;
}

/* Whether an address refers to the host itself. */
static int is_host(const struct sockaddr *to, socklen_t length, int *port) {
  if (to && to->sa_family == AF_INET && length >= sizeof(struct sockaddr_in)) {
    const struct sockaddr_in *in = (const struct sockaddr_in *)to;
    *port = ntohs(in->sin_port);
    return is_loopback(ntohl(in->sin_addr.s_addr));
  }
  if (to && to->sa_family == AF_INET6 && length >= sizeof(struct sockaddr_in6)) {
    const struct sockaddr_in6 *in = (const struct sockaddr_in6 *)to;
    *port = ntohs(in->sin6_port);
    if (IN6_IS_ADDR_V4MAPPED(&in->sin6_addr) || IN6_IS_ADDR_V4COMPAT(&in->sin6_addr)) {
      uint32_t four;
      memcpy(&four, in->sin6_addr.s6_addr + 12, sizeof four);
      return is_loopback(ntohl(four));
    }
    return IN6_IS_ADDR_LOOPBACK(&in->sin6_addr) || IN6_IS_ADDR_UNSPECIFIED(&in->sin6_addr);
  }
  return 0;
}

int connect(int fd, const struct sockaddr *to, socklen_t length) {
  int port = 0;
  if (is_host(to, length, &port)) {
    errno = ECONNREFUSED;
    return -1;
  }
  return ((connecter *)dlsym(RTLD_NEXT, "connect"))(fd, to, length);
}

ssize_t sendto(int fd, const void *bytes, size_t count, int flags, const struct sockaddr *to, socklen_t length) {
  int port = 0;
  if (is_host(to, length, &port) && port != DOMAIN) {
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
