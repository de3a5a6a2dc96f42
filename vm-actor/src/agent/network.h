/* Configures the guest's network interfaces. */
#ifndef STARDUST_NETWORK_H
#define STARDUST_NETWORK_H

#include "agent.h"

#include <stdbool.h>
#include <stdint.h>

enum { MAX_NAME_SERVERS = 3, MAX_INTERFACES = 32 };

/* An IPv4 configuration, in host byte order. Unset fields are 0. */
struct address {
    uint32_t address;
    uint8_t prefix;
    uint32_t gateway;
    uint32_t name_servers[MAX_NAME_SERVERS];
    int name_server_count;
    char domain[32]; /* the search domain for systemd-resolved, or empty */
};

/* Sets up loopback and the address from stardust.ip=. Waits until the address is configured or a timeout expires. */
void network_begin(void);
/* Returns the index of the interface with that MAC address, or 0. */
int network_find(const uint8_t mac[6]);
/* Brings an interface up with the settings of stardust.ip=. Returns NULL, or returns the problem and sets errno. */
const char *network_configure(int interface, const char *text);
/* Replaces the address of a configured interface. Returns false and sets errno on failure. */
bool network_apply(int interface, const struct address *address);
/* Removes an interface's address and takes it down. Returns false and sets errno on failure. */
bool network_release(int interface);
/* Applies a frame's MAC addresses to the interfaces in order, and its IP settings (as in stardust.ip=) to the first interface. */
void network_renew(const struct frame *frame);

/* Changes the hardware addresses alone. The interfaces stay up and keep their addresses and routes. */
void network_set_macs(const struct frame *frame);
/* Parses ADDRESS/PREFIX,GATEWAY,SERVER...,DOMAIN; only the address is required. */
bool network_parse(const char *text, struct address *address);

/* Whether an address, in host byte order, belongs to another member of the cluster network. The gateway does not. */
bool network_is_cluster_peer(uint32_t address);

/* Whether that loopback port accepts a TCP connection. */
bool network_answers(uint16_t port);

/* Whether a TCP server listens on that port at an address other than loopback. Opens no connection. */
bool network_listens(uint16_t port);

#endif
