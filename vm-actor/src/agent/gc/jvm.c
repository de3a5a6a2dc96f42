/*
 * A client for HotSpot's attach mechanism. A JVM starts to listen on /tmp/.java_pidN when it receives SIGQUIT while
 * /tmp/.attach_pidN exists. Each connection carries one request.
 */
#define _GNU_SOURCE
#include "internal.h"

#include "../poll.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <grp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

enum {
    PATH_BYTES = 64,
    RESPONSE_BYTES = 256,
    POLL_US = 20000,
    /* The serial collector, the default in small VMs, releases 0, 10, 40 and then 100% of its excess heap. */
    SERIAL_COLLECTIONS = 4,
    /* G1 releases memory in the background, shortly after the collection. */
    UNCOMMIT_US = 300000,
};

struct jvm {
    pid_t pid;
    pid_t inner_pid; /* in the JVM's own PID namespace */
    int directory;   /* /proc/PID, which keeps referring to this process if the pid is reused */
    uid_t uid;
    gid_t gid;
    bool catches_quit;
};

static bool file_contains(const char *path, int separator, const char *text) {
    FILE *in = fopen(path, "re");
    if (in == NULL) {
        return false;
    }
    char *line = NULL;
    size_t capacity = 0;
    bool found = false;
    while (!found && getdelim(&line, &capacity, separator, in) > 0) {
        found = strstr(line, text) != NULL;
    }
    free(line);
    fclose(in);
    return found;
}

/* Searches the files in /proc/PID that match a pattern. */
static bool proc_contains(pid_t pid, const char *files, int separator, const char *text) {
    char pattern[PATH_BYTES];
    snprintf(pattern, sizeof pattern, "/proc/%d/%s", pid, files);
    glob_t paths = {0};
    glob(pattern, GLOB_BRACE | GLOB_NOSORT, NULL, &paths);
    bool found = false;
    for (size_t i = 0; i < paths.gl_pathc && !found; i++) {
        found = file_contains(paths.gl_pathv[i], separator, text);
    }
    globfree(&paths);
    return found;
}

bool jvm_runs_in(pid_t pid) {
    return proc_contains(pid, "maps", '\n', "/libjvm.so");
}

static bool read_status(struct jvm *jvm) {
    FILE *in = fdopen(openat(jvm->directory, "status", O_RDONLY | O_CLOEXEC), "r");
    if (in == NULL) {
        return false;
    }
    char line[512];
    unsigned long long caught;
    int ids = 0;
    while (fgets(line, sizeof line, in) != NULL) {
        if (sscanf(line, "Uid: %*u %u", &jvm->uid) == 1 || sscanf(line, "Gid: %*u %u", &jvm->gid) == 1) {
            ids++;
        } else if (sscanf(line, "SigCgt: %llx", &caught) == 1) {
            jvm->catches_quit = caught >> (SIGQUIT - 1) & 1;
        } else if (strncmp(line, "NSpid:\t", strlen("NSpid:\t")) == 0) {
            jvm->inner_pid = atoi(strrchr(line, '\t'));
        }
    }
    fclose(in);
    return ids == 2;
}

/*
 * SIGQUIT kills a JVM that is still starting or runs with -Xrs, and a program that has only loaded the library. None of them
 * has the dispatcher thread. OpenJ9, and HotSpot without the attach mechanism, would write a thread dump.
 */
static bool may_signal(const struct jvm *jvm) {
    return jvm->catches_quit && proc_contains(jvm->pid, "task/*/comm", '\n', "Signal Dispatch")
        && !proc_contains(jvm->pid, "maps", '\n', "/libj9vm")
        && !proc_contains(jvm->pid, "{cmdline,environ}", 0, "-XX:+DisableAttachMechanism");
}

/* Older JVMs accept only their own user. The JVM's user also controls its /tmp, so root must not follow paths there. */
static bool assume_identity(const struct jvm *jvm) {
    return fchdir(jvm->directory) == 0 && chdir("root") == 0 && chroot(".") == 0 && setgroups(0, NULL) == 0 && setgid(jvm->gid) == 0
        && setuid(jvm->uid) == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0;
}

/* Returns -1 unless this very JVM listens. */
static int connect_to(const struct jvm *jvm) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof address.sun_path, "/tmp/.java_pid%d", jvm->inner_pid);
    struct ucred peer;
    socklen_t length = sizeof peer;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (connect(fd, (struct sockaddr *)&address, sizeof address) == 0 && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &length) == 0
        && peer.pid == jvm->pid) {
        return fd;
    }
    close(fd);
    return -1;
}

static bool is_listening(const struct jvm *jvm) {
    int fd = connect_to(jvm);
    return fd >= 0 && close(fd) == 0;
}

static enum jvm_result start_listener(const struct jvm *jvm, int64_t deadline) {
    char trigger[PATH_BYTES];
    snprintf(trigger, sizeof trigger, "/tmp/.attach_pid%d", jvm->inner_pid);
    int fd = open(trigger, O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
    if (fd < 0) {
        return JVM_NO_TMP;
    }
    close(fd);
    bool sent = syscall(SYS_pidfd_send_signal, jvm->directory, SIGQUIT, NULL, 0) == 0 || (errno == ENOSYS && kill(jvm->pid, SIGQUIT) == 0);
    enum jvm_result result = sent ? JVM_TIMEOUT : JVM_NO_ACCESS;
    while (result == JVM_TIMEOUT && now_ms() < deadline) {
        usleep(POLL_US);
        result = is_listening(jvm) ? JVM_DONE : faccessat(jvm->directory, "status", F_OK, 0) == 0 ? JVM_TIMEOUT : JVM_NO_ACCESS;
    }
    unlink(trigger);
    return result;
}

/* A request is the version, the operation and three arguments, each with a NUL. A response starts with a status line. */
static bool request(const struct jvm *jvm, const char *operation, const char *argument, char response[RESPONSE_BYTES]) {
    int fd = connect_to(jvm);
    if (fd < 0) {
        return false;
    }
    dprintf(fd, "1%c%s%c%s%c%c%c", 0, operation, 0, argument, 0, 0, 0);
    ssize_t length = recv(fd, response, RESPONSE_BYTES - 1, MSG_WAITALL);
    close(fd);
    response[length < 0 ? 0 : length] = 0;
    return strncmp(response, "0\n", 2) == 0;
}

static bool collect_garbage(const struct jvm *jvm, bool serial) {
    char response[RESPONSE_BYTES];
    for (int i = 0; i < (serial ? SERIAL_COLLECTIONS : 1); i++) {
        if (!request(jvm, "jcmd", "GC.run", response)) {
            return false;
        }
    }
    request(jvm, "jcmd", "System.trim_native_heap", response); /* Older JVMs lack this command. */
    if (!serial) {
        usleep(UNCOMMIT_US);
    }
    return true;
}

enum jvm_result jvm_attach(pid_t pid, bool collect, int64_t deadline) {
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "/proc/%d", pid);
    struct jvm jvm = {.pid = pid, .inner_pid = pid, .directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    if (!read_status(&jvm)) {
        return JVM_NO_ACCESS;
    }
    bool safe = may_signal(&jvm);
    if (!assume_identity(&jvm)) {
        return JVM_NO_ACCESS;
    }
    signal(SIGPIPE, SIG_IGN);
    enum jvm_result result = is_listening(&jvm) ? JVM_DONE : safe ? start_listener(&jvm, deadline) : JVM_NO_ATTACH;
    if (result != JVM_DONE) {
        return result;
    }
    char flag[RESPONSE_BYTES];
    bool done = request(&jvm, "printflag", "UseSerialGC", flag) && (!collect || collect_garbage(&jvm, strchr(flag, '+') != NULL));
    return done ? JVM_DONE : JVM_REFUSED;
}

const char *jvm_problem(enum jvm_result result) {
    switch (result) {
    case JVM_NO_ATTACH:
        return "the JVM is still starting, or does not offer HotSpot's attach mechanism: try again, or add a hook";
    case JVM_NO_TMP:
        return "the JVM's user cannot write to /tmp: add a tmpfs there";
    case JVM_NO_ACCESS:
        return "the process has exited or cannot be accessed";
    case JVM_REFUSED:
        return "the JVM rejected the request or exited: check its log";
    default:
        return "";
    }
}
