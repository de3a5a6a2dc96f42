/* Parses mount options in the syntax of mount(8). */
#ifndef STARDUST_OPTIONS_H
#define STARDUST_OPTIONS_H

enum { OPTIONS_BYTES = 4096 };

/* Changes `flags` by the words that every filesystem knows; what is left is for the filesystem itself. */
unsigned long options_read(const char *text, unsigned long flags, char left[OPTIONS_BYTES]);

#endif
