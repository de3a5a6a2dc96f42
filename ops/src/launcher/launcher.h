/* The native `stardust` program. See docs/internals/launcher.md. */
#pragma once
#include <stdbool.h>
#include <sys/un.h>

enum { SECRET_BYTES = 32 };

/* Computes the address of the resident JVM for this process. Returns false if no private directory is available. */
bool address_find(const char *program, struct sockaddr_un *address);

/* Returns a connection to a resident JVM of this user and reads its secret, or returns -1. */
int address_connect(const struct sockaddr_un *address, char secret[SECRET_BYTES]);

/* Runs the command in the resident JVM and exits. Returns only if the command has had no effect and needs a plain JVM. */
void relay(int connection, const char secret[SECRET_BYTES], char **arguments);
