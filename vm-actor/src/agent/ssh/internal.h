/* The services behind ssh_command(). Each runs as the user, in the user's home directory, and returns the exit code. */
#ifndef STARDUST_SSH_INTERNAL_H
#define STARDUST_SSH_INTERNAL_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

enum { MAX_ADDRESSES = 8 };

struct addresses {
    struct sockaddr_storage each[MAX_ADDRESSES];
    int count;
};

/* Both return false if the stream fails or ends before all bytes are transferred. */
bool read_fully(int fd, void *bytes, size_t length);
bool write_fully(int fd, const void *bytes, size_t length);
/* Reports to the CLI that the service has started. */
bool report_ready(void);

int sftp_serve(void);
/* Serves the command line with which `scp -O` starts its remote end. Returns -1 for any other command line. */
int scp_serve(const char *command);
int forward_to_port(const char *host, const char *port);
int forward_to_socket(const char *path);
int tunnel_serve(void);
/* Returns the port field of an IPv4 or IPv6 address. */
in_port_t *port_of(struct sockaddr_storage *address);
/* Finds the addresses of a literal, of a name in /etc/hosts, or of a name in the DNS. Their ports are 0. */
void lookup_host(const char *host, struct addresses *found);

#endif
