/* Reads the agent's options from the kernel command line. */
#ifndef STARDUST_CMDLINE_H
#define STARDUST_CMDLINE_H

/* Reads the command line through a descriptor of /proc, or from the mounted /proc if `proc` is -1. */
void cmdline_read(int proc);
/* Sets options that `cmdline_read` puts before those of the kernel's command line, which therefore win. */
void cmdline_give(const char *options);
const char *cmdline_given(void);
/* Takes the options from a text in the same syntax. */
void cmdline_set(const char *text);
/* Returns the value of the last `name=`, "" for the bare name, or NULL if the option is missing. */
const char *cmdline_word(const char *name);

#endif
