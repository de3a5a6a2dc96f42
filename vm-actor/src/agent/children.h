/* Reaps exited child processes. As PID 1, the agent also reaps orphans. */
#ifndef STARDUST_CHILDREN_H
#define STARDUST_CHILDREN_H

#include <stdbool.h>
#include <sys/types.h>

/* Calls `ended` when that child exits. Only one child can be watched at a time. */
void child_expect(pid_t pid, void (*ended)(void));
/* Reaps exited children. Returns false if no children are left. */
bool children_reap(void);

#endif
