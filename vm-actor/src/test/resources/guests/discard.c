/* Does to a clone's RAM what QEMU's balloon does (ram_block_discard_range). The base has four pages: data, zeros, data, zeros.
   Arguments: the byte to fill RAM with, and the pages to discard at once. Prints each page's first byte, and '+' if it is private. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { PAGE = 4096, PAGES = 4 };

static int is_private(const char *page) {
  uint64_t entry = 0;
  int map = open("/proc/self/pagemap", O_RDONLY);
  if (pread(map, &entry, sizeof entry, (uintptr_t)page / PAGE * sizeof entry) != sizeof entry) exit(1);
  return (entry >> 63 & 1) && !(entry >> 61 & 1);
}

int main(int argc, char **argv) {
  if (argc != 3 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) return 2;
  int fd = open(getenv("STARDUST_BASE"), O_RDWR);
  char *ram = mmap(NULL, PAGES * PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (ram == MAP_FAILED) return 3;
  memset(ram, atoi(argv[1]), PAGES * PAGE);
  int length = atoi(argv[2]) * PAGE;
  for (int at = 0; at < PAGES * PAGE; at += length) {
    if (fallocate64(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, length) || madvise(ram + at, length, MADV_DONTNEED)) return 4;
  }
  for (int at = 0; at < PAGES * PAGE; at += PAGE) printf("%d%s ", ram[at], is_private(ram + at) ? "+" : "");
  return 0;
}
