// Loads a disk as a database does. The data can be neither compressed nor deduplicated.
//   diskload write FILE MIB       overwrites the start of the file and syncs it; prints MB/s
//   diskload read FILE MIB        reads the start of the file past the page cache; prints MB/s
//   diskload commit FILE SECONDS  syncs after each random write of 8 KiB; prints commits/s, and the 99th percentile in ms
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#define MIB (1 << 20)
#define PAGE 8192
#define MAX_COMMITS 2000000

static uint64_t buffer[MIB / sizeof(uint64_t)] __attribute__((aligned(4096)));
static float commit_ms[MAX_COMMITS];
static uint64_t state;

static uint64_t random_word(void) {
  state = state * 6364136223846793005ULL + 1442695040888963407ULL;
  return state ^ (state >> 32);
}

static double clock_s(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec * 1e-9;
}

static void write_random(int file, size_t bytes, off_t offset) {
  for (size_t word = 0; word < bytes / sizeof *buffer; word++) buffer[word] = random_word();
  if (pwrite(file, buffer, bytes, offset) != (ssize_t)bytes) err(1, "cannot write");
}

static void transfer(int file, long mib, int writes) {
  double began = clock_s();
  for (off_t offset = 0; offset < mib * MIB; offset += MIB) {
    if (writes) {
      write_random(file, MIB, offset);
    } else if (pread(file, buffer, MIB, offset) != MIB) {
      err(1, "cannot read");
    }
  }
  if (writes && fsync(file) != 0) err(1, "cannot sync");
  printf("%.1f\n", mib * MIB / 1e6 / (clock_s() - began));
}

static int compare(const void *left, const void *right) {
  float difference = *(const float *)left - *(const float *)right;
  return (difference > 0) - (difference < 0);
}

static void commit(int file, long seconds) {
  off_t pages = lseek(file, 0, SEEK_END) / PAGE;
  if (pages <= 0) errx(1, "the file is empty: write it first");
  size_t count = 0;
  double began = clock_s(), last = began;
  while (last - began < seconds && count < MAX_COMMITS) {
    write_random(file, PAGE, random_word() % pages * PAGE);
    if (fdatasync(file) != 0) err(1, "cannot sync");
    double now = clock_s();
    commit_ms[count++] = (now - last) * 1e3;
    last = now;
  }
  qsort(commit_ms, count, sizeof *commit_ms, compare);
  printf("%.1f %.3f\n", count / (last - began), commit_ms[count * 99 / 100]);
}

int main(int count, char **words) {
  long amount = count == 4 ? atol(words[3]) : 0;
  if (amount <= 0) errx(2, "usage: diskload write|read|commit FILE AMOUNT");
  int reads = strcmp(words[1], "read") == 0;
  int file = open(words[2], reads ? O_RDONLY | O_DIRECT : O_WRONLY | O_CREAT, 0600);
  if (file < 0) err(1, "cannot open %s", words[2]);
  if (getrandom(&state, sizeof state, 0) < 0) err(1, "cannot get a seed");
  if (strcmp(words[1], "commit") == 0) {
    commit(file, amount);
  } else {
    transfer(file, amount, !reads);
  }
  return 0;
}
