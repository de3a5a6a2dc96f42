/* A DHCP client that obtains an address and renews its lease. */
#ifndef STARDUST_DHCP_H
#define STARDUST_DHCP_H

#include <stdbool.h>

/* Asks for one, and goes on to as long as the machine runs; false with errno when nothing can be asked. */
bool dhcp_begin(int interface);
bool dhcp_has_lease(void);
/* Asks as somebody new; what was lent is somebody else's. */
bool dhcp_begin_anew(int interface);

#endif
