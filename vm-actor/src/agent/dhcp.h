/* A DHCP client that obtains an address and renews its lease. */
#ifndef STARDUST_DHCP_H
#define STARDUST_DHCP_H

#include <stdbool.h>

/* Requests a lease and keeps renewing it. Returns false and sets errno if it cannot send requests. */
bool dhcp_begin(int interface);
bool dhcp_has_lease(void);
/* Restarts as a new client, because the old lease belongs to the VM that was cloned. */
bool dhcp_begin_anew(int interface);

#endif
