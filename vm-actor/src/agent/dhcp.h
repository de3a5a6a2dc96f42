/* A DHCP client that obtains an address and renews its lease. */
#ifndef STARDUST_DHCP_H
#define STARDUST_DHCP_H

#include <stdbool.h>

/* Requests a lease and keeps renewing it, unless the interface has a client already. Returns false and sets errno on failure. */
bool dhcp_begin(int interface);
void dhcp_stop(int interface);
/* Requests new leases, because the old ones belong to the VM that was cloned. */
void dhcp_restart_all(void);

#endif
