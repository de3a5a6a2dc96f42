#define _GNU_SOURCE
#include "boot.h"

#include "agent.h"
#include "cmdline.h"
#include "defaults.h"
#include "deferred.h"
#include "early.h"
#include "host.h"
#include "hotplug/hotplug.h"
#include "identity.h"
#include "modules.h"
#include "mounts.h"
#include "nfs/wal.h"
#include "persistent/persistent.h"
#include "resolver.h"
#include "root.h"
#include "selftest.h"
#include "sharing/sharing.h"
#include "skeleton.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/reboot.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { FOLLOW_STEP_MS = 20 };

static const char beside_name[] = "/stardust-agent";

/*
 * Starts a copy of this program as the agent. Its name starts with "@", because systemd kills all other processes when it
 * switches root, and during a shutdown while the agent may still be needed.
 */
static void leave_agent(int program, const char *proc) {
    char modules[16];
    char port[16];
    char *const arguments[] = {"@stardust-agent", "--beside", (char *)proc, modules, port, (char *)cmdline_given(), NULL};
    char *const variables[] = {NULL};
    if (fork() == 0) {
        setsid();
        snprintf(modules, sizeof modules, "%d", dup(modules_directory())); /* The copies stay open across exec. */
        snprintf(port, sizeof port, "%d", dup(host_port()));
        syscall(SYS_execveat, program, "", arguments, variables, AT_EMPTY_PATH);
        dprintf(2, "stardust-agent: cannot keep running in the background: %s\n", strerror(errno));
        _exit(1);
    }
}

/* Replaces this process with the image's init program. */
static bool become(const char *program, char **arguments, char **variables) {
    arguments[0] = (char *)program;
    execve(program, arguments, variables);
    dprintf(2, "stardust-agent: cannot start %s: %s\n", program, strerror(errno));
    return false;
}

static void take_name(void) {
    const char *host = cmdline_word("stardust.host");
    if (host != NULL && sethostname(host, strlen(host)) < 0) {
        dprintf(2, "stardust-agent: cannot set the host name %s: %s\n", host, strerror(errno));
    }
}

/* Boots with the image's own initrd. */
static bool boot_beside(char **arguments, char **variables) {
    char number[16];
    int program = open(beside_name, O_RDONLY | O_CLOEXEC);
    mkdir("/proc", 0755);
    /* The initrd expects nothing to be mounted, so this /proc stays reachable only through its descriptor. */
    int proc = -1;
    if (mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) == 0) {
        proc = open("/proc", O_PATH | O_DIRECTORY);
        umount2("/proc", MNT_DETACH);
    }
    if (program < 0 || proc < 0) {
        dprintf(2, "stardust-agent: cannot keep running beside the image's initrd: %s\n", strerror(errno));
    } else {
        cmdline_read(proc);
        take_name();
        wal_guard_start(proc);
        snprintf(number, sizeof number, "%d", proc);
        leave_agent(program, number);
        close(proc);
    }
    return become("/init", arguments, variables);
}

void boot_follow(int proc) {
    struct stat first;
    struct stat now;
    struct timespec step = {.tv_nsec = FOLLOW_STEP_MS * 1000000L};
    if (stat("/", &first) < 0) {
        return;
    }
    while (fstatat(proc, "1/root", &now, 0) < 0 || (now.st_dev == first.st_dev && now.st_ino == first.st_ino)) {
        nanosleep(&step, NULL);
    }
    int root = openat(proc, "1/root", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (root < 0 || fchdir(root) < 0 || chroot(".") < 0) {
        dprintf(2, "stardust-agent: cannot switch to the image's root file system: %s\n", strerror(errno));
    }
    close(root);
    cmdline_read(proc);
    close(proc);
    identity_claim_disk(true);
    if (persistent_is_wanted()) {
        modules_of_image("nd_pmem", "nd_e820", "ext4");
        persistent_begin(false);
    }
    /* Initrds have little more than disk drivers, and udev would load ours late in the boot. */
    modules_of_image("virtio_net", "virtio_console", "vmw_vsock_virtio_transport");
}

static void begin_console(void) {
    int fd = open("/dev/console", O_RDWR | O_NOCTTY);
    for (int i = 0; fd >= 0 && i < 3; i++) {
        dup2(fd, i);
    }
    if (fd > 2) {
        close(fd);
    }
}

/* Sets up the system as PID 1, before any other process runs. */
static void begin_system(void) {
    const char *host = cmdline_word("stardust.host");
    if (host != NULL) {
        resolver_write_name(host);
    }
    identity_first_machine_id();
    mounts_of_system();
    defaults_of_system();
    reboot(RB_DISABLE_CAD); /* Ctrl-Alt-Del now sends a signal. */
}

static bool configures_resolved(void) {
    struct address address;
    const char *wanted = cmdline_word("stardust.ip");
    return wanted != NULL && network_parse(wanted, &address) && resolver_configures_resolved(&address);
}

static bool boot_own(char **arguments, char **variables) {
    mounts_begin();
    begin_console();
    cmdline_read(-1);
    int program = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    int first_root = open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    memory_set_policy(); /* The host reports a failure when it adds memory. */
    modules_read();
    if (cmdline_word("stardust.wait") != NULL) {
        early_wait();
    } else {
        modules_for_boot();
    }
    if (cmdline_word("stardust.selftest") != NULL) {
        selftest_run(true);
    }
    if (!root_mount()) {
        return false;
    }
    if (persistent_is_wanted()) {
        modules_for("persistent");
    }
    modules_for("nfs");
    if (!root_switch()) {
        return false;
    }
    take_name();
    wal_guard_start(-1);
    const char *init = cmdline_word("stardust.init");
    bool other = init != NULL && *init == '/';
    if (!other) {
        skeleton_create("/");
    }
    identity_claim_disk(false);
    if (!other) {
        begin_system();
    } else if (persistent_is_wanted() || configures_resolved()) {
        mounts_run();
    }
    if (persistent_is_wanted()) {
        persistent_begin(!other); /* The host asks for the result. */
    }
    if (!other) {
        sharing_install(); /* Before the agent's file is deleted, which then cannot be mounted. */
    }
    modules_await();
    deferred_schedule(first_root);
    if (other) {
        leave_agent(program, "-");
        deferred_start();
    }
    close(program);
    return !other || become(init, arguments, variables);
}

bool boot(char **arguments, char **variables) {
    return strcmp(arguments[0], beside_name) == 0 ? boot_beside(arguments, variables) : boot_own(arguments, variables);
}
