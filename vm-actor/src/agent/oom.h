/* Detects that the kernel has killed the main command for lack of memory. */
#ifndef STARDUST_OOM_H
#define STARDUST_OOM_H

#include <stdbool.h>

/* Ignores all kills so far. */
void oom_forget(void);
/* Whether a wait status is that of a killed process, or of its shell, and the OOM killer has run since oom_forget(). */
bool oom_explains(int status);

#endif
