#define _GNU_SOURCE
#include "dhcp.h"

#include "dhcp_packet.h"
#include "poll.h"

#include <arpa/inet.h>
#include <errno.h>
#include <net/if.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

enum { SERVER_PORT = 67, CLIENT_PORT = 68, FIRST_RETRY_MS = 1000, MAX_RETRY_MS = 16000, REQUESTS = 4, RENEW_RETRY_MS = 60000 };

/* SELECTING and REQUESTING have no address yet. RENEWING asks the server that granted the lease, and REBINDING asks any server. */
enum state { SELECTING, REQUESTING, BOUND, RENEWING, REBINDING };

static struct client {
    int interface; /* 0 if the entry is free */
    int fd;
    enum state state;
    struct dhcp_question question;
    struct dhcp_answer offer;
    struct dhcp_answer lease;
    int64_t lent_ms; /* when the current lease was requested */
    int64_t asked_ms;
    int64_t retry_ms;
    int asked;
    struct timer next_step; /* always set, except while it fires */
} clients[MAX_INTERFACES];

static struct client *find(int interface) {
    for (struct client *client = clients; client < clients + MAX_INTERFACES; client++) {
        if (client->interface == interface) {
            return client;
        }
    }
    return NULL;
}

static uint32_t random_number(struct client *client) {
    uint32_t number;
    if (getrandom(&number, sizeof number, GRND_NONBLOCK) != sizeof number) {
        /* Early in the boot there may be no entropy. */
        number = (uint32_t)now_ms() * 2654435761U ^ (uint32_t)client->question.hardware[5] << 16;
    }
    return number;
}

static void ask(struct client *client, uint8_t type, uint32_t to) {
    uint8_t packet[DHCP_PACKET_BYTES];
    struct sockaddr_in address = {
        .sin_family = AF_INET,
        .sin_port = htons(SERVER_PORT),
        .sin_addr.s_addr = htonl(to),
    };
    client->question.type = type;
    size_t length = dhcp_write(&client->question, packet);
    client->asked_ms = now_ms();
    /* A failed send is retried like a lost packet. */
    sendto(client->fd, packet, length, 0, (struct sockaddr *)&address, sizeof address);
}

static void select_anew(struct client *client) {
    client->state = SELECTING;
    client->question.transaction = random_number(client);
    client->question.own = 0;
    client->question.requested = 0;
    client->question.server = 0;
    client->retry_ms = FIRST_RETRY_MS;
    ask(client, DHCP_DISCOVER, INADDR_BROADCAST);
    timer_set(&client->next_step, client->retry_ms);
}

static void lose_lease(struct client *client) {
    memset(&client->lease, 0, sizeof client->lease);
    network_apply(client->interface, &client->lease.address);
    select_anew(client);
}

static int64_t left_ms(struct client *client) {
    return client->lent_ms + (int64_t)client->lease.seconds * 1000 - now_ms();
}

/* Waits half of the remaining time, as RFC 2131 specifies, but at least RENEW_RETRY_MS and never past the end. */
static int64_t until_next_ms(int64_t end_ms) {
    int64_t half = (end_ms - now_ms()) / 2;
    return half > RENEW_RETRY_MS ? half : end_ms - now_ms() > RENEW_RETRY_MS ? RENEW_RETRY_MS : end_ms - now_ms();
}

static void renew(struct client *client) {
    if (left_ms(client) <= 0) {
        lose_lease(client);
        return;
    }
    int64_t rebind_ms = client->lent_ms + (int64_t)client->lease.seconds * 875;
    if (client->state == BOUND) {
        client->question.transaction = random_number(client);
        client->question.own = client->lease.address.address;
        client->question.requested = 0;
        client->question.server = 0;
    }
    client->state = now_ms() < rebind_ms ? RENEWING : REBINDING;
    ask(client, DHCP_REQUEST, client->state == RENEWING ? client->lease.server : INADDR_BROADCAST);
    int64_t next = until_next_ms(client->state == RENEWING ? rebind_ms : client->lent_ms + (int64_t)client->lease.seconds * 1000);
    timer_set(&client->next_step, next > 0 ? next : 0);
}

static void request_offer(struct client *client) {
    client->state = REQUESTING;
    client->question.requested = client->offer.address.address;
    client->question.server = client->offer.server;
    ask(client, DHCP_REQUEST, INADDR_BROADCAST);
    timer_set(&client->next_step, FIRST_RETRY_MS);
}

static void bind_to(struct client *client, const struct dhcp_answer *answer) {
    client->lease = *answer;
    client->lent_ms = client->asked_ms;
    client->state = BOUND;
    network_apply(client->interface, &client->lease.address);
    timer_set(&client->next_step, (int64_t)client->lease.seconds * 500);
}

/* Runs when a request has timed out or the next one is due. */
static void go_on(struct client *client) {
    if (client->state == SELECTING) {
        client->retry_ms = client->retry_ms * 2 < MAX_RETRY_MS ? client->retry_ms * 2 : MAX_RETRY_MS;
        ask(client, DHCP_DISCOVER, INADDR_BROADCAST);
        timer_set(&client->next_step, client->retry_ms - (int64_t)(random_number(client) % 500));
    } else if (client->state == REQUESTING && ++client->asked < REQUESTS) {
        request_offer(client);
    } else if (client->state == REQUESTING) {
        select_anew(client);
    } else {
        renew(client);
    }
}

static void take(struct client *client, const struct dhcp_answer *answer) {
    if (client->state == SELECTING && answer->type == DHCP_OFFER) {
        client->offer = *answer;
        client->asked = 0;
        request_offer(client);
    } else if (client->state == REQUESTING && answer->server == client->offer.server) {
        if (answer->type == DHCP_ACK) {
            bind_to(client, answer);
        } else if (answer->type == DHCP_NAK) {
            select_anew(client);
        }
    } else if (client->state == RENEWING || client->state == REBINDING) {
        if (client->state == RENEWING && answer->server != client->lease.server) {
            return;
        }
        if (answer->type == DHCP_ACK) {
            bind_to(client, answer);
        } else if (answer->type == DHCP_NAK) {
            lose_lease(client);
        }
    }
}

static void readable(void *context, short events) {
    struct client *client = context;
    (void)events;
    uint8_t packet[2048];
    struct sockaddr_in from;
    socklen_t size = sizeof from;
    ssize_t n;
    struct dhcp_answer answer;
    while ((n = recvfrom(client->fd, packet, sizeof packet, 0, (struct sockaddr *)&from, &size)) >= 0) {
        if (ntohs(from.sin_port) == SERVER_PORT && dhcp_read(packet, (size_t)n, &client->question, &answer)) {
            take(client, &answer);
        }
        size = sizeof from;
    }
}

/* Reads the interface's name and MAC address, which identifies it to the server. */
static bool identify(struct client *client, char name[IFNAMSIZ]) {
    struct ifreq request = {0};
    if (if_indextoname((unsigned int)client->interface, name) == NULL) {
        return false;
    }
    memcpy(request.ifr_name, name, IFNAMSIZ);
    if (ioctl(client->fd, SIOCGIFHWADDR, &request) < 0) {
        return false;
    }
    memcpy(client->question.hardware, request.ifr_hwaddr.sa_data, HARDWARE_BYTES);
    if (gethostname(client->question.host, sizeof client->question.host - 1) < 0 || strcmp(client->question.host, "(none)") == 0) {
        client->question.host[0] = 0;
    }
    return true;
}

static void step_due_clients(void) {
    for (struct client *client = clients; client < clients + MAX_INTERFACES; client++) {
        if (client->interface != 0 && !client->next_step.set) {
            go_on(client);
        }
    }
}

bool dhcp_begin(int interface) {
    char name[IFNAMSIZ];
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(CLIENT_PORT)};
    int on = 1;
    if (find(interface) != NULL) {
        return true;
    }
    struct client *client = find(0);
    errno = ENOSPC;
    int fd = client == NULL ? -1 : socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return false;
    }
    *client = (struct client){.interface = interface, .fd = fd, .next_step.fire = step_due_clients};
    if (!identify(client, name) || setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &on, sizeof on) < 0
        || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) < 0
        || setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, name, (socklen_t)strlen(name)) < 0
        || bind(fd, (struct sockaddr *)&address, sizeof address) < 0) {
        dhcp_stop(interface);
        return false;
    }
    watch(fd, POLLIN, readable, client);
    lose_lease(client);
    return true;
}

void dhcp_stop(int interface) {
    struct client *client = find(interface);
    if (client != NULL) {
        timer_stop(&client->next_step);
        unwatch(client->fd);
        close(client->fd);
        client->interface = 0;
    }
}

void dhcp_restart_all(void) {
    char name[IFNAMSIZ];
    for (struct client *client = clients; client < clients + MAX_INTERFACES; client++) {
        if (client->interface != 0 && identify(client, name)) {
            lose_lease(client);
        }
    }
}
