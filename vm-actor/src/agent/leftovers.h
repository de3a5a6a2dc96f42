/* Removes temporary files if this process dies for any reason. A second process keeps the list. */
#ifndef STARDUST_LEFTOVERS_H
#define STARDUST_LEFTOVERS_H

#include <stdbool.h>

/* Of each kind the one that was noted last. */
enum leftover { LEFT_FOLDER, LEFT_PART, LEFT_NOTHING };

void leftovers_begin(void);
void leftovers_note(enum leftover kind, const char *path);
/* Removes them, unless all is as it is to be; waits until that is done. */
void leftovers_end(bool whole);

#endif
