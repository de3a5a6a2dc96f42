/* Starts processes for the host, with pipes or with their own terminal. */
#define _GNU_SOURCE
#include "process.h"

#include "container.h"
#include "defaults.h"
#include "persistent/persistent.h"
#include "poll.h"
#include "privileges.h"
#include "sandbox/sandbox.h"
#include "sharing/sharing.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pty.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

enum { MAX_WORDS = 4096, MOST_FILES = 1024, CLOSE_RANGE = 436 };

/* How long a command may take to handle a forwarded signal and raise it again. */
enum { SIGNAL_MS = 2000 };

static char default_path[] = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

static void free_words(char **words) {
    for (size_t i = 0; words != NULL && words[i] != NULL; i++) {
        free(words[i]);
    }
    free(words);
}

/* Returns all fields with a tag as strings, with four spare slots. Returns NULL if one is invalid or there are too many. */
static char **words_of(const struct frame *frame, uint16_t tag, size_t *count) {
    char **words = calloc(MAX_WORDS + 5, sizeof *words);
    size_t at = 0;
    struct field field;
    int more;
    *count = 0;
    while (words != NULL && (more = next_field(frame, &at, &field)) != 0) {
        if (more > 0 && field.tag != tag) {
            continue;
        }
        char *word = more < 0 || *count == MAX_WORDS ? NULL : text_of(&field);
        if (word == NULL) {
            free_words(words);
            return NULL;
        }
        words[(*count)++] = word;
    }
    return words;
}

static bool has_variable(char **variables, const char *name) {
    size_t length = strlen(name);
    for (size_t i = 0; variables[i] != NULL; i++) {
        if (strncmp(variables[i], name, length) == 0 && variables[i][length] == '=') {
            return true;
        }
    }
    return false;
}

static void add_tools_to_path(char **variables) {
    for (size_t i = 0; variables[i] != NULL; i++) {
        char *longer;
        if (strncmp(variables[i], "PATH=", 5) == 0 && asprintf(&longer, "%s:" PERSISTENT_TOOLS, variables[i]) > 0) {
            free(variables[i]);
            variables[i] = longer;
        }
    }
}

void plan_free(struct plan *plan) {
    free_words(plan->arguments);
    free_words(plan->variables);
    free(plan->folder);
    user_free(&plan->user);
}

bool plan_read(const struct frame *frame, struct plan *plan) {
    size_t arguments;
    size_t variables;
    memset(plan, 0, sizeof *plan);
    plan->arguments = words_of(frame, T_ARGUMENT, &arguments);
    plan->variables = words_of(frame, T_VARIABLE, &variables);
    if (plan->arguments == NULL || plan->variables == NULL || arguments == 0) {
        fail(frame->stream, EINVAL, "a command must have 1 to %d arguments and variables, without NUL characters", MAX_WORDS);
        return false;
    }
    plan->folder = text_field(frame, T_FOLDER);
    char *user = text_field(frame, T_USER);
    char own[16];
    snprintf(own, sizeof own, "%u", getuid());
    bool known = user_find(user == NULL ? own : user, &plan->user);
    if (!known) {
        fail(frame->stream, ENOENT, "there is no user %s in the guest", user);
    }
    free(user);
    if (!known) {
        return false;
    }
    if (!has_variable(plan->variables, "PATH")) {
        plan->variables[variables++] = strdup(default_path);
    }
    sharing_install();
    if (persistent_is_wanted()) {
        add_tools_to_path(plan->variables);
    }
    if (!has_variable(plan->variables, "HOME")) {
        char *home = NULL;
        if (asprintf(&home, "HOME=%s", plan->user.home) > 0) {
            plan->variables[variables++] = home;
        }
    }
    uint64_t size = number_field(frame, T_TERMINAL, 0);
    plan->terminal = size != 0;
    char name[HOST_NAME_MAX + 1] = "";
    char *host = NULL;
    if (!has_variable(plan->variables, "HOSTNAME") && gethostname(name, sizeof name - 1) == 0
        && asprintf(&host, "HOSTNAME=%s", name) > 0) {
        plan->variables[variables++] = host;
    }
    if (plan->terminal && !has_variable(plan->variables, "TERM")) {
        plan->variables[variables++] = strdup("TERM=xterm");
    }
    plan->size.ws_col = (unsigned short)(size & 0xffff);
    plan->size.ws_row = (unsigned short)(size >> 16 & 0xffff);
    plan->with_input = number_field(frame, T_STDIN, 0) != 0;
    return true;
}

/* The agent may be exempt from the OOM killer, but its children must not be. */
static void allow_to_be_killed(void) {
    int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (fd >= 0) {
        /* In a container the agent cannot lower its own score. */
        if (dprintf(fd, "%d", in_container() ? 500 : 0) < 0) {
            errno = 0; /* The inherited score stays. */
        }
        close(fd);
    }
}

/* An error that the child reports before exec. */
struct trouble {
    int error;
    bool with_folder;
    const char *problem; /* a constant, or NULL */
};

void process_leave_agent(void) {
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    for (int i = 1; i < NSIG; i++) {
        /* The C library refuses to reset its own two signals, which a container inherits as ignored. Zeros mean SIG_DFL. */
        syscall(SYS_rt_sigaction, i, &(struct sigaction){0}, NULL, sizeof(uint64_t));
    }
    setsid();
    allow_to_be_killed();
}

bool any_process(const char *directory, bool (*work)(pid_t)) {
    DIR *all = opendir(directory);
    bool any = false;
    for (struct dirent *entry; all != NULL && (entry = readdir(all)) != NULL;) {
        pid_t id = atoi(entry->d_name);
        any = (id > 0 && work(id)) || any;
    }
    if (all != NULL) {
        closedir(all);
    }
    return any;
}

void process_close_from(int first) {
    if (syscall(CLOSE_RANGE, first, ~0U, 0) < 0) {
        for (int fd = first; fd < MOST_FILES; fd++) {
            close(fd);
        }
    }
}

static bool runs_agent(const struct plan *plan) {
    return strcmp(plan->arguments[0], "/proc/self/exe") == 0;
}

/* Under another init, the main command is one service among others. A file server is a part of the agent. */
static bool gets_sandbox(const struct plan *plan) {
    return plan->is_main && getpid() == 1 && !runs_agent(plan);
}

/* Copies, logins and the other requests that the agent serves in a process of their own work whatever the user has dropped. */
static bool needs_capabilities(const struct plan *plan) {
    const char *option = plan->arguments[1];
    return runs_agent(plan) && option != NULL && strcmp(option, "--behind") != 0 && strcmp(option, "--check") != 0
        && strcmp(option, "--listens") != 0;
}

/* Runs in the child. Errors are written to `told`, which closes without data if exec succeeds. */
static void become(const struct plan *plan, bool is_init, int in, int out, int errors, int told) {
    struct trouble trouble = {0};
    if (!is_init && !sandbox_enter()) {
        trouble.problem = "cannot join the namespaces of the main command";
        goto failed;
    }
    process_leave_agent();
    if (plan->terminal && ioctl(out, TIOCSCTTY, 0) < 0) {
        goto failed;
    }
    if (dup2(in, 0) < 0 || dup2(out, 1) < 0 || dup2(errors, 2) < 0) {
        goto failed;
    }
    defaults_of_command();
    if (!privileges_limit(needs_capabilities(plan)) || !user_become(&plan->user)) {
        goto failed;
    }
    if (chdir(plan->folder != NULL ? plan->folder : plan->user.home) < 0) {
        if (plan->folder != NULL) {
            trouble.with_folder = true;
            goto failed;
        }
        if (chdir("/") < 0) {
            goto failed;
        }
    }
    environ = plan->variables;
    if (is_init && !reaper_insert()) {
        goto failed;
    }
    execvp(plan->arguments[0], plan->arguments);
    if (errno == ENOENT && strcmp(plan->arguments[0], PERSISTENT_COMMAND) == 0) {
        execv("/proc/self/exe", plan->arguments); /* Only guests with persistent memory have it on their PATH. */
    }
failed:
    trouble.error = errno;
    if (write(told, &trouble, sizeof trouble) < 0) {
        _exit(126);
    }
    _exit(127);
}

/* The agent's and the child's ends of the pipes or the terminal. */
struct ends {
    int ours[3];
    int childs[3];
};

static void ends_close(int fds[3]) {
    for (int i = 0; i < 3; i++) {
        bool again = false;
        for (int k = 0; k < i; k++) {
            again = again || fds[k] == fds[i];
        }
        if (fds[i] >= 0 && !again) {
            close(fds[i]);
        }
    }
}

/*
 * Opening /dev/stdout checks the permissions of the pipe or terminal behind it. A pipe is open to all users, because the
 * command may change its user. It has no path but /proc/PID/fd, which the kernel protects. A terminal has a path, so it is
 * given to the command's user, as after a login.
 */
static bool ends_make(const struct plan *plan, struct ends *ends) {
    for (int i = 0; i < 3; i++) {
        ends->ours[i] = -1;
        ends->childs[i] = -1;
    }
    if (plan->terminal) {
        int ours;
        int childs;
        if (openpty(&ours, &childs, NULL, NULL, &plan->size) < 0) {
            return false;
        }
        fcntl(ours, F_SETFD, FD_CLOEXEC);
        fcntl(childs, F_SETFD, FD_CLOEXEC);
        ends->ours[0] = ends->ours[1] = ours;
        ends->childs[0] = ends->childs[1] = ends->childs[2] = childs;
        return plan->user.uid == getuid() || fchown(childs, plan->user.uid, (gid_t)-1) == 0;
    }
    for (int i = 0; i < 3; i++) {
        int pair[2];
        if (i == 0 && !plan->with_input) {
            ends->childs[0] = open("/dev/null", O_RDONLY | O_CLOEXEC);
        } else if (pipe2(pair, O_CLOEXEC) == 0) {
            fchmod(pair[0], 0666);
            ends->childs[i] = pair[i == 0 ? 0 : 1];
            ends->ours[i] = pair[i == 0 ? 1 : 0];
        }
        if (ends->childs[i] < 0) {
            return false;
        }
    }
    return true;
}

/* Starts the process. Returns its pid, or -1 with the error in `trouble`. */
static pid_t start(const struct plan *plan, const struct ends *ends, struct trouble *trouble) {
    int told[2];
    if (pipe2(told, O_CLOEXEC) < 0) {
        trouble->error = errno;
        return -1;
    }
    bool is_init = gets_sandbox(plan);
    pid_t pid = is_init ? sandbox_create(&trouble->problem) : sandbox_fork();
    if (pid == 0) {
        become(plan, is_init, ends->childs[0], ends->childs[1], ends->childs[2], told[1]);
    }
    trouble->error = errno;
    close(told[1]);
    if (pid > 0 && read(told[0], trouble, sizeof *trouble) == sizeof *trouble) {
        waitpid(pid, NULL, 0);
        pid = -1;
        if (is_init) {
            sandbox_release();
        }
    }
    close(told[0]);
    return pid;
}

bool process_start(const struct plan *plan, uint32_t stream, struct process *process) {
    struct ends ends;
    pid_t pid = -1;
    if (!ends_make(plan, &ends)) {
        fail(stream, errno, "cannot create pipes or a terminal for %s", plan->arguments[0]);
    } else {
        struct trouble trouble = {0};
        pid = start(plan, &ends, &trouble);
        if (pid < 0 && trouble.with_folder) {
            fail(stream, trouble.error, "cannot start %s in %s", plan->arguments[0], plan->folder);
        } else if (pid < 0 && trouble.problem != NULL) {
            fail(stream, trouble.error, "cannot start %s: %s", plan->arguments[0], trouble.problem);
        } else if (pid < 0) {
            fail(stream, trouble.error, "cannot start %s", plan->arguments[0]);
        }
    }
    ends_close(ends.childs);
    if (pid < 0) {
        ends_close(ends.ours);
        return false;
    }
    for (int i = 0; i < 3; i++) {
        if (ends.ours[i] >= 0) {
            fcntl(ends.ours[i], F_SETFL, O_NONBLOCK);
        }
    }
    *process = (struct process){
        .pid = pid,
        .in = ends.ours[0],
        .out = ends.ours[1],
        .errors = ends.ours[2],
        .terminal = plan->terminal,
    };
    return true;
}

void close_watched(int *fd) {
    if (*fd >= 0) {
        unwatch(*fd);
        close(*fd);
        *fd = -1;
    }
}

void process_close_output(struct process *process) {
    if (process->in == process->out) {
        process->in = -1;
    }
    close_watched(&process->out);
}

static bool has_interrupt_key(const struct process *process, const uint8_t *bytes, size_t length) {
    struct termios modes;
    return process->terminal && length > 0 && tcgetattr(process->in, &modes) == 0 && (modes.c_lflag & ISIG) != 0
        && memchr(bytes, modes.c_cc[VINTR], length) != NULL;
}

size_t process_pour(struct process *process, const uint8_t *bytes, size_t length) {
    size_t done = 0;
    if (process->pid == sandbox_init() && has_interrupt_key(process, bytes, length)) {
        sandbox_expect_signal(SIGINT, SIGNAL_MS);
    }
    while (process->in >= 0 && done < length) {
        ssize_t n = write(process->in, bytes + done, length - done);
        if (n < 0 && errno == EAGAIN) {
            return done;
        }
        if (n < 0 && errno != EINTR) {
            return length; /* The process no longer reads, so drop the rest. */
        }
        done += n > 0 ? (size_t)n : 0;
    }
    return length;
}

void process_signal(const struct process *process, uint32_t signal) {
    if (process->pid == sandbox_init()) {
        sandbox_expect_signal((int)signal, SIGNAL_MS);
    }
    if (signal > 0 && signal < NSIG && kill(-process->pid, (int)signal) < 0) {
        kill(process->pid, (int)signal);
    }
}

void process_resize(const struct process *process, uint16_t columns, uint16_t rows) {
    struct winsize size = {.ws_col = columns, .ws_row = rows};
    if (process->terminal && process->out >= 0) {
        ioctl(process->out, TIOCSWINSZ, &size);
    }
}

void add_status(struct fields *fields, int status) {
    if (WIFSIGNALED(status)) {
        add_number(fields, T_SIGNAL, (uint64_t)WTERMSIG(status));
    } else {
        add_number(fields, T_CODE, (uint64_t)WEXITSTATUS(status));
    }
}
