/* Finds JVMs and hooks, and runs a child process for each. */
#define _GNU_SOURCE
#include "internal.h"

#include "../poll.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { MAX_TASKS = 64, POLL_US = 20000, CLEAN_UP_MS = 200, CANNOT_RUN = 127 };

struct task {
    bool jvm;
    char name[64];
    pid_t child; /* 0 once the result is printed */
};

static struct task tasks[MAX_TASKS];
static size_t task_count;
static int64_t started;

static void finish(struct task *task, const char *status, const char *problem) {
    printf("%s\t%s\t%s\t%ld\t%s\n", task->jvm ? "jvm" : "hook", task->name, status, now_ms() - started, problem);
    task->child = 0;
}

static struct task *add_task(bool jvm, const char *name) {
    struct task *task = &tasks[task_count++];
    task->jvm = jvm;
    snprintf(task->name, sizeof task->name, "%.*s", (int)strcspn(name, "\t\n"), name);
    return task;
}

/* Returns true in the child, which leads a process group so that a timeout also kills the programs of a hook. */
static bool fork_task(struct task *task) {
    task->child = fork();
    if (task->child < 0) {
        finish(task, "failed", strerror(errno));
        return false;
    }
    setpgid(task->child, 0);
    if (task->child > 0) {
        return false;
    }
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    int null = open("/dev/null", O_WRONLY | O_CLOEXEC);
    dup2(null, 1);
    dup2(null, 2);
    return true;
}

static void start_jvms(bool collect, int64_t deadline) {
    glob_t found = {0};
    glob("/proc/[1-9]*", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && task_count < MAX_TASKS; i++) {
        const char *pid = basename(found.gl_pathv[i]);
        if (jvm_runs_in(atoi(pid)) && fork_task(add_task(true, pid))) {
            _exit((int)jvm_attach(atoi(pid), collect, deadline - CLEAN_UP_MS));
        }
    }
    globfree(&found);
}

static void start_hooks(bool collect) {
    glob_t found = {0};
    glob("/etc/stardust/gc.d/*", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && task_count < MAX_TASKS; i++) {
        const char *path = found.gl_pathv[i];
        struct stat file;
        if (stat(path, &file) < 0 || !S_ISREG(file.st_mode)) {
            continue;
        }
        struct task *task = add_task(false, basename(path));
        if (access(path, X_OK) < 0) {
            finish(task, "skipped", "the file is not executable: run 'chmod +x' on it");
        } else if (!collect) {
            finish(task, "ok", "");
        } else if (fork_task(task)) {
            execl(path, path, NULL);
            _exit(CANNOT_RUN);
        }
    }
    globfree(&found);
}

static void exited(struct task *task, int status) {
    char problem[96];
    int code = WEXITSTATUS(status);
    if (status == 0) {
        finish(task, "ok", "");
    } else if (WIFSIGNALED(status)) {
        snprintf(problem, sizeof problem, "killed by signal %d", WTERMSIG(status));
        finish(task, "failed", problem);
    } else if (task->jvm) {
        finish(task, code == JVM_TIMEOUT ? "timeout" : code == JVM_NO_ATTACH ? "skipped" : "failed", jvm_problem((enum jvm_result)code));
    } else {
        snprintf(problem, sizeof problem, "exit code %d: run the hook with 'stardust exec' to see its output", code);
        finish(task, "failed", problem);
    }
}

/* Prints the results of the tasks that have exited or timed out. Returns whether any task still runs. */
static bool poll_tasks(int64_t deadline) {
    bool running = false;
    for (struct task *task = tasks; task < tasks + task_count; task++) {
        int status;
        if (task->child == 0) {
            continue;
        }
        if (waitpid(task->child, &status, WNOHANG) > 0) {
            exited(task, status);
        } else if (now_ms() >= deadline) {
            kill(-task->child, SIGKILL);
            finish(task, "timeout", "");
        } else {
            running = true;
        }
    }
    return running;
}

void runtimes_run(bool collect, int64_t deadline) {
    started = now_ms();
    start_jvms(collect, deadline);
    start_hooks(collect);
    while (poll_tasks(deadline)) {
        usleep(POLL_US);
    }
}
