/* "probe NAME..." prints the address of each name. Without a name, it answers each UDP packet to port 7 with its size and sender. */
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>

static void serve(void) {
    static char text[1 << 16];
    struct sockaddr_in peer = {.sin_family = AF_INET, .sin_port = htons(7)};
    socklen_t length = sizeof peer;
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    long bytes = bind(fd, (struct sockaddr *)&peer, length);
    while (bytes >= 0 && (bytes = recvfrom(fd, text, sizeof text, 0, (struct sockaddr *)&peer, &length)) >= 0) {
        sendto(fd, text, sprintf(text, "%ld from %s", bytes, inet_ntoa(peer.sin_addr)), 0, (struct sockaddr *)&peer, length);
    }
}

int main(int count, char **names) {
    if (count == 1) {
        serve();
    }
    while (*++names != NULL) {
        struct hostent *found = gethostbyname(*names);
        puts(found == NULL ? "unknown" : inet_ntoa(*(struct in_addr *)found->h_addr_list[0]));
    }
    return count == 1;
}
