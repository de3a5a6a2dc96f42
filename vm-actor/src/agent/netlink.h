/* Configures interfaces, addresses and routes through netlink. On failure, functions return false and set errno. */
#ifndef STARDUST_NETLINK_H
#define STARDUST_NETLINK_H

#include <stdbool.h>
#include <stdint.h>

enum { HARDWARE_ADDRESS_BYTES = 6 };

bool link_up(int interface);
/* Gives an interface another hardware address, for which it is down for a moment and loses its routes. */
bool link_rename(int interface, const uint8_t hardware[HARDWARE_ADDRESS_BYTES]);
/* Changes its hardware address and leaves it up or down. */
bool link_set_mac(int interface, const uint8_t hardware[HARDWARE_ADDRESS_BYTES]);
bool address_add(int interface, uint32_t address, uint8_t prefix);
bool address_remove(int interface, uint32_t address, uint8_t prefix);
/* The way to everywhere else. */
bool route_default(int interface, uint32_t gateway);

#endif
