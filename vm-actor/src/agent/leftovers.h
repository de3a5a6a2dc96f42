/* Removes temporary files if this process dies for any reason. A second process keeps the list. */
#ifndef STARDUST_LEFTOVERS_H
#define STARDUST_LEFTOVERS_H

#include <stdbool.h>

/* Only the most recently recorded path of each kind is removed. */
enum leftover { LEFT_FOLDER, LEFT_PART, LEFT_NOTHING };

void leftovers_begin(void);
void leftovers_note(enum leftover kind, const char *path);
/* Removes the recorded files unless the copy is `whole`, and waits for the removal. */
void leftovers_end(bool whole);

#endif
