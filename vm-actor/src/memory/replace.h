/* Lets a container's shim replace parts of a DAX window with the files of its own mount. See docs/internals/dax.md. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Only a sender with this effective group is accepted. No worker and no QEMU can acquire it. */
enum { REPLACING_GROUP = 0x7000FFFF };

/*
 * A connection (SOCK_SEQPACKET) starts with the name of a layer file, without its directory. Each further message is this
 * structure, with the descriptor of a file that has the same bytes. One byte confirms the end of the stream. Workers outlive
 * their node, so an incompatible change needs a new name for the socket.
 */
struct replacement {
    uint64_t offset; /* in the layer */
    uint64_t bytes;
};

struct replacer;

/* Listens at `path` in a new thread. `list` is as for window_open(). Returns NULL and sets errno on failure. */
struct replacer *replacer_begin(char *window, const char *list, const char *path);

/* Frees the replacer, unless it is NULL. Call it before the window is unmapped. */
void replacer_end(struct replacer *replacer);
