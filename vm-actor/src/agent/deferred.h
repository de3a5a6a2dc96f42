/* The part of the boot that commands do not wait for. It runs in a child process. */
#ifndef STARDUST_DEFERRED_H
#define STARDUST_DEFERRED_H

#include <stdbool.h>

/* Whether `lazyInit` is on. */
bool deferred_is_lazy(void);
/* Takes over a descriptor of the initramfs. With `lazyInit` the work waits for deferred_start(), and otherwise starts now. */
void deferred_schedule(int initramfs);
/* Starts the work if it is still waiting. */
void deferred_start(void);

#endif
