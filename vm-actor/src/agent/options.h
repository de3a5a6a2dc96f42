/* Parses mount options in the syntax of mount(8). */
#ifndef STARDUST_OPTIONS_H
#define STARDUST_OPTIONS_H

enum { OPTIONS_BYTES = 4096 };

/* Applies the generic options to `flags` and returns the result. File system specific options are copied to `left`. */
unsigned long options_read(const char *text, unsigned long flags, char left[OPTIONS_BYTES]);

#endif
