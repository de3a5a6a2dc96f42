/* Resolves host names without getaddrinfo, which would load the guest's NSS libraries into this static program. */
#define _GNU_SOURCE
#include "internal.h"

#include <arpa/inet.h>
#include <resolv.h>
#include <stdio.h>
#include <string.h>

enum { LINE_BYTES = 4096, RESPONSE_BYTES = 4096 };

static void add(struct addresses *found, const void *bytes, size_t length) {
    if (found->count < MAX_ADDRESSES && length == sizeof(struct in_addr)) {
        struct sockaddr_in four = {.sin_family = AF_INET};
        memcpy(&four.sin_addr, bytes, length);
        memcpy(&found->each[found->count++], &four, sizeof four);
    } else if (found->count < MAX_ADDRESSES && length == sizeof(struct in6_addr)) {
        struct sockaddr_in6 six = {.sin6_family = AF_INET6};
        memcpy(&six.sin6_addr, bytes, length);
        memcpy(&found->each[found->count++], &six, sizeof six);
    }
}

in_port_t *port_of(struct sockaddr_storage *address) {
    return &((struct sockaddr_in *)address)->sin_port; /* Both families have it at the same offset. */
}

static void add_literal(struct addresses *found, const char *text) {
    struct in6_addr bytes;
    if (inet_pton(AF_INET, text, &bytes) == 1) {
        add(found, &bytes, sizeof(struct in_addr));
    } else if (inet_pton(AF_INET6, text, &bytes) == 1) {
        add(found, &bytes, sizeof bytes);
    }
}

static void add_from_hosts(struct addresses *found, const char *host) {
    FILE *in = fopen("/etc/hosts", "re");
    char line[LINE_BYTES];
    while (in != NULL && fgets(line, sizeof line, in) != NULL) {
        line[strcspn(line, "#\n")] = 0;
        const char *address = strtok(line, " \t");
        for (const char *name = strtok(NULL, " \t"); name != NULL; name = strtok(NULL, " \t")) {
            if (strcasecmp(name, host) == 0) {
                add_literal(found, address);
            }
        }
    }
    if (in != NULL) {
        fclose(in);
    }
}

static int two_bytes(const unsigned char *at) {
    return at[0] << 8 | at[1];
}

static void add_from_dns(struct addresses *found, const char *host, int type) {
    unsigned char response[RESPONSE_BYTES];
    int length = res_search(host, ns_c_in, type, response, sizeof response);
    if (length < NS_HFIXEDSZ || length > RESPONSE_BYTES) {
        return;
    }
    int questions = two_bytes(response + 4);
    int records = questions + two_bytes(response + 6);
    for (int i = 0, at = NS_HFIXEDSZ; i < records && at < length; i++) {
        int name = dn_skipname(response + at, response + length);
        int data = at + name + (i < questions ? NS_QFIXEDSZ : NS_RRFIXEDSZ);
        if (name < 0 || data > length) {
            return;
        }
        int size = i < questions ? 0 : two_bytes(response + data - 2);
        if (size <= length - data && two_bytes(response + at + name) == type) {
            add(found, response + data, (size_t)size);
        }
        at = data + size;
    }
}

void lookup_host(const char *host, struct addresses *found) {
    if (strcasecmp(host, "localhost") == 0) {
        add_literal(found, "127.0.0.1");
        add_literal(found, "::1");
        return;
    }
    add_literal(found, host);
    if (found->count == 0) {
        add_from_hosts(found, host);
    }
    if (found->count == 0) {
        add_from_dns(found, host, ns_t_a);
    }
    if (found->count == 0) {
        add_from_dns(found, host, ns_t_aaaa);
    }
}
