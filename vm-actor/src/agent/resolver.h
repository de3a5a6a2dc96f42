/* Writes the name resolution files /etc/resolv.conf and /etc/hosts. */
#ifndef STARDUST_RESOLVER_H
#define STARDUST_RESOLVER_H

#include "network.h"

/* Writes what goes with that address, where the root can be written. */
void resolver_write(const struct address *address);
/* Writes /etc/hostname, likewise. */
void resolver_write_name(const char *name);
/* From now on that name is in /etc/hosts. `host-gateway` for an address is that of the way out. False with errno. */
bool resolver_add_host(const char *name, const char *address);
/* From now on that name server is asked, and those given so alone. False with errno. */
bool resolver_use_server(const char *server);
/* Writes what was given since, or the name of this machine that is another. */
void resolver_write_again(void);

/* Has /etc/hosts tell the machine's new name, while no program runs that could see half of it. */
void resolver_rename(void);

/* Makes a text all that an open file has. Had it been emptied or replaced, ext4 would write it to the disk at once. */
bool write_over(int fd, const char *text);

#endif
