/* Lazy loading of guest RAM: a VM runs while its base file is still being fetched. See docs/internals/formats-chunk.md. */
#pragma once
#include <stddef.h>

struct arrival;

/* Replaces `bytes` at `ram`, which nobody has written to, by a private mapping of `base` in which whoever touches a piece waits until
   `here` has it. The pieces that are touched are added to `wanted`. With `once` this process can never do the like again.
   Gives NULL and errno if it fails; `ram` is of no use then. */
struct arrival *arrival_begin(char *ram, size_t bytes, const char *base, const char *here, const char *wanted, int once);

/* Whether all is mapped, and nothing is done any more. */
int arrival_is_whole(struct arrival *arrival);

/* Frees it, once nobody uses the RAM, and before that is unmapped. */
void arrival_end(struct arrival *arrival);

/* Leaves this process nothing of userfaultfd but to wake threads, and no way to write into others. Gives 0 if it fails. */
int never_again(void);
