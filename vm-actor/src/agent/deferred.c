#define _GNU_SOURCE
#include "deferred.h"

#include "children.h"
#include "cmdline.h"
#include "grow.h"
#include "identity.h"
#include "modules.h"
#include "poll.h"
#include "power.h"
#include "root.h"

#include <unistd.h>

/* A guest that never runs a command still needs its power button. */
enum { LATEST_MS = 30000 };

static int first_root = -1;
static struct timer latest = {.fire = deferred_start};

bool deferred_is_lazy(void) {
    return cmdline_word("stardust.lazy") != NULL;
}

static _Noreturn void work(void) {
    /* Inherited descriptors would keep the host's port and the input of commands open. */
    dup2(first_root, STDIN_FILENO);
    modules_close_others();
    if (deferred_is_lazy()) {
        grow_allow("/");
        root_grow("/");
        identity_sync();
    }
    modules_for_later();
    root_free(STDIN_FILENO);
    _exit(0);
}

void deferred_start(void) {
    if (first_root < 0) {
        return;
    }
    pid_t pid = fork();
    if (pid == 0) {
        work();
    }
    child_expect(pid, power_buttons);
    timer_stop(&latest);
    close(first_root);
    first_root = -1;
}

void deferred_schedule(int initramfs) {
    first_root = initramfs;
    if (deferred_is_lazy()) {
        timer_set(&latest, LATEST_MS);
    } else {
        deferred_start();
    }
}
