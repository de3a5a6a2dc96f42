/* Configures interfaces, addresses and routes through netlink. On failure, functions return false and set errno. */
#ifndef STARDUST_NETLINK_H
#define STARDUST_NETLINK_H

#include <stdbool.h>
#include <stdint.h>

enum { HARDWARE_ADDRESS_BYTES = 6 };

bool link_up(int interface);
bool link_down(int interface);
/* Changes an interface's MAC address. The interface goes down briefly and loses its routes. */
bool link_rename(int interface, const uint8_t hardware[HARDWARE_ADDRESS_BYTES]);
/* Changes an interface's MAC address without changing its up or down state. */
bool link_set_mac(int interface, const uint8_t hardware[HARDWARE_ADDRESS_BYTES]);
bool address_add(int interface, uint32_t address, uint8_t prefix);
bool address_remove(int interface, uint32_t address, uint8_t prefix);
/* Sets the default route with that metric. The lowest metric wins. */
bool route_default(int interface, uint32_t gateway, uint32_t metric);
/* Sends the packets for one loopback address through a gateway instead, from the address `source`. */
bool route_loopback(int interface, uint32_t destination, uint32_t gateway, uint32_t source);

#endif
