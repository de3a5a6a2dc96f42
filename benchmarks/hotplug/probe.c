/*
 * Reports on the console when a guest can use new hardware, and the longest gap of a loop meanwhile. It expects a vCPU, 256 MiB of
 * memory twice and a second disk, in that order. With an argument, it brings the vCPU online itself, as a udev rule would.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/sysinfo.h>
#include <time.h>
#include <unistd.h>

enum { POLL_US = 4000, SETTLE_US = 300000, ADDED_BYTES = 256 << 20 };

static atomic_long longest_gap_us;
static unsigned long memory_before;
static bool onlines;

static long now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static void *watch_gaps(void *unused) {
  for (long before = now_us(), now;; before = now) {
    usleep(POLL_US);
    now = now_us();
    if (now - before > longest_gap_us) longest_gap_us = now - before;
  }
  return unused;
}

static unsigned long memory_bytes(void) {
  struct sysinfo info;
  sysinfo(&info);
  return info.totalram * info.mem_unit;
}

static bool has_cpu(void) {
  int online = open("/sys/devices/system/cpu/cpu1/online", O_WRONLY);
  if (online < 0) return false;
  bool failed = onlines && write(online, "1", 1) != 1;
  close(online);
  cpu_set_t second;
  CPU_ZERO(&second);
  CPU_SET(1, &second);
  return !failed && sched_setaffinity(0, sizeof second, &second) == 0;
}

static bool has_memory(void) { return memory_bytes() >= memory_before + ADDED_BYTES; }

static bool has_disk(void) {
  char sector[512];
  int disk = open("/dev/vdb", O_RDONLY);
  if (disk < 0) return false;
  bool readable = read(disk, sector, sizeof sector) == sizeof sector;
  close(disk);
  return readable;
}

static void measure(int console, const char *step, bool (*usable)(void)) {
  memory_before = memory_bytes();
  usleep(SETTLE_US);
  dprintf(console, "%s awaited;\n", step);
  longest_gap_us = 0;
  while (!usable()) usleep(POLL_US);
  dprintf(console, "%s usable;\n", step);
  usleep(SETTLE_US);
  dprintf(console, "%s gap %ld;\n", step, (long)longest_gap_us);
}

int main(int count, char **arguments) {
  (void)arguments;
  onlines = count > 1;
  int console = open("/dev/console", O_WRONLY);
  pthread_t watcher;
  if (console < 0 || pthread_create(&watcher, NULL, watch_gaps, NULL) != 0) return 1;
  sleep(1); /* Lets the rest of the boot finish. */
  measure(console, "CPU", has_cpu);
  measure(console, "FIRST_MEMORY", has_memory);
  measure(console, "MORE_MEMORY", has_memory);
  measure(console, "DISK", has_disk);
  pause();
}
