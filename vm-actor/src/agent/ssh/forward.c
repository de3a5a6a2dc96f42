/* Connects the standard streams to a socket in the guest. */
#define _GNU_SOURCE
#include "../little.h"
#include "internal.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

enum { LENGTH_BYTES = 4, PIECE_BYTES = 64 << 10 };

static uint8_t buffer[LENGTH_BYTES + PIECE_BYTES];

static _Noreturn void send_input(int connection) {
    ssize_t n;
    do {
        n = read(0, buffer, PIECE_BYTES);
    } while (n > 0 && write_fully(connection, buffer, (size_t)n));
    shutdown(connection, SHUT_WR);
    _exit(0);
}

/*
 * The host sees the end of a command's output only when the command exits. The output therefore consists of records, and an
 * empty record reports that the peer has closed its direction.
 */
static int relay(int connection) {
    pid_t sender = report_ready() ? fork() : -1;
    if (sender == 0) {
        send_input(connection);
    }
    if (sender < 0) {
        fprintf(stderr, "cannot forward the connection: %m\n");
        return 1;
    }
    ssize_t n;
    do {
        n = read(connection, buffer + LENGTH_BYTES, PIECE_BYTES);
        little_write(buffer, (uint64_t)n, LENGTH_BYTES);
        if (n < 0 || !write_fully(1, buffer, LENGTH_BYTES + (size_t)n)) {
            kill(sender, SIGKILL);
            return 1;
        }
    } while (n > 0);
    waitpid(sender, NULL, 0);
    return 0;
}

static int connect_to(int family, const void *address, socklen_t length) {
    int connection = socket(family, SOCK_STREAM, 0);
    if (connection >= 0 && connect(connection, address, length) < 0) {
        int error = errno;
        close(connection);
        errno = error;
        return -1;
    }
    return connection;
}

int forward_to_port(const char *host, const char *port) {
    char *end;
    unsigned long number = strtoul(port, &end, 10);
    if (*end != 0 || number < 1 || number > UINT16_MAX) {
        fprintf(stderr, "the port must be from 1 to 65535, not %s\n", port);
        return 1;
    }
    struct addresses found = {0};
    lookup_host(host, &found);
    if (found.count == 0) {
        fprintf(stderr, "cannot resolve the host name %s. Check the name, or use an address\n", host);
        return 1;
    }
    int first_error = 0;
    for (int i = 0; i < found.count; i++) {
        *port_of(&found.each[i]) = htons((uint16_t)number);
        int connection = connect_to(found.each[i].ss_family, &found.each[i], sizeof found.each[i]);
        if (connection >= 0) {
            setsockopt(connection, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
            return relay(connection);
        }
        first_error = i == 0 ? errno : first_error;
    }
    fprintf(stderr, "cannot connect to %s:%s: %s. Check that a server listens there\n", host, port, strerror(first_error));
    return 1;
}

int forward_to_socket(const char *path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int connection = -1;
    errno = ENAMETOOLONG;
    if (strlen(path) < sizeof address.sun_path) {
        strcpy(address.sun_path, path);
        connection = connect_to(AF_UNIX, &address, sizeof address);
    }
    if (connection < 0) {
        fprintf(stderr, "cannot connect to %s: %m. Check that a server listens there\n", path);
        return 1;
    }
    return relay(connection);
}
