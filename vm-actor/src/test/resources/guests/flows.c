/* Uses sockets as QEMU's user network does, towards the address in argv[1]. Prints how many flows of the kind in argv[2] got through. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int main(int argc, char **argv) {
    if (argc != 3) return 2;
    int type = strncmp(argv[2], "tcp", 3) ? SOCK_DGRAM : SOCK_STREAM;
    struct sockaddr_in address = {AF_INET, 0, {inet_addr(argv[1])}, {0}};
    struct sockaddr *to = (struct sockaddr *)&address;
    int server = socket(AF_INET, type, 0), first = socket(AF_INET, type, 0), passed = 0;
    if (bind(server, to, sizeof address) || getsockname(server, to, &(socklen_t){sizeof address})) return 1;
    listen(server, 512);
    for (int i = 0; i < 300; i++) {
        int client = socket(AF_INET, type, 0);
        if (type == SOCK_STREAM) {
            passed += connect(client, to, sizeof address) == 0;
        } else {
            /* The first flow must continue at the limit. Its datagram also marks the end of a round. */
            sendto(client, "n", 1, 0, to, sizeof address);
            sendto(first, "f", 1, 0, to, sizeof address);
            alarm(60);
            for (char kind; recv(server, &kind, 1, 0) == 1 && kind == 'n';) passed++;
        }
        if (strcmp(argv[2], "tcp-open")) close(client);
    }
    printf("%d\n", passed);
}
