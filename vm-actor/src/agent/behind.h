#ifndef STARDUST_BEHIND_H
#define STARDUST_BEHIND_H

/* Starts a detached command without input or output, which outlives this process. Returns the exit code for this process. */
int start_behind(char **command);

#endif
