/*
 * Writes and verifies data that can be neither compressed nor deduplicated.
 *
 *   noise write FILE MIB   writes a file, with the same content in every run
 *   noise check FILE MIB   exits with 1 unless the file has that content
 *   noise churn MIB RATE   verifies and rewrites memory at RATE bytes per second, and prints a line after each pass
 *   noise scatter FILE MIB PERCENT SEED
 *                          rewrites that share of the file's pages, chosen at random, and prints their number
 */
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { PAGE = 4096, WORDS = PAGE / 8, MIB = 1 << 20, PAGES_PER_MIB = MIB / PAGE };

/* A prime, so that a pass visits every page once, in scattered order. */
static const uint64_t STRIDE = 1000003;

static void fill(uint64_t *words, uint64_t page, uint64_t pass) {
  uint64_t state = (pass << 32 | page) * WORDS;
  for (int i = 0; i < WORDS; i++) {
    uint64_t mixed = ++state * 0x9e3779b97f4a7c15;
    mixed = (mixed ^ mixed >> 30) * 0xbf58476d1ce4e5b9;
    words[i] = mixed ^ mixed >> 27;
  }
}

static int fail(const char *problem, uint64_t page) {
  fprintf(stderr, "noise: %s at page %llu\n", problem, (unsigned long long)page);
  return 1;
}

static int file(const char *path, uint64_t mib, int writing) {
  static uint64_t expected[MIB / 8], found[MIB / 8];
  int fd = open(path, writing ? O_WRONLY | O_CREAT : O_RDONLY, 0644);
  if (fd < 0) return perror(path), 1;
  for (uint64_t first = 0; first < mib * PAGES_PER_MIB; first += PAGES_PER_MIB) {
    for (int page = 0; page < PAGES_PER_MIB; page++) fill(expected + page * WORDS, first + page, 0);
    if ((writing ? write(fd, expected, MIB) : read(fd, found, MIB)) != MIB) return fail("I/O failed", first);
    if (!writing && memcmp(expected, found, MIB) != 0) return fail("the file is damaged", first);
  }
  return writing && fsync(fd) != 0 ? perror(path), 1 : 0;
}

static int scatter(const char *path, uint64_t pages, int percent, uint64_t seed) {
  uint64_t words[WORDS], written = 0;
  int fd = open(path, O_WRONLY);
  if (fd < 0) return perror(path), 1;
  srand48(seed);
  for (uint64_t page = 0; page < pages; page++) {
    if (drand48() * 100 >= percent) continue;
    fill(words, page, seed);
    if (pwrite(fd, words, PAGE, page * PAGE) != PAGE) return fail("I/O failed", page);
    written++;
  }
  printf("%llu\n", (unsigned long long)written);
  return 0;
}

static double seconds(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec + now.tv_nsec / 1e9;
}

static int churn(uint64_t pages, double rate) {
  uint64_t expected[WORDS], *memory = aligned_alloc(PAGE, pages * PAGE);
  if (!memory) return perror("noise"), 1;
  for (uint64_t page = 0; page < pages; page++) fill(memory + page * WORDS, page, 0);
  for (uint64_t pass = 1;; pass++) {
    double start = seconds();
    for (uint64_t n = 0; n < pages; n++) {
      uint64_t page = n * STRIDE % pages;
      fill(expected, page, pass - 1);
      if (memcmp(expected, memory + page * WORDS, PAGE) != 0) return fail("the memory is damaged", page);
      fill(memory + page * WORDS, page, pass);
      double early = n % PAGES_PER_MIB == 0 ? start + n * PAGE / rate - seconds() : 0;
      if (early > 0) usleep(early * 1e6);
    }
    printf("pass at %.0f bytes/s\n", pages * PAGE / (seconds() - start));
    fflush(stdout);
  }
}

int main(int argc, char **argv) {
  if (argc == 4 && strcmp(argv[1], "write") == 0) return file(argv[2], atoll(argv[3]), 1);
  if (argc == 4 && strcmp(argv[1], "check") == 0) return file(argv[2], atoll(argv[3]), 0);
  if (argc == 4 && strcmp(argv[1], "churn") == 0) return churn(atoll(argv[2]) * PAGES_PER_MIB, atof(argv[3]));
  if (argc == 6 && strcmp(argv[1], "scatter") == 0)
    return scatter(argv[2], atoll(argv[3]) * PAGES_PER_MIB, atoi(argv[4]), atoll(argv[5]));
  fputs("usage: noise write|check FILE MIB, noise churn MIB RATE, or noise scatter FILE MIB PERCENT SEED\n", stderr);
  return 2;
}
