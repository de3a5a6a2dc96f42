#define _GNU_SOURCE
#include "host.h"

#include "agent.h"
#include "abandon.h"
#include "channel.h"
#include "filesystems.h"
#include "poll.h"
#include "requests.h"
#include "workload.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/vm_sockets.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/*
 * Devices may appear late, so they are polled: often at first, then less often. The port raises SIGIO when the host connects,
 * and is polled too.
 */
enum { VSOCK_PORT = 5252, SOON_MS = 20, LATER_MS = 500, SOON_FOR_MS = 10000, PORT_MS = 1000, DELIVERY_MS = 3000 };

static int listener = -1;
static int port = -1;
static int connection = -1; /* the serial port, or a socket accepted from the listener */
static bool broken;

static void look_for_devices(void);

static struct timer devices = {.fire = look_for_devices};
static struct timer port_look = {.fire = host_look};

bool host_is_connected(void) {
    return connection >= 0;
}

/* Turns SIGIO for the port on or off. It is off while the host is connected, because all incoming data would raise it. */
static void signal_changes(bool wanted) {
    if (port >= 0) {
        fcntl(port, F_SETFL, O_RDWR | O_NONBLOCK | (wanted ? O_ASYNC : 0));
    }
}

static void begin(int fd) {
    connection = fd;
    signal_changes(false);
    broken = false;
    requests_begin();
    connection_begin(fd);
    abandon_look();
}

/* Cleans up after the host has disconnected or the connection has broken. */
static void end(void) {
    connection_write();
    unwatch(connection);
    streams_close();
    filesystems_thaw();
    bool hung_up = connection_is_read_out();
    connection_begin(-1);
    bool is_port = connection == port;
    struct pollfd state = {.fd = connection, .events = POLLIN};
    /*
     * The port normally stays open. After a protocol violation it is reopened, which drops pending data. It is not reopened
     * after a disconnect, because pending data is then the next connection's handshake.
     */
    if (!is_port || (!hung_up && poll(&state, 1, 0) >= 0 && state.revents != POLLHUP)) {
        close(connection);
        port = is_port ? -1 : port;
    }
    connection = -1;
    signal_changes(true);
    if (port >= 0) {
        timer_set(&port_look, PORT_MS);
    } else if (is_port) {
        timer_set(&devices, SOON_MS);
    }
    abandon_look();
}

static void connection_ready(void *context, short events) {
    (void)context;
    if ((events & (POLLIN | POLLHUP | POLLERR)) != 0 && !connection_read(request)) {
        broken = true;
    }
    if ((events & POLLOUT) != 0 && !connection_write()) {
        broken = true;
    }
}

static void accept_one(void *context, short events) {
    (void)context;
    (void)events;
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd >= 0) {
        unwatch(listener);
        begin(fd);
    }
}

void host_look(void) {
    if (port < 0 || connection >= 0) {
        return;
    }
    struct pollfd state = {.fd = port, .events = POLLIN};
    if (poll(&state, 1, 0) < 0 || (state.revents & POLLHUP) != 0) {
        timer_set(&port_look, PORT_MS);
    } else {
        timer_stop(&port_look);
        begin(port);
    }
}

static void step(void) {
    if (connection >= 0) {
        requests_go_on();
    }
    bool was_draining = workload_is_draining();
    workload_go_on();
    if (connection >= 0) {
        if (broken || requests_are_over() || (connection_has_output() && !connection_write())) {
            end();
        } else {
            watch(connection, connection_has_output() ? POLLIN | POLLOUT : POLLIN, connection_ready, NULL);
        }
    }
    if (connection < 0 && listener >= 0) {
        watch(listener, POLLIN, accept_one, NULL);
    }
    /* No event follows the end of the delivery, for which host_step() waits. */
    if (!was_draining || workload_is_draining()) {
        poll_once();
    }
}

static void stop_waiting(void) {
    /* The timer only wakes the loop. */
}

void host_step(void) {
    static struct timer delivery = {.fire = stop_waiting};
    static bool waited;
    step();
    if (!waited && workload_is_draining()) {
        waited = true;
        timer_set(&delivery, DELIVERY_MS);
        while (delivery.set && workload_is_draining()) {
            step();
        }
        timer_stop(&delivery);
    }
}

static int listening(int domain, const void *address, socklen_t length) {
    int fd = socket(domain, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && (bind(fd, address, length) < 0 || listen(fd, 4) < 0)) {
        close(fd);
        fd = -1;
    }
    return fd;
}

void host_at_listener(int fd) { listener = fd; }

bool host_at_socket(const char *path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof address.sun_path) {
        errno = ENAMETOOLONG;
        return false;
    }
    strcpy(address.sun_path, path);
    listener = listening(AF_UNIX, &address, sizeof address);
    return listener >= 0;
}

static void listen_vsock(void) {
    struct sockaddr_vm address = {
        .svm_family = AF_VSOCK,
        .svm_cid = VMADDR_CID_ANY,
        .svm_port = VSOCK_PORT,
    };
    if (listener < 0 && channel_has_vsock()) {
        listener = listening(AF_VSOCK, &address, sizeof address);
    }
}

static void look_for_devices(void) {
    static int64_t since;
    since = since == 0 ? now_ms() : since;
    port = port >= 0 ? port : channel_open_port("dev.stardust.agent");
    listen_vsock();
    if (port >= 0) {
        fcntl(port, F_SETOWN, getpid());
        signal_changes(connection < 0);
        host_look();
    } else if (listener < 0) {
        timer_set(&devices, now_ms() - since < SOON_FOR_MS ? SOON_MS : LATER_MS);
    }
}

void host_suspend(void) {
    unwatch(connection);
    unwatch(listener);
}

int host_port(void) {
    return port;
}

void host_use_port(int fd) {
    port = fd;
    fcntl(port, F_SETFD, FD_CLOEXEC);
}

void host_at_devices(void) {
    look_for_devices();
}
