/*
 * userfaultfd(2) only blocks threads here; no page is copied. A piece that has been fetched is mapped from the base file over the
 * faulting range, so VMs share it like any base. This is C because a Java thread that waits for a page would block its JVM's next
 * safepoint.
 */
#define _GNU_SOURCE
#include "arrive.h"
#include "window.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <linux/userfaultfd.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef USERFAULTFD_IOC_NEW /* Missing from headers before Linux 6.1. */
#define USERFAULTFD_IOC_NEW _IO(0xAA, 0)
#endif

enum { SHIFT_AT = 12, WHOLE_AT = 13, PIECES_AT = 16, MOST_PIECES = 16384, HERE_BYTES = PIECES_AT + MOST_PIECES };
enum { LEAST_SHIFT = 16, MOST_SHIFT = 32, SOON_NS = 100000, LATEST_NS = 20000000 };
enum { UNTOUCHED, AWAITED, MAPPED };

static const char magic_and_version[SHIFT_AT] = "SDARRIVE\1\0\0";

struct arrival {
  char *ram;
  size_t bytes;
  int base, wanted, faults;
    struct window *window; /* replaces the base, if set */
  _Atomic uint8_t *here;
  unsigned shift;
  uint32_t pieces, awaited_count;
  uint32_t awaited[MOST_PIECES];
  uint8_t state[MOST_PIECES];
  atomic_bool ends, whole;
  pthread_t thread;
};

static bool mergeable;

void arrival_merge(void) { mergeable = true; }

/* The range of arrival_protect(). The lock keeps a new mapping from undoing a change of it. */
static pthread_mutex_t protection_lock = PTHREAD_MUTEX_INITIALIZER;
static char *closed;
static size_t closed_bytes;

int arrival_protect(char *at, size_t bytes, int accessible) {
  pthread_mutex_lock(&protection_lock);
  closed = accessible ? NULL : at;
  closed_bytes = bytes;
  int result = mprotect(at, bytes, accessible ? PROT_READ | PROT_WRITE : PROT_NONE);
  pthread_mutex_unlock(&protection_lock);
  return result;
}

static bool map_base(struct arrival *a, size_t at, size_t length) {
  char *begin = a->ram + at;
  pthread_mutex_lock(&protection_lock);
  bool mapped = mmap(begin, length, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_FIXED | MAP_NORESERVE, a->base, (off_t)at) != MAP_FAILED
      && (!closed || begin + length <= closed || mprotect(closed, closed_bytes, PROT_NONE) == 0);
  pthread_mutex_unlock(&protection_lock);
  return mapped;
}

static void map_pieces(struct arrival *a, uint32_t first, uint32_t end) {
  size_t at = (size_t)first << a->shift;
  size_t length = (end == a->pieces ? a->bytes : (size_t)end << a->shift) - at;
  struct uffdio_range range = {.start = (uintptr_t)a->ram + at, .len = length};
  bool mapped = a->window ? window_map(a->window, a->ram, at, at + length) : map_base(a, at, length);
    if (!mapped || ioctl(a->faults, UFFDIO_WAKE, &range) < 0) {
    perror("cannot map the guest's memory (is vm.max_map_count below 65530?)");
    _exit(1);
  }
  if (mergeable) syscall(SYS_madvise, a->ram + at, length, MADV_MERGEABLE);
  memset(a->state + first, MAPPED, end - first);
}

/* The last possible piece extends to the end of the RAM. */
static uint32_t piece_at(const struct arrival *a, size_t offset) {
  return offset >> a->shift < MOST_PIECES ? (uint32_t)(offset >> a->shift) : MOST_PIECES - 1;
}

/* Records page faults. Returns whether a new piece was requested. */
static bool note_faults(struct arrival *a) {
  uint32_t before = a->awaited_count;
  struct uffd_msg fault;
  while (read(a->faults, &fault, sizeof fault) == sizeof fault) {
    uint32_t piece = piece_at(a, fault.arg.pagefault.address - (uintptr_t)a->ram);
    if (piece < a->pieces && a->state[piece] == UNTOUCHED) {
      a->state[piece] = AWAITED;
      a->awaited[a->awaited_count++] = piece;
    }
  }
  /* If the disk is full and the request cannot be written, the piece is still fetched in its normal order. */
  return a->awaited_count > before && write(a->wanted, a->awaited + before, (a->awaited_count - before) * sizeof(uint32_t)) > 0;
}

static void map_awaited(struct arrival *a) {
  for (uint32_t i = a->awaited_count; i-- > 0;) {
    uint32_t piece = a->awaited[i];
    if (a->here[PIECES_AT + piece]) {
      map_pieces(a, piece, piece + 1);
      a->awaited[i] = a->awaited[--a->awaited_count];
    }
  }
}

static void map_rest(struct arrival *a) {
  for (uint32_t piece = 0; piece < a->pieces; piece++) {
    uint32_t first = piece;
    while (piece < a->pieces && a->state[piece] != MAPPED) piece++;
    if (piece > first) map_pieces(a, first, piece);
  }
}

static void close_files(struct arrival *a) {
  close(a->base);
    window_close(a->window);
  close(a->wanted);
  close(a->faults);
  if (a->here != MAP_FAILED) munmap(a->here, HERE_BYTES);
}

static void *serve(void *argument) {
  struct arrival *a = argument;
  long nap_ns = SOON_NS;
  while (!a->ends && !a->here[WHOLE_AT]) {
    struct pollfd faults = {.fd = a->faults, .events = POLLIN};
    ppoll(&faults, 1, &(struct timespec){.tv_nsec = a->awaited_count ? nap_ns : LATEST_NS}, NULL);
    if (note_faults(a)) {
      nap_ns = SOON_NS;
    } else if (nap_ns < LATEST_NS) {
      nap_ns += nap_ns / 8;
    }
    map_awaited(a);
  }
  if (!a->ends) {
    map_rest(a);
    a->whole = true;
  }
  close_files(a);
  return NULL;
}

static bool open_here(struct arrival *a, const char *path) {
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  errno = EPROTO;
  if (lseek(fd, 0, SEEK_END) == HERE_BYTES) a->here = mmap(NULL, HERE_BYTES, PROT_READ, MAP_SHARED, fd, 0);
  close(fd);
  if (a->here == MAP_FAILED || memcmp(a->here, magic_and_version, SHIFT_AT) != 0) return false;
  a->shift = a->here[SHIFT_AT];
  if (a->shift < LEAST_SHIFT || a->shift > MOST_SHIFT) return false;
  a->pieces = piece_at(a, a->bytes - 1) + 1;
  return a->here[PIECES_AT];
}

/* Uses /dev/userfaultfd, because the system call needs a capability to catch faults in the kernel, such as KVM's. */
static bool catch_faults(struct arrival *a) {
  int device = open("/dev/userfaultfd", O_RDWR | O_CLOEXEC);
  if (device < 0) return false;
  a->faults = ioctl(device, USERFAULTFD_IOC_NEW, O_CLOEXEC | O_NONBLOCK);
  close(device);
  struct uffdio_api api = {.api = UFFD_API};
  struct uffdio_register all = {.range = {.start = (uintptr_t)a->ram, .len = a->bytes}, .mode = UFFDIO_REGISTER_MODE_MISSING};
  int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED | MAP_NORESERVE;
  return a->faults >= 0 && ioctl(a->faults, UFFDIO_API, &api) == 0
      && mmap(a->ram, a->bytes, PROT_READ | PROT_WRITE, flags, -1, 0) != MAP_FAILED && ioctl(a->faults, UFFDIO_REGISTER, &all) == 0;
}

/* Stalling the kernel at will helps exploits, so userfaultfd is restricted. The worker's own seccomp filter rejects other ABIs. */
int never_again(void) {
  struct sock_filter steps[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_process_vm_writev, 7, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_userfaultfd, 6, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_seccomp, 5, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_ioctl, 0, 5),
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[1])),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, UFFDIO_WAKE, 3, 0),
      BPF_STMT(BPF_ALU | BPF_AND | BPF_K, _IOC_TYPEMASK << _IOC_TYPESHIFT),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, UFFDIO << _IOC_TYPESHIFT, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog filter = {.len = sizeof steps / sizeof *steps, .filter = steps};
  return syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_TSYNC, &filter) == 0;
}

static bool start(struct arrival *a) {
  map_pieces(a, 0, 1); /* The worker finds the RAM in its QEMU by this mapping. */
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  errno = pthread_create(&a->thread, NULL, serve, a);
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  return errno == 0;
}

static struct arrival *begin(struct arrival *a, char *ram, size_t bytes, const char *here, const char *wanted, int once) {
  a->ram = ram;
  a->bytes = bytes;
  a->here = MAP_FAILED;
  a->faults = -1;
  a->wanted = open(wanted, O_WRONLY | O_APPEND | O_CLOEXEC);
  bool opened = (a->base >= 0 || a->window) && a->wanted >= 0;
    if (opened && open_here(a, here) && catch_faults(a) && (!once || never_again()) && start(a)) return a;
  int error = errno;
  close_files(a);
  free(a);
  errno = error;
  return NULL;
}

struct arrival *arrival_begin(char *ram, size_t bytes, const char *base, const char *here, const char *wanted, int once) {
    struct arrival *a = calloc(1, sizeof *a);
    if (!a) return NULL;
    a->base = open(base, O_RDONLY | O_CLOEXEC);
    return begin(a, ram, bytes, here, wanted, once);
}

struct arrival *arrival_begin_window(char *memory, size_t bytes, const char *list, const char *here, const char *wanted, int once) {
    struct arrival *a = calloc(1, sizeof *a);
    if (!a) return NULL;
    a->base = -1;
    a->window = window_open(list);
    /* The marker file does not cover the zeros after the last layer. */
    size_t end = a->window && window_end(a->window) < bytes ? window_end(a->window) : bytes;
    if (a->window && !window_map(a->window, memory, end, bytes)) {
        window_close(a->window);
        a->window = NULL;
    }
    return begin(a, memory, end, here, wanted, once);
}

int arrival_is_whole(struct arrival *a) { return a->whole; }

void arrival_end(struct arrival *a) {
  a->ends = true;
  pthread_join(a->thread, NULL);
  free(a);
}
