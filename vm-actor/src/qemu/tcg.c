/*
 * Keeps an emulating QEMU from aborting when a vCPU is added. Each vCPU thread takes a region of the translation cache as it starts, and
 * QEMU asserts that one is free (tcg_region_initial_alloc). No monitor command flushes the cache, so this part of the preload library
 * does, through functions that QEMU exports for its modules.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fnmatch.h>
#include <pthread.h>
#include <unistd.h>

enum { POLL_US = 200, MAX_POLLS = 50000 };

static void ensure_free_region(void) {
  size_t (*used)(void) = dlsym(RTLD_DEFAULT, "tcg_code_size");
  size_t (*capacity)(void) = dlsym(RTLD_DEFAULT, "tcg_code_capacity");
  const unsigned *threads = dlsym(RTLD_DEFAULT, "tcg_cur_ctxs");
  const unsigned *max_threads = dlsym(RTLD_DEFAULT, "tcg_max_ctxs");
  void *(*get_cpu)(int) = dlsym(RTLD_DEFAULT, "qemu_get_cpu");
  void (*run_on_cpu)(void *, void *, void *) = dlsym(RTLD_DEFAULT, "async_run_on_cpu");
  void *flush = dlsym(RTLD_DEFAULT, "tb_flush");
  if (!used || !capacity || !threads || !max_threads || !get_cpu || !run_on_cpu || !flush) return;
  /* Each thread holds one partly used region of at most this size. Half a region is left for code that they translate meanwhile. */
  size_t region = capacity() / *max_threads;
  size_t before = used();
  if (before + *threads * region + region / 2 < capacity()) return;
  run_on_cpu(get_cpu(0), flush, NULL);
  for (int poll = 0; poll < MAX_POLLS && used() >= before; poll++) usleep(POLL_US);
}

/* With debug-threads=on, a vCPU thread names itself first. The main thread waits for it without holding QEMU's global lock. */
int pthread_setname_np(pthread_t thread, const char *name) {
  int (*real)(pthread_t, const char *) = dlsym(RTLD_NEXT, "pthread_setname_np");
  if (pthread_equal(thread, pthread_self()) && fnmatch("CPU [1-9]*/TCG", name, 0) == 0) ensure_free_region();
  return real(thread, name);
}
