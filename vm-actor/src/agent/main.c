/* The entry point. The agent runs as PID 1, beside another init, or in a test. */
#define _GNU_SOURCE
#include "archive.h"
#include "behind.h"
#include "boot.h"
#include "children.h"
#include "cmdline.h"
#include "container.h"
#include "disklinks.h"
#include "gc/gc.h"
#include "hold.h"
#include "host.h"
#include "hotplug/hotplug.h"
#include "modules.h"
#include "network.h"
#include "nfs/nfs.h"
#include "output.h"
#include "persistent/persistent.h"
#include "poll.h"
#include "power.h"
#include "privileges.h"
#include "sandbox/sandbox.h"
#include "secrets.h"
#include "selftest.h"
#include "sharing/sharing.h"
#include "ssh/ssh.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

static void signals_ready(void *context, short events) {
    (void)events;
    struct signalfd_siginfo info;
    bool child = false;
    while (read(*(int *)context, &info, sizeof info) == sizeof info) {
        child = child || info.ssi_signo == SIGCHLD;
        if (info.ssi_signo == SIGIO) {
            host_look();
        } else {
            power_signal((int)info.ssi_signo);
        }
    }
    if (child) {
        children_reap();
    }
}

static bool watch_signals(void) {
    static int fd;
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGIO);
    if (getpid() == 1) {
        const int ours[] = {SIGUSR1, SIGUSR2, SIGPWR, SIGTERM, SIGINT, SIGRTMIN + 4, SIGRTMIN + 5};
        for (size_t i = 0; i < sizeof ours / sizeof *ours; i++) {
            sigaddset(&signals, ours[i]);
        }
    }
    sigprocmask(SIG_BLOCK, &signals, NULL);
    signal(SIGPIPE, SIG_IGN);
    fd = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    if (fd < 0) {
        perror("stardust-agent: signalfd");
        return false;
    }
    watch(fd, POLLIN, signals_ready, &fd);
    return true;
}

/* Makes sure that descriptors 0, 1 and 2 are in use. An open 1 or 2 is left unchanged. */
static void take_standard_descriptors(void) {
    int null;
    do {
        null = open("/dev/null", O_RDWR);
    } while (null >= 0 && null <= 2);
    close(null);
}

static void spare_from_memory_killer(void) {
    int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (fd >= 0) {
        dprintf(fd, "-1000");
        close(fd);
    }
}

/* Serves the host indefinitely. */
static _Noreturn void serve(void) {
    while (true) {
        host_step();
        power_go_on();
    }
}

/* Runs the agent in a guest whose root is mounted. */
static int serve_machine(void) {
    spare_from_memory_killer();
    output_at_devices();
    if (!watch_signals()) {
        return 1;
    }
    hold_allow();
    hotplug_allow();
    disk_links_begin();
    sharing_allow();
    network_begin();
    host_at_devices();
    serve();
}

static int serve_container(const char *options) {
    if (!watch_signals() || !container_begin(options)) {
        return 1;
    }
    network_begin();
    host_at_listener(CONTAINER_LISTENER);
    serve();
}

/* Runs the agent for tests, with the guest's files redirected to a directory. */
static int serve_socket(const char *socket, const char *folder) {
    static char secrets[4096];
    if (folder != NULL) {
        snprintf(secrets, sizeof secrets, "%s/secrets", folder);
        secrets_place(secrets);
        output_in_directory(folder);
    }
    if (!watch_signals()) {
        return 1;
    }
    if (!host_at_socket(socket)) {
        perror("stardust-agent: cannot listen");
        return 1;
    }
    serve();
}

int main(int count, char **arguments) {
    if (count >= 1 && strcmp(basename(arguments[0]), PERSISTENT_COMMAND) == 0) {
        return persistent_command(count - 1, arguments + 1);
    }
    if (count == 2 && strcmp(arguments[0], REAPER_NAME) == 0) {
        return reaper_run(atoi(arguments[1]));
    }
    if (getpid() == 1 && count == 3 && strcmp(arguments[1], "--container") == 0) {
        return serve_container(arguments[2]);
    }
    if (getpid() == 1) {
        return boot(arguments, environ) ? serve_machine() : 1;
    }
    take_standard_descriptors();
    privileges_withhold();
    if (count >= 2 && strcmp(arguments[1], "--memory") == 0) {
        return persistent_command(count - 2, arguments + 2);
    }
    if (count >= 3 && count <= 4 && strcmp(arguments[1], "--unix") == 0) {
        return serve_socket(arguments[2], count == 4 ? arguments[3] : NULL);
    }
    if (count == 3 && (strcmp(arguments[1], "--pack") == 0 || strcmp(arguments[1], "--pack-followed") == 0)) {
        return pack(arguments[2], strcmp(arguments[1], "--pack-followed") == 0);
    }
    if (count == 4 && strcmp(arguments[1], "--gc") == 0) {
        return gc_command(arguments[2], arguments[3]);
    }
    if (count == 3 && strcmp(arguments[1], "--unpack") == 0) {
        return unpack(arguments[2]);
    }
    if (count == 3 && strcmp(arguments[1], "--check") == 0) {
        return atoi(arguments[2]) == 0 || network_answers((uint16_t)atoi(arguments[2])) ? 0 : 1;
    }
    if (count == 3 && strcmp(arguments[1], "--listens") == 0) {
        return network_listens((uint16_t)atoi(arguments[2])) ? 0 : 1;
    }
    if (count == 2 && strcmp(arguments[1], "--serve-volume") == 0) {
        return nfs_serve();
    }
    if (count == 2 && strcmp(arguments[1], "--vectors") == 0) {
        selftest_run(false);
    }
    if (count >= 3 && strcmp(arguments[1], "--behind") == 0) {
        return start_behind(arguments + 2);
    }
    if (count >= 4 && strcmp(arguments[1], "--ssh") == 0) {
        return ssh_command(arguments[2], arguments[3], count - 4, arguments + 4);
    }
    if (count == 6 && strcmp(arguments[1], "--beside") == 0) {
        modules_use(atoi(arguments[3]));
        host_use_port(atoi(arguments[4]));
        cmdline_give(arguments[5]);
        if (strcmp(arguments[2], "-") != 0) {
            boot_follow(atoi(arguments[2]));
        } else {
            cmdline_read(-1);
        }
        return serve_machine();
    }
    if (count != 1) {
        fprintf(stderr, "usage: stardust-agent [--unix SOCKET [FOLDER]]   (default: listen on the VM's devices)\n");
        return 2;
    }
    cmdline_read(-1);
    return serve_machine();
}
