/* The limits and kernel settings that container images expect, because Docker provides them. */
#ifndef STARDUST_DEFAULTS_H
#define STARDUST_DEFAULTS_H

/* Raises this process's limit on open files. For a command, before it gives up root. */
void defaults_of_command(void);
/* Applies the kernel settings. For PID 1. A kernel that lacks a setting keeps its behaviour. */
void defaults_of_system(void);

#endif
