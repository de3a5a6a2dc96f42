/* Builds and parses DHCP packets (RFC 2131, 2132). Incoming packets are untrusted. */
#ifndef STARDUST_DHCP_PACKET_H
#define STARDUST_DHCP_PACKET_H

#include "network.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { DHCP_PACKET_BYTES = 576, HARDWARE_BYTES = 6 };

enum { DHCP_DISCOVER = 1, DHCP_OFFER = 2, DHCP_REQUEST = 3, DHCP_ACK = 5, DHCP_NAK = 6 };

/* A DHCP request. Unset fields are 0. */
struct dhcp_question {
    uint8_t type;
    uint32_t transaction;
    uint8_t hardware[HARDWARE_BYTES];
    uint32_t own;       /* the client's current address */
    uint32_t requested; /* the offered address */
    uint32_t server;    /* the server that offered it */
    char host[65];
};

struct dhcp_answer {
    uint8_t type;
    uint32_t server;
    uint32_t seconds; /* lease time, at least a minute */
    struct address address;
};

/* Builds a request and returns its length. */
size_t dhcp_write(const struct dhcp_question *question, uint8_t packet[DHCP_PACKET_BYTES]);
/* Parses a reply to that request. Returns false if the packet is not a usable reply. */
bool dhcp_read(const uint8_t *packet, size_t length, const struct dhcp_question *question, struct dhcp_answer *answer);

#endif
