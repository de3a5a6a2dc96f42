/* Creates directories in the guest. */
#ifndef STARDUST_FOLDERS_H
#define STARDUST_FOLDERS_H

#include <stdbool.h>

/* Makes that folder and those that it lies in, as far as they are not there; false with errno. */
bool folders_make(const char *path);

#endif
