#define _GNU_SOURCE
#include "network.h"

#include "cmdline.h"
#include "deferred.h"
#include "dhcp.h"
#include "netlink.h"
#include "poll.h"
#include "resolver.h"
#include "sysfs.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { INTERFACE_WAIT_MS = 10000, DHCP_WAIT_MS = 15000, STEP_MS = 20, LINE_BYTES = 256, LOOPBACK = 1 };

static bool given_up;

/* Above the metrics of systemd-networkd and NetworkManager. */
enum { FALLBACK_METRIC = 100000 };
enum { DOCKER_RESOLVER = 0x7f00000b };

static struct link {
    int interface; /* 0 if the entry is free */
    bool dhcp;
    struct address address;
} links[MAX_INTERFACES];

/* The link that provides the name servers and the default route, or NULL. The gateways of other links are fallbacks. */
static struct link *primary;

static struct link *link_of(int interface) {
    for (struct link *link = links; link < links + MAX_INTERFACES; link++) {
        if (link->interface == interface) {
            return link;
        }
    }
    return NULL;
}

static long attribute(const char *interface, const char *name) {
    return atol(sysfs_read("/sys/class/net/%s/%s", interface, name));
}

/* Orders interfaces as the host does. A replaced interface takes the position and the name of its predecessor, but a new index. */
static long rank(long interface) {
    char name[IF_NAMESIZE];
    unsigned char number;
    if (interface == 0) {
        return -1;
    }
    bool named = if_indextoname((unsigned int)interface, name) != NULL && sscanf(name, "eth%hhu", &number) == 1;
    return named ? number : UINT8_MAX + interface;
}

/* Returns the index of the next Ethernet interface after `before`, or 0 if there is none. */
static int interface_after(long before) {
    DIR *all = opendir("/sys/class/net");
    long least = 0;
    struct dirent *entry;
    while (all != NULL && (entry = readdir(all)) != NULL) {
        long number = entry->d_name[0] == '.' ? -1 : attribute(entry->d_name, "ifindex");
        if (number > 0 && rank(number) > rank(before) && attribute(entry->d_name, "type") == ARPHRD_ETHER
            && (least == 0 || rank(number) < rank(least))) {
            least = number;
        }
    }
    if (all != NULL) {
        closedir(all);
    }
    return (int)least;
}

static int wait_for_interface(void) {
    int64_t end = now_ms() + INTERFACE_WAIT_MS;
    struct timespec step = {.tv_nsec = STEP_MS * 1000000L};
    int interface;
    while ((interface = interface_after(0)) == 0 && now_ms() < end) {
        nanosleep(&step, NULL);
    }
    return interface;
}

static bool parse_address(const char *text, uint32_t *address) {
    struct in_addr parsed;
    bool good = inet_pton(AF_INET, text, &parsed) == 1 && parsed.s_addr != 0;
    *address = good ? ntohl(parsed.s_addr) : 0;
    return good;
}

bool network_parse(const char *text, struct address *address) {
    memset(address, 0, sizeof *address);
    char *words = strdup(text);
    char *rest = words;
    char *own = strsep(&rest, ",");
    char *prefix = strchr(own, '/');
    bool good = prefix != NULL;
    if (good) {
        char *end;
        *prefix++ = 0;
        unsigned long bits = strtoul(prefix, &end, 10);
        good = *prefix >= '0' && *prefix <= '9' && *end == 0 && bits >= 1 && bits <= 32
            && parse_address(own, &address->address);
        address->prefix = (uint8_t)bits;
    }
    char *gateway = strsep(&rest, ",");
    good = good && (gateway == NULL || *gateway == 0 || parse_address(gateway, &address->gateway));
    char *server;
    while (good && (server = strsep(&rest, ",")) != NULL) {
        if (*server >= 'a' && *server <= 'z') {
            good = rest == NULL && server[strspn(server, "abcdefghijklmnopqrstuvwxyz.")] == 0 && strchr(server, '.') != NULL
                && snprintf(address->domain, sizeof address->domain, "%s", server) < (int)sizeof address->domain;
        } else if (*server != 0) {
            good = address->name_server_count < MAX_NAME_SERVERS
                && parse_address(server, &address->name_servers[address->name_server_count++]);
        }
    }
    free(words);
    return good;
}

static bool on_cluster_network(const struct address *address) {
    return strcmp(address->domain, "stardust.internal") == 0;
}

bool network_is_cluster_peer(uint32_t address) {
    for (const struct link *link = links; link < links + MAX_INTERFACES; link++) {
        const struct address *own = &link->address;
        if (link->interface != 0 && own->prefix != 0 && on_cluster_network(own) && address != own->gateway
            && (address ^ own->address) >> (32 - own->prefix) == 0) {
            return true;
        }
    }
    return false;
}

/* On a cluster network, the router also answers at the address of Docker's resolver, which many configurations name. */
static void route_docker_resolver(int interface, const struct address *address) {
    char name[IF_NAMESIZE];
    if (on_cluster_network(address)
        && (if_indextoname((unsigned int)interface, name) == NULL
            || !sysfs_write("1", "/proc/sys/net/ipv4/conf/%s/route_localnet", name)
            || !route_loopback(interface, DOCKER_RESOLVER, address->gateway, address->address))) {
        dprintf(2, "stardust-agent: cannot reach the name server at 127.0.0.11: %s\n", strerror(errno));
    }
}

bool network_apply(int interface, const struct address *address) {
    struct link *link = link_of(interface);
    struct address before = link->address;
    link->address = *address;
    if (before.address != 0 && (before.address != address->address || before.prefix != address->prefix)) {
        address_remove(interface, before.address, before.prefix);
    }
    if (address->address == 0) {
        return true;
    }
    if (link == primary) {
        resolver_write(address);
    }
    uint32_t metric = link == primary ? 0 : FALLBACK_METRIC + (uint32_t)interface;
    if (!address_add(interface, address->address, address->prefix)
        || (address->gateway != 0 && !route_default(interface, address->gateway, metric))) {
        int error = errno;
        dprintf(2, "stardust-agent: cannot configure the network: %s\n", strerror(error));
        errno = error;
        return false;
    }
    route_docker_resolver(interface, address);
    return true;
}

/* Whether the guest itself has set a default route. */
static bool has_own_default_route(void) {
    char line[LINE_BYTES];
    bool found = false;
    unsigned int metric;
    unsigned int mask;
    FILE *in = fopen("/proc/net/route", "re");
    while (in != NULL && !found && fgets(line, sizeof line, in) != NULL) {
        found = sscanf(line, "%*s %*x %*x %*x %*d %*d %u %x", &metric, &mask) == 2 && mask == 0 && metric < FALLBACK_METRIC;
    }
    if (in != NULL) {
        fclose(in);
    }
    return found;
}

const char *network_configure(int interface, const char *text) {
    struct address address;
    bool dhcp = strcmp(text, "dhcp") == 0;
    if (!dhcp && !network_parse(text, &address)) {
        errno = EINVAL;
        return "the address must be dhcp or ADDRESS/PREFIX,GATEWAY,SERVER";
    }
    struct link *link = link_of(interface) != NULL ? link_of(interface) : link_of(0);
    errno = interface == 0 ? ENODEV : ENOSPC;
    if (interface == 0 || link == NULL || !link_up(interface)) {
        return "cannot bring the network interface up";
    }
    link->interface = interface;
    link->dhcp = dhcp;
    if (primary == NULL && !has_own_default_route()) {
        primary = link;
    }
    if (dhcp) {
        return dhcp_begin(interface) ? NULL : "cannot start the DHCP client";
    }
    dhcp_stop(interface);
    return network_apply(interface, &address) ? NULL : "cannot set the address or the gateway";
}

bool network_release(int interface) {
    struct link *link = link_of(interface);
    if (!link_down(interface)) {
        return false;
    }
    if (link != NULL) {
        dhcp_stop(interface);
        network_apply(interface, &(struct address){0});
        link->interface = 0;
        primary = link == primary ? NULL : primary;
    }
    for (link = links; primary == NULL && link < links + MAX_INTERFACES; link++) {
        if (link->address.gateway != 0 && !has_own_default_route()) {
            primary = link;
            network_apply(link->interface, &link->address);
        }
    }
    return true;
}

static void give_up(void) {
    given_up = true;
}

static void wait_for_lease(void) {
    static struct timer limit = {.fire = give_up};
    timer_set(&limit, DHCP_WAIT_MS);
    while (primary->address.address == 0 && !given_up) {
        poll_once();
    }
    timer_stop(&limit);
    if (given_up) {
        dprintf(2, "stardust-agent: no DHCP server has answered in %d s; still trying\n", DHCP_WAIT_MS / 1000);
    }
}

void network_begin(void) {
    const char *wanted = cmdline_word("stardust.ip");
    link_up(LOOPBACK);
    if (wanted == NULL) {
        return;
    }
    primary = links;
    const char *problem = network_configure(wait_for_interface(), wanted);
    if (problem != NULL) {
        dprintf(2, "stardust-agent: stardust.ip=%s: %s: %s\n", wanted, problem, strerror(errno));
    } else if (!deferred_is_lazy()) {
        wait_for_lease();
    }
}

static bool has_address(int interface, const uint8_t hardware[HARDWARE_ADDRESS_BYTES]) {
    struct ifreq request = {0};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool has = fd >= 0 && if_indextoname((unsigned int)interface, request.ifr_name) != NULL
        && ioctl(fd, SIOCGIFHWADDR, &request) == 0
        && memcmp(request.ifr_hwaddr.sa_data, hardware, HARDWARE_ADDRESS_BYTES) == 0;
    if (fd >= 0) {
        close(fd);
    }
    return has;
}

int network_find(const uint8_t mac[HARDWARE_ADDRESS_BYTES]) {
    struct if_nameindex *all = if_nameindex();
    int found = 0;
    for (const struct if_nameindex *each = all; all != NULL && found == 0 && each->if_index != 0; each++) {
        found = has_address((int)each->if_index, mac) ? (int)each->if_index : 0;
    }
    if (all != NULL) {
        if_freenameindex(all);
    }
    return found;
}

/* Sets arp_notify, and returns what it was. While it is '1' the kernel announces each new hardware address. */
static char swap_arp_notify(char setting) {
    char before = '0';
    int fd = open("/proc/sys/net/ipv4/conf/all/arp_notify", O_RDWR | O_CLOEXEC);
    if (fd < 0 || pread(fd, &before, 1, 0) != 1 || pwrite(fd, &setting, 1, 0) != 1) {
        dprintf(2, "stardust-agent: cannot announce the MAC address: %s\n", strerror(errno));
    }
    if (fd >= 0) {
        close(fd);
    }
    return before;
}

typedef bool change_mac(int interface, const uint8_t hardware[HARDWARE_ADDRESS_BYTES]);

/*
 * Without the announcement QEMU's user network would go on sending to the old address, and published ports would hang.
 * Not for a shared network: there the IP address that is announced is still that of the VM which was copied.
 */
static bool set_and_announce(int interface, const uint8_t hardware[HARDWARE_ADDRESS_BYTES]) {
    char before = swap_arp_notify('1');
    bool changed = link_set_mac(interface, hardware);
    int error = errno;
    swap_arp_notify(before);
    errno = error;
    return changed;
}

/* Gives the interfaces the hardware addresses in the frame. Returns what failed, with errno, or NULL. */
static const char *change_macs(const struct frame *frame, change_mac *change, bool *renewed) {
    const char *wrong = NULL;
    int interface = 0;
    size_t at = 0;
    struct field field;
    while (wrong == NULL && next_field(frame, &at, &field) > 0) {
        if (field.tag != T_BYTES) {
            continue;
        }
        interface = interface_after(interface);
        if (interface == 0 || field.length != HARDWARE_ADDRESS_BYTES) {
            errno = interface == 0 ? ENODEV : EINVAL;
            wrong = "there are more MAC addresses than interfaces";
        } else if (!has_address(interface, field.bytes)) {
            *renewed = true;
            wrong = change(interface, field.bytes) ? NULL : "cannot change a MAC address";
        }
    }
    return wrong;
}

void network_set_macs(const struct frame *frame) {
    bool renewed;
    const char *wrong = change_macs(frame, set_and_announce, &renewed);
    if (wrong != NULL) {
        fail(frame->stream, errno, "%s", wrong);
    } else {
        send_frame(F_DONE, frame->stream, NULL, 0);
    }
}

void network_renew(const struct frame *frame) {
    bool renewed = false; /* The host may repeat this request. */
    const char *wrong = change_macs(frame, link_rename, &renewed);
    char *text = text_field(frame, T_TEXT);
    struct address told; /* Another VM of the same name has the same hardware address. */
    renewed |= text != NULL && primary != NULL && !primary->dhcp && network_parse(text, &told)
        && told.address != primary->address.address;
    if (wrong == NULL && text != NULL && renewed) {
        dhcp_restart_all();
        wrong = network_configure(interface_after(0), text);
    }
    int error = errno;
    free(text);
    if (wrong != NULL) {
        fail(frame->stream, error, "%s", wrong);
    } else {
        send_frame(F_DONE, frame->stream, NULL, 0);
    }
}

static bool connects(const void *address, socklen_t length) {
    int fd = socket(((const struct sockaddr *)address)->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool taken = fd >= 0 && connect(fd, address, length) == 0;
    if (fd >= 0) {
        close(fd);
    }
    return taken;
}

bool network_answers(uint16_t port) {
    struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_port = htons(port), .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    return connects(&four, sizeof four) || connects(&six, sizeof six);
}

/* The kernel prints an address as 32-bit words in hex, each with its bytes reversed. */
static bool is_loopback(const char *address) {
    bool four = strlen(address) == 8 || strncmp(address, "0000000000000000FFFF0000", 24) == 0;
    return four ? strcmp(address + strlen(address) - 2, "7F") == 0 : strcmp(address, "00000000000000000000000001000000") == 0;
}

static bool lists_listener(const char *table, uint16_t port) {
    enum { LISTEN = 10 };
    FILE *sockets = fopen(table, "re");
    if (sockets == NULL) {
        return false;
    }
    bool found = false;
    char line[256], address[33];
    unsigned number, state;
    while (!found && fgets(line, sizeof line, sockets) != NULL) {
        found = sscanf(line, "%*u: %32[0-9A-F]:%x %*s %x", address, &number, &state) == 3 && number == port && state == LISTEN
            && !is_loopback(address);
    }
    fclose(sockets);
    return found;
}

bool network_listens(uint16_t port) {
    return lists_listener("/proc/net/tcp", port) || lists_listener("/proc/net/tcp6", port);
}
