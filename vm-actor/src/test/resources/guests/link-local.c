/*
 * Prints the decisions of the C code, and sends nothing: it has no socket.
 *   link-local frame HEX            as the relay of a container
 *   link-local socket ADDRESS PORT  as QEMU, under its LD_PRELOAD library
 */
#include "link_local.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>

enum { NO_SOCKET = -1 };

int main(int argc, char **argv) {
    if (argc == 3) {
        uint8_t frame[128];
        size_t length = strlen(argv[2]) / 2;
        for (size_t i = 0; i < length; i++) sscanf(argv[2] + 2 * i, "%2hhx", &frame[i]);
        puts(link_local_admits_frame(getenv("STARDUST_LINK_LOCAL_EXCEPTIONS"), frame, length) ? "true" : "false");
        return 0;
    }
    struct addrinfo *to;
    if (getaddrinfo(argv[2], argv[3], &(struct addrinfo){.ai_flags = AI_NUMERICHOST}, &to) != 0) return 1;
    connect(NO_SOCKET, to->ai_addr, to->ai_addrlen);
    printf("%s ", errno == EBADF ? "true" : "false");
    sendto(NO_SOCKET, "", 0, 0, to->ai_addr, to->ai_addrlen);
    puts(errno == EBADF ? "true" : "false");
}
