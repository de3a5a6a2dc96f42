/* The parts of guest garbage collection. Deadlines are values of now_ms(). */
#ifndef STARDUST_GC_INTERNAL_H
#define STARDUST_GC_INTERNAL_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* --- jvm.c --- */

enum jvm_result { JVM_DONE, JVM_TIMEOUT, JVM_NO_ATTACH, JVM_NO_TMP, JVM_NO_ACCESS, JVM_REFUSED };

/* Whether a process has loaded a JVM. */
bool jvm_runs_in(pid_t pid);
/* Attaches to a JVM and optionally collects its garbage. Call it in a child: it assumes the JVM's user and root directory. */
enum jvm_result jvm_attach(pid_t pid, bool collect, int64_t deadline);
const char *jvm_problem(enum jvm_result result);

/* --- runtimes.c --- */

/* Runs the collectors of all JVMs and all hooks concurrently, or only checks them. Prints a line for each. */
void runtimes_run(bool collect, int64_t deadline);

/* --- pages.c --- */

/* Drops clean caches, and waits until the kernel has reported its free pages to the host. Returns false at the deadline. */
bool pages_return(int64_t deadline);

/* --- free.c --- */

/* Writes the runs of free pages to stdout, each as its first page and its length (u32). Returns false if it cannot. */
bool free_pages_list(int64_t deadline);

#endif
