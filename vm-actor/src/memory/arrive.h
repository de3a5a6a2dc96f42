/* Lazy loading of guest RAM: a VM runs while its base file is still being fetched. See docs/internals/formats-chunk.md. */
#pragma once
#include <stddef.h>

struct arrival;

/*
 * Replaces the unwritten `bytes` at `ram` with a private mapping of `base`. A thread that touches a piece blocks until the file
 * `here` lists it, and touched pieces are appended to the file `wanted`. With `once`, this process can never set up such a
 * mapping again. On failure, returns NULL, sets errno and leaves `ram` unusable.
 */
struct arrival *arrival_begin(char *ram, size_t bytes, const char *base, const char *here, const char *wanted, int once);

/* Like arrival_begin(), for a DAX window. `list` is as for window_open(). */
struct arrival *arrival_begin_window(char *memory, size_t bytes, const char *list, const char *here, const char *wanted, int once);

/* Lets KSM merge the RAM that this process loads. Call it before arrival_begin. */
void arrival_merge(void);

/* Allows or forbids access to the end of the RAM, also for pieces that are mapped later. Returns as mprotect(2). */
int arrival_protect(char *at, size_t bytes, int accessible);

/* Whether all pieces are mapped and loading has finished. */
int arrival_is_whole(struct arrival *arrival);

/* Frees the loader. Call after the last use of the RAM and before unmapping it. */
void arrival_end(struct arrival *arrival);

/* Restricts this process's use of userfaultfd to waking threads, and forbids writing to other processes. Returns 0 on failure. */
int never_again(void);
