/* Composes a DAX window from the files of image layers. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

struct window;

/* Opens the files of a list with one line "OFFSET BYTES PATH" for each, in ascending order. Returns NULL and sets errno on failure. */
struct window *window_open(const char *list);

/* Finds the file with that name in a list. Of a repeated layer it finds the highest position, which is the one that guests mount. */
bool window_find(const char *list, const char *name, size_t *offset, size_t *bytes);

/* Returns the end of the last file. */
size_t window_end(const struct window *window);

/* Maps a range of the window that starts at `memory`, read-only. Gaps read as zeros. */
bool window_map(const struct window *window, char *memory, size_t from, size_t to);

/* Closes the files. Their mappings stay. */
void window_close(struct window *window);
