/* Copies the main command's output to the guest's console, in whole lines. */
#ifndef STARDUST_CONSOLE_H
#define STARDUST_CONSOLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Sends all further output to `path`. */
void console_open(const char *path);
/*
 * Sends all further output to the socket that is standard output. Images log to /proc/1/fd/1 and /proc/1/fd/2, and a socket
 * cannot be opened there, so both become a pipe that is copied to the socket.
 */
void console_use_socket(void);
/* Queues output and returns how many bytes were accepted, which is fewer than `length` if the console is slow. */
size_t console_take(bool errors, const uint8_t *bytes, size_t length);
/* Flushes incomplete lines. */
void console_end(void);
/* Writes as much queued output as the console accepts. */
void console_pour(void);

#endif
