/* Writes the name resolution files /etc/resolv.conf and /etc/hosts, and the settings of systemd-resolved. */
#ifndef STARDUST_RESOLVER_H
#define STARDUST_RESOLVER_H

#include "network.h"

/* Writes both files for that address, if the root is writable. */
void resolver_write(const struct address *address);
/* Whether the agent configures systemd-resolved for that address, which needs /run to be mounted. */
bool resolver_configures_resolved(const struct address *address);
/* Writes /etc/hostname, and an /etc/hosts that is missing or empty, if the root is writable. */
void resolver_write_name(const char *name);
/* Adds an entry for /etc/hosts. The address `host-gateway` means the default gateway. Returns false and sets errno on failure. */
bool resolver_add_host(const char *name, const char *address);
/* Adds a name server. Servers added this way replace the network's own. Returns false and sets errno on failure. */
bool resolver_use_server(const char *server);
/* Rewrites the files after hosts or name servers were added or the host name changed. */
void resolver_write_again(void);

/* Writes the new host name to /etc/hosts in place. Call only while no process can see a partial write. */
void resolver_rename(void);

/* Overwrites an open file with the text. Emptying or replacing the file instead would make ext4 flush it immediately. */
bool write_over(int fd, const char *text);

#endif
