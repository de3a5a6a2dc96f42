/* Decides which link-local addresses a guest on NAT may reach. `exceptions` is the result of LinkLocal.encode, or NULL. */
#ifndef STARDUST_LINK_LOCAL_H
#define STARDUST_LINK_LOCAL_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* The address has the host's byte order. The port is 0 for a packet without ports. */
static inline bool link_local_admits(const char *exceptions, uint32_t address, unsigned port) {
    if (address >> 16 != (169 << 8 | 254)) return true;
    unsigned high, low, prefix, only_port;
    for (int length; exceptions && sscanf(exceptions, "169.254.%u.%u/%u:%u%n", &high, &low, &prefix, &only_port, &length) == 4;) {
        bool contains = prefix >= 16 && prefix <= 32 && ((address & 0xffff) ^ (high << 8 | low)) >> (32 - prefix) == 0;
        if (contains && (only_port == 0 || only_port == port)) return true;
        exceptions += length + (exceptions[length] == ',');
    }
    return false;
}

static inline bool link_local_admits_frame(const char *exceptions, const uint8_t *frame, size_t length) {
    enum { ETHER_TYPE = 12, IP_HEADER = 14, FRAGMENT = 6, PROTOCOL = 9, DESTINATION = 16 };
    const uint8_t *ip = frame + IP_HEADER, *to = ip + DESTINATION;
    if (length < IP_HEADER + DESTINATION + 4 || frame[ETHER_TYPE] != 8 || frame[ETHER_TYPE + 1] != 0) return true;
    size_t at = IP_HEADER + (ip[0] & 0xf) * 4 + 2;
    bool is_first = (ip[FRAGMENT] & 0x1f) == 0 && ip[FRAGMENT + 1] == 0;
    bool has_port = (ip[PROTOCOL] == IPPROTO_TCP || ip[PROTOCOL] == IPPROTO_UDP) && is_first && at + 2 <= length;
    uint32_t address = (uint32_t)to[0] << 24 | to[1] << 16 | to[2] << 8 | to[3];
    return link_local_admits(exceptions, address, has_port ? frame[at] << 8 | frame[at + 1] : 0);
}

#endif
