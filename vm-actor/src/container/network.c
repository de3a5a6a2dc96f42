/* Connects a container to the tap, the veth or the passt socket that the node has prepared, as it does for a VM. */
#include "shim.h"

#include "../network/link_local.h"

#include <endian.h>
#include <net/if.h>
#include <linux/if_tun.h>
#include <linux/rtnetlink.h>
#include <netinet/ether.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>

enum { FRAME_BYTES = 68 << 10, BUSY_MS = 5000 };

/* One direction. On passt's socket each frame follows its length. */
struct relay {
    int from, to;
    bool from_passt, to_passt;
    const char *link_local;
};

static void *relay_frames(void *argument) {
    const struct relay *relay = argument;
    struct {
        uint32_t length;
        uint8_t bytes[FRAME_BYTES];
    } frame;
    while (true) {
        ssize_t length = -1;
        if (!relay->from_passt) {
            length = read(relay->from, frame.bytes, FRAME_BYTES);
        } else if (read_all(relay->from, &frame.length, sizeof frame.length) && be32toh(frame.length) <= FRAME_BYTES &&
                   read_all(relay->from, frame.bytes, be32toh(frame.length))) {
            length = be32toh(frame.length);
        }
        if (length < 0 && (relay->from_passt || errno != EINVAL)) { /* A tap drops a malformed frame with EINVAL. */
            _exit(0);
        }
        frame.length = htobe32(length);
        /* A frame that cannot be delivered is dropped, for example while the interface is down. */
        if (length > 0 && relay->to_passt) {
            if (link_local_admits_frame(relay->link_local, frame.bytes, length)) {
                write_all(relay->to, &frame, sizeof frame.length + length);
            }
        } else if (length > 0) {
            write_all(relay->to, frame.bytes, length);
        }
    }
    return NULL;
}

static struct ifreq request_for(const char *name) {
    struct ifreq request = {0};
    strncpy(request.ifr_name, name, IFNAMSIZ - 1);
    return request;
}

static int open_tap(const char *name, bool offloads) {
    struct ifreq request = request_for(name);
    request.ifr_flags = IFF_TAP | IFF_NO_PI | (offloads ? IFF_VNET_HDR : 0);
    int tap = must(open("/dev/net/tun", O_RDWR | O_CLOEXEC), "open /dev/net/tun");
    /* The relay of the container's previous run may still be exiting. */
    for (int ms = 0; ioctl(tap, TUNSETIFF, &request) < 0; ms++) {
        must(errno == EBUSY && ms < BUSY_MS ? 0 : -1, "open the tap %s", name);
        usleep(1000);
    }
    must(ioctl(tap, TUNSETOFFLOAD, offloads ? TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO6 : 0), "set the offloads of %s", name);
    return tap;
}

static int create_interface(const struct interface *interface, const char *name) {
    int tap = open_tap(name, !interface->passt);
    int control = must(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), "create a socket");
    struct ifreq request = request_for(name);
    request.ifr_hwaddr.sa_family = ARPHRD_ETHER;
    ether_aton_r(interface->mac, (struct ether_addr *)request.ifr_hwaddr.sa_data);
    must(ioctl(control, SIOCSIFHWADDR, &request), "set the MAC address of %s", name);
    request.ifr_mtu = interface->mtu;
    must(ioctl(control, SIOCSIFMTU, &request), "set the MTU of %s", name);
    close(control);
    return tap;
}

static int namespace_of(pid_t pid) {
    return must(open(text("/proc/%d/ns/net", pid), O_RDONLY | O_CLOEXEC), "open a network namespace");
}

static void enter(int namespace) {
    must(setns(namespace, CLONE_NEWNET), "enter a network namespace");
    close(namespace);
}

void network_move(const struct interface *interface, int index, pid_t init) {
    struct {
        struct nlmsghdr header;
        struct ifinfomsg link;
        struct rtattr pid_attribute;
        uint32_t pid;
        struct rtattr name_attribute;
        char name[IFNAMSIZ];
    } request = {
        .header = {.nlmsg_len = sizeof request, .nlmsg_type = RTM_SETLINK, .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK},
        .link = {.ifi_index = if_nametoindex(interface->backend)},
        .pid_attribute = {RTA_LENGTH(sizeof request.pid), IFLA_NET_NS_PID},
        .pid = init,
        .name_attribute = {RTA_LENGTH(IFNAMSIZ), IFLA_IFNAME},
    };
    struct {
        struct nlmsghdr header;
        struct nlmsgerr result;
    } response;
    must(request.link.ifi_index == 0 ? -1 : 0, "find the interface %s", interface->backend);
    snprintf(request.name, IFNAMSIZ, "eth%d", index);
    int kernel = must(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE), "create a netlink socket");
    must(send(kernel, &request, sizeof request, 0), "send a netlink request");
    must(recv(kernel, &response, sizeof response, 0), "receive a netlink response");
    errno = -response.result.error;
    must(errno == 0 ? 0 : -1, "move the interface %s into the container", interface->backend);
    close(kernel);
}

pid_t network_connect(const struct interface *interface, int index, pid_t init, const char *link_local) {
    pid_t shim = getpid();
    int outer = interface->passt ? connect_to(interface->backend) : open_tap(interface->backend, true);
    int host = namespace_of(shim);
    enter(namespace_of(init));
    int inner = create_interface(interface, text("eth%d", index));
    pid_t relay = must(fork(), "start a network relay");
    if (relay == 0) {
        struct relay in = {outer, inner, interface->passt, false, NULL}, out = {inner, outer, false, interface->passt, link_local};
        pthread_t thread;
        become_helper("stardust-net", inner, outer);
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() == shim && pthread_create(&thread, NULL, relay_frames, &in) == 0) {
            relay_frames(&out);
        }
        _exit(1);
    }
    enter(host);
    close(outer); /* The inner tap stays open: removing it is slow, and can wait until the exit has been reported. */
    return relay;
}
