/* Starts, restarts and stops the memory service. */
#define _GNU_SOURCE
#include "internal.h"

#include "../cmdline.h"
#include "../poll.h"
#include "../process.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { STOP_MS = 10000, BUSY_POLLS = 300, POLL_MS = 10, READY_FD = 3, TEXT_BYTES = 200 };

static pid_t service;
static int lifeline = -1; /* a pipe that closes when the supervised service exits */

static void restart(void *context, short events);

static _Noreturn void become_service(int ready, bool supervised, bool restarted) {
    dup2(ready, READY_FD);
    process_close_from(READY_FD + 1);
    setsid();
    prctl(PR_SET_NAME, "memory-service");
    /* At shutdown, systemd sends no SIGTERM to a process whose name starts with "@". */
    if (program_invocation_name[0] == '@') {
        program_invocation_name[0] = '/';
    }
    setup_write("/proc/self/oom_score_adj", -1000);
    service_run(READY_FD, supervised, restarted);
}

static int start(bool supervised, bool restarted) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0) {
        return errno;
    }
    /* A plain waitpid() ignores a child without an exit signal, so a shutdown can wait for all other processes first. */
    service = supervised ? (pid_t)syscall(SYS_clone, 0, NULL, NULL, NULL, 0) : fork();
    if (service == 0) {
        become_service(ends[1], supervised, restarted);
    }
    int error = errno;
    close(ends[1]);
    if (service > 0 && read(ends[0], &error, sizeof error) != sizeof error) {
        error = ESRCH;
    }
    if (error == 0 && supervised) {
        lifeline = ends[0];
        watch(lifeline, POLLIN, restart, NULL);
        return 0;
    }
    close(ends[0]);
    if (error != 0 && service > 0) {
        waitpid(service, NULL, __WALL);
    }
    return error;
}

static void restart(void *context, short events) {
    (void)context;
    (void)events;
    close_watched(&lifeline);
    waitpid(service, NULL, __WALL);
    int error = start(true, true);
    if (error != 0) {
        dprintf(2, "stardust-agent: cannot restart the memory service: %s\n", strerror(error));
    }
}

bool persistent_is_wanted(void) {
    return cmdline_word("stardust.persistent") != NULL;
}

const char *persistent_begin(bool as_init) {
    static char text[TEXT_BYTES];
    if (!persistent_is_wanted()) {
        return "the kernel command line lacks stardust.persistent. Shorten the VM's kernel arguments";
    }
    if (access(EXT4_SETTINGS, F_OK) == 0) {
        return NULL;
    }
    const char *wrong = setup_mount();
    int error = wrong == NULL ? start(as_init, false) : 0;
    if (error != 0) {
        snprintf(text, sizeof text, "the guest's memory service did not start (%s). Restart the VM", strerror(error));
        wrong = text;
    }
    if (wrong != NULL) {
        setup_unmount();
        dprintf(2, "stardust-agent: cannot mount the persistent memory: %s\n", wrong);
    }
    return wrong;
}

void persistent_stop_service(void) {
    if (lifeline >= 0) {
        kill(service, SIGUSR1);
        poll(&(struct pollfd){.fd = lifeline, .events = POLLIN}, 1, STOP_MS);
        close_watched(&lifeline);
    }
}

void persistent_end(void) {
    for (int polls = 0; service > 0 && polls < BUSY_POLLS && !setup_make_read_only(); polls++) {
        poll(NULL, 0, POLL_MS);
    }
}
